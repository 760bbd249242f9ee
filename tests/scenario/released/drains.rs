//! What a release has noted for later runs: the receipt of a drain, and the parts of a plan that restores.

use std::collections::BTreeMap;

use kubewright::inspect::objects::Reading;
use kubewright::inspect::workloads::get_receipts;
use kubewright::plan::action::Work;
use kubewright::plan::document::Document;
use serde_json::json;

use super::fixtures::{folder, released};
use crate::support::kube::{App, Kind};

const SURGING: &str = "0.4.0/surging";

fn read(name: &str) -> Vec<u8> {
    std::fs::read(folder(SURGING).join(name)).unwrap()
}

/// A receipt that cannot be read is left out without a word, so its debts are asserted too.
#[tokio::test(start_paused = true)]
async fn a_receipt_of_a_surge_keeps_its_debts_and_is_closed_by_the_next_roll() {
    let texts: BTreeMap<String, String> = serde_json::from_slice(&read("receipts.json")).unwrap();
    let mut receipts = get_receipts();
    receipts.take_page(&json!({"data": texts}).to_string()).unwrap();
    let (_, receipt) = receipts.items[0].pop_first().unwrap();
    let debts = BTreeMap::from_iter(receipt.debts.iter().map(|debt| (debt.owner.name.as_str(), (debt.ready, debt.here))));
    assert_eq!((debts["single"], debts["web"]), ((1, 1), (2, 2)));
    assert!(matches!(receipt.released.as_slice(), [one] if one.pod.starts_with(&format!("single-{}-", one.hash))));

    let world = released(SURGING).await;
    let apps = [App::new("web", Kind::Deployment, 2), App::new("single", Kind::Deployment, 1)];
    // The stand-in has its workloads in the namespace `shop`.
    let receipts = texts.into_iter().map(|(node, text)| (node, text.replace("default", "shop"))).collect();
    world.deploy_with(&apps, |kube| kube.receipts = receipts).await;
    let _ = world.enter("rolling-update --all --instance-group nodes --yes").await.expect(0);
    assert_eq!(world.kube(|kube| kube.receipts.len()), 0);
}

#[test]
fn a_saved_plan_keeps_the_parts_that_it_restores() {
    let plan = Document::read(&read("restore.plan.json")).unwrap().plan;
    let parts = plan.actions.into_iter().flat_map(|action| match action.work {
        Work::Node { parts, .. } => parts,
        _ => vec![],
    });
    let names = Vec::from_iter(parts.map(|part| part.name));
    assert_eq!(names, ["/etc/kubernetes/manifests/kube-scheduler.yaml", "kube-system/DaemonSet/kube-proxy"]);
}
