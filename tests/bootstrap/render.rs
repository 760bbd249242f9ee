//! What `kubewright render` shows: and what must never be in it.

use std::collections::BTreeMap;
use std::path::Path;

use kubewright::cluster::{Cluster, Cni, Image, ImageAlias, Packages, Role};
use kubewright::pki::Pki;
use kubewright::recipe::{Machine, render, render_fleet, user_data};

use crate::bootstrap::goldens::golden;
use crate::support::fleet::{cluster, fleet, machine};

fn spec() -> Cluster {
    let mut spec = cluster("ssh-ed25519 AAAA", Path::new("/key"), Path::new("/bundle"));
    spec.packages = Packages::Apt { mirror: None, signing_key: None, key_text: None };
    spec
}

fn machines() -> Vec<Machine> {
    vec![
        machine("control-plane-us-east-1a-1", "control-plane", "i-0a", "10.20.0.4"),
        machine("control-plane-us-east-1b-1", "control-plane", "", ""),
        machine("nodes-us-east-1a-1", "nodes", "", ""),
    ]
}

fn text(files: &BTreeMap<String, Vec<u8>>, path: &str) -> String {
    let file = files.get(path).unwrap_or_else(|| panic!("{path} is not among {:?}", files.keys()));
    String::from_utf8(file.clone()).unwrap()
}

#[test]
fn user_data_is_as_a_reader_expects_it() {
    let spec = spec();
    let text = user_data(&spec, &spec.groups[0]).unwrap();
    golden("user-data.yaml", &text);
}

#[test]
fn sshd_is_told_a_port_of_its_own_where_the_image_is_known() {
    let of = |port: u16, image: &Image| {
        let mut spec = spec();
        (spec.ssh.port, spec.groups[0].launch_mut().unwrap().image) = (port, image.clone());
        user_data(&spec, &spec.groups[0]).unwrap()
    };
    let plain = of(22, &Image::Alias(ImageAlias::Debian12));
    let own = Image::Ami("ami-0123456789abcdef0".into());
    assert_eq!((of(22, &own), of(2222, &own)), (plain.clone(), plain.clone()), "an image of somebody's own is left alone");
    for alias in ImageAlias::ALL {
        let image = Image::Alias(alias);
        assert_eq!(of(22, &image), plain, "{alias:?}");
        let text = of(2222, &image);
        assert!(text.starts_with(&plain), "{text}");
        let read: serde_json::Value = serde_saphyr::from_str(&text).unwrap();
        assert_eq!(read["write_files"][0]["path"], "/etc/ssh/sshd_config.d/10-kubewright.conf");
        assert_eq!(read["write_files"][0]["content"], "Port 2222\n");
        let restarts =
            read["runcmd"].as_array().is_some_and(|commands| commands.contains(&["systemctl", "start", "ssh.socket"].into()));
        assert_eq!(restarts, [ImageAlias::Ubuntu2404, ImageAlias::Ubuntu2604].contains(&alias), "{alias:?}");
    }
}

#[test]
fn old_minors_get_v1beta3_with_maps_and_new_ones_v1beta4_with_lists() {
    for minor in 29..=38 {
        let mut spec = spec();
        spec.kubernetes = format!("1.{minor}.1").parse().unwrap();
        let files = render(&spec, &machines(), None).unwrap();
        let init = text(&files, "control-plane-us-east-1a-1/etc/kubernetes/kubewright/init.yaml");
        let (version, args) = match minor {
            ..31 => ("kubeadm.k8s.io/v1beta3", "    \"profiling\": \"false\""),
            _ => ("kubeadm.k8s.io/v1beta4", "  - {\"name\":\"profiling\",\"value\":\"false\"}"),
        };
        assert!(init.contains(version) && init.contains(args) && init.contains(&format!("\"v1.{minor}.1\"")), "{init}");
        let list = text(&files, "nodes-us-east-1a-1/etc/apt/sources.list.d/kubernetes.list");
        assert!(list.contains(&format!("/v1.{minor}/deb/")), "{list}");
    }
}

#[test]
fn no_secret_is_ever_rendered_and_every_machine_but_a_bastion_has_its_files() {
    let mut spec = spec();
    spec.groups.push(crate::support::fleet::group("bastion", Role::Bastion, 1));
    let mut all = machines();
    all.push(machine("bastion-1", "bastion", "i-0b", "10.20.0.9"));
    let pki = Pki::generate(jiff::Timestamp::now()).unwrap();
    let files = render_fleet(&fleet(&spec, &pki, &all, &[])).unwrap();
    for (path, content) in &files {
        let content = String::from_utf8_lossy(content);
        assert!(!path.starts_with("bastion"), "{path}");
        for (name, secret) in pki.to_files() {
            let inside = secret.expose().lines().nth(1).unwrap_or(secret.expose());
            assert!(!content.contains(inside), "{path} holds {name}");
        }
        assert!(!content.contains("PRIVATE KEY"), "{path}");
    }
    for machine in machines() {
        assert!(files.keys().filter(|path| path.starts_with(&machine.slot)).count() >= 7, "{}", machine.slot);
    }
}

#[test]
fn what_is_laid_over_the_pod_network_is_a_file_of_the_first_control_plane() {
    let folder = "etc/kubernetes/kubewright/cni";
    let mut spec = spec();
    for (cni, names) in [
        (Cni::Calico, &["kustomization.yaml", "settings.yaml"][..]),
        (Cni::Cilium, &["values.yaml"]),
        (Cni::Flannel, &["kustomization.yaml", "settings.yaml"]),
        (Cni::None, &[]),
    ] {
        spec.network.cni = cni;
        let files = render(&spec, &machines(), None).unwrap();
        let found: Vec<&String> = files.keys().filter(|path| path.contains("/cni/")).collect();
        let wanted: Vec<String> = names.iter().map(|name| format!("control-plane-us-east-1a-1/{folder}/{name}")).collect();
        assert_eq!(found, wanted.iter().collect::<Vec<_>>(), "{cni:?}");
        if cni != Cni::None {
            let name = names.last().unwrap();
            golden(&format!("{}-{name}", cni.as_str()), &text(&files, &format!("control-plane-us-east-1a-1/{folder}/{name}")));
        }
    }
}

#[test]
fn containerd_reads_what_others_add_to_its_configuration() {
    let files = render(&spec(), &machines(), None).unwrap();
    for (version, of) in [(2, "1"), (3, "2"), (4, "2.3 and newer")] {
        let path = format!("etc/containerd/config.toml (containerd {of})");
        let config: toml::Table = text(&files, &format!("nodes-us-east-1a-1/{path}")).parse().unwrap();
        assert_eq!(config["version"].as_integer(), Some(version));
        assert_eq!(config["imports"].as_array().unwrap(), &["/etc/containerd/conf.d/*.toml".into()], "{path}");
    }
}

#[test]
fn each_architecture_gets_its_own_folder_where_there_is_one() {
    for (inner, arch, other) in [("arm64", "aarch64", "x86_64"), ("amd64", "x86_64", "aarch64")] {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join(inner)).unwrap();
        assert_eq!(
            [arch, other].map(|arch| kubewright::recipe::Bundle::folder(root.path(), arch)),
            [root.path().join(inner), root.path().into()]
        );
    }
}
