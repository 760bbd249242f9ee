//! Values that Kubernetes would reject are refused in the plan, and valid ones are taken as they were meant.

use kubewright::cluster::KubernetesVersion;
use kubewright::cluster::policy::fields::FieldTypes;
use kubewright::digest::sha256;
use kubewright::spec::{Assignment, assign};
use serde_json::{Value, json};

use crate::support::beside::with;
use crate::support::racks::rack;
use crate::support::world::*;

const MIRRORS: &str = "{'io.containerd.grpc.v1.cri'.registry.mirrors.'docker.io'.endpoint = ['https://a.example.com']}";

async fn plan(world: &World, edits: &[&str]) -> Ran {
    let flags = edits.iter().flat_map(|edit| ["--set", *edit]);
    world.run(&Vec::from_iter(["update"].into_iter().chain(flags))).await
}

#[tokio::test(start_paused = true)]
async fn a_value_that_would_be_rejected_is_refused_and_its_correction_is_taken() {
    let world = World::of(SMALL).await;
    for (key, wrong, right, says) in [
        ("kubelet", "{maxpods = 6}", "{maxPods = 6}", "no field maxpods"),
        ("kubelet", "{'logging.format' = 'json'}", "{logging.format = 'json'}", "no field \"logging.format\""),
        ("kubelet.maxPods", "'60'", "60", "whole number"),
        ("kubelet.imageMaximumGCAge", "7d", "167h59.5m", "duration"),
        ("kubelet.evictionHard", "{memory.available = '1Gi'}", "memory.available<1Gi", "needs quotes"),
        ("kubelet.shutdownGracePeriodByPodPriority", "[{prio = 1}]", "[{priority = 1}]", "[0].prio"),
        ("instance_group.nodes.kubelet.systemReserved", "{cpu = 1}", "cpu=1", "systemReserved.cpu"),
        ("kube_proxy.ipvs", "{strictArp = true}", "{strictARP = true}", "ipvs.strictArp"),
        ("api_server.extra_args.enable-admission-plugins", "Priority,PodSecurityPolicy", "Priority", "plugin PodSecurityPolicy"),
        ("api_server.extra_args.disable-admission-plugins", "PersistentVolumeLabel", "Priority", "PersistentVolumeLabel"),
        ("api_server.extra_args.anonymous-auth", "False", "true", "probes"),
        ("api_server.extra_args.audit-log-path", "/var/log/kubernetes/audit.log", "/var/log/kubernetes/audit/a", "mount"),
        ("containerd.plugins", MIRRORS, "{'io.containerd.grpc.v1.cri'.registry.mirrors = {}}", "[[registries]]"),
        ("containerd.plugins", &MIRRORS.replace("grpc.v1.cri", "cri.v1.images"), "{}", "[[registries]]"),
        ("files", "{path = '/etc/default/kubelet', content = 'a'}", "{path = '/etc/default/own', content = 'a'}", "kubelet_args"),
    ] {
        let _ = plan(&world, &[&format!("{key}={wrong}")]).await.expect(5).says(&[says]);
        let _ = plan(&world, &[&format!("{key}={right}")]).await.expect(0);
    }
    for (read_only, code) in [(true, 5), (false, 0)] {
        let volume = format!("api_server.extra_volumes={{name = 'logs', host_path = '/logs', read_only = {read_only}}}");
        let _ = plan(&world, &[&volume, "api_server.extra_args.audit-log-path=/logs/a"]).await.expect(code);
    }
}

#[tokio::test(start_paused = true)]
async fn settings_that_containerd_2_rejects_or_ignores_are_named() {
    let world = World::of(SMALL).await;
    let upstream = "instance_group.nodes.runtime=containerd-upstream";
    let shim = "containerd.plugins={'io.containerd.grpc.v1.cri'.containerd.runtimes.old.runtime_type = 'io.containerd.runc.v1'}";
    let _ = plan(&world, &[shim]).await.expect(0).silent_about("may ignore");
    let _ = plan(&world, &[shim, upstream]).await.expect(5).says(&["io.containerd.runc.v2"]);
    let _ = plan(&world, &[shim, "containerd.version=3"]).await.expect(0).says(&["may ignore \"containerd\""]);
    let sum = "0".repeat(64);
    for (version, code) in [("2.2.9", 5), ("2.3.0", 0)] {
        let release = format!("releases.containerd={{version = '{version}', sha256_amd64 = '{sum}', sha256_arm64 = '{sum}'}}");
        let _ = plan(&world, &[upstream, &release, "containerd.version=4"]).await.expect(code);
    }
}

#[tokio::test(start_paused = true)]
async fn a_wrong_value_that_an_earlier_version_applied_is_only_a_warning() {
    let spec = with("kubelet.maxPods = 60");
    let world = World::of(&spec).await;
    let misspell = |text: &str| text.replace("maxPods", "maxPodz");
    let mut stored = world.dump().await;
    for (key, bytes) in &mut stored {
        let mut text = misspell(&String::from_utf8_lossy(bytes));
        text = text.replace(&sha256(spec.as_bytes()), &sha256(misspell(&spec).as_bytes()));
        if key.contains("state.json") {
            let state: Value = serde_json::from_str(&text).unwrap();
            let checksum = state["checksum"].as_str().unwrap();
            text = text.replace(checksum, &sha256(text.replace(checksum, &"0".repeat(64)).as_bytes()));
        }
        *bytes = text.into_bytes();
    }
    world.restore(&stored).await;
    let _ = plan(&world, &["kubelet.podPidsLimit=100"]).await.expect(0).says(&["no field maxPodz"]);
    let _ = world.run(&["update", "--unset", "kubelet.maxPodz"]).await.expect(0).silent_about("no field");
}

