//! What kubeadm writes by itself, as tables for [`super::settings::is_listed`]. `ADDRESS` is the node's own.
//!
//! A default that is not listed does no harm: it is carried over like a user's setting.

pub(super) struct StaticPod {
    pub name: &'static str,
    /// Its table in the spec.
    pub table: &'static str,
    /// Flags that every supported kubeadm writes.
    pub flags: &'static str,
    /// Flags that depend on the version or on other settings.
    pub optional_flags: &'static str,
    pub resources: &'static str,
}

pub(super) const STATIC_PODS: [StaticPod; 4] = [
    StaticPod {
        name: "kube-apiserver",
        table: "api_server",
        flags: "advertise-address allow-privileged=true client-ca-file enable-admission-plugins=NodeRestriction \
            enable-bootstrap-token-auth=true etcd-cafile etcd-certfile=PKI/apiserver-etcd-client.crt \
            etcd-keyfile=PKI/apiserver-etcd-client.key etcd-servers=https://127.0.0.1:2379 \
            kubelet-client-certificate=PKI/apiserver-kubelet-client.crt kubelet-client-key=PKI/apiserver-kubelet-client.key \
            kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname proxy-client-cert-file=PKI/front-proxy-client.crt \
            proxy-client-key-file=PKI/front-proxy-client.key requestheader-allowed-names=front-proxy-client \
            requestheader-client-ca-file=PKI/front-proxy-ca.crt requestheader-extra-headers-prefix=X-Remote-Extra- \
            requestheader-group-headers=X-Remote-Group requestheader-username-headers=X-Remote-User secure-port \
            service-account-issuer=https://kubernetes.default.svc.cluster.local service-account-key-file=PKI/sa.pub \
            service-account-signing-key-file service-cluster-ip-range tls-cert-file tls-private-key-file=PKI/apiserver.key",
        optional_flags: "authorization-mode=Node,RBAC bind-address=0.0.0.0",
        resources: "resources.requests.cpu=250m",
    },
    StaticPod {
        name: "kube-controller-manager",
        table: "controller_manager",
        flags: "authentication-kubeconfig=/etc/kubernetes/controller-manager.conf \
            authorization-kubeconfig=/etc/kubernetes/controller-manager.conf bind-address=127.0.0.1 client-ca-file=PKI/ca.crt \
            cluster-signing-cert-file=PKI/ca.crt cluster-signing-key-file=PKI/ca.key controllers=*,bootstrapsigner,tokencleaner \
            kubeconfig=/etc/kubernetes/controller-manager.conf leader-elect=true requestheader-client-ca-file=PKI/front-proxy-ca.crt \
            root-ca-file=PKI/ca.crt service-account-private-key-file=PKI/sa.key use-service-account-credentials=true",
        optional_flags: "allocate-node-cidrs=true cluster-cidr cluster-name",
        resources: "resources.requests.cpu=200m",
    },
    StaticPod {
        name: "kube-scheduler",
        table: "scheduler",
        flags: "authentication-kubeconfig=/etc/kubernetes/scheduler.conf authorization-kubeconfig=/etc/kubernetes/scheduler.conf \
            bind-address=127.0.0.1 kubeconfig=/etc/kubernetes/scheduler.conf leader-elect=true",
        optional_flags: "",
        resources: "resources.requests.cpu=100m",
    },
    StaticPod {
        name: "etcd",
        table: "etcd",
        flags: "advertise-client-urls=https://ADDRESS:2379 cert-file=PKI/etcd/server.crt client-cert-auth=true data-dir \
            initial-advertise-peer-urls=https://ADDRESS:2380 initial-cluster key-file=PKI/etcd/server.key \
            listen-client-urls=https://127.0.0.1:2379,https://ADDRESS:2379 listen-metrics-urls=http://127.0.0.1:2381 \
            listen-peer-urls=https://ADDRESS:2380 name peer-cert-file=PKI/etcd/peer.crt peer-client-cert-auth=true \
            peer-key-file=PKI/etcd/peer.key peer-trusted-ca-file=PKI/etcd/ca.crt snapshot-count=10000 trusted-ca-file",
        optional_flags: "initial-cluster-state experimental-initial-corrupt-check=true experimental-watch-progress-notify-interval=5s \
            feature-gates=InitialCorruptCheck=true watch-progress-notify-interval=5s",
        resources: "resources.requests.cpu=100m resources.requests.memory=100Mi",
    },
];

pub(super) fn fill_in(table: &str, address: &str) -> String {
    table.replace("PKI", "/etc/kubernetes/pki").replace("ADDRESS", address)
}

