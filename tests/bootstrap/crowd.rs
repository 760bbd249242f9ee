//! More workers than there are connections. One real sshd plays all of them, and the bastion.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use kubewright::bootstrap::{NodeReader, SshNodes};
use kubewright::clock::{RandomIds, SystemClock};
use kubewright::cluster::Role;
use kubewright::inspect::{Query, Write};
use kubewright::pki::Pki;
use kubewright::recipe::Machine;

use crate::bootstrap::nodes::Console;
use crate::bootstrap::sshd::{Sshd, keygen, public, user};
use crate::support::fleet::{cluster, fleet, group, machine};

/// It answers every script with one word, and runs none.
const ANSWER: &str = "MaxStartups 100\nForceCommand mark=$(echo \"$SSH_ORIGINAL_COMMAND\" | grep -o 'kubewright-frame-[0-9a-f]*' | head -n 1); \
                      cat >/dev/null; echo $mark; echo ok; echo $mark";

#[tokio::test(flavor = "multi_thread")]
async fn every_worker_answers_and_no_connection_stays_open() {
    for (workers, has_bastion) in [(12, true), (40, false)] {
        let keys = tempfile::tempdir().unwrap();
        let key = keygen(keys.path(), "id", "ed25519", "");
        let sshd = Sshd::start(&["ed25519"], &[public(&key)], ANSWER);
        let mut spec = cluster(&public(&key), &key, Path::new("/nonexistent"));
        spec.ssh.port = sshd.port;
        spec.groups.extend(has_bastion.then(|| group("bastion", Role::Bastion, 1)));
        spec.groups.iter_mut().for_each(|group| group.ssh_user = Some(user()));
        let build =
            |slot: &str, group| Machine { host_keys: vec![sshd.host_key("ed25519")], ..machine(slot, group, slot, "127.0.0.1") };
        let slots = Vec::from_iter((0..workers).map(|n| format!("i-{n}")));
        let machines = slots.iter().map(|slot| build(slot, "nodes")).chain(has_bastion.then(|| build("i-b", "bastion")));
        let fleet = fleet(&spec, &Pki::generate(jiff::Timestamp::now()).unwrap(), &Vec::from_iter(machines), &[]);

        let nodes = SshNodes::new(Arc::new(Console(None)), Arc::new(SystemClock), Arc::new(RandomIds));
        let questions = join_all(slots.iter().map(|slot| nodes.ask(Query::Readyz, slot, Arc::clone(&fleet))));
        for answer in tokio::time::timeout(Duration::from_secs(300), questions).await.expect("a question waits for ever") {
            assert_eq!(answer.unwrap(), "ok\n");
        }
        assert_eq!(sshd.log().matches("Accepted publickey").count(), workers * (1 + usize::from(has_bastion)));
        crate::support::lab::until("the end of all connections", Duration::from_secs(60), || sshd.list_connections().is_empty());
        drop(nodes);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_control_plane_node_gets_further_connections_only_for_drains_and_survives_their_loss() {
    let keys = tempfile::tempdir().unwrap();
    let key = keygen(keys.path(), "id", "ed25519", "");
    let sshd = Sshd::start(&["ed25519"], &[public(&key)], ANSWER);
    let mut spec = cluster(&public(&key), &key, Path::new("/nonexistent"));
    spec.ssh.port = sshd.port;
    spec.groups.iter_mut().for_each(|group| group.ssh_user = Some(user()));
    let planes = &spec.groups_of(Role::ControlPlane).next().unwrap().name;
    let plane = Machine { host_keys: vec![sshd.host_key("ed25519")], ..machine("i-1", planes, "i-1", "127.0.0.1") };
    let fleet = fleet(&spec, &Pki::generate(jiff::Timestamp::now()).unwrap(), &[plane], &[]);
    let nodes = SshNodes::new(Arc::new(Console(None)), Arc::new(SystemClock), Arc::new(RandomIds));
    let count_logins_after = async |questions: usize| {
        let answers = join_all((0..questions).map(|_| nodes.ask(Query::Readyz, "i-1", Arc::clone(&fleet)))).await;
        answers.into_iter().for_each(|answer| assert_eq!(answer.unwrap(), "ok\n"));
        sshd.log().matches("Accepted publickey").count()
    };

    assert_eq!(count_logins_after(12).await, 1);
    kubewright::bootstrap::Nodes::write(&nodes, Write::Edit { slot: String::new(), edits: vec![] }, "i-1", Arc::clone(&fleet))
        .await
        .unwrap();
    assert_eq!([count_logins_after(12).await, count_logins_after(12).await], [5, 5]);
    sshd.cut_connections();
    assert!(count_logins_after(12).await > 5);
}
