//! The order of the stages and their drains, as a table.

use super::*;

fn hop(from: &str, to: &str) -> Hop {
    Hop { from: from.parse().unwrap(), to: to.parse().unwrap(), is_begun: false }
}

/// One control-plane node and two workers, with what the words say.
fn situation(words: &str) -> Situation {
    let group = |name: &str, role, size| Group { name: name.into(), role, is_upgraded_by_replacement: false, size };
    let machine = |group: &str, instance: &str| Machine { group: group.into(), instance: instance.into(), ..Machine::default() };
    let mut now = Situation {
        is_applied: true,
        groups: vec![group("planes", Role::ControlPlane, 1), group("nodes", Role::Node, 2)],
        machines: vec![machine("planes", "p"), machine("nodes", "a"), machine("nodes", "b")],
        ..Situation::default()
    };
    for word in words.split_whitespace() {
        match word {
            "hosts" => now.is_on_hosts = true,
            "edit" => (now.has_new_spec, now.is_applied) = (true, false),
            "drift" => now.has_actions = true,
            "blocked" => now.is_blocked = true,
            "role" => now.has_unwanted_role = true,
            "grow" => now.groups[1].size = 3,
            "shrink" => (now.groups[1].size, now.machines[2].surplus) = (1, Some("count".into())),
            "minor" => now.hops.push(hop("1.34.2", "1.35.4")),
            "another" => now.hops.push(hop("1.35.4", "1.36.1")),
            "begun" => {
                (now.is_upgrading, now.is_applied, now.hops[0].is_begun) = (true, false, true);
                now.machines[..2].iter_mut().for_each(|machine| machine.kubernetes = Some(now.hops[0].to));
            }
            "rolling" => now.unfinished_roll = Some(UnfinishedRoll::Outdated),
            "patching" => now.unfinished_roll = Some(UnfinishedRoll::Patch),
            "deleting" => now.unfinished_roll = Some(UnfinishedRoll::Instance("a".into())),
            outdated => now.machines.iter_mut().find(|one| one.instance == outdated).unwrap().outdated = vec!["type".into()],
        }
    }
    now
}

#[test]
fn stages_and_drains_follow_from_the_situation() {
    for (words, tasks, drains) in [
        ("", "", ""),
        ("drift", "Update", ""),
        ("edit shrink", "Update", "b:Removed"),
        ("edit shrink role", "Update Update", "b:Removed"),
        ("edit role", "Update", ""),
        ("edit a b role", "Update Roll Update", "a:Replaced b:Replaced"),
        ("edit grow minor", "Update Upgrade", "p:UpgradedInPlace a:UpgradedInPlace b:UpgradedInPlace :UpgradedInPlace"),
        ("edit p a minor", "Update Roll Upgrade", "p:Replaced :UpgradedInPlace a:ReplacedByUpgrade b:ReplacedByUpgrade"),
        ("a minor another", "Upgrade", "p:UpgradedInPlace p:UpgradedInPlace a:ReplacedByUpgrade b:ReplacedByUpgrade"),
        ("hosts a minor", "Roll Upgrade", "a:Refreshed p:UpgradedInPlace a:UpgradedInPlace b:UpgradedInPlace"),
        ("minor begun blocked", "Upgrade", "b:UpgradedInPlace"),
        ("minor begun blocked edit", "Upgrade Update", "b:UpgradedInPlace"),
        ("minor begun edit grow", "Update Upgrade", "b:UpgradedInPlace"),
        ("rolling drift shrink a", "Roll Update", "b:Removed a:Replaced"),
        ("rolling a minor", "AbortRoll Upgrade", "p:UpgradedInPlace a:ReplacedByUpgrade b:ReplacedByUpgrade"),
        ("patching", "AbortRoll", ""),
        ("deleting a b", "DeleteInstance Roll", "a:Replaced b:Replaced"),
        ("blocked edit p", "AbortRoll Update Roll", ":Removed p:Replaced"),
    ] {
        let Outline { tasks: found, evictions } = outline(&situation(words), &[]);
        let found = Vec::from_iter(found.iter().map(|task| format!("{task:?}").split('(').next().unwrap().to_owned()));
        let evicted = Vec::from_iter(evictions.iter().map(|one| format!("{}:{:?}", one.machine.instance, one.fate)));
        assert_eq!((&*found.join(" "), &*evicted.join(" ")), (tasks, drains), "{words}");
    }
}

#[test]
fn a_run_ends_although_no_stage_has_any_effect() {
    let (now, mut passed) = (situation("edit drift p a minor rolling"), vec![]);
    while let Some((stage, _)) = next_stage(&now, &passed) {
        passed.push(stage);
    }
    assert_eq!(passed, [Stage::Update, Stage::FinishRoll, Stage::RollBeforeUpgrade, Stage::Upgrade, Stage::Roll, Stage::CleanUp]);
}
