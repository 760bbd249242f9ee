# A node agent that Pod Security's baseline would refuse, and a service account that may read one Secret.
apiVersion: v1
kind: ServiceAccount
metadata: {name: agent}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: agent}
rules: [{apiGroups: [""], resources: [secrets], resourceNames: [kept], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: agent}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: agent}
subjects: [{kind: ServiceAccount, name: agent, namespace: default}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {app: agent}}
  template:
    metadata: {labels: {app: agent}}
    spec:
      serviceAccountName: agent
      hostPID: true
      tolerations: [{operator: Exists}]
      volumes: [{name: logs, hostPath: {path: /var/log}}]
      containers:
      - name: agent
        image: lab.local/toolbox:1
        args: [serve]
        securityContext: {privileged: true}
        volumeMounts: [{name: logs, mountPath: /logs}]
