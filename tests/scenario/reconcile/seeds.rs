//! Random edits of several keys, with kills, refused calls and other people's edits in between. A run of a saved plan drains, replaces
//! and changes nothing that the plan does not name, and its line ends at the file or is refused without a change.

use std::collections::{BTreeMap, BTreeSet};

use kubewright::cloud::fake::Fault;
use kubewright::desired::Slot;
use kubewright::operation::reconcile::Drain;
use kubewright::plan::Plan;
use kubewright::task::NodeTask;
use serde::Deserialize;

use crate::rolling::dice::Dice;
use crate::support::beside::SSM;
use crate::support::edits::Spec;
use crate::support::racks::rack;
use crate::support::size::is_sampled;
use crate::support::sweep::thin;
use crate::support::world::*;

const EDITS: &[&str] = &[
    "kubernetes = '1.34.9'",
    "kubernetes = '1.34.1'",
    "kubernetes = '1.35.4'",
    "kubernetes = '1.36.1'",
    "@nodes.machine_type = 't3.xlarge'",
    "@nodes.image = 'ubuntu-24.04'",
    "@nodes.count = 1",
    "@nodes.count = 4",
    "@nodes.name = 'workers'",
    "@nodes.labels.tier = 'web'",
    "@nodes.runtime = 'cri-o'",
    "@nodes.rolling_update.upgrade = 'replace'",
    "@nodes.rolling_update.max_surge = 2",
    "@nodes.hosts += { name = 'h9', address = '10.1.0.9' }",
    "-@nodes.hosts.h7",
    "@control-plane.machine_type = 't3.large'",
    "@batch.machine_type = 't3.xlarge'",
    "@batch.labels.tier = 'batch'",
    "instance_group += { name = 'more', role = 'node', count = 1, machine_type = 't3.large' }",
    "api_server.extra_args.event-ttl = '2h'",
    "kubelet.maxPods = 60",
    "api.access = ['198.51.100.0/24']",
    "tags.team = 'red'",
    "etcd.volume.size_gib = 40",
    "-iam",
];

/// The calls by which rolls and upgrades replace machines and publish them, and by which every run stamps the cluster.
const OF_MACHINES: &str = "RunInstances TerminateInstances ModifyInstanceAttribute CreateTags ChangeResourceRecordSets DeleteVolume \
    CreateLaunchTemplate DeleteLaunchTemplate UpdateAutoScalingGroup DetachInstances";

fn list_clusters() -> Vec<Spec> {
    let of = |text: &str, edit: &str| Spec::parse(text).edited(edit).unwrap();
    let batch = "{ name = 'batch', role = 'node', scale = { min = 2, max = 4 }, machine_type = 't3.large' }";
    vec![
        of(SMALL, "@nodes.count = 3"),
        of(&with_etcd_volume(LARGE), &format!("iam.node_policies = ['{SSM}']")),
        of(SMALL, &format!("instance_group += {batch}")),
        of(&rack("ssh.user = 'admin'", &[], &[1], &[7, 8]), "@planes.name = 'control-plane'"),
    ]
}

fn edit_keys(dice: &mut Dice, spec: &Spec, keys: u64) -> Spec {
    let of_ec2 = ["count", "machine_type", "image", "rolling_update", "tags", "access", "volume"];
    let fits = |edit: &&str| spec.0.get("aws").is_some() || !of_ec2.iter().any(|key| edit.contains(key));
    let edits = Vec::from_iter(EDITS.iter().copied().filter(fits));
    (0..keys).fold(spec.clone(), |spec, _| spec.edited(dice.from(&edits)).unwrap_or(spec))
}

#[derive(Deserialize)]
struct Saved {
    update: Plan,
    upgrade: Vec<String>,
    drains: Vec<Drain>,
    later_deletions: Vec<String>,
}

/// What the runs of one plan have done.
#[derive(Default)]
struct Ledger {
    /// By group, each instance with the version that it was drained for.
    drains: BTreeMap<String, BTreeSet<(String, String)>>,
}

