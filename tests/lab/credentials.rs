//! Where the built program finds credentials and CAs, and what it advises without them.

use std::fs;

use serde_json::json;

use crate::support::cluster::{Cluster, Done, Spec};
use crate::support::lab::Lab;

const PROGRAM: &str = env!("CARGO_BIN_EXE_kubewright");
const PLAN: [&str; 6] = [PROGRAM, "create", "cluster", "dev", "--zones=us-east-1a", "--admin-access=203.0.113.0/24"];

/// A dry run that connects to the state's bucket, the account and the price list.
fn plan_with_profile(cluster: &Cluster<'_>, setting: &str) -> Done {
    let config = cluster.write("config", &Spec(format!("[profile work]\nregion = us-east-1\n{setting}\n")));
    let (config, home) = (format!("AWS_CONFIG_FILE={config}"), format!("HOME={}", cluster.path("")));
    let env = ["env", "-u", "AWS_ACCESS_KEY_ID", "-u", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE=work", &config, &home];
    Done::of(cluster.lab.exec(&[&env[..], &PLAN, &["--state", &cluster.state]].concat()))
}

pub fn process_runs_once(lab: &Lab) {
    let cluster = Cluster::new(lab, "process", true);
    let keys = json!({"Version": 1, "AccessKeyId": "lab", "SecretAccessKey": "lab"});
    let script = cluster.write("process", &Spec(format!("echo ran >>\"$0.log\"; echo '{keys}'")));
    plan_with_profile(&cluster, &format!("credential_process = sh {script}")).expect(0);
    assert_eq!(fs::read_to_string(cluster.path("process.log")).expect("a log"), "ran\n");
}

/// The file has the format that `aws-config` documents in `src/login/cache.rs`.
pub fn login_session(lab: &Lab) {
    const SESSION: &str = "arn:aws:iam::123456789012:user/alice";
    let cluster = Cluster::new(lab, "login", true);
    let setting = format!("login_session = {SESSION}");
    plan_with_profile(&cluster, &setting).expect(1).says(&["aws login --profile work"]);
    let keys = json!({
        "accessKeyId": "lab", "secretAccessKey": "lab", "sessionToken": "lab", "accountId": "123456789012",
        "expiresAt": "2999-01-01T00:00:00Z",
    });
    let token = json!({"accessToken": keys, "refreshToken": "lab", "clientId": "lab", "dpopKey": "lab"});
    fs::create_dir_all(cluster.path(".aws/login/cache")).expect("a directory");
    cluster.write(&format!(".aws/login/cache/{}.json", kubewright::digest::sha256(SESSION)), &Spec(token.to_string()));
    plan_with_profile(&cluster, &setting).expect(0);
}

pub fn untrusted_ca(lab: &Lab) {
    let cluster = Cluster::new(lab, "untrusted", true);
    let server = rcgen::generate_simple_self_signed(["127.0.0.1".into()]).expect("a certificate");
    let pem = cluster.write("server.pem", &Spec(server.cert.pem() + &server.signing_key.serialize_pem()));
    let run =
        |words: &[&str]| Done::of(lab.exec(&[&["python3", "-c", include_str!("untrusted.py"), &pem, "env"], words].concat()));
    let list = [PROGRAM, "get", "clusters", "--state", &cluster.state];
    for words in [&list[..], &PLAN] {
        let done = run(words).expect(1);
        assert!(done.err.contains("AWS_CA_BUNDLE") && !done.err.contains("happened"), "{done:?}");
    }
    run(&[&[format!("AWS_CA_BUNDLE={pem}").as_str()], &list[..]].concat()).expect(0);
}
