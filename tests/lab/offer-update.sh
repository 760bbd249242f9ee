#!/bin/sh
# offer-update.sh VERSION COMMAND: makes this version of the package `sample` available. Its installation runs the command.
set -eu
rm -rf /srv/updates
mkdir -p /srv/updates/root/DEBIAN
cd /srv/updates

offer_deb() {
  printf 'Package: sample\nVersion: %s\nArchitecture: all\nMaintainer: lab\nDescription: lab\n' "$1" >root/DEBIAN/control
  printf '#!/bin/sh\n%s\n' "$2" >root/DEBIAN/postinst
  chmod 0755 root/DEBIAN/postinst
  dpkg-deb --build root sample.deb
  cp root/DEBIAN/control Packages
  printf 'Filename: ./sample.deb\nSize: %s\nSHA256: %.64s\n' "$(wc -c <sample.deb)" "$(sha256sum sample.deb)" >>Packages
  echo 'deb [trusted=yes] file:/srv/updates ./' >/etc/apt/sources.list
  dpkg --status sample || dpkg --install sample.deb
}

offer_rpm() {
  printf 'Name: sample\nVersion: %s\nRelease: 1\nSummary: lab\nLicense: none\n%%description\nlab\n%%files\n%%post\n%s\n' "$1" "$2" >spec
  sed -i '1i Provides: /bin/sh' spec
  rpmbuild --quiet -bb spec --define '_rpmdir /srv/updates'
  createrepo_c --quiet .
  printf '[updates]\nname=updates\nbaseurl=file:///srv/updates\ngpgcheck=0\n' >/etc/yum.repos.d/updates.repo
  rpm --query sample || rpm --install ./*/*.rpm
}

if grep -q rocky /etc/os-release; then offer_rpm "$@"; else offer_deb "$@"; fi
