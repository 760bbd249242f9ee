# shellcheck shell=bash disable=SC2154
# The steps of the life cycle. Each runs commands as a user types them, and checks the result in Kubernetes.

# expect WHAT ACTUAL EXPECTED
expect() { [ "$2" = "$3" ] || fail "$1: expected \"$3\", got \"$2\""; }

expect_no_changes() { kubewright update --detailed-exitcode; }

export_kubeconfig() { kubewright export kubeconfig --kubeconfig "$KUBECONFIG"; }

list_workers() { kubectl get nodes --selector kubewright.io/instance-group=nodes --output name; }

# expect_new_worker OLD: the only worker is another one than before.
expect_new_worker() {
  local workers
  workers=$(list_workers)
  [[ $workers == node/* && $workers != *$'\n'* && $workers != "$1" ]] || fail "$1 was to be replaced, and the workers are: $workers"
}

expect_secret() { expect "the Secret" "$(kubectl get secret kept --output 'jsonpath={.data.word}' | base64 -d)" before; }

# replace_worker COMMAND...: the application without a PodDisruptionBudget keeps a Ready pod, and has all of them when the command ends.
replace_worker() {
  local old workload watchers=()
  old=$(list_workers)
  for workload in deployment/slow statefulset/ledger; do
    kubectl rollout status $workload --timeout 300s
    set -m
    kubectl get $workload --watch --request-timeout 20m --output 'jsonpath=ready={.status.readyReplicas}{"\n"}' >"${workload#*/}.ready" &
    watchers+=("-$!")
    set +m
  done
  "$@"
  kill -- "${watchers[@]}"
  expect_new_worker "$old"
  for workload in deployment/slow statefulset/ledger; do
    expect "the fewest Ready pods of $workload" "$(sort "${workload#*/}.ready" | sed -n 1p)" ready=1
    expect "the Ready pods of $workload" "$(kubectl get $workload --output 'jsonpath={.status.readyReplicas}')" 2
  done
}

create_cluster() {
  kubewright "${create_command[@]}" --yes
  export_kubeconfig
  install_pod_network
  print_workload steady | shrink_workload | kubectl apply --filename -
  print_workload ordinary | kubectl apply --filename -
  ballast add
  kubectl create secret generic kept --from-literal word=before
  kubectl rollout status deployment/steady --timeout 300s
  start_probe control-plane
}

# Not the worker's kubelet: its restart marks all pods of the workload as not ready for a moment.
change_setting() {
  kubewright update --set instance_group.control-plane.kubelet.maxPods=77 --yes
  kubectl wait nodes --selector node-role.kubernetes.io/control-plane --for 'jsonpath={.status.capacity.pods}=77' --timeout 60s
  expect_no_changes
}

add_auto_scaling() {
  local group=instance_group.nodes
  replace_worker kubewright update --unset $group.count --set $group.scale.min=1 --set $group.scale.max=2 --yes
  expect_no_changes
}

grant_and_revoke_login() {
  local arn answer
  arn=$(aws sts get-caller-identity --query Arn --output text | sed -E 's|:sts:|:iam:|; s|assumed-role/([^/]*)/.*|role/\1|')
  kubewright update --set "login.iam=[{arn='$arn',groups=['readers']}]" --set "login.bindings=[{group='readers',cluster_role='view'}]" --yes
  kubewright export kubeconfig --login iam --kubeconfig colleague
  kubectl --kubeconfig colleague get deployment steady
  expect "the right to read Secrets" "$(kubectl --kubeconfig colleague auth can-i get secrets)" no
  kubewright update --unset login.iam --yes
  answer=$(kubectl --kubeconfig colleague get --raw /api 2>&1) || true
  [[ $answer == *"must be logged in"* ]] || fail "the removed login was to be refused: $answer"
}

expect_dns_settings() {
  local fields='{.spec.replicas} {.spec.template.spec.containers[0].resources.limits.memory}'
  expect "CoreDNS's replicas and memory" "$(kubectl --namespace kube-system get deployment coredns --output "jsonpath=$fields")" "3 300Mi"
  kubectl --namespace kube-system get configmap coredns --output 'jsonpath={.data.Corefile}' | grep -F 192.0.2.53
}

change_dns() {
  kubewright update --set dns.replicas=3 --set dns.resources.limits.memory=300Mi --set 'dns.forward={"corp.example.com"=["192.0.2.53"]}' --yes
  expect_dns_settings
}

list_containers() { kubectl get pods --selector app=steady --output 'jsonpath={.items[*].status.containerStatuses[*].containerID}'; }

lose_control_plane() {
  local instance containers
  instance=$(kubectl get nodes --selector node-role.kubernetes.io/control-plane --output 'jsonpath={.items[0].metadata.name}')
  containers=$(list_containers)
  stop_probe
  start_probe nodes
  wait_for_answers
  kubectl create configmap last-write
  aws ec2 terminate-instances --instance-ids "$instance"
  aws ec2 wait instance-terminated --instance-ids "$instance"
  kubewright repair --yes
  kubewright validate --wait 5m
  kubectl get configmap last-write
  expect "the workload's containers" "$(list_containers)" "$containers"
  expect_dns_settings
  expect_no_changes
  wait_for_answers
  stop_probe
  start_probe control-plane
}

take_snapshot() {
  kubewright etcd snapshot
  kubectl delete secret kept
  kubectl create secret generic later
}

roll_workers() { replace_worker kubewright rolling-update --all --instance-group nodes --yes; }

# The only worker is newer than the snapshot.
restore_snapshot() {
  kubewright etcd restore latest
  kubewright etcd restore latest --yes
  expect "the Secrets" "$(kubectl get secrets --output name)" secret/kept
  expect_secret
}

expect_api_server() { [[ $(kubectl get --raw /version) == *"\"v$1\""* ]] || fail "the API server is not $1"; }

abort_and_retry_trial() {
  publish_new_version
  kubewright upgrade --to "$new_version" --trial
  start_trial
  expect_api_server "$new_version"
  expect_no_changes
  kubectl create configmap from-the-trial
  kubewright upgrade --abort --yes
  expect_api_server "$old_version"
  kubectl get configmap from-the-trial
  start_trial
}

start_trial() { kubewright upgrade --to "$new_version" --trial --yes; }

finish_upgrade() {
  kubewright upgrade --finish
  kubewright upgrade --finish --yes
  local kubelets
  kubelets=$(kubectl get nodes --output 'jsonpath={.items[*].status.nodeInfo.kubeletVersion}')
  expect "the kubelets" "$kubelets" "v$new_version v$new_version"
  expect_api_server "$new_version"
  expect_dns_settings
  expect_secret
  expect_no_changes
}

defragment_etcd() {
  kubewright etcd defrag --yes
  kubewright etcd status
  expect_secret
}

rotate_cas() {
  cp "$KUBECONFIG" old-kubeconfig
  kubewright certs rotate ca --yes
  export_kubeconfig
  # The roll also restarts the workload, with both CAs.
  kubewright update --yes
  kubewright rolling-update --yes
  kubewright certs rotate ca --finish --yes
  kubewright update --yes
  local answer
  answer=$(kubectl --kubeconfig old-kubeconfig --insecure-skip-tls-verify get --raw /api 2>&1) || true
  [[ $answer == *"must be logged in"* ]] || fail "a certificate of the old CA was to be refused: $answer"
}

stop_and_start() {
  stop_probe
  kubewright stop --yes
  ! kubectl get --raw /readyz --request-timeout 2s || fail "the API of a stopped cluster answers"
  kubewright start --yes
  kubewright validate --wait 5m
  expect_secret
  expect_no_changes
  start_probe control-plane
}

delete_cluster() {
  stop_probe
  ballast check
  kubewright delete cluster "$name" --purge --yes
  expect_account_as_before
}
