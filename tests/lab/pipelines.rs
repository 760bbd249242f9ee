//! The workflows of docs/pipelines.md and docs/unattended.md. Each job has the policies of its role, and the simulator enforces them.

use std::collections::BTreeMap;

use crate::lab::permissions::log_in;
use crate::lab::scaling::aws;
use crate::support::cluster::{Cluster, Done, HA, MINIMAL};
use crate::support::lab::{Lab, finish};
use crate::support::machine::machines;

const GUIDES: &str = concat!(include_str!("../../docs/pipelines.md"), include_str!("../../docs/unattended.md"));

type Credentials = BTreeMap<&'static str, Vec<(String, String)>>;

fn create_role(cluster: &mut Cluster<'_>, role: &str) -> Vec<(String, String)> {
    let export = GUIDES.lines().find(|line| line.contains(&format!("--role {role} "))).unwrap();
    let (export, file) = export.trim_start_matches("kubewright ").split_once(" > ").unwrap();
    // The lab has users, and a bucket of its own.
    let export = export.replace(" --role operators", "").replace("--role", "--user").replace(" --state s3://acme-state", "");
    std::fs::write(cluster.path(file), cluster.ok(&Vec::from_iter(export.split(' '))).out).unwrap();
    log_in(cluster, &[role, "--stack", &cluster.path(file)]);
    std::mem::take(&mut cluster.env)
}

/// Returns the exit code of the job's last command.
fn run_job(cluster: &mut Cluster<'_>, roles: &Credentials, job: &str) -> Option<i32> {
    let lines = GUIDES.split_once(&format!("\n  {job}:\n")).unwrap().1.lines().take_while(|line| line.starts_with("    "));
    let mut code = Some(0);
    for line in lines {
        if let Some((_, role)) = line.split_once(":role/") {
            cluster.env = roles[role].clone();
        } else if let Some((_, command)) = line.split_once("- run: kubewright ") {
            assert_eq!(code, Some(0), "before {command}");
            let until_pause = command.strip_suffix(" || test $? = 2");
            let done = cluster.run(&Vec::from_iter(until_pause.unwrap_or(command).split(' ')));
            println!("{}", done.err);
            code = if until_pause.is_some() && done.code == Some(2) { Some(0) } else { done.code };
        }
    }
    code
}

pub fn workflow(lab: &Lab) {
    let mut cluster = Cluster::new(lab, "pipeline", true);
    let spec = cluster.spec(MINIMAL);
    cluster.write("cluster.toml", &spec);
    let roles = Credentials::from(["plan", "apply"].map(|role| (role, create_role(&mut cluster, role))));
    assert_eq!(run_job(&mut cluster, &roles, "plan"), Some(0));
    lab.ask(&[
        "fault",
        "add",
        "--action",
        "RunInstances",
        "--mode",
        "error",
        "--status",
        "400",
        "--code",
        "Blocked",
        "--times",
        "1",
    ]);
    assert_eq!(run_job(&mut cluster, &roles, "apply"), Some(1));
    for job in ["apply", "drift"] {
        assert_eq!(run_job(&mut cluster, &roles, job), Some(0), "{job}");
    }
    cluster.write("cluster.toml", &spec.set("[api]", "access", "[\"198.51.100.0/24\", \"203.0.113.0/24\"]"));
    for (job, code) in [("drift", 2), ("plan", 0), ("apply", 0), ("drift", 0)] {
        assert_eq!(run_job(&mut cluster, &roles, job), Some(code), "{job}");
    }
    // The job of the next window finds its plan finished. After an edit beside the pipeline, `main` needs a new plan.
    assert_eq!(run_job(&mut cluster, &roles, "apply"), Some(0));
    cluster.ok(&["update", "--set", "prevent_destroy=true", "--yes"]);
    for (job, code) in [("apply", 5), ("plan", 0), ("apply", 0), ("drift", 0)] {
        assert_eq!(run_job(&mut cluster, &roles, job), Some(code), "{job}");
    }
    cluster.ok(&["reconcile", "-f", "cluster.toml"]).says(&["may not read the cluster's keys"]);
    println!("{}", lab.ask(&["iam", "check", "--user", "apply"]));
    cluster.env = roles["apply"].clone();
    cluster.ok(&["delete", "cluster", "-f", "cluster.toml", "--purge", "--yes"]);
}

/// A shell stands in for systemd.
fn run_unit(cluster: &Cluster<'_>, unit: &str, instance: &str) -> Done {
    let mut lines = GUIDES.split_once(&format!("# {unit}\n")).unwrap().1.lines();
    let start = lines.find_map(|line| line.strip_prefix("ExecStart=")).unwrap().replace("%i", instance);
    let mut command = cluster.lab.command(&[
        cluster.way,
        "--",
        "sh",
        "-c",
        &format!("PATH=${{0%/*}}:$PATH; {start}"),
        env!("CARGO_BIN_EXE_kubewright"),
    ]);
    command.envs(cluster.env.clone()).env("KUBEWRIGHT_STATE", &cluster.state).env("KUBEWRIGHT_CLUSTER", &cluster.name);
    Done::of(finish(command.current_dir(cluster.path(".")))).expect(0)
}

pub fn runner(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "runner", true);
    cluster.write("cluster.toml", &cluster.spec(HA).count("nodes", 1));
    cluster.ok(&["apply", "-f", "cluster.toml", "--yes"]);
    let roles = Credentials::from([("repair", create_role(&mut cluster, "repair"))]);
    let terminate = |index: usize| aws(lab, &["ec2", "terminate-instances", "--instance-ids", &machines(lab)[index].instance]);

    terminate(3);
    assert_eq!(run_job(&mut cluster, &roles, "repair"), Some(0));
    terminate(1);
    run_unit(&cluster, "kubewright@repair.service", "repair").says(&["Replaced: control-plane"]);
    for command in ["status", "validate"] {
        run_unit(&cluster, "kubewright@.service", command);
        let metrics = std::fs::read_to_string(cluster.path(&format!("kubewright-{command}.prom"))).unwrap();
        assert!(metrics.lines().any(|line| line.starts_with("kubewright_run_complete") && line.ends_with(" 1")), "{metrics}");
    }
    cluster.env.clear();
    cluster.assert_no_op();
    cluster.ok(&["delete", "cluster", "-f", "cluster.toml", "--purge", "--yes"]);
}
