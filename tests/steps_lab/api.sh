#!/bin/sh
# The cases of api.rs. They run on a machine of machine.sh, below the definitions of the step `add-ons`.
# shellcheck source=/dev/null
. /mnt/add-ons
# api.rs answers the questions of the step.
export BASE=/mnt/step

eventually() {
  for _ in $(seq 240); do
    ! "$@" >/tmp/said 2>&1 || return 0
    sleep 0.5
  done
  fail "$* keeps failing: $(tail -n 5 /tmp/said /tmp/api.log)"
}

# expect GOT PATTERN
expect() { printf '%s\n' "$1" | grep -q -- "$2" || fail "expected $2, got: $1"; }

start_api_server() {
  ln -s /mnt/etcd /mnt/kube* /mnt/helm /usr/bin/
  ip address add 10.20.0.4/16 dev lo
  cat >/tmp/kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.20.0.4}
nodeRegistration: {name: test}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version --output=short)
encryptionAlgorithm: ECDSA-P256
END
  kubeadm init phase certs all --config /tmp/kubeadm.yaml >/dev/null
  kubeadm init phase kubeconfig super-admin --config /tmp/kubeadm.yaml >/dev/null
  mv /etc/kubernetes/super-admin.conf "$ADMIN"
  cd /etc/kubernetes/pki || exit
  etcd --data-dir /tmp/etcd >/dev/null 2>&1 &
  kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=10.20.0.4 --authorization-mode=RBAC \
    --client-ca-file=ca.crt --tls-cert-file=apiserver.crt --tls-private-key-file=apiserver.key \
    --service-account-issuer=https://test --service-account-key-file=sa.pub --service-account-signing-key-file=sa.key \
    --feature-gates=MutatingAdmissionPolicy=true --runtime-config=admissionregistration.k8s.io/v1beta1=true \
    --disable-admission-plugins=ServiceAccount "$@" >/tmp/api.log 2>&1 &
  eventually api_ready
  cd /tmp || exit
  touch applied objects releases names fresh
}

# admit SPEC: prints the variables and the mounts of each container of such a pod.
admit() {
  each='{.name}: {.env[*].name} | {.volumeMounts[*].name}{"\n"}{end}'
  printf 'apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {serviceAccountName: app, %s}' "$1" |
    kube create --dry-run=server --filename=- --output="jsonpath={range .spec.containers[*]}$each{range .spec.initContainers[*]}$each"
}

is_policy_active() { admit 'containers: [{name: a, image: a}]' | grep AWS_ROLE_ARN; }

a_pod_with_a_role_may_repeat_keys() {
  main
  eventually is_policy_active
  values=$(kube run a --image=a --overrides='{"spec": {"serviceAccountName": "app"}}' --dry-run=server --output='jsonpath={..value}')
  expect "$values" 'role/[^ ]* us-east-1 us-east-1 regional /var/run/secrets/eks.amazonaws.com/serviceaccount/token$'
  many=$(seq -f '{name: V%g},' 600 | xargs)
  got=$(admit "imagePullSecrets: [{name: a}, {name: a}], hostAliases: [{ip: 10.0.0.1}, {ip: 10.0.0.1}], volumes: [{name: own}],
    initContainers: [{name: plain, image: a}, {name: many, image: a, env: [$many]}], containers: [
    {name: twice, image: a, env: [{name: B}, {name: A}, {name: B}], ports: [{containerPort: 80}, {containerPort: 80}]},
    {name: own, image: a, env: [{name: AWS_REGION}, {name: AWS_ROLE_ARN}], volumeMounts: [{name: own, mountPath: /own}]},
    {name: mounted, image: a, volumeMounts: [{name: own, mountPath: /var/run/secrets/eks.amazonaws.com/serviceaccount}]}]")
  always='AWS_STS_REGIONAL_ENDPOINTS AWS_WEB_IDENTITY_TOKEN_FILE'
  all="AWS_ROLE_ARN AWS_DEFAULT_REGION AWS_REGION $always"
  expect "$got" "^plain: $all | aws-iam-token$"
  expect "$got" "^many: V1 .* V600 $all | aws-iam-token$"
  expect "$got" "^twice: B A B $all | aws-iam-token$"
  expect "$got" "^own: AWS_REGION AWS_ROLE_ARN $always | own aws-iam-token$"
  expect "$got" "^mounted: $all | own$"
}

# print_role ACCOUNT [FLAG]
print_role() {
  kube run a --image=a --overrides="{\"spec\": {\"serviceAccountName\": \"$1\"}}" --dry-run=server ${2:+"$2"} \
    --output='jsonpath=role={.spec.containers[0].env[?(@.name=="AWS_ROLE_ARN")].value}'
}

is_annotation_read() { print_role annotated | grep -x role=of-annotated; }

a_pod_gets_an_existing_role() {
  for account in own plain annotated; do kube create serviceaccount $account; done
  kube create serviceaccount annotated --namespace=kube-public
  for account in own annotated; do kube annotate serviceaccount $account eks.amazonaws.com/role-arn=of-$account; done
  main
  eventually is_annotation_read
  expect "$(print_role own)" '^role=arn:aws:iam::111122223333:role/own$'
  expect "$(print_role plain)" '^role=$'
  expect "$(print_role annotated --namespace=kube-public)" '^role=$'
}

# give_up_on KIND STATUS: prints how the wait for the workload `agent` ends. The status is what its controller would write.
give_up_on() {
  kube patch "$1/agent" --subresource=status --type=merge --patch="{\"status\": {$2}}" >/dev/null
  echo "monitor $1.apps default agent" >own
  sh -c '. /mnt/add-ons; FACTOR=0; runs() { false; }; finish_addon monitor digest' 2>&1 | tail -n 1
}

a_refused_pod_is_the_cause() {
  kube label namespace default pod-security.kubernetes.io/enforce=baseline
  pod='hostPID: true, containers: [{name: a, image: a}]'
  for kind in DaemonSet Deployment; do
    kube create --filename=- <<END
apiVersion: apps/v1
kind: $kind
metadata: {name: agent}
spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {$pod}}}
END
  done
  refusal=$(admit "$pod" 2>&1 | sed 's/"/\\"/g')
  kube create --filename=- <<END
