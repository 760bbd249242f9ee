//! The one table of which command may run during which unfinished operation.

use serde::Serialize;

/// Commands that the table treats alike.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CommandKind {
    /// Changes nothing in the cluster and needs none of its machines, such as `get`, `export` and `lock`.
    Read,
    /// Only asks machines, such as `validate`, `ssh` and `etcd status`.
    Inspect,
    /// Also `create`, `edit`, `scale` and `rollback`.
    #[default]
    Update,
    /// `rolling-update` and `delete instance`.
    Roll,
    Repair,
    Upgrade,
    /// `upgrade --trial` and `upgrade --finish`.
    Trial,
    /// `upgrade --abort`. The trial may be what keeps another operation from finishing.
    AbortTrial,
    Stop,
    Start,
    Bake,
    Snapshot,
    Defrag,
    ImportSnapshot,
    Restore,
    Renew,
    RotateCa,
    RotateKey,
    Delete,
    Recover,
    MoveState,
    Adopt,
    Unmanage,
}

impl CommandKind {
    /// Whether it gives the stored keys to machines. An update does so only if its plan is not empty, and rotations check more strictly.
    pub fn sends_keys(self) -> bool {
        use CommandKind::*;
        match self {
            Roll | Repair | Upgrade | Trial | AbortTrial | Restore | Renew => true,
            Read | Inspect | Update | Stop | Start | Bake | Snapshot | Defrag | ImportSnapshot | RotateCa | RotateKey => false,
            Delete | Recover | MoveState | Adopt | Unmanage => false,
        }
    }
}

/// What can be unfinished.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// `adopt` or `unmanage`.
    Handover,
    Deletion,
    /// From before the first instance stops until the last one runs again.
    Stop,
    Restore,
    /// From the end of `adopt` until the first update has given every host its settings.
    Migration,
    CaRotation,
    KeyRotation,
    Upgrade,
    RollingUpdate,
    Update,
    /// Until it is aborted, or until `--finish` has made it an upgrade.
    Trial,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Runs,
    /// The command continues this operation. No later one of [`Operation::ALL`] refuses it, so two never wait for each other.
    Continues,
    /// An update changes only what the operation may need in order to finish: see `plan/limited.rs`. A roll or a repair
    /// replaces only single workers.
    Limited,
    Refused,
}

impl Operation {
    /// Of several that are unfinished, the first can always be continued.
    pub const ALL: [Self; 11] = [
        Self::Handover,
        Self::Deletion,
        Self::Stop,
        Self::Restore,
        Self::Migration,
        Self::CaRotation,
        Self::KeyRotation,
        Self::Upgrade,
        Self::RollingUpdate,
        Self::Update,
        Self::Trial,
    ];

