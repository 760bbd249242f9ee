#!/bin/sh
# Cases of api.rs: what add-ons take over and what they remove. They use the functions of api.sh.

# update [ADDON...]: runs the step for these add-ons, and keeps its output. An add-on is the chart /tmp/ADDON, or else the manifest
# /tmp/ADDON.yaml. $TAKE_OVER, $TAKE_CRDS, $TARGET and $VALUES are its keys of the spec.
update() {
  sh -eu -s "$@" >/tmp/output 2>&1 <<'END'
. /mnt/add-ons
open_ledger
take_over=${TAKE_OVER-no} take_over_crds=${TAKE_CRDS-no} FACTOR=${PATIENCE-1}
for one; do echo "$one" >>names; done
for one; do
  if [ -d "/tmp/$one" ]; then
    find_helm
    tar -czf "$one.tgz" -C /tmp "$one"
    apply_chart "$one" digest "${TARGET-default}" ${VALUES:+"$VALUES"}
  else
    cp "/tmp/$one.yaml" .
    apply "$one" digest
  fi
done </dev/null
remove_surplus </dev/null
END
}

passes() { update "$@" || fail "the update of '$*' fails: $(cat /tmp/output)"; }

# fails_with PATTERN [ADDON...]
fails_with() {
  pattern=$1
  shift
  ! update "$@" || fail "the update of '$*' passes, instead of: $pattern"
  expect "$(tail -n 1 /tmp/output)" "^cause: .*$pattern"
}

warned() { expect "$(cat /tmp/output)" "^kubewright warns: .*$1"; }
by_hand() { /usr/bin/helm --kubeconfig "$ADMIN" "$@" >/dev/null; }
print_map() { printf -- '---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata:\n  a: %s\n' "$1" "$2"; }
expect_maps() { expect "$(kube get configmaps --output='jsonpath={range .items[*]}{.metadata.name}={.data.a} {end}')" "^$1 *$"; }

# write_plain_chart NAME: with the standard input as its template.
write_plain_chart() {
  write_chart "$1" none
  rm -r "$1/crds"
  cat >"$1/templates/a.yaml"
}

# print_webhook NAME: it fails closed, and has no Service.
print_webhook() {
  cat <<END
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: $1}
webhooks:
- {name: $1.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {namespace: default, name: $1}},
   rules: [{apiGroups: [""], apiVersions: [v1], resources: [$2], operations: [CREATE, UPDATE, DELETE]}]}
END
}

is_blocked() { ! kube create configmap probe --dry-run=server; }

# widen_webhook NAME: from now on it blocks the ledger and Helm.
widen_webhook() {
  kube patch validatingwebhookconfiguration "$1" --type=json \
    --patch='[{"op": "replace", "path": "/webhooks/0/rules/0/resources", "value": ["configmaps", "secrets"]}]'
  eventually is_blocked
}

a_manifest_takes_only_what_is_its_own() {
  print_map shop theirs | kube create --filename=-
  { print_map new ours && print_map shop ours; } >shop.yaml
  fails_with 'ConfigMap default/shop;.*take_over = true' shop
  expect_maps shop=theirs

  { cat shop.yaml && print_map Invalid ours; } >broken.yaml
  TAKE_OVER=yes fails_with Invalid broken
  passes
  expect_maps shop=ours

  print_webhook policy pods >>shop.yaml
  printf -- '---\n{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: two words}}\n' >>shop.yaml
  TAKE_OVER=yes passes shop
  print_map new theirs | kube replace --force --filename=-
  widen_webhook policy
  passes
  warned 'default/new is not deleted'
  expect_maps new=theirs
  expect "$(kube get roles --output=name)" '^$'

  kube create service clusterip web --tcp=80
  (refuse_if_used features.cloud_controller)
  kube patch service web --patch='{"metadata": {"finalizers": ["a.b/c", "service.kubernetes.io/load-balancer-cleanup"]}}'
  expect "$(refuse_if_used features.cloud_controller 2>&1)" 'still in use.* service default/web'
}

a_chart_takes_only_what_is_its_own() {
  print_map shop '{{ required "a is required" .Values.a }}' | write_plain_chart shop
  fails_with 'a is required' shop
  by_hand install shop ./shop --set a=theirs
  VALUES='a: ours' fails_with 'take_over = true' shop
  TAKE_OVER=yes fails_with 'would lose all its values' shop
  TAKE_OVER=yes VALUES='b: ours' fails_with 'a is required' shop
  passes
  expect_maps shop=theirs
  TAKE_OVER=yes VALUES='a: ours' passes shop
  VALUES='a: later' passes shop
  expect_maps shop=later
  print_map shop moved >plain.yaml
  passes plain
  expect_maps shop=moved
  passes
  expect_maps ''
}

