#!/bin/sh
# Makes a key with the history of the community's, and repositories that it has signed, in the current directory. Prints its fingerprint.
#
# Copies of the key: `expired` ended 3 days ago. `extended` has only the self-signature of 10 days ago. `both` has both.
# Indexes: `old` was signed 60 days ago, `new` yesterday, and `forged` by the key `other`.
set -eu
GNUPGHOME=$(mktemp -d)
export GNUPGHOME
trap 'gpgconf --kill gpg-agent; rm -rf "$GNUPGHOME"' EXIT

# days_ago DAYS ARGUMENTS...: runs gpg.
days_ago() {
  stamp=$(date -u -d "-$1 days" +%Y%m%dT%H%M%S)
  shift
  gpg --batch --quiet --faked-system-time "$stamp!" --passphrase '' "$@"
}

# sign_index NAME DAYS KEY
sign_index() {
  cp -r debs "$1"
  printf 'Date: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru -d "-$2 days")" "$(sum debs/Packages)" "$(wc -c <debs/Packages)" |
    days_ago "$2" --local-user "$3" --clearsign >"$1/InRelease"
}

sum() { sha256sum <"$1" | cut -d' ' -f1; }

umask 022
mkdir -p debs package/DEBIAN
for name in kubelet kubeadm kubectl cri-tools kubernetes-cni cri-o; do
  printf 'Package: %s\nVersion: 1.34.2-1.1\nArchitecture: all\nMaintainer: test\nDescription: test\n' $name >package/DEBIAN/control
  dpkg-deb -Znone --build package debs/$name.deb >&2
  cat package/DEBIAN/control
  printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' $name.deb "$(wc -c <debs/$name.deb)" "$(sum debs/$name.deb)"
done >debs/Packages

days_ago 1589 --quick-generate-key own@test rsa2048 sign 800d
days_ago 1589 --quick-generate-key other@test rsa2048 sign never
own=$(gpg --with-colons --list-keys own@test | awk -F: '$1 == "fpr" { print $10; exit }')
days_ago 803 --quick-set-expire "$own" 800d
gpg --armor --export "$own" >expired.asc
gpg --batch --armor --export-secret-keys >secret.asc
sign_index old 60 "$own"
sign_index forged 60 other@test
days_ago 10 --quick-set-expire "$own" 800d
gpg --armor --export-options export-minimal --export "$own" >extended.asc
sign_index new 1 "$own"
gpg --batch --import-options no-import-clean --import expired.asc
gpg --armor --export "$own" >both.asc
gpg --armor --export other@test >other.asc
cat extended.asc other.asc >two-keys.asc
echo '<html>Welcome</html>' >page.asc
echo "$own"
