//! Several suites with a harness of their own, in one binary.

use std::env;
use std::process::{Command, ExitCode};

const VARIABLE: &str = "KUBEWRIGHT_SUITE";

type Suite = (&'static str, fn() -> ExitCode);

/// Runs the suite that `KUBEWRIGHT_SUITE` names, or all of them in turn.
/// Each gets its own process, because suites set panic hooks and start this binary again.
pub fn run(suites: &[Suite]) -> ExitCode {
    if let Ok(wanted) = env::var(VARIABLE) {
        let (_, run) = suites.iter().find(|(name, _)| *name == wanted).expect("a suite of this binary");
        return run();
    }
    let mut code = ExitCode::SUCCESS;
    for (name, _) in suites {
        let mut command = Command::new(env::current_exe().expect("this binary"));
        let status = command.args(env::args_os().skip(1)).env(VARIABLE, name).status().expect("a process");
        if !status.success() {
            code = ExitCode::FAILURE;
        }
    }
    code
}
