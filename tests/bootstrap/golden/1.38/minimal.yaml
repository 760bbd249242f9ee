# control-plane-us-east-1a-1: init.yaml
apiVersion: "kubeadm.k8s.io/v1beta4"
kind: "InitConfiguration"
bootstrapTokens:
- token: "abcdef.0123456789abcdef"
  ttl: "20m0s"
  usages: ["signing","authentication"]
  groups: ["system:bootstrappers:kubeadm:default-node-token"]
localAPIEndpoint:
  advertiseAddress: "10.20.0.11"
  bindPort: 6443
nodeRegistration:
  name: "i-01234567890abcdef"
  criSocket: "unix:///run/containerd/containerd.sock"
  imagePullPolicy: "IfNotPresent"
  taints: [{"key":"node-role.kubernetes.io/control-plane","value":"","effect":"NoSchedule"}]
  kubeletExtraArgs: [{"name":"node-ip","value":"10.20.0.11"},{"name":"provider-id","value":"aws:///us-east-1a/i-01234567890abcdef"}]
---
apiVersion: "kubeadm.k8s.io/v1beta4"
kind: "ClusterConfiguration"
clusterName: "minimal.k8s.example.com"
kubernetesVersion: "v1.38.2"
controlPlaneEndpoint: "api.internal.minimal.k8s.example.com:6443"
encryptionAlgorithm: "ECDSA-P256"
networking:
  podSubnet: "192.168.0.0/16"
  serviceSubnet: "10.96.0.0/12"
  dnsDomain: "cluster.local"
apiServer:
  certSANs:
  - "api.minimal.k8s.example.com"
  - "api.internal.minimal.k8s.example.com"
  - "10.20.0.11"
  extraArgs:
  - {"name":"admission-control-config-file","value":"/etc/kubernetes/kubewright/api-server/admission.yaml"}
  - {"name":"audit-log-maxage","value":"30"}
  - {"name":"audit-log-maxbackup","value":"10"}
  - {"name":"audit-log-maxsize","value":"100"}
  - {"name":"audit-log-path","value":"/var/log/kubernetes/audit/audit.log"}
  - {"name":"audit-policy-file","value":"/etc/kubernetes/kubewright/api-server/audit-policy.yaml"}
  - {"name":"enable-admission-plugins","value":"DenyServiceExternalIPs,EventRateLimit,NodeRestriction"}
  - {"name":"encryption-provider-config","value":"/etc/kubernetes/kubewright/api-server/encryption.yaml"}
  - {"name":"kubelet-certificate-authority","value":"/etc/kubernetes/pki/ca.crt"}
  - {"name":"profiling","value":"false"}
  - {"name":"service-account-extend-token-expiration","value":"false"}
  - {"name":"shutdown-watch-termination-grace-period","value":"2s"}
  - {"name":"tls-cipher-suites","value":"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"}
  - {"name":"tls-min-version","value":"VersionTLS12"}
  extraVolumes:
  - {"name":"kubewright-files","hostPath":"/etc/kubernetes/kubewright/api-server","mountPath":"/etc/kubernetes/kubewright/api-server","readOnly":true,"pathType":"DirectoryOrCreate"}
  - {"name":"kubewright-audit","hostPath":"/var/log/kubernetes/audit","mountPath":"/var/log/kubernetes/audit","readOnly":false,"pathType":"DirectoryOrCreate"}
controllerManager:
  extraArgs:
  - {"name":"profiling","value":"false"}
  - {"name":"terminated-pod-gc-threshold","value":"1000"}
scheduler:
  extraArgs:
  - {"name":"profiling","value":"false"}
---
apiVersion: "kubelet.config.k8s.io/v1beta1"
kind: "KubeletConfiguration"
cgroupDriver: "systemd"
authentication:
  anonymous:
    enabled: false
  webhook:
    enabled: true
  x509:
    clientCAFile: "/etc/kubernetes/pki/ca.crt"
authorization:
  mode: "Webhook"
readOnlyPort: 0
rotateCertificates: true
seccompDefault: true
podPidsLimit: 4096
streamingConnectionIdleTimeout: "5m0s"
tlsCipherSuites:
- "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
- "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
- "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
- "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"
- "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256"
- "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"
tlsMinVersion: "VersionTLS12"
serverTLSBootstrap: true
---
apiVersion: "kubeproxy.config.k8s.io/v1alpha1"
kind: "KubeProxyConfiguration"
clusterCIDR: "192.168.0.0/16"
mode: "iptables"
metricsBindAddress: "127.0.0.1:10249"
# nodes-us-east-1a-1: join.yaml
apiVersion: "kubeadm.k8s.io/v1beta4"
kind: "JoinConfiguration"
discovery:
  bootstrapToken:
    token: "abcdef.0123456789abcdef"
    apiServerEndpoint: "api.internal.minimal.k8s.example.com:6443"
    caCertHashes: ["sha256:0000000000000000000000000000000000000000000000000000000000000000"]
nodeRegistration:
  name: "i-01234567890abcdef"
  criSocket: "unix:///run/containerd/containerd.sock"
  imagePullPolicy: "IfNotPresent"
  taints: []
  kubeletExtraArgs: [{"name":"node-ip","value":"10.20.0.21"},{"name":"provider-id","value":"aws:///us-east-1a/i-01234567890abcdef"}]
