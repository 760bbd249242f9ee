#!/bin/sh
# Cases of api.rs: what keeps workers and tenants from the control plane. They use the functions of api.sh.

add_nodes() {
  kube create --filename=- <<END
{apiVersion: v1, kind: Node, metadata: {name: worker, labels: {node-restriction.kubernetes.io/kubewright-address: 10.20.0.5}}}
---
{apiVersion: v1, kind: Node, metadata: {name: plane, labels: {node-role.kubernetes.io/control-plane: ""}},
 spec: {taints: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]}}
---
{apiVersion: v1, kind: Node, metadata: {name: shared, labels: {node-role.kubernetes.io/control-plane: ""}}}
END
}

label_as() { kube patch node worker --subresource=status --dry-run=server --as="$1" --patch='{"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}}'; }
is_refused() { ! "$@"; }

# The agent stands in for Calico's, whose manifest the lab lacks: it has that one's rule for Nodes.
trust_a_worker_owns_only_itself() {
  add_nodes
  kube apply --filename=/mnt/manifests >/dev/null
  kube create clusterrole calico-node --verb=get,patch --resource=nodes/status,nodes
  kube create clusterrolebinding calico-node --clusterrole=calico-node --serviceaccount=kube-system:calico-node
  kube create deployment calico-node --namespace=kube-system --image=agent
  kube set serviceaccount deployment calico-node calico-node --namespace=kube-system
  eventually label_as system:serviceaccount:kube-system:calico-node
  confine_workers
  eventually is_refused label_as system:serviceaccount:kube-system:calico-node
  kube create clusterrolebinding pipeline --clusterrole=cluster-admin --serviceaccount=default:pipeline
  eventually label_as system:serviceaccount:default:pipeline
  KUBECONFIG=$ADMIN sh /mnt/worker-rights.sh >/mnt/rights
}

# run_as_tenant FIELDS: a pod with these fields in its spec.
run_as_tenant() {
  printf '{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a}], %s}}' "$1" |
    kube create --as=tenant --dry-run=server --filename=-
}

pin_to() { echo "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [$1]}}}"; }
name_node() { echo "{matchFields: [{key: metadata.name, operator: In, values: [$1]}]}"; }

trust_a_tenant_reaches_no_reserved_node() {
  add_nodes
  kube create rolebinding tenant --clusterrole=system:aggregate-to-edit --user=tenant
  kube create rolebinding viewer --clusterrole=system:aggregate-to-view --user=tenant
  all='tolerations: [{operator: Exists}]'
  eventually run_as_tenant "$all"
  kube apply --filename=/mnt/manifests/hardening.reserve_control_plane.yaml
  eventually is_refused run_as_tenant "$all"
  for fields in 'nodeName: plane' "$all" 'tolerations: [{operator: Exists, effect: NoSchedule}]' \
    'tolerations: [{key: node-role.kubernetes.io/control-plane}]' "$all, $(pin_to "$(name_node plane)")" \
    "$all, $(pin_to "$(name_node worker), {matchExpressions: [{key: a, operator: DoesNotExist}]}")"; do
    expect "$(run_as_tenant "$fields" 2>&1)" 'kubewright.io/control-plane-pods=allowed'
  done
  for fields in 'nodeName: shared' "$all, nodeName: worker" "$all, $(pin_to "$(name_node worker)")" 'tolerations: [{key: gpu}]'; do
    run_as_tenant "$fields"
  done
  kube run pending --image=a
  expect "$(kube patch pod pending --as=tenant --type=json \
    --patch='[{"op": "add", "path": "/spec/tolerations/-", "value": {"operator": "Exists"}}]' 2>&1)" 'control-plane-pods=allowed'
  kube label namespace default kubewright.io/control-plane-pods=allowed
  eventually run_as_tenant 'nodeName: plane'
}
