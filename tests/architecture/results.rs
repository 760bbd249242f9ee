//! The long suites continue where they stopped: `tests/results.sh`, in a repository of its own.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

/// A test fails or presses Ctrl-C if a variable names it.
const PRELUDE: &str = r#"
set -euo pipefail
. "$0"
commit() { git add -A; git -c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -qm a; }
try() {
  echo "ran $1"
  [ "$1" != "${interrupts:-}" ] || kill -INT 0
  [ "$1" != "${edits:-}" ] || echo more >>source
  [ "$1" != "${fails:-}" ]
}
run() { resume long "${1:-}" try a b c; }
"#;

struct Repository(PathBuf);

impl Repository {
    fn new(name: &str) -> Self {
        let repository = Self(std::env::temp_dir().join(format!("results-{name}-{}", std::process::id())));
        std::fs::create_dir_all(&repository.0).unwrap();
        repository.expect("git init -q; echo target >.gitignore; echo 1 >source; commit", "", true);
        repository
    }

    #[track_caller]
    fn expect(&self, script: &str, tests: &str, succeeds: bool) -> String {
        // A background job inherits an ignored SIGINT, which bash cannot undo.
        let mut command = Command::new("perl");
        command.args(["-e", "$SIG{INT} = 'DEFAULT'; exec @ARGV", "bash", "-c", &format!("{PRELUDE}{script}")]);
        command.arg(crate::root().join("tests/results.sh")).env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        let output = command.current_dir(&self.0).process_group(0).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let ran: String = text.lines().filter_map(|line| line.strip_prefix("ran ")).collect();
        assert_eq!((ran.as_str(), output.status.success()), (tests, succeeds), "{script}: {output:?}");
        text
    }

    #[track_caller]
    fn expect_counts(&self, counts: &str) {
        let table = self.expect("show_results", "", true);
        assert!(table.trim_end().ends_with(counts), "{table}");
    }
}

impl Drop for Repository {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

#[test]
fn an_interrupted_run_continues_and_counts_no_failure() {
    let repository = Repository::new("interrupted");
    repository.expect("interrupts=b run >/dev/null", "", false);
    repository.expect_counts("| 1 | 0 | 0 | 2 |");
    repository.expect("run", "bc", true);
    repository.expect("run", "", true);
    repository.expect("run typo", "", false);
}

#[test]
fn a_pass_after_a_failure_is_a_fault() {
    let repository = Repository::new("flaky");
    repository.expect("fails=a run a", "a", false);
    repository.expect("fails=b run", "bca", false);
    repository.expect_counts("| 1 | 1 | 1 | 0 |");
    repository.expect("run", "b", false);
}

#[test]
fn a_result_holds_for_no_other_files() {
    let repository = Repository::new("changed");
    for change in ["true", "echo 2 >source", "echo 3 >source", "echo 1 >new", "echo 2 >new", "commit", "rm source"] {
        repository.expect(change, "", true);
        repository.expect("run", "abc", true);
    }
    repository.expect("echo 4 >source", "", true);
    repository.expect("edits=b run", "ab", false);
    repository.expect("echo 4 >source", "", true);
    repository.expect("run", "bc", true);
}

#[test]
fn a_change_of_the_manual_keeps_the_results() {
    let repository = Repository::new("manual");
    repository.expect("run a", "a", true);
    for change in ["mkdir docs; echo 1 >docs/figures.md", "commit", "echo 2 >docs/figures.md"] {
        repository.expect(change, "", true);
        repository.expect("run a", "", true);
    }
    repository.expect("echo 2 >source", "", true);
    repository.expect("run a", "a", true);
}
