# shellcheck shell=bash disable=SC2034,SC2154
# The life cycle in the lab, which has no registry, and whose machines share one kernel and one disk.

name=life.k8s.example.com directory=$root/target/lifecycle
old_version=1.33.4 new_version=1.34.3
bundle=$KUBEWRIGHT_LAB_DIR/bundle

kubewright() { lab exec -- kubewright "$@"; }
aws() { lab exec -- aws "$@"; }
kubectl() { lab exec -- "$bundle/operator/kubectl" --kubeconfig "$KUBECONFIG" "$@"; }
ballast() { lab exec -- python3 -B "$root/lab/population/ballast.py" "$1"; }
read_repository() { lab status --output json | python3 -c 'import json, sys; print(json.load(sys.stdin)["packages"][sys.argv[1]])' "$1"; }

rm -rf "$directory"
lab up --kubernetes $old_version >/dev/null
create_flags=(
  --zones us-east-1a --networking cni --set network.pods=10.244.0.0/16
  --set "packages.mirror=$(read_repository mirror)" --set "packages.signing_key=$(read_repository signing_key)"
  --set kube_proxy.conntrack.maxPerCore=0
  --set kubelet.imageGCHighThresholdPercent=100 --set 'kubelet.evictionHard={"nodefs.available"="0%"}'
)
containerd_keys=$(lab containerd)
while IFS= read -r key; do create_flags+=(--set "$key"); done <<<"$containerd_keys"

prepare_platform() {
  # The patch of etcd that the upgrade installs first. Building it later would starve the cluster.
  patched_etcd=$(lab etcd 3.5.32-0)
  lab reset >/dev/null
  lab account --without s3 >account.txt
}

install_pod_network() { kubectl apply --filename "$bundle/manifests/flannel.yml"; }

print_workload() { cat "$root/lab/workloads/$1.yaml"; }

# The repository gets the new packages, and the machines get the images that they would pull.
publish_new_version() {
  lab up --kubernetes $new_version
  import_images nodes coredns.tar kube-proxy.tar pause.tar
  import_images control-plane coredns.tar kube-{apiserver,controller-manager,proxy,scheduler}.tar pause.tar etcd.tar "$patched_etcd"
}

# import_images GROUP ARCHIVE...
import_images() {
  local node
  node=$(kubectl get nodes --selector "kubewright.io/instance-group=$1" --output 'jsonpath={.items[0].metadata.name}')
  tar -C "$bundle/images" -ch "${@:2}" | kubewright ssh "$node" -- "sudo tar -x --to-command 'ctr --namespace k8s.io images import -'"
}

expect_account_as_before() { lab account --without s3 | diff account.txt -; }
