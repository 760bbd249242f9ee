#!/usr/bin/env bash
# Makes the disk of the lab's virtual machines in the current directory: disk.raw, vmlinuz and initrd.img.
#
# It is Debian 13 with what its cloud image has, and with what an installed server has: a swap partition, a swap file and a firewall.
set -euo pipefail

packages=(
  linux-image-cloud-amd64 initramfs-tools udev systemd systemd-sysv systemd-resolved systemd-timesyncd dbus libpam-systemd
  cloud-init netplan.io openssh-server sudo apparmor nftables unattended-upgrades tzdata e2fsprogs
  # A node cannot reach Debian's servers, so it has what kubewright would install.
  ca-certificates curl gpg kmod iproute2 procps zstd containerd runc iptables conntrack socat ethtool
  # With these the lab itself runs inside.
  systemd-container debootstrap gpg-agent
)
mmdebstrap --mode=root --variant=apt --include="${packages[*]}" --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  trixie root

rm -f root/etc/apt/apt.conf.d/*mmdebstrap root/etc/apt/sources.list root/etc/ssh/ssh_host_*
: >root/etc/machine-id
echo localhost >root/etc/hostname
printf '127.0.0.1 localhost\n::1 localhost ip6-localhost\n' >root/etc/hosts
ln -sf ../run/systemd/resolve/stub-resolv.conf root/etc/resolv.conf
mkdir -p root/etc/systemd/timesyncd.conf.d
printf '[Time]\nFallbackNTP=\n' >root/etc/systemd/timesyncd.conf.d/lab.conf
cat >root/etc/cloud/cloud.cfg.d/99-lab.cfg <<'END'
datasource_list: [NoCloud]
manage_etc_hosts: true
# These would only cost minutes of emulation.
growpart: {mode: "off"}
resize_rootfs: false
locale: false
ssh_genkeytypes: [ed25519, ecdsa]
system_info:
  default_user: {name: admin, shell: /bin/bash, lock_passwd: true, groups: [adm, sudo], sudo: "ALL=(ALL) NOPASSWD:ALL"}
END
cat >root/etc/nftables.conf <<'END'
table inet own {
  chain input {
    type filter hook input priority filter; policy drop;
    ct state established,related accept
    iifname { "lo", "cni0" } accept
    tcp dport { 22, 2379, 2380, 6443, 10250 } accept
    udp dport 8472 accept
  }
}
END
systemctl --root=root --quiet enable systemd-networkd nftables

# mke2fs turns zeros into holes, and the kernel refuses a swap file with holes.
head -c 16M /dev/urandom >root/swapfile
chmod 600 root/swapfile
mkswap --quiet root/swapfile
truncate --size 64M swap.raw
chmod 600 swap.raw
mkswap --quiet --label swap swap.raw
printf '%s\n' '/dev/vda2 / ext4 errors=remount-ro 0 0' 'LABEL=swap none swap sw 0 0' '/swapfile none swap sw 0 0' >root/etc/fstab

cp root/boot/vmlinuz-* vmlinuz
cp root/boot/initrd.img-* initrd.img
truncate --size 32G disk.raw
printf 'label: gpt\nstart=1MiB, size=64MiB, type=swap\nstart=65MiB, size=31GiB, type=linux\n' | sfdisk --quiet disk.raw
dd if=swap.raw of=disk.raw bs=1M seek=1 conv=notrunc,sparse status=none
mke2fs -q -F -t ext4 -E offset=$((65 << 20)) -d root disk.raw 31G
rm -rf --one-file-system root swap.raw
