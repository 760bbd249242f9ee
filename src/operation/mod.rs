//! What the commands do, without a terminal: read, plan, apply, verify. A command parses its flags, calls one of these and
//! shows the value that comes back.

mod asked;
mod certs;
mod changed;
mod delegation;
mod delete;
mod error;
mod etcd;
mod files;
mod guard;
mod here;
mod keys;
mod lock;
mod locked;
mod login;
mod news;
mod opened;
mod planning;
mod read;
mod recover;
mod render;
mod request;
mod rolling;
mod rotate;
mod saved;
mod session;
mod status;
mod survey;
mod update;
mod validate;

pub use certs::{Certificate, CertsRenewed, CertsReport, MachineCertificates, certs_status, renew_certs};
#[cfg(any(test, feature = "stand-ins"))]
pub use delegation::FakeResolver;
pub use delegation::{Resolver, SystemResolver};
pub use delete::{Also, DeletePrepared, DeleteReport, apply_delete, prepare_delete};
pub use error::OperationError;
pub use etcd::{
    EtcdReport, RestorePlan, RestoreReport, SnapshotList, SnapshotReport, apply_restore, etcd_snapshot, etcd_snapshots,
    etcd_status, prepare_restore,
};
pub use files::registered_files;
pub use guard::{Ask, Guarded};
pub use here::Here;
pub use news::news;
pub use planning::Prepared;
pub use read::{ADMIN_VALIDITY, Access, ClusterSummary, InstanceRow, Registered, clusters, instances, kubeconfig, registered};
pub use recover::{Recovery, Sources, apply_recover, earlier_states, prepare_recover, registered_specs, restore_previous};
pub use render::render_files;
pub use request::{SpecFile, UpdateRequest};
pub use rolling::{ApiUse, ApiUses, Hop, UpgradePrepared, UpgradeReport, UpgradeRequest, apply_upgrade, prepare_upgrade};
pub use rolling::{End, RollPrepared, RollReport, RollRequest, apply_roll, prepare_roll};
pub use rotate::{Rotation, apply_rotation, prepare_rotation};
pub use saved::SavedPlan;
pub use session::{CloudConsoles, Connect, Env, LockManners, MakeNodes};
pub use status::{GroupPhases, LockSummary, OpenIntent, Pending, Status, status};
pub use update::{Report, apply_update, prepare_update};
pub use validate::{NodeRow, Validation, validate};
