//! How many calls whole commands make where nothing goes wrong: everybody in an account shares its budget.

use std::collections::BTreeMap;

use crate::promises::calm::Calm;
use crate::promises::gate::Site;
use crate::promises::lives::Life;
use crate::promises::tally::Tally;

/// Fewer than so many calls to AWS, and than so many for the state, each of which is one more where it is in a bucket.
pub async fn few(life: Life, account: usize, store: usize) -> Tally {
    let calm = Calm::of(life, 1).await;
    let mut calls: BTreeMap<String, usize> = BTreeMap::new();
    for site in calm.sites.iter().filter(|site| !matches!(site, Site::Node(_))) {
        *calls.entry(site.to_string()).or_default() += 1;
    }
    // The real client ends machines together (`cloud/aws/ending.rs`).
    calls.entry("ec2:TerminateInstances".into()).and_modify(|calls| *calls = 1);
    let sum = |of_store: bool| -> usize {
        calls.iter().filter(|(name, _)| name.starts_with("store:") == of_store).map(|(_, calls)| calls).sum()
    };
    let made = (sum(false), sum(true));
    let mut tally = Tally::default();
    let broken =
        (made.0 >= account || made.1 >= store).then(|| format!("{made:?} calls, not below {account} and {store}: {calls:#?}"));
    tally.point(&format!("calls {}", life.name), broken);
    tally
}
