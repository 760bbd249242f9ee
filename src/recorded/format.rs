//! The lowest format in which a state can be stored.
//!
//! Releases are mixed, for example by a pinned runner of `repair`. So a state needs a newer release only while it uses one of its features.

use super::State;
use crate::cluster::{Clients, Cluster, RollingUpdate, SingleReplicas, When};

/// Release 0.2.0 works with this format. It drops `starting` and `blocked` of a repair, which only guide the next run of 0.3.0.
/// Later releases refuse an unknown field, so no further one can join this format.
///
/// Format 2 marks the pointer of a moved state, so additions begin at 3.
pub const BASE_FORMAT: u64 = 1;

/// A field or value that earlier releases would misread.
struct Addition {
    format: u64,
    /// The first release that reads the format.
    release: &'static str,
    /// What the user has asked for, as the subject of a sentence.
    feature: &'static str,
    /// It is asked for each model that the state holds.
    is_used: fn(&State, &Cluster) -> bool,
}

/// In the order of their formats. `tests/architecture/stored.txt` lists every stored field, and requires a row here for a new one.
const ADDITIONS: &[Addition] = &[
    Addition { format: 3, release: "0.3.0", feature: "iam.role_path", is_used: |_, model| model.iam.role_path.is_some() },
    Addition {
        format: 3,
        release: "0.3.0",
        feature: "iam.issuer_url",
        is_used: |_, model| model.iam.issuer.as_ref().is_some_and(|issuer| issuer.is_private()),
    },
    Addition {
        format: 3,
        release: "0.3.0",
        feature: "an id under `access`",
        is_used: |_, model| {
            [&model.api.access, &model.ssh.access, &model.node_ports]
                .into_iter()
                .flatten()
                .any(|one| matches!(one, Clients::Id(_)))
        },
    },
    Addition {
        format: 3,
        release: "0.3.0",
        feature: "a script of before-drain",
        is_used: |_, model| model.hooks.iter().any(|hook| hook.when == When::BeforeDrain),
    },
    Addition {
        format: 3,
        release: "0.3.0",
        feature: "an upgrade by `reconcile`",
        is_used: |state, _| !state.replaced_by_upgrade.is_empty(),
    },
    Addition {
        format: 4,
        release: "0.4.0",
        feature: "rolling_update.wait_for_pods",
        is_used: |state, model| has_drains(state, model, |its| its.wait_for_pods != RollingUpdate::default().wait_for_pods),
    },
    Addition {
        format: 4,
        release: "0.4.0",
        feature: "rolling_update.single_replicas",
        is_used: |state, model| {
            has_drains(state, model, |its| match its.single_replicas {
                SingleReplicas::Evict => false,
                SingleReplicas::Surge => true,
            })
        },
    },
    Addition {
        format: 4,
        release: "0.4.0",
        feature: "repair.runner",
        // The ids `Runner` and `RunnerTemplate`, and intents with `is_without_hooks` or `RunnerKey`, exist only beside a runner.
        is_used: |state, model| {
            let mut resources = state.resources.keys().chain(state.intents.values().map(|intent| &intent.resource));
            model.runner.is_some() || state.runner_key.is_some() || resources.any(|resource| resource.is_of_runner())
        },
    },
];

/// A group that has left the spec is stored until its last machine is gone.
fn has_drains(state: &State, model: &Cluster, is_meant: fn(&RollingUpdate) -> bool) -> bool {
    model.groups.iter().chain(&state.former_groups).any(|group| is_meant(&group.rolling_update))
}

/// The newest format that this release reads.
pub const NEWEST_FORMAT: u64 = match ADDITIONS.last() {
    Some(newest) => newest.format,
    None => BASE_FORMAT,
};

impl State {
    pub fn compute_format(&self) -> u64 {
        self.compute_format_with(&self.model)
    }

    /// The format once this model is registered.
    pub fn compute_format_with(&self, model: &Cluster) -> u64 {
        find_newest(ADDITIONS, self, model).map_or(BASE_FORMAT, |addition| addition.format)
    }

    /// The warning of a plan that locks older releases out by registering this model.
    pub fn describe_format_raise(&self, model: &Cluster) -> Option<String> {
        describe_raise(ADDITIONS, self, model)
    }
}

fn find_newest<'a>(additions: &'a [Addition], state: &State, model: &Cluster) -> Option<&'a Addition> {
    additions.iter().rfind(|addition| state.applied_model.iter().chain([model]).any(|model| (addition.is_used)(state, model)))
}

fn describe_raise(additions: &[Addition], state: &State, model: &Cluster) -> Option<String> {
    let present = find_newest(additions, state, &state.model).map_or(BASE_FORMAT, |addition| addition.format);
    let Addition { format, release, feature, .. } = find_newest(additions, state, model)?;
    (*format > present).then(|| {
        format!(
            "{feature} raises the state's format from {present} to {format}, which releases before {release} refuse; \
             first update kubewright for colleagues, pipelines and the runner of `repair`"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_format_is_announced_once_and_needed_until_its_feature_is_gone_from_both_models() {
        let additions = [Addition { format: 3, release: "9.0.0", feature: "a key", is_used: |_, model| model.prevent_destroy }];
        let model = |prevent_destroy| Cluster { prevent_destroy, ..crate::desired::fixture::cluster() };
        for (applied, registered) in [(false, false), (false, true), (true, true), (true, false)] {
            let state = State { applied_model: Some(model(applied)), ..State::new(model(registered), "", "", "") };
            assert_eq!(find_newest(&additions, &state, &state.model).is_some(), applied || registered);
            assert_eq!(describe_raise(&additions, &state, &model(true)).is_some(), !applied && !registered);
            assert_eq!(describe_raise(&additions, &state, &model(false)), None);
        }
        assert!(ADDITIONS.is_sorted_by_key(|one| one.format) && ADDITIONS.iter().all(|one| one.format > 2));
    }
}
