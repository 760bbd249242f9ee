# An application as most are, without a PodDisruptionBudget: pods that start slowly, pods with an identity, a Job, and something broken.
apiVersion: apps/v1
kind: Deployment
metadata: {name: slow}
spec:
  replicas: 2
  selector: {matchLabels: {app: slow}}
  template:
    metadata: {labels: {app: slow}}
    spec:
      terminationGracePeriodSeconds: 5
      containers:
      - name: main
        image: lab.local/toolbox:1
        args: [serve, ":8080"]
        readinessProbe: {httpGet: {port: 8080}, initialDelaySeconds: 10, periodSeconds: 2, timeoutSeconds: 5}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  replicas: 2
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      terminationGracePeriodSeconds: 5
      containers:
      - name: main
        image: lab.local/toolbox:1
        args: [serve, ":8080"]
---
apiVersion: batch/v1
kind: Job
metadata: {name: report}
spec:
  backoffLimit: 100
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 5
      containers:
      - name: main
        image: lab.local/toolbox:1
        args: [serve, ":8080"]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: broken}
spec:
  selector: {matchLabels: {app: broken}}
  template:
    metadata: {labels: {app: broken}}
    spec:
      containers:
      - name: main
        image: lab.local/toolbox:1
        command: [/missing]
