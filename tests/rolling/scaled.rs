//! Rolls of an Auto Scaling group on random schedules of slow joins and kills.

use kubewright::cluster::{Amount, RollingUpdate};
use kubewright::rolling::scaled::{Batch, Pace, ScaledView, next_batch};

use crate::rolling::dice::Dice;

#[test]
fn every_schedule_replaces_each_machine_once_and_keeps_to_the_surge() {
    for seed in 0..5000 {
        let mut dice = Dice::new(seed);
        let (outdated, outdated_pending) = (dice.below(30) as usize, dice.below(4) as usize);
        let desired = outdated + outdated_pending;
        let (surge, unavailable) = (dice.below(4) as u32, dice.below(3) as u32);
        let settings =
            RollingUpdate { max_surge: Amount::Count(surge), max_unavailable: Amount::Count(unavailable), ..Default::default() };
        let pace = Pace::new(desired as u32, &settings);
        let mut view = ScaledView { pace, outdated, outdated_pending, leaving: 0, may_lack_capacity: false };
        let (mut joining, mut terminated) = (0, 0);
        for step in 0.. {
            assert!(step < 1000, "seed {seed}: the roll does not finish");
            match next_batch(&view) {
                Batch::Done => break,
                Batch::AwaitCapacity => {
                    view.outdated += std::mem::take(&mut view.outdated_pending);
                    (joining, view.may_lack_capacity) = (0, false);
                }
                Batch::Replace { detach } => {
                    view.outdated -= detach;
                    view.leaving += detach;
                    joining += detach;
                    assert!(view.leaving as u32 <= (surge + unavailable).max(1), "seed {seed}: {view:?}");
                    let is_killed = dice.percent(30);
                    let drained = if is_killed { dice.below(view.leaving as u64) as usize } else { view.leaving };
                    joining = joining.min(pace.max_unavailable as usize);
                    view.leaving -= drained;
                    terminated += drained;
                    view.may_lack_capacity = !is_killed;
                }
            }
        }
        assert_eq!((terminated, joining), (desired, 0), "seed {seed}");
    }
}
