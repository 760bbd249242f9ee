//! Every string of a spec and of a machine, made hostile: it must come out of YAML and of the shell as it went in.

#[path = "../../tests/support/size.rs"]
mod size;

mod features;

use std::io::Write;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::{EtcdWork, Stage};
use crate::cluster::scaling::{Federation, Scaling};
use crate::cluster::{Cluster, Runtime, VirtualIp};
use crate::pki::Pki;
use crate::recipe::kubeadm::{self, Discovery, Place};
use crate::recipe::steps;
use crate::recipe::template::{render, shell_word};
use crate::recipe::{Fleet, Machine, steps_of, user_data};
use crate::rolling::workloads::Edit;
use crate::secret::Secret;
use crate::task::NodeTask;

const HOSTILE: [&str; 6] = [
    "'; touch /tmp/owned; echo '",
    "$(touch /tmp/owned) `id` \\\" & | > < * ~ ! {{ 7 }} {% if %} %s %n",
    "a: b # c\n---\n- !!python/object x\n&a *a\t\u{85}\u{2028}\u{feff}\u{7f}",
    "no",
    " 0o17 \u{1f600}\u{fffd}e\u{301} ",
    "\n\n'EOF'\r\n\\",
];

/// What each field is set to. The small sample has all hostile strings in one, and the word that YAML 1.1 reads as a boolean.
fn texts() -> Vec<String> {
    if size::is_sampled() { vec![HOSTILE.concat(), "no".into()] } else { HOSTILE.map(String::from).into() }
}

pub(super) fn cluster() -> Value {
    json!({
        "name": "demo.example.com", "kubernetes": "1.34.2", "region": "us-east-1", "zones": ["us-east-1a"],
        "network": {"cidr": "10.20.0.0/16", "pods": "192.168.0.0/16", "services": "10.96.0.0/12", "cni": "calico", "topology": "public"},
        "api": {"dns_zone": "example.com", "sans": ["extra.example.com"], "access": []},
        "ssh": {"user": "admin", "port": 22, "public_key": "ssh-ed25519 AAAA", "auth": "agent", "access": [], "address": "public", "host_keys": "console"},
        "node_ports": [],
        "groups": [
            {"name": "control-plane", "role": "control-plane", "count": 1, "zones": ["us-east-1a"], "machine_type": "t3.medium",
             "image": {"ami": "ami-1"}, "volume": {"size_gib": 20, "kind": "gp3"}, "labels": {"team": "blue"},
             "taints": [{"key": "only", "value": "gpu", "effect": "NoSchedule"}], "tags": {"a": "b"}, "instance_profile": "p", "metadata_hop_limit": 1},
            {"name": "nodes", "role": "node", "count": 1, "zones": ["us-east-1a"], "machine_type": "t3.medium",
             "image": {"ami": "ami-1"}, "volume": {"size_gib": 20, "kind": "gp3"}, "labels": {"team": "blue"},
             "taints": [{"key": "only", "value": "gpu", "effect": "NoSchedule"}], "tags": {"a": "b"}, "instance_profile": null, "metadata_hop_limit": 1}
        ],
        "tags": {"cost": "center"},
        "packages": {"apt": {"mirror": "https://mirror.example.com"}},
        "prevent_destroy": false,
        "registries": [{"name": "docker.io", "mirrors": ["https://hub.example.com"], "credentials_env": null}],
        "runtime_sources": {"cri_o_mirror": "https://a.example.com", "cri_o_signing_key": "AB", "cri_dockerd": ["https://b.example.com", "00"],
            "containerd_mirror": "https://c.example.com"}, "releases": {"runc": {"version": "1.5.0", "sha256_amd64": "00", "sha256_arm64": "11"}},
        "proxy": {"host": "proxy", "port": 3128, "no_proxy": ["direct"], "credentials_env": null, "ca": null},
        "extra_packages": ["nfs-common"], "sysctls": {"vm.swappiness": "1"},
        "hooks": [
            {"when": "before-join", "groups": [], "action": {"file": {"path": "/etc/a", "mode": "0644", "content": {"text": "a"}}}},
            {"when": "before-leave", "groups": [], "action": {"script": {"name": "a", "text": "true", "timeout": 9, "env": []}}}
        ]
    })
}