#[test]
fn fields_are_those_of_the_minor() {
    let fields = json!({"maxPods": 1, "failCgroupV1": true, "none": 1});
    for minor in KubernetesVersion::SUPPORTED_MINORS {
        let unknown = FieldTypes::check("kubelet", minor, fields.as_object().unwrap()).unknown;
        assert_eq!(unknown.join(" "), if minor < 31 { "failCgroupV1 none" } else { "none" }, "1.{minor}");
    }
}

#[test]
fn lists_and_maps_are_set_as_they_were_meant() {
    let spec = "schema = 1\napi.access = ['old']\nkubelet.evictionSoft.memory.available = '1Gi'\n";
    for (edits, pointer, expected) in [
        ("api.access=a api.access=[b,c]", "/api/access", json!(["a", "b", "c"])),
        ("tags=a=1,b.c=2 tags={d=x}", "/tags", json!({"a": "1", "b.c": "2", "d": "x"})),
        ("kubelet.maxPods=1 kubelet.maxPods=2", "/kubelet/maxPods", json!(2)),
        ("kubelet.evictionHard.memory.available=200Mi", "/kubelet/evictionHard", json!({"memory.available": "200Mi"})),
        ("kubelet.systemReserved.cpu=1", "/kubelet/systemReserved/cpu", json!("1")),
        ("kubelet.featureGates=A=true", "/kubelet/featureGates/A", json!(true)),
        ("kubelet.allowedUnsafeSysctls=net.a", "/kubelet/allowedUnsafeSysctls", json!(["net.a"])),
        ("kube_proxy.ipvs.excludeCIDRs=a,b", "/kube_proxy/ipvs/excludeCIDRs", json!(["a", "b"])),
        ("kubelet.evictionSoft.memory.available", "/kubelet/evictionSoft/memory", Value::Null),
    ] {
        let parsed = edits.split(' ').map(|edit| Assignment::set(edit).or_else(|_| Assignment::unset(edit)).unwrap());
        let (bytes, _) = assign(spec.as_bytes(), &Vec::from_iter(parsed)).unwrap();
        let tree: Value = toml::from_slice(&bytes).unwrap();
        assert_eq!(tree.pointer(pointer).unwrap_or(&Value::Null), &expected, "{edits}");
    }
}

#[test]
fn iam_gets_tags_with_letters_of_every_script_but_no_marks() {
    let tags = ["Zürich", "ZÜRICH", "東京", "R&D", "दिया", "u\u{308}"].map(|key| (key.to_owned(), "é".to_owned()));
    assert_eq!(Vec::from_iter(kubewright::desired::tags::for_iam(&tags.into()).into_keys()), ["ZÜRICH", "東京"]);
}

#[tokio::test(start_paused = true)]
async fn a_host_may_have_capitals_in_its_address_and_a_containerd_that_restarts() {
    let world = World::new();
    let spec = rack("", &[], &[1], &[2]);
    let twice = spec.replace("10.1.0.1", "NUC.local").replace("10.1.0.2", "nuc.local");
    let _ = world.run(&["create", "-f", &world.spec(&twice)]).await.expect(3).says(&["a second host has this address"]);
    world.nodes.inner.tell("h1", "fact runtime_version 1.7.24");
    let _ = world.run(&["create", "-f", &world.spec(&spec)]).await.expect(0).says(&["containerd restarts"]);
}

#[tokio::test(start_paused = true)]
async fn a_minor_is_a_version_and_a_group_is_no_cluster() {
    let world = World::of(SMALL).await;
    let newest = kubewright::cluster::policy::newest(35).unwrap().to_string();
    let _ = world.run(&["upgrade", "--to", "1.35"]).await.expect(0).says(&[&newest]);
    for line in [&["get", "ig", "nodes"][..], &["get", "ig", "nodes", "--name", NAME]] {
        let _ = world.run(line).await.expect(0).says(&["t3.large"]).silent_about("control-plane");
    }
    let _ = world.run(&["get", "ig", NAME]).await.expect(0).says(&["control-plane"]);
    let _ = world.run(&["get", "ig", "none"]).await.expect(1).says(&["neither an instance group"]);
}

#[tokio::test(start_paused = true)]
async fn another_version_of_the_pod_network_needs_another_checksum() {
    let world =
        World::of(&with(&format!("releases.pod_network = {{ version = '3.99.0', sha256 = '{}' }}", "a".repeat(64)))).await;
    let version = "releases.pod_network.version=3.99.1";
    let _ = plan(&world, &[version]).await.expect(5).says(&["the checksum of 3.99.0", "sha256sum"]);
    let _ =
        plan(&world, &[version, &format!("releases.pod_network.sha256={}", "b".repeat(64))]).await.expect(0).says(&["v3.99.1"]);
}

#[tokio::test(start_paused = true)]
async fn the_plan_shows_every_uninstall_and_every_take_over() {
    let source = format!("'https://example.com/a.tgz', sha256 = '{}'", "a".repeat(64));
    let world = World::of(&with(&format!("addons = [{{ name = 'shop', chart = {source} }}]"))).await;
    for edit in ["addons=[]", "addons.shop.namespace=other", &format!("addons={{ name = 'shop', url = {source} }}")] {
        let _ = plan(&world, &[edit]).await.expect(0).says(&["uninstalls the Helm release shop in the namespace default"]);
    }
    let ran = plan(&world, &["addons.shop.take_over=true", "addons.shop.take_over_crds=true"]).await;
    let _ = ran.expect(0).says(&["takes over an existing release", "overwrites CRDs"]).silent_about("uninstalls");
}
