# shellcheck shell=bash disable=SC2034,SC2154
# Three control-plane nodes on a VPN interface. The API's endpoint is an address on the loopback interface of each.

network=192.168.6 version=$old_version
nodes=(site-1 site-2 site-3)
hosts=("${nodes[@]}" site-4)
steps=(
  start_hosts:unprobed build_cluster:unprobed import_spec:keeps check_layout:keeps adopt_cluster:keeps update_cluster:keeps
  provide_upgrade:unprobed upgrade_by_a_minor:serves add_host:serves
)
# The operator is outside of the VPN, and so cannot reach the addresses of the Nodes.
given_hosts=("${nodes[@]}")
api_address=10.9.9.9 flannel_interface=wg0

find_vpn_address() { find_address "$1" | sed "s/^$network/10.8.0/"; }

# A STAND-IN for WireGuard, which the lab's kernel lacks: a VXLAN interface with its MTU, under the name of its unit.
start_vpn() {
  on "$1" "
    ip link add wg0 mtu 1420 type vxlan id 7 dstport 51820
    for peer in $network.{11..14}; do [ \$peer = $(find_address "$1") ] || bridge fdb append 00:00:00:00:00:00 dev wg0 dst \$peer; done
    ip address add $(find_vpn_address "$1")/24 dev wg0
    printf '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=ip link set %%i up\n' >/etc/systemd/system/wg-quick@.service
    systemctl start wg-quick@wg0"
  [ "$1" = site-1 ] || on "$1" "ip route add $api_address via $(find_vpn_address site-1)"
}

take_endpoint() { on "$1" "ip address add $api_address/32 dev lo scope host"; }

build_cluster() {
  local host key
  lab etcd 3.5.32-0
  for host in "${hosts[@]}"; do start_vpn "$host"; done
  for host in "${nodes[@]}"; do prepare_with_flags "$host" "--node-ip=$(find_vpn_address "$host")"; done
  take_endpoint site-1
  key=$(on site-1 "kubeadm certs certificate-key")
  on site-1 "kubeadm init --pod-network-cidr 10.244.0.0/16 --control-plane-endpoint $api_address --upload-certs --certificate-key $key \
    --apiserver-advertise-address $(find_vpn_address site-1) --apiserver-cert-extra-sans $(find_address site-1)"
  copy_kubeconfig
  sed -i "s/$api_address/$(find_address site-1)/" admin.conf "$KUBECONFIG"
  keep_conntrack_limit
  for host in site-2 site-3; do
    join_node $host --control-plane --certificate-key "$key" --apiserver-advertise-address "$(find_vpn_address $host)"
    take_endpoint $host
  done
  allow_workloads
  start_workloads
}

check_layout() {
  grep -x 'loopback = true' cluster.toml
  grep -x 'interface = "wg0"' cluster.toml
  grep -xF 'after = ["wg-quick@wg0.service"]' cluster.toml
}

provide_upgrade() { publish_new_version "${nodes[@]}"; }

add_host() {
  sed "s/^kubernetes = .*/kubernetes = \"$new_version\"/" cluster.toml >grown.toml
  printf '[[instance_group]]\nname = "nodes"\nrole = "node"\nhosts = [{ name = "site-4", address = "%s" }]\n' "$(find_address site-4)" >>grown.toml
  grep -m 1 ^kubelet_args cluster.toml >>grown.toml
  kubewright update -f grown.toml --yes
  kubewright validate --wait 5m --network
  expect "the new Node's address" "$(kubectl get node site-4 --output 'jsonpath={.status.addresses[0].address}')" "$(find_vpn_address site-4)"
  expect_no_changes
}
