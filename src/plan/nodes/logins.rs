//! Machines that get other SSH keys while they run.

use crate::cluster::{Platform, without_comment};
use crate::plan::Action;
use crate::plan::builder::Builder;
use crate::plan::nodes::{task, task_id};
use crate::task::NodeTask;

/// Every machine that stays gets the spec's keys. New machines are launched with them.
pub fn authorize(builder: &mut Builder<'_>) {
    let (cluster, state) = (builder.input.cluster, builder.input.recorded);
    let (differences, of_runner) = (differences(builder), describe_runner_key(builder));
    let details = [differences.clone(), Vec::from_iter(of_runner.map(String::from))].concat();
    for machine in &builder.desired.machines {
        let slot = &machine.name;
        let node = state.nodes.get(slot).filter(|node| builder.found.id(&machine.id) == Some(&node.instance));
        if node.is_some_and(|node| of_runner.is_some() || state.has_other_keys(node, cluster)) && !builder.is_dead(slot) {
            let after = vec![task_id(NodeTask::Prepare, slot)];
            builder.add(Action {
                details: details.clone(),
                reasons: vec!["the spec's SSH keys changed".into()],
                ..task(NodeTask::Authorize, slot, after)
            });
        }
    }
    let scaled = Vec::from_iter(cluster.scaled().map(|(group, ..)| group.name.as_str())).join(", ");
    if !scaled.is_empty() && differences.iter().any(|line| line.starts_with('-')) {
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

/// `None`: the runner's key stays as it is.
fn describe_runner_key(builder: &Builder<'_>) -> Option<&'static str> {
    match (&builder.input.findings.runner, &builder.input.cluster.runner) {
        (Some(runner), _) => (!runner.has_key).then_some("+ key of the runner"),
        (None, Some(_)) => None,
        (None, None) => builder.input.recorded.runner_key.as_ref().map(|_| "- key of the runner"),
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
