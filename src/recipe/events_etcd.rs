//! An API server does not start without its etcd for Events, so that etcd is tried before every task that starts one.

use serde_json::json;

use super::kubeadm::Place;
use super::steps::{List, MINUTE, Work, body};
use crate::pki::CaKeys;
use crate::task::NodeTask;

/// These start an API server with the flags that it has.
const RESTARTS: [NodeTask; 7] = [
    NodeTask::Point,
    NodeTask::Rekey,
    NodeTask::RotateCa,
    NodeTask::Refresh,
    NodeTask::Patch,
    NodeTask::Upgrade,
    NodeTask::UpgradeFirst,
];

pub(super) fn add_check(list: &mut List, task: NodeTask, place: Place<'_>) -> Result<(), String> {
    let Place { cluster, group, .. } = place;
    let Some(etcd) = cluster.components.events_etcd.as_ref().filter(|_| group.role.serves_api()) else { return Ok(()) };
    let wanted = if task.configures() || [NodeTask::Init, NodeTask::JoinControlPlane].contains(&task) {
        let prefix = cluster.components.api_server.extra_args.get("etcd-prefix").map_or("", String::as_str);
        json!({"endpoints": etcd.endpoints.join(" "), "ca": etcd.ca, "ca_file": etcd.ca_file(), "prefix": prefix})
    } else if RESTARTS.contains(&task) {
        json!(false)
    } else {
        return Ok(());
    };
    list.add("events-etcd", 5 * MINUTE, Work::Now(body("events-etcd", json!({"wanted": wanted}))?));
    // The journal must not take an earlier check for that of an upgrade.
    list.mix(&cluster.kubernetes.to_string());
    Ok(())
}

/// With `signers`, it asks as an API server will once they have signed its certificate.
pub(crate) fn render_query(signers: Option<&CaKeys>) -> Result<String, String> {
    let signer = signers.map(|keys| format!("{}\n{}", keys.etcd_ca_cert, keys.etcd_ca_key.expose()));
    body("events-health", json!({"signer": signer.unwrap_or_default()}))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recipe::scripts_tests::run;

    /// Each endpoint is named after its answer. The errors are those of etcdctl 3.5.
    const ETCDCTL: &str = r#"case "$6 $7" in
dead*) echo 'connect: connection refused'; exit 1 ;;
foreign*) echo 'x509: certificate signed by unknown authority'; exit 1 ;;
closed*) echo 'remote error: tls: unknown certificate authority'; exit 1 ;;
'full endpoint') echo alarm:NOSPACE ;;
*) echo "\"ClusterID\" : $6" ;;
esac"#;

    #[test]
    fn a_node_without_it_reports_nothing() {
        let script = body("events-health", json!({"signer": "key"})).unwrap();
        assert_eq!(run(&[("sed", "")], 1, &script), (true, String::new()));
    }

    #[test]
    fn a_change_needs_every_member_and_anything_else_needs_one() {
        for (had, endpoints, refusal) in [
            ("", "7 7", None),
            ("7 dead", "7 dead", None),
            ("full", "full", None),
            ("dead", "7", None),
            ("dead", "dead", Some("refuses the connection")),
            ("7", "7 dead", Some("refuses the connection")),
            ("", "foreign", Some("not from etcd.events.ca")),
            ("", "closed", Some("does not trust")),
            ("", "full", Some("is full")),
            ("", "7 8", Some("different etcd clusters")),
        ] {
            let wanted = json!({"endpoints": endpoints, "ca": "", "ca_file": "ca", "prefix": ""});
            let script = body("events-etcd", json!({"wanted": wanted})).unwrap()
                + &format!("read_manifest() {{ endpoints='{had}' ca_file=ca; }}\n")
                + "PKI=$PWD\nput() { :; }\nprepare_probe() { work=$PWD client=client; }\nmain";
            let (passed, said) = run(&[("etcdctl", ETCDCTL)], 1, &script);
            assert_eq!(passed, refusal.is_none(), "{had} -> {endpoints}: {said}");
            assert!(said.contains(refusal.unwrap_or_default()), "{said}");
        }
    }
}
