//! `ssh.proxy_command` in front of a real sshd.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use kubewright::bootstrap::ssh::{Client, Connection, Known, SshError, Target};
use kubewright::bootstrap::{NodeReader, Nodes, SshNodes};
use kubewright::clock::{Clock, RandomIds, SystemClock};
use kubewright::cluster::{Packages, ProxyCommand};
use kubewright::pki::Pki;
use kubewright::recipe::Machine;
use kubewright::task::NodeTask;
use serde_json::json;

use crate::bootstrap::nodes::{Console, Hurried};
use crate::bootstrap::sshd::{Sshd, keygen, limits, public, user};
use crate::support::fleet::{cluster, fleet, machine};

fn is_running(pid: &str) -> bool {
    let state = Command::new("ps").args(["-o", "stat=", "-p", pid]).output().unwrap().stdout;
    state.trim_ascii().first().is_some_and(|state| *state != b'Z')
}

#[tokio::test]
async fn an_allowed_command_carries_pinned_connections_and_leaves_no_process() {
    let directory = tempfile::tempdir().unwrap();
    let [script, pids, known_hosts] = ["proxy.sh", "pids", "known_hosts"].map(|name| directory.path().join(name));
    std::fs::write(&script, include_str!("proxy.sh")).unwrap();
    let key = keygen(directory.path(), "id", "ed25519", "");
    let sshd = Sshd::start(&["ed25519"], &[public(&key)], "");
    let command = format!("bash {} {} {{instance_id}} {{port}}", script.display(), pids.display());
    let mut spec = cluster(&public(&key), &key, Path::new("/nonexistent"));
    (spec.ssh.port, spec.ssh.proxy_command) = (sshd.port, Some(ProxyCommand(command.clone())));
    spec.groups.iter_mut().for_each(|group| group.ssh_user = Some(user()));
    let pki = Pki::generate(jiff::Timestamp::now()).unwrap();
    let allow =
        |text: &str| SshNodes::new(Arc::new(Console(None)), Arc::new(SystemClock), Arc::new(RandomIds)).with_allowed_proxy(text);
    let find_target = async |allowed: &str, instance: &str| {
        // sshd does not listen at this address.
        let machine = Machine { host_keys: vec![sshd.host_key("ed25519")], ..machine("a", "nodes", instance, "127.0.0.9") };
        allow(allowed).login_to("a", fleet(&spec, &pki, &[machine], &[])).await
    };

    assert!(allow("").barred(&spec.ssh).await.unwrap().cause.contains("KUBEWRIGHT_ALLOW_PROXY_COMMAND"));
    assert!(find_target("bash", "i-0a").await.unwrap_err().contains("not allowed"));
    assert!(find_target(&command, "--help").await.unwrap_err().contains("not a valid {instance_id}"));
    assert!(!pids.exists());

    let target = find_target(&command, "i-0a").await.unwrap();
    let connection = Connection::open(target.clone(), limits()).await.unwrap();
    let other_key = Target { known: Known::Keys(vec![public(&key)]), ..target.clone() };
    assert!(matches!(Connection::open(other_key, limits()).await, Err(SshError::HostKey { .. })));
    let error = Connection::open(find_target(&command, "i-0b").await.unwrap(), limits()).await.err().unwrap();
    let text = error.to_string();
    assert!(error.is_retryable() && text.contains("TargetNotConnected: i-0b") && !text.contains('\x1b'), "{text}");
    assert!(text.contains("30 minutes"), "{text}");

    let started = std::fs::read_to_string(&pids).unwrap();
    let is_any_running = || started.split_whitespace().any(is_running);
    assert!(is_any_running());
    drop(connection);
    let terminated = async {
        while is_any_running() {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), terminated).await.unwrap();

    // `ssh`, `logs` and `proxy` use OpenSSH's client, which runs the command itself.
    let mut target = target;
    target.fallback.proxy.push("no-child".into());
    let client = Client::new(&target, &known_hosts, &["-oBatchMode=yes".into()]).unwrap();
    std::fs::write(&known_hosts, &client.known_hosts).unwrap();
    let output = Command::new("ssh").args(&client.arguments).arg("echo hello").output().unwrap();
    assert_eq!(output.stdout, b"hello\n", "{output:?}");
}

