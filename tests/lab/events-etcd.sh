#!/bin/sh
# An etcd with a CA of its own, as a user would run it. Its programs are those of the cluster's etcd.
set -eu
mkdir -p /srv/events
cd /srv/events
URL=https://192.168.1.11:2479

sign() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@"; }

case $1 in
install)
  image=/proc/$(pgrep -xo etcd)/root
  cp "$image"/usr/local/bin/etcd* .
  sign -subj /CN=events -keyout ca.key -out ca.crt
  sign -subj /CN=member -CA ca.crt -CAkey ca.key -keyout member.key -out member.crt \
    -addext basicConstraints=CA:false -addext subjectAltName=IP:192.168.1.11
  cat ca.crt
  ;;
trust)
  cat ca.crt "$2" >trusted.crt
  systemctl stop events 2>/dev/null || true
  systemd-run --quiet --collect --same-dir --unit=events --service-type=notify --property=KillSignal=SIGKILL "$PWD/etcd" \
    --listen-client-urls $URL --advertise-client-urls $URL --listen-peer-urls http://127.0.0.1:2480 \
    --cert-file member.crt --key-file member.key --client-cert-auth --trusted-ca-file trusted.crt
  ;;
keys) ./etcdctl --endpoints $URL --cacert ca.crt --cert member.crt --key member.key get / --prefix --keys-only ;;
esac
