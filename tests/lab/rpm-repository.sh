#!/bin/sh
# rpm-repository.sh URL: repacks the lab's deb packages as signed rpm packages in /srv/rpm, and prints the key's fingerprint.
# `kubernetes` also has a newer kubelet, which no machine may take. `base` has containerd and what stands in for the distribution.
set -eu
mkdir -p /srv/rpm/kubernetes /srv/rpm/base /srv/work
cd /srv/work
gpg --batch --quiet --passphrase '' --quick-generate-key lab@lab.internal rsa2048 sign never

# pack REPOSITORY NAME VERSION [HEADER]: of the files in ./root
pack() {
  mkdir -p root
  {
    printf 'Name: %s\nVersion: %s\nRelease: 150500.1.1\nSummary: lab\nLicense: none\nAutoReqProv: no\n%b\n' "$2" "$3" "${4-}"
    printf '%%description\nlab\n%%install\ncp -a %s/root/. %%{buildroot}\n%%files\n' "$PWD"
    find root ! -type d | sed 's/^root//'
  } >spec
  rpmbuild --quiet -bb spec --define "_rpmdir /srv/rpm/$1" --define '_binary_payload w0.ufdio' --define '__os_install_post %{nil}' \
    --define '_build_id_links none' >&2
  rm -rf root
}

for file in $(curl -fsS "$1/Packages" | sed -n 's/^Filename: //p'); do
  curl -fsS -o deb "$1/$file"
  dpkg-deb -x deb root
  name=$(dpkg-deb -f deb Package)
  pack kubernetes "$name" "$(dpkg-deb -f deb Version | cut -d- -f1)" "$([ "$name" != kubelet ] || echo 'Requires: iptables')"
done
pack kubernetes kubelet 1.99.0
mkdir -p root/usr/bin
cp /usr/bin/containerd root/usr/bin/
pack base containerd.io 1.6.20
mkdir -p root/usr/bin
cp /usr/bin/tar root/usr/bin/
pack base tar 1.34
pack base iptables 1.8.9
pack base tree 2.1.0
pack base system-release 9 'Provides: system-release(releasever) = 9'
for repository in /srv/rpm/*; do
  rpmsign --define '__gpg /usr/bin/gpg' --define '_gpg_name lab@lab.internal' --addsign "$repository"/*/*.rpm >&2
  createrepo_c --quiet "$repository"
  gpg --armor --export >"$repository/repodata/repomd.xml.key"
done
gpg --with-colons --list-keys | awk -F: '$1 == "fpr" { print $10; exit }'
