//! The suites that generate their lists of tests, and need no machines.

mod promises;
mod readme;
mod store;
mod support;

fn main() -> std::process::ExitCode {
    support::suites::run(&[("promises", promises::run), ("readme", readme::run), ("store", store::run)])
}
