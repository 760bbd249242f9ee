#!/bin/sh
# Makes a host a proxy, and the registries behind it. Only this host resolves their names.
# Port 443 has the images of every name. Port 5000 has the same, and wants a password.
set -eu
export HOME=/root
apt-get -qq update
DEBIAN_FRONTEND=noninteractive apt-get -qq -y install --no-install-recommends tinyproxy docker-registry skopeo >/dev/null
systemctl stop docker-registry
names='registry.k8s.io ghcr.io lab.local mirror.acme.example'
echo "127.0.0.1 $names" >>/etc/hosts
cd /srv

key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
# shellcheck disable=SC2086
openssl req -x509 $key -subj /CN=acme -keyout ca.key -out ca.crt
# shellcheck disable=SC2086
openssl req -x509 $key -subj /CN=registry -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt \
  -addext "subjectAltName=$(printf 'DNS:%s\n' $names | paste -sd,)"
perl -e 'print "ci:", crypt("open-sesame", q($2b$04$abcdefghijklmnopqrstuu)), "\n"' >htpasswd
for port in 443 5000; do
  cat >$port.yml <<END
version: 0.1
storage: {filesystem: {rootdirectory: /srv/registry}}
http: {addr: "127.0.0.1:$port", tls: {certificate: /srv/tls.crt, key: /srv/tls.key}}
END
done
echo 'auth: {htpasswd: {realm: acme, path: /srv/htpasswd}}' >>5000.yml
printf 'Port 3128\nLogLevel Connect\nLogFile "/srv/proxy.log"\n' >proxy.conf
for port in 443 5000; do systemd-run --quiet docker-registry serve /srv/$port.yml; done
systemd-run --quiet tinyproxy -d -c /srv/proxy.conf
curl -sko /dev/null --retry 50 --retry-connrefused --retry-delay 1 https://lab.local/v2/
