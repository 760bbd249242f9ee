//! Images of aliases: pinned until somebody asks for newer ones, which are told.

use kubewright::cloud::fake::{Fault, When};
use kubewright::observed::Image;

use crate::support::world::*;

const NEW: &str = "debian-12-amd64-20261215-2400";

/// The distribution publishes one more; gives its id.
fn publish(world: &World, name: &str, created: &str) -> String {
    world.cloud.edit(|account| {
        let like = account.catalogue.images.iter().find(|image| image.name.starts_with("debian-12-amd64-")).unwrap().clone();
        let id = format!("ami-{:017x}", 0xfeed_0000 + account.catalogue.images.len());
        account.catalogue.images.push(Image { id: id.clone(), name: name.into(), created: created.into(), ..like });
        id
    })
}

fn images(world: &World) -> Vec<String> {
    let live = |image: &kubewright::observed::Instance| image.is_live();
    world.cloud.edit(|account| {
        account.instances.values().map(|one| &one.seen).filter(|one| live(one)).map(|one| one.image.clone()).collect()
    })
}

#[tokio::test(start_paused = true)]
async fn a_newer_image_is_told_and_taken_by_nobody_who_does_not_ask() {
    let world = World::of(SMALL).await;
    let _ = world.settled().await.silent_about("newer");
    let before = world.state().images;
    let new = publish(&world, NEW, "2026-12-15T00:00:00Z");
    let ran = world.settled().await;
    let ran = ran.says(&[&format!("{NEW} is newer than the image of control-plane, nodes (debian-12-amd64-20260601-1)")]);
    let _ = ran.says(&[&format!("kubewright update {NAME} --new-images")]).silent_about("behind");
    let _ = world.run(&["update", "--yes"]).await.expect(0).says(&[NEW]);
    let _ = world.run(&["rolling-update"]).await.expect(0).says(&["Nothing to replace"]);
    // One more machine is as the others are.
    let more = edit(SMALL, "name = \"nodes\"\nrole = \"node\"\ncount = 1", "name = \"nodes\"\nrole = \"node\"\ncount = 2");
    let _ = world.run(&["update", "-f", &world.spec(&more), "--yes"]).await.expect(0);
    assert_eq!(world.state().images, before);
    assert!(!images(&world).contains(&new) && images(&world).len() == 3);

    // Whoever may not ask loses nothing else.
    world.cloud.fail(When::Every("DescribeImages".into()), Fault::refused("UnauthorizedOperation", "no"));
    let _ = world.settled().await.says(&["whether there are newer images is not known", "DescribeImages"]);
}

#[tokio::test(start_paused = true)]
async fn newer_images_are_planned_taken_and_rolled_out_where_somebody_asks() {
    let world = World::of(SMALL).await;
    let new = publish(&world, NEW, "2026-12-15T00:00:00Z");
    let stored = world.dump().await;
    let ran = world.run(&["update", "--new-images", "--detailed-exitcode"]).await.expect(2);
    let ran = ran.says(&["2 machines need an update", &format!("-> {new}"), &format!("New machines get {NEW}")]);
    let _ = ran.says(&[&format!("To apply: kubewright update {NAME} --new-images --yes")]);
    assert_eq!(world.dump().await, stored, "a dry run wrote");

    let ran = world.run(&["update", "--new-images", "--yes"]).await.expect(0);
    let _ = ran.says(&[&format!("Next: kubewright rolling-update {NAME}")]);
    assert!(!images(&world).contains(&new), "an update replaces no machine that lives");
    let _ = world.run(&["rolling-update", "--yes"]).await.expect(0);
    assert_eq!(images(&world), [new.clone(), new]);
    let _ = world.settled().await.silent_about("newer");
    // Nothing newer: nothing to do.
    let _ = world.run(&["update", "--new-images", "--detailed-exitcode"]).await.expect(0).says(&["No changes"]);
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_takes_the_images_that_it_shows_or_none() {
    let world = World::of(SMALL).await;
    let plan = world.home.path().join("images.plan.json");
    let plan = plan.to_str().unwrap();
    for (name, created, code) in [(NEW, "2026-12-15T00:00:00Z", 0), ("debian-12-amd64-20261229-2410", "2026-12-29T00:00:00Z", 5)]
    {
        let new = publish(&world, name, created);
        let _ = world.run(&["update", "--new-images", "--plan-out", plan]).await.expect(0);
        if code != 0 {
            publish(&world, "debian-12-amd64-20261231-2411", "2026-12-31T00:00:00Z");
        }
        let before = world.state().images;
        let ran = world.run(&["update", "--plan", plan, "--yes"]).await.expect(code);
        let pinned: Vec<String> = world.state().images.into_values().map(|image| image.id).collect();
        match code {
            0 => assert_eq!(pinned, [new.clone(), new]),
            _ => {
                let _ = ran.says(&["images:", "--new-images --plan-out"]);
                assert_eq!(world.state().images, before);
            }
        }
    }
    let _ = world.run(&["update", "--new-images", "--plan", plan]).await.expect(64);
}

#[tokio::test(start_paused = true)]
async fn render_shows_an_apt_source_only_for_images_with_apt() {
    for alias in kubewright::cluster::ImageAlias::ALL.map(|alias| alias.as_str()) {
        let world = World::new();
        let (spec, out) = (world.spec(&SMALL.replace("debian-12", alias)), world.home.path().join("out"));
        let _ = world.run(&["render", "-f", &spec, "--out", out.to_str().unwrap()]).await.expect(0);
        let has_apt = alias.starts_with("debian") || alias.starts_with("ubuntu");
        assert_eq!(out.join("nodes-us-east-1a-1/etc/apt").exists(), has_apt, "{alias}");
    }
}
