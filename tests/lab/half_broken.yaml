# Each pod exits after the time that the ConfigMap `half` had when its container started.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: half
spec:
  replicas: 1
  selector:
    matchLabels: {app: half}
  template:
    metadata:
      labels: {app: half}
    spec:
      containers:
        - name: main
          image: lab.local/toolbox:1
          args: [sleep, $(LIFE)]
          envFrom:
            - configMapRef: {name: half}
