//! Which disruption budgets keep which pods where they are.

use std::collections::BTreeMap;

use super::objects::{Budget, Listing, Metadata, Pod, find_condition};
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

/// For each PodDisruptionBudget that allows no disruption, the listing of the pods that it keeps.
pub fn list_exhausted_budgets() -> Listing<Listing<Kept>> {
    Listing::all(Budget::PATH, |budget: Budget| {
        if budget.status.disruptions_allowed > 0 {
            return None;
        }
        let (path, selector) = (Pod::path_in(&budget.metadata.namespace), budget.spec.selector.as_ref()?.to_string());
        let pods = Listing::all(path, move |pod| Kept::read(&budget, &pod));
        Some(pods.with_labels(selector).with_fields("status.phase!=Succeeded"))
    })
}

impl Kept {
    /// Pods of DaemonSets and static pods are not evicted, so no budget keeps them (kubectl drain).
    fn read(Budget { metadata, status, .. }: &Budget, pod: &Pod) -> Option<Self> {
        let Metadata { name, annotations, owner_references, .. } = &pod.metadata;
        let stays = pod.metadata.owner_kind() == "DaemonSet" || annotations.contains_key("kubernetes.io/config.mirror");
        if stays || pod.spec.node_name.is_empty() {
            return None;
        }
        let since = find_condition(&status.conditions, "DisruptionAllowed").and_then(|allowed| allowed.last_transition_time);
        Some(Self {
            node: clean(&pod.spec.node_name),
            budget: clean(&format!("{}/{}", metadata.namespace, metadata.name)),
            pods: vec![clean(name)],
            owner: owner_references
                .first()
                .map_or_else(|| "no owner".into(), |owner| clean(&format!("{} {}", owner.kind, owner.name))),
            since: since.map(|since| since.to_string()),
            never: status.expected_pods > 0 && status.current_healthy >= status.expected_pods,
            is_single_replica: status.expected_pods == 1 && pod.metadata.owner_kind() == "ReplicaSet",
        })
    }

    /// Joins the pods that one budget keeps on one Node.
    pub fn merge(all: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut merged = BTreeMap::<(String, String), Self>::new();
        for kept in all {
            let key = (kept.node.clone(), kept.budget.clone());
            merged.entry(key).and_modify(|first| first.pods.extend(kept.pods.clone())).or_insert(kept);
        }
        merged.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inspect::objects::Reading;

    #[test]
    fn a_budget_that_allows_nothing_is_named_with_its_pods_their_owner_and_since_when() {
        let budgets = r#"{"metadata":{},"items":[
          {"metadata":{"name":"web","namespace":"default"},"spec":{"selector":{"matchLabels":{"app":"web"}}},
           "status":{"disruptionsAllowed":0,"currentHealthy":2,"expectedPods":2,"conditions":[{"type":"DisruptionAllowed","lastTransitionTime":"2026-01-01T00:00:00Z"}]}},
          {"metadata":{"name":"without-a-selector","namespace":"default"}},
          {"metadata":{"name":"db","namespace":"default"},"spec":{"selector":{"matchExpressions":[{"key":"app","operator":"In","values":["db"]}]}},
           "status":{"disruptionsAllowed":1,"currentHealthy":3,"expectedPods":3}}]}"#;
        let pods = r#"{"metadata":{},"items":[
          {"metadata":{"name":"web-1","ownerReferences":[{"kind":"ReplicaSet","name":"web-7d4b9"}]},"spec":{"nodeName":"i-1"}},
          {"metadata":{"name":"web-2","ownerReferences":[{"kind":"DaemonSet","name":"web"}]},"spec":{"nodeName":"i-1"}},
          {"metadata":{"name":"web-3"},"spec":{"nodeName":"i-1"}},
          {"metadata":{"name":"web-4"}}]}"#;
        let mut exhausted = list_exhausted_budgets();
        exhausted.take_page(budgets).unwrap();
        let [kept] = &mut exhausted.items[..] else { panic!("not one budget") };
        let path = "/api/v1/namespaces/default/pods?labelSelector=app%3Dweb&";
        assert!(kept.request().to_string().starts_with(path), "{}", kept.request());
        kept.take_page(pods).unwrap();
        let want = Kept {
            node: "i-1".into(),
            budget: "default/web".into(),
            pods: vec!["web-1".into(), "web-3".into()],
            owner: "ReplicaSet web-7d4b9".into(),
            since: Some("2026-01-01T00:00:00Z".into()),
            never: true,
            is_single_replica: false,
        };
        assert_eq!(Kept::merge(kept.items.clone()), [want]);
    }
}