pub(super) fn machine(group: &str) -> Machine {
    Machine {
        trusts_two_cas: true,
        trial: serde_json::from_value(json!({"kubernetes": "1.35.4", "since": "2026-01-01T00:00:00Z", "phase": "running"}))
            .unwrap(),
        slot: format!("{group}-1"),
        group: group.into(),
        node: "i-0123456789abcdef0".into(),
        instance: "i-0123456789abcdef0".into(),
        zone: "us-east-1a".into(),
        private_address: "10.20.0.4".into(),
        public_address: Some("203.0.113.4".into()),
        ..Default::default()
    }
}

/// Paths of all strings, keys of maps left out.
fn strings(value: &Value, path: &str, found: &mut Vec<String>) {
    match value {
        Value::String(_) => found.push(path.into()),
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(index, item)| strings(item, &format!("{path}/{index}"), found))
        }
        Value::Object(fields) => fields.iter().for_each(|(key, item)| strings(item, &format!("{path}/{key}"), found)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// All specs with one hostile string each, or eight in the small sample. Strings that the type checks (versions, CIDRs, enums) drop out.
fn hostile_clusters() -> Vec<(String, Cluster)> {
    let mut paths = Vec::new();
    strings(&cluster(), "", &mut paths);
    let mut all = Vec::new();
    for text in texts() {
        let edit = |paths: &[&String]| {
            let mut changed = cluster();
            for path in paths {
                *changed.pointer_mut(path).unwrap() = json!(text);
            }
            serde_json::from_value::<Cluster>(changed)
        };
        let unchecked = Vec::from_iter(paths.iter().filter(|path| edit(&[*path]).is_ok()));
        assert!(unchecked.len() > 10, "{unchecked:?}");
        for batch in unchecked.chunks(if size::is_sampled() { 8 } else { 1 }) {
            all.push((format!("{batch:?} = {text:?}"), edit(batch).unwrap()));
        }
    }
    all
}

fn hostile_machines(group: &str) -> Vec<Machine> {
    let change = |edit: fn(&mut Machine, String)| {
        let edited = |text| {
            let mut machine = machine(group);
            edit(&mut machine, text);
            machine
        };
        texts().into_iter().map(edited).collect::<Vec<_>>()
    };
    [
        change(|machine, text| machine.slot = text),
        change(|machine, text| machine.instance = text),
        change(|machine, text| machine.node = text),
        change(|machine, text| machine.zone = text),
        change(|machine, text| machine.private_address = text),
        change(|machine, text| machine.public_address = Some(text)),
        change(|machine, text| machine.peers.planes = vec![text]),
        change(|machine, text| machine.peers.etcd = vec![text]),
        change(|machine, text| machine.peers.loopback = Some(text)),
        change(|machine, text| {
            machine.virtual_ip =
                Some(VirtualIp { address: text.clone(), ignores_events: true, holders: [text, "a".into()].into() })
        }),
    ]
    .concat()
}

pub(super) fn sh(args: &[&str], script: &str) -> (bool, Vec<u8>) {
    let mut child =
        Command::new("sh").args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    (output.status.success(), output.stdout)
}

/// Work on etcd, about a machine.
fn works(machine: &Machine) -> Vec<EtcdWork> {
    let Machine { slot, instance, private_address, .. } = machine.clone();
    let stage = Stage {
        restore: instance.clone(),
        name: instance.clone(),
        sha256: instance.clone(),
        size: 1,
        raise: 1,
        members: vec![(instance.clone(), private_address)],
    };
    vec![
        EtcdWork::Save { name: instance.clone() },
        EtcdWork::Salvage { volume: instance.clone(), device: instance.clone(), name: Some(instance.clone()) },
        EtcdWork::Read { name: instance.clone(), part: 1, size: 1 },
        EtcdWork::Drop { name: instance.clone() },
        EtcdWork::Stage(Box::new(stage)),
        EtcdWork::Stop,
        EtcdWork::Swap { restore: instance.clone() },
        EtcdWork::Start,
        EtcdWork::Tidy { live: vec![instance.clone()] },
        EtcdWork::Register,
        EtcdWork::Compact { revision: 7 },
        EtcdWork::Defrag,
        EtcdWork::Disarm,
        EtcdWork::Node { node: instance, control_plane: true },
        EtcdWork::Labels { of: slot },
    ]
}

fn script(step: &steps::Step) -> &str {
    match &step.work {
        steps::Work::Registered { .. } | steps::Work::Identity | steps::Work::LabelIpv6 | steps::Work::Login(_) => "",
        steps::Work::Upload { body, .. } => body,
        steps::Work::Now(body)
        | steps::Work::Unit(body)
        | steps::Work::Init(body)
        | steps::Work::Join(body)
        | steps::Work::Elsewhere(body)
        | steps::Work::Reboot(body)
        | steps::Work::Reset(body)
        | steps::Work::Drain(body) => body,
    }
}

/// Renders everything that this place leads to; YAML is compared with its model on the way.
/// The queries of the comparison, and the steps that restore each thing that it covers.
fn restore_everything(place: Place<'_>, pki: &Pki) -> Result<String, String> {
    use crate::recipe::installed;
    use crate::task::OwnedPart;
    let (node, files) = (&place.machine.node, installed::list_owned_files(place.cluster, place.group)?);
    let owners = [OwnedPart::KUBE_PROXY, OwnedPart::POD_NETWORK, OwnedPart::CORE_DNS, OwnedPart::NODES];
    let objects = owners.map(|owner| OwnedPart { owner: owner.into(), name: format!("{node}/{node}"), is_edited: true });
    let files = files.into_iter().map(|file| OwnedPart {
        is_edited: file.component == "kubelet",
        owner: file.component.into(),
        name: file.path,
    });
    let machine = Machine { parts: files.chain(objects).collect(), ..place.machine.clone() };
    let mut scripts =
        installed::query_touched(place)? + &installed::query_files(place)? + &installed::query_objects(place.cluster)?;
    scripts += &installed::query_symptoms(place)?;
    for task in [NodeTask::RestoreFiles, NodeTask::RestoreObjects] {
        scripts.extend(crate::recipe::node::steps(task, Place { machine: &machine, ..place }, pki, None)?.iter().map(script));
    }
    Ok(scripts)
}

fn everything(place: Place<'_>, pki: &Pki) -> Result<String, String> {
    let discovery = Discovery { token: Secret::new("abcdef.0123456789abcdef"), ca_cert_hash: "sha256:00".into() };
    let mut scripts = String::new();
    let applies = |task: &NodeTask| match task {
        // These are made from the whole fleet, in `steps_of`.
        NodeTask::InitEtcd | NodeTask::JoinEtcd | NodeTask::Addons | NodeTask::AllAddons | NodeTask::BootstrapData => false,
        // It is among `works`.
        NodeTask::Snapshot | NodeTask::RestoreEtcd => false,
        NodeTask::RestoreFiles | NodeTask::RestoreObjects => false,
        NodeTask::Network => matches!(place.cluster.network.cni, crate::cluster::Cni::Flannel | crate::cluster::Cni::Cilium),
        NodeTask::Migrate => place.group.role.serves_api(),
        NodeTask::Divert => !place.machine.peers.planes.is_empty(),
        NodeTask::Point => !place.machine.peers.planes.is_empty() || place.group.role.serves_api(),
        _ => true,
    };
    for task in NodeTask::ALL.iter().copied().filter(applies) {
        for step in crate::recipe::node::steps(task, place, pki, None)? {
            scripts += script(&step);
        }
    }
    scripts += &crate::recipe::adoption::compare(place)?;
    scripts += &restore_everything(place, pki)?;
    scripts +=
        &steps::body("answer", json!({"unit": place.machine.slot, "number": place.machine.node, "answer": place.machine.node}))?;
    for work in works(place.machine) {
        let (slot, machine) = (&place.machine.slot, place.machine);
        let machines = [(slot.clone(), machine.clone())].into();
        let fleet = Fleet {
            etcd_machines: Default::default(),
            uid: Default::default(),
            iam_arns: Default::default(),
            cluster: place.cluster.clone(),
            pki: pki.clone(),
            machines,
            ready_control_planes: vec![slot.clone()],
        };
        scripts += &work.body(&fleet, slot)?;
        if matches!(work, super::EtcdWork::Stop) {
            scripts += &crate::recipe::query_applied(&fleet, place)?;
            let node = || machine.node.clone();
            let evict = Edit::Evict { namespace: node(), pod: node(), uid: node() };
            scripts += &crate::recipe::render_edits(&fleet, slot, &[Edit::Cordon, evict, Edit::Close { node: node() }])?;
        }
    }
    let (node, address) = (&place.machine.node, &place.machine.private_address);
    scripts += &render("steps/taken.sh.j2", json!({"node": node, "address": address}))?;
    for query in ["admitted", "kubeadm", "manifests", "patches", "read-keys", "refusals"] {
        scripts += &steps::body(query, json!({}))?;
    }
    scripts += &steps::body("metrics-firewall", json!({"ipv4": node, "ipv6": address}))?;
    scripts += &render("queries/old-ca.sh.j2", json!({"generation": 2}))?;
    scripts += &render("grow-etcd-volume.sh.j2", json!({}))?;
    scripts += crate::recipe::certificates::identity(place, pki, jiff::Timestamp::UNIX_EPOCH)?.expose();
    scripts += &render("queries/stamp.sh.j2", json!({"uid": node, "stamp": node}))?;
    scripts += &render("queries/new-service.sh.j2", json!({"address": address}))?;
    scripts += &render("queries/forwarding.sh.j2", json!({"peers": [address]}))?;
    scripts += &render("queries/chart-ranges.sh.j2", json!({}))?;
    scripts += &render(
        "queries/drain-check.sh.j2",
        json!({"text": node, "has_interpreter": false, "variables": [format!("A={node}")]}),
    )?;
    scripts += &render("queries/api-objects.sh.j2", json!({"requests": [{"path": node, "accept": address}]}))?;
    scripts += &render("queries/pods.sh.j2", json!({"node": node}))?;
    scripts += &render("queries/logs.sh.j2", json!({"unit": node, "lines": 9, "follow": true}))?;
    scripts += &render("queries/dump.sh.j2", json!({"mark": node}))?;
    scripts += &render("steps/resolved.sh.j2", json!({"name": place.cluster.api_internal_name()}))?;
    scripts += &steps::body("strays", json!({"addresses": address, "address": address}))?;
    scripts += steps::init_files(place, &discovery.token)?.expose();
    scripts += steps::join_files(place, &discovery, place.machine)?.expose();
    kubeadm::init_file(place, &discovery.token)?;
    let user_data = user_data(place.cluster, place.group)?;
    let read: Value = serde_saphyr::from_str(&user_data).map_err(|error| format!("user-data: {error}"))?;
    if read.pointer("/ssh/emit_keys_to_console") != Some(&json!(true)) || !user_data.starts_with("#cloud-config\n") {
        return Err("user-data is not what it should be".into());
    }
    Ok(scripts)
}

#[test]
fn every_string_of_a_spec_and_a_machine_goes_through_yaml_and_shell() {
    let now = jiff::Timestamp::UNIX_EPOCH;
    let pki = Pki::generate(now).unwrap().rotating_to(&Default::default(), now).unwrap().advanced();
    let check = |what: &str, place: Place<'_>| {
        let scripts = everything(place, &pki).unwrap_or_else(|error| panic!("{what}: {error}"));
        assert!(sh(&["-n"], &scripts).0, "{what}: not valid for sh");
    };
    for (what, cluster) in hostile_clusters() {
        for group in &cluster.groups {
            // Only these strings reach the scripts of the other runtimes.
            let is_theirs = what.contains("/runtime_sources") || what.contains("/releases");
            let runtimes = if is_theirs { &Runtime::ALL[..] } else { &[Runtime::Containerd] };
            for runtime in runtimes {
                let mut group = group.clone();
                group.settings.runtime = *runtime;
                check(&what, Place { cluster: &cluster, group: &group, machine: &machine(&group.name) });
            }
        }
    }
    let mut cluster: Cluster = serde_json::from_value(cluster()).unwrap();
    cluster.features.ecr = true;
    for group in &cluster.groups {
        for machine in hostile_machines(&group.name) {
            check(&format!("{machine:?}"), Place { cluster: &cluster, group, machine: &machine });
        }
    }
}

