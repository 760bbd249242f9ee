#!/bin/sh
# Makes a host a company's services: tinyproxy, docker-registry with TLS and a password, and a chart repository.
# Only this host resolves their names, so the others reach them through the proxy or not at all. Helm is in /usr/local/bin.
set -eu
export HOME=/root
apt-get -qq update
DEBIAN_FRONTEND=noninteractive apt-get -qq -y install tinyproxy docker-registry >/dev/null
echo '127.0.0.1 registry.acme.example charts.acme.example' >>/etc/hosts
mkdir -p /srv/charts
cd /srv

key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
# shellcheck disable=SC2086
openssl req -x509 $key -subj /CN=acme -keyout ca.key -out ca.crt
# shellcheck disable=SC2086
openssl req -x509 $key -subj /CN=registry -CA ca.crt -CAkey ca.key -addext subjectAltName=DNS:registry.acme.example -keyout tls.key -out tls.crt
cp ca.crt /usr/local/share/ca-certificates/acme.crt
update-ca-certificates >/dev/null
python3 -W ignore -c 'import crypt; print("ci:" + crypt.crypt("open-sesame", crypt.mksalt(crypt.METHOD_BLOWFISH, rounds=16)))' >htpasswd
cat >registry.yml <<'END'
version: 0.1
storage: {filesystem: {rootdirectory: /srv/registry}}
http: {addr: "127.0.0.1:443", tls: {certificate: /srv/tls.crt, key: /srv/tls.key}}
auth: {htpasswd: {realm: acme, path: /srv/htpasswd}}
END
printf 'Port 3128\nLogLevel Connect\nLogFile "/srv/proxy.log"\nBasicAuth ops gate-Word\n' >proxy.conf
systemd-run --quiet docker-registry serve /srv/registry.yml
systemd-run --quiet tinyproxy -d -c /srv/proxy.conf
systemd-run --quiet python3 -m http.server --bind 127.0.0.1 --directory /srv/charts 80
until curl -so /dev/null https://registry.acme.example/v2/; do sleep 0.2; done

# An image that no node has.
mkdir -p image/root
ldd /bin/sleep | grep -o '/[^ ]*' | xargs cp --parents -L -t image/root /bin/sleep
tar -cf image/layer.tar -C image/root .
printf '{"os":"linux","architecture":"amd64","rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' "$(sha256sum <image/layer.tar | cut -c 1-64)" >image/config.json
echo '[{"Config":"config.json","RepoTags":["registry.acme.example/shop:1"],"Layers":["layer.tar"]}]' >image/manifest.json
tar -cC image manifest.json config.json layer.tar | ctr images import --no-unpack -
ctr images push --user ci:open-sesame registry.acme.example/shop:1 >/dev/null

# chart VERSION
chart() {
  mkdir -p shop/templates shop/crds
  printf 'apiVersion: v2\nname: shop\nversion: %s\n' "$1" >shop/Chart.yaml
  cat >shop/crds/orders.yaml <<END
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: orders.acme.example, labels: {chart: "$1"}}
spec:
  group: acme.example
  scope: Namespaced
  names: {kind: Order, plural: orders}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
END
  cat >shop/templates/all.yaml <<'END'
apiVersion: v1
kind: Secret
metadata: {name: shop}
stringData: {text: "{{ .Values.greeting }} {{ .Values.database.password }}"}
---
{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "shop"},
 "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"} } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: shop}}]
      containers:
      - {name: shop, image: "registry.acme.example/shop:1", command: [/bin/sleep, 1d], volumeMounts: [{name: data, mountPath: /data}]}
END
  helm package shop --destination charts >/dev/null
}
chart 1.0.0
chart 2.0.0
helm repo index charts --url http://charts.acme.example
helm registry login registry.acme.example --username ci --password open-sesame
helm push charts/shop-1.0.0.tgz oci://registry.acme.example/charts
