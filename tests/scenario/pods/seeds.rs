//! Random clusters, workloads, commands and kills, each made from a seed. `KUBEWRIGHT_SEED` replays one.

use super::{ROLL, count, running, spec, update};
use crate::rolling::dice::Dice;
use crate::support::kube::{App, Fault, Kind};
use crate::support::size::is_sampled;
use crate::support::sweep::thin;
use crate::support::world::*;

fn choose_app(dice: &mut Dice, number: u64, is_healthy: bool) -> App {
    let kind = dice.from(&[
        Kind::Deployment,
        Kind::Deployment,
        Kind::Deployment,
        Kind::StatefulSet,
        Kind::Scalable,
        Kind::DaemonSet,
        Kind::Job,
    ]);
    let replicas = dice.from(&[1, 2, 2, 3, 5]);
    App {
        start: dice.from(&[1, 20, 70]),
        budget: (replicas > 1 && kind == Kind::Deployment && dice.percent(30)).then(|| dice.below(replicas as u64) as usize),
        is_broken: dice.percent(10),
        fault: (!is_healthy && (number == 0 || dice.percent(30)))
            .then(|| dice.from(&[Fault::Pull, Fault::Crash, Fault::Unready])),
        ..App::new(&format!("app{number}"), kind, replicas)
    }
}

/// The error is the promise that was broken. `more` are further keys of `rolling_update`.
async fn play(seed: u64, more: &str) -> Result<(), String> {
    let dice = &mut Dice::new(seed);
    let (workers, is_healthy) = (dice.from(&[2, 2, 3, 5]), dice.percent(50));
    let (surge, unavailable) = dice.from(&[(1, 0), (1, 0), (0, 1), (1, 1), (3, 0), (2, 1)]);
    let singles = dice.from(&["evict", "surge"]);
    let settings = format!("max_surge = {surge}, max_unavailable = {unavailable}, single_replicas = '{singles}', {more}");
    let text = spec(workers, &settings);
    let apps = Vec::from_iter((0..=dice.below(3)).map(|number| choose_app(dice, number, is_healthy)));
    let world = running(&text, &apps).await;
    world.kube(|kube| kube.boot = seed % 2 * 60);
    let command = match dice.below(6) {
        0 => "upgrade --to 1.34.3 --yes".into(),
        1 => "rolling-update --patch --yes".into(),
        2 => update(&world, &edit(&text, "name = \"nodes\"", "name = \"others\"")),
        _ => ROLL.to_owned(),
    };
    for _ in 0..dice.below(4) {
        world.enter_until_killed(&command, dice.below(250) as usize).await;
    }
    let ran = world.run_alone(&Vec::from_iter(command.split(' '))).await;
    let story = format!("{settings}\n{apps:?}\n{ran}");
    for app in apps.iter().filter(|app| !app.is_broken && !matches!(app.kind, Kind::Job | Kind::DaemonSet)) {
        let (least, now) = count(&world, &app.name);
        if app.replicas > 1 && least == 0 {
            return Err(format!("{} has lost its last Ready pod\n{story}", app.name));
        }
        if ran.code == 0 && now < app.replicas {
            return Err(format!("the command has succeeded, and {} lacks pods\n{story}", app.name));
        }
    }
    if is_healthy && ran.code != 0 {
        return Err(format!("a healthy cluster is blocked\n{story}"));
    }
    // An update that was killed after its last termination leaves nothing to do for the next one. A paid receipt then expires.
    if ran.out.contains("No changes: the account matches the spec") {
        world.kube(|kube| kube.receipts.retain(|_, receipt| !receipt.contains("\"is_paid\":true")));
    }
    if ran.code == 0 {
        world.assert_no_trace(&story);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn no_drain_takes_the_last_of_two_pods_and_every_healthy_roll_finishes() {
    let chosen = std::env::var("KUBEWRIGHT_SEED").ok().and_then(|seed| seed.parse::<u64>().ok());
    for seed in thin(chosen.map_or(0..if is_sampled() { 20 } else { 400 }, |seed| seed..seed + 1)) {
        if let Err(why) = play(seed, "wait_for_pods = '2m'").await {
            panic!("seed {seed}: {why}");
        }
    }
}

/// Without the rule, a drain is that of release 0.3.0.
#[tokio::test(start_paused = true)]
async fn the_same_seeds_find_a_drain_without_the_rule() {
    for seed in 0..20 {
        if play(seed, "wait_for_pods = 'off'").await.is_err_and(|why| why.contains("has lost its last Ready pod")) {
            return;
        }
    }
    panic!("no seed has lost a workload");
}