#[test]
fn labels_and_taints_reach_kubectl_as_they_were_written() {
    for text in HOSTILE {
        let values = json!({"node": text, "labels": [text, format!("a={text}")], "taints": [text], "lost_taints": [text]});
        let body = render("steps/labels.sh.j2", values).unwrap();
        let script = format!("kube() {{ printf '%s\\0' \"$@\"; }}\n{body}\nmain 2>&1");
        let (ok, said) = sh(&["-s"], &script);
        let wanted =
            ["label", "--overwrite", "node", text, text, &format!("a={text}"), "taint", "--overwrite", "node", text, text];
        let said: Vec<&[u8]> = said.strip_suffix(b"\0").unwrap().split(|byte| *byte == 0).collect();
        assert!(ok && said == wanted.iter().map(|word| word.as_bytes()).collect::<Vec<_>>(), "{text:?}: {said:?}");
    }
}

#[test]
fn a_taint_that_is_gone_already_is_taken_away_and_another_error_is_told() {
    let body =
        render("steps/labels.sh.j2", json!({"node": "n", "labels": ["a-"], "taints": [], "lost_taints": ["a:NoSchedule-"]}))
            .unwrap();
    for (said, get, gone) in [
        ("error: taint \"a:NoSchedule\" not found", "echo b:NoSchedule-", true),
        ("the webhook's service was not found", "echo a:NoSchedule-", false),
        ("Unable to connect to the server: EOF", "false", false),
    ] {
        let kube =
            format!("kube() {{ case $1 in get) {get} ;; taint) echo {} >&2; return 1 ;; esac; }}", crate::shell::word(said));
        let script = format!("set -eu\n{kube}\nfail() {{ printf %s \"$*\"; exit 1; }}\n{body}\nmain");
        let (ok, told) = sh(&["-s"], &script);
        assert_eq!((ok, told.as_slice()), (gone, if gone { &b""[..] } else { said.as_bytes() }), "{said}");
    }
}

