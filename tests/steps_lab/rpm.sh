#!/bin/sh
# Makes a machine of machine.sh a stand-in for Rocky Linux, and builds the packages of `old` and `forged` for dnf in /tmp/rpm.
set -eu
echo 'deb [trusted=yes] file:/mnt/debian-rpm ./' >/etc/apt/sources.list
apt-get -qq update
DEBIAN_FRONTEND=noninteractive apt-get -qq --no-install-recommends install dnf rpm createrepo-c gnupg >/dev/null
mkdir -p /etc/rpm /etc/dnf/vars /tmp/rpm
echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros
echo 9 >/etc/dnf/vars/releasever
echo 'ID="rocky"' >/etc/os-release
gpg --batch --quiet --import /mnt/secret.asc
cd /tmp/rpm
for name in kubelet kubeadm kubectl cri-tools kubernetes-cni; do
  printf 'Name: %s\nVersion: 1.34.2\nRelease: 1\nSummary: test\nLicense: none\n%%description\ntest\n%%files\n' $name >spec
  rpmbuild --quiet -bb spec --define '_rpmdir /tmp/rpm/old'
done
cp -r old forged
for pair in old:own forged:other; do
  rpmsign --define '__gpg /usr/bin/gpg' --define "_gpg_name ${pair#*:}@test" --addsign "${pair%:*}"/*/*.rpm \
    --define "_gpg_sign_cmd_extra_args --faked-system-time $(date -d '-60 days' +%s)" >/dev/null
  createrepo_c --quiet "${pair%:*}"
done
