//! A bundle is checked where it lies, before a machine gets any of it.

use std::collections::BTreeSet;

use kubewright::cluster::{Cni, Role};
use kubewright::recipe::Bundle;

#[test]
fn a_bundle_of_another_version_or_with_damage_is_refused_before_anything_is_sent() {
    let dir = tempfile::tempdir().unwrap();
    let write = |path: &str, text: &str| {
        let path = dir.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    };
    let version = "1.34.2".parse().unwrap();
    let load = || Bundle::load(dir.path(), version, Cni::None);
    assert!(load().unwrap_err().contains("VERSION"));
    let files = ["bin/kubeadm", "bin/kubelet", "bin/kubectl", "systemd/kubelet.service", "images/etcd.tar", "images/pause.tar"];
    for file in files {
        write(file, file);
    }
    let sum = |text: &str| {
        let hash = <sha2::Sha256 as sha2::Digest>::digest(text.as_bytes());
        hash.iter().map(|byte| format!("{byte:02x}")).collect::<String>()
    };
    let sums = |files: &[&str]| files.iter().map(|file| format!("{}  {file}\n", sum(file))).collect::<String>();
    write("SHA256SUMS", &sums(&files));
    write("VERSION", "v1.33.9\n");
    let error = load().unwrap_err();
    assert!(error.contains("1.33.9") && error.contains("1.34.2"), "{error}");
    write("VERSION", "v1.34.2\n");
    let bundle = load().unwrap();
    let names = |role| bundle.wanted(role).iter().map(|line| line[66..].to_string()).collect::<Vec<_>>();
    assert_eq!(names(Role::ControlPlane), files);
    assert_eq!(names(Role::Node).len(), files.len() - 1, "workers do not get etcd");
    for (cni, wanted) in [
        (Cni::Calico, &["manifests/calico.yml"][..]),
        (Cni::Cilium, &["bin/helm", "manifests/cilium.tgz"]),
        (Cni::Flannel, &["manifests/flannel.yml"]),
    ] {
        wanted.iter().for_each(|file| write(file, file));
        let all: Vec<&str> = files.iter().chain(wanted).copied().collect();
        write("SHA256SUMS", &sums(&all));
        let bundle = Bundle::load(dir.path(), version, cni).unwrap();
        assert_eq!(bundle.wanted(Role::ControlPlane).len(), all.len());
        assert_eq!(bundle.wanted(Role::Node).len(), files.len() - 1, "a control-plane node installs the pod network");
        assert_eq!(bundle.sum(wanted[0]), Some(sum(wanted[0]).as_str()));
        for missing in wanted {
            let rest: Vec<&str> = all.iter().copied().filter(|file| file != missing).collect();
            write("SHA256SUMS", &sums(&rest));
            let error = Bundle::load(dir.path(), version, cni).unwrap_err();
            assert!(error.contains(missing) && error.contains(cni.as_str()), "{error}");
        }
    }
    for missing in &files[..4] {
        let rest: Vec<&str> = files.iter().copied().filter(|file| file != missing).collect();
        write("SHA256SUMS", &sums(&rest));
        assert!(load().unwrap_err().contains(missing));
    }
    for bad in ["bin/../../etc/passwd", "/bin/x", "bin/a b", "bin/$(id)", "bin/x'"] {
        write("SHA256SUMS", &format!("{}{}  {bad}\n", sums(&files), sum("x")));
        assert!(load().unwrap_err().contains("SHA256SUMS:7"), "{bad}");
    }
    write("SHA256SUMS", &sums(&files));
    // Whatever the machine has already may be spoilt here; of the rest nothing may.
    for file in files {
        for harm in ["changed", "gone"] {
            write(file, harm);
            if harm == "gone" {
                std::fs::remove_file(dir.path().join(file)).unwrap();
            }
            let bundle = match load() {
                Ok(bundle) => bundle,
                // What images it has is read from the archives.
                Err(error) => {
                    assert!(harm == "gone" && file.starts_with("images/") && error.contains(file), "{error}");
                    continue;
                }
            };
            let wanted = bundle.wanted(Role::ControlPlane);
            let error = bundle.check(&wanted, &BTreeSet::new()).unwrap_err();
            assert!(error.contains(file) && (harm == "gone" || error.contains("does not match its checksum")), "{error}");
            let have = wanted.iter().filter(|line| line.ends_with(file)).cloned().collect();
            assert_eq!(bundle.check(&wanted, &have), Ok(()), "{file}");
        }
        write(file, file);
    }
    let bundle = load().unwrap();
    assert_eq!(bundle.check(&bundle.wanted(Role::ControlPlane), &BTreeSet::new()), Ok(()));
}
