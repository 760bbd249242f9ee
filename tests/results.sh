# shellcheck shell=bash
# Records which long tests have passed on which commit, so that the next run continues there. `./test` sources this file.
#
# The directory COMMIT/SUITE/TEST has the log of each attempt, and `attempts` with a line `passed|failed SECONDS` for each.

results=${KUBEWRIGHT_RESULTS:-$PWD/target/results}

# Names the last commit that changed more than the manual, so that a run's figures can be written down before it is complete.
# Uncommitted changes add their checksum. Outside of git no change can be noticed, so each run gets its own name.
name_commit() {
  local commit changes tested=(-- . ':!docs')
  if ! commit=$(git log -1 --format=%h --abbrev=8 "${tested[@]}" 2>/dev/null); then
    echo "no-git-$$"
  elif [ -z "$(git status --porcelain "${tested[@]}")" ]; then
    echo "$commit"
  else
    changes=$({
      git diff --binary HEAD "${tested[@]}"
      git ls-files -z --others --exclude-standard "${tested[@]}" | xargs -0 cksum /dev/null
    } | git hash-object --stdin)
    echo "$commit+${changes:0:6}"
  fi
}
tested_commit=$(name_commit)

# read_result DIRECTORY: prints passed, failed, flaky or pending.
read_result() {
  awk '{ seen[$1] = 1 } END { print seen["passed"] ? (seen["failed"] ? "flaky" : "passed") : (seen["failed"] ? "failed" : "pending") }' "$1/attempts"
}

# attempt_test DIRECTORY COMMAND...: an attempt that is interrupted is not recorded.
attempt_test() {
  local begun=$SECONDS outcome=passed number
  number=$(($(wc -l <"$1/attempts") + 1))
  "${@:2}" </dev/null 2>&1 | tee "$1/$number.log" || outcome=failed
  if [ "$(name_commit)" != "$tested_commit" ]; then
    echo "error: the files changed during the run, so this result is not recorded. Repeat the command." >&2
    exit 1
  fi
  echo "$outcome $((SECONDS - begun))" >>"$1/attempts"
}

# resume SUITE FILTER FUNCTION TEST...: calls the function with each test whose name contains the filter, unless it has passed.
# Tests that never ran come first, so that short runs get past a failure.
resume() {
  local suite=$1 filter=$2 function=$3 directory=$results/$tested_commit/$1 test result pending=() again=() chosen=() status=0
  trap 'exit 130' INT
  for test in "${@:4}"; do
    mkdir -p "$directory/$test"
    touch "$directory/$test/attempts"
    [[ $test == *"$filter"* ]] || continue
    chosen+=("$test")
    case $(read_result "$directory/$test") in
      pending) pending+=("$test") ;;
      failed) again+=("$test") ;;
    esac
  done
  if [ ${#chosen[@]} = 0 ]; then
    echo "error: no test of $suite has \"$filter\" in its name" >&2
    return 1
  fi
  echo "$suite at $tested_commit: $((${#pending[@]} + ${#again[@]})) of ${#chosen[@]} tests are left."
  for test in "${pending[@]}" "${again[@]}"; do
    attempt_test "$directory/$test" "$function" "$test"
  done
  for test in "${chosen[@]}"; do
    result=$(read_result "$directory/$test")
    [ "$result" != passed ] || continue
    echo "$result: $test; its logs are in $directory/$test"
    status=1
  done
  return "$status"
}

# A flaky test has passed only after a failure on the same commit.
show_results() {
  local suite test
  echo '| suite | commit | passed | failed | flaky | not run |'
  echo '| --- | --- | --- | --- | --- | --- |'
  for suite in "$results"/*/*; do
    [ -d "$suite" ] || continue
    for test in "$suite"/*; do
      read_result "$test"
    done | awk -v suite="${suite##*/}" -v commit="$(basename "${suite%/*}")" '
      { count[$1]++ }
      END { printf "| %s | %s | %d | %d | %d | %d |\n", suite, commit, count["passed"], count["failed"], count["flaky"], count["pending"] }'
  done
}
