//! Somebody who has the state store and not the file that the cluster was made from.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::Clock;
use kubewright::run::{Env, OperationError};
use kubewright::store::Location;

use crate::support::world::*;

mod login;

const TYPED: &str = "# Ask Jane before you change this.\n";

/// The same world, with an editor: a command of the shell.
struct Colleague<'a> {
    world: &'a World,
    editor: String,
}

#[async_trait]
impl Outside for Colleague<'_> {
    async fn env(&self, state: &Location, command: &str) -> Result<Env, OperationError> {
        self.world.env(state, command).await
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.world.clock()
    }

    fn home(&self) -> Option<PathBuf> {
        self.world.home()
    }

    fn variable(&self, name: &str) -> Option<String> {
        (name == "EDITOR").then(|| self.editor.clone())
    }

    async fn interrupted(&self) {
        self.world.interrupted().await;
    }
}

async fn edit_with(world: &World, editor: &str, args: &[&str]) -> Ran {
    let colleague = Colleague { world, editor: editor.into() };
    let (streams, captured) = Streams::captured();
    let code = kubewright::cli::run(args, streams, &colleague).await;
    Ran::of(args.join(" "), code, &captured)
}

/// The file that a run named; it goes when this is dropped.
struct Draft(PathBuf);

impl Draft {
    fn of(ran: &Ran) -> Self {
        let mut words = ran.err.split_whitespace().filter(|word| word.starts_with(NAME));
        let (name, _) = words.find_map(|word| word.split_once(".toml")).unwrap_or_else(|| panic!("no file is named: {ran}"));
        Self(format!("{name}.toml").into())
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

#[tokio::test(start_paused = true)]
async fn the_registered_spec_is_printed_as_it_was_typed_with_its_revisions() {
    let first = format!("{TYPED}{SMALL}");
    let second = edit(&first, "count = 1\nmachine_type = \"t3.large\"", "count = 2\nmachine_type = \"t3.large\"");
    let world = World::of(&first).await;
    let _ = world.run(&["update", "-f", &world.spec(&second), "--yes"]).await.expect(0);
    assert_eq!(world.run(&["get", "spec"]).await.expect(0).out, second);
    assert_eq!(world.run(&["get", "spec", NAME, "--revision", "1"]).await.expect(0).out, first);
    let json = world.run(&["get", "spec", "-o", "json"]).await.expect(0).out;
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!((&json["revision"], &json["spec"]), (&2.into(), &second.as_str().into()));
    let _ = world.run(&["get", "spec", "--revision", "7"]).await.expect(1).says(&["7"]);
    let _ = world.run(&["get", "instances", "--revision", "1"]).await.expect(64).says(&["get spec"]);
}

#[tokio::test(start_paused = true)]
async fn an_edited_spec_is_planned_and_applied_and_a_wrong_one_is_kept() {
    let world = World::of(&format!("{TYPED}{SMALL}")).await;
    let more = "sed -i 's/t3.large/t3.xlarge/'";

    let ran = edit_with(&world, "true", &["edit", "cluster"]).await.expect(0).says(&["Nothing was edited"]);
    assert!(!ran.err.contains(".toml"), "{ran}");

    // The plan, and a command that applies what was written.
    let before = world.dump().await;
    let ran = edit_with(&world, more, &["edit", "cluster", NAME]).await.expect(0);
    assert_eq!(world.dump().await, before, "a dry run writes nothing");
    let draft = Draft::of(&ran);
    let text = std::fs::read_to_string(&draft.0).unwrap();
    assert!(text.starts_with(TYPED) && text.contains("t3.xlarge"), "{text}");
    let _ = ran.says(&["t3.large -> t3.xlarge", &format!("kubewright update {NAME} -f {} --yes", draft.0.display())]);

    // Wrong: each mistake with its line, and what was written is not lost.
    let ran = edit_with(&world, "sed -i 's/t3.large/t3,large/'", &["edit", "cluster"]).await.expect(3);
    let draft = Draft::of(&ran);
    assert!(std::fs::read_to_string(&draft.0).unwrap().contains("t3,large"));
    let _ = ran.says(&["t3,large", &format!("kubewright update {NAME} -f {}", draft.0.display())]);
    assert_eq!(world.dump().await, before);

    let ran = edit_with(&world, more, &["edit", "cluster", "--yes"]).await.expect(0);
    let draft = Draft::of(&ran);
    assert!(!Path::new(&draft.0).exists(), "it is registered now: {ran}");
    assert!(world.run(&["get", "spec"]).await.expect(0).out.contains("t3.xlarge"));

    // An editor that is not there, and one that gives up.
    for editor in ["no-such-editor", "false"] {
        let ran = edit_with(&world, editor, &["edit", "cluster"]).await.expect(1).says(&["was not edited", editor, "EDITOR"]);
        assert!(!ran.err.contains(".toml"), "{ran}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_editor_gets_one_instance_group() {
    let world = World::of(LARGE).await;
    let _ = edit_with(&world, "true", &["edit", "ig", "control-plane"]).await.expect(0).says(&["Nothing was edited"]);
    let ran = edit_with(&world, "sed -i 's/^count = 3/count = 4/'", &["edit", "ig", "nodes", "--yes"]).await.expect(0);
    let (head, tail) = LARGE.rsplit_once("count = 3").unwrap();
    assert_eq!(world.run(&["get", "spec"]).await.expect(0).out, format!("{head}count = 4{tail}"), "{ran}");
}

/// The key of whoever asks is missing: the cluster works, and nothing may be advised that harms it.
#[tokio::test(start_paused = true)]
async fn what_only_concerns_the_person_at_the_keyboard_is_told_as_that() {
    let world = World::of(LARGE).await;
    let _ = world.run(&["etcd", "snapshot"]).await.expect(0);
    let cause = "private key /home/you/key: there is no such file";
    world.nodes.inner.bar(Some(cause));
    for args in [&["validate"][..], &["etcd", "status"], &["etcd", "snapshot"], &["etcd", "restore", "latest"]] {
        let mut ran = world.run(args).await.expect(1).says(&[cause, "so the cluster's health is unknown", "on this machine"]);
        for claim in ["reboot", "etcd restore", "quorum", "does not work", "does not answer", "not Ready", "none of its members"]
        {
            ran = ran.silent_about(claim);
        }
    }
    world.nodes.inner.bar(None);
    let _ = world.run(&["validate"]).await.expect(0);
}

/// A driver takes its start-up taint away once it is ready: with a changed label it must not come back, and evict every pod.
#[tokio::test(start_paused = true)]
async fn a_changed_label_brings_no_taint_back() {
    let spec =
        |tier: &str| format!("{SMALL}labels = {{ tier = \"{tier}\" }}\ntaints = [\"example.com/starting=true:NoExecute\"]\n");
    let world = World::of(&spec("a")).await;
    world.nodes.marks.lock().unwrap().values_mut().for_each(|marks| marks.taints.clear());
    let _ = world.run(&["update", "-f", &world.spec(&spec("b")), "--yes"]).await.expect(0).says(&["tier"]);
    let marks = world.nodes.marks.lock().unwrap()[&world.instance("nodes-us-east-1a-1")].clone();
    assert_eq!((marks.labels["tier"].as_str(), marks.taints.len()), ("b", 0));
}
