# shellcheck shell=bash disable=SC2034,SC2154
# Hosts in the lab, and what the guides of kubeadm tell their owner to do. Nothing here comes from kubewright.

old_version=1.33.4 new_version=1.34.3
releases=$KUBEWRIGHT_LAB_DIR/cache/kubernetes

kubewright() { lab vpn -- kubewright "$@"; }
kubectl() { lab vpn -- "$directory/kubectl" --kubeconfig "$KUBECONFIG" "$@"; }
ballast() { lab vpn -- python3 -B "$root/lab/population/ballast.py" "$1"; }

find_address() {
  local index
  for index in "${!hosts[@]}"; do
    [ "${hosts[index]}" != "$1" ] || echo "$network.$((index + 11))"
  done
}

# on HOST SCRIPT: runs it as root.
on() {
  lab vpn -- ssh -F none -i "$directory/key" -o "UserKnownHostsFile=$directory/known_hosts" -o BatchMode=yes -o ConnectTimeout=20 \
    -o StrictHostKeyChecking=accept-new "admin@$(find_address "$1")" "sudo bash -ec ${2@Q}"
}

# retry SECONDS COMMAND...
retry() {
  local deadline=$((SECONDS + $1))
  until "${@:2}"; do
    [ $SECONDS -lt $deadline ] || fail "after $1 seconds this still fails: ${*:2}"
    sleep 1
  done
}

# shellcheck disable=SC2016
start_hosts() {
  local host
  # New machines get the images of the version that the lab was last started with.
  [ "$(cat "$KUBEWRIGHT_LAB_DIR/bundle/VERSION")" = "$version" ] || lab up --kubernetes "$version"
  cp "$KUBEWRIGHT_LAB_DIR/bundle/operator/kubectl" .
  lab exec -- sh -c 'cp ~/.ssh/id_ed25519 key'
  NETWORK=$network lab exec -- "$KUBEWRIGHT_LAB_DIR/cache/venv/bin/python" "$root/tests/lab/rack.py" "${hosts[@]}"
  for host in "${hosts[@]}"; do
    retry 180 on "$host" "hostname $host; echo $host >/etc/hostname; echo 127.0.1.1 $host >>/etc/hosts"
  done
  lab exec -- sh -c 'touch ~/.ssh/known_hosts; sed -i "/^$0\./d" ~/.ssh/known_hosts; cat known_hosts >>~/.ssh/known_hosts' "$network"
}

# install_packages HOST VERSION PACKAGE...
install_packages() {
  local url=https://packages.lab.internal/core:/stable:/v${2%.*}/deb keyring=/etc/apt/keyrings/kubernetes-apt-keyring.gpg
  on "$1" "
    curl -fsSL $url/Release.key | gpg --batch --yes --dearmor -o $keyring
    echo 'deb [signed-by=$keyring] $url/ /' >/etc/apt/sources.list.d/kubernetes.list
    apt-get -qq update
    apt-get -qq install --allow-change-held-packages ${*:3} kubernetes-cni
    apt-mark hold ${*:3}"
}

prepare_node() {
  install_packages "$1" "$version" kubelet kubeadm kubectl
  on "$1" "
    printf 'overlay\nbr_netfilter\n' >/etc/modules-load.d/k8s.conf
    printf 'net.ipv4.ip_forward = 1\nnet.bridge.bridge-nf-call-iptables = 1\n' >/etc/sysctl.d/k8s.conf
    sysctl -p /etc/sysctl.d/k8s.conf
    pause=\$(kubeadm config images list --kubernetes-version $version | grep pause)
    containerd config default | sed \"s/SystemdCgroup = false/SystemdCgroup = true/; s|registry.k8s.io/pause:[0-9.]*|\$pause|\" >/etc/containerd/config.toml
    systemctl enable containerd kubelet
    systemctl restart containerd"
}

# prepare_with_flags HOST [FLAG]: the other two are needed because the lab's machines share a disk.
prepare_with_flags() {
  prepare_node "$1"
  on "$1" "echo 'KUBELET_EXTRA_ARGS=--image-gc-high-threshold=100 --eviction-hard=memory.available<100Mi${2:+ $2}' >/etc/default/kubelet"
}

# One control-plane node, by flags alone.
init_with_flags() {
  local node
  for node in "${nodes[@]}"; do prepare_with_flags "$node"; done
  on "${nodes[0]}" "kubeadm init --pod-network-cidr 10.244.0.0/16"
  copy_kubeconfig
  keep_conntrack_limit
}

# The lab's machines share a kernel.
keep_conntrack_limit() {
  kubectl --namespace kube-system get configmap kube-proxy --output yaml | sed 's/maxPerCore: null/maxPerCore: 0/' | kubectl replace --filename -
  kubectl --namespace kube-system delete pods --selector k8s-app=kube-proxy
}

copy_kubeconfig() { on "${nodes[0]}" "cat /etc/kubernetes/admin.conf" | tee admin.conf >"$KUBECONFIG"; }

# join_node HOST FLAG...
join_node() { on "$1" "$(on "${nodes[0]}" "kubeadm token create --print-join-command") ${*:2}"; }

allow_workloads() { kubectl taint nodes --all node-role.kubernetes.io/control-plane-; }

start_workloads() {
  sed "${flannel_interface:+s/^\( *- \)--kube-subnet-mgr/&\n\1--iface=$flannel_interface/}" "$releases/$version/manifests/flannel.yml" |
    kubectl apply --filename -
  kubectl wait nodes --all --for condition=Ready --timeout 300s
  # On a slow machine, kube-proxy needs more than a few seconds to learn that a pod is leaving.
  sed "s/replicas: .*/replicas: 2/; s/seconds: [0-9]*/seconds: 15/; s/GracePeriodSeconds: .*/GracePeriodSeconds: 20/" "$root/lab/workloads/steady.yaml" |
    kubectl apply --filename - --filename "$root/tests/adoption/agent.yaml"
  kubectl create secret generic kept --from-literal word=before
  kubectl rollout status deployment/steady daemonset/agent --timeout 300s
  kubectl --namespace kube-system rollout status deployment/coredns --timeout 300s
  ballast add
  kubectl create token agent --duration 24h >token.txt
  kubectl get service steady --output 'jsonpath={.spec.clusterIP}' >service.txt
  list_containers >containers.txt
  expect "the workloads' containers" "$(wc -l <containers.txt)" $((2 * ${#nodes[@]} + 2))
}

# The processes of the workloads and of the pod network. A container that restarts has another process id.
list_containers() {
  local node
  for node in "${nodes[@]}"; do
    on "$node" "pgrep -lx 'toolbox|flanneld'" | sed "s/^/$node /"
  done
}

# import_images HOST ARCHIVE...: the lab has no registry to pull them from.
import_images() {
  tar -C "$releases/$new_version/images" -ch "${@:2}" | on "$1" "tar -x --to-command 'ctr --namespace k8s.io images import -'"
}

# publish_new_version CONTROL_PLANE_NODE...
publish_new_version() {
  local host patched_etcd
  [ -d "$KUBEWRIGHT_LAB_DIR/packages/core:/stable:/v${new_version%.*}" ] || lab up --kubernetes $new_version
  patched_etcd=$(lab etcd 3.5.32-0)
  for host in "${hosts[@]}"; do
    import_images "$host" coredns.tar kube-proxy.tar pause.tar
  done
  for host; do
    import_images "$host" kube-{apiserver,controller-manager,scheduler}.tar etcd.tar "$patched_etcd"
  done
}
