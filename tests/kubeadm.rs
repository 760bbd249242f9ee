//! The real kubeadm of the oldest minor that builds, of the newest, and of the one that the lab runs, reads what kubewright writes
//! for that minor: the golden files of `tests/bootstrap`, every example and every setting.

use std::path::{Path, PathBuf};
use std::process::Command;

fn of(name: &str) -> PathBuf {
    std::env::var_os(name).expect("there is no lab (KUBEWRIGHT_LAB_BIN, KUBEWRIGHT_LAB_DIR); run ./test").into()
}

fn version_of_the_lab() -> String {
    std::fs::read_to_string(of("KUBEWRIGHT_LAB_DIR").join("bundle/VERSION")).expect("the lab's bundle")
}

#[test]
fn the_kubeadm_of_the_lab_takes_what_kubewright_writes() {
    takes_every_golden_file_without_a_warning(&version_of_the_lab());
    gives_the_settings_step_the_config_map_of_kube_proxy(&version_of_the_lab());
}

/// Without the release servers, each of these is built from source the first time.
mod slow {
    #[test]
    fn the_oldest_and_the_newest_kubeadm_take_what_kubewright_writes() {
        for version in ["1.29.6", "1.37.0"] {
            super::takes_every_golden_file_without_a_warning(version);
            super::gives_the_settings_step_the_config_map_of_kube_proxy(version);
        }
    }
}

/// The lab fetches or builds it, or has it from before.
fn kubeadm(version: &str) -> PathBuf {
    let done = Command::new(of("KUBEWRIGHT_LAB_BIN"))
        .arg("--dir")
        .arg(of("KUBEWRIGHT_LAB_DIR"))
        .args(["components", "--kubernetes", version, "--only", "kubeadm"])
        .output()
        .expect("the lab's program");
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let printed = String::from_utf8(done.stdout).expect("a path");
    printed.lines().last().expect("a path").into()
}

/// The configuration files of a golden file: the lines after `# SLOT: init.yaml` or `join.yaml`.
fn configurations(golden: &str) -> Vec<(String, String)> {
    let mut found: Vec<(String, String)> = Vec::new();
    for line in golden.lines() {
        match line.strip_prefix("# ") {
            Some(name) => found.push((name.to_owned(), String::new())),
            None => {
                if let Some((_, text)) = found.last_mut() {
                    text.push_str(line);
                    text.push('\n');
                }
            }
        }
    }
    found.retain(|(name, _)| name.ends_with(": init.yaml") || name.ends_with(": join.yaml"));
    found
}

/// What kubeadm says of a file; an empty text: nothing at all.
fn validate(kubeadm: &Path, folder: &Path, text: &str) -> Result<String, String> {
    let file = folder.join("config.yaml");
    std::fs::write(&file, text).expect("a file");
    let done = Command::new(kubeadm).args(["config", "validate", "--config"]).arg(&file).output().expect("kubeadm");
    let said = [done.stdout, done.stderr].map(|text| String::from_utf8_lossy(&text).into_owned()).concat();
    if done.status.success() { Ok(said) } else { Err(said) }
}

fn takes_every_golden_file_without_a_warning(version: &str) {
    let folder = tempfile::tempdir().unwrap();
    let goldens = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/bootstrap/golden");
    let kubeadm = kubeadm(version);
    let minor = version.rsplit_once('.').unwrap().0;
    let mut seen = 0;
    for entry in std::fs::read_dir(goldens.join(minor)).unwrap().flatten() {
        let golden = std::fs::read_to_string(entry.path()).unwrap();
        for (name, text) in configurations(&golden) {
            // Join files are for a version that they do not name; Init's have to be of this patch.
            let text = text.replace(&format!("\"v{minor}.2\""), &format!("\"v{version}\""));
            let said = validate(&kubeadm, folder.path(), &text)
                .unwrap_or_else(|said| panic!("{version}: {}: {name}:\n{said}", entry.path().display()));
            assert!(!said.contains("WARNING") && !said.contains("deprecated"), "{version}: {name}:\n{said}");
            seen += 1;
        }
    }
    assert!(seen >= 10, "{version}: only {seen} files");
}

/// The step before `init` is worth something only if kubeadm notices.
#[test]
fn the_real_kubeadm_refuses_what_it_does_not_know() {
    let folder = tempfile::tempdir().unwrap();
    let golden = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/bootstrap/golden/1.34/settings.yaml"));
    let (_, init) = configurations(&golden.unwrap()).remove(0);
    let kubeadm = kubeadm(&version_of_the_lab());
    for (right, wrong, told) in [
        ("clusterName:", "clustrName:", "clustrName"),
        ("podSubnet: \"192.168.0.0/16\"", "podSubnet: \"192.168.0.0\"", "podSubnet"),
        ("maxPods: 60", "maxPods: \"many\"", "maxPods"),
        ("maxPods: 60", "maxPodz: 60", "maxPodz"),
        ("maxPerCore: 0", "maxPerKernel: 0", "maxPerKernel"),
    ] {
        assert!(init.contains(right), "{right}");
        let said = validate(&kubeadm, folder.path(), &init.replacen(right, wrong, 1));
        assert!(said.as_ref().is_err_and(|said| said.contains(told)), "{wrong}: {said:?}");
    }
}

/// Minors differ in how they print it.
fn gives_the_settings_step_the_config_map_of_kube_proxy(version: &str) {
    let step = include_str!("../templates/lib/settings-cluster.sh.j2").replace("{% include", "# include");
    let script = format!("{step}\nNEW=$PWD ADMIN=/dev/null CLUSTER=init.yaml\nsystem() {{ cat >map; }}\nproxy_settings");
    let (folder, minor) = (tempfile::tempdir().unwrap(), version.rsplit_once('.').unwrap().0);
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/bootstrap/golden/{minor}/minimal.yaml"));
    std::fs::write(folder.path().join("init.yaml"), configurations(&std::fs::read_to_string(golden).unwrap()).remove(0).1)
        .unwrap();
    let path = format!("{}:/usr/bin:/bin", kubeadm(version).parent().unwrap().display());
    let done =
        Command::new("unshare").args(["--net", "sh", "-euc", &script]).env("PATH", path).current_dir(&folder).output().unwrap();
    assert!(done.status.success(), "{version}: {}", String::from_utf8_lossy(&done.stderr));
    let map: serde_json::Value = serde_saphyr::from_str(&std::fs::read_to_string(folder.path().join("map")).unwrap()).unwrap();
    assert!(
        map["kind"] == "ConfigMap" && map["data"]["config.conf"].as_str().unwrap().contains("clusterCIDR: 192.168.0.0/16"),
        "{version}: {map}"
    );
}
