# shellcheck shell=bash disable=SC2154
# What ./demo says before and while it builds, in place of cargo's output.

build_log=target/build.log ticker=''

has_kubernetes() { [ -f ".lab/cache/kubernetes/$(kubernetes)/key" ]; }

show_installs() {
  if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
    echo "As root, it installs those of these packages that are missing:"
    if [ "$real" = program ]; then echo "$build_packages"; else echo "$build_packages $lab_packages"; fi | fold -s -w 76 | sed 's/^/  /; s/ *$//'
    [ "$real" = program ] || echo "The lab also loads kernel modules, and raises inotify's limit while it runs."
  fi
  rm -f "$build_log" target/prepare.log
  local parts=()
  [ -x target/debug/kubewright ] || parts+=("kubewright and the AWS SDK")
  has_moto || parts+=("moto, which emulates AWS")
  [ "$real" = program ] || has_kubernetes || parts+=("a Debian image, and Kubernetes with etcd, CoreDNS and Flannel")
  [ ${#parts[@]} -gt 0 ] || return 0
  echo "The first run builds these into target/ and .lab/, in 10 to 20 minutes on two CPUs:"
  printf '  %s\n' "${parts[@]}"
}

# Prints what cargo and the lab are working on.
describe_work() {
  local crates lab
  crates=$(awk '$1 == "Compiling" { count++; last = $2 } $1 == "Finished" { last = "" } $1 == "Blocking" { last = "waiting for another cargo" }
    $1 == "Updating" || $1 == "Downloading" { last = "downloads" } END { if (last) print "cargo: " count + 0 " crates, " last }' "$build_log" 2>/dev/null) || true
  lab=$(awk -F ' \\.\\.\\.' '/^  .* \.\.\./ { sub(/^  /, "", $1); if ($2) delete open[$1]; else open[$1] }
    END { for (step in open) printf "%s%s", count++ ? ", " : "lab: ", step }' target/prepare.log 2>/dev/null) || true
  echo "$crates${crates:+${lab:+; }}$lab"
}

# A terminal gets one line that is rewritten, and a log a line a minute.
tick() {
  local line work next=20
  while sleep 2 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
    [ -t 1 ] || [ $SECONDS -ge $next ] || continue
    work=$(describe_work)
    [ -n "$work" ] || continue
    line=$(printf '[%d:%02d] %s' $((SECONDS / 60)) $((SECONDS % 60)) "$work")
    if [ -t 1 ]; then printf '\033[K%.79s\r' "$line"; else echo "$line"; fi
    next=$((SECONDS / 60 * 60 + 60))
  done
}

start_progress() {
  tick 3>&- &
  ticker=$!
}

stop_progress() {
  [ -n "$ticker" ] || return 0
  kill "$ticker" 2>/dev/null || true
  wait "$ticker" 2>/dev/null || true
  ticker=''
  [ ! -t 1 ] || printf '\033[K'
}

show_build_errors() {
  grep -Ev '^ +(Compiling|Download|Updating|Finished)' "$build_log" | tail -n 40
  echo "The build stopped. $build_log has all of its output, and ./demo continues from there."
}
