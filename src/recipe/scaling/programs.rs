//! The programs by which machines of Auto Scaling groups join and leave. They are in Python, which cloud-init needs as well.

use std::io::Write as _;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

use crate::cluster::{Cluster, InstanceGroup, Role, Runtime};
use crate::desired::firewall::security_group_name;
use crate::desired::scaling::{CA, HOOKS, audience, name};
use crate::pki::Pki;
use crate::recipe::kubeadm::{self, File, Place};
use crate::recipe::steps::{List, MINUTE, Work, body, files};
use crate::secret::Secret;

const LIBRARY: &str = "/usr/local/lib/kubewright";
pub(in crate::recipe) const DIRECTORY: &str = "/usr/local/lib/kubewright/scaling";

macro_rules! program {
    ($name:literal) => {
        ($name, include_str!(concat!("../../../templates/", $name)))
    };
}

const LIBRARIES: [(&str, &str); 2] = [program!("scaling/aws.py"), program!("scaling/kube.py")];

/// Who launches a machine that joins by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Launcher {
    Group,
    /// There are no lifecycle hooks to complete.
    Karpenter,
    /// The machine does not join: its disk becomes an image.
    Bake,
}

/// The programs of a worker, as one archive: user data has at most 16 KiB. `user-data.yaml.j2` unpacks it.
static ARCHIVE: LazyLock<Result<String, String>> = LazyLock::new(|| {
    let mut archive = tar::Builder::new(vec![]);
    let own = [program!("scaling/machine.py"), program!("scaling/join.py"), program!("scaling/drain.py")];
    for (name, text) in LIBRARIES.into_iter().chain(own) {
        let text = strip_comments(text);
        let mut header = tar::Header::new_ustar();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, name, text.as_bytes()).map_err(|error| error.to_string())?;
    }
    pack(&archive.into_inner().map_err(|error| error.to_string())?)
});

/// Empties the lines that are a whole comment or docstring. Line numbers in tracebacks stay right.
fn strip_comments(program: &str) -> String {
    const QUOTES: &str = r#"""""#;
    let is_comment = |line: &str| line.starts_with("# ") || line.strip_prefix(QUOTES).is_some_and(|rest| rest.ends_with(QUOTES));
    program.lines().flat_map(|line| [if is_comment(line.trim_start()) { "" } else { line }, "\n"]).collect()
}

/// cloud-init's encoding `gz+b64`.
pub(in crate::recipe) fn pack(bytes: &[u8]) -> Result<String, String> {
    let mut gzip = GzEncoder::new(vec![], flate2::Compression::best());
    let compressed = gzip.write_all(bytes).and_then(|()| gzip.finish()).map_err(|error| error.to_string())?;
    Ok(STANDARD.encode(compressed))
}

/// What takes the place of [`CA`] in user data.
pub fn pack_cas(pki: &Pki) -> Result<String, String> {
    pack(pki.ca_bundle().as_bytes())
}

/// Its output goes to the console too, which can be read without SSH and for a while after the machine is terminated.
fn unit(name: &str, about: &str, condition: &str) -> (String, String) {
    let text = format!(
        "[Unit]\nDescription={about}\nWants=network-online.target\nAfter=network-online.target\n{condition}\n[Service]\n\
         ExecStart=/usr/bin/python3 -Bu {DIRECTORY}/{name}.py\nRestart=on-failure\nRestartSec=10\nUMask=0077\nKillMode=process\n\
         StandardOutput=journal+console\n\n[Install]\nWantedBy=multi-user.target\n"
    );
    (format!("/etc/systemd/system/kubewright-{name}.service"), text)
}

/// What the user data of a group writes; nothing for a group with a count.
pub(in crate::recipe) fn of_machine(cluster: &Cluster, group: &InstanceGroup, launcher: Launcher) -> Result<Vec<Value>, String> {
    if group.scaling().is_none() {
        return Ok(vec![]);
    }
    let [(join, ..), (drain, ..)] = HOOKS;
    let settings = json!({
        "region": cluster.region(), "server": kubeadm::control_plane_endpoint(cluster), "audience": audience(&cluster.name),
        "group": (launcher == Launcher::Group).then(|| name(&cluster.name, &group.name)), "bakes": launcher == Launcher::Bake,
        "secret": super::secret_name(group), "join": join, "drain": drain,
        "control_plane": (!cluster.has_zone()).then(|| security_group_name(cluster, Role::ControlPlane)),
    });
    let units = [
        unit("join", "Joins the Kubernetes cluster", "ConditionPathExists=!/var/lib/kubewright/joined\n"),
        unit("drain", "Drains the Node before the instance is terminated", ""),
    ];
    let plain = [(format!("{DIRECTORY}/settings.json"), settings.to_string())].into_iter().chain(units);
    let plain = plain.map(|(path, text)| json!({"path": path, "text": text, "encoding": ""}));
    let packed = [("programs.tar", ARCHIVE.clone()?), ("ca.crt", CA.to_owned())];
    let packed = packed.map(|(name, text)| json!({"path": format!("{DIRECTORY}/{name}"), "text": text, "encoding": "gz+b64"}));
    Ok(plain.chain(packed).chain(proxy_files(cluster)?).collect())
}

