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
  ignorePreflightErrors: ["mem","numcpu"]
timeouts: {"controlPlaneComponentHealthCheck":"12m0s","discovery":"15m0s","etcdAPICall":"6m0s","kubeletHealthCheck":"12m0s","kubernetesAPICall":"3m0s","tlsBootstrap":"15m0s","upgradeManifests":"15m0s"}
patches:
  directory: "/etc/kubernetes/kubewright/patches"
---
apiVersion: "kubeadm.k8s.io/v1beta4"
kind: "ClusterConfiguration"
clusterName: "demo.k8s.example.com"
kubernetesVersion: "v1.35.2"
controlPlaneEndpoint: "api.internal.demo.k8s.example.com:6443"
encryptionAlgorithm: "ECDSA-P256"
networking:
  podSubnet: "192.168.0.0/16"
  serviceSubnet: "10.96.0.0/12"
  dnsDomain: "cluster.local"
apiServer:
  certSANs:
  - "api.demo.k8s.example.com"
  - "api.internal.demo.k8s.example.com"
  - "k8s.corp.example.com"
  - "198.51.100.7"
  - "10.20.0.11"
  extraArgs:
  - {"name":"admission-control-config-file","value":"/etc/kubernetes/kubewright/api-server/admission.yaml"}
  - {"name":"audit-log-maxage","value":"7"}
  - {"name":"audit-log-maxbackup","value":"10"}
  - {"name":"audit-log-maxsize","value":"100"}
  - {"name":"audit-log-path","value":"/var/log/kubernetes/audit/audit.log"}
  - {"name":"audit-policy-file","value":"/etc/kubernetes/kubewright/api-server/audit-policy.yaml"}
  - {"name":"enable-admission-plugins","value":"DenyServiceExternalIPs,EventRateLimit,NodeRestriction"}
  - {"name":"encryption-provider-config","value":"/etc/kubernetes/kubewright/api-server/encryption.yaml"}
  - {"name":"goaway-chance","value":"0.001"}
  - {"name":"kubelet-certificate-authority","value":"/etc/kubernetes/pki/ca.crt"}
  - {"name":"profiling","value":"false"}
  - {"name":"service-account-extend-token-expiration","value":"false"}
  - {"name":"shutdown-watch-termination-grace-period","value":"2s"}
  - {"name":"tls-cipher-suites","value":"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"}
  - {"name":"tls-min-version","value":"VersionTLS12"}
  - {"name":"v","value":"3"}
  extraEnvs:
  - {"name":"GODEBUG","value":"madvdontneed=1"}
  extraVolumes:
  - {"name":"kubewright-files","hostPath":"/etc/kubernetes/kubewright/api-server","mountPath":"/etc/kubernetes/kubewright/api-server","readOnly":true,"pathType":"DirectoryOrCreate"}
  - {"name":"kubewright-audit","hostPath":"/var/log/kubernetes/audit","mountPath":"/var/log/kubernetes/audit","readOnly":false,"pathType":"DirectoryOrCreate"}
  - {"name":"webhook","hostPath":"/etc/webhook","mountPath":"/etc/kubernetes/webhook","readOnly":true,"pathType":"DirectoryOrCreate"}
controllerManager:
  extraArgs:
  - {"name":"node-monitor-grace-period","value":"20s"}
  - {"name":"profiling","value":"false"}
  - {"name":"terminated-pod-gc-threshold","value":"1000"}
  extraVolumes:
  - {"name":"flex","hostPath":"/opt/flex","mountPath":"/opt/flex","readOnly":false}
scheduler:
  extraArgs:
  - {"name":"profiling","value":"false"}
  - {"name":"v","value":"3"}
  extraEnvs:
  - {"name":"HTTPS_PROXY","value":"http://proxy.example.com:3128"}
etcd:
  local:
    dataDir: "/var/lib/etcd"
    extraArgs: [{"name":"quota-backend-bytes","value":"8589934592"}]
    extraEnvs: [{"name":"ETCD_EXPERIMENTAL_WARNING_APPLY_DURATION","value":"200ms"}]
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
evictionHard:
  "memory.available": "200Mi"
  "nodefs.available": "10%"
failCgroupV1: false
imageGCHighThresholdPercent: 80
maxPods: 60
systemReserved:
  cpu: "100m"
  memory: "200Mi"
serverTLSBootstrap: true
---
apiVersion: "kubeproxy.config.k8s.io/v1alpha1"
kind: "KubeProxyConfiguration"
clusterCIDR: "192.168.0.0/16"
mode: "nftables"
metricsBindAddress: "127.0.0.1:10249"
conntrack:
  maxPerCore: 0
nodePortAddresses:
- "10.0.0.0/8"
# control-plane-us-east-1a-1: /etc/kubernetes/kubewright/patches/kube-apiserver001+strategic.yaml
metadata: {labels: {x: y}}
# control-plane-us-east-1a-2: join.yaml
apiVersion: "kubeadm.k8s.io/v1beta4"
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
  kubeletExtraArgs: [{"name":"node-ip","value":"10.20.0.12"},{"name":"provider-id","value":"aws:///us-east-1a/i-02234567890abcdef"}]
  ignorePreflightErrors: ["mem","numcpu"]
controlPlane:
  localAPIEndpoint:
    advertiseAddress: "10.20.0.12"
    bindPort: 6443
timeouts: {"controlPlaneComponentHealthCheck":"12m0s","discovery":"15m0s","etcdAPICall":"6m0s","kubeletHealthCheck":"12m0s","kubernetesAPICall":"3m0s","tlsBootstrap":"15m0s","upgradeManifests":"15m0s"}
patches:
  directory: "/etc/kubernetes/kubewright/patches"
# control-plane-us-east-1a-2: /etc/kubernetes/kubewright/patches/kube-apiserver001+strategic.yaml
metadata: {labels: {x: y}}
# nodes-us-east-1a-1: join.yaml
apiVersion: "kubeadm.k8s.io/v1beta4"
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
  taints: [{"key":"dedicated","value":"gpu","effect":"NoSchedule"},{"key":"spot","value":"","effect":"PreferNoSchedule"}]
  kubeletExtraArgs: [{"name":"node-ip","value":"10.20.0.21"},{"name":"provider-id","value":"aws:///us-east-1a/i-01234567890abcdef"},{"name":"v","value":"4"}]
  ignorePreflightErrors: ["mem","numcpu","swap"]
timeouts: {"controlPlaneComponentHealthCheck":"12m0s","discovery":"15m0s","etcdAPICall":"6m0s","kubeletHealthCheck":"12m0s","kubernetesAPICall":"3m0s","tlsBootstrap":"15m0s","upgradeManifests":"15m0s"}
patches:
  directory: "/etc/kubernetes/kubewright/patches"
# nodes-us-east-1a-1: /etc/kubernetes/kubewright/patches/kubeletconfiguration000+merge.yaml
maxPods: 30
topologyManagerPolicy: "best-effort"
# nodes-us-east-1a-1: /etc/kubernetes/kubewright/patches/kube-apiserver001+strategic.yaml
metadata: {labels: {x: y}}
# nodes-us-east-1a-1: /etc/kubernetes/kubewright/patches/kubeletconfiguration002+merge.yaml
metadata: {labels: {x: y}}
