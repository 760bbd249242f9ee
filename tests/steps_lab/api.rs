//! Steps against a real API server and etcd, without controllers or nodes. The cases are the functions of `api.sh`, `addons.sh`, `trust.sh` and `login.sh`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use kubewright::cluster::pod_roles::PodRole;
use kubewright::cluster::{Cluster, Gpu};
use kubewright::pki::Pki;
use kubewright::recipe::{manifests_of, script_of};
use kubewright::task::NodeTask;
use libtest_mimic::{Failed, Trial};

use crate::steps_lab::run_on_machine;
use crate::support::fleet::{cluster, fleet, machine};
use crate::support::lab::Lab;
use crate::support::suites::time_trial;
use crate::support::worker_rights;

pub fn trials() -> Vec<Trial> {
    let trial = |name: &'static str, needs_helm| time_trial(format!("api::{name}"), move || run_case(name, needs_helm));
    vec![
        trial("a_pod_with_a_role_may_repeat_keys", false),
        trial("a_pod_gets_an_existing_role", false),
        trial("a_refused_pod_is_the_cause", false),
        trial("a_timeout_says_what_blocks_its_object", false),
        trial("a_restore_lets_api_servers_reach_kubelets", false),
        trial("a_manifest_takes_only_what_is_its_own", false),
        trial("trust_a_worker_owns_only_itself", false),
        trial("trust_a_tenant_reaches_no_reserved_node", false),
        trial("crds_of_enabled_subcharts_are_upgraded", true),
        trial("a_chart_takes_only_what_is_its_own", true),
        trial("a_chart_moves_with_its_crds_or_stays", true),
        trial("a_crd_has_one_owner", true),
        trial("a_refused_uninstall_can_be_reverted", true),
        trial("only_webhooks_that_leave_are_deleted", true),
        trial("ledgers_of_released_versions_are_understood", true),
        trial("login_follows_the_spec_without_a_restart", false),
        trial("login_fails_while_an_issuer_is_down", false),
    ]
}

/// The Helm on the PATH, or conda-forge's, or else the lab's, which takes minutes to build.
fn find_helm(lab: &Lab) -> PathBuf {
    let (path, prefix) = (std::env::var_os("PATH").unwrap_or_default(), lab.folder.join("cache/conda-forge/helm"));
    let find =
        || std::env::split_paths(&path).chain([prefix.join("bin")]).map(|one| one.join("helm")).find(|helm| helm.is_file());
    let install = || {
        let words = "create --yes --quiet --no-deps --override-channels --channel conda-forge kubernetes-helm>=3.17,<4 --prefix";
        Command::new("micromamba").args(words.split(' ')).arg(&prefix).status().ok().and_then(|_| find())
    };
    find().or_else(install).unwrap_or_else(|| {
        assert!(lab.command(&["bundle", "--kubernetes", &lab.kubernetes(), "--company"]).status().unwrap().success());
        lab.folder.join(format!("bundle-company-{}/bin/helm", lab.kubernetes()))
    })
}

