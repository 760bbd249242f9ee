//! The monthly cost below a plan, from prices that are cached in the user's cache directory.

use std::collections::BTreeMap;
use std::path::PathBuf;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::cli::output_file::OutputFile;
use crate::cli::session::Session;
use crate::cluster::Cluster;
use crate::cost::{Item, monthly, most_usage, usage};
use crate::plan::document::Cost;

/// How long a price is used, and how long a missing one is not asked for again.
const KNOWN: SignedDuration = SignedDuration::from_hours(30 * 24);
const UNKNOWN: SignedDuration = SignedDuration::from_hours(1);

#[derive(Serialize, Deserialize)]
struct Cached {
    usd: Option<f64>,
    at: Timestamp,
}

/// `before`: the applied spec. Without `may_ask`, only the cache is read. `None`: no price is known.
pub async fn estimate(session: &Session<'_>, cluster: &Cluster, before: Option<&Cluster>, may_ask: bool) -> Option<Cost> {
    let (now, before) = (usage(cluster), before.map(usage));
    let most = most_usage(cluster);
    let mut items: Vec<Item> = most.keys().chain(before.iter().flat_map(BTreeMap::keys)).cloned().collect();
    items.sort();
    items.dedup();
    let prices = prices(session, cluster.region(), items, may_ask).await;
    let unpriced: Vec<String> = monthly(&now, &prices).err().iter().flatten().map(ToString::to_string).collect();
    if prices.is_empty() || !(may_ask || unpriced.is_empty()) {
        return None;
    }
    let price = |usage| monthly(usage, &prices).ok().map(|usd| usd.round() as i64);
    Some(Cost {
        monthly_usd: price(&now),
        previous_monthly_usd: before.as_ref().and_then(price),
        max_monthly_usd: price(&most),
        has_spot: cluster.groups.iter().any(|group| group.uses_spot()),
        unpriced,
    })
}

pub fn describe_cost(cost: &Cost) -> String {
    let Some(total) = cost.monthly_usd else {
        return format!("Cost: unknown; there is no price for {}.", cost.unpriced.join(", "));
    };
    let change = cost.previous_monthly_usd.map(|before| total.saturating_sub(before)).filter(|change| *change != 0);
    let change = change.map(|change| format!(" ({change:+})")).unwrap_or_default();
    let most = cost.max_monthly_usd.filter(|most| *most > total);
    let most = most.map(|most| format!(", up to {most} when scaled out")).unwrap_or_default();
    let spot = if cost.has_spot { " Spot Instances cost less." } else { "" };
    format!("Cost: about {total} USD a month{change}{most}, at list prices and without traffic.{spot}")
}

async fn prices(session: &Session<'_>, region: &str, items: Vec<Item>, may_ask: bool) -> BTreeMap<Item, f64> {
    let now = session.outside.clock().now();
    let file =
        cache_directory(session).filter(|_| !items.is_empty()).map(|directory| directory.join(format!("prices-{region}.json")));
    let read = file.as_ref().and_then(|file| serde_json::from_slice(&std::fs::read(file).ok()?).ok());
    let mut cache: BTreeMap<String, Cached> = read.unwrap_or_default();
    let is_fresh = |cached: &Cached| now.duration_since(cached.at).abs() < if cached.usd.is_some() { KNOWN } else { UNKNOWN };
    let stale: Vec<Item> = items.iter().filter(|item| !cache.get(&item.to_string()).is_some_and(is_fresh)).cloned().collect();
    if may_ask && !stale.is_empty() {
        let answers = session.outside.prices(region, &stale).await;
        cache.extend(stale.iter().zip(answers).map(|(item, usd)| (item.to_string(), Cached { usd, at: now })));
        // A cache that cannot be written only costs the calls again.
        let write = |file: &PathBuf| {
            std::fs::create_dir_all(file.parent()?).ok()?;
            OutputFile::reserve(file, 0o644).ok()?.write(&serde_json::to_string(&cache).ok()?).ok()
        };
        file.as_ref().filter(|_| cache.values().any(|cached| cached.usd.is_some())).and_then(write);
    }
    items.into_iter().filter_map(|item| cache.get(&item.to_string())?.usd.map(|usd| (item, usd))).collect()
}

fn cache_directory(session: &Session<'_>) -> Option<PathBuf> {
    let base = session.outside.variable("XDG_CACHE_HOME").map(PathBuf::from).filter(|base| base.is_absolute());
    Some(base.or_else(|| Some(session.outside.home()?.join(".cache")))?.join("kubewright"))
}