a_crd_has_one_owner() {
  write_chart route newer
  mv route/crds/a.yaml gateway.yaml
  write_chart edge first
  write_chart edge/charts/route older
  cp edge/charts/route/crds/a.yaml proxy.yaml
  passes gateway edge proxy
  warned 'edge leaves CRDs.* routes.example.com'
  warned 'proxy leaves CRDs.* routes.example.com'
  write_chart edge second
  TAKE_OVER=yes passes edge
  expect "$(list_fields)" '^edges=second routes=newer $'
  sed s/second/manual/ edge/crds/a.yaml | kube apply --filename=-
  passes edge
  expect "$(list_fields)" '^edges=manual routes=newer $'
  TAKE_CRDS=yes passes edge
  expect "$(list_fields)" '^edges=second routes=older $'
}

# No Job runs here, so the hook is an object that the API server refuses.
a_refused_uninstall_can_be_reverted() {
  { print_map store ours && print_map 'Guard, annotations: {helm.sh/hook: pre-delete}' ours; } | write_plain_chart store
  passes store
  uid=$(kube get configmap store --output='jsonpath={.metadata.uid}')
  fails_with 'cannot uninstall.*Guard'
  fails_with 'cannot uninstall.*Guard'
  passes store
  TARGET=other fails_with 'cannot uninstall' store
  passes store
  expect "$(kube get configmap store --output='jsonpath={.metadata.uid}')" "$uid"
}

only_webhooks_that_leave_are_deleted() {
  { print_map policy ours && print_webhook policy pods; } | write_plain_chart policy
  passes policy
  widen_webhook policy
  PATIENCE=0 fails_with 'kubectl delete validatingwebhookconfiguration policy$' policy
  print_map other ours >other.yaml
  passes other
  expect_maps other=ours
  print_webhook theirs configmaps | kube create --filename=-
  eventually is_blocked
  PATIENCE=0 fails_with 'kubectl delete validatingwebhookconfiguration theirs$'
  KUBECONFIG=$ADMIN sh -ec "$(sed -n '$s/.*: //p' /tmp/output)"
  passes
  expect_maps ''

  # This one blocks only the chart's own objects.
  { print_webhook policy pods && printf -- '---\n{apiVersion: v1, kind: ServiceAccount, metadata: {name: a}}\n'; } | write_plain_chart policy
  passes policy
  print_webhook policy serviceaccounts | kube apply --filename=-
  passes
  expect "$(kube get serviceaccounts,validatingwebhookconfigurations,secrets --output=name)" '^$'
}

# They applied a chart's top CRDs without an annotation, and listed releases and objects that they then failed to change.
ledgers_of_released_versions_are_understood() {
  write_chart shop theirs
  by_hand install shop ./shop
  # Creation times are whole seconds.
  sleep 1
  for path in stack stack/charts/sub; do write_chart $path first; done
  server_side --filename=stack/crds
  by_hand install stack ./stack
  print_map old ours | server_side --filename=-
  print_map kept theirs | kube create --filename=-
  printf '%s\n' 'stack digest' 'plain digest' >applied
  printf '%s\n' 'stack helm.sh/release default stack' 'shop helm.sh/release default shop' \
    'plain ConfigMap default old' 'failed ConfigMap default kept' >objects
  kube --namespace=kube-system create configmap kubewright-addons --from-file=applied --from-file=objects

  for path in stack stack/charts/sub stack/charts/shop; do write_chart $path second; done
  print_map old changed >plain.yaml
  passes stack plain
  warned 'the release shop stays'
  expect "$(list_fields)" '^shops=theirs stacks=second subs=second $'
  passes
  expect_maps kept=theirs
  expect "$(kube get secrets --output='jsonpath={..labels.name}')" '^shop$'
}

# write_issuer NAME: its CRD is a template, as cert-manager's are.
write_issuer() {
  write_chart route host
  { cat route/crds/a.yaml && print_map issuer '{{ default "ours" .Values.a }}'; } | write_plain_chart "$1"
}

expect_releases() { expect "$(/usr/bin/helm --kubeconfig "$ADMIN" list --all-namespaces | awk 'NR > 1 { print $2 "/" $1 }' | xargs)" "^$1\$"; }

a_chart_moves_with_its_crds_or_stays() {
  write_issuer issuer
  write_issuer certificates
  passes issuer
  uid=$(kube get crds --output='jsonpath={..uid}')
  passes certificates
  expect_releases default/certificates
  expect "$(kube --namespace=kube-system get configmap kubewright-addons --output='jsonpath={.data.applied}' | cut -d' ' -f1 | xargs)" '^certificates$'
  passes issuer

  kube create namespace taken
  print_map issuer theirs | kube create --namespace=taken --filename=-
  TARGET=taken fails_with 'nothing was uninstalled.* ConfigMap taken/issuer' issuer
  TARGET=other VALUES='a: "["' fails_with 'nothing was uninstalled' issuer
  expect_releases default/issuer
  TARGET=other passes issuer
  expect_releases other/issuer

  passes
  fails_with 'routes.example.com;.*take_over = true' certificates
  TAKE_OVER=yes passes certificates
  expect "$(kube get crds --output='jsonpath={..uid}')" "^$uid\$"
}
