//! Several people, each with a home and keys of his own, who work with one cluster from one state store.

use kubewright::plan::document::Document;

use crate::scenario::person::{Person, WITH_FILES};
use crate::support::world::*;

/// Everything that connects to machines.
const REACHES: &[&[&str]] = &[
    &["validate"],
    &["etcd", "status"],
    &["etcd", "snapshot"],
    &["etcd", "restore", "latest"],
    &["rolling-update"],
    &["rolling-update", "--yes"],
    &["upgrade", "--to", "1.34.2"],
];

/// One more worker.
fn more() -> String {
    edit(WITH_FILES, "count = 1\nmachine_type = \"t3.large\"", "count = 2\nmachine_type = \"t3.large\"")
}

#[tokio::test(start_paused = true)]
async fn the_home_is_that_of_whoever_runs_the_command() {
    let world = World::new();
    let jane = Person::new(&world, KEY);
    let _ = jane.types(&["create", "cluster", "-f", "SPEC", "--yes"]).await.expect(0);
    assert_eq!(jane.used(), [".ssh/id_ed25519", "bundle/VERSION"]);
    // On Bob's machine there is no home of Jane's.
    drop(jane);
    let bob = Person::new(&world, KEY);
    for args in REACHES {
        let ran = bob.types(args).await.expect(0);
        assert_eq!(bob.used(), [".ssh/id_ed25519"], "{ran}");
    }
    for args in [&["update", "-f", "SPEC"][..], &["update", "-f", "SPEC", "--yes"]] {
        let _ = bob.types(args).await.expect(0).says(&["No changes"]).silent_about("differs");
    }
    assert_eq!(world.state().revision, 1, "nothing is new");
    bob.has("clusters/demo.toml", &more());
    let _ = bob.types(&["update", "-f", "SPEC", "--yes"]).await.expect(0);
    assert_eq!(bob.used(), [".ssh/id_ed25519", "bundle/VERSION"], "a bundle lies beside the spec");
}

