//! What was tried and what did not hold: the table at the end, and which calls were hit by what.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use libtest_mimic::Failed;

use crate::promises::gate::{At, Site};
use crate::promises::trouble::{TROUBLES, Trouble};

/// One promise: how many points were tried, and the violations.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    pub points: usize,
    pub violations: Vec<String>,
}

static TABLE: Mutex<BTreeMap<&'static str, Tally>> = Mutex::new(BTreeMap::new());
static HITS: Mutex<BTreeSet<(String, String)>> = Mutex::new(BTreeSet::new());

/// Whether a point is tried: it is in the sample, and `KUBEWRIGHT_POINT` is unset or the start of its name.
pub fn wanted(point: &str) -> bool {
    std::env::var("KUBEWRIGHT_POINT").map_or_else(
        |_| !crate::promises::sample::is_left_out(point),
        |part| point == part || point.starts_with(&format!("{part} ")),
    )
}

impl Tally {
    /// One point: `broken` says what does not hold.
    pub fn point(&mut self, name: &str, broken: Option<String>) {
        self.points += 1;
        if let Some(what) = broken {
            self.violations.push(format!("{name}: {what}\n  again: KUBEWRIGHT_POINT='{name}' ./test promises"));
        }
    }

    pub fn add(&mut self, other: Self) {
        self.points += other.points;
        self.violations.extend(other.violations);
    }

    /// Puts it into the table; the first violations fail the test.
    pub fn end(self, promise: &'static str) -> Result<(), Failed> {
        let shown = self.violations.iter().take(5).cloned().collect::<Vec<_>>().join("\n");
        let (points, count) = (self.points, self.violations.len());
        TABLE.lock().unwrap_or_else(PoisonError::into_inner).entry(promise).or_default().add(self);
        if count > 0 {
            return Err(format!("{count} of {points} points of {promise} do not hold\n{shown}").into());
        }
        // A short life may have no point in the smallest sample.
        if points == 0 && std::env::var_os("KUBEWRIGHT_POINT").is_none() && !crate::promises::sample::is_few() {
            return Err(format!("{promise} tried nothing").into());
        }
        Ok(())
    }
}

static MISSED: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// What became of the promises without a protection.
pub fn missed(off: crate::promises::weak::Off, tally: &Tally) {
    let line = format!("without {off:?}: {} of {} points broken", tally.violations.len(), tally.points);
    MISSED.lock().unwrap_or_else(PoisonError::into_inner).push(line);
}

pub fn hit(site: &Site, by: &str) {
    HITS.lock().unwrap_or_else(PoisonError::into_inner).insert((site.to_string(), by.to_owned()));
}

pub fn of_kill(at: At) -> String {
    format!("kill {at:?}")
}

/// Places that no command of these lives reaches, and why.
const UNREACHED: [(&str, &str); 23] = [
    ("ec2:ModifyVolume", "any error only postpones it, and it records nothing: tests/scenario/recovery.rs"),
    ("node:restore-etcd", "it is made of works on etcd, which the life `lost-etcd-volume` reaches"),
    ("node:adopt", "killed at every task and every write: tests/scenario/adoption.rs"),
    ("node:migrate", "the same"),
    ("node:unmanage", "the same"),
    ("node:sign-kubelet", "the same"),
    ("node:register", "only where a Node was deleted by hand: tests/scenario/inside.rs"),
    ("node:restore-files", "only after an edit by hand, which the next plan finds again: tests/scenario/installed.rs"),
    ("node:restore-objects", "the same"),
    ("iam:ListRoles", "only without a state: P5, P6 and tests/scenario/kinds.rs"),
    ("iam:ListOpenIDConnectProviders", "the same"),
    ("store:delete-snapshot", "only where there are too many of them: tests/scenario/saved.rs"),
    ("node:delete-pods", "only where a spec says so and a budget keeps pods: tests/scenario/drains.rs"),
    ("store:put-damaged", "only where a damaged state is put aside: tests/scenario/damage.rs"),
    ("node:patch-etcd", "killed at every task of an upgrade that needs it: tests/scenario/upgrade_kills/etcd.rs"),
    ("node:upgrade-first", "killed at every task and every write of an upgrade: tests/scenario/upgrade_kills.rs"),
    ("node:upgrade", "the same"),
    ("node:fetch", "the same"),
    ("node:preinstall", "the same"),
    ("node:fetch-trial", "killed at every task and every write of a trial: tests/scenario/trial.rs"),
    ("node:start-trial", "the same"),
    ("node:end-trial", "the same"),
    ("ec2:RebootInstances", "only for a machine that stays unhealthy; allowed and denied in tests/scenario/repair.rs"),
];

fn reachable() -> impl Iterator<Item = Site> {
    Site::all().into_iter().filter(|site| UNREACHED.iter().all(|(unreached, _)| *unreached != site.to_string()))
}

/// A new call or task needs a life that makes it. This tells so without the whole sweep.
pub fn every_place_is_in_a_life() -> Result<(), Failed> {
    let missing: Vec<String> =
        reachable().filter(|site| !crate::promises::sample::is_reached(site)).map(|site| site.to_string()).collect();
    if missing.is_empty() { Ok(()) } else { Err(format!("no life of `spoilt::lives` reaches {missing:?}").into()) }
}

/// Places that were never killed, or never hit by a trouble that can happen there.
pub fn unhit() -> Vec<String> {
    let hits = HITS.lock().unwrap_or_else(PoisonError::into_inner);
    let mut missing = vec![];
    for site in reachable() {
        let name = site.to_string();
        let has = |by: &str| hits.contains(&(name.clone(), by.to_owned()));
        let killed = ["kill Before", "kill Committed"].into_iter().any(has);
        if !killed {
            missing.push(format!("{name}: never killed"));
        }
        for trouble in TROUBLES.into_iter().filter(|trouble: &Trouble| trouble.can_happen_to(&site)) {
            if !has(&format!("{trouble:?}")) {
                missing.push(format!("{name}: never {trouble:?}"));
            }
        }
    }
    missing
}

pub fn print() {
    let table = TABLE.lock().unwrap_or_else(PoisonError::into_inner);
    println!("\n{:<58} {:>8} {:>11}", "promise", "points", "violations");
    for (promise, tally) in table.iter() {
        println!("{promise:<58} {:>8} {:>11}", tally.points, tally.violations.len());
    }
    for line in MISSED.lock().unwrap_or_else(PoisonError::into_inner).iter() {
        println!("{line}");
    }
    let hits = HITS.lock().unwrap_or_else(PoisonError::into_inner);
    let sites: BTreeSet<&String> = hits.iter().map(|(site, _)| site).collect();
    println!(
        "places where a run touches the world: {} known, {} reached, {} pairs of place and trouble",
        Site::all().len(),
        sites.len(),
        hits.len()
    );
}
