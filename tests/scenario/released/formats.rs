//! A released state keeps its format until a newer feature is used.

use serde_json::Value;

use super::fixtures::released;
use crate::support::world::NAME;

#[tokio::test(start_paused = true)]
async fn a_released_state_needs_format_4_only_while_a_group_has_its_own_rule_of_drains() {
    for setting in ["wait_for_pods=off", "single_replicas=surge"] {
        let world = released("0.1.0/public").await;
        let format = async || {
            serde_json::from_slice::<Value>(&world.dump().await[&format!("{NAME}/state.json")]).unwrap()["format"].clone()
        };
        let key = format!("instance_group.nodes.rolling_update.{setting}");
        let _ = world.enter(&format!("update --set {key} --yes")).await.expect(0).says(&["format from 1 to 4"]);
        assert_eq!(format().await, 4);
        let _ = world.enter(&format!("update --unset {} --yes", key.split('=').next().unwrap())).await.expect(0);
        assert_eq!(format().await, 1);
    }
}
