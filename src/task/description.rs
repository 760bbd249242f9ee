//! All that the rest of the program knows of a task. There is no default, so whoever adds a task chooses every answer.

use serde::{Deserialize, Serialize};

#[derive(Debug)]
pub struct Description {
    /// In the ids of actions, which saved plans hold. JSON has the variant's name instead.
    pub name: &'static str,
    pub words: Tense,
    /// What a failure leaves.
    pub left: &'static str,
    pub timeline: TimelinePhase,
    pub runs: Runs,
    pub journal: Journal,
    /// Those that its steps hold.
    pub secrets: &'static [Needs],
    pub effects: &'static [Effect],
    /// `None`: the machine stays in its phase.
    pub phase_after: Option<NodePhase>,
}

/// `creating`, `created`, `created`.
#[derive(Clone, Copy, Debug)]
pub struct Tense {
    pub now: &'static str,
    pub done: &'static str,
    /// As in `cannot be created`.
    pub passive: &'static str,
}

/// Where the timeline of a run shows it.
#[derive(Clone, Copy, Debug)]
pub enum TimelinePhase {
    PrepareMachines,
    Settings,
    ControlPlane,
    JoinNodes,
    Labels,
    Addons,
    DrainNodes,
}

impl TimelinePhase {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::PrepareMachines => "prepare machines",
            Self::Settings => "settings",
            Self::ControlPlane => "control-plane node",
            Self::JoinNodes => "join nodes",
            Self::Labels => "labels",
            Self::Addons => "add-ons",
            Self::DrainNodes => "drain nodes",
        }
    }
}

/// Where its steps run, and whom they ask.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runs {
    /// On the machine. No control-plane node has to answer.
    Alone,
    /// On the machine. A worker asks a control-plane node, which answers for itself.
    WithOwnApiServer,
    /// On the machine, and on another control-plane node if there is one.
    WithControlPlane,
    /// On a control-plane node. The machine may be dead.
    OnAnotherMachine,
    /// On whichever member is healthy.
    OnEtcdMember,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Journal {
    /// A step that the machine's journal lists is skipped.
    Trusted,
    /// Every step runs, and finds out by itself what is left to do.
    Ignored,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It may need programs and images, which a bundle has.
    Installs,
    /// It makes a machine part of the cluster.
    Joins,
    /// It is the last task of a new machine.
    EndsJoin,
    AppliesAddons,
    /// It restarts components with other settings.
    Configures,
    /// It sets up a joined machine for the runtime of its group, and would break one that has another.
    SetsUpForRuntime,
    /// It gives a joined machine the addresses of its peers.
    SetsPeers,
    /// It leaves the Node cordoned.
    Cordons,
    /// The machine never serves again once it has begun.
    TakesOut,
    /// It is part of a drain after which the same machine serves again.
    ReturnsToService,
}

/// What a secret of the operator's environment is needed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    Registries,
    Customization,
    Leaving,
    Addons,
    Cilium,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodePhase {
    Created,
    Prepared,
    /// A control plane whose API server and etcd member serve; its Node need not be Ready yet.
    Serving,
    /// Registered with the API server and Ready (or as ready as `cni = "none"` allows); a machine of etcd has its vote.
    Joined,
    /// Cordoned and drained by a roll; its Node is there and can be taken back.
    Drained,
    /// Its Node is being deleted, or is: recorded before that begins. The machine ends, whatever the spec says by then.
    Leaving,
}

impl NodePhase {
    /// Whether a control plane in this phase takes part in etcd, and its API server answers.
    pub fn serves(self) -> bool {
        matches!(self, Self::Serving | Self::Joined)
    }
}
