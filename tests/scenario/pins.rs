//! Pinned releases get old, and a spec can name others.

use kubewright::clock::Clock;
use kubewright::cluster::pins::{DEFAULT_MINOR, KUBERNETES};
use kubewright::task::NodeTask;

use crate::support::world::*;

fn with_containerd_2(kubernetes: &str) -> String {
    crate::scenario::runtimes::with(SMALL, "containerd-upstream").replace("1.34.2", kubernetes)
}

async fn wait_until(world: &World, day: jiff::civil::Date) {
    let noon = jiff::tz::Offset::UTC.to_timestamp(day.at(12, 0, 0, 0)).unwrap();
    tokio::time::sleep(noon.duration_since(world.clock.now()).try_into().unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn the_plan_and_status_warn_from_the_day_after_the_end_of_life_with_an_upgrade_that_works() {
    // The clock of the tests starts after the end of 1.31.
    for pin in KUBERNETES.pins.iter().filter(|pin| pin.from_minor > 31) {
        let world = World::of(&with_containerd_2(pin.version)).await;
        let end = pin.end_of_life.unwrap();
        wait_until(&world, end).await;
        for command in ["update", "status"] {
            let _ = world.run(&[command]).await.expect(0).silent_about("reached its end of life");
        }
        wait_until(&world, end.tomorrow().unwrap()).await;
        let next = KUBERNETES.for_minor(pin.from_minor + 1).version;
        let advice = if next == pin.version { "a newer kubewright".into() } else { format!("upgrade {NAME} --to {next}") };
        for command in [&["update", "--detailed-exitcode"][..], &["status"], &["status", "-o", "json"]] {
            let _ = world.run(command).await.expect(0).says(&[&format!("reached its end of life on {end}"), &advice]);
        }
        let _ = world.run(&["upgrade", NAME, "--to", next]).await.expect(0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_is_warned_of_a_minor_that_is_too_old_or_has_not_run() {
    let default = format!("kubernetes = \"{}\"", KUBERNETES.for_minor(DEFAULT_MINOR).version);
    for (version, says) in [("1.29.15", default.as_str()), ("1.38.0", "Kubernetes 1.38 has not run")] {
        let world = World::new();
        let spec = world.spec(&(SMALL.replace("1.34.2", version) + "[network]\ncni = 'cilium'\n"));
        let _ = world.run(&["create", "-f", &spec]).await.expect(0).says(&[says, "no release of Cilium"]);
    }
    let world = World::of(&with_containerd_2("1.37.4")).await;
    let _ = world.run(&["upgrade", "--to", "1.38.0"]).await.expect(0).says(&["Kubernetes 1.38 has not run"]);
}

#[test]
fn flags_imports_and_examples_have_the_default_minor() {
    let version = KUBERNETES.for_minor(DEFAULT_MINOR).version;
    assert_eq!(kubewright::kops::version(None).unwrap().to_string(), version);
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let files = std::fs::read_dir(root.join("clusters")).unwrap().map(|entry| entry.unwrap().path());
    for path in files.filter(|path| path.extension().unwrap() == "toml").chain([root.join("README.md")]) {
        assert!(std::fs::read_to_string(&path).unwrap().contains(&format!("kubernetes = \"{version}\"")), "{}", path.display());
    }
}

#[tokio::test(start_paused = true)]
async fn flags_and_examples_have_the_upstream_containerd_and_the_first_plan_warns_only_of_its_pins() {
    let files = std::fs::read_dir("clusters").unwrap().map(|entry| entry.unwrap().path());
    for path in files.filter(|path| path.extension().unwrap() == "toml") {
        let (name, text) = (path.display(), std::fs::read_to_string(&path).unwrap());
        let spec: toml::Table = text.parse().unwrap();
        for group in spec["instance_group"].as_array().unwrap().iter().filter(|group| group["role"].as_str() != Some("bastion")) {
            assert_eq!(group.get("runtime").and_then(toml::Value::as_str), Some("containerd-upstream"), "{name}");
        }
        assert!(!text.contains("debian-12"), "{name}");
    }
    let world = World::new();
    let flags = ["create", "cluster", "pin", "--admin-access", "203.0.113.0/24"];
    assert_eq!(world.run(&flags).await.expect(0).says(&["known vulnerabilities"]).to_string().matches("warning").count(), 1);
    let mirror = ["--set", "packages.mirror=https://a.example.com"];
    let both = [&mirror[..], &["--set", "packages.containerd_mirror=https://b.example.com"]].concat();
    for (edits, groups) in [(&[][..], 2), (&mirror, 0), (&both, 2)] {
        let spec = world.run(&[&flags[..], edits, &["--dry-run"]].concat()).await.expect(0).out;
        assert_eq!(spec.matches("runtime = \"containerd-upstream\"").count(), groups, "{spec}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_named_release_is_installed_once_again_after_a_failure_and_stays_without_its_key() {
    for cni in ["calico", "cilium", "flannel"] {
        let pinned = format!("{SMALL}[network]\ncni = '{cni}'\n");
        let named =
            |patch: &str| format!("{pinned}[releases.pod_network]\nversion = 'v9.1.{patch}'\nsha256 = '{}'\n", patch.repeat(64));
        let world = World::of(&named("1")).await;
        let update = async |text: &str| world.run(&["update", "-f", &world.spec(text), "--yes"]).await;
        let _ = world.settled().await;
        let _ = update(&named("2")).await.expect(0).says(&["v9.1.2"]);
        let _ = world.settled().await;

        world.nodes.inner.fail_at(NodeTask::Network, "control-plane-us-east-1a-1", "network", "it was killed");
        let _ = update(&named("3")).await.expect(7);
        let _ = update(&named("2")).await.expect(0).says(&["v9.1.2"]);

        let tasks = world.nodes.inner.tasks();
        let _ = update(&pinned).await.expect(0);
        assert_eq!(world.nodes.inner.tasks(), tasks, "{cni}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_patch_that_may_not_exist_gets_a_warning() {
    let world = World::new();
    let create = format!("create cluster -f {}", world.spec(SMALL));
    let _ = world.enter(&format!("{create} --set kubernetes=1.34.99")).await.expect(0).says(&["1.34.99 is released"]);
    let _ = world.enter(&format!("{create} --yes")).await.expect(0).silent_about("is released");
    for upgrade in ["1.34.99", "1.35.99 --trial", "1.36.3 --via 1.35.99"] {
        let _ = world.enter(&format!("upgrade --to {upgrade}")).await.expect(0).says(&["99 is released"]);
    }
}
