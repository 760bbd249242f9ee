#!/usr/bin/env bash
# publish.sh BUNDLE VERSION COMMAND...: lays out a bundle of the lab as the release servers and registries do, and runs the command.
set -euo pipefail
bundle=$1 version=$2
shift 2

publish() { mkdir -p "mirror/${1%/*}" && cat >"mirror/$1" && sha256sum "mirror/$1" >"mirror/$1.sha256"; }
for binary in kubeadm kubelet kubectl; do publish "dl.k8s.io/release/v$version/bin/linux/amd64/$binary" <"$bundle/bin/$binary"; done
pack() { tar -C "$1" -c "$2" | gzip -1; }
pack "$bundle/bin" crictl | publish "github.com/kubernetes-sigs/cri-tools/releases/download/v${version%.*}.0/crictl-v${version%.*}.0-linux-amd64.tar.gz"
pack "$bundle/cni" . | publish github.com/containernetworking/plugins/releases/download/v1.7.1/cni-plugins-linux-amd64-v1.7.1.tgz
publish raw.githubusercontent.com/flannel-io/flannel/v0.28.4/Documentation/kube-flannel.yml <"$bundle/manifests/flannel.yml"

registry=127.0.0.1:5055
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "%s"}\n' "$PWD/registry" $registry >registry.yml
docker-registry serve registry.yml >registry.log 2>&1 &
trap 'kill $!' EXIT
curl --silent --retry 20 --retry-connrefused --retry-delay 1 "http://$registry/v2/" >/dev/null

ln -s ~/.ssh .ssh
export HOME=$PWD
mkdir -p .config/containers
for host in registry.k8s.io ghcr.io; do
  printf '[[registry]]\nprefix = "%s"\nlocation = "%s/%s"\ninsecure = true\n' $host $registry $host
done >.config/containers/registries.conf
for archive in "$bundle"/images/*.tar; do
  for image in $(tar -xOf "$archive" manifest.json | python3 -c 'import json, sys; print(*json.load(sys.stdin)[0]["RepoTags"])'); do
    skopeo copy --quiet --dest-tls-verify=false "docker-archive:$archive" "docker://$registry/$image"
  done
done
"$@"
