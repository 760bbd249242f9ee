//! What kops's own unit tests of its rolling update pin down, asked of these rules, and two that they lack: a budget that is never
//! met is in `findings`, a run that is cancelled in the scenarios. Not here: kops's order to roll machines that are as the spec says, and its taints
//! on machines that wait for their turn, which these rules do not have.

use kubewright::rolling::{Cordon, Decision, Health, PATIENCE, READY, Stage, View, Work, next_step};

use crate::rolling::findings::{add, all_behind, step, view};

const NOW: u64 = 1_000;

fn of_group(view: &View, group: usize) -> Vec<usize> {
    (0..view.machines.len()).filter(|&place| view.machines[place].group == group).collect()
}

fn behind(view: &mut View, group: usize) {
    of_group(view, group).into_iter().for_each(|place| behind_one(view, place));
}

fn behind_one(view: &mut View, place: usize) {
    view.machines[place].behind = vec!["image".into()];
}

/// Steps that are begun beside each other, each marked in the view as the runner does it.
fn at_once(view: &mut View) -> Vec<(String, Work)> {
    let mut steps = vec![];
    while let Decision::Do(step) = next_step(view) {
        assert!(steps.len() < 100, "it begins for ever: {steps:?}");
        let known = view.machines.iter().position(|machine| machine.slot == step.slot);
        let place = known.unwrap_or_else(|| {
            let place = add(view, step.group, 0, 90 + u32::try_from(steps.len()).unwrap_or(0));
            view.machines[place].slot = step.slot.clone();
            view.machines[place].stage = Stage::Requested;
            place
        });
        view.machines[place].work = Some(step.work.clone());
        steps.push((step.slot.to_string(), step.work));
    }
    steps
}

fn blocked(view: &View) -> String {
    match next_step(view) {
        Decision::Blocked(stop) => stop.what,
        other => panic!("{other:?}"),
    }
}

#[test]
fn nothing_is_done_where_nothing_is_behind() {
    assert_eq!(next_step(&view(3, 3)), Decision::Done);
}

#[test]
fn an_empty_group_is_done() {
    let mut view = view(1, 0);
    view.groups[1].max_surge = 2;
    assert_eq!(next_step(&view), Decision::Done);
}

#[test]
fn a_node_that_is_not_ready_in_a_group_that_is_not_rolled_stops_nobody() {
    let mut view = view(3, 3);
    view.groups.push(view.groups[1].clone());
    view.groups[2].name = "m".into();
    for zone in 0..3 {
        add(&mut view, 2, zone, 1);
    }
    behind(&mut view, 1);
    let ill = of_group(&view, 2)[0];
    (view.machines[ill].health, view.machines[ill].unhealthy_before) = (Health::NotReady("kubelet".into()), true);
    assert_eq!((step(&view).group, step(&view).work), (1, Work::Create));
}

#[test]
fn a_node_that_became_ill_in_the_group_that_is_rolled_is_waited_for_and_then_named() {
    let mut view = view(1, 3);
    view.groups[1].max_surge = 0;
    view.groups[1].max_unavailable = 1;
    let nodes = of_group(&view, 1);
    view.machines[nodes[0]].behind = vec!["image".into()];
    view.machines[nodes[1]].health = Health::NotReady("kubelet".into());
    view.machines[nodes[1]].since = NOW;
    assert!(matches!(next_step(&view), Decision::Wait { .. }), "{:?}", next_step(&view));
    view.now = NOW + READY;
    assert!(blocked(&view).contains("is not Ready: kubelet"), "{}", blocked(&view));
    // It was so before: the others are the ones that count.
    view.machines[nodes[1]].unhealthy_before = true;
    assert_eq!(step(&view).work, Work::Cordon);
}

#[test]
fn nodes_wait_for_a_control_plane_that_is_not_ready_after_it_was_replaced() {
    let mut view = view(3, 3);
    behind(&mut view, 1);
    view.machines[0].health = Health::NotReady("API server".into());
    view.machines[0].since = NOW;
    behind_one(&mut view, 1);
    assert!(matches!(next_step(&view), Decision::Wait { .. }), "{:?}", next_step(&view));
    view.now = NOW + READY + PATIENCE;
    let decision = next_step(&view);
    assert!(!matches!(&decision, Decision::Do(step) if step.group == 1), "{decision:?}");
}

