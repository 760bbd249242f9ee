//! An etcd of the user's that holds the Events.
//!
//! The API server has one CA file and one client certificate for all its etcd clusters. So it gets a file with both CAs, and that etcd has to
//! trust the cluster's etcd CA. The main etcd never trusts the user's CA.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::address::UrlParts;
use crate::digest::sha256;

pub const OVERRIDES_FLAG: &str = "etcd-servers-overrides";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventsEtcd {
    /// `https://HOST:PORT`, sorted.
    pub endpoints: Vec<String>,
    /// PEM certificates of the CAs of its members.
    pub ca: String,
}

impl EventsEtcd {
    /// The file with both CAs. Another `ca` is another path, so the API server restarts, and a rollback finds the old file.
    pub fn ca_file(&self) -> String {
        format!("/etc/kubernetes/kubewright/api-server/events-etcd-{:.16}.crt", sha256(&self.ca))
    }

    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        self.endpoints.iter().filter_map(|url| Some(UrlParts::split_as("https", url)?.host))
    }

    /// This override comes before those of the spec, because the API server numbers their health checks.
    pub(super) fn set_flags(&self, flags: &mut BTreeMap<String, String>) {
        let mut overrides = vec![format!("/events#{}", self.endpoints.join(";"))];
        overrides.extend(flags.remove(OVERRIDES_FLAG).filter(|others| !others.is_empty()));
        flags.insert(OVERRIDES_FLAG.into(), overrides.join(","));
        flags.insert("etcd-cafile".into(), self.ca_file());
    }
}
