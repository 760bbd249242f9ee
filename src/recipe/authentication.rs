//! The steps that give a control-plane node its authentication file.

use serde_json::json;

use super::kubeadm::{self, File, Place};
use super::steps::{List, MINUTE, Work, body, files};
use crate::cluster::Federation;

fn render_file(place: Place<'_>) -> Result<File, String> {
    match &place.machine.federation {
        Some(federation) => kubeadm::authentication::file(place.cluster, federation),
        None if place.cluster.trusts_sts() => Err("the issuer of the account's tokens is not recorded".into()),
        None => kubeadm::authentication::file(place.cluster, &Federation::default()),
    }
}

/// For an API server that is about to start. It is no part of `prepare`, because the logins may change between that and the join.
pub(super) fn write_file(list: &mut List, place: Place<'_>) -> Result<(), String> {
    if place.group.role.serves_api() && place.cluster.has_authentication_file() {
        list.add("authentication", MINUTE, Work::Now(files(None, vec![render_file(place)?])?));
    }
    Ok(())
}

/// For one that runs. The step ends when the API server has loaded the file.
pub(super) fn reload_file(list: &mut List, place: Place<'_>) -> Result<(), String> {
    let File { path, text, .. } = render_file(place)?;
    let values = json!({
        "path": path, "text": text.expose(), "own": kubeadm::own_server(place.machine),
        "is_required": place.cluster.has_authentication_file(),
    });
    list.add("login", 4 * MINUTE, Work::Unit(body("login", values)?));
    Ok(())
}