#[tokio::test(start_paused = true)]
async fn the_state_of_a_released_version_is_worked_with_by_others_than_its_maker() {
    let world = crate::scenario::released::released("0.1.0/public").await;
    let bob = Person::new(&world, KEY);
    for args in REACHES {
        let ran = bob.types(args).await.expect(0);
        assert_eq!(bob.used(), [".ssh/id_ed25519"], "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn plans_of_two_people_are_the_same_and_one_applies_what_the_other_has_saved() {
    let world = World::new();
    let (jane, bob) = (Person::new(&world, KEY), Person::new(&world, KEY));
    let plan = jane.at("first.json");
    let create = ["create", "cluster", "-f", "SPEC"];
    let _ = jane.types(&[&create[..], &["--plan-out", plan.to_str().unwrap()]].concat()).await.expect(0);
    let _ = bob.types(&[&create[..], &["--plan", plan.to_str().unwrap(), "--yes"]].concat()).await.expect(0);

    let mut plans = vec![];
    for person in [&jane, &bob] {
        person.has("clusters/demo.toml", &more());
        let ran = person.types(&["update", "-f", "SPEC", "-o", "json"]).await.expect(0);
        let document = Document::read(ran.out.as_bytes()).unwrap();
        plans.push((document.plan, document.basis.cluster));
    }
    assert_eq!(plans[0], plans[1]);
    assert_eq!(plans[0].0.totals().create, 1);
}

#[tokio::test(start_paused = true)]
async fn another_key_or_bundle_is_named_by_a_flag_or_a_variable() {
    let world = World::new();
    let mut jane = Person::new(&world, KEY);
    let _ = jane.types(&["create", "cluster", "-f", "SPEC", "--yes"]).await.expect(0);
    let _ = jane.used();
    jane.has("keys/work", "a key");
    jane.has("elsewhere/VERSION", "v1.34.2\n");
    let (key, bundle) = (jane.at("keys/work"), jane.at("elsewhere"));
    let (key, bundle) = (key.to_str().unwrap(), bundle.to_str().unwrap());
    // What is suggested works when it is typed.
    let ran = jane.types(&["update", "-f", "SPEC", "--ssh-key", key]).await.expect(0);
    let _ = ran.says(&["No changes", &format!("kubewright validate {NAME} --ssh-key {key}")]);
    let _ = jane.types(&["validate", "--ssh-key", key]).await.expect(0);
    assert_eq!(jane.used(), ["keys/work"]);
    jane.has("clusters/demo.toml", &more());
    let _ = jane.types(&["update", "-f", "SPEC", "--yes", "--ssh-key", key, "--bundle", bundle]).await.expect(0);
    assert_eq!(jane.used(), ["elsewhere/VERSION", "keys/work"]);
    // It was for that command alone.
    let _ = jane.types(&["validate"]).await.expect(0);
    assert_eq!(jane.used(), [".ssh/id_ed25519"]);
    jane.variables.insert("KUBEWRIGHT_SSH_KEY", "~/keys/work".into());
    jane.variables.insert("KUBEWRIGHT_BUNDLE", "~/elsewhere".into());
    jane.has("clusters/demo.toml", &more().replace("count = 2", "count = 3"));
    let _ = jane.types(&["update", "-f", "SPEC", "--yes"]).await.expect(0);
    assert_eq!(jane.used(), ["elsewhere/VERSION", "keys/work"]);
    let _ = jane.types(&["validate", "--bundle", "a", "--bundle", "b"]).await.expect(64).says(&["upgrade"]);
}

#[tokio::test(start_paused = true)]
async fn a_bundle_is_refused_where_nothing_would_be_taken_from_it() {
    let world = World::of(SMALL).await;
    let jane = Person::new(&world, KEY);
    let bundle = jane.at("bundle");
    let bundle = bundle.to_str().unwrap();
    jane.has("clusters/demo.toml", SMALL);
    for args in [&["validate"][..], &["update"], &["update", "-f", "SPEC"]] {
        let ran = jane.types(&[args, &["--bundle", bundle]].concat()).await.expect(1);
        let _ = ran.says(&["come from apt", bundle]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_key_of_ones_own_does_not_become_the_clusters() {
    let world = World::new();
    let jane = Person::new(&world, KEY);
    let _ = jane.types(&["create", "cluster", "-f", "SPEC", "--yes"]).await.expect(0);
    let bob = Person::new(&world, OTHER_KEY);
    let ran = bob.types(&["update", "-f", "SPEC"]).await.expect(0);
    let _ = ran.says(&["No changes", "~/.ssh/id_ed25519.pub is not the key"]).silent_about("behind");
    // Written out it is meant.
    bob.has("clusters/demo.toml", &WITH_FILES.replace("~/.ssh/id_ed25519.pub", OTHER_KEY));
    let _ = bob.types(&["update", "-f", "SPEC"]).await.expect(0).says(&["ssh.public_key changed", "authorize"]);
}

#[tokio::test(start_paused = true)]
async fn whoever_lacks_the_files_of_a_spec_can_change_it_all_the_same() {
    let world = World::new();
    let jane = Person::new(&world, KEY);
    let _ = jane.types(&["create", "cluster", "-f", "SPEC", "--yes"]).await.expect(0);
    let bob = Person::new(&world, KEY);
    for file in [".ssh/id_ed25519.pub", "bundle/VERSION", "clusters/kubelet.yaml"] {
        bob.lacks(file);
    }
    let _ = bob.types(&["update", "-f", "SPEC"]).await.expect(0).says(&["No changes"]);
    bob.has("clusters/demo.toml", &WITH_FILES.replace("t3.large", "t3.xlarge"));
    let _ = bob.types(&["update", "-f", "SPEC"]).await.expect(0).says(&["t3.large -> t3.xlarge"]);
    // Of a file that nobody has registered nothing is known.
    bob.has("clusters/demo.toml", &WITH_FILES.replace("kubelet.yaml", "other.yaml"));
    let _ = bob.types(&["update", "-f", "SPEC"]).await.expect(3).says(&["other.yaml", "1 error"]);
}

#[tokio::test(start_paused = true)]
async fn a_path_that_is_typed_for_everybody_is_registered_although_it_leads_to_the_same_file() {
    let world = World::new();
    let jane = Person::new(&world, KEY);
    let home = jane.home.path().to_str().unwrap().to_owned();
    jane.has("clusters/demo.toml", &WITH_FILES.replace("~/.ssh/id_ed25519\"", &format!("{home}/.ssh/id_ed25519\"")));
    let _ = jane.types(&["create", "cluster", "-f", "SPEC", "--yes"]).await.expect(0);
    jane.has("clusters/demo.toml", WITH_FILES);
    let _ = jane.types(&["update", "-f", "SPEC"]).await.expect(0).says(&["ssh.private_key", "revision 2"]);
    let _ = jane.types(&["update", "-f", "SPEC", "--yes"]).await.expect(0);
    drop(jane);
    let bob = Person::new(&world, KEY);
    let _ = bob.types(&["etcd", "status"]).await.expect(0);
    assert!(bob.used().contains(&".ssh/id_ed25519".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn a_bundle_that_is_not_here_is_told_before_a_machine_is_made() {
    let world = World::new();
    let jane = Person::new(&world, KEY);
    let _ = jane.types(&["create", "cluster", "-f", "SPEC", "--yes"]).await.expect(0);
    let before = world.cloud.snapshot();
    drop(jane);
    let bob = Person::new(&world, KEY);
    bob.lacks("bundle/VERSION");
    bob.has("clusters/demo.toml", &more());
    let _ = bob.types(&["update", "-f", "SPEC", "--yes"]).await.expect(5).says(&["no machine can be set up", "--bundle DIR"]);
    assert_eq!(world.cloud.snapshot(), before);
    let elsewhere = bob.at("elsewhere");
    bob.has("elsewhere/VERSION", "v1.34.2\n");
    let _ = bob.types(&["update", "-f", "SPEC", "--yes", "--bundle", elsewhere.to_str().unwrap()]).await.expect(0);
}