apiVersion: v1
kind: Event
metadata: {name: agent.1}
involvedObject: {kind: DaemonSet, name: agent, namespace: default}
reason: FailedCreate
lastTimestamp: "2026-01-01T00:00:00Z"
message: "$refusal"
END
  expect "$(give_up_on Deployment '')" 'describe .*/agent'
  failure="\"conditions\": [{\"type\": \"ReplicaFailure\", \"status\": \"True\", \"message\": \"$refusal\"}]"
  expect "$(give_up_on Deployment "$failure")" '^cause: .*hostPID=true'
  cause=$(give_up_on DaemonSet '"desiredNumberScheduled": 2')
  expect "$cause" '^cause: .*hostPID=true'
  KUBECONFIG=$ADMIN sh -ec "${cause##*: }"
  eventually admit "$pod"
  expect "$(give_up_on DaemonSet '"currentNumberScheduled": 2')" 'agent of add-on monitor does not start'
}

# set_status KIND/NAME STATUS: as its controller or its kubelet would.
set_status() { kube patch "$1" --subresource=status --type=merge --patch="{\"status\": {$2}}" >/dev/null; }

# create_pod NAME OWNER
create_pod() {
  kube create --filename=- <<END
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {a: b}, ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: $2, uid: "1"}]}
spec: {containers: [{name: app, image: a}, {name: sidecar, image: a}]}
END
}

# warn_of POD UID MESSAGE
warn_of() {
  printf '{apiVersion: v1, kind: Event, metadata: {generateName: a}, type: Warning, lastTimestamp: "2026-01-01T00:00:00Z", message: %s,
    involvedObject: {kind: Pod, name: %s, namespace: default, uid: "%s"}}' "$3" "$1" "$2" | sed '1i---' | kube create --filename=-
}

time_out() { sh -c ". /mnt/add-ons; FACTOR=0; $1" 2>&1 | tail -n 1; }

a_timeout_says_what_blocks_its_object() {
  write_chart routes none
  kube create --filename=routes/crds
  eventually kube get routess
  kube create --filename=- <<END
---
{apiVersion: v1, kind: Node, metadata: {name: gone, finalizers: [example.com/gone]}}
---
{apiVersion: example.com/v1, kind: Xroutes, metadata: {name: shop, finalizers: [example.com/router]}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: old}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1}}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web},
 spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}}}
---
{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1beta1.metrics.k8s.io}, spec: {group: metrics.k8s.io,
 version: v1beta1, groupPriorityMinimum: 100, versionPriority: 100, insecureSkipTLSVerify: true, service: {name: gone, namespace: default}}}
