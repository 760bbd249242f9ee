//! What other programs run: kubectl's credential plugin, and the shell's completion of names.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use kubewright::cli::outside::Outside;
use kubewright::cli::ui::Streams;
use kubewright::clock::Clock;
use kubewright::run::{Env, OperationError};
use kubewright::store::Location;
use serde_json::Value;

use crate::scenario::desk::Desk;
use crate::scenario::released::{CLUSTERS, released};
use crate::support::world::{NAME, Ran, SMALL, World};

fn user(desk: &Desk) -> Value {
    serde_saphyr::from_str::<Value>(&desk.file(".kube/config").unwrap()).unwrap()["users"][0]["user"].take()
}

#[tokio::test(start_paused = true)]
async fn a_kubeconfig_renews_its_certificate_shortly_before_that_expires() {
    for of in CLUSTERS {
        let desk = Desk { world: released(of).await, ..Desk::new() };
        let _ = desk.run("export kubeconfig").await.expect(0);
        let _ = desk.run("export kubeconfig --auth-plugin").await.expect(0);
        let user_with_plugin = user(&desk);
        assert_eq!(Vec::from_iter(user_with_plugin.as_object().unwrap().keys()), ["exec"]);
        let args: Vec<&str> =
            user_with_plugin["exec"]["args"].as_array().unwrap().iter().map(|arg| arg.as_str().unwrap()).collect();
        assert!(args.iter().any(|arg| arg.starts_with("--state=file:///")), "{args:?}");
        let stored = desk.world.dump().await;
        let mut answers = vec![];
        for minutes in [0, 50, 5] {
            tokio::time::sleep(Duration::from_secs(60 * minutes)).await;
            answers.push(serde_json::from_str::<Value>(&desk.run(&args.join(" ")).await.expect(0).out).unwrap());
        }
        assert!(answers[0] == answers[1] && answers[1] != answers[2] && answers[2]["kind"] == "ExecCredential");
        assert_eq!(desk.world.dump().await, stored);
        let _ = desk.run("export kubeconfig").await.expect(0).says(&["keeps its credential plugin"]);
        assert_eq!(user(&desk), user_with_plugin);
        let _ = desk.run("export kubeconfig --no-auth-plugin").await.expect(0);
        assert!(user(&desk).get("exec").is_none());
    }
}

#[tokio::test(start_paused = true)]
async fn names_are_completed_where_they_can_stand() {
    let desk = Desk::new();
    let _ = desk.run("completion bash --names -- ssh").await.expect(0);
    desk.world.create(SMALL).await;
    let machines = ["control-plane-us-east-1a-1", "nodes-us-east-1a-1"]
        .map(|slot| format!("{slot} {}", desk.world.instance(slot)))
        .join(" ");
    let groups = "control-plane nodes";
    for (words, names) in [
        ("update", NAME),
        ("update cluster", NAME),
        ("-o json get instances", NAME),
        ("etcd snapshot --name", NAME),
        ("delete cluster", NAME),
        ("scale nodes", NAME),
        ("scale", groups),
        ("edit ig", groups),
        ("rolling-update --ig", groups),
        ("delete instance", &machines),
        ("ssh --name demo.k8s.example.com", &format!("{groups} {machines}")),
        ("create", "cluster ig"),
        ("delete", "cluster ig instance"),
        ("edit", &format!("cluster ig {NAME}")),
        ("schema", "spec plan"),
        ("update -f", ""),
        ("update demo.k8s.example.com", ""),
        ("create cluster", ""),
        ("ssh nodes --", ""),
    ] {
        let said = desk.run(&format!("completion bash --names -- {words}")).await.expect(0).out;
        assert_eq!(Vec::from_iter(said.lines()).join(" "), names, "{words}");
    }
}

struct SilentStore(World);

#[async_trait::async_trait]
impl Outside for SilentStore {
    async fn env(&self, _: &Location, _: &str) -> Result<Env, OperationError> {
        std::future::pending().await
    }

    fn clock(&self) -> Arc<dyn Clock> {
        self.0.clock()
    }

    fn home(&self) -> Option<PathBuf> {
        self.0.home()
    }

    fn variable(&self, _: &str) -> Option<String> {
        None
    }

    async fn interrupted(&self) {
        self.0.interrupted().await;
    }
}

#[tokio::test(start_paused = true)]
async fn completion_gives_up_on_a_silent_store() {
    let ((streams, captured), outside) = (Streams::captured(), SilentStore(World::new()));
    let completion = kubewright::cli::run(&["completion", "bash", "--names", "--", "edit"], streams, &outside);
    let code = tokio::time::timeout(Duration::from_secs(10), completion).await.unwrap();
    assert_eq!(Ran::of("completion".into(), code, &captured).expect(0).out, "cluster\nig\n");
}
