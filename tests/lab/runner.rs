//! `repair.runner` on real Kubernetes. After each loss the test only watches, under a client that writes.

use std::time::{Duration, Instant};

use crate::lab::account::account;
use crate::lab::hosts::{applied, done};
use crate::lab::lost_zone::{assert_three_members, take_zone, write_during};
use crate::lab::minors::{apply_flannel, from_apt};
use crate::lab::recovery::{terminate, with_volume};
use crate::lab::scaling::aws;
use crate::support::cluster::{Cluster, HA, MINIMAL, PROGRAM, Spec, words};
use crate::support::lab::{Lab, until, wait};
use crate::support::machine::machines;

const LIMIT: Duration = Duration::from_secs(900);

fn prepare<'a>(lab: &'a Lab, example: &str) -> (Cluster<'a>, Spec) {
    let mut cluster = Cluster::real(lab, "runner", true);
    cluster.env.push(("KUBEWRIGHT_RUNNER_PROGRAM".into(), PROGRAM.clone()));
    let spec = from_apt(lab, &cluster.spec(example));
    (cluster, with_volume(&spec.count("nodes", 1)))
}

/// The instance and its zone.
fn find_runner(lab: &Lab) -> Option<(String, String)> {
    let query = "--query=AutoScalingInstances[?LifecycleState=='InService'].[InstanceId,AvailabilityZone]";
    let found = aws(lab, &["autoscaling", "describe-auto-scaling-instances", query]);
    found.split_once('\t').map(|(instance, zone)| (instance.into(), zone.into()))
}

fn wait_for_status(cluster: &Cluster<'_>, text: &str) {
    let begun = Instant::now();
    until(text, LIMIT, || {
        std::thread::sleep(Duration::from_secs(10));
        words(&cluster.run(&["status"]).out).contains(text)
    });
    println!("`{text}` after {} s", begun.elapsed().as_secs());
}

fn wait_for_nodes(cluster: &Cluster<'_>, count: usize) {
    cluster.run_within(&["validate", "--wait", "15m"], LIMIT).expect(0);
    cluster.assert_ready(count);
}

pub fn returns_with_the_only_node(lab: &Lab) {
    let (before, (cluster, spec)) = (account(lab), prepare(lab, MINIMAL));
    applied(&cluster, "create", &spec, &[]);
    apply_flannel(&cluster);
    done(&cluster, &["update", "--set", "repair.runner=true"], &[]);
    wait_for_status(&cluster, "works, with kubewright");
    cluster.ok(&["logs", "runner"]).says(&["Nothing to repair"]);

    write_during(&cluster, "both", || {
        std::thread::sleep(Duration::from_secs(10));
        let (plane, (runner, _)) = (machines(lab).remove(0), find_runner(lab).unwrap());
        assert!(plane.slot.starts_with("control-plane"));
        aws(lab, &["ec2", "terminate-instances", "--instance-ids", &plane.instance, &runner]);
        wait_for_status(&cluster, "Restored from etcd's volume");
        wait_for_nodes(&cluster, 2);
    });
    cluster.ok(&["update", "--detailed-exitcode"]);

    done(&cluster, &["delete", "cluster", &cluster.name, "--purge", "--lock-wait", "1m"], &[]).says(&["0 remain"]);
    std::thread::sleep(Duration::from_secs(10));
    account(lab).assert_same_as(&before);
    println!("{}", lab.ask(&["iam", "check"]));
}

fn lose_a_node_during_a_roll(cluster: &Cluster<'_>) {
    let mut roll = cluster.start(&["rolling-update", "--all", "--instance-group", "nodes", "--yes"]);
    until("the worker's successor", LIMIT, || {
        machines(cluster.lab).iter().filter(|one| one.slot.starts_with("nodes")).count() == 2
    });
    terminate(cluster.lab, "control-plane", 1);
    wait(&mut roll, LIMIT);
    // The roll may stop, because kubeadm can still meet the lost address in DNS. But it must not wait for that node with the lock.
    let said = cluster.said();
    println!("{said}");
    assert!(!said.contains("the machine is down") || said.contains("takes over its part"));
    wait_for_status(cluster, "Replaced: control-plane");
    assert_three_members(cluster);
}

/// The zone returns without its machines.
fn lose_the_zone(cluster: &Cluster<'_>) {
    let (lab, (runner, zone)) = (cluster.lab, find_runner(cluster.lab).unwrap());
    let filter = format!("Name=availability-zone,Values={zone}");
    let subnets = aws(lab, &["ec2", "describe-subnets", "--filters", &filter, "--query=Subnets[].SubnetId"]);
    let tag = |verb| {
        aws(
            lab,
            &[vec!["ec2", verb, "--tags", "Key=lab-no-capacity,Value=yes", "--resources"], subnets.split_whitespace().collect()]
                .concat(),
        )
    };
    tag("create-tags");
    // Its group terminates the runner.
    let lost = Vec::from_iter(take_zone(lab, &zone).into_iter().filter(|instance| *instance != runner));
    until("a runner in another zone", LIMIT, || find_runner(lab).is_some_and(|(_, other)| other != zone));
    until("the new runner to see the loss", LIMIT, || {
        std::thread::sleep(Duration::from_secs(10));
        cluster.run(&["logs", "runner"]).out.contains(&format!("control-plane-{zone}"))
    });
    lab.ask(&["fault", "clear"]);
    tag("delete-tags");
    aws(lab, &[vec!["ec2", "terminate-instances", "--instance-ids"], lost.iter().map(String::as_str).collect()].concat());
    cluster.run_within(&["validate", "--wait", "15m"], LIMIT).expect(0);
    assert_three_members(cluster);
}

pub fn outlasts_a_roll_and_its_zone(lab: &Lab) {
    let (before, (cluster, spec)) = (account(lab), prepare(lab, HA));
    applied(&cluster, "create", &Spec(spec.0 + "\n[repair]\nrunner = true\n"), &[]);
    apply_flannel(&cluster);
    wait_for_status(&cluster, "works, with kubewright");
    write_during(&cluster, "roll", || lose_a_node_during_a_roll(&cluster));
    done(&cluster, &["rolling-update", "--lock-wait", "2m"], &[]);
    write_during(&cluster, "zone", || lose_the_zone(&cluster));
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge", "--lock-wait", "2m"], &[]).says(&["0 remain"]);
    account(lab).assert_same_as(&before);
    println!("{}", lab.ask(&["iam", "check"]));
}
