# shellcheck shell=sh
# A `kube` for the tests of CoreDNS's scripts. Each field of the cluster is a file in the current directory.

kube() {
  words=$*
  case $words in
  'get nodes'*) seq "$(cat nodes)" ;;
  *--output=name) echo deployment.apps/coredns && { [ ! -e data.zones ] || echo configmap/kubewright-dns; } ;;
  *'create configmap'*)
    for word; do
      pair=${word#--from-literal=}
      [ "$pair" = "$word" ] || printf '%s' "${pair#*=}" >"data.${pair%%=*}"
    done
    ;;
  *'delete configmap'*) rm -f data.replicas data.resources data.zones ;;
  *'patch deployment'*)
    printf '%s\n' "$words" | sed -n 's|.*/replicas", "value": \(.*\)},|\1|p' >spec.replicas
    printf '%s\n' "$words" | sed -n 's|.*/resources", "value": \(.*\)},|\1|p' >resources
    ;;
  *'scale deployment'*) echo "${words##*=}" >spec.replicas ;;
  *'rollout restart'*) echo restart >>restarts ;;
  *'rollout status'*) [ ! -e broken ] ;;
  *go-template*) echo 'condition Available False OOMKilled' ;;
  *'get events'*) ;;
  *'].resources}') cat resources ;;
  *'.generation}') cat resources spec.replicas restarts ;;
  *'jsonpath={.'*) field=${words##*"{."} && { cat "${field%?}" 2>/dev/null || true; } ;;
  *apply*) cat ;;
  esac
}
