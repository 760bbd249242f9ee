//! What was deleted or edited inside the cluster. The answers are those of real machines; `tests/lab/by_hand.rs` breaks real ones.

use kubewright::bootstrap::KubeletFault;
use kubewright::inspect::Query;
use kubewright::task::NodeTask;
use serde_json::Value;

use crate::support::racks::rack;
use crate::support::world::*;

const PLANE: &str = "control-plane-us-east-1a-1";
const WORKER: &str = "nodes-us-east-1a-1";
const WORKING_EDIT: &str = include_str!("../recorded/files-working-edit.txt");
const BROKEN_API: &str = include_str!("../recorded/files-broken-api-server.txt");
const KUBELET_EDIT: &str = include_str!("../recorded/files-kubelet-edit.txt");
const UNCHANGED: &str = include_str!("../recorded/objects-unchanged.txt");
const WORKING_EDITS: &str = include_str!("../recorded/objects-working-edits.txt");
const HEALTHY: &str = include_str!("../recorded/symptoms-working-edits.txt");
const WRONG_IMAGE: &str = include_str!("../recorded/objects-wrong-image.txt");
const PULL_FAILS: &str = include_str!("../recorded/symptoms-wrong-image.txt");

fn show_files(world: &World, slot: &str, answer: &str) {
    world.nodes.inner.answer(Query::Touched, slot, Ok("/a/file\n"));
    world.nodes.inner.answer(Query::ComparedFiles, slot, Ok(answer));
}

fn show_objects(world: &World, objects: &str, symptoms: &str) {
    world.nodes.inner.show("pods", []);
    world.nodes.inner.answer(Query::OwnedObjects, PLANE, Ok(objects));
    world.nodes.inner.answer(Query::Symptoms, PLANE, Ok(symptoms));
    crate::support::recorded::show_table(&world.nodes.inner, symptoms);
}

fn without(text: &str, words: &str) -> String {
    assert!(text.contains(words), "{words}");
    text.split_inclusive('\n').filter(|line| !line.contains(words)).collect()
}

async fn flannel() -> World {
    World::of(&edit(SMALL, "\n[ssh]", "network = { cni = \"flannel\" }\n\n[ssh]")).await
}

async fn read_first_problem(world: &World) -> String {
    let report: Value = serde_json::from_str(&world.enter("validate -o json").await.expect(1).out).unwrap();
    report["problems"][0]["what"].as_str().unwrap().to_owned()
}

/// The tasks of one `update --yes`.
async fn update(world: &World, flags: &str) -> Vec<(NodeTask, String)> {
    let before = world.nodes.inner.tasks().len();
    let _ = world.enter(&format!("update --yes{flags}")).await.expect(0);
    world.nodes.inner.tasks().split_off(before)
}

