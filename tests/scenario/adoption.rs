//! `adopt`, the first update, and `unmanage`.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kubewright::inspect::Query;
use kubewright::store::memory::Fault;
use kubewright::task::NodeTask;

use crate::support::racks::rack;
use crate::support::sweep::sample;
use crate::support::world::{NAME, World};

const KEYS: &str = "network = { cni = 'none', pods = '10.244.0.0/16', services = '10.96.0.0/12' }\n\
                    hardening = { pod_security = false, deny_external_ips = false, verify_kubelets = false }";

fn spec(planes: &[u8], nodes: &[u8]) -> String {
    rack(KEYS, &[], planes, nodes).replace("1.34.2", "1.34.3")
}

/// A plain cluster, and the command that adopts it.
fn install() -> (World, String) {
    let world = World::new();
    world.nodes.inner.install_kubeadm(&[("h1", "10.1.0.1")], &[("h4", "10.1.0.4"), ("h5", "10.1.0.5")]);
    let command = format!("adopt -f {}", world.spec(&spec(&[1], &[4, 5])));
    (world, command)
}

async fn apply(world: &World, line: &str) {
    let _ = world.enter(&format!("{line} --yes")).await.expect(0);
}

fn differ(world: &World, component: &str, has: &str, gets: &str) {
    let answer = format!("has {component} {}\ngets {component} {}\n", STANDARD.encode(has), STANDARD.encode(gets));
    world.nodes.inner.answer(Query::Differences, "planes.h1", Ok(&answer));
}

fn api_server(flag: &str, more: &str) -> String {
    format!("spec:\n  containers:\n  - name: kube-apiserver\n    command: [kube-apiserver, '{flag}']\n    {more}\n")
}

fn tasks_since(world: &World, start: usize) -> Vec<NodeTask> {
    world.nodes.inner.tasks().into_iter().skip(start).map(|(task, _)| task).collect()
}

