//! What can never work is told by the plan, before it costs anything.

use kubewright::observed::Image;

use crate::support::world::*;

mod ended;
mod own_key;

const AMI: &str = "ami-0123456789abcdef0";
const PLANE: &str = "count = 1\nmachine_type = \"t3.medium\"";
const NODE: &str = "count = 1\nmachine_type = \"t3.large\"";
const NODE_IMAGE: &str = "machine_type = \"t3.large\"\nimage = \"debian-12\"";

/// An image of one's own, of which only this matters.
fn own(edit: impl FnOnce(&mut Image)) -> World {
    let world = World::new();
    world.cloud.edit(|account| {
        let mut image = Image {
            id: AMI.into(),
            name: "acme-base".into(),
            owner: "111122223333".into(),
            ..account.catalogue.images[0].clone()
        };
        edit(&mut image);
        account.catalogue.images.push(image);
    });
    world
}

/// With that image for the workers.
fn with_own_image() -> String {
    edit(SMALL, NODE_IMAGE, &format!("machine_type = \"t3.large\"\nimage = \"{AMI}\""))
        .replace("[ssh]\n", "[ssh]\nuser = \"admin\"\n")
}

/// The plan is refused with these words, by `--yes` as well, and nothing was made.
async fn refused(world: &World, text: &str, says: &[&str]) {
    let (file, before) = (world.spec(text), world.everything().await);
    for yes in [&[][..], &["--yes"]] {
        let _ = world.run(&[&["create", "cluster", "-f", &file], yes].concat()).await.expect(5).says(says);
        assert_eq!(world.everything().await, before, "{says:?}");
    }
}

async fn planned(world: &World, text: &str) -> Ran {
    world.run(&["create", "cluster", "-f", &world.spec(text)]).await.expect(0)
}

#[tokio::test(start_paused = true)]
async fn a_machine_type_that_is_too_small_for_its_role_is_refused_unless_the_check_is_ignored() {
    for (role, from, small, check, says) in [
        ("control-plane", PLANE, "t3.micro", "Mem", "1024 MiB of memory is too little for a control-plane node (1700)"),
        ("control-plane", PLANE, "t3.single", "NumCPU", "1 CPU is too few for a control-plane node (2)"),
        ("node", NODE, "t3.nano", "Mem", "512 MiB of memory is too little for a node (700)"),
    ] {
        let world = World::new();
        world.cloud.edit(|account| {
            let mut single = account.catalogue.machine_types.iter().find(|known| known.name == "t3.medium").unwrap().clone();
            (single.name, single.vcpus) = ("t3.single".into(), 1);
            account.catalogue.machine_types.push(single);
        });
        let text = edit(SMALL, from, &format!("count = 1\nmachine_type = \"{small}\""));
        refused(&world, &text, &[small, says, "use a larger machine type", check]).await;
        let group = format!("ignore_preflight_errors = [\"{check}\"]\nrole = \"{role}\"\n");
        let _ = planned(&world, &edit(&text, &format!("role = \"{role}\"\n"), &group)).await.silent_about("too few");
    }
}

#[tokio::test(start_paused = true)]
async fn an_image_of_another_system_is_refused_where_that_is_sure_and_warned_of_where_it_is_likely() {
    let text = with_own_image();
    let _ = planned(&own(|_| {}), &text).await.silent_about("kubewright sets up");
    let world = own(|image| image.platform = "Windows".into());
    refused(&world, &text, &["is Windows", "image = \"debian-13\""]).await;
    let amazon = |image: &mut Image| image.name = "amzn2-ami-hvm-2.0.20261101.0-x86_64-gp2".into();
    let world = own(|image| {
        amazon(image);
        image.owner = "137112412989".into();
    });
    refused(&world, &text, &["is Amazon Linux"]).await;
    let _ = planned(&own(amazon), &text).await.says(&["warning: instance group nodes", "seems to be Amazon Linux"]);
}

