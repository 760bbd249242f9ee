//! How much of its quota etcd uses, and what makes room.

use serde::Serialize;

use crate::cluster::Cluster;
use crate::diagnostic::Diagnostic;
use crate::suggestion::Suggest;

const DEFAULT_QUOTA: u64 = 2 << 30;
/// The share of the quota, in percent, from which there is a warning.
const WARNING_PERCENT: u64 = 80;
/// A defragmentation alone is advised if it leads below this share.
const RELIEF_PERCENT: u64 = 70;

/// The largest database among the members, in bytes. One member at its quota stops the writes of all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Space {
    pub size: u64,
    /// Without the free pages. It includes the history since the last compaction.
    pub in_use: u64,
    /// The alarm NOSPACE is raised.
    pub is_full: bool,
}

/// The quota that the spec gives etcd, in bytes. `None`: a negative value has switched it off.
pub fn quota_of(cluster: &Cluster) -> Option<u64> {
    let etcd = &cluster.components.etcd;
    let given = etcd.extra_args.get("quota-backend-bytes").or(etcd.extra_envs.get("ETCD_QUOTA_BACKEND_BYTES"));
    match given.and_then(|text| text.parse::<i64>().ok()) {
        None | Some(0) => Some(DEFAULT_QUOTA),
        Some(bytes) => u64::try_from(bytes).ok(),
    }
}

/// The problem of a cluster with the alarm NOSPACE.
pub fn full_etcd(cluster: &str) -> Diagnostic {
    Diagnostic::new("etcd has reached its quota (alarm NOSPACE) and takes no writes; no data is lost")
        .next(Suggest::EtcdDefrag.of(cluster).yes())
}

fn percent(bytes: u64, quota: u64) -> u64 {
    bytes.saturating_mul(100) / quota.max(1)
}

impl Space {
    /// The command that gives the database room to double.
    pub fn raise_quota(self, cluster: &str) -> String {
        let quota = self.size.div_ceil(1 << 20).saturating_mul(2 << 20);
        Suggest::Update.of(cluster).option("--set", format!("etcd.extra_args.quota-backend-bytes={quota}")).yes().to_string()
    }

    /// The warning of a database that is close to its quota.
    pub fn warn(self, cluster: &str, quota: Option<u64>) -> Option<String> {
        let quota = quota.filter(|quota| !self.is_full && percent(self.size, *quota) >= WARNING_PERCENT)?;
        let remedy = match percent(self.in_use, quota) {
            share if share < RELIEF_PERCENT => format!("`{}` brings it to about {share} %", Suggest::EtcdDefrag.of(cluster)),
            _ => format!("delete objects and run `{}`, or run `{}`", Suggest::EtcdDefrag.of(cluster), self.raise_quota(cluster)),
        };
        Some(format!("etcd's database is at {} % of the spec's quota, at which writes stop; {remedy}", percent(self.size, quota)))
    }
}
