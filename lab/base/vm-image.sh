#!/usr/bin/env bash
# vm-image.sh amd64|arm64: makes the disk of the lab's virtual machines in the current directory: disk.raw, vmlinuz and initrd.img.
#
# It is Debian 13 with what its cloud image has, and with what an installed server has: a swap partition, a swap file and a firewall.
set -euo pipefail
architecture=$1

# emulating_arm64 COMMAND...: runs it in a user namespace with a binfmt_misc of its own. This machine's stays as it is.
emulating_arm64() {
  local holder
  local magic='\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00'
  local mask='\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff'
  # It is only unpacked, because an installed QEMU registers itself for the whole machine.
  mmdebstrap --variant=extract --include=qemu-user trixie qemu
  coproc unshare --user sh -c 'echo $$; exec cat'
  read -r holder <&"${COPROC[0]}"
  echo '0 0 65536' | tee "/proc/$holder/uid_map" >"/proc/$holder/gid_map"
  # shellcheck disable=SC2016
  QEMU_CPU=cortex-a72 nsenter --user --target "$holder" unshare --mount --pid --fork --kill-child --mount-proc sh -ec '
    mkdir qemu/formats
    mount -t binfmt_misc none qemu/formats || { echo "the arm64 image needs Linux 6.7 or newer, with binfmt_misc" >&2; exit 1; }
    printf %s "$0" >qemu/formats/register
    "$@"' ":arm64:M::$magic:$mask:$PWD/qemu/usr/bin/qemu-aarch64:FP" "$@"
  rm -rf --one-file-system qemu
}

packages=(
  "linux-image-cloud-$architecture" initramfs-tools udev systemd systemd-sysv systemd-resolved systemd-timesyncd dbus libpam-systemd
  cloud-init netplan.io openssh-server sudo apparmor nftables unattended-upgrades tzdata e2fsprogs
  # A node cannot reach Debian's servers, so it has what kubewright would install.
  ca-certificates curl gpg kmod iproute2 procps zstd containerd runc iptables conntrack socat ethtool
)
if [ "$architecture" = arm64 ]; then
  install=(emulating_arm64 mmdebstrap --skip=check/qemu)
  # The bundle of stand-ins takes its arm64 programs from here.
  mmdebstrap --variant=extract --architectures=arm64 --include='containernetworking-plugins catatonit' trixie programs
else
  install=(mmdebstrap)
  # With these the lab itself runs inside.
  packages+=(systemd-container debootstrap gpg-agent)
fi
"${install[@]}" --architectures="$architecture" --mode=root --variant=apt --include="${packages[*]}" --dpkgopt=force-unsafe-io \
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
