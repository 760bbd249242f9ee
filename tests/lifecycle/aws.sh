# shellcheck shell=bash disable=SC2034,SC2154
# The life cycle in the AWS account and the region of the caller's credentials. It costs money, so it needs --yes.

[[ $* =~ ^--aws\ ([a-z0-9][a-z0-9.-]*[a-z])\.?(\ --yes)?$ ]] || fail "name a public hosted zone:  ./test lifecycle --aws k8s.example.com"
zone=${BASH_REMATCH[1]} confirmed=${BASH_REMATCH[2]}
command -v kubectl >/dev/null || fail "this test needs kubectl on the PATH"
command -v aws >/dev/null || fail "this test needs the AWS CLI on the PATH"
command -v python3 >/dev/null || fail "this test needs Python 3.15 on the PATH"

# The name is new in each run, so that the final delete cannot hit another cluster.
name=life-$(od -An -N4 -tx1 /dev/urandom | tr -d ' ').$zone
# Not in target/, which `cargo clean` removes.
directory=$root/.lifecycle/$name
old_version=1.33.4 new_version=1.34.3
create_flags=(--dns-zone "$zone" --networking flannel)

prepare_platform() {
  kubewright "${create_command[@]}"
  echo "The test keeps this cluster for about an hour, with one more worker during rolls. An hour costs 1/730 of a month."
  [ -z "$confirmed" ] || return 0
  rm -r "$directory"
  echo "To run the test, which deletes the cluster at its end:  ./test lifecycle --aws $zone --yes"
  exit
}

ballast() { python3 -B "$root/lab/population/ballast.py" "$1"; }

print_workload() {
  sed -e 's|image: .*|image: registry.k8s.io/e2e-test-images/agnhost:2.53|' -e 's|args: .*|args: [serve-hostname, --port=8080]|' \
    "$root/lab/workloads/$1.yaml"
}

# kubewright installs the pod network, machines pull their images, and `delete cluster` fails if anything remains.
install_pod_network() { :; }
publish_new_version() { :; }
expect_account_as_before() { :; }