#[test]
fn a_file_is_written_whole_with_its_mode_and_only_if_it_differs() {
    let dir = tempfile::tempdir().unwrap();
    let prelude = render("lib/prelude.sh.j2", json!({"step": "s", "hash": "h", "run": "r", "take": "no", "factor": 1})).unwrap();
    for (number, text) in HOSTILE.into_iter().chain(["", "no end of line", "two\nlines\n"]).enumerate() {
        let path = dir.path().join(format!("new/{number}"));
        let word = shell_word(text).unwrap();
        let script = format!(
            "{prelude}\nput {0} 0640 {word}; printf %s $changed; changed=no; put {0} 0640 {word}; printf %s $changed",
            path.display()
        );
        let (ok, said) = sh(&["-s"], &script);
        assert!(ok, "{text:?}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), text);
        let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(&path).unwrap().permissions());
        assert_eq!(mode & 0o777, 0o640);
        // As another user than root the owner never fits, so that the second call writes again: harmless, but not this assertion's matter.
        if std::os::unix::fs::MetadataExt::uid(&std::fs::metadata(&path).unwrap()) == 0 {
            assert_eq!(said, b"yesno", "{text:?}");
        }
    }
    assert_eq!(shell_word("a\0b"), None);
}

#[test]
fn a_block_in_a_shared_file_is_replaced_and_the_rest_kept() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("hosts");
    std::fs::write(&path, "127.0.0.1 localhost\n# mine\n").unwrap();
    let prelude = render("lib/prelude.sh.j2", json!({"step": "s", "hash": "h", "run": "r", "take": "no", "factor": 1})).unwrap();
    let block = |name: &str, lines: &str| {
        let script = format!("{prelude}\nblock {} {name} {}", path.display(), shell_word(lines).unwrap());
        assert!(sh(&["-s"], &script).0);
    };
    block("endpoint", "10.0.0.1 api");
    block("node", "10.0.0.4 i-1");
    block("endpoint", "10.0.0.4 api");
    block("node", "10.0.0.4 i-1");
    let text = std::fs::read_to_string(&path).unwrap();
    assert!(text.starts_with("127.0.0.1 localhost\n# mine\n"), "{text}");
    let mut ours: Vec<&str> = text.lines().filter(|line| line.starts_with("10.")).collect();
    ours.sort_unstable();
    assert_eq!(ours, ["10.0.0.4 api", "10.0.0.4 i-1"], "{text}");
}
