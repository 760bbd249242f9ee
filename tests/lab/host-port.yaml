apiVersion: apps/v1
kind: DaemonSet
metadata: { name: ports }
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
