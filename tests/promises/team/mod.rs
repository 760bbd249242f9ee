//! A team uses one cluster in any order, and does what the program advises (P22).
//!
//! `model` knows the exact account after each step, and so only a few commands. Here all commands that change something are mixed, and
//! the reference is a set of rules. A story is a line of text: `KUBEWRIGHT_STORY` replays one, and `KUBEWRIGHT_STORIES=0..500` draws others.

mod advice;
mod outages;
mod rules;
mod steps;
mod stories;
mod timer;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use crate::promises::rig::{Rig, Start};
use crate::promises::tally::Tally;
use crate::promises::{sample, virtually};
use crate::support::world::Ran;

/// The rule that was broken, in one line, followed by what shows it.
type Checked<T = ()> = Result<T, String>;
type Stored = BTreeMap<String, Vec<u8>>;

struct Team {
    rig: Rig,
    is_on_hosts: bool,
    /// The second operator's copy of the store, and whether the cluster has changed since.
    copy: Option<(Stored, bool)>,
    /// AWS has no capacity for the types that the cluster began with.
    lacks_capacity: bool,
    /// An action that IAM denies to the next command.
    denied: Option<String>,
    /// A dry run has said that etcd begins empty.
    is_warned: bool,
    /// What the last command printed, unless it was killed.
    last: Option<Ran>,
    outages: Arc<Mutex<outages::Outages>>,
    /// What a client has last written to etcd.
    written: Option<Vec<u8>>,
}

impl Team {
    async fn at(start: &Start) -> Self {
        Self {
            rig: Rig::at(start).await,
            is_on_hosts: false,
            copy: None,
            lacks_capacity: false,
            denied: None,
            is_warned: false,
            last: None,
            outages: Arc::default(),
            written: None,
        }
    }
}

/// Every story ends with a cluster that works, and then with an empty account.
fn play(steps: &[&str]) -> Checked {
    virtually(async {
        let mut team = Team::at(&Start::empty(22)).await;
        let empty = team.rig.world.account();
        for step in steps {
            team.take_step(step).await?;
        }
        team.follow_advice().await?;
        team.delete_without_state(&empty).await
    })
}

/// Leaves out each step without which the same rule is broken.
fn shrink(mut steps: Vec<&str>, mut broken: String) -> String {
    for place in (1..steps.len()).rev() {
        let shorter = [&steps[..place], &steps[place + 1..]].concat();
        if let Some(same) = play(&shorter).err().filter(|other| other.lines().next() == broken.lines().next()) {
            (steps, broken) = (shorter, same);
        }
    }
    format!("{broken}\n  again: KUBEWRIGHT_STORY='{}' ./test promises -- p22", steps.join("; "))
}

pub fn p22() -> Tally {
    play_all(stories::KEPT, stories::draw_story, 6)
}

pub fn p23() -> Tally {
    play_all(stories::OUTAGES, stories::draw_outages, 3)
}

/// `few` is the number of random stories in the small sample.
fn play_all(kept: &[&str], draw: fn(u64) -> String, few: u64) -> Tally {
    let replayed = std::env::var("KUBEWRIGHT_STORY").ok();
    let stories: Vec<String> = match (&replayed, std::env::var("KUBEWRIGHT_STORIES")) {
        (Some(story), _) => vec![story.clone()],
        (None, Ok(seeds)) => {
            let (from, to) = seeds.split_once("..").expect("KUBEWRIGHT_STORIES is FROM..TO");
            (from.parse().unwrap()..to.parse().unwrap()).map(draw).collect()
        }
        (None, Err(_)) => {
            let drawn = (0..if sample::is_few() { few } else { 100 }).map(draw);
            crate::support::sweep::thin(kept.iter().map(ToString::to_string).chain(drawn)).collect()
        }
    };
    let mut tally = Tally::default();
    for story in &stories {
        let steps: Vec<&str> = story.split("; ").collect();
        tally.points += steps.len();
        match play(&steps) {
            Ok(()) => {}
            Err(broken) if replayed.is_some() => tally.violations.push(broken),
            Err(broken) if kept.contains(&story.as_str()) => tally.violations.push(format!("{broken}\n  story: {story}")),
            Err(broken) => tally.violations.push(shrink(steps, broken)),
        }
    }
    tally
}
