//! Who logs in to which machine, and at which port.

use std::collections::BTreeMap;

use kubewright::cloud::fake::Fault;
use kubewright::cluster::ImageAlias;
use kubewright::task::NodeTask;

use crate::scenario::person::Person;
use crate::support::world::*;

/// `image` of the control plane and the workers; the bastion is of the default image.
fn private(image: &str) -> String {
    let text = PRIVATE.replacen("image = \"debian-12\"\n\n[[", "\n[[", 1);
    text.replace("image = \"debian-12\"", &format!("image = \"{image}\""))
}

/// The newest image of an alias, as somebody would name it by its id.
fn ami(world: &World, alias: ImageAlias) -> String {
    let mut id = String::new();
    let name = alias.name_pattern("amd64");
    world.cloud.edit(|account| {
        let images = account.catalogue.images.iter().filter(|image| image.name.starts_with(name.trim_end_matches('*')));
        id.clone_from(&images.max_by_key(|image| image.created.clone()).unwrap().id);
    });
    id
}

/// Users on the way to each machine, by slot.
fn users(person: &Person<'_>) -> BTreeMap<String, Vec<String>> {
    let ways = person.ways.lock().unwrap();
    let users =
        |way: &String| way.split_whitespace().filter_map(|word| Some(word.split_once('@')?.0.to_owned())).collect::<Vec<_>>();
    ways.iter().map(|(slot, way)| (slot.clone(), users(way))).collect()
}

#[tokio::test(start_paused = true)]
async fn a_debian_bastion_leads_to_ubuntu_machines() {
    let world = World::new();
    let ubuntu = ami(&world, ImageAlias::Ubuntu2204);
    let jane = Person::new(&world, KEY);
    let spec = edit(&private(&ubuntu), "[ssh]\n", "[ssh]\nuser = \"ubuntu\"\n");
    jane.has("clusters/demo.toml", &spec);
    let _ = jane.types(&["create", "cluster", "-f", "SPEC", "--yes"]).await.expect(0).silent_about("is never used");
    let users = users(&jane);
    assert_eq!(users["bastion-us-east-1a-1"], ["admin"]);
    for slot in ["control-plane-us-east-1a-1", "nodes-us-east-1a-1"] {
        assert_eq!(users[slot], ["admin", "ubuntu"], "{slot}");
    }
}

#[tokio::test(start_paused = true)]
async fn each_group_may_have_a_user_of_its_own() {
    let world = World::new();
    let jane = Person::new(&world, KEY);
    let own = ami(&world, ImageAlias::Debian12);
    let nodes = "name = \"nodes\"\n";
    jane.has("clusters/demo.toml", &edit(&private(&own), nodes, &format!("{nodes}ssh_user = \"ops\"\n")));
    // Of the control plane nobody says it.
    let _ =
        jane.types(&["create", "cluster", "-f", "SPEC"]).await.expect(3).says(&["login user", "ssh_user = \"admin\"", "1 error"]);
    let spec = edit(&private(&own), nodes, &format!("{nodes}ssh_user = \"ops\"\n"));
    jane.has("clusters/demo.toml", &edit(&spec, "[ssh]\n", "[ssh]\nuser = \"root\"\n"));
    let _ = jane.types(&["create", "cluster", "-f", "SPEC", "--yes"]).await.expect(0);
    let users = users(&jane);
    assert_eq!(users["control-plane-us-east-1a-1"], ["admin", "root"]);
    assert_eq!(users["nodes-us-east-1a-1"], ["admin", "ops"]);
}

#[tokio::test(start_paused = true)]
async fn a_port_of_ones_own_is_told_to_sshd_or_left_to_the_image_with_a_warning() {
    let spec = edit(SMALL, "[ssh]\n", "[ssh]\nport = 2222\n");
    let world = World::new();
    let _ = world.run(&["create", "cluster", "-f", &world.spec(&spec), "--yes"]).await.expect(0).silent_about("port 2222");
    world.cloud.edit(|account| {
        for instance in account.instances.values() {
            assert!(instance.request.user_data.contains("Port 2222"), "{}", instance.request.user_data);
        }
    });

    let world = World::new();
    let own = ami(&world, ImageAlias::Debian12);
    let nodes = "machine_type = \"t3.large\"\nimage = ";
    let spec = edit(&spec, &format!("{nodes}\"debian-12\""), &format!("{nodes}\"{own}\""));
    let spec = edit(&spec, "[ssh]\n", "[ssh]\nuser = \"admin\"\n");
    let ran = world.run(&["create", "cluster", "-f", &world.spec(&spec)]).await.expect(0);
    let _ = ran.says(&["instance group nodes", &own, "listen on port 2222"]).silent_about("instance group control-plane: image");
}

#[tokio::test(start_paused = true)]
async fn the_port_of_machines_that_there_are_stays() {
    let world = World::new();
    let other = |world: &World| world.spec(&edit(SMALL, "[ssh]\n", "[ssh]\nport = 2222\n"));
    // Before there are machines it is free.
    world.cloud.fail_with(|call| (call.action == "ec2:RunInstances").then(|| Fault::refused("UnauthorizedOperation", "no")));
    let _ = world.run(&["create", "cluster", "-f", &world.spec(SMALL), "--yes"]).await.expect(1);
    let _ = world.run(&["create", "cluster", "-f", &other(&world)]).await.expect(0);
    world.cloud.fail_with(|_| None);
    // Machines that let nobody in: whoever sees no other way begins anew.
    world.nodes.inner.fail_at(NodeTask::Prepare, "control-plane-us-east-1a-1", "ssh", "it does not let us in");
    let _ = world.run(&["create", "cluster", "-f", &world.spec(SMALL), "--yes"]).await.expect(7);
    let refused = world.run(&["create", "cluster", "-f", &other(&world), "--yes"]).await.expect(5);
    let _ = refused.says(&["22 -> 2222", "revert it to 22", &format!("kubewright delete cluster {NAME} --yes")]);
    let _ = world.run(&["create", "cluster", "-f", &world.spec(SMALL), "--yes"]).await.expect(0);
    let refused = world.run(&["update", "-f", &other(&world), "--yes"]).await.expect(5);
    let _ = refused.says(&["22 -> 2222", "revert it to 22"]).silent_about("delete cluster");
}
