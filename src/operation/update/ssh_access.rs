//! Whether whoever runs this gets into the machines that a plan works on. Their key, or their agent, is on this machine: the plan tells it, and
//! nothing is made that nobody could finish.

use crate::bootstrap::Barred;
use crate::change::Change;
use crate::cluster::{Cluster, Platform, Ssh, SshAuth};
use crate::desired::tags;
use crate::diagnostic::Diagnostic;
use crate::plan::{Action, Plan, Work};
use crate::run::opened::Opened;
use crate::run::{Env, OperationError};
use crate::task::NodeTask;

/// What keeps the operator from logging in.
pub(crate) enum Obstacle {
    Error(Diagnostic),
    Warning(String),
}

/// Looks at keys and agent only if the plan needs a login. A dry run gets a warning where an apply gets an error.
pub(crate) async fn check(env: &Env, opened: &Opened, plan: &Plan, applies: bool) -> Option<Obstacle> {
    // Maintenance waits for the next update by somebody who can log in.
    let needs_key = |action: &Action| matches!(action.work, Work::Node { task, .. } if task != NodeTask::Maintain);
    match opened.cluster.platform {
        Platform::Ec2(_) if plan.actions.iter().any(needs_key) || !plan.dead.is_empty() => {}
        // Every host was logged in to for its facts, perhaps with a key of `~/.ssh/config`.
        Platform::Ec2(_) | Platform::Hosts => return None,
    }
    if let Some(problem) = rotation(env, opened, plan).await {
        return Some(Obstacle::Error(problem));
    }
    let is_rotating = opened.state.model.ssh.key().public != opened.cluster.ssh.key().public && !opened.state.nodes.is_empty();
    let barred = barred(env, opened).await.filter(|_| !is_rotating)?;
    let refuses = refuses(&barred, &opened.cluster, plan.actions.iter().flat_map(|action| action.changes()));
    Some(match (refuses, applies) {
        (true, true) => Obstacle::Error(problem(&barred)),
        (true, false) => Obstacle::Warning(format!("{}; until that is fixed --yes is refused", problem(&barred).what)),
        (false, _) => Obstacle::Warning(format!("{}: machines that do not have it refuse the login", barred.cause)),
    })
}

/// Refuses to go on where an earlier run stopped, if that alone may make a machine.
pub(crate) async fn before_settling(env: &Env, opened: &Opened) -> Result<(), OperationError> {
    let left = || opened.state.intents.values().map(|intent| &intent.change);
    if !left().any(|change| matches!(change, Change::RunInstance { .. })) {
        return Ok(());
    }
    match barred(env, opened).await {
        Some(barred) if refuses(&barred, &opened.cluster, left()) => Err(OperationError::Refused(vec![problem(&barred)])),
        _ => Ok(()),
    }
}

/// A change of the key needs both private keys: the old one to log in, and the new one to prove it.
async fn rotation(env: &Env, opened: &Opened, plan: &Plan) -> Option<Diagnostic> {
    let (old, new) = (&opened.state.model.ssh, &opened.cluster.ssh);
    let authorizes = plan.actions.iter().any(|action| matches!(action.work, Work::Node { task: NodeTask::Authorize, .. }));
    if !authorizes || old.key().public == new.key().public {
        return None;
    }
    let nodes = env.nodes(std::sync::Arc::clone(&opened.cloud));
    for (which, ssh, other) in [("old", old, new), ("new", new, old)] {
        let Some(barred) = nodes.barred(ssh).await else { continue };
        let elsewhere = [SshAuth::Agent, other.auth.clone()].map(|auth| Ssh { auth, ..ssh.clone() });
        if futures::future::join_all(elsewhere.iter().map(|ssh| nodes.barred(ssh))).await.iter().all(Option::is_some) {
            let what = format!("ssh.public_key changes, and the {which} private key is not here: {}", barred.cause);
            return Some(Diagnostic::new(what).next("add it to the SSH agent with ssh-add, then run the same command again"));
        }
    }
    None
}

async fn barred(env: &Env, opened: &Opened) -> Option<Barred> {
    env.nodes(std::sync::Arc::clone(&opened.cloud)).barred(&opened.cluster.ssh).await
}

fn problem(barred: &Barred) -> Diagnostic {
    Diagnostic::new(format!("SSH login to the machines fails from here: {}", barred.cause))
        .next("fix that on this machine, then run the same command again")
}

/// Another key than the cluster's opens no machine of an official image. An image of one's own may know it.
fn refuses<'a>(barred: &Barred, cluster: &Cluster, changes: impl IntoIterator<Item = &'a Change>) -> bool {
    let is_official = |change: &Change| match change {
        Change::RunInstance { request, .. } => {
            let group = request.tags.get(tags::GROUP).and_then(|name| cluster.group(name));
            group.is_none_or(|group| group.image_alias().is_some())
        }
        _ => false,
    };
    !barred.only_new || changes.into_iter().any(is_official)
}