END
  expect "$(time_out 'delete_object 1 default node/gone')" '^cause: node/gone is not deleted: .*finalizer example.com/gone.*edit node/gone'
  expect "$(time_out 'delete_object 1 default pvc/data')" 'finalizer kubernetes.io/pvc-protection$'
  expect "$(time_out 'delete_object 1 default node/never; echo deleted')" '^deleted'
  kube delete crd/routess.example.com routess/shop namespace/old --wait=false || true
  expect "$(time_out 'wait_until_deleted 1 default CustomResourceDefinition/routess.example.com')" 'its object shop: .*example.com/router'
  set_status namespace/old '"conditions": [{"type": "NamespaceDeletionContentFailure", "status": "False", "message": "All content deleted"},
    {"type": "NamespaceDeletionDiscoveryFailure", "status": "True", "message": "Discovery failed for some groups"}]'
  expect "$(time_out 'wait_until_deleted 1 default namespace/old')" 'it is Terminating; Discovery failed for some groups$'

  create_pod web-1 web-5d4f
  create_pod web-shop-1 web-shop-5d4f
  set_status deployment/web '"conditions": [{"type": "Available", "status": "False", "message": "too few"}, {"type": "Progressing", "status": "True", "message": "fine"}]'
  expect "$(explain_object default deployment/web | join_lines)" '^too few$'
  container='"image": "a", "imageID": "", "restartCount": 1'
  set_status pod/web-1 '"containerStatuses": [{"name": "app", "ready": true, '"$container"', "state": {"running": {}}},
    {"name": "sidecar", "ready": false, '"$container"', "state": {"waiting": {}}, "lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137}}}]'
  warn_of web-1 "$(kube get pod web-1 --output='jsonpath={.metadata.uid}')" 'probe failed'
  warn_of web-1 earlier 'of an earlier pod'
  # There is no kubelet to serve a log.
  # shellcheck disable=SC2317
  logged=$(kube() { case $* in *' logs '*) echo "error in $*" && echo bye ;; *) kubectl --kubeconfig="$ADMIN" "$@" ;; esac } &&
    explain_object default deployment/web | join_lines)
  expect "$logged" '^too few; its pod web-1: container sidecar has terminated with OOMKilled, exit code 137; its log says: error in .*--container=sidecar --previous=true --tail=20; probe failed$'
}

a_restore_lets_api_servers_reach_kubelets() {
  set -- kube auth can-i create nodes --subresource=proxy --as=kube-apiserver-kubelet-client
  expect "$("$@")" '^no'
  . /mnt/etcd-tidy
  deleted_nodes=$(main; main)
  [ -z "$deleted_nodes" ]
  eventually "$@"
}

# write_chart DIRECTORY FIELD: with a CRD of the chart's name that has this field.
write_chart() {
  mkdir -p "$1/crds" "$1/templates"
  printf 'apiVersion: v2\nname: %s\nversion: 1.0.0\nkubeVersion: ">=1.34.0-0"\n' "${1##*/}" >"$1/Chart.yaml"
  echo '{{ if not (lookup "v1" "Namespace" "" "default") }}{{ fail "needs a cluster" }}{{ end }}' >"$1/templates/a.yaml"
  cat >"$1/crds/a.yaml" <<END
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: ${1##*/}s.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: ${1##*/}s, kind: X${1##*/}}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {$2: {type: string}}}}}]
END
}

# install_stack FIELD
install_stack() {
  for path in stack stack/charts/plain stack/charts/disabled packed packed/charts/nested; do write_chart $path "$1"; done
  echo 'dependencies: [{name: disabled, version: 1.0.0, condition: disabled.enabled}]' >>stack/Chart.yaml
  tar -czf stack/charts/packed-1.0.0.tgz packed
  tar -czf stack.tgz stack
  apply_chart stack "$1" default 'disabled: {enabled: false}'
}

list_fields() {
  kube get crds --output='jsonpath={range .items[*]}{.spec.names.plural}={..properties} {end}' | sed 's/{"\([a-z]*\)[^ ]*/\1/g'
}

crds_of_enabled_subcharts_are_upgraded() {
  find_helm
  write_chart plain foreign
  kube create --filename=plain/crds
  install_stack first
  expect "$(list_fields)" '^nesteds=first packeds=first plains=foreign stacks=first $'
  install_stack second
  expect "$(list_fields)" '^nesteds=second packeds=second plains=foreign stacks=second $'
  write_chart bare none
  rm -r bare/crds
  for digest in 1 2; do
    tar -czf bare.tgz bare
    apply_chart bare $digest default
  done
}
