# shellcheck shell=bash disable=SC2034,SC2154
# Three control-plane nodes behind HAProxy, with encrypted Secrets, an audit policy, a hand-edited manifest and a registry mirror.

network=192.168.2 version=$new_version
nodes=(cp-1 cp-2 cp-3)
hosts=("${nodes[@]}" gateway)
gateway=$(find_address gateway)
steps=(
  start_hosts:unprobed build_gateway:unprobed build_cluster:unprobed import_spec:keeps adopt_cluster:keeps update_cluster:keeps
  check_settings:keeps
)

build_gateway() {
  lab packages | on gateway "cat >/etc/apt/sources.list; apt-get -qq update; apt-get -qq install --no-install-recommends haproxy docker-registry"
  on gateway "cat >/etc/haproxy/haproxy.cfg; systemctl restart haproxy" <"$root/tests/adoption/company/haproxy.cfg"
  on gateway "cat >/etc/docker/registry/config.yml; systemctl restart docker-registry containerd" <<END
version: 0.1
storage: {filesystem: {rootdirectory: /var/lib/docker-registry}}
http: {addr: ":5000"}
END
  retry 60 on gateway "ctr --namespace k8s.io images push --plain-http $gateway:5000/company/toolbox:1 lab.local/toolbox:1"
}

build_cluster() {
  local node secret certificate_key
  secret=$(openssl rand -base64 32) certificate_key=$(openssl rand -hex 32)
  echo "$secret" >encryption-key
  for node in "${nodes[@]}"; do
    prepare_node "$node"
    tar -C "$root/tests/adoption/company" -c . | on "$node" "
      cd /srv; tar -x --no-overwrite-dir
      install -D -m 600 audit-policy.yaml /etc/kubernetes/audit-policy.yaml
      install -D -m 600 encryption.yaml /etc/kubernetes/enc/enc.yaml
      sed -i 's|SECRET|$secret|' /etc/kubernetes/enc/enc.yaml
      install -D -m 644 hosts.toml /etc/containerd/certs.d/docker.io/hosts.toml
      sed -i 's| config_path = \"\"| config_path = \"/etc/containerd/certs.d\"|' /etc/containerd/config.toml
      systemctl restart containerd"
  done
  on cp-1 "sed -i s/CERTIFICATE_KEY/$certificate_key/ /srv/kubeadm.yaml; kubeadm init --config /srv/kubeadm.yaml --upload-certs"
  copy_kubeconfig
  join_node cp-2 --control-plane --certificate-key "$certificate_key"
  join_node cp-3 --control-plane --certificate-key "$certificate_key"
  for node in "${nodes[@]}"; do
    on "$node" "sed -i '/^    - kube-apiserver/a\    - --service-node-port-range=20000-32767' /etc/kubernetes/manifests/kube-apiserver.yaml"
  done
  for node in "${nodes[@]}"; do
    retry 300 on "$node" "grep -qa port-range /proc/\$(pgrep -xo kube-apiserver)/cmdline && curl -fsk https://127.0.0.1:6443/readyz"
  done
  retry 60 kubectl get nodes
  allow_workloads
  start_workloads
}

# Each setting is checked by its effect, on each node.
check_settings() {
  local node server secret stored pki=/etc/kubernetes/pki/etcd
  ! grep -rF --file encryption-key cluster.toml import_spec.log adopt_cluster.log update_cluster.log || fail "the key of Secrets was shown"
  for node in "${nodes[@]}"; do
    server=https://$(find_address "$node"):6443 secret=$node-$RANDOM
    kubectl --server "$server" create secret generic "$secret"
    stored=$(kubectl --namespace kube-system exec "etcd-$node" -- etcdctl --cacert $pki/ca.crt --cert $pki/peer.crt --key $pki/peer.key \
      get "/registry/secrets/default/$secret" | tr -cd '[:print:]')
    [[ $stored == *k8s:enc:aescbc:v1:key1:* ]] || fail "$node does not encrypt with the owner's key"
    retry 30 on "$node" "grep -q $secret /var/log/kubernetes/audit/audit.log"
    on "$node" "! grep -m 1 -v '\"resource\":\"secrets\"' /var/log/kubernetes/audit/audit.log"
    kubectl --server "$server" create service nodeport low --tcp 80 --node-port 20080
    kubectl delete service low
    on "$node" "crictl pull docker.io/company/toolbox:1"
  done
}
