//! What a bundle names, checks and sends.

use serde_json::json;

use super::*;

/// A bundle of one image archive, with the `manifest.json` given.
fn bundle(manifest: &str) -> (tempfile::TempDir, Bundle) {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path();
    let mut archive = tar::Builder::new(Vec::new());
    for (path, text) in [("layer/layer.tar", "x"), ("manifest.json", manifest)] {
        let mut header = tar::Header::new_ustar();
        header.set_size(text.len() as u64);
        archive.append_data(&mut header, path, text.as_bytes()).unwrap();
    }
    let archive = archive.into_inner().unwrap();
    let files: [(&str, &[u8]); 5] = [
        ("bin/kubeadm", b"a"),
        ("bin/kubelet", b"b"),
        ("bin/kubectl", b"c"),
        ("systemd/kubelet.service", b"d"),
        ("images/etcd.tar", &archive),
    ];
    let mut sums = String::new();
    for (path, bytes) in files {
        std::fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        std::fs::write(root.join(path), bytes).unwrap();
        sums += &format!("{}  {path}\n", crate::digest::sha256(bytes));
    }
    std::fs::write(root.join("VERSION"), "1.34.2").unwrap();
    std::fs::write(root.join("SHA256SUMS"), sums).unwrap();
    let bundle = Bundle::load(root, "1.34.2".parse().unwrap(), crate::cluster::Cni::None).unwrap();
    (folder, bundle)
}

#[test]
fn an_image_that_the_machine_has_whole_and_by_all_its_names_is_not_sent() {
    let digest = "ab".repeat(32);
    let (_folder, bundle) = bundle(&format!(r#"[{{"Config":"{digest}.json","RepoTags":["r/etcd:1","r/etcd:latest"]}}]"#));
    let wanted = bundle.wanted(Role::ControlPlane);
    let config = format!("sha256:{digest}");
    let set = |parts: &[&str]| parts.iter().map(|part| part.to_string()).collect::<BTreeSet<_>>();
    let present = bundle.present(&wanted, &set(&[&config, "r/etcd:1", "r/etcd:latest"]));
    assert!(present.len() == 1 && present.iter().all(|line| line.ends_with("  images/etcd.tar")), "{present:?}");
    for lacking in [&[config.as_str(), "r/etcd:1"][..], &["r/etcd:1", "r/etcd:latest"], &[]] {
        assert_eq!(bundle.present(&wanted, &set(lacking)), BTreeSet::new(), "{lacking:?}");
    }
}

#[test]
fn an_image_that_is_nowhere_is_named_and_one_that_was_lost_is_sent_again() {
    let digest = "ab".repeat(32);
    let version = "1.34.2".parse().unwrap();
    for role in [Role::ControlPlane, Role::Node] {
        let mut names = needed_images(version, role);
        for name in names.iter_mut().filter(|name| name.ends_with(':')) {
            *name += "v7";
        }
        let needed = needed_images(version, role);
        for left_out in 0..=names.len() {
            let some: Vec<&String> = names.iter().enumerate().filter(|(at, _)| *at != left_out).map(|(_, name)| name).collect();
            let manifest = json!([{"Config": format!("{digest}.json"), "RepoTags": some}]);
            let (_folder, bundle) = bundle(&manifest.to_string());
            let wanted = bundle.wanted(Role::ControlPlane);
            let missing = bundle.lacking(&wanted, &needed, &BTreeSet::new());
            assert_eq!(missing.as_ref(), needed.get(left_out), "{role:?}");
            let own = names.get(left_out).cloned().into_iter().collect();
            assert_eq!(bundle.lacking(&wanted, &needed, &own), None, "an AMI brings it");
            let mut all: BTreeSet<String> = some.into_iter().cloned().chain([format!("sha256:{digest}")]).collect();
            assert!(bundle.lost(&wanted, &all).is_empty());
            all.pop_last();
            assert_eq!(bundle.lost(&wanted, &all).len(), 1);
        }
    }
    let (_folder, bundle) = bundle("[]");
    let wanted = bundle.wanted(Role::ControlPlane);
    let needed = needed_images(version, Role::Node);
    assert_eq!(bundle.lacking(&wanted, &needed, &BTreeSet::new()), None, "who knows what an archive of another form holds");
    assert!(bundle.lost(&wanted, &BTreeSet::new()).is_empty());
}

#[test]
fn a_program_for_another_kind_of_machine_is_found() {
    let (folder, bundle) = bundle("[]");
    assert_eq!(bundle.foreign("x86_64").unwrap(), None, "scripts are for every machine");
    let elf = |machine: u8| [&b"\x7fELF\x02\x01"[..], &[0; 12], &[machine, 0, 9, 9]].concat();
    for (machine, x86, arm) in [(0x3e, None, Some("x86_64")), (0xb7, Some("aarch64"), None)] {
        std::fs::write(folder.path().join("bin/kubelet"), elf(machine)).unwrap();
        assert_eq!(bundle.foreign("x86_64").unwrap(), x86.map(|other| ("bin/kubelet", other)));
        assert_eq!(bundle.foreign("aarch64").unwrap(), arm.map(|other| ("bin/kubelet", other)));
    }
    std::fs::write(folder.path().join("bin/kubelet"), elf(0xf3)).unwrap();
    assert!(bundle.foreign("x86_64").unwrap().is_some());
}

#[test]
fn an_archive_that_does_not_say_what_it_holds_is_always_sent() {
    for manifest in ["[]", "{}", r#"[{"Config":"x.json","RepoTags":["a"]}]"#, r#"[{"Config":"y"}]"#] {
        let manifest = if manifest == "{}" { "[{}]" } else { manifest };
        let (_folder, bundle) = bundle(manifest);
        let wanted = bundle.wanted(Role::ControlPlane);
        assert_eq!(bundle.present(&wanted, &BTreeSet::from(["a".to_owned()])), BTreeSet::new(), "{manifest}");
    }
}
