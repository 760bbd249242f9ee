# shellcheck shell=bash disable=SC2154
# What ./demo shows: README's cluster is created, its worker is replaced under a workload, and it is deleted.

. lab/probe.sh

# shellcheck disable=SC2016
print_readme_spec() { sed -n '/^```toml$/,/^```$/{/^```/!p;}' README.md; }

# The lab has another version than README, Debian's containerd and Flannel, because the others take many minutes to build.
write_spec() {
  print_readme_spec | sed "/^kubernetes/s/1[0-9.]*/$(kubernetes)/; s/cilium/flannel/; s/, runtime = \"[a-z-]*\"//" >"$steps/dev.toml"
  printf '\n'
  say '$ cat dev.toml'
  cat "$steps/dev.toml"
  [ "$real" != program ] || return 0
  sed 's,\.\./\.lab,../../.lab,' lab/settings.toml lab/packages.toml >>"$steps/dev.toml"
  echo "# ... and what only the lab's machines need: lab/settings.toml and lab/packages.toml"
}

# The probe calls these two.
kubewright() { lab exec -- kubewright "$@"; }
kubectl() { lab exec -- kubectl "$@"; }

start_workload() {
  # Pod Security warns of any pod without these fields.
  local restricted='runAsNonRoot: true, runAsUser: 65534, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}'
  shrink_workload <../../lab/workloads/steady.yaml | sed "s/^\( *\)args: .*/&\n\1securityContext: {$restricted}/" >app.yaml
  step export-kubeconfig kubewright export kubeconfig
  step apply kubectl apply -f app.yaml
  step rollout kubectl wait deployment/steady --for jsonpath=.status.readyReplicas=2 --timeout 5m
  reset_counts
  start_probe control-plane
  wait_for_answers
  reset_counts
  echo "The Service answers. From now on a client requests it five times a second."
}

check_workload() {
  wait_for_answers
  stop_probe
  count_requests
  printf '\n'
  say "$failed_requests of $requests requests failed while the only worker was replaced." | tee requests.txt
  [ "$failed_requests" = 0 ] || fail "the roll must not fail a request: $(list_failed_requests)"
}

story() {
  write_spec
  cd "$steps" || exit
  step plan kubewright create cluster -f dev.toml
  step create kubewright create cluster -f dev.toml --yes --timeline timeline.svg
  if [ "$real" = kubernetes ]; then start_workload; fi

  mv dev.toml dev.toml.old
  sed 's/t3.large/t3.xlarge/' dev.toml.old >dev.toml
  show_edit dev.toml.old dev.toml
  step update kubewright update -f dev.toml --yes
  step roll kubewright rolling-update --yes
  if [ "$real" = kubernetes ]; then check_workload; fi

  step delete kubewright delete cluster dev.k8s.example.com --yes
}
