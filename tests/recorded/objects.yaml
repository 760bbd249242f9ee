# The input of record.sh.
apiVersion: v1
kind: ServiceAccount
metadata: { name: default, namespace: default }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: default, namespace: kube-system }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: kube-proxy, namespace: kube-system }
spec:
  selector: { matchLabels: { k8s-app: kube-proxy } }
  template: { metadata: { labels: { k8s-app: kube-proxy } }, spec: { containers: [{ name: kube-proxy, image: kube-proxy }] } }
---
apiVersion: v1
kind: Node
metadata: { name: i-plane, labels: { kubernetes.io/hostname: i-plane, topology.kubernetes.io/zone: us-east-1a, disk: plane,
  node-role.kubernetes.io/control-plane: "", kubewright.io/instance-group: plane, kubewright.io/slot: plane } }
---
apiVersion: v1
kind: Node
metadata: { name: i-worker, labels: { kubernetes.io/hostname: i-worker, topology.kubernetes.io/zone: us-east-1a, disk: worker,
  node-role.kubernetes.io/node: "", kubewright.io/instance-group: worker, kubewright.io/slot: worker } }
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: scratch, annotations: { kubewright.io/disposable: "true" } }
provisioner: none
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: ephemeral, namespace: default, ownerReferences: [{ apiVersion: v1, kind: Pod, name: pod, uid: "1" }] }
spec: { volumeName: ephemeral, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: data }
spec: { local: { path: /srv }, capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], claimRef: { namespace: default, name: data },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [i-worker] }] }] } } }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: topolvm }
spec: { csi: { driver: topolvm.io, volumeHandle: a }, capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], claimRef: { namespace: default, name: topolvm },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: topology.topolvm.io/node, operator: In, values: [i-worker] }] }] } } }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: ebs }
spec: { csi: { driver: ebs.csi.aws.com, volumeHandle: a }, capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], claimRef: { namespace: default, name: ebs },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: topology.kubernetes.io/zone, operator: In, values: [us-east-1a] }] }] } } }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: by-label }
spec: { hostPath: { path: /srv }, capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], claimRef: { namespace: default, name: by-label },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: disk, operator: In, values: [worker] }] }] } } }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: scratch }
spec: { local: { path: /srv }, storageClassName: scratch, capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], claimRef: { namespace: default, name: scratch },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [i-worker] }] }] } } }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: ephemeral }
spec: { local: { path: /srv }, capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], claimRef: { namespace: default, name: ephemeral },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [i-worker] }] }] } } }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: unused }
spec: { local: { path: /srv }, capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], claimRef: { namespace: default, name: unused },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [i-worker] }] }] } } }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: { name: policy, labels: { case: dead-webhook } }
webhooks:
- { name: policy.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: { service: { namespace: default, name: policy } },
  rules: [{ apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE] }], namespaceSelector: {} }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: policy, labels: { case: policy } }
spec:
  matchConstraints: { resourceRules: [{ apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE] }] }
  validations: [{ expression: "object.spec.containers[0].image.startsWith('example.com/')", message: images come from example.com }]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: policy, labels: { case: policy } }
spec: { policyName: policy, validationActions: [Deny], matchResources: { namespaceSelector: {} } }
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: { name: policy, labels: { case: dead-webhook-for-users } }
webhooks:
- { name: policy.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: { service: { namespace: default, name: policy } },
  rules: [{ apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE] }], namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: default } } }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: policy-for-users, labels: { case: policy-for-users } }
spec:
  matchConstraints: { resourceRules: [{ apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE] }] }
  validations: [{ expression: "object.spec.containers[0].image.startsWith('example.com/')", message: images come from example.com }]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: policy-for-users, labels: { case: policy-for-users } }
spec: { policyName: policy-for-users, validationActions: [Deny], matchResources: { namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: default } } } }
