//! `repair` on real Kubernetes. A loop stands in for the timer, and starts two runners at once.

use std::time::{Duration, Instant};

use crate::lab::hosts::{applied, done};
use crate::lab::scaling::aws;
use crate::lab::upgrade::UPGRADE;
use crate::support::cluster::{Cluster, Done, HA, words};
use crate::support::lab::{Lab, until};
use crate::support::machine::machines;

const REPAIR: [&str; 4] = ["repair", "--after", "45s", "--yes"];
const DAMAGE: &str = "systemctl stop kubelet && crictl stop -t 0 $(crictl ps -q --name '^etcd$') && \
    dd if=/dev/urandom of=/var/lib/etcd/member/snap/db bs=4096 count=8 conv=notrunc,fsync && systemctl start kubelet";

fn repair_until(cluster: &Cluster<'_>, case: &str, word: &str) {
    let begun = Instant::now();
    until(case, UPGRADE, || {
        std::thread::sleep(Duration::from_secs(10));
        let runs = std::thread::scope(|scope| {
            [(); 2].map(|()| scope.spawn(|| cluster.run(&REPAIR))).map(|run| run.join().expect("a run"))
        });
        // The worker's kubelet may hang on the API server of a damaged member. The worker is left alone meanwhile.
        let is_fine =
            |run: &Done| run.code == Some(0) || (run.code == Some(5) && words(&run.err).contains("does not reach the API"));
        assert!(runs.iter().all(is_fine), "{runs:?}");
        let count = runs.iter().filter(|run| run.out.contains(word)).count();
        assert!(count < 2, "{runs:?}");
        count == 1
    });
    cluster.assert_ready(4);
    println!("{case}: valid again after {} s", begun.elapsed().as_secs());
    cluster.ok(&REPAIR).says(&["Nothing to repair"]);
}

pub fn heals(lab: &Lab) {
    let cluster = Cluster::real(lab, "repair", true);
    applied(&cluster, "create", &cluster.spec(HA).count("nodes", 1), &[]);
    cluster.assert_ready(4);
    let terminate = |instance: &str| aws(lab, &["ec2", "terminate-instances", "--instance-ids", instance]);

    machines(lab)[3].sh("systemctl stop kubelet");
    repair_until(&cluster, "a stopped kubelet", "Rebooted:");
    terminate(&machines(lab)[1].instance);
    repair_until(&cluster, "a terminated control-plane node", "Replaced:");
    machines(lab)[0].sh(DAMAGE);
    repair_until(&cluster, "a damaged etcd member", "Replaced:");
    cluster.assert_no_op();

    machines(lab)[..2].iter().for_each(|machine| drop(terminate(&machine.instance)));
    cluster.run(&REPAIR).expect(5).says(&["etcd has no quorum", "etcd restore"]);
    done(&cluster, &["delete", "cluster", &cluster.name, "--purge"], &[]);
}
