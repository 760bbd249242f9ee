//! `clusters/restricted.toml` against the emulator, under its exported policies and a company's denials. Its machines are stand-ins.

use std::fs;

use serde_json::{Value, json};

use crate::lab::defaults::{deploy_stack, type_line};
use crate::lab::scaling::aws;
use crate::support::cluster::Cluster;
use crate::support::lab::Lab;

pub fn under_its_rules(lab: &Lab) {
    let call = |line: &str| aws(lab, &Vec::from_iter(line.split(' ')));
    let tag = |kind: &str, key: &str, value: &str| {
        format!("--tag-specifications ResourceType={kind},Tags=[{{Key={key},Value={value}}}]")
    };
    let vpc = call(&format!("ec2 create-vpc --cidr-block 10.50.0.0/16 {} --query Vpc.VpcId", tag("vpc", "Name", "shared")));
    call(&format!("ec2 modify-vpc-attribute --vpc-id {vpc} --enable-dns-hostnames"));
    for (number, zone) in ["a", "b"].iter().enumerate() {
        let place = format!("--vpc-id {vpc} --cidr-block 10.50.{number}.0/24 --availability-zone us-east-1{zone}");
        call(&format!("ec2 create-subnet {place} {}", tag("subnet", "tier", "private")));
    }
    let list = call(
        "ec2 create-managed-prefix-list --prefix-list-name office --max-entries 5 --address-family IPv4 --query PrefixList.PrefixListId",
    );
    call("s3 mb s3://example-issuers");
    lab.ask(&["limits", "--block-public-access", "block-ingress"]);

    let mut cluster = Cluster::new(lab, "restricted", false);
    fs::write(cluster.path("spec.toml"), include_str!("../../clusters/restricted.toml").replace("pl-0123456789abcdef0", &list))
        .unwrap();
    let exported = type_line(&cluster, "kubewright export iam-policy -f spec.toml --user alice", &[]).expect(0).out;
    let mut stack: Value = serde_json::from_str(&exported).unwrap();
    let rules = json!({"Version": "2012-10-17", "Statement": [
        {"Effect": "Deny", "Action": "iam:CreateRole", "NotResource": "arn:aws:iam::*:role/platform/*"},
        {"Effect": "Deny", "Action": "ec2:RunInstances", "Resource": "arn:aws:ec2:*:*:instance/*", "Condition": {"Null": {"aws:RequestTag/CostCentre": "true"}}},
    ]});
    stack["Resources"]["rules"] = json!({"Type": "AWS::IAM::ManagedPolicy",
        "Properties": {"ManagedPolicyName": "platform-boundary", "Users": ["alice"], "PolicyDocument": rules}});
    fs::write(cluster.path("iam.json"), stack.to_string()).unwrap();
    deploy_stack(&mut cluster);

    let run = |line: &str| type_line(&cluster, &format!("env KUBEWRIGHT_STAND_IN_MACHINES=1 kubewright {line}"), &[]);
    run("create cluster -f spec.toml --unset tags --yes").says(&["ec2:RunInstances", "ExplicitlyDenied"]);
    assert_eq!(call("elbv2 describe-load-balancers --query length(LoadBalancers)"), "0");
    // Stand-in machines answer no health check.
    run("create cluster -f spec.toml --unset api.load_balancer --yes").expect(0).says(&["3 of 3 nodes joined"]);
    run("update -f spec.toml --unset api.load_balancer --detailed-exitcode").expect(0);
    run(&format!("delete cluster {} --yes", cluster.name)).expect(0).says(&["0 remain"]);
    call("s3 rb s3://example-issuers");
}
