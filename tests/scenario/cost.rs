//! The monthly cost below a plan.

use std::sync::atomic::Ordering;

use crate::scenario::desk::Desk;
use crate::support::racks::rack;
use crate::support::world::{EXAMPLES, SMALL};

#[tokio::test(start_paused = true)]
async fn the_examples_cost_what_their_parts_cost() {
    for ((_, spec), usd) in EXAMPLES.into_iter().zip([106, 319, 428]) {
        let desk = Desk::new();
        let _ = desk
            .run(&format!("create -f {}", desk.world.spec(spec)))
            .await
            .expect(0)
            .says(&[&format!("about {usd} USD a month,")]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_shows_its_difference_and_prices_are_asked_for_once() {
    let desk = Desk::new();
    desk.world.create(SMALL).await;
    let calls = || desk.price_calls.load(Ordering::Relaxed);
    let _ = desk.run("update").await.expect(0).silent_about("Cost");
    assert_eq!(calls(), 0);
    let _ = desk.run("scale nodes --count 2").await.expect(0).says(&["about 176 USD a month (+70)"]);
    let _ = desk.run("scale nodes --count 0").await.expect(0).says(&["(-69)"]);
    let _ = desk.run("update").await.expect(0).says(&["about 106 USD a month,"]);
    let plan: serde_json::Value = serde_json::from_str(&desk.run("scale nodes --count 2 -o json").await.expect(0).out).unwrap();
    assert_eq!(["monthly_usd", "previous_monthly_usd"].map(|key| plan["cost"][key].as_i64()), [Some(176), Some(106)]);
    assert_eq!(calls(), 1);
    let _ = desk.run("edit ig nodes --set machine_type=m5.large").await.expect(0).says(&["no price for m5.large"]);
    std::fs::write(desk.world.home.path().join(".cache/kubewright/prices-us-east-1.json"), "{").unwrap();
    let _ = desk.run("scale nodes --count 2").await.expect(0).says(&["about 176"]);
}

#[tokio::test(start_paused = true)]
async fn without_the_permission_and_on_hosts_the_plan_is_as_before() {
    let desk = Desk { may_read_prices: false, ..Desk::new() };
    for spec in [SMALL.to_owned(), rack("", &[], &[1], &[2])] {
        let _ = desk.run(&format!("create -f {}", desk.world.spec(&spec))).await.expect(0).silent_about("Cost");
    }
    assert_eq!(desk.price_calls.load(Ordering::Relaxed), 1);
}
