//! Machines that get other SSH keys while they run.

use crate::cluster::{Platform, without_comment};
use crate::plan::Action;
use crate::plan::builder::Builder;
use crate::plan::nodes::{task, task_id};
use crate::task::NodeTask;

/// Every machine that stays gets the spec's keys. New machines are launched with them.
pub fn authorize(builder: &mut Builder<'_>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let details = differences(builder);
    for machine in &builder.desired.machines {
        let slot = &machine.name;
        let node = state.nodes.get(slot).filter(|node| builder.found.id(&machine.id) == Some(&node.instance));
        if node.is_some_and(|node| state.has_other_keys(node, cluster)) && !builder.is_dead(slot) {
            let after = vec![task_id(NodeTask::Prepare, slot)];
            builder.add(Action {
                details: details.clone(),
                reasons: vec!["the spec's SSH keys changed".into()],
                ..task(NodeTask::Authorize, slot, after)
            });
        }
    }
    let scaled = Vec::from_iter(cluster.scaled().map(|(group, ..)| group.name.as_str())).join(", ");
    if !scaled.is_empty() && details.iter().any(|line| line.starts_with('-')) {
        builder
            .plan
            .warnings
            .push(format!("the machines of {scaled} accept a removed SSH key until rolling-update replaces them"));
    }
    if !manages_login_key(builder) && state.model.ssh.key().public != cluster.ssh.key().public {
        let old = short(&state.model.ssh.public_key);
        builder
            .plan
            .warnings
            .push(format!("the hosts still accept the old key {old}; remove it from their ~/.ssh/authorized_keys"));
    }
}

/// Whether kubewright itself puts the key that it logs in with on the machines.
fn manages_login_key(builder: &Builder<'_>) -> bool {
    match builder.input.cluster.platform {
        Platform::Ec2(_) => true,
        Platform::Hosts => false,
    }
}

fn differences(builder: &Builder<'_>) -> Vec<String> {
    let (was, is) = (&builder.applied_or_begun().ssh, &builder.input.cluster.ssh);
    let mut lines = vec![];
    if was.key().public != is.key().public && manages_login_key(builder) {
        lines.push(format!("+ key {}; the old one is removed after a login with it", short(&is.public_key)));
        lines.push(format!("- key {}", short(&was.public_key)));
    }
    for (sign, these, those) in [('+', is, was), ('-', was, is)] {
        let lacks = |line: &&String| those.authorized_keys.iter().all(|other| without_comment(other) != without_comment(line));
        lines.extend(these.authorized_keys.iter().filter(lacks).map(|line| format!("{sign} key {}", short(line))));
    }
    lines
}

/// `ssh-ed25519 ...ZGhscHR4f`: keys of one kind begin alike.
pub(crate) fn short(line: &str) -> String {
    let mut parts = line.split_whitespace();
    let (kind, key) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let end = key.char_indices().rev().nth(8).map_or(0, |(at, _)| at);
    format!("{kind} ...{}", key.get(end..).unwrap_or_default())
}
