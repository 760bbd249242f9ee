//! Pins what each task is called, what holds for it, and what it writes to the state. `UPDATE_GOLDEN=1` rewrites `tasks.txt`.

use serde_json::Value;

use super::*;
use crate::apply::Edit;
use crate::cli::render::words::tense;
use crate::diagnostic::Diagnostic;
use crate::plan::{Action, Work};
use crate::task::Needs;

/// `Some(is_unreachable)`: the task fails.
struct OneTask(Option<bool>, Arc<Log>);

/// The state, and a line for each write and for the task itself.
struct Log(MemoryRecord, Mutex<Vec<String>>);

#[async_trait]
impl Nodes for OneTask {
    fn reader(&self) -> &(dyn NodeReader + 'static) {
        self
    }

    async fn write(&self, write: crate::inspect::Write, _: &str, _: Arc<Fleet>) -> Result<String, NodeError> {
        Ok(crate::bootstrap::fake::api::accept_write(&write))
    }

    async fn etcd(&self, _: &crate::bootstrap::EtcdWork, _: &str, _: Arc<Fleet>, _: Events) -> Result<Vec<u8>, NodeError> {
        Ok(vec![])
    }

    async fn run(&self, _: NodeTask, slot: &str, _: Arc<Fleet>, _: Events) -> Result<(), NodeError> {
        self.1.1.lock().unwrap().push("RUN".into());
        let Some(retryable) = self.0 else { return Ok(()) };
        Err(NodeError { retryable, ..NodeError::lost(slot, "10.0.0.1", "step".into(), "cause".into(), 1) })
    }
}

#[async_trait]
impl NodeReader for OneTask {
    async fn ask(&self, query: crate::inspect::Query, _: &str, _: Arc<Fleet>) -> Result<String, NodeError> {
        let crate::inspect::Query::Objects(requests) = query else { return Ok(String::new()) };
        Ok(crate::bootstrap::fake::api::answer_without_objects(&requests))
    }
}

/// The fields of the state and of its nodes. The values of digests and times change with every template, so only their presence counts.
fn list_fields(state: &State) -> BTreeMap<String, Value> {
    let Value::Object(mut all) = serde_json::to_value(state).unwrap() else { panic!("no object") };
    let nodes = all.remove("nodes").unwrap();
    let of_nodes = nodes.as_object().unwrap().iter().flat_map(|(slot, node)| {
        node.as_object().unwrap().iter().map(move |(field, value)| (format!("{slot} {field}"), value.clone()))
    });
    all.into_iter().chain(of_nodes).collect()
}

#[async_trait]
impl Record for Log {
    fn state(&self) -> Arc<State> {
        self.0.state()
    }

    async fn update(&self, edit: Edit) -> Result<(), Diagnostic> {
        let before = list_fields(&self.state());
        self.0.update(edit).await?;
        let after = list_fields(&self.state());
        let keys = std::collections::BTreeSet::from_iter(before.keys().chain(after.keys()));
        let changes = keys.into_iter().filter(|key| before.get(*key) != after.get(*key) && *key != "last_run").map(|key| {
            let value = match after.get(key) {
                None => "none".to_owned(),
                Some(value) if key.ends_with(" phase") => value.as_str().unwrap().to_owned(),
                Some(value) if value == "" || value.to_string().contains(":\"\"") => "begun".to_owned(),
                Some(_) => "set".to_owned(),
            };
            format!("{}={value}", key.rsplit(' ').next().unwrap())
        });
        let mut changes = Vec::from_iter(changes);
        changes.dedup();
        self.1.lock().unwrap().push(format!("[{}]", changes.join(" ")));
        Ok(())
    }

    async fn flush(&self) -> Result<(), Diagnostic> {
        Ok(())
    }
}

/// Every field that a task may write has a value that no task writes.
fn make_stale(state: &State) -> State {
    let mut stale = serde_json::to_value(state).unwrap();
    for field in ["cilium_values", "network_release", "bootstrap_data"] {
        stale[field] = "old".into();
    }
    stale["addons"] = serde_json::json!({"gone": "old"});
    stale["replacing"] = serde_json::json!({"group": Vec::from_iter(state.nodes.values().map(|node| &node.instance))});
    for node in stale["nodes"].as_object_mut().unwrap().values_mut() {
        for field in ["registries", "customized", "authentication", "snapshot", "moved_from"] {
            node[field] = "old".into();
        }
        node["settings"] = serde_json::json!({"live": "old", "lasting": "old"});
        node["peers"] = serde_json::json!({"planes": ["10.9.9.9"], "etcd": []});
        (node["upkeep"], node["told_at"]) = (0.into(), Value::Null);
    }
    serde_json::from_value(stale).unwrap()
}