#[test]
fn no_second_node_goes_before_the_first_new_one_is_ready() {
    let mut view = view(1, 3);
    behind(&mut view, 1);
    let new = add(&mut view, 1, 0, 2);
    view.machines[new].health = Health::NotReady("system pods".into());
    view.machines[new].since = NOW;
    assert!(matches!(next_step(&view), Decision::Wait { .. }), "{:?}", next_step(&view));
    view.now = NOW + READY;
    assert!(blocked(&view).contains("is not Ready: system pods"), "{}", blocked(&view));
    view.machines[new].health = Health::Ready;
    assert_eq!(step(&view).work, Work::Cordon);
}

#[test]
fn a_node_that_flaps_is_not_ended_for_it() {
    let mut view = view(1, 3);
    behind(&mut view, 1);
    add(&mut view, 1, 0, 2);
    for place in of_group(&view, 1) {
        if view.machines[place].is_behind() {
            view.machines[place].health = Health::NotReady("for a moment".into());
            view.machines[place].since = NOW;
        }
    }
    assert!(matches!(next_step(&view), Decision::Wait { .. }), "{:?}", next_step(&view));
}

#[test]
fn a_node_that_somebody_cordoned_is_drained_as_it_is() {
    let mut view = view(1, 2);
    behind(&mut view, 1);
    let nodes = of_group(&view, 1);
    view.machines[nodes[0]].cordon = Cordon::Foreign;
    add(&mut view, 1, 0, 2);
    let begun = at_once(&mut view);
    let slot = view.machines[nodes[0]].slot.to_string();
    assert!(begun.iter().any(|(of, work)| *of == slot && matches!(work, Work::Drain { .. })), "{begun:?}");
    assert!(!begun.contains(&(slot, Work::Cordon)), "{begun:?}");
}

#[test]
fn control_planes_are_one_at_a_time_whatever_the_surge() {
    for surge in 0..4 {
        let mut view = view(3, 0);
        all_behind(&mut view);
        view.groups[0].max_surge = surge;
        view.groups[0].max_unavailable = 3;
        let begun = at_once(&mut view);
        assert_eq!(begun.len(), 1, "surge {surge}: {begun:?}");
    }
}

#[test]
fn no_more_machines_are_made_than_are_needed_or_than_there_were_already() {
    for surge in 1..6 {
        for old in 0..=3_usize {
            for there in 0..=old.min(surge) {
                let mut view = view(1, 3);
                view.groups[1].max_surge = u32::try_from(surge).expect("a small number");
                let nodes = of_group(&view, 1);
                nodes.iter().take(old).for_each(|&place| behind_one(&mut view, place));
                for n in 0..there {
                    let made = add(&mut view, 1, n % 3, 50);
                    view.machines[made].work = Some(Work::Join);
                    view.machines[made].stage = Stage::Created;
                }
                let made = at_once(&mut view).iter().filter(|(_, work)| *work == Work::Create).count();
                assert_eq!(made, old.min(surge) - there, "surge {surge}, {old} behind, {there} there already");
            }
        }
    }
}

#[test]
fn a_machine_that_aws_refuses_costs_no_old_one() {
    let mut view = view(1, 3);
    behind(&mut view, 1);
    view.groups[1].refused = Some("VcpuLimitExceeded".into());
    let what = blocked(&view);
    assert!(what.contains("no machine can be launched") && what.contains("VcpuLimitExceeded"), "{what}");
}

#[test]
fn as_many_go_at_once_as_may_be_unavailable() {
    for unavailable in 1..=5_usize {
        let mut view = view(1, 5);
        behind(&mut view, 1);
        view.groups[1].max_surge = 0;
        view.groups[1].max_unavailable = u32::try_from(unavailable).expect("a small number");
        let begun = at_once(&mut view);
        assert_eq!(begun.len(), unavailable, "{begun:?}");
        assert!(begun.iter().all(|(_, work)| *work == Work::Cordon), "{begun:?}");
    }
}

#[test]
fn a_machine_whose_instance_does_not_end_is_waited_for_and_no_other_goes() {
    let mut view = view(1, 3);
    behind(&mut view, 1);
    view.groups[1].max_surge = 0;
    view.groups[1].max_unavailable = 1;
    let first = of_group(&view, 1)[0];
    view.machines[first].cordon = Cordon::Ours;
    view.machines[first].drained = true;
    view.machines[first].work = Some(Work::Terminate);
    assert!(matches!(next_step(&view), Decision::Wait { .. }), "{:?}", next_step(&view));
}
