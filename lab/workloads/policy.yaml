# Only the pods of `shop` may reach those of `web`.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress: [{from: [{podSelector: {matchLabels: {app: shop}}}]}]
---
# A server on port 8081 of each worker. Pod Security Admission allows a hostPort only in kube-system.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: host-port, namespace: kube-system}
spec:
  selector: {matchLabels: {app: host-port}}
  template:
    metadata: {labels: {app: host-port}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: server
        image: lab.local/toolbox:1
        args: [serve, ":8080"]
        ports: [{containerPort: 8080, hostPort: 8081}]
