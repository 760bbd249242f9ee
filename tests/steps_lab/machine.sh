#!/bin/sh
# machine.sh ROOT DIRECTORY SCRIPT: runs the script in a throwaway copy of a root file system, inside of new namespaces.
# There the directory is /mnt, and http://127.0.0.1 serves /srv.
set -eu
cd "$2"
mkdir -p scratch
mount -t tmpfs tmpfs scratch
mkdir scratch/upper scratch/work scratch/root
root=$2/scratch/root
mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/scratch/upper,workdir=$2/scratch/work" "$root"
mount --bind "$2" "$root/mnt"
mount -t proc -o ro proc "$root/proc"
for device in null urandom; do
  touch "$root/dev/$device"
  mount --bind /dev/$device "$root/dev/$device"
done
: >"$root/etc/apt/sources.list"
ip link set lo up
python3 -m http.server --bind 127.0.0.1 --directory "$root/srv" 80 >/dev/null 2>&1 &
until curl --silent --noproxy '*' --output /dev/null http://127.0.0.1/; do
  kill -0 $!
  sleep 0.05
done
env -i PATH=/usr/sbin:/usr/bin HOME=/root chroot "$root" sh -euc "$3" 2>&1
