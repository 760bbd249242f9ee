//! Machines that shut themselves down. EC2 does not say since when they are stopped.

use std::time::Duration;

use kubewright::change::{Change, Ref};

use crate::support::world::{LARGE, Loss, World};

#[tokio::test(start_paused = true)]
async fn the_five_minutes_count_from_the_first_update_that_sees_each_stop() {
    for group in ["nodes", "control-plane"] {
        let world = World::of(LARGE).await;
        let slot = world.state().nodes.into_keys().find(|slot| slot.starts_with(group)).unwrap();
        let id = world.instance(&slot);
        let power_off = || {
            world.lose(&slot, Loss::Stopped);
            world.cloud.edit(|account| account.instances.get_mut(&id).unwrap().seen.unreachable = None);
        };
        let survives = async |seconds| {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            let _ = world.run(&["update", "--yes"]).await.expect(0);
            world.cloud.edit(|account| account.instances[&id].seen.is_live())
        };
        power_off();
        let _ = world.settled().await.says(&[&id, "EC2 does not say since when"]);
        assert!(survives(0).await && survives(200).await, "{slot}");
        world.cloud.plant(&Change::SetPower { instance: Ref::Known(id.clone()), running: true }).unwrap();
        power_off();
        assert!(survives(1000).await && survives(200).await, "{slot}: it ran in between");
        assert!(!survives(101).await, "{slot}");
    }
}
