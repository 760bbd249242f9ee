apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
certificateKey: CERTIFICATE_KEY
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
controlPlaneEndpoint: 192.168.2.14:8443
networking: {podSubnet: 10.244.0.0/16}
apiServer:
  extraArgs:
  - {name: encryption-provider-config, value: /etc/kubernetes/enc/enc.yaml}
  - {name: audit-policy-file, value: /etc/kubernetes/audit-policy.yaml}
  - {name: audit-log-path, value: /var/log/kubernetes/audit/audit.log}
  extraVolumes:
  - {name: enc, hostPath: /etc/kubernetes/enc, mountPath: /etc/kubernetes/enc, readOnly: true, pathType: DirectoryOrCreate}
  - {name: audit, hostPath: /etc/kubernetes/audit-policy.yaml, mountPath: /etc/kubernetes/audit-policy.yaml, readOnly: true, pathType: File}
  - {name: audit-log, hostPath: /var/log/kubernetes/audit/, mountPath: /var/log/kubernetes/audit/, pathType: DirectoryOrCreate}
---
# The rest is needed because the lab's machines share a disk and a kernel.
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi}
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
conntrack: {maxPerCore: 0}
