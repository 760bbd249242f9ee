# shellcheck shell=bash disable=SC2034,SC2154
# Its owner has edited every file and object that the first update touches. Each edit is kept, or the dry run names it.

network=192.168.5 version=$new_version
nodes=(edited spare)
hosts=("${nodes[@]}")
steps=(
  start_hosts:unprobed build_cluster:unprobed import_spec:keeps refuse_obstacles:unprobed adopt_cluster:keeps update_cluster:keeps
  check_files:unprobed check_objects:unprobed notice_stale_kube_proxy:unprobed roll_out_past_dead_node:unprobed
  roll_back_wrong_probe:unprobed
)

# A sed script for each file. MARK becomes a word that only this file has.
# shellcheck disable=SC2016
declare -A edits=(
  [/etc/hosts]='$a 192.0.2.9 MARK'
  [/etc/cloud/templates/hosts.debian.tmpl]='$a 192.0.2.9 MARK'
  [/etc/cloud/templates/hosts.redhat.tmpl]='$a 192.0.2.9 MARK'
  [/etc/containerd/config.toml]='s|^temp = .*|temp = "/srv/MARK"|'
  [/etc/default/kubelet]='$a MARK=1'
  [/etc/kubernetes/admin.conf]='s|^contexts:|&\n- {name: MARK, context: {cluster: kubernetes}}|'
  [/etc/kubernetes/kubelet.conf]='s|^contexts:|&\n- {name: MARK, context: {cluster: kubernetes}}|'
  [/etc/kubernetes/manifests/etcd.yaml]='s|^  labels:|&\n    MARK: a|'
  [/etc/kubernetes/manifests/kube-apiserver.yaml]='s|^spec:|&\n  hostAliases: [{ip: 192.0.2.9, hostnames: [MARK]}]|'
  [/etc/kubernetes/manifests/kube-controller-manager.yaml]='s|^    image:|    workingDir: /MARK\n&|'
  [/etc/kubernetes/manifests/kube-scheduler.yaml]='s|^    - kube-scheduler|&\n    - --vmodule=MARK=1|'
  [/etc/systemd/system/kubelet.service.d/25-network.conf]='$a [Unit]\nAfter=MARK.service'
  [/run/systemd/system/kubelet.service.d/30-resolver.conf]='$a [Service]\nEnvironment=MARK=1'
  [/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf]='$a ExecStartPre=/bin/true MARK'
  [/var/lib/kubelet/config.yaml]='$a volumePluginDir: /srv/MARK'
  [/var/lib/kubelet/kubeadm-flags.env]='s|ARGS="|&--vmodule=MARK=1 |'
)
kinds=configmaps,roles,rolebindings,daemonsets,deployments,serviceaccounts,services,nodes,clusterrolebindings,clusterroles

print_mark() { echo "mark$(cksum <<<"$1" | cut -c 1-6)"; }

