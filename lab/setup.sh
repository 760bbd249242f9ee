# Shared by ./demo and ./test: installs what the build and the lab need, and builds everything once. Sourced, not run.
#
# One profile (dev), one set of packages (--workspace) and one set of features for the demo and the tests: cargo chooses features by
# the packages that it is asked for, and another choice would compile the AWS SDKs again.

set -euo pipefail
unset CDPATH
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. lab/machine.sh

say() { printf '\033[1m%s\033[0m\n' "$*"; }
[ -t 1 ] || say() { printf '%s\n' "$*"; }

# Why the lab's machines cannot run here; empty if they can.
obstacle=$(lab_obstacle)
# On Linux the lab's tests are compiled and linted even where they cannot run, so one build serves with and without root.
features=kubewright/lab
[ "$(uname -s)" = Linux ] || features=kubewright/stand-ins

# The runner of the long tests has a second lab, which shares the cache.
export KUBEWRIGHT_LAB_DIR=$PWD/.lab${KUBEWRIGHT_SECOND_LAB:+/second}
[ -n "$obstacle" ] || export KUBEWRIGHT_LAB_BIN="$PWD/target/debug/lab"
export CARGO_TARGET_DIR="$PWD/target"
# The demo and the tests share one build of the library. Only the tests fail on a warning.
! clippy-driver --version >/dev/null 2>&1 || export RUSTC_WORKSPACE_WRAPPER="$PWD/lab/lints"
export RUSTC_WRAPPER=${RUSTC_WRAPPER:-$PWD/lab/skip-unused-code}
export PATH="$PWD/target/debug:$PATH"
unset AWS_PROFILE AWS_SESSION_TOKEN AWS_ENDPOINT_URL
# What you have set for your own clusters must not reach the tests.
unset KUBEWRIGHT_{STATE,CLUSTER,BUNDLE,OFFLINE,KMS_KEY,TARGET_KMS_KEY,SSH_KEY,SSH_PASSPHRASE,ALLOW_PROXY_COMMAND,CHECKIP_URL}
export AWS_ACCESS_KEY_ID=lab AWS_SECRET_ACCESS_KEY=lab AWS_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true

# The lab's version of Kubernetes. conda-forge has 1.34.3, and the lab can build 1.34.2 from source. The release servers have both.
kubernetes() {
  if [ -n "${KUBEWRIGHT_LAB_KUBERNETES:-}" ]; then
    echo "$KUBEWRIGHT_LAB_KUBERNETES"
  elif command -v micromamba >/dev/null; then
    echo 1.34.3
  else
    echo 1.34.2
  fi
}

# beside LOG COMMAND...: runs the command in the background, in a process group of its own, which `stop_beside` terminates.
besides=
beside() {
  local log=$1
  shift
  set -m
  "$@" >"$log" 2>&1 </dev/null &
  besides="${besides:+$besides }$!"
  set +m
}
wait_beside() {
  local status=0 job
  for job in $besides; do
    wait "$job" || status=$?
  done
  besides=
  return "$status"
}
stop_beside() {
  local job
  for job in $besides; do
    kill -- "-$job" 2>/dev/null || true
  done
}

# compile [TARGETS...]: compiles the programs, or these targets. Meanwhile the lab downloads and builds what it needs.
compile() {
  require_build_tools
  local cargo=(cargo build --locked --workspace --features "$features")
  # With one test among the targets cargo takes the features of the tests, and compiles the program once for both.
  [ $# -gt 0 ] || set -- --bins --test architecture
  if [ -n "$obstacle" ]; then
    "${cargo[@]}" "$@"
    return
  fi
  install_packages $lab_packages
  require_release node 26
  require_go
  "${cargo[@]}" --bin lab --test emulator
  beside target/prepare.log lab prepare --kubernetes "$(kubernetes)" --minimal
  "${cargo[@]}" "$@"
}

lab_is_preparing() { [ -n "$besides" ] && kill -0 "$besides" 2>/dev/null; }

wait_for_lab() {
  [ -n "$besides" ] || return 0
  # `lab up` tries again whatever has failed, and reports it.
  wait_beside || true
}

build() {
  [ -x target/debug/kubewright ] || say "Building; the first time this takes some minutes, most of them for the AWS SDK"
  compile "$@"
  ! lab_is_preparing || say "Waiting for the lab's downloads and builds; target/prepare.log shows their progress"
  wait_for_lab
}

require_lab() { [ -z "$obstacle" ] || refuse "these tests need the lab's machines, and $obstacle" "./test"; }
started_lab=
start_lab() {
  require_lab
  started_lab=yes
  lab up --kubernetes "$(kubernetes)" || return
  lab reset >/dev/null || return
  lab bundle --kubernetes "$(kubernetes)" --stand-ins
}
stop_lab() { [ -z "$started_lab" ] || lab down >/dev/null 2>&1 || true; }
