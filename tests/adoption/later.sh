# shellcheck shell=bash disable=SC2034,SC2154
# Two nodes that take the commands of an ordinary cluster after their adoption.

network=192.168.4 version=$new_version
nodes=(first second)
hosts=("${nodes[@]}")
steps=(
  start_hosts:unprobed build_cluster:unprobed import_spec:keeps adopt_cluster:keeps update_cluster:keeps turn_on_hardening:keeps
  encrypt_secrets:keeps restore_first_snapshot:unprobed remove_worker:unprobed rotate_cas:unprobed
)

build_cluster() {
  init_with_flags
  allow_workloads
  join_node second
  start_workloads
}

turn_on_hardening() {
  sed -i '/^\[hardening\]/,/^\[/s/= false/= true/' cluster.toml
  ! kubewright update -f cluster.toml --yes >refusal.txt 2>&1 || fail "the privileged DaemonSet was not noticed"
  grep 'kubectl label namespace default' refusal.txt
  kubectl label namespace default pod-security.kubernetes.io/enforce=privileged
  kubewright update -f cluster.toml --yes
  on first "grep kubelet-certificate-authority /etc/kubernetes/manifests/kube-apiserver.yaml"
  expect_healthy
  expect_no_changes
}

encrypt_secrets() {
  kubewright certs rotate encryption-key --yes
  on first "grep -qa k8s:enc:secretbox:v1:key2: /var/lib/etcd/member/snap/db"
  expect_secret
}

# It has plain Secrets, the former endpoint and none of kubewright's labels.
restore_first_snapshot() {
  local ids
  ids=$(kubewright etcd list -o json | sed -n 's/^ *"id": "\(.*\)",/\1/p' | sort)
  kubewright etcd restore "${ids%%$'\n'*}" --yes
  kubectl label namespace default pod-security.kubernetes.io/enforce=privileged
  kubewright update --yes
  kubectl --namespace kube-system get configmap kubeadm-config --output yaml | grep 'controlPlaneEndpoint: api.internal.later'
  expect_healthy
}

remove_worker() {
  kubewright delete ig "$(kubectl get node second --output 'jsonpath={.metadata.labels.kubewright\.io/instance-group}')" --yes
  expect "what is left of the cluster" "$(on second "
    ls -d /etc/kubernetes /var/lib/kube* /usr/bin/kube* /sys/class/net/{cni0,flannel.1} 2>/dev/null || true
    iptables-save | grep -E 'KUBE|FLANNEL' || true
    pgrep -lx 'kubelet|toolbox' || true")" ""
}

rotate_cas() {
  kubewright certs rotate ca --yes
  kubewright export kubeconfig
  kubewright validate --wait 5m
  expect_secret
}
