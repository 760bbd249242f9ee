//! A private cluster loses a zone under a client that writes: its machines are cut off, and EC2 launches and terminates nothing there.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use crate::lab::hosts::{applied, done};
use crate::lab::recovery::with_volume;
use crate::lab::scaling::aws;
use crate::lab::upgrade::UPGRADE;
use crate::support::cluster::{Cluster, PRIVATE};
use crate::support::lab::{Lab, until};
use crate::support::machine::machines;

const ZONE: &str = "us-east-1a";
const REPAIR: [&str; 2] = ["repair", "--yes"];

/// Returns its instances, whose status checks have failed for an hour.
pub fn take_zone(lab: &Lab, zone: &str) -> Vec<String> {
    let refuse = |action: &str, code: &str, resource: &str| {
        lab.ask(&[
            "fault",
            "add",
            "--mode=error",
            "--status=400",
            "--times=0",
            "--action",
            action,
            "--code",
            code,
            "--resource",
            resource,
        ])
    };
    let filter = format!("Name=availability-zone,Values={zone}");
    for subnet in aws(lab, &["ec2", "describe-subnets", "--filters", &filter, "--query=Subnets[].SubnetId"]).split_whitespace() {
        refuse("RunInstances", "InsufficientInstanceCapacity", subnet);
    }
    let running = "Name=instance-state-name,Values=running";
    let lost =
        aws(lab, &["ec2", "describe-instances", "--filters", &filter, running, "--query=Reservations[].Instances[].InstanceId"]);
    let lost = Vec::from_iter(lost.split_whitespace().map(String::from));
    for instance in &lost {
        lab.ask(&["cut", instance, "--since", "1h"]);
        for action in ["TerminateInstances", "RebootInstances"] {
            refuse(action, "OperationNotPermitted", instance);
        }
    }
    lost
}

pub fn assert_three_members(cluster: &Cluster<'_>) {
    let status: serde_json::Value = serde_json::from_str(&cluster.run(&["etcd", "status", "-o", "json"]).out).unwrap();
    let healthy = Vec::from_iter(status["members"].as_array().unwrap().iter().map(|member| member["healthy"] == true));
    assert_eq!(healthy, [true; 3], "{status}");
}

fn wait_for_zone(cluster: &Cluster<'_>) {
    let lost = take_zone(cluster.lab, ZONE);
    cluster.ok(&["etcd", "snapshot"]).says(&["in the zone us-east-1a"]);
    until("validate to name the zone", UPGRADE, || {
        format!("{:?}", cluster.run(&["validate"])).contains("us-east-1a may be down")
    });
    let during = cluster.run_within(&REPAIR, UPGRADE);
    println!("{}", during.err);
    during.says(&Vec::from_iter(lost.iter().map(String::as_str)));
    cluster.lab.ask(&["fault", "clear"]);
    lost.iter().for_each(|instance| drop(cluster.lab.ask(&["uncut", instance])));
    until("the timer", UPGRADE, || cluster.run_within(&REPAIR, UPGRADE).err.contains("Nothing to repair"));
    cluster.assert_ready(4);
    assert_three_members(cluster);
}

fn leave_zone(cluster: &Cluster<'_>) {
    take_zone(cluster.lab, ZONE);
    let guide = include_str!("../../docs/lost-zone.md").replace("\\\n", "");
    let command = guide.lines().find_map(|line| line.strip_prefix("kubewright ").filter(|line| line.contains("--set"))).unwrap();
    let during = cluster.run_within(&Vec::from_iter(command.split_whitespace()), UPGRADE);
    println!("{}", during.err);
    during.says(&["OperationNotPermitted"]);
    assert_three_members(cluster);
    cluster.lab.ask(&["fault", "clear"]);
    done(cluster, &["update"], &[]);
    cluster.assert_ready(4);
    assert!(machines(cluster.lab).iter().all(|machine| !machine.slot.contains(ZONE)));
    cluster.assert_no_op();
}

/// A client writes every two seconds, and no acknowledged write may be lost. Returns their share of all writes.
pub fn write_during(cluster: &Cluster<'_>, name: &str, case: impl FnOnce()) -> f64 {
    let (running, stop) = channel::<()>();
    let writes = std::thread::scope(move |scope| {
        let client = scope.spawn(move || {
            let numbers = (0..).take_while(|_| stop.recv_timeout(Duration::from_secs(2)) == Err(RecvTimeoutError::Timeout));
            let write = |number| cluster.try_kubectl(&["create", "secret", "generic", &format!("{name}-{number}"), "-o=name"]);
            Vec::from_iter(numbers.map(write))
        });
        case();
        drop(running);
        client.join().unwrap()
    });
    let acknowledged = Vec::from_iter(writes.iter().filter(|write| write.code == Some(0)));
    let found = cluster.kubectl(&["get", "secrets", "-o=name"]);
    println!("{name}: {} of {} writes were acknowledged", acknowledged.len(), writes.len());
    assert!(!acknowledged.is_empty() && acknowledged.iter().all(|write| found.contains(&write.out)));
    acknowledged.len() as f64 / writes.len() as f64
}

pub fn returns_and_is_left(lab: &Lab) {
    let mut cluster = Cluster::real(lab, "zone", true);
    cluster.way = "vpn";
    let spec = cluster.spec(PRIVATE).count("nodes", 1).count("bastion", 2).set("schema", "prevent_destroy", "false");
    applied(&cluster, "create", &with_volume(&spec.set("name = \"bastion\"", "zones", "['us-east-1a', 'us-east-1b']")), &[]);
    cluster.assert_ready(4);
    let cluster = &cluster;
    for (name, ending) in [("returns", wait_for_zone as fn(&Cluster<'_>)), ("left", leave_zone)] {
        let share = write_during(cluster, name, || ending(cluster));
        assert!(share > 0.5, "{name}");
    }
    done(cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["0 remain"]);
}
