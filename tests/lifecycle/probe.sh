# shellcheck shell=bash disable=SC2034,SC2154
# A client on the control-plane node, which requests the workload's Service five times a second.

probe='' counted=0

start_probe() {
  local address node
  address=$(kubectl get service steady --output 'jsonpath={.spec.clusterIP}')
  node=$(kubectl get nodes --selector node-role.kubernetes.io/control-plane --output 'jsonpath={.items[0].metadata.name}')
  # The loop exits when its connection is closed.
  local loop="while echo \$(date +%T) \$(curl -s -m 5 -o /dev/null -w '%{http_code} %{errormsg}' http://$address/); do sleep 0.2; done"
  set -m
  kubewright ssh "$node" -- "$loop" >>requests.log 2>>probe.log </dev/null &
  probe=$!
  set +m
}

stop_probe() {
  [ -z "$probe" ] || kill -- "-$probe" 2>/dev/null || true
  probe=
}

reset_counts() {
  touch requests.log
  counted=$(wc -l <requests.log)
}

# Sets `requests` and `failed_requests`, since the last reset.
count_requests() {
  read -r requests failed_requests < <(tail -n "+$((counted + 1))" requests.log | awk '$2 != 200 { n++ } END { print NR, n + 0 }')
}

list_failed_requests() { tail -n "+$((counted + 1))" requests.log | awk '$2 != 200' | paste -sd,; }

wait_for_workload() {
  kubectl rollout status deployment/steady --timeout 300s
  wait_for_answers
}

# Requires new answers, so a probe that has died cannot pass for one without failures.
wait_for_answers() {
  local first deadline=$((SECONDS + 300))
  first=$(($(wc -l <requests.log) + 1))
  until [ "$(tail -n "+$first" requests.log | tail -n 10 | awk '$2 == 200' | wc -l)" = 10 ]; do
    [ $SECONDS -lt $deadline ] || fail "the workload does not answer: $(tail -n 3 requests.log probe.log)"
    sleep 0.5
  done
}
