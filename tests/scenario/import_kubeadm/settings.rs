//! No setting is lost silently, and no secret is shown.

use kubewright::cluster::{Hardening, Host};
use kubewright::kubeadm::{KubeadmCluster, Options, describe, list_refusals};

use super::*;

/// JSON pointers to all values of a tree, and to a new field in each of its tables.
fn list_places(pointer: &str, tree: &Value) -> Vec<String> {
    let below = |(key, value): (String, &Value)| list_places(&format!("{pointer}/{}", key.replace('/', "~1")), value);
    let children: Vec<_> = match tree {
        Value::Object(fields) => fields.iter().map(|(key, value)| (key.clone(), value)).collect(),
        Value::Array(items) => items.iter().enumerate().map(|(index, item)| (index.to_string(), item)).collect(),
        _ => vec![],
    };
    children.into_iter().flat_map(below).chain((!tree.is_array()).then(|| pointer.into())).collect()
}

fn change(value: &mut Value) {
    match value {
        Value::Object(fields) => drop(fields.insert("unheardOf".into(), 7.into())),
        Value::Bool(flag) => *flag = !*flag,
        Value::String(text) if text.contains('=') => *text = text.replacen('=', "=other", 1),
        Value::String(text) => *text = format!("/other{text}"),
        other => *other = 77.into(),
    }
}

fn show_import(answer: &str) -> String {
    let host = json!({"name": "solo", "ssh": {"address": "solo", "port": 22, "user": "root", "host_keys": []}, "labels": {}});
    let mut cluster = KubeadmCluster::default();
    cluster.add(serde_json::from_value::<Host>(host).unwrap(), KubeadmHost::parse(answer));
    format!("{:?} {:?}", list_refusals(&cluster, None), describe(&cluster, &Options::default()))
}

#[test]
fn a_change_of_any_value_shows_in_the_spec_a_note_or_a_refusal() {
    // These identify a file or a pod, or kubeadm derives them from other values.
    let derived = [
        "/apiVersion",
        "/kind",
        "/version",
        "/metadata/name",
        "/labels/component",
        "/annotations/kubeadm",
        "--initial-cluster=",
        "/containerRuntimeEndpoint",
    ];
    let recording = read_recording("expired-solo");
    let host = KubeadmHost::parse(&recording);
    let mut sources = vec![("fact kube-proxy-file".to_owned(), parse_yaml(host.fact("kube-proxy-file")).unwrap())];
    for (path, text) in host.files_below("/etc/kubernetes/manifests/").chain(host.files_below(KUBELET)) {
        sources.push((format!("file {path}"), parse_yaml(text).unwrap()));
    }
    sources.push((format!("file {CONTAINERD}"), toml::from_str(host.file(CONTAINERD).unwrap()).unwrap()));
    let step = if crate::support::size::is_sampled() { 7 } else { 1 };
    let (before, mut lost, mut tried) = (show_import(&recording), vec![], 0);
    for (header, tree) in sources {
        for pointer in list_places("", &tree).into_iter().step_by(step) {
            let mut changed = tree.clone();
            let value = changed.pointer_mut(&pointer).unwrap();
            let place = format!("{header} {pointer} {}", value.as_str().unwrap_or_default());
            change(value);
            let text = if header.ends_with(".toml") { toml::to_string(&changed).unwrap() } else { changed.to_string() };
            let is_derived = derived.iter().any(|part| place.contains(part));
            if !is_derived && show_import(&(recording.clone() + &write_section(&header, &text))) == before {
                lost.push(place);
            }
            tried += 1;
        }
    }
    assert!(lost.is_empty() && tried * step > 500, "of {tried}: {lost:#?}");
}

#[tokio::test(start_paused = true)]
async fn edits_of_one_node_become_patches_of_its_group() {
    let site = Site::of(COMPANY);
    for host in 0..3 {
        site.edit_yaml(host, API_SERVER, |pod| pod["spec"]["containers"][0]["env"] = json!([{"name": "GOGC", "value": "50"}]));
    }
    site.edit_yaml(2, API_SERVER, |pod| {
        pod["spec"]["containers"][0]["args"] = json!(["--v", "4", "--service-account-issuer=https://second"]);
        pod["spec"]["containers"][0]["resources"]["limits"] = json!({"memory": "2Gi"});
    });
    let Import { spec, notes, .. } = site.import().await;
    assert_eq!(spec["api_server"]["extra_envs"], json!({"GOGC": "50"}));
    assert!(spec["instance_group"][0]["patches"].is_null());
    let patch =
        |n: usize| serde_json::from_str::<Value>(spec["instance_group"][1]["patches"][n]["content"].as_str().unwrap()).unwrap();
    assert_eq!([&patch(0)[0]["value"], &patch(0)[1]["value"]], ["--v=4", "--service-account-issuer=https://second"]);
    assert_eq!(
        patch(1),
        json!({"spec": {"containers": [{"name": "kube-apiserver", "resources": {"limits": {"memory": "2Gi"}}}]}})
    );
    assert!(notes.contains("api_server.extra_args.v [cp-3] the control-plane nodes differ"), "{notes}");
}