    /// No arm has a wildcard: a new command or operation needs a decision for every pair.
    pub fn judge(self, command: CommandKind) -> Verdict {
        use CommandKind::*;
        match self {
            // Hosts without their records would count as reinstalled. `unmanage` also gives up an adoption.
            Self::Handover => match command {
                Adopt | Unmanage => Verdict::Continues,
                Update | Roll | Upgrade | Stop | Start | Bake | Snapshot | Defrag | ImportSnapshot | Restore => Verdict::Refused,
                Renew | RotateCa | RotateKey | Delete => Verdict::Refused,
                Read | Inspect | Recover | MoveState => Verdict::Runs,
                Trial | AbortTrial => Verdict::Refused,
                Repair => Verdict::Refused,
            },
            // Components do not read kubewright's files yet. The update may need new certificates, or room in etcd.
            Self::Migration => match command {
                Update => Verdict::Continues,
                Roll | Upgrade | Stop | Start | Bake | RotateCa | RotateKey => Verdict::Refused,
                Read | Inspect | Snapshot | Defrag | ImportSnapshot | Restore | Renew => Verdict::Runs,
                Delete | Recover | MoveState | Adopt | Unmanage => Verdict::Runs,
                Trial | AbortTrial => Verdict::Refused,
                Repair => Verdict::Refused,
            },
            // Whoever has interrupted a mistaken delete may need any command to save the cluster.
            Self::Deletion => match command {
                Delete => Verdict::Continues,
                Read | Inspect | Update | Roll | Upgrade | Stop | Start | Bake | Snapshot | Defrag => Verdict::Runs,
                ImportSnapshot | Restore | Renew | RotateCa | RotateKey | Recover | MoveState => Verdict::Runs,
                Adopt | Unmanage => Verdict::Runs,
                Trial | AbortTrial => Verdict::Runs,
                Repair => Verdict::Refused,
            },
            // Stopped machines would count as dead.
            Self::Stop => match command {
                Stop | Start => Verdict::Continues,
                Update => Verdict::Limited,
                Inspect | Roll | Upgrade | Bake | Snapshot | Defrag | ImportSnapshot | Restore => Verdict::Refused,
                Renew | RotateCa | RotateKey => Verdict::Refused,
                Read | Delete | Recover | MoveState | Adopt => Verdict::Runs,
                Unmanage => Verdict::Refused,
                Trial | AbortTrial => Verdict::Refused,
                Repair => Verdict::Refused,
            },
            // Members may hold different data. The restore may need another snapshot, or certificates that have expired.
            Self::Restore => match command {
                Restore => Verdict::Continues,
                Update => Verdict::Limited,
                Roll | Upgrade | Stop | Start | Bake | Snapshot | Defrag | RotateCa | RotateKey => Verdict::Refused,
                Read | Inspect | ImportSnapshot | Renew | Delete | Recover | MoveState | Adopt => Verdict::Runs,
                Unmanage => Verdict::Refused,
                Trial | AbortTrial => Verdict::Refused,
                Repair => Verdict::Refused,
            },
            // kubeadm upgrades with one CA only. All else goes on, since the rotation waits for days.
            Self::CaRotation => match command {
                RotateCa => Verdict::Continues,
                Upgrade => Verdict::Refused,
                Read | Inspect | Update | Roll | Stop | Start | Bake | Snapshot | Defrag | ImportSnapshot => Verdict::Runs,
                Restore | Renew | RotateKey | Delete | Recover | MoveState | Adopt => Verdict::Runs,
                Unmanage => Verdict::Refused,
                Trial => Verdict::Refused,
                AbortTrial => Verdict::Runs,
                Repair => Verdict::Runs,
            },
            // Every phase is one in which all API servers read all Secrets.
            Self::KeyRotation => match command {
                RotateKey => Verdict::Continues,
                Read | Inspect | Update | Roll | Upgrade | Stop | Start | Bake | Snapshot | Defrag => Verdict::Runs,
                ImportSnapshot | Restore | Renew | RotateCa | Delete | Recover | MoveState | Adopt => Verdict::Runs,
                Unmanage => Verdict::Refused,
                Trial | AbortTrial => Verdict::Runs,
                Repair => Verdict::Runs,
            },
            // The spec has a version that not all machines have.
            Self::Upgrade => match command {
                Upgrade => Verdict::Continues,
                Update | Roll => Verdict::Limited,
                Stop | Start | Bake | RotateCa | RotateKey => Verdict::Refused,
                Read | Inspect | Snapshot | Defrag | ImportSnapshot | Restore | Renew => Verdict::Runs,
                Delete | Recover | MoveState | Adopt => Verdict::Runs,
                Unmanage => Verdict::Refused,
                Trial => Verdict::Continues,
                AbortTrial => Verdict::Refused,
                Repair => Verdict::Limited,
            },
            // An update is how the spec is fixed that the roll has failed with.
            Self::RollingUpdate => match command {
                Roll => Verdict::Continues,
                Upgrade | Stop => Verdict::Refused,
                Read | Inspect | Update | Start | Bake | Snapshot | Defrag | ImportSnapshot | Restore => Verdict::Runs,
                Renew | RotateCa | RotateKey | Delete | Recover | MoveState | Adopt => Verdict::Runs,
                Unmanage => Verdict::Refused,
                Trial => Verdict::Refused,
                AbortTrial => Verdict::Runs,
                // It leaves out the machines that the roll works on.
                Repair => Verdict::Runs,
            },
            // Rolls, upgrades and `bake` refuse by themselves if their machines would lack what is pending.
            Self::Update => match command {
                Update => Verdict::Continues,
                Stop => Verdict::Refused,
                Read | Inspect | Roll | Upgrade | Start | Bake | Snapshot | Defrag | ImportSnapshot => Verdict::Runs,
                Restore | Renew | RotateCa | RotateKey | Delete | Recover | MoveState | Adopt | Unmanage => Verdict::Runs,
                Trial | AbortTrial => Verdict::Runs,
                Repair => Verdict::Runs,
            },
            // It lasts for days. Only `--finish` gives up the way back, and plain kubeadm would not know of the trial.
            Self::Trial => match command {
                Trial | AbortTrial => Verdict::Continues,
                Upgrade | Unmanage => Verdict::Refused,
                Read | Inspect | Update | Roll | Stop | Start | Bake | Snapshot | Defrag | ImportSnapshot => Verdict::Runs,
                Restore | Renew | RotateCa | RotateKey | Delete | Recover | MoveState | Adopt => Verdict::Runs,
                Repair => Verdict::Runs,
            },
        }
    }
}
