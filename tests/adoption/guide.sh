# shellcheck shell=bash disable=SC2034,SC2154
# `kubeadm init --pod-network-cidr` with two workers. It has no controlPlaneEndpoint.

network=192.168.1 version=$old_version
nodes=(master worker-1 worker-2)
hosts=("${nodes[@]}" master-2 master-3)
steps=(
  start_hosts:unprobed build_cluster:unprobed import_spec:keeps adopt_cluster:keeps update_cluster:keeps
  grow_control_plane:keeps lose_first_api_server:keeps provide_upgrade:unprobed
  upgrade_by_a_minor:serves restore_etcd:interrupts run_conformance:unprobed
)

build_cluster() {
  # Building these later would starve the cluster.
  lab conformance
  lab etcd 3.5.32-0
  init_with_flags
  join_node worker-1
  join_node worker-2
  start_workloads
}

grow_control_plane() {
  local host added=''
  for host in master-2 master-3; do
    added+="\n  { name = \"$host\", address = \"$(find_address $host)\" },"
  done
  sed "s/^ *{ name = \"master\",.*/&$added/" cluster.toml >grown.toml
  kubewright update -f grown.toml --yes
  expect_healthy
  expect_no_changes
  expect "the members of etcd" "$(kubectl --namespace kube-system get pods --selector component=etcd --output name | wc -l)" 3
}

# Kubelets and kube-proxy knew only this server. Without it, each worker still has to run a new pod and to route a new Service.
lose_first_api_server() {
  local other worker address
  other=--server=https://$(find_address master-2):6443
  on master "mv /etc/kubernetes/manifests/{kube-apiserver,etcd}.yaml /srv/"
  retry 120 on master "! pgrep -x 'kube-apiserver|etcd'"
  retry 60 kubectl "$other" expose deployment steady --name second --port 8080
  address=$(kubectl "$other" get service second --output 'jsonpath={.spec.clusterIP}')
  for worker in worker-1 worker-2; do
    kubectl "$other" run $worker --image lab.local/toolbox:1 --restart OnFailure --overrides "{\"spec\": {\"nodeName\": \"$worker\"}}" -- get "http://$address:8080/"
  done
  kubectl "$other" wait pods worker-1 worker-2 --for 'jsonpath={.status.phase}=Succeeded' --timeout 180s
  kubectl "$other" delete service/second pod/worker-1 pod/worker-2
  on master "mv /srv/{kube-apiserver,etcd}.yaml /etc/kubernetes/manifests/"
  expect_healthy
}

provide_upgrade() { publish_new_version master master-2 master-3; }

restore_etcd() {
  take_snapshot
  restore_snapshot
  expect_healthy
}

# The tests of `./test conformance`. Those of kubeadm look for a token and for uploaded certificates.
run_conformance() {
  local made archives programs host
  made=$(lab conformance --kubernetes "$new_version")
  programs=$(dirname "${made%%$'\n'*}")
  mapfile -t archives < <(grep '\.tar$' <<<"$made")
  for host in worker-1 worker-2; do
    import_images $host "${archives[@]}"
  done
  on master "kubeadm token create --ttl 1h; kubeadm init phase upload-certs --upload-certs" >/dev/null
  lab vpn -- "$programs/ginkgo" --procs 4 --no-color --fail-on-empty --focus '\[sig-network\].*\[Conformance\]' "$programs/e2e.test" -- \
    --kubeconfig "$KUBECONFIG" --provider skeleton --kubectl-path "$directory/kubectl" --non-blocking-taints node-role.kubernetes.io/control-plane
  lab vpn -- "$programs/e2e_kubeadm.test" --ginkgo.no-color --ginkgo.fail-on-empty --kubeconfig "$KUBECONFIG"
}
