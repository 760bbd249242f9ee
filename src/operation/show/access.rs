//! The way to machines for `ssh`, `logs` and `proxy`. Nothing is locked or recorded.

use std::sync::Arc;

use futures::future::join_all;

use crate::apply::with_scaled;
use crate::bootstrap::ssh::Target;
use crate::observe::scaling;
use crate::operation::live::LiveCluster;
use crate::operation::machine::find;
use crate::recipe::Fleet;
use crate::recipe::steps::body;
use crate::run::{Env, OperationError};

/// Which machines are meant.
#[derive(Clone, Copy)]
pub enum Wanted<'a> {
    /// A machine, or else an instance group.
    Named(&'a str),
    /// The control-plane nodes that serve the API.
    Api,
}

pub struct Route {
    pub slot: String,
    pub private_address: String,
    /// The error says why it cannot be reached.
    pub target: Result<Target, String>,
}

pub struct Routes {
    pub cluster: String,
    /// The name in the API server's certificate.
    pub api_name: String,
    pub is_group: bool,
    pub machines: Vec<Route>,
}

pub async fn routes(env: &Env, name: Option<&str>, wanted: Wanted<'_>) -> Result<Routes, OperationError> {
    let live = LiveCluster::open(env, &env.name(name).await?).await?;
    let (mut fleet, state) = (Fleet::clone(&live.fleet), &live.state);
    if state.model.scales() && matches!(wanted, Wanted::Named(typed) if find(state, typed).is_err()) {
        with_scaled(&mut fleet, &scaling::instances(env.cloud_of(state).await?.as_ref(), state).await?);
    }
    let fleet = &Arc::new(fleet);
    let (slots, is_group) = match wanted {
        Wanted::Api => (fleet.ready_control_planes.clone(), true),
        Wanted::Named(typed) => match find(state, typed) {
            Err(_) if state.model.group(typed).is_some() => (
                fleet.machines.values().filter(|machine| machine.group == typed).map(|machine| machine.slot.clone()).collect(),
                true,
            ),
            Err(_) if fleet.machines.contains_key(typed) => (vec![typed.to_owned()], false),
            found => (vec![found?.0.clone()], false),
        },
    };
    let live = &live;
    let each = slots.into_iter().map(|slot| async move {
        let machine = fleet.machines.get(&slot);
        let target = match machine {
            Some(_) => live.nodes.login_to(&slot, Arc::clone(fleet)).await,
            None => Err("its instance is gone".into()),
        };
        Route { private_address: machine.map(|machine| machine.private_address.clone()).unwrap_or_default(), slot, target }
    });
    Ok(Routes { cluster: state.cluster.clone(), api_name: state.model.api_name(), is_group, machines: join_all(each).await })
}

/// The remote command that prints a log.
pub fn log_command(unit: &str, lines: u32, follow: bool) -> Result<String, OperationError> {
    let script =
        body("logs", serde_json::json!({"unit": unit, "lines": lines, "follow": follow})).map_err(OperationError::Failed)?;
    let as_root = r#"if [ "$(id -u)" = 0 ]; then exec sh -c "$0"; else exec sudo -n sh -c "$0"; fi"#;
    Ok(format!("sh -c {} {}", crate::shell::word(as_root), crate::shell::word(script)))
}
