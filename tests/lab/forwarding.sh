# shellcheck shell=sh disable=SC2016,SC2034,SC2154
# Follows lib/api-port in a new network namespace, which is the restarting node. Its client and its peer have namespaces too.
# Runs the command $firewall. Prints the verdict of an upgrade, what happens to a client in a restart, and the rules that are left.
set -eu
mount -t tmpfs none /run
echo 1 >/proc/sys/net/ipv4/ip_forward
for side in 1 2; do
  ip netns add $side
  ip link add side$side up type veth peer eth0 netns $side
  ip address add 10.9.$side.1/24 dev side$side
  ip -n $side address add 10.9.$side.2/24 dev eth0
  ip -n $side link set eth0 up
done
eval "$firewall"
ip netns exec 2 timeout 60 systemd-socket-activate --listen=10.9.2.2:6443 --accept --inetd cat >/dev/null 2>&1 &
server=$!
connect() { ip netns exec "$1" timeout 2 bash -c ": </dev/tcp/$2/6443" 2>/dev/null; }
ip -n 2 link set lo up
within 30 connect 2 10.9.2.2

# Timers and API servers belong to the machine's own namespace.
ln -s /bin/true /run/systemd-run
printf '#!/bin/sh\n[ $1 != is-system-running ] || echo stopping\necho "$*" | grep -qv door\n' >/run/systemctl && chmod +x /run/systemctl
PATH=/run:$PATH ME=node planes=$(printf '%s\n' 'node True 10.9.2.1' 'peer True 10.9.2.2')
serves() { :; }
hand_over() { :; }
warn() { echo warned; }
say() { :; }

(sleep 0.5 && connect 1 10.9.1.1) &
client=$!
(require_forwarding) && echo 0 || echo $?
wait $client || true

close_api_port
saved_rules=$(iptables-save 2>/dev/null)
for turn in 1 2 3 4 5; do
  sleep 1
  connect 1 10.9.1.1 && status=0 || status=$?
done
case $status in 0) echo forwarded ;; 1) echo refused ;; *) echo lost ;; esac
# This client stays connected, and asks once before and once during the shutdown. On a node, kube-proxy has this rule.
iptables -A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT
ask='echo a >&3; timeout 2 head -1 <&3 >/dev/null 2>&1; echo $? >'
[ "$status" != 0 ] || ip netns exec 1 timeout 30 bash -c "trap : PIPE; exec 3<>/dev/tcp/10.9.1.1/6443; : >/run/connected; sleep 2; $ask/run/before
  until [ -e /run/stopping ]; do sleep 0.1; done; $ask/run/during" &
client=$!
[ "$status" != 0 ] || within 30 test -e /run/connected
open_api_port
iptables-save | grep 6443 || true
if [ "$status" = 0 ]; then
  within 30 test -s /run/before
  sh -c "sleep() { :; }; . $FORWARDS-shutdown"
  : >/run/stopping
  wait $client
  [ "$(cat /run/before /run/during | xargs)" = '0 1' ] || echo 'the forwarded connection has not ended'
fi
printf '%s\n' "$saved_rules" | iptables-restore
iptables -A INPUT ! -i lo -p tcp --syn --dport 6443 -j DROP
open_api_port
# This fails if the user's own rule has been removed.
iptables -D INPUT ! -i lo -p tcp --syn --dport 6443 -j DROP
iptables-save | grep 6443 || true
kill $server