#[tokio::test(start_paused = true)]
async fn an_edit_that_keeps_the_api_down_is_named_first_and_reverted_by_update_and_reconcile() {
    for command in ["update --yes", "reconcile --yes -f"] {
        let world = World::of(SMALL).await;
        show_files(&world, PLANE, BROKEN_API);
        world.nodes.inner.answer(Query::Readyz, PLANE, Err("connection refused"));
        let first = read_first_problem(&world).await;
        assert!(first.contains("kube-apiserver.yaml") && first.contains("unrecognized feature gate: RemoveSelfLink"), "{first}");
        let _ = world.enter("status").await.says(&["1 of them because of drift"]);
        let _ = world.enter("update --detailed-exitcode").await.expect(2).says(&["restore-files", "a copy is kept"]);
        world.nodes.inner.answer(Query::Readyz, PLANE, Ok("ok"));
        let file = if command.ends_with("-f") { world.spec(SMALL) } else { String::new() };
        let _ = world.enter(format!("{command} {file}").trim()).await.expect(0);
        assert_eq!(world.nodes.inner.tasks().last(), Some(&(NodeTask::RestoreFiles, PLANE.into())));
        let _ = world.settled().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_that_works_is_reported_with_its_key_and_left_alone() {
    let world = flannel().await;
    show_files(&world, PLANE, WORKING_EDIT);
    show_files(&world, WORKER, KUBELET_EDIT);
    show_objects(&world, WORKING_EDITS, HEALTHY);
    let keys = ["scheduler.extra_args.v", "kubelet.maxPods", "kube_proxy.ipvs.strictARP", "dns.replicas"];
    for command in ["validate", "update --detailed-exitcode"] {
        // The manifest of etcd differs only in what each member has of its own.
        let _ = world.enter(command).await.expect(0).says(&keys).silent_about("etcd.yaml");
    }
    let _ = world.enter("status").await.says(&["4 changes by hand left alone"]);
    assert_eq!(update(&world, "").await, []);
    let _ = world.enter("update --set kubelet.maxPods=50").await.says(&["(maxPods=99 was added); this plan overwrites it"]);
}

#[tokio::test(start_paused = true)]
async fn an_edit_is_not_blamed_for_a_failure_that_has_another_cause() {
    let full_disk = "fact disk_free_kib 12\n";
    for (state, look) in [("blocked", ""), ("cleared", ""), ("waits", ""), ("stopped", ""), ("fails", full_disk)] {
        let world = World::of(SMALL).await;
        show_files(&world, PLANE, &BROKEN_API.replace(" fails ", &format!(" {state} ")));
        world.nodes.inner.answer(Query::Look, PLANE, Ok(look));
        assert_eq!(update(&world, "").await, [], "{state}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_comes_before_other_work_and_a_saved_plan_outlives_an_edit_that_works() {
    let world = World::of(SMALL).await;
    let plan = world.home.path().join("plan.json").display().to_string();
    let file = world.spec(&edit(SMALL, "\n[ssh]", "tags = { team = 'blue' }\n\n[ssh]"));
    let _ = world.enter(&format!("update -f {file} --plan-out {plan}")).await.expect(0);
    show_files(&world, WORKER, KUBELET_EDIT);
    let _ = world.enter(&format!("update --plan {plan} --yes")).await.expect(0);

    show_files(&world, PLANE, "file etcd /etc/kubernetes/manifests/etcd.yaml fails deleted\n");
    let tasks = update(&world, " --set kubelet.maxPods=50").await;
    assert_eq!(tasks[..2], [(NodeTask::RestoreFiles, PLANE.into()), (NodeTask::Configure, PLANE.into())]);
}

#[tokio::test(start_paused = true)]
async fn hosts_and_the_machines_of_etcd_are_restored_too() {
    let world = World::of(&rack("", &[7], &[1], &[4])).await;
    let slots = Vec::from_iter(world.state().nodes.into_keys());
    slots.iter().for_each(|slot| show_files(&world, slot, "file kubelet /var/lib/kubelet/config.yaml works deleted\n"));
    let mut restored = Vec::from_iter(update(&world, "").await.into_iter().map(|(_, slot)| slot));
    restored.sort();
    assert_eq!(restored, slots);
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_cannot_be_read_is_not_checked() {
    let world = World::of(SMALL).await;
    world.nodes.inner.answer(Query::Touched, WORKER, Err("timed out"));
    world.nodes.inner.answer(Query::OwnedObjects, PLANE, Ok(&UNCHANGED[..UNCHANGED.len() / 2]));
    for command in ["validate", "update --detailed-exitcode"] {
        let _ = world
            .enter(command)
            .await
            .expect(0)
            .says(&[&format!("files of {WORKER} were not checked: timed out"), "add-ons were not checked"]);
    }
}

#[tokio::test(start_paused = true)]
async fn repair_leaves_a_machine_whose_file_an_update_restores() {
    for (state, code) in [("fails", 5), ("stopped", 0)] {
        let world = World::of(LARGE).await;
        world.nodes.inner.set_kubelet_faults([(world.instance(WORKER), KubeletFault::Dead)].into());
        show_files(&world, WORKER, &KUBELET_EDIT.replace(" works ", &format!(" {state} ")));
        let _ = world.enter("repair --after 0s --yes").await.expect(code);
        assert_eq!(changes(&world.cloud.log()).contains(&"ec2:RebootInstances".to_owned()), code == 0);
    }
}

#[tokio::test(start_paused = true)]
async fn repair_leaves_a_worker_that_an_edited_api_server_refuses() {
    let world = World::of(SMALL).await;
    world.nodes.inner.set_kubelet_faults([PLANE, WORKER].map(|slot| (world.instance(slot), KubeletFault::Dead)).into());
    show_files(&world, PLANE, "file kube-apiserver /etc/kubernetes/manifests/kube-apiserver.yaml fails edited\n");
    let _ = world.enter("repair --after 0s --yes").await.expect(5).silent_about("delete instance");
    assert!(!changes(&world.cloud.log()).contains(&"ec2:RebootInstances".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn each_deleted_object_is_named_first_and_restored() {
    let world = flannel().await;
    show_objects(&world, UNCHANGED, HEALTHY);
    let _ = world.enter("validate").await.expect(0).silent_about("by hand").silent_about("not checked");
    let objects = kubewright::inspect::installed::list_system_objects(&world.state().model);
    assert_eq!(objects.len(), UNCHANGED.lines().filter(|line| line.starts_with("owned ")).count());
    for object in objects {
        let namespace = if object.kind.starts_with("Cluster") { "" } else { &object.namespace };
        let gone = without(UNCHANGED, &format!("live {}|{namespace}|{}|", object.kind, object.name));
        show_objects(&world, &gone, &without(HEALTHY, "dns 10."));
        assert_eq!(read_first_problem(&world).await, format!("the {object} was deleted"));
        assert_eq!(update(&world, "").await, [(NodeTask::RestoreObjects, PLANE.into())], "{object}");
    }
}

#[tokio::test(start_paused = true)]
async fn core_dns_without_replicas_is_restored_although_no_manager_owns_the_field() {
    let world = flannel().await;
    show_objects(&world, &edit(UNCHANGED, "|coredns|2|2|", "|coredns|0||"), &without(HEALTHY, "dns 10."));
    assert!(read_first_problem(&world).await.contains("spec.replicas"));
    assert_eq!(update(&world, "").await, [(NodeTask::RestoreObjects, PLANE.into())]);
}

#[tokio::test(start_paused = true)]
async fn a_removal_stays_if_something_else_does_the_work() {
    for (workload, sign) in [("|kube-proxy|", "other proxy\n"), ("|kube-flannel-ds|", "daemonset cilium 3\n"), ("|coredns|", "")]
    {
        let world = flannel().await;
        show_objects(&world, &without(UNCHANGED, workload), &format!("{HEALTHY}{sign}"));
        let _ = world.enter("validate").await.expect(0).says(&["was deleted; it is left alone"]);
        assert_eq!(update(&world, "").await, [], "{workload}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_of_an_object_is_blamed_only_for_a_failure_that_it_can_cause() {
    let proven =
        format!("{}pod kube-system|coredns-1|i-1|2098-01-01T00:00:00Z|Running\n", PULL_FAILS.replacen("now 2027", "now 2099", 1));
    for (objects, symptoms, is_blamed) in [
        (WRONG_IMAGE.to_owned(), PULL_FAILS.to_owned(), true),
        (
            WRONG_IMAGE
                .replace("\"f:image\":{}}}}}}},\"manager\":\"kubectl-set\"", "\"f:args\":{}}}}}}},\"manager\":\"kubectl-set\""),
            PULL_FAILS.to_owned(),
            false,
        ),
        (WRONG_IMAGE.to_owned(), proven, false),
        (WRONG_IMAGE.to_owned(), HEALTHY.to_owned(), false),
    ] {
        let world = flannel().await;
        show_objects(&world, &objects, &symptoms);
        let words = if is_blamed { "its image cannot be pulled" } else { "it is left alone" };
        let _ = world.enter("validate").await.expect(is_blamed.into()).says(&["Deployment kube-system/coredns", words]);
        assert_eq!(update(&world, "").await.len(), usize::from(is_blamed));
    }
}

#[tokio::test(start_paused = true)]
async fn an_add_on_is_applied_again_unless_all_of_it_was_deleted() {
    let spec = format!("{SMALL}\n[[addons]]\nname = 'shop'\nurl = 'https://example.com/a.yaml'\nsha256 = '{}'\n", "0".repeat(64));
    let owned = "owned shop Deployment.apps default shop\nowned shop ConfigMap default shop\n";
    let (deployment, settings) = ("live Deployment|default|shop|1|1|[]\n", "live ConfigMap|default|shop|||[]\n");
    for (ledger, live, is_applied) in [
        ("applied shop\n", settings, true),
        ("applied shop\n", deployment, false),
        ("applied shop\n", "", false),
        ("", settings, true),
    ] {
        let world = World::of(&spec).await;
        show_objects(&world, &format!("{ledger}{owned}{live}listed\n"), HEALTHY);
        assert_eq!(
            update(&world, "").await,
            Vec::from_iter(is_applied.then(|| (NodeTask::Addons, PLANE.to_owned()))),
            "{ledger}{live}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_is_deleted_only_if_its_instance_is_known_to_be_gone() {
    for (name, ready, has_slot, is_stale) in [
        ("i-0f", "Unknown", true, true),
        ("i-0f", "True", true, true),
        ("i-0f", "Unknown", false, false),
        ("laptop", "Unknown", true, false),
    ] {
        let world = World::of(SMALL).await;
        let labels = has_slot.then(|| serde_json::json!({"kubewright.io/slot": "nodes-1"}));
        let status = serde_json::json!({"conditions": [{"type": "Ready", "status": ready}]});
        let own = [PLANE, WORKER].map(|slot| serde_json::json!({"metadata": {"name": world.instance(slot)}, "status": status}));
        let other = serde_json::json!({"metadata": {"name": name, "labels": labels}, "status": status});
        world.nodes.inner.show("nodes", own.into_iter().chain([other]));
        assert_eq!(update(&world, "").await.len(), usize::from(is_stale), "{name} {ready}");
    }
}

#[tokio::test(start_paused = true)]
async fn what_the_account_has_lost_comes_before_its_symptoms() {
    let world = World::of(SMALL).await;
    world
        .cloud
        .edit(|account| account.route_tables.values_mut().for_each(|table| table.routes.retain(|route| route.target == "local")));
    world.nodes.inner.silence(&world.instance(WORKER));
    let first = read_first_problem(&world).await;
    assert!(first.contains("route 0.0.0.0/0 is nothing"), "{first}");
}

#[tokio::test(start_paused = true)]
async fn a_machine_of_an_auto_scaling_group_gets_its_tags_back() {
    let world = World::of(&crate::support::beside::scaled(1, 2)).await;
    let id = world.cloud.edit(|account| account.scaling.groups.values().next().unwrap().members[0].id.clone());
    world.cloud.edit(|account| account.instances.get_mut(&id).unwrap().seen.tags.clear());
    let _ = world.enter("get instances").await.silent_about(&id);
    let _ = world.enter("update --yes").await.expect(0).says(&[&id, "tag kubewright.io/scaled-in is nothing"]);
    let _ = world.enter("get instances").await.says(&[&id]);
    let _ = world.settled().await;
}