# Checksums of the host's configuration. Of drop-ins, only those that systemd reads.
list_files() {
  # shellcheck disable=SC2016
  on edited '{
    find /etc /usr/local /var/lib/kubelet/*.{yaml,env} /var/lib/kubelet/pki -type f
    systemctl show kubelet containerd --property=FragmentPath,DropInPaths --value | xargs -n 1
  } | sort -u | xargs -d "\n" cksum' | sort
}

# shellcheck disable=SC2016
list_marked_objects() {
  kubectl get "$kinds" --all-namespaces --output 'go-template={{range .items}}{{$name := printf "%s/%s" .kind .metadata.name}}
    {{- if .metadata.annotations.mark}}{{$name}}.annotations.mark{{"\n"}}{{end}}{{if .data.mark}}{{$name}}.mark{{"\n"}}{{end}}{{end}}' | sort -u
}

plant_edits() {
  local path mark map
  on edited "systemctl stop kubelet; rm /etc/kubernetes/pki/apiserver.{crt,key}
    kubeadm init phase certs apiserver --kubernetes-version $version --apiserver-cert-extra-sans mark.example"
  for path in "${!edits[@]}"; do
    mark=$(print_mark "$path")
    on edited "mkdir -p ${path%/*}; [ -s $path ] || echo >$path; sed -i '${edits[$path]//MARK/$mark}' $path; grep -q $mark $path"
  done
  on edited "systemctl daemon-reload; systemctl restart containerd kubelet"
  retry 240 kubectl --namespace kube-system wait pod kube-apiserver-edited --for 'jsonpath={.spec.hostAliases[0].ip}=192.0.2.9' --timeout 10s
  retry 120 kubectl --namespace kube-system wait pods --selector tier=control-plane --for condition=Ready --timeout 10s
  kubectl annotate "$kinds" --all --all-namespaces mark=a >/dev/null
  for map in kubeadm-config kubelet-config kube-proxy coredns; do
    kubectl --namespace kube-system patch configmap "$map" --patch '{"data": {"mark": "a"}}'
  done
  kubectl --namespace kube-system set env daemonset/kube-proxy MARK=a HTTPS_PROXY=http://127.0.0.1:9 "NO_PROXY=$network.0/24"
  kubectl --namespace kube-system patch deployment coredns --type json --patch '[{"op": "remove", "path": "/spec/template/spec/containers/0/resources/limits"}]'
}

build_cluster() {
  init_with_flags
  allow_workloads
  plant_edits
  join_node spare
  start_workloads
  list_files >files.txt
  list_marked_objects >objects.txt
}

# expect_refusal HOST WORDS BREAK REPAIR
expect_refusal() {
  on "$1" "$3"
  ! kubewright adopt -f cluster.toml >refusal.txt 2>&1 || fail "adopt accepts this: $3"
  on "$1" "$4"
  tr -s ' \n' ' ' <refusal.txt | grep -F "$2" || fail "the refusal lacks \"$2\": $(cat refusal.txt)"
}

refuse_obstacles() {
  local drop_ins=/run/systemd/system/containerd.service.d checkpoint=/var/lib/kubelet/cpu_manager_state
  expect_refusal spare "would stop all pods" "mkdir -p $drop_ins; printf '[Service]\nKillMode=mixed\n' >$drop_ins/own.conf" "rm $drop_ins/own.conf"
  expect_refusal spare "lacks the policy none" "sed -i s/none/static/ $checkpoint" "sed -i s/static/none/ $checkpoint"
  expect_refusal spare "/etc/hosts cannot be replaced" "mount --bind -o ro /etc/hosts /etc/hosts" "umount /etc/hosts"
}

# The files are those that the steps have really changed or hidden, so a step that touches another one fails here.
check_files() {
  local path mark touched
  list_files >files-after.txt
  touched=$(comm -23 files.txt files-after.txt | cut -d ' ' -f 3-)
  grep -F 10-kubeadm.conf <<<"$touched"
  for path in $touched; do
    [[ $path != /etc/kubernetes/pki/apiserver.* ]] || continue
    [ -n "${edits[$path]-}" ] || fail "the first update touches $path: plant an edit in it, and compare it in the dry run"
    mark=$(print_mark "$path")
    grep "$mark" adopt_cluster.log || { grep " $path$" files-after.txt && on edited "grep $mark $path"; } || fail "$path has lost its edit silently"
  done
  on edited "openssl x509 -noout -checkhost mark.example -in /etc/kubernetes/pki/apiserver.crt" | grep "does match"
}

check_objects() {
  local lost edit container='.spec.template.spec.containers[0]'
  lost=$(list_marked_objects | comm -23 objects.txt -)
  grep ConfigMap/kube-proxy <<<"$lost"
  for edit in $lost DaemonSet/kube-proxy.env.HTTPS_PROXY; do
    grep -F "$edit" adopt_cluster.log || fail "$edit is lost silently"
  done
  kubectl --namespace kube-system get daemonset kube-proxy --output "jsonpath={$container.env}" | grep MARK
  expect "CoreDNS's limits" "$(kubectl --namespace kube-system get deployment coredns --output "jsonpath={$container.resources.limits}")" ""
}

notice_stale_kube_proxy() {
  on edited "pkill -STOP -x kube-proxy"
  ! kubewright validate >validation.txt 2>&1 || fail "validate passes without kube-proxy"
  on edited "pkill -CONT -x kube-proxy"
  tr -s ' \n' ' ' <validation.txt | grep "the connection fails"
  expect "the Services of kube-system" "$(kubectl --namespace kube-system get services --output name)" service/kube-dns
}

roll_out_past_dead_node() {
  local before
  on spare "systemctl stop kubelet"
  kubectl wait node spare --for condition=Ready=Unknown --timeout 120s
  before=$(on edited "pgrep -x kube-proxy")
  kubewright update --set kube_proxy.iptables.minSyncPeriod=2s --yes
  [ "$(on edited "pgrep -x kube-proxy")" != "$before" ] || fail "kube-proxy was not restarted"
}

roll_back_wrong_probe() {
  local pod='{spec: {containers: [{name: kube-scheduler, livenessProbe: {httpGet: {path: /missing}}}]}}'
  ! kubewright update --set "patches=[{target = 'kube-scheduler', content = '$pod'}]" --yes >rollback.txt 2>&1 || fail "the probe was accepted"
  tr -s ' \n' ' ' <rollback.txt | grep "was rolled back: its liveness probe /missing fails"
}
