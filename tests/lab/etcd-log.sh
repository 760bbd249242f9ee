#!/usr/bin/env bash
# etcd-log.sh BINARIES PROGRAM: kills a real etcd after its last write, and counts the keys of copies of its data.
set -euo pipefail
PATH=$1:$PATH program=$2 directory=$(mktemp -d)
cd "$directory"
trap 'kill -9 $! 2>/dev/null || true; rm -rf "$directory"' EXIT

ask() { etcdctl --endpoints=unix://client:0 --dial-timeout=30s --command-timeout=30s "$@"; }

# The database is written once an hour, so only the log has the keys.
start_etcd() {
  rm -f client:0 peer:0
  etcd --listen-client-urls=unix://client:0 --advertise-client-urls=unix://client:0 --listen-peer-urls=unix://peer:0 \
    --backend-batch-interval=1h "$@" 2>>log &
}

kill_etcd() {
  kill -9 $!
  wait $! 2>/dev/null || true
}

count_keys() {
  start_etcd --data-dir="$1" --force-new-cluster
  echo "$1 $(ask get key --prefix --keys-only | grep -c key)"
  kill_etcd
}

# The end of the last entry never reached the disk.
tear_last_entry() {
  local end
  end=$(grep -obUaF last-bytes "$1" | tail -n 1 | cut -d: -f1)
  dd if=/dev/zero of="$1" bs=512 seek=$((end / 512 - 1)) count=4 conv=notrunc status=none
}

start_etcd --data-dir=untouched
for number in {1..10}; do ask put "key$number" "$(printf %2000s last-bytes)" >/dev/null; done
kill_etcd
cp -r untouched committed
cp -r untouched torn
tear_last_entry torn/member/wal/*.wal
for copy in committed torn; do python3 "$program" commit $copy/member/wal; done
for copy in untouched committed torn; do count_keys $copy; done
