# shellcheck shell=bash disable=SC2034,SC2154
# The steps that several clusters take, and their probes.

# Two clients that send five requests a second and never retry. One on the first node requests the workload's Service.
# The other reads a Secret at the old endpoint, with a service-account token from before the adoption.
start_probes() {
  local pace=(--per-second 5 --timeout 10) endpoint
  endpoint=$(sed -n 's/^ *server: //p' admin.conf)
  sed -n 's/^ *certificate-authority-data: //p' admin.conf | base64 -d >ca.crt
  touch requests.log api-requests.log
  set -m
  {
    on "${nodes[0]}" "python3 - http://$(cat service.txt)/ ${pace[*]}" <"$probe_program" >>requests.log &
    lab vpn -- python3 "$probe_program" "$endpoint/api/v1/namespaces/default/secrets/kept" "${pace[@]}" --ca ca.crt --token token.txt >>api-requests.log
  } 2>>probe.log </dev/null 3>&- &
  probe=$!
  set +m
  wait_for_answers
  reset_counts
  api_counted=$(wc -l <api-requests.log) requests=0 api_requests=0
}

# run_probed FUNCTION: requests between two steps count for the later one.
run_probed() {
  [ -n "$probe" ] || start_probes
  counted=$((counted + ${requests:-0})) api_counted=$((api_counted + ${api_requests:-0}))
  "$1"
  wait_for_answers
  count_requests
  read -r api_requests failed_api_requests < <(tail -n "+$((api_counted + 1))" api-requests.log | awk '$2 != "yes" { n++ } END { print NR, n + 0 }')
}

# The nodes' configuration, and the processes of Kubernetes. A kubelet without a valid certificate restarts by itself.
describe_nodes() {
  local node programs='etcd|kube-.*|coredns|containerd'
  [ "$cluster" = expired ] || programs+='|kubelet'
  for node in "${nodes[@]}"; do
    on "$node" "find /etc/kubernetes /etc/containerd /etc/hosts /var/lib/kubelet/*.{yaml,env} -name kubewright -prune -o -type f -exec cksum {} + | sort; pgrep -lx '$programs'" |
      # These two exit when they lose their lease, which happens on a busy machine.
      sed -E '/ kube-(controller|scheduler)$/d'
  done
}

import_spec() {
  local host logins=()
  for host in "${given_hosts[@]-${nodes[0]}}"; do logins+=("admin@$(find_address "$host")"); done
  describe_nodes >nodes.txt
  kubewright import kubeadm "${logins[@]}" --name "$cluster" >cluster.toml
  describe_nodes | diff nodes.txt -
}

adopt_cluster() {
  local stored
  # With expired certificates no API answers, and the ballast is counted after the first update.
  [ "$cluster" = expired ] || ballast check
  stored=$(find . -path "./state/*" -ls)
  kubewright adopt -f cluster.toml
  expect "the state after the dry run" "$(find . -path "./state/*" -ls)" "$stored"
  kubewright adopt -f cluster.toml --yes
  describe_nodes | diff nodes.txt -
  # With expired certificates, etcd gives its snapshot at the first update.
  [ "$cluster" = expired ] || expect "the snapshots" "$(find state -name '*.db.0001' | wc -l)" 1
}

update_cluster() {
  kubewright update
  kubewright update --yes
  expect_healthy
  expect_no_changes
}

expect_healthy() {
  kubewright validate --wait 5m
  ballast check
  expect_secret
  kubectl logs daemonset/agent --tail 1
  kubectl run privileged --image lab.local/toolbox:1 --privileged --dry-run=server
  expect "the answer to the old token" "$(tail -n 1 api-requests.log | cut -d' ' -f2)" yes
}

expect_new_version() {
  kubectl wait nodes --all --for "jsonpath={.status.nodeInfo.kubeletVersion}=v$new_version" --timeout 120s
  [[ $(kubectl get --raw /version) == *"\"v$new_version\""* ]] || fail "the API server is not $new_version"
}

upgrade_by_a_minor() {
  kubewright upgrade --to "$new_version" --yes
  expect_healthy
  expect_new_version
  expect_no_changes
}
