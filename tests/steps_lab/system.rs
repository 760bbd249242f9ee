//! What steps leave in a machine's files. systemd, kubeadm and the kernel's tools are stand-ins.

use std::path::Path;

use kubewright::cluster::{Cluster, Packages, Runtime};
use kubewright::pki::Pki;
use kubewright::recipe::script_of;
use kubewright::task::NodeTask;
use libtest_mimic::{Failed, Trial};

use crate::steps_lab::run_on_machine;
use crate::support::fleet::{cluster, fleet, machine};
use crate::support::lab::Lab;
use crate::support::suites::time_trial;

pub fn trials() -> Vec<Trial> {
    vec![
        time_trial("system::cloud_init_keeps_the_lines_of_etc_hosts", keep_hosts_lines),
        time_trial("system::networkd_keeps_foreign_routes_on_debian", keep_foreign_routes),
        time_trial("system::conntrack_is_loaded_now_and_at_boot", load_conntrack),
        time_trial("system::only_the_newest_backups_of_kubeadm_stay", prune_backups),
        time_trial("system::a_kubelet_on_docker_takes_no_websockets", turn_websockets_off),
    ]
}

fn from_apt() -> Cluster {
    Cluster {
        packages: Packages::Apt { mirror: None, signing_key: None, key_text: None },
        ..cluster("", Path::new(""), Path::new(""))
    }
}

/// Runs these commands on a worker, below the step's definitions.
fn run_with_step(cluster: &Cluster, task: NodeTask, name: &str, commands: &str) -> Result<(), Failed> {
    let fleet = fleet(cluster, &Pki::generate(jiff::Timestamp::now())?, &[machine("a", "nodes", "i-1", "10.20.0.4")], &[]);
    let script = script_of(task, &fleet, "a", name)? + "systemctl() { echo 0; }\nsysctl() { :; }\nset -x\n" + commands;
    Ok(run_on_machine(&Lab::of_environment()?.folder.join("cache/base"), tempfile::tempdir()?.path(), &script)?)
}

fn keep_hosts_lines() -> Result<(), Failed> {
    let host = "touch $DIR/reset; mkdir -p /etc/cloud/templates; cd /etc/cloud/templates; echo own | tee hosts.debian.tmpl >hosts.redhat.tmpl";
    let check = "main; main; for file in hosts.*; do [ \"$(grep -v '^#' $file | xargs)\" = 'own 10.20.0.4 i-1' ]; done";
    run_with_step(&from_apt(), NodeTask::Prepare, "hosts", &format!("{host}; {check}"))?;
    let joined_earlier = "block /etc/hosts node '10.20.0.4 i-1'";
    run_with_step(&from_apt(), NodeTask::Maintain, "defaults", &format!("{joined_earlier}; {host}; {check}"))
}

fn keep_foreign_routes() -> Result<(), Failed> {
    run_with_step(
        &from_apt(),
        NodeTask::Maintain,
        "defaults",
        "main; grep -x ManageForeignRoutes=no /etc/systemd/networkd.conf.d/*",
    )
}

fn load_conntrack() -> Result<(), Failed> {
    let commands = "umount /proc; container() { false; }; modprobe() { echo $1 >>/loaded; }; cat() { echo 1; }
        main; grep -x nf_conntrack /loaded; grep -x nf_conntrack /etc/modules-load.d/kubewright.conf";
    run_with_step(&from_apt(), NodeTask::Prepare, "kernel", commands)
}

fn prune_backups() -> Result<(), Failed> {
    let commands = r#"kubeadm() { :; }; main
        mkdir -p /etc/kubernetes/tmp/own; cd /etc/kubernetes/tmp
        for kind in backup-etcd- backup-manifests- kubelet-config; do
          for days in 3 1 2; do mkdir -p kubeadm-$kind$days/data; touch -d "-$days days" kubeadm-$kind$days; done
        done
        (kubeadm() { exit 1; }; main) || :
        [ "$(ls | wc -l)" = 10 ]
        main; [ "$(echo *)" = 'kubeadm-backup-etcd-1 kubeadm-backup-manifests-1 kubeadm-kubelet-config1 own' ]"#;
    run_with_step(&from_apt(), NodeTask::Upgrade, "upgrade", commands)
}

fn turn_websockets_off() -> Result<(), Failed> {
    let check = "main; grep 'ExtendWebSocketsToKubelet\":false' /etc/kubernetes/kubewright/patches/kubeletconfiguration*";
    for (minor, runtime, is_in_spec, is_off) in [
        (36, Runtime::Docker, false, true),
        (35, Runtime::Docker, false, false),
        (36, Runtime::CriO, false, false),
        (36, Runtime::Docker, true, false),
    ] {
        let mut cluster = from_apt();
        (cluster.kubernetes.minor, cluster.groups[1].settings.runtime) = (minor, runtime);
        let gates = serde_json::json!({"ExtendWebSocketsToKubelet": true});
        cluster.components.kubelet.extend(is_in_spec.then(|| ("featureGates".to_owned(), gates)));
        for task in [NodeTask::Prepare, NodeTask::Upgrade] {
            assert_eq!(run_with_step(&cluster, task, "patches", check).is_ok(), is_off, "{task:?} {minor} {runtime:?}");
        }
    }
    Ok(())
}
