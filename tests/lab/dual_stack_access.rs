//! Who reaches dual-stack instances over IPv6. Each of their addresses is public.

use crate::lab::hosts::{applied, done};
use crate::lab::scaling::aws;
use crate::support::cluster::{Cluster, Done, MINIMAL, PRIVATE, Spec};
use crate::support::lab::Lab;
use crate::support::machine::{Machine, machine, machines};

const OPERATOR: &str = "2001:db8::10";
const OFFICE: &str = r#"["203.0.113.0/24", "2001:db8::/48"]"#;
const PORTS: &str = "22 80 2379 2380 6443 10250 10257 30000 32767";

/// Pods reach each other through the security groups, and each `access` list opens its own ports alone.
pub fn in_public_subnets(lab: &Lab) {
    let cluster = Cluster::real(lab, "both", false);
    let spec = cluster.spec(MINIMAL).set("[network]", "cni", "'flannel'\nipv6 = {}");
    let spec = spec.api_access(&["0.0.0.0/0"]).set("[ssh]", "access", r#"["0.0.0.0/0"]"#);
    applied(&cluster, "create", &spec, &[]);
    cluster.ok(&["validate", "--wait", "5m", "--network"]).says(&["Pods reach each other", "24 paths"]);
    let [plane, worker] = ["control-plane-us-east-1a-1", "nodes-us-east-1a-1"].map(|slot| machine(lab, slot));
    let scan_both = || [&plane, &worker].map(|machine| scan_from_outside(lab, machine));
    assert_eq!(scan_both(), ["", ""]);
    assert_eq!(worker.sh(&write_scan(lab, &plane)).trim(), "80 6443 10250 10257 30000 32767");

    for (edited, open) in [
        (spec.set("[api]", "access", OFFICE), ["6443", ""]),
        (spec.set("[ssh]", "access", OFFICE), ["22", "22"]),
        (Spec(format!("{}[node_ports]\naccess = {OFFICE}\n", spec.0)), ["", "30000 32767"]),
        (spec.api_access(&["0.0.0.0/0", "2001:db8:1::/48"]), ["", ""]),
    ] {
        applied(&cluster, "update", &edited, &[]);
        assert_eq!(scan_both(), open);
    }
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["0 remain"]);
}

/// Whatever the lists allow, only the bastion answers. Machines still reach the outside.
pub fn in_private_subnets(lab: &Lab) {
    let cluster = Cluster::new(lab, "private", false);
    let spec = cluster.spec(PRIVATE).count("control-plane", 1).count("nodes", 1).set("schema", "prevent_destroy", "false");
    let spec = spec.set("[aws]", "zones", r#"["us-east-1a"]"#).set("[network]", "cni", "'flannel'\nipv6 = {}");
    let spec = spec.set("[api]", "access", OFFICE).set("[ssh]", "access", OFFICE);
    applied(&cluster, "create", &Spec(format!("{}[node_ports]\naccess = {OFFICE}\n", spec.0)), &[]);
    let all = machines(lab);
    assert_eq!(all.len(), 3);
    for machine in &all {
        let open = if machine.slot.starts_with("bastion") { "22" } else { "" };
        assert_eq!(scan_from_outside(lab, machine), open, "{}", machine.slot);
        machine.sh(&format!("ping -c 1 -W 5 {OPERATOR}"));
    }
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]).says(&["0 remain"]);
}

pub fn find_ipv6_address(lab: &Lab, machine: &Machine) -> String {
    let query = "--query=Reservations[].Instances[].NetworkInterfaces[].Ipv6Addresses[].Ipv6Address";
    aws(lab, &["ec2", "describe-instances", "--instance-ids", &machine.instance, query])
}

/// A script that prints the ports whose packets arrive. A closed port refuses the connection, and a dropped packet times out.
fn write_scan(lab: &Lab, target: &Machine) -> String {
    let address = find_ipv6_address(lab, target);
    let connect = format!("timeout 4 bash -c \"exec 3<>/dev/tcp/{address}/$port\" 2>/dev/null");
    format!("for port in {PORTS}; do ({connect}; [ $? = 124 ] || echo $port) & done | sort -n | xargs")
}

fn scan_from_outside(lab: &Lab, target: &Machine) -> String {
    Done::of(lab.exec(&["sh", "-c", &write_scan(lab, target)])).expect(0).out.trim().to_owned()
}
