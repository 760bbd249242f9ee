//! A life in which nothing goes wrong, and whether another run ends as that does.

use crate::promises::gate::{Script, Site};
use crate::promises::lives::Life;
use crate::promises::machines;
use crate::promises::rig::{Ended, Rig, Start};
use crate::support::racks::replay;
use crate::support::world::NAME;

/// How many calls it makes, and what the account is after it.
pub struct Calm {
    pub start: Start,
    pub sites: Vec<Site>,
    pub account: Vec<String>,
    claimed: Vec<String>,
    changed: std::collections::BTreeSet<(kubewright::task::NodeTask, String)>,
    /// How many objects of each kind were ever made.
    pub made: std::collections::BTreeMap<&'static str, u64>,
}

impl Calm {
    pub async fn of(life: Life, seed: u64) -> Self {
        let start = life.start(seed).await;
        let rig = Rig::at(&start).await;
        let (ended, gate) = life.run(&rig, Script::default()).await;
        let Ended::Code(ran) = ended else { panic!("{}: {ended:?}", life.name) };
        assert_eq!(ran.code, 0, "{}: {ran}", life.name);
        Self {
            start,
            sites: gate.log(),
            account: standing(&rig),
            claimed: rig.world.nodes.inner.claimed(),
            changed: machines::changed(&rig),
            made: rig.world.cloud.made(),
        }
    }
}

/// The command once more, as often as it takes, at most once: what does not hold afterwards.
pub async fn converges(life: Life, rig: &Rig, calm: &Calm) -> Result<(), String> {
    converges_to(life, rig, calm).await?;
    let made = rig.world.cloud.made();
    let twice = made
        .iter()
        .find(|(kind, count)| !["record change", "public address"].contains(kind) && calm.made.get(*kind) != Some(*count));
    match twice {
        Some((kind, count)) => Err(format!("{count} of {kind} were made instead of {:?}", calm.made.get(kind))),
        None => Ok(()),
    }
}

/// The same, whatever was made on the way.
pub async fn converges_to(life: Life, rig: &Rig, calm: &Calm) -> Result<(), String> {
    let (ended, _) = match life.is_over(rig) {
        true => rig.run(&["update", NAME, "--yes"], Script::default()).await,
        false => life.run(rig, Script::default()).await,
    };
    let said = shown(&ended);
    match ended {
        Ended::Code(ran) if ran.code == 0 => {}
        // A create that was killed in its last breath has ended; so has a delete.
        Ended::Code(ran) if life.verb == "create" && ran.code == 1 && ran.err.contains("exists already") => {
            match rig.run(&["update", NAME, "--yes"], Script::default()).await.0 {
                Ended::Code(ran) if ran.code == 0 => {}
                ended => return Err(format!("the update after it: {}", shown(&ended))),
            }
        }
        Ended::Code(ran) if life.deletes() && ran.code == 1 && ran.err.contains("there is no cluster") => {}
        ended => return Err(format!("the next run: {}", shown(&ended))),
    }
    let account = standing(rig);
    if account != calm.account {
        return Err(format!(
            "the account is not as after a run without trouble: {}\n{said}",
            difference(&calm.account, &account)
        ));
    }
    if rig.world.nodes.inner.claimed() != calm.claimed {
        return Err(format!("hosts {:?} are claimed instead of {:?}", rig.world.nodes.inner.claimed(), calm.claimed));
    }
    if life.deletes() {
        return Ok(());
    }
    if !calm.claimed.is_empty() {
        let unreachable = rig.postponed.lock().unwrap().clone();
        replay(&rig.world.nodes.inner.asked(), &Vec::from_iter(unreachable.iter().map(String::as_str)))?;
    }
    machines::secrets_stay_readable(rig)?;
    machines::cas_stay_trusted(rig)?;
    if machines::changed(rig) != calm.changed {
        return Err(format!("machines got {:?} instead of {:?}", machines::changed(rig), calm.changed));
    }
    let state = rig.world.state();
    if !state.intents.is_empty() {
        return Err(format!("intents are left: {:?}", state.intents.keys()));
    }
    match rig.run(&["update", NAME, "--detailed-exitcode"], Script::default()).await.0 {
        Ended::Code(ran) if ran.code == 0 && ran.out.contains("No changes") => Ok(()),
        Ended::Code(ran) if life.verb == "stop" && ran.code == 5 && ran.out.contains("has been stopped") => Ok(()),
        ended => Err(format!("there is more to do: {}", shown(&ended))),
    }
}

/// The account without machines on their way out, and without the interfaces that outlive the API's load balancer for a minute.
pub fn standing(rig: &Rig) -> Vec<String> {
    rig.world.account().into_iter().filter(|line| !line.contains(" shutting-down ") && !line.contains(" ELB net/api-")).collect()
}

pub fn shown(ended: &Ended) -> String {
    match ended {
        Ended::Code(ran) => ran.to_string(),
        Ended::Panicked(what) => format!("it panicked: {what}"),
        Ended::Killed => "it was killed".into(),
        Ended::Hung => "it hung".into(),
    }
}

pub fn difference(expected: &[String], found: &[String]) -> String {
    let missing = expected.iter().filter(|line| !found.contains(line)).map(|line| format!("- {line}"));
    let surplus = found.iter().filter(|line| !expected.contains(line)).map(|line| format!("+ {line}"));
    let lines: Vec<String> = missing.chain(surplus).collect();
    if lines.is_empty() { format!("{} lines instead of {}", found.len(), expected.len()) } else { lines.join("\n") }
}