#[tokio::test(start_paused = true)]
async fn secrets_are_named_and_never_shown() {
    let site = Site::of(COMPANY);
    for host in 0..3 {
        site.edit_yaml(host, API_SERVER, |pod| {
            let containers = pod["spec"]["containers"].as_array_mut().unwrap();
            containers[0]["env"] = json!([
                {"name": "HTTPS_PROXY", "value": "http://me:hunter2@proxy:3128"}, {"name": "AWS_SECRET_ACCESS_KEY", "value": "/hunter2/a/B+"},
                {"name": "LICENCE", "value": "hunter2a81b77c0d19e4f5a6"}, {"name": "DB_PW", "value": "hunter2"},
            ]);
            containers[0]["args"] = json!(["--oidc-client-secret=hunter2", "--service-account-max-token-expiration=24h"]);
            containers.push(json!({"name": "shipper", "args": ["--password", "hunter2"]}));
        });
        site.set(
            host,
            &format!("file {CONTAINERD}"),
            "[plugins.'io.containerd.grpc.v1.cri']\ncontainerd.runtimes.runc.options.SystemdCgroup = true\n\
             registry.configs.'a.io'.auth.password = 'hunter2'",
        );
        site.set(
            host,
            "file /etc/containerd/certs.d/b.io/hosts.toml",
            "[host.'https://c.io']\nheader.authorization = 'Basic hunter2'",
        );
        site.set(host, "file /etc/kubernetes/audit-policy.yaml", "kind: Policy # password: hunter2");
        site.set(
            host,
            "file /etc/systemd/system/containerd.service.d/proxy.conf",
            "Environment=HTTP_PROXY=http://me:hunter2@proxy",
        );
        site.set(host, "fact repositories", "deb https://me:hunter2@mirror/core:/stable:/v1.34/deb/ /");
        site.edit_yaml(host, KUBELET, |config| config["staticPodURLHeader"] = json!({"X-Login": ["hunter2"]}));
    }
    let Import { text, notes, .. } = site.import().await;
    assert!(!text.contains("hunter2") && !notes.contains("hunter2") && text.contains("24h"), "{text}{notes}");
    for name in
        "HTTPS_PROXY ACCESS_KEY LICENCE DB_PW client-secret shipper auth.password b.io audit-policy.yaml proxy.conf X-Login"
            .split(' ')
    {
        assert!(notes.contains(name), "{name}: {notes}");
    }
}

/// What kubeadm gets from this spec.
async fn render(site: &Site, spec: &str) -> String {
    let out = tempfile::tempdir().unwrap();
    let _ = site.desk.run(&format!("render -f {} --out {}", site.desk.world.spec(spec), out.path().display())).await.expect(0);
    let grep = std::process::Command::new("grep").args(["-rh", "--include=init.yaml", ""]).arg(out.path()).output().unwrap();
    String::from_utf8(grep.stdout).unwrap()
}

#[tokio::test(start_paused = true)]
async fn the_line_of_each_hardening_note_turns_that_part_on() {
    let site = Site::of(EXPIRED);
    let Import { text, notes, .. } = site.import().await;
    let plain = render(&site, &text).await;
    for part in Hardening::ALL {
        let line = format!("{} = true", part.as_str());
        assert!(notes.contains(&line), "{notes}");
        let hardened = render(&site, &text.replace(&line.replace("true", "false"), &line)).await;
        assert!(hardened.len() > plain.len(), "{line}");
        for name in part.settings().iter().flat_map(|(_, names)| *names) {
            assert!(hardened.contains(name) && !plain.contains(name), "{name}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn kubeadm_keeps_another_registry_and_gets_no_pod_range_that_it_lacked() {
    let site = Site::of(EXPIRED);
    site.replace(0, "image: registry.k8s.io", "image: mirror.example.com/k8s");
    site.replace(0, "|    - --cluster-cidr=10.244.0.0/16\n", "");
    let files = render(&site, &site.import().await.text).await;
    assert!(files.contains(r#"imageRepository: "mirror.example.com/k8s""#) && !files.contains("10.244."), "{files}");
}

#[tokio::test(start_paused = true)]
async fn runtimes_and_mirrors_of_containerd_keep_their_meaning() {
    let site = Site::of(EXPIRED);
    let config = "version = 2\n[plugins.'io.containerd.grpc.v1.cri']\ncontainerd.runtimes.runc.options.SystemdCgroup = true\n\
        containerd.runtimes.runsc.runtime_type = 'io.containerd.runsc.v1'\nregistry.mirrors.'quay.io'.endpoint = ['https://q']";
    site.set(0, &format!("file {CONTAINERD}"), config);
    site.set(0, "file /etc/containerd/certs.d/docker.io/hosts.toml", "[host.'https://z']\n[host.'https://a']");
    site.set(0, "file /etc/containerd/certs.d/own.io/hosts.toml", "[host.'https://b']\nskip_verify = true");
    let Import { spec, notes, .. } = site.import().await;
    let expected = json!({
            "containerd": {"runtimes": {"runsc": {"runtime_type": "io.containerd.runsc.v1"}}},
            "registry": {"config_path": "", "mirrors": {"quay.io": {"endpoint": ["https://q"]}}},
    });
    assert_eq!(spec["containerd"]["plugins"]["io.containerd.grpc.v1.cri"], expected);
    assert_eq!(spec["registries"], json!([{"name": "docker.io", "mirrors": ["https://z", "https://a"]}]));
    assert!(notes.contains("own.io/hosts.toml [solo]"), "{notes}");
}
