#!/bin/sh
# rpm-host.sh URL: makes a Debian host a stand-in for Rocky Linux. dnf, rpm and firewalld are real. SELinux is two scripts.
set -eu
mkdir -p /etc/rpm /etc/yum.repos.d /etc/selinux /etc/NetworkManager/conf.d /etc/pki/rpm-gpg
echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros
rpm --import "$1/repodata/repomd.xml.key"
printf '[base]\nbaseurl=%s\ngpgcheck=1\n[dead]\nbaseurl=http://127.0.0.1:81/\nskip_if_unavailable=False\n' "$1" >/etc/yum.repos.d/base.repo
dnf --quiet --assumeyes --releasever=9 --repo=base install system-release iptables
printf 'ID="rocky"\nVERSION_ID="9.6"\nPRETTY_NAME="Rocky Linux 9.6"\n' >/etc/os-release
printf 'SELINUX=enforcing\nSELINUXTYPE=targeted\n' >/etc/selinux/config
echo Enforcing >/run/selinux-mode
printf '#!/bin/sh\ncat /run/selinux-mode\n' >/usr/local/bin/getenforce
printf '#!/bin/sh\necho Permissive >/run/selinux-mode\n' >/usr/local/bin/setenforce
chmod +x /usr/local/bin/?etenforce
systemctl start dbus firewalld
systemctl stop containerd
# A minimal Rocky Linux has no tar either.
rm /usr/bin/apt* /usr/bin/dpkg* /usr/bin/containerd /usr/bin/tar
ln -sf bash /usr/bin/sh
