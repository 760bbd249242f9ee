#!/bin/sh
# dual_stack.sh OWN OTHER: the hosts with these numbers get a link of their own, lan0, which lacks the default route.
# On wan0, a router advertises a default route.
set -eu
ip link add lan0 type vxlan id 66 remote "192.168.1.$2" dstport 4790 dev eth0
ip address add "10.9.0.$1/24" dev lan0
ip link set lan0 up

ip link add wan0 type veth peer name router0
sysctl -qw net.ipv6.conf.wan0.accept_ra_from_local=1 net.ipv6.conf.router0.accept_ra=0 net.ipv6.conf.router0.forwarding=1
ip address add fe80::1/64 dev router0 nodad
ip link set wan0 up
ip link set router0 up
for _ in $(seq 20); do
  sleep 1
  python3 - <<'END' || continue
import socket, struct
router = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
router.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
link = socket.if_nametoindex("router0")
router.bind(("fe80::1", 0, 0, link))
router.sendto(struct.pack("!BBHBBHII", 134, 0, 0, 64, 0, 9000, 0, 0), ("ff02::1", 0, 0, link))
END
  [ -z "$(ip -6 route show default)" ] || exit 0
done
exit 1