/// Names of volumes with their paths, which are the same on the host and in the pod.
pub(super) const VOLUMES: &str = "ca-certs=/etc/ssl/certs etc-ca-certificates=/etc/ca-certificates etc-pki=/etc/pki \
    etc-pki-ca-trust=/etc/pki/ca-trust etc-pki-tls-certs=/etc/pki/tls/certs usr-share-ca-certificates=/usr/share/ca-certificates \
    usr-local-share-ca-certificates=/usr/local/share/ca-certificates k8s-certs=/etc/kubernetes/pki \
    kubeconfig=/etc/kubernetes/controller-manager.conf kubeconfig=/etc/kubernetes/scheduler.conf \
    flexvolume-dir=/usr/libexec/kubernetes/kubelet-plugins/volume/exec etcd-certs=/etc/kubernetes/pki/etcd etcd-data=/var/lib/etcd";

pub(super) const POD: &str = "apiVersion kind metadata.name metadata.namespace metadata.labels.component metadata.labels.tier=control-plane \
    metadata.annotations.kubeadm.kubernetes.io/etcd.advertise-client-urls \
    metadata.annotations.kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint spec.hostNetwork=true spec.priority=2000001000 \
    spec.priorityClassName=system-node-critical spec.securityContext.seccompProfile.type=RuntimeDefault";

pub(super) const CONTAINER: &str = "imagePullPolicy=IfNotPresent livenessProbe.failureThreshold=8 livenessProbe.initialDelaySeconds=10 \
    livenessProbe.periodSeconds=10 livenessProbe.timeoutSeconds=15 readinessProbe.failureThreshold=3 readinessProbe.periodSeconds=1 \
    readinessProbe.timeoutSeconds=15 startupProbe.failureThreshold=24 startupProbe.initialDelaySeconds=10 startupProbe.periodSeconds=10 \
    startupProbe.timeoutSeconds=15";

pub(super) const HTTP_PROBE: &str = "host=127.0.0.1 host=0.0.0.0 host=ADDRESS port=probe-port port=6443 port=10257 port=10259 port=2381 \
    scheme=HTTP scheme=HTTPS path=/healthz path=/livez path=/readyz path=/health?serializable=false \
    path=/health?exclude=NOSPACE&serializable=true";

/// Besides these, a duration of `0s` stands for the kubelet's own default.
pub(super) const KUBELET: &str = "apiVersion kind authentication.anonymous.enabled=false authentication.webhook.enabled=true \
    authentication.x509.clientCAFile=/etc/kubernetes/pki/ca.crt authorization.mode=Webhook cgroupDriver clusterDomain \
    containerRuntimeEndpoint healthzBindAddress=127.0.0.1 healthzPort=10248 logging.flushFrequency=0 logging.verbosity=0 \
    logging.options.json.infoBufferSize=0 logging.options.text.infoBufferSize=0 rotateCertificates=true \
    resolvConf=/run/systemd/resolve/resolv.conf staticPodPath=/etc/kubernetes/manifests";

/// The Node has the name, the labels and the taints.
pub(super) const KUBELET_FLAGS: &str = "bootstrap-kubeconfig kubeconfig=/etc/kubernetes/kubelet.conf config container-runtime-endpoint \
    pod-infra-container-image hostname-override node-ip=ADDRESS node-labels register-with-taints";

pub(super) const KUBE_PROXY: &str =
    "apiVersion kind bindAddress=0.0.0.0 clientConnection.kubeconfig=/var/lib/kube-proxy/kubeconfig.conf";

/// Fields of kube-proxy for which zero or false is a choice. For all others it stands for the default.
pub(super) const KUBE_PROXY_POINTERS: &str = "conntrack.maxPerCore conntrack.min conntrack.tcpCloseWaitTimeout \
    conntrack.tcpEstablishedTimeout iptables.localhostNodePorts iptables.masqueradeBit nftables.masqueradeBit oomScoreAdj";

/// Fields without a value are read from the hosts, or carried over.
pub(super) const CLUSTER_CONFIGURATION: &str = "apiVersion kind clusterName kubernetesVersion controlPlaneEndpoint imageRepository \
    networking.dnsDomain networking.podSubnet networking.serviceSubnet apiServer.certSANs apiServer.timeoutForControlPlane=4m0s \
    caCertificateValidityPeriod=87600h0m0s certificateValidityPeriod=8760h0m0s certificatesDir=/etc/kubernetes/pki \
    encryptionAlgorithm=RSA-2048 encryptionAlgorithm=ECDSA-P256 etcd.local.dataDir=/var/lib/etcd proxy.disabled";

/// Labels that the kubelet or kubeadm sets.
pub(super) const LABELS: &str = "beta.kubernetes.io/arch beta.kubernetes.io/os kubernetes.io/arch kubernetes.io/os kubernetes.io/hostname \
    node-role.kubernetes.io/control-plane";