/// The proxy for the calls that come before the bootstrap data. Credentials cannot be in user data.
fn proxy_files(cluster: &Cluster) -> Result<Vec<Value>, String> {
    let Some(proxy) = cluster.proxy.as_deref().filter(|proxy| proxy.credentials_env.is_none()) else { return Ok(vec![]) };
    let (direct, proxied): (Vec<_>, Vec<_>) = cluster.hosts_for_joining().into_iter().partition(|host| proxy.bypasses(host));
    if proxied.is_empty() {
        return Ok(vec![]);
    }
    let text = format!("https_proxy=http://{}:{}\nno_proxy={}\n", proxy.host, proxy.port, direct.join(","));
    let mut all = vec![json!({"path": format!("{DIRECTORY}/proxy"), "text": text, "encoding": ""})];
    if let Some(ca) = &proxy.ca {
        all.push(json!({"path": format!("{DIRECTORY}/proxy.crt"), "text": pack(ca.as_bytes())?, "encoding": "gz+b64"}));
    }
    Ok(all)
}

/// Without a hosted zone, a service on the machine keeps the API's addresses in `/etc/hosts`.
pub(in crate::recipe) fn follow_api(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let (name, program) = program!("scaling/endpoints.py");
    let (unit_path, unit) = unit("endpoints", "Keeps the addresses of the API servers in /etc/hosts", "");
    let texts = [
        (format!("{LIBRARY}/{name}"), program.to_owned()),
        (format!("{DIRECTORY}/copies.json"), json!(list_copies_of_hosts(place)).to_string()),
        // A long outage would push the host keys out of the console.
        (unit_path, unit.replace("journal+console", "journal")),
    ];
    let all = texts.map(|(path, text)| File { path, mode: "0644", text: Secret::new(text) });
    list.add("endpoint-files", MINUTE, Work::Now(files(None, Vec::from(all))?));
    list.add("endpoint", 2 * MINUTE, Work::Now(body("follow-api", json!({"directory": DIRECTORY}))?));
    Ok(())
}

/// Patterns of the pods' copies of `/etc/hosts`. A pod that starts before its Node has an address gets the runtime's copy.
fn list_copies_of_hosts(Place { cluster, group, .. }: Place<'_>) -> Vec<String> {
    let kubelet = group.settings.kubelet_args.get("root-dir").map_or("/var/lib/kubelet", String::as_str);
    let containerd = cluster.containerd(group);
    let containerd = containerd.get("root").and_then(Value::as_str).unwrap_or("/var/lib/containerd");
    let of_runtime = match group.settings.runtime {
        Runtime::Containerd | Runtime::UpstreamContainerd => {
            Some(format!("{containerd}/io.containerd.grpc.v1.cri/sandboxes/*/hosts"))
        }
        Runtime::Docker => Some("/var/lib/docker/containers/*/hosts".to_owned()),
        // It mounts the machine's own file.
        Runtime::CriO => None,
    };
    of_runtime.into_iter().chain([format!("{kubelet}/pods/*/etc-hosts")]).collect()
}

/// What a control-plane node needs to let such machines in.
pub(in crate::recipe) fn admission(list: &mut List, place: Place<'_>) -> Result<(), String> {
    if !place.group.role.serves_api() || !place.cluster.scales() {
        return Ok(());
    }
    let federation = place.machine.federation.as_ref().ok_or("the issuer of the account's tokens is not recorded")?;
    let programs = LIBRARIES.into_iter().chain([program!("scaling/admit.py")]);
    let texts = programs.map(|(name, text)| (format!("{LIBRARY}/{name}"), text.to_owned()));
    let texts = texts.chain([unit("admit", "Admits the Nodes of Auto Scaling groups", "")]);
    let mut all: Vec<File> = texts.map(|(path, text)| File { path, mode: "0644", text: Secret::new(text) }).collect();
    all.push(kubeadm::authentication::file(place.cluster, federation)?);
    let written = files(None, all)?;
    list.add("admission-files", MINUTE, Work::Now(written.clone()));
    list.add("admission", MINUTE, Work::Now(body("admission", json!({}))?));
    list.mix(&written);
    Ok(())
}
