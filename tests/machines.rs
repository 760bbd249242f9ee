//! The suites that generate their lists of tests, and need the lab.

mod conformance;
mod lab;
mod packages_lab;
mod processes;
mod steps_lab;
mod support;
mod validate_lab;

fn main() -> std::process::ExitCode {
    support::suites::run(&[
        ("conformance", conformance::run),
        ("lab", lab::run),
        ("packages_lab", packages_lab::run),
        ("processes", processes::run),
        ("steps_lab", steps_lab::run),
        ("validate_lab", validate_lab::run),
    ])
}
