//! Which APIs that clients still ask for an upgrade takes away, as far as API servers and audit logs tell.

use std::collections::BTreeMap;

use crate::cluster::KubernetesVersion;
use crate::diagnostic::Diagnostic;
use crate::inspect::{Api, Deprecated, Query};
use crate::recorded::State;
use crate::rolling::Time;

use crate::operation::roll::observer::{Observer, Seen, live_planes};

/// A deprecated API that somebody has asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiUse {
    pub api: Api,
    /// Slots of the control planes whose API servers were asked.
    pub planes: Vec<String>,
    /// User agent and user, as audit logs name them; who asked most comes first.
    pub clients: Vec<String>,
}

/// What all API servers tell of that.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApiUses {
    pub uses: Vec<ApiUse>,
    /// Seconds since the youngest of the API servers started: what was asked for before, it may not know.
    pub since: Option<Time>,
    /// By slot, why an API server does not tell.
    pub unread: BTreeMap<String, String>,
}

/// Clients that a message names.
const CLIENTS: usize = 3;

impl ApiUses {
    /// What goes with the hop of this number: it was served before, and is not any more.
    pub fn gone(&self, hops: &[KubernetesVersion], number: usize) -> Vec<ApiUse> {
        let before = number.checked_sub(1).and_then(|before| hops.get(before));
        let Some(to) = hops.get(number) else { return vec![] };
        let goes = |minor: u32| minor <= to.minor && before.is_none_or(|before| minor > before.minor);
        self.uses.iter().filter(|one| one.api.removed.is_some_and(goes)).cloned().collect()
    }
}

impl std::fmt::Display for ApiUse {
    /// `batch/v1beta1 cronjobs, called on control-plane-us-east-1a-1 (by kubectl/v1.24 as jane)`
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}, called on {}", self.api, self.planes.join(", "))?;
        if self.clients.is_empty() {
            return Ok(());
        }
        let named = self.clients.iter().take(CLIENTS).map(String::as_str).collect::<Vec<_>>().join("; ");
        match self.clients.len().saturating_sub(CLIENTS) {
            0 => write!(f, " (by {named})"),
            more => write!(f, " (by {named}; and {more} more)"),
        }
    }
}

/// Why a hop is not begun that would take these away.
pub(crate) fn stop(gone: &[ApiUse], to: KubernetesVersion) -> Option<Diagnostic> {
    let list = gone.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
    let next = "move those clients to a newer API version, then use --force: an API server reports past calls until it restarts. \
        The audit log on each control-plane node, /var/log/kubernetes/audit, marks such calls with k8s.io/removed-release";
    (!gone.is_empty()).then(|| {
        Diagnostic::new(format!("clients call APIs that Kubernetes {} does not serve: {list}", to.minor_line())).next(next)
    })
}

/// Asks every API server, since each one counts for itself.
pub(crate) async fn asked(observer: &Observer<'_>, state: &State, seen: &Seen) -> ApiUses {
    let live = observer.reach(state, &seen.instances);
    let planes = live_planes(&live.fleet, &seen.instances);
    let (now, mut all) = (crate::operation::roll::observer::now(observer.env), ApiUses::default());
    let mut uses = BTreeMap::<Api, ApiUse>::new();
    for (slot, said) in planes.iter().cloned().zip(live.ask_all(Query::Deprecated, &planes).await) {
        let told = match said.map_err(|error| error.cause).and_then(|text| Deprecated::parse(&text)) {
            Ok(told) => told,
            Err(why) => {
                all.unread.insert(slot, why);
                continue;
            }
        };
        let age = now.saturating_sub(told.started);
        all.since = Some(all.since.map_or(age, |since| since.min(age)));
        for api in told.apis {
            let clients = told.clients.get(&(api.group.clone(), api.version.clone(), api.resource.clone()));
            let one = uses.entry(api.clone()).or_insert_with(|| ApiUse { api, planes: vec![], clients: vec![] });
            one.planes.push(slot.clone());
            for client in clients.into_iter().flatten() {
                if !one.clients.contains(client) {
                    one.clients.push(client.clone());
                }
            }
        }
    }
    all.uses = uses.into_values().collect();
    all
}