impl Ledger {
    /// `None`: it was killed.
    async fn run(&mut self, world: &World, line: &str, plan: &Saved, what: &str) -> Option<Ran> {
        let (tasks, words) = (world.nodes.inner.asked().len(), Vec::from_iter(line.split(' ')));
        world.cloud.reset_log();
        let ran = tokio::select! {
            ran = world.run_alone(&words) => Some(ran),
            () = world.nodes.hung.notified() => None,
        };
        let what = format!("{what}\n{}", ran.as_ref().map(ToString::to_string).unwrap_or_default());
        for asked in world.nodes.inner.asked().split_off(tasks) {
            let version = asked.kubernetes.unwrap().to_string();
            assert!(version == plan.update.kubernetes || plan.upgrade.contains(&version), "{version}: {what}");
            if matches!(asked.task, NodeTask::Evict | NodeTask::Drain | NodeTask::DeletePods) {
                let group = Slot::read(&asked.slot, "us-east-1").unwrap().group;
                self.drains.entry(group).or_default().insert((asked.instance, version));
            }
        }
        for (group, drained) in &self.drains {
            let named =
                plan.drains.iter().filter(|drain| drain.group == *group).map(|drain| drain.machines as usize * drain.times);
            let instances = BTreeSet::from_iter(drained.iter().map(|(instance, _)| instance));
            // An interrupted roll may give up one new machine.
            let allowed = named.sum::<usize>();
            assert!(allowed > 0 && instances.len() <= allowed + 1, "{group}: {drained:?}: {what}");
        }
        let planned = BTreeSet::from_iter(plan.update.actions.iter().flat_map(|action| action.changes()).map(|one| one.action()));
        let replaces = plan.drains.iter().any(|drain| drain.is_replaced) || !plan.upgrade.is_empty();
        for call in changes(&world.cloud.log()) {
            let (service, action) = call.split_once(':').unwrap();
            let is_named = planned.contains(action)
                || action == "CreateTags"
                || (replaces && OF_MACHINES.split_whitespace().any(|own| own == action))
                || (service == "iam" && !plan.later_deletions.is_empty());
            assert!(is_named, "{call}: {what}");
        }
        ran
    }
}

async fn try_seed(start: &World, cluster: &Spec, seed: u64) -> Option<u8> {
    let (world, dice) = (start.duplicate().await, &mut Dice::new(seed));
    let keys = 2 + dice.below(4);
    let (wanted, saved) = (edit_keys(dice, cluster, keys), world.home.path().join("plan.json").display().to_string());
    let file = world.spec(&wanted.text());
    let planned = world.run_alone(&["reconcile", "-f", &file, "--plan-out", &saved, "--detailed-exitcode"]).await;
    if planned.code != 2 {
        return None;
    }
    let plan: Saved = serde_json::from_slice(&std::fs::read(&saved).unwrap()).unwrap();
    let (line, what) = (format!("reconcile -f {file} --plan {saved} --yes --wait 1s"), format!("seed {seed}\n{planned}"));
    let (mut ledger, mut was_disturbed) = (Ledger::default(), false);
    for _ in 0..dice.below(4) {
        match dice.below(5) {
            0 => {
                let base = dice.from(&[cluster, &wanted]);
                let other = edit_keys(dice, base, 1);
                let before = world.everything().await;
                let _ = world.run_alone(&["reconcile", "-f", &world.spec(&other.text()), "--yes", "--wait", "1s"]).await;
                was_disturbed |= before != world.everything().await;
                world.spec(&wanted.text());
                continue;
            }
            1 => {
                let mut left = dice.below(12);
                world.cloud.fail_with(move |call| {
                    left = left.saturating_sub(u64::from(!call.is_read()));
                    (left == 0 && !call.is_read()).then(|| Fault::refused("RequestExpired", "Request has expired."))
                });
            }
            _ => *world.nodes.hang.lock().unwrap() = Some((dice.below(24) as usize, dice.percent(50))),
        }
        if ledger.run(&world, &line, &plan, &what).await.is_none() {
            let _ = world.run_alone(&["lock", "break", NAME, "--yes"]).await.expect(0);
        }
        world.cloud.clear_faults();
        *world.nodes.hang.lock().unwrap() = None;
    }
    let before = (world.everything().await, world.nodes.calls());
    let ran = ledger.run(&world, &format!("{line} -o json"), &plan, &what).await.unwrap();
    if ran.code == 5 {
        assert!(was_disturbed && before == (world.everything().await, world.nodes.calls()), "{what}\n{ran}");
        return Some(5);
    }
    // The machines of an Auto Scaling group in memory have no Nodes to validate, so the exit code does not tell.
    let rest = world.run_alone(&["reconcile", "-f", &file, "--detailed-exitcode"]).await;
    assert!(ran.out.contains("\"finished\": true") && rest.code == 0, "{what}\n{ran}\n{rest}");
    let before = (world.everything().await, world.nodes.calls());
    let again = ledger.run(&world, &line, &plan, &what).await.unwrap();
    assert!(before == (world.everything().await, world.nodes.calls()), "{what}\n{again}");
    Some(0)
}

async fn try_seeds(number: usize) {
    let cluster = &list_clusters()[number];
    let (start, mut ends) = (World::of(&cluster.text()).await, vec![]);
    for seed in thin(0..if is_sampled() { 12 } else { 120 }) {
        ends.extend(Box::pin(try_seed(&start, cluster, seed)).await);
    }
    assert!(ends.contains(&0) && (is_sampled() || ends.contains(&5)), "{ends:?}");
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_limits_its_runs_with_one_control_plane_node() {
    try_seeds(0).await;
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_limits_its_runs_with_three_and_a_role() {
    try_seeds(1).await;
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_limits_its_runs_with_an_auto_scaling_group() {
    try_seeds(2).await;
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_limits_its_runs_on_hosts() {
    try_seeds(3).await;
}
