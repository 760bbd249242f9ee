//! One module for each command, without a terminal. A command parses its flags, calls one of these functions and shows the result.
//!
//! `planning`, `request`, `saved`, `changed` and `login` are the parts of `update` that `rolling-update` and `upgrade` share.

mod access;
mod activate;
mod adopt;
mod bake;
mod bundle;
mod certs;
mod changed;
mod copy_state;
mod delete;
pub mod discover;
mod dump;
mod etcd;
mod events_etcd;
mod forecast;
mod history;
mod launch;
mod live;
mod login;
mod machine;
mod move_state;
pub mod outdated;
mod planning;
mod power;
mod read;
pub mod reconcile;
mod recover;
mod render;
mod request;
mod resources;
mod rolling;
mod rotate;
mod rotate_ca;
mod saved;
mod status;
mod trial;
mod unmanage;
mod update;
mod validate;
mod volumes;

pub use access::{Route, Routes, Wanted, log_command, routes};
pub use activate::{Activation, activate_copy};
pub use adopt::{Adoption, apply_adoption, prepare_adoption};
pub use bake::{Baked, apply_bake, prepare_bake};
pub use bundle::{BundleRequest, create_bundle};
pub use certs::{Certificate, CertsRenewed, CertsReport, MachineCertificates, certs_status, renew_certs};
pub use copy_state::Backup;
pub use delete::{Also, DeletePrepared, DeleteReport, OpenStore, apply_delete, prepare_delete};
pub use dump::{Dumped, dump};
pub use etcd::{
    Defrag, DefragMember, EtcdReport, RestorePlan, RestoreReport, SnapshotList, SnapshotReport, apply_defrag, apply_restore,
    etcd_import, etcd_snapshot, etcd_snapshots, etcd_status, prepare_defrag, prepare_restore, request_recovery,
};
pub use history::{EarlierSpec, RevisionRow, earlier_spec, history};
pub use launch::node_class;
pub use move_state::{Move, Transfer};
pub use planning::Prepared;
pub use power::{Switched, apply_power, prepare_power};
pub use read::{
    ADMIN_VALIDITY, Access, ClusterSummary, Credential, InstanceRow, Registered, capacities, clusters, credential, instances,
    kubeconfig, list_cas, registered,
};
pub use recover::{Recovery, Sources, apply_recover, earlier_states, prepare_recover, registered_specs, restore_previous};
pub use render::render_files;
pub use request::{Premise, Staging, UpdateRequest};
pub use resources::{Resources, list_resources};
pub use rolling::repair;
pub use rolling::{ApiUse, ApiUses, Hop, UpgradePrepared, UpgradeReport, UpgradeRequest, apply_upgrade, prepare_upgrade};
pub use rolling::{End, RollPrepared, RollReport, RollRequest, ScaledRoll, apply_roll, prepare_roll};
pub use rotate::{Rotation, apply_rotation, prepare_rotation};
pub use rotate_ca::{CaRequest, CaRotation, apply_ca_rotation, prepare_ca_rotation};
pub use saved::SavedPlan;
pub use status::{GroupPhases, LockSummary, OpenIntent, Pending, Status, status};
pub use trial::{TrialPlan, TrialRequest, apply_trial, prepare_trial};
pub use unmanage::{Unmanaged, apply_unmanage, prepare_unmanage};
pub use update::{Report, apply_update, prepare_update, prepare_update_with_news};
pub use validate::{NodeRow, Validation, validate};
