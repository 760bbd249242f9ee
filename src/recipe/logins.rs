//! Steps that change which SSH keys a machine lets in.

use serde_json::json;

use super::kubeadm::Place;
use super::steps::{List, MINUTE, Work, body};
use crate::cluster::Machines;
use crate::cluster::runner::KEY_COMMENT;

/// The new key is added, then proven by a login of its own, and only then do the old ones go. The key of a host is its owner's.
pub(super) fn authorize(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let key = place.cluster.ssh.key().public;
    let old = place.machine.login.keys.iter().filter(|old| old.public != key);
    let retired: Vec<&str> = old.filter_map(|old| old.public.split(' ').nth(1)).collect();
    let rotates = match place.group.machines {
        Machines::Instances { .. } | Machines::AutoScaling { .. } => !retired.is_empty(),
        Machines::Hosts(_) => false,
    };
    // cloud-init has put the runner's key outside of the marks, where only its comment tells it from a key of the user's.
    let retired = [if rotates { retired } else { vec![] }, vec![KEY_COMMENT]].concat().join(" ");
    if !rotates {
        list.add("authorized-keys", MINUTE, edit(place, "", &retired)?);
        return Ok(());
    }
    list.add("add-key", MINUTE, edit(place, &key, "")?);
    list.add("prove-key", MINUTE, Work::Login(key.clone()));
    list.add("authorized-keys", MINUTE, edit(place, &key, &retired)?);
    Ok(())
}

/// The keys of `ssh.authorized_keys`, and the runner's.
pub(super) fn others(list: &mut List, place: Place<'_>) -> Result<(), String> {
    list.add("authorized-keys", MINUTE, edit(place, "", "")?);
    Ok(())
}

fn edit(place: Place<'_>, key: &str, retired: &str) -> Result<Work, String> {
    let others = Vec::from_iter(place.cluster.ssh.authorized_keys.iter().chain(&place.machine.runner_key));
    body("authorize", json!({"key": key, "retired": retired, "others": others})).map(Work::Now)
}
