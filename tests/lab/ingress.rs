//! The AWS Load Balancer Controller and external-dns on real Kubernetes.

use std::time::Duration;

use serde_json::json;

use crate::lab::account::account;
use crate::lab::hosts::applied;
use crate::lab::live::LONG;
use crate::lab::pod_roles::{buckets, remove_buckets};
use crate::support::cluster::{Cluster, Done, MINIMAL, Spec};
use crate::support::lab::{Lab, until};

const FEATURES: &str = r#"
[features]
load_balancer_controller = true
external_dns = ["apps.k8s.example.com"]
args.external-dns = { interval = "10s", events = "false" }
resources.external-dns.limits.memory = "500Mi"
"#;

pub fn with_pod_roles(lab: &Lab) {
    assert!(lab.command(&["bundle", "--kubernetes", &lab.kubernetes(), "--ingress"]).status().unwrap().success());
    plant_foreign_records(lab);
    let before = account(lab);
    buckets(lab);
    let cluster = Cluster::real(lab, "ingress", false);
    let spec = cluster.spec(MINIMAL).bundle(&lab.folder.join(format!("bundle-ingress-{}", lab.kubernetes())));
    let spec = spec.set("[aws]", "zones", r#"["us-east-1a", "us-east-1b"]"#);
    let plain = Spec(format!("{}\n[iam]\nissuer = \"s3://example-issuers/ingress\"\n", spec.0));
    applied(&cluster, "create", &Spec(plain.0.clone() + FEATURES), &[]);
    assert_eq!(query(lab, "iam list-instance-profiles", "InstanceProfiles"), "", "the controllers have only their tokens");
    cluster.kubeconfig();
    assert_ingress_is_served(&cluster);
    cluster.ok(&["update", &cluster.name]).says(&["No changes"]);

    let removal = cluster.run_within(&["update", "-f", &cluster.write("plain.toml", &plain), "--yes"], LONG);
    removal.says(&["still in use", "ingress default/web"]);

    cluster.run_within(&["delete", "cluster", &cluster.name, "--yes"], LONG).expect(0).says(&["of external-dns", "0 remain"]);
    remove_buckets(lab);
    account(lab).assert_same_as(&before);
}

fn query(lab: &Lab, command: &str, query: &str) -> String {
    let words: Vec<&str> = ["aws"].into_iter().chain(command.split(' ')).chain(["--output=text", "--query", query]).collect();
    Done::of(lab.exec(&words)).expect(0).out.trim().to_owned()
}

fn find_zone(lab: &Lab) -> String {
    query(lab, "route53 list-hosted-zones", "HostedZones[0].Id")
}

/// A name that the Ingress asks for too, and another cluster's share of a weighted name.
pub fn plant_foreign_records(lab: &Lab) {
    let owner = "\"heritage=external-dns,external-dns/owner=blue\"";
    let records =
        [("taken", "A", "192.0.2.1"), ("weighted", "CNAME", "blue.example.com"), ("external-dns-cname.weighted", "TXT", owner)];
    let changes = records.map(|(label, kind, value)| {
        let name = format!("{label}.apps.k8s.example.com");
        let mut set = json!({"Name": name, "Type": kind, "TTL": 300, "ResourceRecords": [{"Value": value}]});
        if label.ends_with("weighted") {
            (set["SetIdentifier"], set["Weight"]) = (json!("blue"), json!(90));
        }
        json!({"Action": "CREATE", "ResourceRecordSet": set})
    });
    let (zone, batch) = (find_zone(lab), json!({"Changes": changes}));
    query(lab, &format!("route53 change-resource-record-sets --hosted-zone-id={zone} --change-batch={batch}"), "ChangeInfo");
}

pub fn assert_ingress_is_served(cluster: &Cluster<'_>) {
    let lab = cluster.lab;
    cluster.kubectl(&["apply", "-f", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/ingress.yaml")]);
    let fetch = ["curl", "--fail", "--silent", "--max-time", "3", "http://web.apps.k8s.example.com/"];
    until("the Ingress answers under its name", Duration::from_secs(300), || lab.exec(&fetch).status.success());
    let records =
        query(lab, &format!("route53 list-resource-record-sets --hosted-zone-id={}", find_zone(lab)), "ResourceRecordSets");
    for expected in ["external-dns-wildcard.all.apps", "green.example.com", "blue.example.com", "192.0.2.1"] {
        assert!(records.contains(expected), "{expected}: {records}");
    }
    assert!(!records.contains("outside"), "{records}");
}
