//! Random stories, and those that once broke a rule.

use kubewright::cloud::fake::draw;

pub const KEPT: &[&str] = &[
    "create small; stop --yes; no capacity; start --yes",
    "create small; etcd snapshot; stop --yes; terminate control-plane; start --yes",
    "create small; etcd snapshot; kill 30 etcd restore latest --yes; etcd snapshot --keep 1",
    "create small; copy; update --set instance_group.control-plane.count=3 --yes; colleague update --yes",
    "create small; certs rotate encryption-key --yes",
    "create scaled",
    "create large; etcd snapshot; kill 59 etcd restore latest --yes; terminate control-plane",
    "create large; terminate control-plane; kill 60 repair --yes; repair --yes",
    "create small; copy; terminate node; repair --yes; colleague repair --yes",
    "create hosts; copy; kill 50 rolling-update --all --yes; move 50; colleague update --yes",
    "create large; kill 47 update --set kubelet.maxPods=60 --yes; terminate control-plane",
    "create small; kill 70 upgrade --to 1.34.9 --yes; terminate node",
    "create small; kill 70 upgrade --to 1.34.9 --yes; terminate control-plane",
    "create large; kill 40 upgrade --to 1.34.9 --yes; terminate control-plane",
    "create external-etcd; kill 50 upgrade --to 1.34.9 --yes; terminate etcd",
    "create small; terminate control-plane; rolling-update --all --yes",
    "create scaled; kill 77 rolling-update --all --yes; rollback --yes; terminate control-plane",
];

const CLUSTERS: &[&str] = &["small", "small", "large", "scaled", "zoneless", "external-etcd", "hosts"];

/// Words in capitals are filled in when the command runs.
const COMMANDS: &[&str] = &[
    "update --yes",
    "update --set instance_group.nodes.machine_type=m5.large --yes",
    "update --set instance_group.control-plane.count=3 --yes",
    "update --set ssh.access=198.51.100.0/24 --yes",
    "update --set kubelet.maxPods=60 --yes",
    "scale nodes --count 1 --yes",
    "scale nodes --count 2 --yes",
    "rollback --yes",
    "rolling-update --yes",
    "rolling-update --all --yes",
    "rolling-update --abort --yes",
    "delete instance WORKER --yes",
    "delete instance PLANE --yes",
    "upgrade --to 1.34.9 --yes",
    "upgrade --to 1.35.4 --yes",
    "upgrade --to 1.35.4 --trial --yes",
    "upgrade --abort --yes",
    "upgrade --finish --yes",
    "stop --yes",
    "stop --yes",
    "start --yes",
    "repair --yes",
    "bake nodes --yes",
    "etcd snapshot --keep 1",
    "etcd restore latest --yes",
    "etcd restore latest --yes",
    "etcd defrag --yes",
    "certs renew --yes",
    "certs rotate ca --yes",
    "certs rotate ca --finish --yes",
    "certs rotate encryption-key --yes",
];

const EVENTS: &[&str] = &["copy", "no capacity", "terminate node", "terminate control-plane", "lose state", "follow advice"];

const DENIED: &[&str] = &[
    "ec2:RunInstances",
    "ec2:TerminateInstances",
    "ec2:StopInstances",
    "ec2:StartInstances",
    "route53:ChangeResourceRecordSets",
];

pub fn draw_story(seed: u64) -> String {
    let below = |step: usize, what: &str, limit: usize| (draw(seed, &[&step.to_string(), what]) * limit as f64) as usize;
    let pick = |step, what, all: &[&'static str]| all[below(step, what, all.len())];
    let mut steps = vec![format!("create {}", pick(0, "cluster", CLUSTERS)), "etcd snapshot".into(), "copy".into()];
    for step in 0..6 {
        let command = pick(step, "command", COMMANDS);
        steps.push(match below(step, "kind", 13) {
            0..3 => command.to_owned(),
            3..7 => format!("kill {} {command}", below(step, "percent", 100)),
            7 => format!("deny {} {command}", pick(step, "action", DENIED)),
            8 => format!("colleague {command}"),
            9 => format!("move {}", below(step, "percent", 100)),
            _ => pick(step, "event", EVENTS).to_owned(),
        });
    }
    steps.join("; ")
}

pub const OUTAGES: &[&str] = &[
    "create small with volumes; month; no capacity; outage vanish control-plane; timer 3; heal alone",
    "create small with volumes; outage budget node; rolling-update --patch --yes; outage vanish control-plane; heal alone",
    "create 1+2; outage firewall node; timer 5; heal alone",
    "create small; outage firewall node; timer 5; heal alone",
    "create 3+2; no capacity; outage vanish node; timer 3; outage vanish control-plane; timer 1; heal alone",
    "create 3+1; outage kubelet control-plane; outage kubelet control-plane; timer 5; heal alone",
    "create large; outage zone node; timer 8; heal alone",
    "create small; outage retire control-plane; heal alone",
    "create small with volumes; month; outage break control-plane; timer 8; heal alone",
    "create small; certs rotate ca --yes; outage vanish node; heal",
    "create external-etcd; no capacity; outage vanish control-plane; timer 1; heal alone",
    "create 3+1; outage zone node; timer 8; outage retire control-plane; timer 1; heal alone",
    "create 1+3; no capacity; outage vanish node; outage vanish node; timer 2; heal alone",
    "create private with volumes; month; outage vanish bastion; outage shutting-down control-plane; timer 1; heal alone",
    "create large with volumes; outage shutting-down control-plane; heal alone",
    "create 3+2; kill 60 rolling-update --all --yes; outage vanish node; outage vanish control-plane; heal",
];

/// Three months, each with one outage of up to three faults. All clusters have volumes, because `repair` restores no snapshot.
pub fn draw_outages(seed: u64) -> String {
    const CLUSTERS: &[&str] = &["small", "1+2", "large", "3+1", "5+4", "3+20", "private", "zoneless", "external-etcd", "scaled"];
    const FAULTS: &[&str] = &["hang", "break", "kubelet", "retire", "vanish", "shutting-down"];
    const OTHERS: &[&str] = &[
        "no capacity",
        "outage zone node",
        "outage firewall node",
        "outage debug node",
        "outage vanish bastion",
        "outage budget node",
    ];
    let below = |step: usize, what: &str, limit: usize| (draw(seed, &[&step.to_string(), what]) * limit as f64) as usize;
    let pick = |step, what, all: &[&'static str]| all[below(step, what, all.len())];
    let mut steps = vec![format!("create {} with volumes", pick(0, "cluster", CLUSTERS))];
    for month in 0..3 {
        steps.push("month".into());
        for step in 3 * month..3 * month + 3 {
            steps.push(match below(step, "kind", 3) {
                0 => pick(step, "other", OTHERS).to_owned(),
                _ => format!(
                    "outage {} {}",
                    pick(step, "fault", FAULTS),
                    pick(step, "role", &["node", "control-plane", "control-plane", "etcd"])
                ),
            });
            steps.push(format!("timer {}", pick(step, "runs", &["0", "0", "1", "4", "8"])));
        }
        steps.push("heal alone".into());
    }
    steps.join("; ")
}
