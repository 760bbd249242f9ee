#!/bin/bash
# Records what the scripts in templates/queries print for three real etcd members and a real API server on loopback.
# It needs etcd, etcdctl, kube-apiserver and kubectl on the PATH. Run it as `record.sh etcd` and as `record.sh api`.
set -eu
cd "$(dirname "$0")"
queries=../../templates/queries work=$(mktemp -d) pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT

here() { etcdctl --endpoints=http://127.0.0.1:23791 --command-timeout=5s "$@"; }
kube() { kubectl --kubeconfig="$work/admin.conf" "$@"; }
export -f here

# ask QUERY [CALL]
ask() { bash -c "$(sed "s|/etc/kubernetes|$work|" "$queries/$1.sh.j2"; echo "${2-}")"; }

await() {
  for _ in $(seq 120); do
    ! "$@" >/dev/null 2>&1 || return 0
    sleep 1
  done
  "$@"
}

start_etcd() {
  for n in 1 2 3; do
    etcd --name "i-$n" --data-dir "$work/$n" --quota-backend-bytes $((16 << 20)) \
      --listen-client-urls "http://127.0.0.1:2379$n" --advertise-client-urls "http://127.0.0.1:2379$n" \
      --listen-peer-urls "http://127.0.0.1:2380$n" --initial-advertise-peer-urls "http://127.0.0.1:2380$n" \
      --initial-cluster i-1=http://127.0.0.1:23801,i-2=http://127.0.0.1:23802,i-3=http://127.0.0.1:23803 2>"$work/$n.log" &
    pids+=($!)
  done
  await here endpoint health --cluster
}

record_state() {
  ask etcd-status >"etcd-$1.txt"
  here endpoint health --cluster >"health-$1.txt" 2>&1 || true
}

record_etcd() {
  ask etcd-status >etcd-healthy.txt
  while head -c 500000 /dev/zero | here put key >/dev/null 2>&1; do sleep 0.2; done
  record_state full
  kill "${pids[2]}"
  sleep 8
  record_state full-one-down
  kill -9 "${pids[1]}"
  sleep 8
  record_state no-quorum
}

start_api() {
  openssl genrsa -out "$work/key" 2048
  echo 'token,admin,1,system:masters' >"$work/tokens"
  kube-apiserver --etcd-servers=http://127.0.0.1:23791 --bind-address=127.0.0.1 --secure-port=26443 --cert-dir="$work" \
    --advertise-address=127.0.0.1 --endpoint-reconciler-type=none --authorization-mode=RBAC --token-auth-file="$work/tokens" \
    --service-account-{key,signing-key}-file="$work/key" --service-account-issuer=https://kubernetes.default 2>"$work/api.log" &
  pids+=($!)
  kube config set-cluster test --server=https://127.0.0.1:26443 --certificate-authority="$work/apiserver.crt"
  kube config set-credentials test --token=token
  kube config set-context test --cluster=test --user=test
  kube config use-context test
  await kube get --raw=/readyz
  await kube get namespace default
}

# record_refusals CASE: with the objects that have this label.
record_refusals() {
  kube apply --server-side -f objects.yaml -l "case=$1"
  sleep 4
  ask refusals main >"refusals-$1.txt"
  kube delete -f objects.yaml -l "case=$1"
}

record_api() {
  start_api
  kube apply --server-side -f objects.yaml -l '!case'
  # No controller runs, which would bind them.
  kube patch pv data topolvm ebs by-label scratch ephemeral --subresource=status -p '{"status":{"phase":"Bound"}}'
  kube get nodes,persistentvolumes,persistentvolumeclaims,storageclasses -A -o json | tr -d ' \n' >volumes.txt
  for case in dead-webhook dead-webhook-for-users policy policy-for-users; do record_refusals $case; done
  kube delete clusterrolebinding system:controller:daemon-set-controller
  sleep 4
  ask refusals main >refusals-rbac.txt
}

start_etcd
"record_$1"
