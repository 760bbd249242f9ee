//! The way to machines for `ssh`, `logs` and `proxy`. Nothing is locked or recorded.

use std::sync::Arc;

use futures::future::join_all;

use crate::apply::with_scaled;
use crate::bootstrap::ssh::Target;
use crate::cluster::{Cluster, Role, runner};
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
    pub is_runner: bool,
    pub machines: Vec<Route>,
}

pub async fn routes(env: &Env, name: Option<&str>, wanted: Wanted<'_>) -> Result<Routes, OperationError> {
    let live = LiveCluster::open(env, &env.name(name).await?).await?;
    let (mut fleet, state) = (Fleet::clone(&live.fleet), &live.state);
    fleet.cluster.groups.extend(state.model.runner.as_deref().cloned());
    let has_scaled = state.model.scales() || state.model.runner.is_some();
    if has_scaled && matches!(wanted, Wanted::Named(typed) if find(state, typed).is_err()) {
        with_scaled(&mut fleet, &scaling::instances(env.cloud_of(state).await?.as_ref(), state).await?);
    }
    let fleet = &Arc::new(fleet);
    let runner = fleet.machines.values().find(|machine| machine.group == runner::GROUP).map(|machine| machine.slot.clone());
    let (slots, is_group) = match wanted {
        Wanted::Api => (fleet.ready_control_planes.clone(), true),
        Wanted::Named(typed) if names_runner(&state.model, typed) => (Vec::from_iter(runner.clone()), false),
        Wanted::Named(typed) => match find(state, typed) {
            Err(_) if state.model.group(typed).is_some() => (
                fleet.machines.values().filter(|machine| machine.group == typed).map(|machine| machine.slot.clone()).collect(),
                true,
            ),
            Err(_) if fleet.machines.contains_key(typed) => (vec![typed.to_owned()], false),
            found => (vec![found?.0.clone()], false),
        },
    };
    let is_runner = slots.first() == runner.as_ref();
    let live = &live;
    let each = slots.into_iter().map(|slot| async move {
        let machine = fleet.machines.get(&slot);
        let target = match machine {
            Some(_) => live.nodes.login_to(&slot, Arc::clone(fleet)).await,
            None => Err("its instance is gone".into()),
        };
        Route { private_address: machine.map(|machine| machine.private_address.clone()).unwrap_or_default(), slot, target }
    });
    Ok(Routes {
        cluster: state.cluster.clone(),
        api_name: state.model.api_name(),
        is_group,
        is_runner,
        machines: join_all(each).await,
    })
}

/// An instance group with the name `runner` keeps that name.
fn names_runner(cluster: &Cluster, typed: &str) -> bool {
    cluster.runner.is_some() && (typed == runner::GROUP || (typed == Role::Runner.as_str() && cluster.group(typed).is_none()))
}

/// The remote command that prints a log.
pub fn log_command(unit: &str, lines: u32, follow: bool) -> Result<String, OperationError> {
    let script =
        body("logs", serde_json::json!({"unit": unit, "lines": lines, "follow": follow})).map_err(OperationError::Failed)?;
    let as_root = r#"if [ "$(id -u)" = 0 ]; then exec sh -c "$0"; else exec sudo -n sh -c "$0"; fi"#;
    Ok(format!("sh -c {} {}", crate::shell::word(as_root), crate::shell::word(script)))
}