#[tokio::test(start_paused = true)]
async fn an_adopted_cluster_is_an_ordinary_one_after_its_first_update() {
    let (world, adopt) = install();
    differ(&world, "kube-apiserver", &api_server("--v=4", "env: [{name: KEY, value: hunter2}]"), &api_server("--v=2", ""));
    let changes = ["~ kube-apiserver.--v: 4 -> 2", "- kube-apiserver.env.KEY"];
    let _ = world.enter(&adopt).await.expect(0).says(&changes).silent_about("hunter2");
    assert!(world.dump().await.is_empty() && world.nodes.calls() == 0);

    apply(&world, &adopt).await;
    assert_eq!(tasks_since(&world, 0), [NodeTask::Adopt; 3]);
    let _ = world.enter("etcd list -o json").await.expect(0).says(&["adopted"]);
    let _ = world.enter(&format!("delete cluster {NAME} --yes")).await.says(&["is protected"]);
    for early in ["upgrade --to 1.34.9", "rolling-update", "certs rotate ca", "certs rotate encryption-key"] {
        let _ = world.enter(early).await.expect(5).says(&["its first update is not finished"]);
    }

    for node in ["h1", "h4", "h5"] {
        world.nodes.inner.patch_node(node, serde_json::json!({"metadata": {"labels": null}}));
    }
    let _ = world.enter("update --yes").await.expect(0).says(&changes).silent_about("NotReady");
    world.nodes.inner.forget_answers();
    let tasks = tasks_since(&world, 3);
    assert_eq!(tasks[..3], [NodeTask::Migrate; 3]);
    assert!(tasks[3..].iter().all(|task| [NodeTask::Configure, NodeTask::Label, NodeTask::Maintain].contains(task)), "{tasks:?}");
    for command in [
        "update --detailed-exitcode",
        "validate",
        "export kubeconfig",
        "certs rotate encryption-key --yes",
        "etcd restore latest --yes",
        &format!("update -f {} --yes", world.spec(&spec(&[1, 2, 3], &[4]))),
        "upgrade --to 1.34.9 --yes",
        "certs rotate ca --yes",
        &format!("delete cluster {NAME} --yes"),
    ] {
        let _ = world.enter(command).await.expect(0);
    }
    assert!(world.nodes.inner.claimed().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_spec_that_contradicts_the_cluster_changes_nothing() {
    let issuers = ["a", "b"].map(|name| api_server(&format!("--service-account-issuer={name}"), ""));
    let probes = ["httpHeaders: [{name: Authorization, value: a}]", ""]
        .map(|more| api_server("--v=1", &format!("livenessProbe: {{httpGet: {{{more}}}}}")));
    for (component, has, gets, why) in [
        ("kube-apiserver", probes[0].as_str(), probes[1].as_str(), "would lose its token"),
        ("kube-apiserver", issuers[0].as_str(), issuers[1].as_str(), "tokens would be rejected"),
        ("certificate", "kubernetes\nold.example.com", "kubernetes", "api.sans"),
        ("containerd", "root = '/data'", "root = '/var/lib/containerd'", "would lose its containers"),
        ("kubelet", "cpuManagerPolicy: static", "maxPods: 110", "would not start"),
        ("kubelet-command", "kubelet\n--root-dir\n/data", "kubelet", "would not start"),
        ("etcd", "", "", "cannot be compared"),
    ] {
        let (world, adopt) = install();
        differ(&world, component, has, gets);
        let _ = world.enter(&format!("{adopt} --yes")).await.expect(5).says(&[why]);
        assert!(world.dump().await.is_empty() && world.nodes.calls() == 0);
    }
    let (world, _) = install();
    let _ = world.enter(&format!("adopt -f {} --yes", world.spec(&spec(&[1], &[4])))).await.expect(5).says(&["h5"]);
}

/// Kills the command before and after each write to the store and each task, repeats it, and compares with a run that was not killed.
async fn sweep(calm: &World, line: &str) {
    let (base, stored) = (calm.fork(), calm.dump().await);
    let (writes, calls) = (calm.memory().writes(), calm.nodes.calls());
    apply(calm, line).await;
    let writes = (1..=calm.memory().writes() - writes).map(|write| (Some(write), None));
    let points = writes.chain((0..calm.nodes.calls() - calls).map(|call| (None, Some(call))));
    for ((write, call), done) in sample(points.flat_map(|point| [(point, false), (point, true)])) {
        let world = base.fork();
        world.restore(&stored).await;
        *world.nodes.hang.lock().unwrap() = call.map(|call| (call, done));
        if let Some(write) = write {
            world.memory().fault(world.memory().writes() + write, Fault::Hang { done });
        }
        let point = format!("{line}: write {write:?}, call {call:?}, done {done}");
        assert!(tokio::time::timeout(Duration::from_secs(5), apply(&world, line)).await.is_err(), "{point}");
        let _ = world.enter(&format!("lock break {NAME} --yes")).await;
        if world.state_if_any().is_some_and(|state| state.handover.is_some()) {
            let _ = world.enter("update --yes").await.expect(5).says(&["is not finished"]);
        }
        let again = world.enter(&format!("{line} --yes")).await;
        assert_eq!(summarize(&world).await, summarize(calm).await, "{point}\n{again}");
    }
}

async fn summarize(world: &World) -> String {
    let has_keys = world.dump().await.keys().any(|key| key.contains("/secrets/"));
    let has_snapshot = world.enter("etcd list -o json").await.out.contains("adopted");
    let state = world.state_if_any().map(|state| (state.is_migrating(), state.handover, state.hosts));
    let plan = world.enter("update --detailed-exitcode").await.code;
    format!("{has_keys} {has_snapshot} {state:?} {plan} {:?}", world.nodes.inner.claimed())
}

#[tokio::test(start_paused = true)]
async fn each_command_continues_after_a_kill_at_any_point() {
    let (world, adopt) = install();
    for line in [&adopt, "update", "update --set hardening.verify_kubelets=true", &format!("unmanage {NAME}")] {
        sweep(&world, line).await;
    }
    assert!(world.state_if_any().is_none() && world.nodes.inner.claimed().is_empty());
    apply(&world, &adopt).await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_store_is_recovered_before_and_after_the_first_update() {
    let (world, adopt) = install();
    for (line, is_migrating) in [(adopt.as_str(), true), ("update", false)] {
        apply(&world, line).await;
        let lost = world.fork();
        apply(&lost, &adopt.replacen("adopt", "recover", 1)).await;
        assert_eq!(lost.state().is_migrating(), is_migrating);
        apply(&lost, "update").await;
        assert!(!tasks_since(&lost, 0).into_iter().any(NodeTask::joins));
    }
}

#[tokio::test(start_paused = true)]
async fn hardening_waits_for_kubelets_and_for_privileged_pods() {
    let world = World::of(&spec(&[1], &[4])).await;
    let start = world.nodes.inner.tasks().len();
    apply(&world, "update --set hardening.verify_kubelets=true").await;
    assert_eq!(tasks_since(&world, start), [[NodeTask::SignKubelet; 2], [NodeTask::Configure; 2]].concat());
    let _ = world.enter("update --detailed-exitcode").await.expect(0);

    world.nodes.inner.answer(Query::Admitted, "planes.h1", Ok("namespace storage\n"));
    let service = serde_json::json!({"metadata": {"namespace": "shop", "name": "web"}, "spec": {"externalIPs": ["192.0.2.1"]}});
    world.nodes.inner.show("services", [service]);
    let _ = world.enter("update --set hardening.pod_security=true --yes").await.expect(5).says(&["label namespace storage"]);
    let _ = world.enter("update --set hardening.deny_external_ips=true").await.expect(0).says(&["shop/web"]);
}

#[tokio::test(start_paused = true)]
async fn a_created_cluster_is_left_running_and_a_dead_host_needs_consent() {
    let (world, unmanage) = (World::of(&rack("", &[], &[1], &[4])).await, format!("unmanage {NAME}"));
    let (stored, start) = (world.dump().await, world.nodes.inner.tasks().len());
    let _ = world.enter(&unmanage).await.expect(0).says(&["serving certificates"]);
    world.nodes.inner.silence("h4");
    let _ = world.enter(&format!("{unmanage} --yes")).await.expect(5).says(&["--abandon"]);
    assert!(world.dump().await == stored);
    apply(&world, &format!("{unmanage} --abandon")).await;
    assert_eq!(tasks_since(&world, start), [NodeTask::Unmanage]);
}

#[tokio::test(start_paused = true)]
async fn the_first_update_may_add_hosts_and_settings_and_needs_every_host() {
    let (world, adopt) = install();
    apply(&world, &adopt).await;
    let _ = world.enter(&format!("update -f {}", world.spec(&spec(&[1], &[4])))).await.expect(5).says(&["cannot leave"]);
    world.nodes.inner.silence("h5");
    let _ = world.enter("update").await.expect(5).says(&["needs every host"]);
    let grown = spec(&[1, 2, 3], &[4, 6]) + "[etcd.extra_args]\nheartbeat-interval = '200'\n";
    apply(&world, &format!("update -f {}", world.spec(&grown))).await;
    let _ = world.enter("update --detailed-exitcode").await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn validate_names_the_step_at_which_a_new_service_fails() {
    let (world, adopt) = install();
    apply(&world, &adopt).await;
    apply(&world, "update").await;
    world.nodes.inner.answer(Query::Vitals, "planes.h1", Ok("dns 10.96.0.10 75 87 133 0 0 1 0 1\n"));
    for (answer, works, words) in [
        ("dns 10.96.0.10 75 87 133 3 0 1 0 0\nlookup failed other", false, "the DNS lookup fails: NXDOMAIN"),
        ("connection failed no answer", false, "the connection fails: no answer"),
        ("tls failed x509", false, "the TLS handshake fails: x509"),
        ("create failed exceeded quota", true, "it is unknown whether a new Service answers: exceeded quota"),
    ] {
        world.nodes.inner.answer_new_service(answer);
        assert_eq!(world.enter("validate").await.says(&[words]).code == 0, works);
    }
}

#[tokio::test(start_paused = true)]
async fn what_a_unit_or_an_object_loses_is_named() {
    let object = |more: &str| format!("kind: ConfigMap\nmetadata: {{name: kubelet-config, {more}");
    for (component, has, gets, named, quiet) in [
        (
            "kubelet.service",
            "ExecStartPre=/bin/a \\\n b\nExecStart=x",
            "ExecStart=y",
            "- kubelet.service.ExecStartPre: /bin/a",
            "ExecStart:",
        ),
        (
            "kubelet.service",
            "Environment=\"A=x B=y\" C=hunter2",
            "Variable=A=x B=y",
            "- kubelet.service.Environment.C",
            "hunter2",
        ),
        ("kubelet.service", "Variable=P=x", "UnsetEnvironment=P\nVariable=P=x", "- kubelet.service.Environment.P", "Unset"),
        ("containerd.service", "LimitNOFILE=9\n#A=1", "LimitNOFILE=9\nLimitNOFILE=5", "LimitNOFILE: 9 -> 5", "#A"),
        ("object", &object("uid: a, labels: {team: a}}"), &object("uid: b}"), "- ConfigMap/kubelet-config.labels.team", ".uid"),
        ("object", &object("uid: a}\ndata: {f: 'a: 1'}"), &object("uid: a}\ndata: {f: 'b: 1'}"), "kubelet-config.f.a: 1", "f.b"),
    ] {
        let (world, adopt) = install();
        differ(&world, component, has, gets);
        let _ = world.enter(&adopt).await.expect(0).says(&[named]).silent_about(quiet);
    }
}

#[tokio::test(start_paused = true)]
async fn what_would_stop_the_first_update_stops_the_adoption() {
    let member = |name: &str, peer: &str| {
        format!(r#"{{"ID":7,"name":"{name}","peerURLs":["{peer}"],"clientURLs":["https://10.1.0.1:2379"]}}"#)
    };
    let members = |listed: &[String]| format!("members {{\"members\":[{}]}}\n", listed.join(","));
    let own = || member("h1", "https://10.1.0.1:2380");
    let full = r#"health [{"endpoint":"https://10.1.0.1:2379","health":false,"error":"Active Alarm(s): NOSPACE"}]"#;
    let pod = r#"{"metadata": {"namespace": "a", "name": "b"}, "spec": {"nodeName": "h4", "nodeSelector": {"c": "d"}}, "status": {"phase": "Running"}}"#;
    for (query, answer, words) in [
        (Query::Objects(vec![]), pod.to_owned(), "lacks their labels: a/b"),
        (Query::Differences, "obstacle\tswap is on\tturn it off\n".into(), "host planes.h1: swap is on"),
        (Query::Etcd, members(&[member("h1", "http://localhost:2380")]), "member update 7 --peer-urls https://10.1.0.1:2380"),
        (Query::Etcd, members(&[own(), member("gone", "https://10.1.0.9:2380")]), "belongs to no control-plane node"),
        (Query::Etcd, members(&[own()]) + full, "is full"),
        (Query::Refusals, "refused kube-system kube-proxy failed calling webhook \"policy\"\n".into(), "failed calling webhook"),
    ] {
        let (world, adopt) = install();
        match query {
            Query::Objects(_) => world.nodes.inner.show("pods", [answer.parse().unwrap()]),
            query => world.nodes.inner.answer(query, "planes.h1", Ok(&answer)),
        }
        for flag in ["", " --yes"] {
            let _ = world.enter(&format!("{adopt}{flag}")).await.expect(5).says(&[words]);
        }
        assert_eq!(world.nodes.calls(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_check_without_an_answer_is_reported_as_unknown() {
    for (query, answer, subject) in [
        (Query::Etcd, Err("timed out"), "members"),
        (Query::Refusals, Err("timed out"), "admission"),
        (Query::Refusals, Ok(include_str!("../recorded/refusals-rbac.txt")), "admission"),
    ] {
        let (world, adopt) = install();
        world.nodes.inner.answer(query, "planes.h1", answer);
        let _ = world.enter(&adopt).await.expect(0).says(&[&format!("{subject} could not be"), "unknown"]);
    }
    let (world, adopt) = install();
    world.nodes.inner.hide("pods", "timed out");
    let _ = world.enter(&adopt).await.expect(0).says(&["pods could not be", "unknown", "timed out"]);
}

#[tokio::test(start_paused = true)]
async fn settings_that_a_restore_has_rolled_back_are_in_the_next_plan() {
    let (world, adopt) = install();
    apply(&world, &adopt).await;
    let snapshot = world.enter("etcd list -o json").await.expect(0).out;
    let id = snapshot.split('"').skip_while(|word| *word != "id").nth(2).unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    apply(&world, "update").await;
    world.nodes.inner.fail_at(NodeTask::Configure, "planes.h1", "settings", "kube-proxy is rolled back");
    let _ = world.enter(&format!("etcd restore {id} --yes")).await.expect(0).says(&["until the next update"]);
    let _ = world.enter("update --detailed-exitcode").await.expect(2);
    let start = world.nodes.inner.tasks().len();
    apply(&world, "update").await;
    assert_eq!(tasks_since(&world, start), [NodeTask::Configure]);
}

#[tokio::test(start_paused = true)]
async fn a_value_that_the_plan_would_question_is_named_before_the_adoption() {
    let (world, _) = install();
    let file = world.spec(&format!("api_server.extra_args.anonymous-auth = 'false'\n{}", spec(&[1], &[4, 5])));
    let _ = world.enter(&format!("adopt -f {file}")).await.expect(0).says(&["the kubelet's probes fail"]);
}
