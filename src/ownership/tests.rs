//! Decisions, without a cluster. `tests/steps_lab/addons.sh` has those with a real API server.

use serde_json::json;

use super::answer;
use super::survey::CRD;

/// The line of an object `shop` in `default`, with its field manager and its annotations.
fn live(kind: &str, manager: &str, annotations: serde_json::Value) -> String {
    let object = json!({
        "name": "shop", "namespace": "default", "created": "2026-01-01T00:00:00Z", "annotations": annotations, "managers": [[manager, true]],
    });
    format!("live {kind} {object}\n")
}

fn of_release(namespace: &str, name: &str, policy: &str) -> serde_json::Value {
    json!({"meta.helm.sh/release-namespace": namespace, "meta.helm.sh/release-name": name, "helm.sh/resource-policy": policy})
}

#[test]
fn only_a_retired_object_that_kubewright_manages_and_that_holds_no_data_is_deleted() {
    for kind in ["ConfigMap", "Namespace", CRD, "PersistentVolume", "PersistentVolumeClaim"] {
        for manager in ["kubewright", "kubectl"] {
            for annotations in [json!({}), of_release("default", "theirs", "")] {
                for other_claim in ["", "claim other KIND default shop\n"] {
                    let is_surplus =
                        kind == "ConfigMap" && manager == "kubewright" && annotations == json!({}) && other_claim.is_empty();
                    let ledger = format!("question surplus\nclaim - KIND default shop\n{other_claim}").replace("KIND", kind);
                    let question = ledger + &live(kind, manager, annotations.clone());
                    assert_eq!(answer(&question).contains("remove "), is_surplus, "{question}");
                }
            }
        }
    }
}

#[test]
fn a_chart_that_moves_uninstalls_nothing_unless_it_can_have_all_its_objects() {
    let ledger = "question conflicts\naddon new\nnamespace there\nwanted new\nwanted other\ncandidate ConfigMap default shop\n\
        claim - helm.sh/release here new\nrelease here new\nrelease here old\nrelease here other\n";
    let installed = ["new", "old", "other", "theirs"].map(|name| format!("revision here {name} 1 deployed\n")).concat();
    for (annotations, flag, verbs) in [
        (of_release("here", "new", ""), "", "remove forget"),
        (of_release("here", "new", "keep"), "", "hand-over remove forget"),
        (of_release("here", "old", "keep"), "", "hand-over remove forget remove forget"),
        (of_release("gone", "new", "keep"), "", "hand-over remove forget"),
        (of_release("gone", "old", "keep"), "", "refuse"),
        (of_release("gone", "old", "keep"), "take_over", "hand-over remove forget"),
        (of_release("here", "other", "keep"), "take_over", "refuse"),
        (of_release("here", "theirs", "keep"), "take_over", "refuse"),
        (of_release("here", "x\nremove Secret a b", ""), "", "refuse"),
        (json!({}), "take_over", "refuse"),
    ] {
        let answer = answer(&format!("{ledger}{installed}flag {flag}\n{}", live("ConfigMap", "helm", annotations.clone())));
        let answered: Vec<&str> = answer.lines().filter_map(|line| line.split(' ').next()).collect();
        assert_eq!(answered.join(" "), verbs, "{annotations} {flag}: {answer}");
    }
}

#[test]
fn a_question_that_is_cut_anywhere_in_an_owner_is_refused() {
    let (head, owner) =
        ("question objects\naddon a\ncandidate ConfigMap default shop\n", live("ConfigMap", "kubectl", json!({})));
    for length in "live C".len()..=owner.len() {
        assert!(answer(&format!("{head}{}", &owner[..length])).starts_with("refuse "), "{length}");
    }
}
