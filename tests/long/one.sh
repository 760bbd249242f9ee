#!/usr/bin/env bash
# What run.py asks of the lab.
#
#   one.sh check NEED             exits with 1 if the lab must build it, and with 3 if this machine lacks it
#   one.sh build NEED
#   one.sh run LAB TIER TEST...   in lab 1 or 2; each test that ends adds a line to the file KUBEWRIGHT_TIMES

# shellcheck source=lab/setup.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../lab/setup.sh"
built=$KUBEWRIGHT_LAB_DIR/cache/built

lack() {
  echo "$*" >&2
  exit 3
}

check_need() {
  case $1 in
    cgroup-v1) [ ! -e /sys/fs/cgroup/cgroup.controllers ] || lack "This machine has cgroup v2." ;;
    binfmt)
      unshare --user --map-root-user --mount mount -t binfmt_misc none /mnt 2>/dev/null ||
        lack "This kernel has no binfmt_misc in user namespaces, which came with Linux 6.7."
      ;;
    images/*)
      [[ -n ${KUBEWRIGHT_LAB_IMAGES:-} && -d $KUBEWRIGHT_LAB_IMAGES/${1#*/} ]] ||
        lack "KUBEWRIGHT_LAB_IMAGES names no directory that has ${1#*/}; lab/README.md says what belongs there."
      ;;
    *) [ -e "$built/$1" ] ;;
  esac
}

build_need() {
  local version
  version=$(kubernetes)
  [[ $1 != *@* ]] || version=${1#*@}
  start_lab
  case ${1%@*} in
    1.*) lab prepare --kubernetes "$1" ;;
    addons | cilium | company | ingress) lab bundle --kubernetes "$version" "--${1%@*}" ;;
    mirror) lab mirror --kubernetes "$version" ;;
    small-mirror) lab mirror --kubernetes "$version" --without-ingress ;;
    conformance) lab conformance --kubernetes "$version" ;;
    kubeadm) lab components --kubernetes "$version" --only kubeadm ;;
    kubeadm-tests) lab conformance --kubernetes "$version" --kubeadm ;;
    rpm) lab packages --rpm ;;
    vm-arm64) lab vm --arm64 ;;
    debian | karpenter | kwok | packages | runtimes | vm) lab "$1" ;;
    *) refuse "the lab cannot build $1" "correct tests/long/table.txt" ;;
  esac
  mkdir -p "$built"
  touch "$built/$1"
}

# report TEST COMMAND...: the suites in Rust report their tests themselves.
report() {
  local kind=test begun=$SECONDS
  env -u KUBEWRIGHT_TIMES "${@:2}" || kind=failed
  echo "$kind $((SECONDS - begun)) $1" >>"$KUBEWRIGHT_TIMES"
}

# Each run gets a new lab, so that it is the same wherever the tier has been continued.
run_tests() {
  local tier=$2 test=$3 suite=${3%%.*} names
  if [ "$1" = 2 ]; then
    export KUBEWRIGHT_SECOND_LAB=yes KUBEWRIGHT_LAB_DIR=$KUBEWRIGHT_LAB_DIR/second
    mkdir -p "$KUBEWRIGHT_LAB_DIR"
    ln -sfn ../cache "$KUBEWRIGHT_LAB_DIR/cache"
  fi
  lab down 2>/dev/null
  shift 2
  names=$(IFS=,; echo "${*#*.}")
  [[ $tier != slow-* ]] || export KUBEWRIGHT_POINTS=more
  case $suite in
    part) if [ "$names" = test ]; then report "$test" ./test; else report "$test" ./test "$names"; fi ;;
    package)
      start_lab
      # xz's default level takes minutes for a dev build, which is packed twice.
      DPKG_DEB_COMPRESSOR_LEVEL=0 report "$test" ./package --program target/debug/kubewright --try
      ;;
    adoption)
      start_lab
      report "$test" tests/adoption/run "$names"
      ;;
    large) report "$test" tests/large/run --nodes "${names%_nodes}" ;;
    conformance-all) KUBEWRIGHT_CONFORMANCE='\[Conformance\]' ./test conformance -- --exact "$names" ;;
    *) ./test "$suite" -- --exact "$names" ;;
  esac
}

trap stop_lab EXIT
case $1 in
  check) check_need "$2" ;;
  build) build_need "$2" ;;
  run) run_tests "${@:2}" ;;
esac
