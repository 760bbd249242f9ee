//! Whole commands, without a terminal. A command parses its flags, calls one of these functions and shows the result.
//! Upgrades and repairs share the loop of `roll`, and all three share the planning of `update`.

mod adopt;
mod bake;
mod bundle;
mod certs;
mod delete;
mod etcd;
mod live;
mod machine;
mod power;
pub mod reconcile;
pub mod repair;
mod roll;
pub mod runner;
pub(crate) mod show;
pub(crate) mod state;
mod update;
mod upgrade;
mod validate;

pub use adopt::unmanage::{Unmanaged, apply_unmanage, prepare_unmanage};
pub use adopt::{Adoption, apply_adoption, prepare_adoption};
pub use bake::{Baked, apply_bake, prepare_bake};
pub use bundle::{BundleRequest, create_bundle};
pub use certs::rotate_ca::{CaRequest, CaRotation, apply_ca_rotation, prepare_ca_rotation};
pub use certs::rotate_key::{Rotation, apply_rotation, prepare_rotation};
pub use certs::{Certificate, CertsRenewed, CertsReport, MachineCertificates, certs_status, renew_certs};
pub use delete::{Also, DeletePrepared, DeleteReport, OpenStore, apply_delete, prepare_delete};
pub use etcd::{
    Defrag, DefragMember, EtcdReport, RestorePlan, RestoreReport, SnapshotList, SnapshotReport, apply_defrag, apply_restore,
    etcd_import, etcd_snapshot, etcd_snapshots, etcd_status, prepare_defrag, prepare_restore, request_recovery,
};
pub use power::{Switched, apply_power, prepare_power};
pub use roll::{End, RollPrepared, RollReport, RollRequest, ScaledRoll, apply_roll, prepare_roll};
pub use show::access::{Route, Routes, Wanted, log_command, routes};
pub use show::dump::{Dumped, dump};
pub use show::karpenter::export_karpenter;
pub use show::read::{
    ADMIN_VALIDITY, Access, ClusterSummary, Credential, InstanceRow, Registered, capacities, clusters, credential, instances,
    kubeconfig, list_cas, registered,
};
pub use show::render::render_files;
pub use show::resources::{Resources, list_resources};
pub use show::status::{GroupPhases, LockSummary, OpenIntent, Pending, Status, status};
pub use show::{discover, outdated};
pub use state::activate::{Activation, activate_copy};
pub use state::copy_state::Backup;
pub use state::history::{EarlierSpec, RevisionRow, earlier_spec, history};
pub use state::move_state::{Move, Transfer};
pub use state::recover::{Recovery, Sources, apply_recover, earlier_states, prepare_recover, registered_specs, restore_previous};
pub use update::planning::Prepared;
pub use update::request::{Premise, Staging, UpdateRequest};
pub use update::saved::SavedPlan;
pub use update::{Report, apply_update, prepare_update, prepare_update_with_news};
pub use upgrade::apis::{ApiUse, ApiUses};
pub use upgrade::trial::{TrialPlan, TrialRequest, apply_trial, prepare_trial};
pub use upgrade::{Hop, UpgradePrepared, UpgradeReport, UpgradeRequest, apply_upgrade, prepare_upgrade};
pub use validate::{NodeRow, Validation, validate};
