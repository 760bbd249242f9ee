//! Where programs and images come from, and what else the hosts have beside kubeadm's files.

use super::notes::{Notes, ONLY_THERE};
use super::{KubeadmCluster, KubeadmMachine};
use crate::cluster::Runtime;
use crate::cluster::policy::REPOSITORY_KEY;
use crate::import::Kind;
use crate::inspect::kubeadm::{API_SERVER, COMPONENTS, KubeadmHost, MANIFESTS, text};
use crate::inspect::secrets::is_secret;
use crate::spec::Draft;

const COMMUNITY: &str = "https://pkgs.k8s.io";

pub(super) fn carry_over(cluster: &KubeadmCluster, bundle: Option<&str>, draft: &mut Draft, notes: &mut Notes) {
    match bundle {
        Some(bundle) => {
            draft.set("packages.source", "bundle");
            draft.set("packages.bundle", bundle);
        }
        None => carry_repository(cluster, draft, notes),
    }
    carry_images(cluster, draft, notes);
    for machine in &cluster.machines {
        note_programs(cluster, machine, notes);
        note_files(machine, notes);
    }
}

/// The root of a repository that is laid out like the community's.
fn find_repository(host: &KubeadmHost) -> Option<&str> {
    let mut roots =
        host.fact("repositories").split([' ', '\n', '=']).filter_map(|word| Some(word.split_once("/core:/stable:/")?.0));
    roots.find(|root| root.starts_with("https://") && !is_secret("", root))
}

fn carry_repository(cluster: &KubeadmCluster, draft: &mut Draft, notes: &mut Notes) {
    let first =
        cluster.machines.iter().find_map(|machine| Some((find_repository(&machine.read)?, machine.read.fact("signing_key"))));
    let (root, key) = first.unwrap_or((COMMUNITY, REPOSITORY_KEY));
    if root != COMMUNITY {
        draft.set("packages.mirror", root);
        draft.set("packages.signing_key", Some(key).filter(|key| !key.is_empty() && *key != REPOSITORY_KEY));
    }
    if root != COMMUNITY && key.is_empty() {
        notes.add(
            Kind::Differs,
            "",
            "packages.signing_key",
            "the mirror's key was not found; set this if it is not the community's",
        );
    }
    for machine in cluster.machines.iter().filter(|machine| find_repository(&machine.read) != Some(root)) {
        let text = format!(
            "they do not come from {root}, which upgrades and new hosts will use; [packages] can name a mirror or a bundle"
        );
        notes.add(Kind::Differs, &machine.name, "packages", &text);
    }
}

fn carry_images(cluster: &KubeadmCluster, draft: &mut Draft, notes: &mut Notes) {
    let (Some(first), Some(version)) = (cluster.control_planes().next(), cluster.version()) else { return };
    let image = text(&first.read.container(API_SERVER)["image"]);
    let repository = image.split_once("/kube-apiserver:").map_or("registry.k8s.io", |(repository, _)| repository);
    draft.set("packages.image_repository", Some(repository).filter(|repository| *repository != "registry.k8s.io"));
    for machine in cluster.control_planes() {
        for component in COMPONENTS {
            let image = text(&machine.read.container(component)["image"]);
            let tag = image.strip_prefix(&format!("{repository}/{component}:"));
            if !tag.is_some_and(|tag| component == "etcd" || tag == format!("v{version}")) {
                let text = format!("kubeadm's image for {version} from {repository} replaces it, at the latest in an upgrade");
                notes.add(Kind::Missing, &machine.name, &format!("image {image}"), &text);
            }
        }
    }
}

fn note_programs(cluster: &KubeadmCluster, machine: &KubeadmMachine, notes: &mut Notes) {
    let KubeadmMachine { name: host, read, .. } = machine;
    if let Some(own) = read.kubelet_version().filter(|own| Some(*own) != cluster.version()) {
        notes.add(Kind::Differs, host, "kubernetes", &format!("the kubelet is {own}, and the spec has the API server's version"));
    }
    if !read.fact("swap").is_empty() {
        notes.add(Kind::Differs, host, "swap", "it is on; kubewright turns swap off when it prepares or upgrades a host");
    }
}

fn note_files(machine: &KubeadmMachine, notes: &mut Notes) {
    let KubeadmMachine { name: host, read, .. } = machine;
    let is_own_pod = |path: &&str| !COMPONENTS.iter().any(|name| *path == format!("{MANIFESTS}{name}.yaml"));
    for path in read.files_below(MANIFESTS).map(|(path, _)| path).filter(is_own_pod) {
        notes.add(Kind::Differs, host, path, &format!("this static pod is yours; {ONLY_THERE}"));
    }
    for (path, _) in ["kubelet", "containerd"].into_iter().flat_map(|unit| read.list_drop_ins(unit)) {
        match path.ends_with("/10-kubeadm.conf") {
            // The package has one. `adopt` names what was added to it.
            true if !path.starts_with("/etc/") => {}
            true => notes.add(
                Kind::Differs,
                host,
                path,
                "the first update replaces it; the spec has its flags, and nothing else of it",
            ),
            false
                if ["25-network.conf", "30-resolver.conf"]
                    .iter()
                    .any(|name| path.ends_with(&format!("kubelet.service.d/{name}"))) =>
            {
                notes.add(Kind::Missing, host, path, "kubewright uses that name for a drop-in of its own, so rename yours")
            }
            false => notes.add(Kind::Differs, host, path, ONLY_THERE),
        }
    }
    let is_other_variable =
        |line: &str| line.contains('=') && !line.trim().starts_with(['#', '-']) && !line.contains("KUBELET_EXTRA_ARGS");
    for path in ["/etc/default/kubelet", "/etc/sysconfig/kubelet"] {
        if read.file(path).is_some_and(|content| content.lines().any(is_other_variable)) {
            notes.add(Kind::Differs, host, path, "the spec has its flags, but not its other variables");
        }
    }
    let of_runtime: &[&str] = match read.runtime().unwrap_or_default() {
        Runtime::Containerd | Runtime::UpstreamContainerd => &["/etc/containerd/"],
        Runtime::CriO => &["/etc/crio/", "/etc/containers/"],
        Runtime::Docker => &["/etc/docker/"],
    };
    let places = [of_runtime, &["/var/lib/kubelet/", "/etc/keepalived/", "/etc/haproxy/"]].concat();
    for path in read.fact("paths").lines().filter(|path| places.iter().any(|place| path.starts_with(place))) {
        match path {
            "/etc/docker/daemon.json" => {
                notes.add(Kind::Missing, host, path, "it is not imported, and kubewright writes its own")
            }
            _ if path.ends_with("/hosts.toml") => {}
            _ => notes.add(Kind::Differs, host, path, ONLY_THERE),
        }
    }
}