#[tokio::test(start_paused = true)]
async fn an_untested_distribution_is_warned_of_also_where_its_image_is_named_by_id() {
    let (text, untested) = (with_own_image(), "its steps have, with Debian's dnf");
    let _ = planned(&own(|_| {}), &text).await.silent_about("dnf");
    for name in ["al2023-ami-2023.9.20261201.0-kernel-6.1-x86_64", "Rocky-9-EC2-Base-9.6", "AlmaLinux OS 9.6.20261001 x86_64"] {
        let _ = planned(&own(|image| image.name = name.into()), &text).await.says(&[untested]).silent_about("seems to be");
    }
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_is_smaller_than_the_image_is_refused_until_it_is_as_large() {
    let (world, text) = (own(|image| image.volume_gib = 100), with_own_image());
    refused(&world, &text, &["does not fit on a volume of 60 GiB", "set volume.size_gib of the instance group to 100"]).await;
    let larger = edit(&text, "role = \"node\"\n", "role = \"node\"\nvolume.size_gib = 100\n");
    let _ = world.run(&["create", "-f", &world.spec(&larger), "--yes"]).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn a_subnet_has_an_address_for_each_machine_or_the_plan_says_so() {
    let (world, many) = (World::new(), edit(SMALL, NODE, "count = 12\nmachine_type = \"t3.large\""));
    let small = edit(&many, "[ssh]", "[network]\ncidr = \"10.25.0.0/24\"\n[ssh]");
    refused(&world, &small, &["10.25.0.0/28", "has 11 free addresses, and 13 are needed there", "network.cidr (/23)"]).await;
    let _ = world.run(&["create", "-f", &world.spec(&edit(&small, "10.25.0.0/24", "10.25.0.0/23")), "--yes"]).await.expect(0);
    // 14 of 27 are free by now; the network of a live cluster stays.
    let more = edit(&edit(&small, "10.25.0.0/24", "10.25.0.0/23"), "count = 12", "count = 27");
    let before = world.everything().await;
    let ran = world.run(&["update", "-f", &world.spec(&more), "--yes"]).await.expect(5);
    let _ = ran.says(&["has 14 free addresses, and 15 are needed there", "use other zones as well, or fewer machines"]);
    assert_eq!(world.everything().await, before);
    let _ = world.run(&["update", "-f", &world.spec(&edit(&more, "count = 27", "count = 26")), "--yes"]).await.expect(0);
}

#[tokio::test(start_paused = true)]
async fn what_a_new_account_may_lack_is_told_once_and_a_refusal_says_what_to_do() {
    let world = World::new();
    let _ = planned(&world, SMALL).await.silent_about("free plan");
    world.cloud.set_options(|options| options.hides_plan = true);
    let says = ["an account on AWS's free plan cannot run t3.large, t3.medium", "but can run c7i-flex.large"];
    let _ = planned(&world, LARGE).await.says(&says);
    let _ = planned(&world, SMALL).await.says(&["an account on AWS's free plan"]).silent_about("L-1216C47A");
    world.create(SMALL).await;
    let more = world.spec(&edit(SMALL, NODE, "count = 9\nmachine_type = \"t3.xlarge\""));
    let _ = world.run(&["update", "-f", &more]).await.expect(0).silent_about("free plan");

    for (set, says) in [
        ((|options| options.vcpu_quota = 3) as fn(&mut kubewright::cloud::fake::Options), "Service Quotas (L-1216C47A"),
        (|options| options.free_plan = true, "the account is on AWS's free plan: upgrade its plan"),
    ] {
        let world = World::new();
        world.cloud.set_options(set);
        let _ = world.run(&["create", "-f", &world.spec(SMALL), "--yes", "--force"]).await.expect(1).says(&[says]);
    }
}

#[tokio::test(start_paused = true)]
async fn why_aws_ended_a_machine_before_it_ran_is_said() {
    let reason = "Client.InvalidKMSKey.InvalidState: The KMS key provided is in an incorrect state";
    let world = World::new();
    world.cloud.set_options(|options| options.never_runs = Some(reason));
    let _ =
        world.run(&["create", "-f", &world.spec(SMALL), "--yes"]).await.expect(1).says(&["was terminated before it ran", reason]);
}

#[tokio::test(start_paused = true)]
async fn images_with_dnf_are_said_to_be_untested_and_selinux_keeps_the_ssh_port() {
    for alias in kubewright::cluster::ImageAlias::ALL {
        let (world, text) = (World::new(), SMALL.replace("debian-12", alias.as_str()));
        assert_eq!(flat(&planned(&world, &text).await.out).contains("with Debian's dnf"), alias.is_rpm(), "{alias:?}");
        if alias.enforces_selinux() {
            refused(&world, &edit(&text, "[ssh]\n", "[ssh]\nport = 2222\n"), &["SELinux", "remove ssh.port"]).await;
        }
        world.create(&text).await;
        let _ = world.settled().await;
    }
}
