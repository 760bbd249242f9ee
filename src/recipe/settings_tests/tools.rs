//! Stand-ins for the programs of a control-plane node. They work on the directory `$ROOT`.

/// The kubelet recreates a pod when its manifest changes. A pod with `bad` in its manifest exits at once, and one with
/// `late` exits as soon as the controller manager leads.
pub const TOOLS: &str = r#"
DIR=$ROOT/var ADMIN=$ROOT/admin
put() { mkdir -p "${1%/*}"; printf '%s' "$3" >"$1"; }
kube() { kubectl "$@"; }
systemd_run() { :; }
iptables() { if [ "$2" = -I ]; then touch "$ROOT/closed"; else rm "$ROOT/closed"; fi; }
timeout() { shift; "$@"; }
journalctl() { echo 'E0101 unknown field "bad"'; }
uname() { echo i-1; }

is_restored_at_boot() { [ -s "$(awk -v path="$1" '$1 == "C" && $2 == path { print $7 }' "$ROOT"/tmpfiles.d/*)" ]; }

# Sets `content` to the file's lines, joined. Each call of crictl reads eight files, so this starts no process.
read_joined() {
  local line
  content=none
  [ -e "$1" ] || return 0
  content=
  while IFS= read -r line || [ -n "$line" ]; do content=${content:+$content|}$line; done <"$1"
}

pods() {
  local content manifest
  for name in etcd kube-apiserver kube-controller-manager kube-scheduler; do
    read_joined "$ROOT/etc/manifests/$name.yaml"
    manifest=$content
    [ "$manifest" != none ] || is_restored_at_boot "$ROOT/etc/manifests/$name.yaml" || echo "$name" >>"$ROOT/unprotected"
    read_joined "$ROOT/pods/$name"
    [ "$content" != "$manifest" ] || continue
    printf '%s\n' "$manifest" >"$ROOT/pods/$name"
    rm -f "$ROOT/pods/$name-"*
    [ "$manifest" != none ] || continue
    echo "start $name" >>"$ROOT/did"
    if grep -q bad "$ROOT/etc/manifests/$name.yaml"; then
      for n in 1 2 3; do date +%s%N >"$ROOT/pods/$name-exited-$n"; done
    else
      date +%s%N >"$ROOT/pods/$name-running-$(date +%N)"
    fi
  done
}

crictl() {
  local name
  verb=$1 state= pod= json=no
  shift
  [ "$verb" != logs ] || { echo 'I0101 starting'; echo 'Error: bad is invalid'; return 0; }
  case "$verb $*" in
  exec*=late*) printf '%s\n' 'level=fatal msg="exited with 1: I0101 starting\nError: bad is invalid\n"'; return 1 ;;
  exec*) echo 'timed out after 20s'; return 1 ;;
  esac
  while [ $# -gt 0 ]; do
    case $1 in
    --state) state=$2 ;;
    --name) pod=${2#^}; pod=${pod%\$} ;;
    --output) json=yes ;;
    esac
    shift
  done
  pods
  for file in "$ROOT/pods/$pod-${state:-*}"-*; do
    [ -e "$file" ] || continue
    if [ $json = yes ]; then
      printf '    {\n      "id": "%s",\n      "image": {\n        "image": "x"\n      },\n      "createdAt": "%s"\n    }\n' "${file##*/}" "$(cat "$file")"
    else
      echo "${file##*/}"
    fi
  done
}

kubectl() {
  case "$*" in
  *annotate*) for word; do case $word in --filename=*) sed -n 's/^    - //p' "${word#*=}" ;; esac; done ;;
  *10248*) grep -q bad "$ROOT/kubelet/config.yaml" || echo ok ;;
  *healthz*) echo ok ;;
  *'get nodes'*) cat "$ROOT/others" 2>/dev/null || true ;;
  *readyz*) [ -z "$(crictl ps --state running --quiet --name '^kube-apiserver$')" ] || echo ok ;;
  *leaseDurationSeconds}*) echo 15 ;;
  *'get configmap'*) cat "$ROOT/proxy" ;;
  *rollout*restart*) echo "restart kube-proxy" >>"$ROOT/did" ;;
  *patch*configmap*) cp "$ROOT/proxy-before" "$ROOT/proxy" ;;
  *) ;;
  esac
}

systemctl() {
  case "$*" in
  restart*) echo "restart kubelet" >>"$ROOT/did" ;;
  show*) grep -q bad "$ROOT/kubelet/config.yaml" && date +%N || echo 0 ;;
  esac
}

ctr() {
  case "$*" in *nonsense*) echo 'Error: unknown flag: --nonsense'; return 1 ;; esac
}

openssl() {
  case $1 in
  s_client) cat "$ROOT/etc/pki/apiserver.crt" ;;
  *) echo 'X509v3 Subject Alternative Name:'; cat ;;
  esac
}

kubeadm() {
  case "$*" in
  *control-plane*) cp "$ROOT"/render/kube-*.yaml "$KUBEADM_INIT_DRYRUN_DIR" ;;
  *etcd*) cp "$ROOT/render/etcd.yaml" "$KUBEADM_INIT_DRYRUN_DIR" ;;
  *kubelet-start*) cp "$ROOT/render/config.yaml" "$ROOT/render/kubeadm-flags.env" "$KUBEADM_INIT_DRYRUN_DIR" ;;
  *certs*)
    directory=$(sed -n 's/^certificatesDir: //p' "$6")
    cp "$ROOT/render/names" "$directory/apiserver.crt"
    echo key >"$directory/apiserver.key" ;;
  *upload-config*) echo upload >>"$ROOT/did" ;;
  *addon*) cp "$ROOT/render/proxy" "$ROOT/proxy" ;;
  esac
}
"#;
