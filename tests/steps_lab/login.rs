//! The steps that `login.sh` runs, for a spec that changes.

use std::fs;
use std::path::Path;

use kubewright::cluster::{Cluster, Federation, Scaling};
use kubewright::pki::Pki;
use kubewright::recipe::{Machine, script_of};
use kubewright::task::NodeTask;
use libtest_mimic::Failed;
use serde_json::{Value, json};

use crate::support::fleet::{fleet, machine};

fn write_step(file: &Path, model: &Value, task: NodeTask, step: &str) -> Result<(), Failed> {
    let federation = Federation {
        own_roles: Default::default(),
        issuer: "https://127.0.0.1/sts".into(),
        role: "arn:aws:iam::1:role/kubewright/node".into(),
        vpc: Some("vpc-1".into()),
    };
    let plane = Machine { federation: Some(federation), ..machine("a", "control-plane", "i-1", "10.20.0.4") };
    let fleet = fleet(&serde_json::from_value(model.clone())?, &Pki::generate(jiff::Timestamp::now())?, &[plane], &[]);
    Ok(fs::write(file, script_of(task, &fleet, "a", step)? + "\nmain\n")?)
}

pub fn write_steps(directory: &Path, cluster: &Cluster) -> Result<(), Failed> {
    let build_provider = |name: &str, prefix: &str| {
        json!({
            "issuer": format!("https://127.0.0.1/{name}"), "client_id": "kubernetes", "required_claims": {"hd": "example"},
            "username_claim": "email", "username_prefix": prefix, "groups_claim": "groups", "groups_prefix": prefix,
        })
    };
    let mut model = json!(cluster);
    model["name"] = json!("test");
    model.as_object_mut().unwrap().remove("iam");
    model["components"]["api_server"]["extra_args"] =
        json!({"oidc-issuer-url": "https://127.0.0.1/flags", "oidc-client-id": "kubernetes"});
    model["login"] = json!({
        "iam": {"arn:aws:iam::1:user/alice": ["developers"], "arn:aws:iam::1:role/ops": ["a\"\\ü", "ops"]},
        "oidc": [build_provider("id", "oidc:"), build_provider("bare", "")],
        "bindings": [
            {"subject": {"kind": "Group", "name": "developers"}, "cluster_role": "cluster-admin", "namespaces": ["shop"]},
            {"subject": {"kind": "Group", "name": "oidc:admins"}, "cluster_role": "cluster-admin", "namespaces": []},
        ],
    });
    write_step(&directory.join("first"), &model, NodeTask::Configure, "authentication")?;
    write_step(&directory.join("bindings"), &model, NodeTask::Addons, "add-ons")?;
    model["groups"][1]["scaling"] = json!(Scaling::default());
    model["login"]["iam"].as_object_mut().unwrap().remove("arn:aws:iam::1:user/alice");
    model["login"]["oidc"][0]["denied_users"] = json!(["Bob@example.com"]);
    model["login"]["bindings"].as_array_mut().unwrap().pop();
    write_step(&directory.join("fewer-people"), &model, NodeTask::Login, "login")?;
    write_step(&directory.join("fewer-bindings"), &model, NodeTask::Addons, "add-ons")?;
    model["login"]["oidc"][1] = build_provider("down", "");
    write_step(&directory.join("issuer-down"), &model, NodeTask::Login, "login")
}
