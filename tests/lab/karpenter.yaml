# A pod that only a machine of Karpenter can run.
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: batch}
spec:
  template:
    spec:
      nodeClassRef: {group: karpenter.k8s.aws, kind: EC2NodeClass, name: batch}
      requirements:
      - {key: node.kubernetes.io/instance-type, operator: In, values: [t3.medium]}
      - {key: karpenter.sh/capacity-type, operator: In, values: [on-demand]}
  limits: {cpu: 2}
---
apiVersion: v1
kind: Pod
metadata: {name: pending}
spec:
  nodeSelector: {karpenter.sh/nodepool: batch}
  containers: [{name: web, image: "lab.local/toolbox:1", args: [serve, ":8080"]}]