#[tokio::test]
async fn a_sleeping_ssm_agent_is_awaited_longer_than_a_boot() {
    let directory = tempfile::tempdir().unwrap();
    let key = keygen(directory.path(), "id", "ed25519", "");
    let script = directory.path().join("proxy.sh");
    let command = format!("sh {} {{instance_id}}", script.display());
    let mut spec = cluster(&public(&key), &key, Path::new("/nonexistent"));
    spec.packages = Packages::Apt { mirror: None, signing_key: None, key_text: None };
    spec.ssh.proxy_command = Some(ProxyCommand(command.clone()));
    let pki = Pki::generate(jiff::Timestamp::now()).unwrap();
    for (answer, minutes) in [("TargetNotConnected", 35), ("Connection refused", 10)] {
        std::fs::write(&script, format!("echo {answer} >&2; exit 254")).unwrap();
        let clock = Hurried::new();
        let begun = clock.now();
        let nodes = SshNodes::new(Arc::new(Console(None)), clock.clone(), Arc::new(RandomIds)).with_allowed_proxy(&command);
        let machine = Machine { host_keys: vec![public(&key)], ..machine("a", "nodes", "i-0a", "127.0.0.9") };
        let error = nodes.run(NodeTask::Prepare, "a", fleet(&spec, &pki, &[machine], &[]), Arc::new(|_| ())).await.unwrap_err();
        assert_eq!(clock.now().duration_since(begun).as_mins(), minutes, "{error:?}");
    }
}

#[tokio::test]
async fn a_host_of_the_state_brings_no_shell_syntax_to_a_proxy_command() {
    let directory = tempfile::tempdir().unwrap();
    let key = keygen(directory.path(), "id", "ed25519", "");
    let spec = cluster(&public(&key), &key, Path::new("/nonexistent"));
    let pki = Pki::generate(jiff::Timestamp::now()).unwrap();
    let server = |user: &str, address: &str| json!({"user": user, "address": address, "port": 22, "host_keys": []});
    let plain = server("admin", "127.0.0.9");
    let wrong = ["a b", "a;id", "$(id)", "`id`", "-oa", "a\nb"].map(|text| [server(text, "127.0.0.9"), server("admin", text)]);
    let pairs = wrong.as_flattened().iter().flat_map(|wrong| [(wrong, &plain), (&plain, wrong)]);
    for (ssh, bastion) in pairs.chain([(&plain, &plain)]) {
        let host = serde_json::from_value(json!({"name": "a", "ssh": ssh, "bastion": bastion, "labels": {}})).unwrap();
        let machine = Machine { host: Some(host), ..machine("a", "nodes", "a", "127.0.0.9") };
        let nodes = SshNodes::new(Arc::new(Console(None)), Hurried::new(), Arc::new(RandomIds));
        let refusal = nodes.login_to("a", fleet(&spec, &pki, &[machine], &[])).await.err().unwrap_or_default();
        assert_eq!(refusal.contains("no spec can have"), ssh != bastion, "{ssh} through {bastion}: {refusal}");
    }
}

#[test]
fn a_command_names_the_machine_and_needs_no_shell() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/ssh.md")).unwrap();
    for text in [ProxyCommand::SESSION_MANAGER, ProxyCommand::INSTANCE_CONNECT] {
        assert!(ProxyCommand::is_valid(text) && page.contains(text), "{text}");
    }
    for text in
        ["", "nc", "{address}", "nc {address} %p", "nc {address} {prot}", "nc '{address}'", "A=b nc {address}", "nc {address}|a"]
    {
        assert!(!ProxyCommand::is_valid(text), "{text}");
    }
}