fn list_properties(task: NodeTask) -> String {
    let secrets = [Needs::Registries, Needs::Customization, Needs::Leaving, Needs::Addons, Needs::Cilium];
    let secrets = secrets.into_iter().filter(|secrets| task.needs(*secrets)).map(|secrets| format!("needs-{secrets:?}"));
    let properties = [
        ("installs", task.installs()),
        ("looks-itself", task.looks_itself()),
        ("ends-join", task.ends_join()),
        ("joins", task.joins()),
        ("applies-addons", task.applies_addons()),
        ("on-machine", task.is_on_machine()),
        ("about-machine", task.is_about_machine()),
        ("asks-nobody", task.asks_nobody()),
        ("asks-own-api-server", task.asks_own_api_server()),
        ("configures", task.configures()),
        ("assumes-runtime", task.assumes_runtime()),
        ("points", task.points()),
        ("takes-out", task.takes_out()),
        ("cordons", task.cordons()),
        ("comes-back", task.comes_back()),
    ];
    Vec::from_iter(properties.iter().filter(|(_, holds)| *holds).map(|(name, _)| (*name).to_owned()).chain(secrets)).join(" ")
}

#[tokio::test(start_paused = true)]
async fn every_task_has_its_words_its_properties_and_its_writes() {
    let lab = Lab::new(fixture::cluster());
    let first = lab.plan().await;
    assert!(lab.apply().await.is_complete());
    let (state, scope) = (make_stale(&lab.record.state()), Scope::Uid(UID.into()));
    let observed = observe(&lab.cloud, &scope, &lab.cluster.api.dns_zone, &lab.cluster.name, Some(&state)).await.unwrap();
    let mut cluster = lab.cluster.clone();
    cluster.groups.iter_mut().for_each(|group| group.extras.extra_packages = vec!["jq".into()]);
    let inputs = Arc::new(NodeInputs { cluster, pki: pki(), in_place: false });
    let mut tasks = NodeTask::ALL.to_vec();
    tasks.sort_by_key(|task| task.as_str());
    let mut text = String::new();
    for task in tasks {
        let action_on = |joins: NodeTask| {
            let model =
                first.actions.iter().find(|action| matches!(action.work, Work::Node { task, .. } if task == joins)).unwrap();
            let Work::Node { slot, .. } = model.work.clone() else { panic!("no task") };
            Action { work: Work::Node { task, slot, instance: None, parts: vec![] }, after: Default::default(), ..model.clone() }
        };
        let (action, stored) = (action_on(NodeTask::Init), serde_json::to_string(&task).unwrap());
        let words = tense(&action);
        text += &format!("{} {stored}: {}\n", task.as_str(), list_properties(task));
        text += &format!("  {}; {}; {}; in {}\n", words.now, words.done, words.passive, action.phase());
        text += &format!("  left: {}\n", task.describe().left);
        for (case, failure) in [("succeeds", None), ("fails", Some(false)), ("is unreachable", Some(true))] {
            let mut lines = vec![];
            for joins in [NodeTask::Init, NodeTask::JoinWorker] {
                let log = Arc::new(Log(MemoryRecord::new(state.clone()), Mutex::default()));
                let world = World {
                    nodes: Arc::new(OneTask(failure, log.clone())),
                    record: log.clone(),
                    ..Arc::into_inner(Lab::at(lab.cloud.clone(), lab.cluster.clone()).world).unwrap()
                };
                let plan = Plan { actions: vec![action_on(joins)], ..first.clone() };
                let outcome = run(&plan, Arc::new(world), Some(inputs.clone()), &observed).await;
                let end = [(outcome.failed.len(), "stops"), (outcome.put_off.len(), "is postponed"), (1, "is done")];
                let end = end.iter().find(|(count, _)| *count > 0).unwrap().1;
                lines.push(format!("{} {end}", log.1.lock().unwrap().join(" ")));
            }
            lines.dedup();
            text += &format!("  {case}: {}\n", lines.join("\n    on a worker: "));
        }
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/apply/tests/tasks.txt");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(path, &text).unwrap();
    }
    let pinned = std::fs::read_to_string(path).unwrap();
    assert!(text == pinned, "{}", similar::TextDiff::from_lines(&pinned, &text).unified_diff());
}