fn run_case(name: &str, needs_helm: bool) -> Result<(), Failed> {
    let (lab, directory) = (Lab::of_environment()?, tempfile::tempdir()?);
    let at = |name: &str| directory.path().join(name);
    for program in ["etcd", "kube-apiserver", "kubeadm", "kubectl"] {
        let printed = lab.ask(&["components", "--kubernetes", &lab.kubernetes(), "--only", program]);
        fs::copy(printed.lines().last().ok_or("the lab names no program")?, at(program))?;
    }
    if needs_helm {
        fs::copy(find_helm(&lab), at("helm"))?;
    }
    let mut cluster = cluster("", Path::new(""), Path::new(""));
    cluster.kubernetes = lab.kubernetes().trim().parse().unwrap();
    cluster.iam.pod_roles = vec![
        PodRole { account: "default/app".into(), ..PodRole::default() },
        PodRole {
            account: "default/own".into(),
            role_arn: Some("arn:aws:iam::111122223333:role/own".into()),
            ..PodRole::default()
        },
    ];
    cluster.iam.role_annotations = name == "a_pod_gets_an_existing_role";
    let fleet =
        fleet(&cluster, &Pki::generate(jiff::Timestamp::now())?, &[machine("a", "control-plane", "i-1", "10.20.0.4")], &[]);
    fs::write(at("add-ons"), script_of(NodeTask::Addons, &fleet, "a", "add-ons")?)?;
    let confine = script_of(NodeTask::Maintain, &fleet, "a", "confine-workers")?;
    let source = |path: &str| fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path));
    // The step `add-ons` has the functions that this one includes.
    let tidy = source("templates/steps/etcd-tidy.sh.j2")?.replace("{{ live }}", "none").replace("{% include", "# include");
    fs::write(at("etcd-tidy"), confine.clone() + &tidy)?;
    let cases = if name.starts_with("login_") {
        super::login::write_steps(directory.path(), &cluster)?;
        source("tests/steps_lab/login.sh")?
    } else if name.starts_with("trust_") {
        write_manifests(directory.path(), cluster)?;
        confine
            + &source("tests/steps_lab/trust.sh")?
            + "start_api_server --authorization-mode=Node --enable-admission-plugins=NodeRestriction --allow-privileged"
    } else {
        source("tests/steps_lab/addons.sh")? + "start_api_server"
    };
    let script = format!("{}\n{cases}\n{name}", source("tests/steps_lab/api.sh")?);
    std::thread::scope(|scope| {
        let case = scope.spawn(|| run_on_machine(&lab.folder.join("cache/base"), directory.path(), &script));
        while !case.is_finished() {
            answer_question(directory.path())?;
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok::<_, Failed>(case.join().unwrap()?)
    })?;
    if name == "trust_a_worker_owns_only_itself" {
        let expected = ["kubelet", "calico-node", "ebs-csi-node", "metrics-server", "local-path-helper", "nvidia-device-plugin"];
        worker_rights::assert_only_listed_rights(&fs::read_to_string(at("rights"))?, &expected);
    }
    Ok(())
}

/// Those of all built-in add-ons.
fn write_manifests(directory: &Path, mut cluster: Cluster) -> Result<(), Failed> {
    let features = serde_json::json!({
        "cloud_controller": true, "volumes": true, "volume_snapshots": true, "metrics_server": true, "local_volumes": "/srv",
        "cluster_autoscaler": true, "load_balancer_controller": true, "external_dns": ["example.com"],
    });
    cluster.features = serde_json::from_value(features)?;
    cluster.components.reserves_control_plane = true;
    cluster.groups.iter_mut().for_each(|group| group.settings.gpu = Some(Gpu::Nvidia));
    fs::create_dir(directory.join("manifests"))?;
    for (name, text) in manifests_of(&cluster)?.into_iter().filter(|(name, _)| !name.contains("values")) {
        // Custom resources and webhooks would need their controllers.
        let is_wanted = |object: &&str| {
            !["kind: VolumeSnapshotClass", "WEBHOOK_", "kind: APIService"].iter().any(|word| object.contains(word))
        };
        fs::write(
            directory.join("manifests").join(name),
            Vec::from_iter(text.split("\n---\n").filter(is_wanted)).join("\n---\n"),
        )?;
    }
    Ok(fs::write(directory.join("worker-rights.sh"), worker_rights::SCRIPT)?)
}

/// Does what a run does while it follows the step.
fn answer_question(directory: &Path) -> std::io::Result<()> {
    let at = |ending: &str| directory.join("step").with_extension(ending);
    let Ok(text) = fs::read_to_string(at("question")) else { return Ok(()) };
    let (number, question) = text.split_once('\n').unwrap();
    fs::write(at("answering"), format!("{number}\n{}", kubewright::ownership::answer(question)))?;
    fs::remove_file(at("question"))?;
    fs::rename(at("answering"), at("answer"))
}
