# control-plane-us-east-1a-1: init.yaml
apiVersion: "kubeadm.k8s.io/v1beta3"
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
  kubeletExtraArgs: {"node-ip":"10.20.0.11","provider-id":"aws:///us-east-1a/i-01234567890abcdef"}
---
apiVersion: "kubeadm.k8s.io/v1beta3"
kind: "ClusterConfiguration"
clusterName: "demo.k8s.example.com"
kubernetesVersion: "v1.30.2"
controlPlaneEndpoint: "api.internal.demo.k8s.example.com:6443"
networking:
  podSubnet: "192.168.0.0/16"
  serviceSubnet: "10.96.0.0/12"
  dnsDomain: "cluster.local"
apiServer:
  certSANs:
  - "api.demo.k8s.example.com"
  - "api.internal.demo.k8s.example.com"
  - "10.20.0.11"
  extraArgs:
    "admission-control-config-file": "/etc/kubernetes/kubewright/api-server/admission.yaml"
    "audit-log-maxage": "30"
    "audit-log-maxbackup": "10"
    "audit-log-maxsize": "100"
    "audit-log-path": "/var/log/kubernetes/audit/audit.log"
    "audit-policy-file": "/etc/kubernetes/kubewright/api-server/audit-policy.yaml"
    "enable-admission-plugins": "DenyServiceExternalIPs,EventRateLimit,NodeRestriction"
    "encryption-provider-config": "/etc/kubernetes/kubewright/api-server/encryption.yaml"
    "kubelet-certificate-authority": "/etc/kubernetes/pki/ca.crt"
    "profiling": "false"
    "service-account-extend-token-expiration": "false"
    "shutdown-watch-termination-grace-period": "2s"
    "tls-cipher-suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"
    "tls-min-version": "VersionTLS12"
  extraVolumes:
  - {"name":"kubewright-files","hostPath":"/etc/kubernetes/kubewright/api-server","mountPath":"/etc/kubernetes/kubewright/api-server","readOnly":true,"pathType":"DirectoryOrCreate"}
  - {"name":"kubewright-audit","hostPath":"/var/log/kubernetes/audit","mountPath":"/var/log/kubernetes/audit","readOnly":false,"pathType":"DirectoryOrCreate"}
controllerManager:
  extraArgs:
    "profiling": "false"
    "terminated-pod-gc-threshold": "1000"
scheduler:
  extraArgs:
    "profiling": "false"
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
# control-plane-us-east-1a-2: join.yaml
apiVersion: "kubeadm.k8s.io/v1beta3"
kind: "JoinConfiguration"
discovery:
  bootstrapToken:
    token: "abcdef.0123456789abcdef"
    apiServerEndpoint: "api.internal.demo.k8s.example.com:6443"
    caCertHashes: ["sha256:0000000000000000000000000000000000000000000000000000000000000000"]
nodeRegistration:
  name: "i-02234567890abcdef"
  criSocket: "unix:///run/containerd/containerd.sock"
  imagePullPolicy: "IfNotPresent"
  taints: [{"key":"node-role.kubernetes.io/control-plane","value":"","effect":"NoSchedule"}]
  kubeletExtraArgs: {"node-ip":"10.20.0.12","provider-id":"aws:///us-east-1a/i-02234567890abcdef"}
controlPlane:
  localAPIEndpoint:
    advertiseAddress: "10.20.0.12"
    bindPort: 6443
# nodes-us-east-1a-1: join.yaml
apiVersion: "kubeadm.k8s.io/v1beta3"
kind: "JoinConfiguration"
discovery:
  bootstrapToken:
    token: "abcdef.0123456789abcdef"
    apiServerEndpoint: "api.internal.demo.k8s.example.com:6443"
    caCertHashes: ["sha256:0000000000000000000000000000000000000000000000000000000000000000"]
nodeRegistration:
  name: "i-01234567890abcdef"
  criSocket: "unix:///run/containerd/containerd.sock"
  imagePullPolicy: "IfNotPresent"
  taints: []
  kubeletExtraArgs: {"node-ip":"10.20.0.21","provider-id":"aws:///us-east-1a/i-01234567890abcdef"}
# nodes-us-east-1a-2: join.yaml
apiVersion: "kubeadm.k8s.io/v1beta3"
kind: "JoinConfiguration"
discovery:
  bootstrapToken:
    token: "abcdef.0123456789abcdef"
    apiServerEndpoint: "api.internal.demo.k8s.example.com:6443"
    caCertHashes: ["sha256:0000000000000000000000000000000000000000000000000000000000000000"]
nodeRegistration:
  name: "i-02234567890abcdef"
  criSocket: "unix:///run/containerd/containerd.sock"
  imagePullPolicy: "IfNotPresent"
  taints: []
  kubeletExtraArgs: {"node-ip":"10.20.0.22","provider-id":"aws:///us-east-1a/i-02234567890abcdef"}
