//! Which disruption budgets keep which pods where they are.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::clean::line as clean;

/// Pods of one node that one budget does not let go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kept {
    /// Instance id: the name of the Node.
    pub node: String,
    /// `default/web`
    pub budget: String,
    pub pods: Vec<String>,
    /// `ReplicaSet web-7d4b9`
    pub owner: String,
    /// RFC 3339: since when it has allowed no disruption.
    pub since: Option<String>,
    /// All its pods are healthy, and still it allows none.
    pub never: bool,
    /// It protects the only pod of a ReplicaSet.
    pub is_single_replica: bool,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct List<T> {
    items: Vec<T>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Meta {
    name: String,
    namespace: String,
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    owner_references: Vec<Owner>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Owner {
    kind: String,
    name: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Budget {
    metadata: Meta,
    spec: BudgetSpec,
    status: BudgetStatus,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct BudgetSpec {
    selector: Option<serde_json::Value>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct BudgetStatus {
    disruptions_allowed: i64,
    current_healthy: i64,
    expected_pods: i64,
    conditions: Vec<Condition>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    last_transition_time: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Pod {
    metadata: Meta,
    spec: PodSpec,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct PodSpec {
    node_name: String,
}

/// Reads one line with the list of PodDisruptionBudgets, and then any number of lists of pods. Pods of DaemonSets and static
/// pods are not evicted, so no budget keeps them (kubectl drain).
pub fn kept(text: &str) -> Result<Vec<Kept>, String> {
    let (budgets, pods) = text.split_once('\n').ok_or("PodDisruptionBudgets and pods were not listed")?;
    let budgets: List<Budget> =
        serde_json::from_str(budgets).map_err(|error| format!("kubectl get poddisruptionbudgets: {error}"))?;
    let lists: Result<Vec<List<Pod>>, _> = serde_json::Deserializer::from_str(pods).into_iter().collect();
    let pods =
        Vec::from_iter(lists.map_err(|error| format!("kubectl get pods: {error}"))?.into_iter().flat_map(|list| list.items));
    let mut kept: BTreeMap<(String, String), Kept> = BTreeMap::new();
    for budget in budgets.items.iter().filter(|budget| budget.status.disruptions_allowed <= 0) {
        let Budget { metadata, spec, status } = budget;
        let Some(selector) = spec.selector.as_ref().map(super::json::requirements) else { continue };
        let name = clean(&format!("{}/{}", metadata.namespace, metadata.name));
        let never = status.expected_pods > 0 && status.current_healthy >= status.expected_pods;
        let since = status.conditions.iter().find(|condition| condition.kind == "DisruptionAllowed");
        let since = since.and_then(|condition| condition.last_transition_time.clone());
        for pod in pods.iter().filter(|pod| pod.metadata.namespace == metadata.namespace) {
            let owner = pod.metadata.owner_references.first();
            let stays = owner.is_some_and(|owner| owner.kind == "DaemonSet")
                || pod.metadata.annotations.contains_key("kubernetes.io/config.mirror");
            let is_selected = selector.iter().all(|one| one.holds(pod.metadata.labels.get(&one.key)));
            if stays || pod.spec.node_name.is_empty() || !is_selected {
                continue;
            }
            let owner = owner.map_or_else(|| "no owner".to_owned(), |owner| clean(&format!("{} {}", owner.kind, owner.name)));
            let node = clean(&pod.spec.node_name);
            let entry = kept.entry((node.clone(), name.clone())).or_insert_with(|| Kept {
                node,
                budget: name.clone(),
                pods: vec![],
                is_single_replica: status.expected_pods == 1 && owner.starts_with("ReplicaSet "),
                owner,
                since: since.clone(),
                never,
            });
            entry.pods.push(clean(&pod.metadata.name));
        }
    }
    Ok(kept.into_values().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_that_allows_nothing_is_named_with_its_pods_their_owner_and_since_when() {
        let budgets = r#"{"items":[
          {"metadata":{"name":"web","namespace":"default"},"spec":{"selector":{"matchLabels":{"app":"web"}}},
           "status":{"disruptionsAllowed":0,"currentHealthy":2,"expectedPods":2,"conditions":[{"type":"DisruptionAllowed","lastTransitionTime":"2026-01-01T00:00:00Z"}]}},
          {"metadata":{"name":"db","namespace":"default"},"spec":{"selector":{"matchExpressions":[{"key":"app","operator":"In","values":["db"]}]}},
           "status":{"disruptionsAllowed":1,"currentHealthy":3,"expectedPods":3}}]}"#;
        let pods = r#"{"items":[
          {"metadata":{"name":"web-1","namespace":"default","labels":{"app":"web"},"ownerReferences":[{"kind":"ReplicaSet","name":"web-7d4b9"}]},"spec":{"nodeName":"i-1"}},
          {"metadata":{"name":"web-2","namespace":"default","labels":{"app":"web"},"ownerReferences":[{"kind":"DaemonSet","name":"web"}]},"spec":{"nodeName":"i-1"}},
          {"metadata":{"name":"web-3","namespace":"other","labels":{"app":"web"}},"spec":{"nodeName":"i-1"}},
          {"metadata":{"name":"db-0","namespace":"default","labels":{"app":"db"}},"spec":{"nodeName":"i-1"}}]}"#;
        let kept = kept(&format!("{}\n{}", budgets.replace('\n', ""), pods.replace('\n', ""))).unwrap();
        let want = Kept {
            node: "i-1".into(),
            budget: "default/web".into(),
            pods: vec!["web-1".into()],
            owner: "ReplicaSet web-7d4b9".into(),
            since: Some("2026-01-01T00:00:00Z".into()),
            never: true,
            is_single_replica: false,
        };
        assert_eq!(kept, [want]);
        assert!(super::kept("").is_err() && super::kept("{}\n[").is_err());
    }
}
