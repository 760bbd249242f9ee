//! Whether the container runtimes of a cluster suit the kubelets of an upgrade.

use std::collections::BTreeSet;

use futures::StreamExt;

use crate::cluster::policy::containerd_of;
use crate::cluster::{InstanceGroup, KubernetesVersion, Role, Runtime, UpgradeBy, policy};
use crate::diagnostic::Diagnostic;
use crate::inspect::Query;
use crate::operation::roll::observer::{Observer, Seen};
use crate::recorded::State;
use crate::suggestion::Suggest;

/// Logins at once.
const AT_ONCE: usize = 16;

/// The instance groups whose runtime lacks the CRI call `RuntimeConfig`, and those of which that is not known.
#[derive(Default)]
pub(crate) struct RuntimeSupport {
    lacking: BTreeSet<String>,
    unknown: BTreeSet<String>,
}

impl RuntimeSupport {
    /// Why the hop to this version is not begun.
    pub fn refuse(&self, cluster: &str, to: KubernetesVersion) -> Option<Diagnostic> {
        if !policy(to).needs_runtime_config || self.lacking.is_empty() {
            return None;
        }
        let what = format!(
            "the container runtime of {} lacks the CRI call RuntimeConfig, which Kubernetes has announced to require from {} on",
            join(&self.lacking),
            to.minor_line()
        );
        let edits = self.lacking.iter().map(|group| format!("instance_group.{group}.runtime=containerd-upstream"));
        let (update, roll) = (Suggest::Update.of(cluster).each("--set", edits).yes(), Suggest::RollingUpdate.of(cluster).yes());
        let next = format!(
            "move to containerd 2 with `{update}`, then `{roll}`; \
             or use --force if the release notes say that this kubelet still works without it"
        );
        Some(Diagnostic::new(what).next(next))
    }

    pub fn warn(&self, to: KubernetesVersion) -> Option<String> {
        (policy(to).needs_runtime_config && !self.unknown.is_empty()).then(|| {
            format!("the kubelet may need containerd 2; it is not known whether the machines of {} have it", join(&self.unknown))
        })
    }
}

fn join(groups: &BTreeSet<String>) -> String {
    Vec::from_iter(groups.iter().map(String::as_str)).join(", ")
}

/// New machines of such a group get the runtime of its image, whatever the present ones have.
fn is_replaced(group: &InstanceGroup) -> bool {
    group.scaling().is_some() || (group.role == Role::Node && group.rolling_update.upgrade == UpgradeBy::Replace)
}

/// Asks the machines that stay, because a version says nothing of a distribution's patches.
pub(crate) async fn ask_runtimes(
    observer: &Observer<'_>,
    state: &State,
    seen: &Seen,
    hops: &[KubernetesVersion],
) -> RuntimeSupport {
    let mut support = RuntimeSupport::default();
    if !hops.iter().any(|to| policy(*to).needs_runtime_config) {
        return support;
    }
    // kubewright installs only other runtimes that have the call.
    let is_packaged = |group: &&InstanceGroup| group.role.has_kubelet() && group.settings.runtime == Runtime::Containerd;
    for group in state.model.groups.iter().filter(is_packaged).filter(|group| is_replaced(group)) {
        let is_old = group.image_alias().and_then(containerd_of).is_some_and(|(major, ..)| major < 2);
        if is_old { &mut support.lacking } else { &mut support.unknown }.insert(group.name.clone());
    }
    let live = observer.reach(state, &seen.instances);
    let fleet = &live.fleet;
    let staying = fleet.machines.iter().filter_map(|(slot, machine)| {
        Some((slot, fleet.group_of(machine).filter(is_packaged).filter(|group| !is_replaced(group))?))
    });
    let asked = staying.map(async |(slot, group)| (group, live.ask(Query::RuntimeConfig, slot).await));
    let answers: Vec<_> = futures::stream::iter(Vec::from_iter(asked)).buffered(AT_ONCE).collect().await;
    for (group, answer) in answers {
        match answer.unwrap_or_default() {
            said if said.contains("cgroup driver") => {}
            said if said.contains("Unimplemented") => drop(support.lacking.insert(group.name.clone())),
            _ => drop(support.unknown.insert(group.name.clone())),
        }
    }
    support
}
