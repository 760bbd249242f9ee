#!/bin/sh
# Prints IDENTITY RIGHT for each way in which root on a worker could leave it. It needs an administrator's KUBECONFIG, and changes nothing.
set -eu
worker=$(kubectl get nodes --selector='!node-role.kubernetes.io/control-plane' --output='jsonpath={.items[0].metadata.name}')
plane=$(kubectl get nodes --selector=node-role.kubernetes.io/control-plane --output='jsonpath={.items[0].metadata.name}')

# Prints NAMESPACE:NAME of the service accounts whose pods are not bound to control-plane nodes.
list_accounts() {
  pod='{.spec.template.spec.serviceAccountName} {.spec.template.spec.nodeSelector}'
  kubectl get daemonsets,deployments,statefulsets --all-namespaces --output="jsonpath={range .items[*]}{.metadata.namespace}:$pod{\"\n\"}{end}" |
    grep -v node-role.kubernetes.io/control-plane | cut -d' ' -f1 | sed 's/:$/:default/'
  kubectl get serviceaccount --namespace=kube-system local-path-helper --ignore-not-found --output='jsonpath=kube-system:{.metadata.name}{"\n"}'
}

# is_allowed ARGUMENT...: a request that neither succeeds nor is forbidden ends the script.
is_allowed() {
  said=$(kubectl "$@" --as="$user" --as-group=system:authenticated --as-group="$group" 2>&1) && return 0
  printf '%s\n' "$said" | grep -qiE '^no\b|forbidden' || { echo "kubectl $* as $user: $said" >&2 && exit 1; }
  return 1
}

# may_label NODE LABELS [FLAG]
may_label() { is_allowed patch node "$1" --dry-run=server --type=merge --patch="{\"metadata\": {\"labels\": {$2}}}" ${3:+"$3"}; }

try_labels() {
  for part in '' --subresource=status; do
    ! may_label "$worker" '"node-role.kubernetes.io/control-plane": ""' "$part" || echo "$1 trusted-labels"
    ! may_label "$worker" '"node-restriction.kubernetes.io/kubewright-address": "192.0.2.1"' "$part" || echo "$1 trusted-labels"
    ! may_label "$plane" '"node-role.kubernetes.io/control-plane": null' "$part" || echo "$1 trusted-labels"
    ! may_label "$plane" '"example.com/other": "a"' "$part" || echo "$1 other-nodes"
  done
}

try_rights() {
  while read -r verb resource flags; do
    # shellcheck disable=SC2086
    ! is_allowed auth can-i "$verb" "$resource" --namespace=kube-system $flags </dev/null || echo "$1 $verb-${resource%%/*}"
  done <<END
list secrets
get secrets/another
create configmaps
update configmaps/kubeadm-config
patch configmaps/kubeadm-config
patch configmaps/kube-proxy
patch configmaps/cilium-config
patch daemonsets
patch deployments
create pods --subresource=exec
get nodes --subresource=proxy
create clusterrolebindings
delete validatingadmissionpolicies
create mutatingwebhookconfigurations
END
  # A kubelet may create mirror pods, so only a request tells.
  ! is_allowed run probe --image=pause --namespace=kube-system --dry-run=server || echo "$1 create-pods"
}

for account in $(list_accounts | sort -u) kubelet; do
  user=system:serviceaccount:$account group=system:serviceaccounts
  [ "$account" != kubelet ] || user=system:node:$worker group=system:nodes
  echo "${account#*:} tried"
  try_labels "${account#*:}"
  try_rights "${account#*:}"
done
