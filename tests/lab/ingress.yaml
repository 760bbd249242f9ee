# The second and third host belong to somebody else.
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: web, image: "lab.local/toolbox:1", args: [serve, ":8080"]}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: web
  annotations: {alb.ingress.kubernetes.io/scheme: internet-facing}
spec:
  ingressClassName: alb
  rules:
  - host: web.apps.k8s.example.com
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
  - host: taken.apps.k8s.example.com
  - host: outside.k8s.example.com
  - host: "*.all.apps.k8s.example.com"
---
apiVersion: v1
kind: Service
metadata:
  name: weighted
  annotations:
    external-dns.alpha.kubernetes.io/hostname: weighted.apps.k8s.example.com
    external-dns.alpha.kubernetes.io/set-identifier: green
    external-dns.alpha.kubernetes.io/aws-weight: "10"
spec: {type: ExternalName, externalName: green.example.com}
