//! Pods whose Node has lost a label that they require. A kubelet admits its pods again when it starts, and terminates these.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::inspect::kubeadm::{items, text};

/// Each as `NAMESPACE/NAME`. `pods` is an answer to [`crate::inspect::Query::Pods`].
pub fn list_misplaced_pods(pods: &str, nodes: &BTreeMap<String, Value>) -> Vec<String> {
    let pods: Value = serde_json::from_str(pods).unwrap_or_default();
    let is_misplaced = |pod: &&Value| {
        let node = nodes.get(text(&pod["spec"]["nodeName"]));
        pod["status"]["phase"] == "Running" && node.is_some_and(|node| !fits(&pod["spec"], &node["metadata"]["labels"]))
    };
    let name = |pod: &Value| ["namespace", "name"].map(|field| text(&pod["metadata"][field])).join("/");
    items(&pods["items"]).iter().filter(is_misplaced).map(name).collect()
}

/// `matchFields` selects the Node's name, which never changes.
fn fits(pod: &Value, labels: &Value) -> bool {
    let is_selected = pod["nodeSelector"].as_object().into_iter().flatten().all(|(key, value)| labels[key] == *value);
    let terms = items(&pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"]);
    let matches_term =
        |term: &Value| items(&term["matchExpressions"]).iter().all(|rule| matches(rule, &labels[text(&rule["key"])]));
    is_selected && (terms.is_empty() || terms.iter().any(matches_term))
}

fn matches(rule: &Value, label: &Value) -> bool {
    let numbers = text(label).parse::<i64>().ok().zip(text(&rule["values"][0]).parse::<i64>().ok());
    match text(&rule["operator"]) {
        "In" => items(&rule["values"]).contains(label),
        "NotIn" => !items(&rule["values"]).contains(label),
        "Exists" => !label.is_null(),
        "DoesNotExist" => label.is_null(),
        "Gt" => numbers.is_some_and(|(has, limit)| has > limit),
        "Lt" => numbers.is_some_and(|(has, limit)| has < limit),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_operator_decides_as_the_kubelet_does() {
        for (operator, fitting) in
            [("In", "5"), ("NotIn", "-46"), ("Exists", "456"), ("DoesNotExist", "-"), ("Gt", "6"), ("Lt", "4")]
        {
            let terms =
                json!({"nodeSelectorTerms": [{"matchExpressions": [{"key": "a", "operator": operator, "values": ["5"]}]}]});
            let pod = json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}});
            let found: String =
                "-456".chars().filter(|value| fits(&pod, &json!({"a": (*value != '-').then_some(value)}))).collect();
            assert_eq!(found, fitting, "{operator}");
        }
    }
}
