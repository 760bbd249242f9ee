//! Kubernetes' own tests, on a cluster that the built program made: those of kubeadm and of conformance.
//!
//! A part of them by default; `./test conformance all` runs every conformance test. The lab builds the tests and the images of
//! their pods (`lab conformance`). README.md beside this file says what the result is worth.

#[allow(dead_code, reason = "the rig of another binary, which uses all of it")]
#[path = "../lab/cluster.rs"]
mod cluster;
#[allow(dead_code, reason = "the rig of another binary, which uses all of it")]
#[path = "../lab/lab.rs"]
mod lab;
#[allow(dead_code, reason = "the rig of another binary, which uses all of it")]
#[path = "../lab/machine.rs"]
mod machine;
#[allow(dead_code, reason = "the rig of another binary, which uses all of it")]
#[path = "../lab/rack.rs"]
mod rack;
mod report;
mod site;
mod suite;

use std::io::Write;

use report::Part;
use site::Site;

/// What the lab cannot carry: a part of one test's name, and why.
const LEFT_OUT: &[(&str, &str)] = &[];

const ALL: &str = r"\[Conformance\]";
/// Minutes are what `./test all` can spare.
const NETWORK: &str = r"\[sig-network\].*\[Conformance\]";

/// `./test all` can spare the time for one kind of machines; `./test conformance` takes both.
#[test]
fn kubernetes_own_tests_pass() {
    let on_hosts = |runtime: &str| lab::run(|lab| judge(&format!("hosts with {runtime}"), &Site::on_hosts(lab, runtime)));
    let on_ec2 = |()| lab::run(|lab| judge("EC2", &Site::on_ec2(lab)));
    let outcome = match (std::env::var("KUBEWRIGHT_RUNTIME"), std::env::var_os("KUBEWRIGHT_REAL")) {
        (Ok(runtime), _) => on_hosts(&runtime),
        (_, Some(_)) => on_hosts("containerd").and_then(on_ec2),
        _ => on_ec2(()),
    };
    if let Err(failed) = outcome {
        panic!("{}", failed.message().unwrap_or_default());
    }
}

fn judge(machines: &str, site: &Site<'_>) {
    let focus = std::env::var("KUBEWRIGHT_CONFORMANCE").unwrap_or_else(|_| NETWORK.to_owned());
    let mut conformance = site.conformance(&focus, LEFT_OUT);
    if focus == ALL {
        let (seen, named) = (conformance.seen() + LEFT_OUT.len(), site.conformance_tests());
        if seen != named {
            conformance.failed.push(format!("{seen} tests were run or left out, and there are {named}"));
        }
    }
    let parts = [site.kubeadm(), conformance];
    // Not by `println!`, which is shown of a failed test alone.
    write!(std::io::stdout(), "\nOn {machines}:\n{}", report::table(&parts, LEFT_OUT)).expect("a place for the table");
    let failed: Vec<&str> = parts.iter().flat_map(|part: &Part| &part.failed).map(String::as_str).collect();
    assert!(
        failed.is_empty(),
        "{} of Kubernetes' own tests failed; logs are in {}\n{}",
        failed.len(),
        suite::LOGS,
        failed.join("\n")
    );
}
