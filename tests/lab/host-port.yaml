apiVersion: apps/v1
kind: DaemonSet
# Elsewhere Pod Security forbids a hostPort.
metadata: { name: ports, namespace: kube-system }
spec:
  selector: { matchLabels: { app: ports } }
  template:
    metadata: { labels: { app: ports } }
    spec:
      terminationGracePeriodSeconds: 1
      tolerations: [{ operator: Exists }]
      containers:
        - name: web
          image: lab.local/toolbox:1
          args: [serve, ":8080"]
          ports: [{ containerPort: 8080, hostPort: 8081 }]
