//! `bake`: one instance runs a group's steps up to the join, and its disk becomes an AMI.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::launch::{Launched, launched};
use crate::apply::{self, Event, Failure, Sink, World};
use crate::cloud::aws::classify::neutral;
use crate::cloud::{CloudError, ErrorClass, Scope};
use crate::desired::ResourceId;
use crate::desired::machines::digest;
use crate::desired::scaling::bootstrap_digest;
use crate::diagnostic::Diagnostic;
use crate::observed::Observed;
use crate::plan::scaling::baking::{self, Progress};
use crate::plan::{Action, Plan};
use crate::recipe::Launcher;
use crate::run::locked::LockedRun;
use crate::run::opened::{Opened, Target, open};
use crate::run::{Env, OperationError};
use crate::store::Recorder;

/// What `templates/scaling/join.py` writes to the console.
const SEALED: &str = "kubewright: this machine is ready to become an image";
const FAILED: &str = "kubewright: this machine cannot join: ";
/// For the steps, and again for the image.
const LIMIT: Duration = Duration::from_secs(30 * 60);

#[derive(Debug, Serialize)]
pub struct Baked {
    pub cluster: String,
    pub group: String,
    /// The AMI that it starts from.
    pub from: String,
    pub machine_type: String,
    pub name: String,
    /// Whom its SSH key is for.
    pub ssh_user: String,
    /// `None` in a dry run, after an interrupt, and after a failure.
    pub image: Option<String>,
    #[serde(skip)]
    pub failure: Option<Diagnostic>,
}

/// The dry run.
pub async fn prepare_bake(env: &Env, name: &str, group: &str) -> Result<Baked, OperationError> {
    Ok(outline(env, &launched(env, name, group, Launcher::Bake).await?))
}

/// The same spec gives the same name for a day, so that a command that is run again finds its image.
fn outline(env: &Env, Launched { cluster, group, template, .. }: &Launched) -> Baked {
    let sum = digest(&format!("{} {:?}", template.image, bootstrap_digest(cluster)));
    Baked {
        cluster: cluster.name.clone(),
        group: group.name.clone(),
        from: template.image.clone(),
        machine_type: template.machine_type.clone(),
        name: format!(
            "{}/{:.40}/{}-{}-{sum:.8}",
            cluster.name,
            group.name,
            cluster.kubernetes,
            env.clock.now().strftime("%Y%m%d")
        ),
        ssh_user: cluster.login_user(group).to_string(),
        image: None,
        failure: None,
    }
}

pub async fn apply_bake(
    env: &Env,
    name: &str,
    group: &str,
    events: Sink,
    stop: CancellationToken,
) -> Result<Baked, OperationError> {
    let look = async |env: &Env| open(env, Target { name: Some(name), spec: None, create: false }).await;
    env.locked(&events, &stop, look, async |run, opened| locked(run, opened, name, group).await).await
}

async fn locked(run: LockedRun<'_>, mut opened: Opened, name: &str, group: &str) -> Result<Baked, OperationError> {
    let Some(held) = opened.held.take() else { return Err(run.env.unknown(name).await?) };
    let recorder = Arc::new(Recorder::new(opened.store.clone(), held));
    let (world, _) = run.settled(&mut opened, &recorder).await?;
    let launch = launched(&run.env, name, group, Launcher::Bake).await?;
    let mut baked = outline(&run.env, &launch);
    let resource = baking::resource(group, launch.group.zones().first().map_or("", String::as_str));
    (run.events)(Event::Phase("apply"));
    let mut made = run.watched(bake(&world, &resource, launch, &baked.name)).await;
    // After an error of AWS or an interrupt, the next run continues with the instance.
    if matches!(made, Ok(_) | Err(Failure::Timeout(_))) {
        let ended = run.watched(end(&world, &resource)).await;
        made = made.and_then(|image| ended.map(|()| image));
    }
    match made {
        Ok(image) => baked.image = Some(image),
        Err(Failure::Stopped) => {}
        Err(failure) => {
            let runs = world.record.state().resources.contains_key(&resource);
            let left = if runs {
                "its instance, which is billed; this command continues with it, and an update terminates it"
            } else {
                "no instance"
            };
            let what = Diagnostic::new(format!("no image of instance group {group} was made")).row("why", failure.to_string());
            baked.failure = Some(what.row("left", left));
        }
    }
    Ok(baked)
}

async fn bake(world: &Arc<World>, resource: &ResourceId, launch: Launched, name: &str) -> Result<String, Failure> {
    let image = async || Ok(world.cloud.images_by_name("self", &[name.to_owned()]).await?.pop().map(|image| image.id));
    if let Some(id) = image().await.map_err(Failure::Cloud)? {
        return Ok(id);
    }
    let recorded = || world.record.state().resources.get(resource).map(|record| record.id.clone());
    let listed = world.cloud.instances(&Scope::Uid(world.uid.clone())).await.map_err(Failure::Cloud)?;
    let progress = listed.iter().find(|one| Some(&one.id) == recorded().as_ref()).map(|earlier| baking::progress(earlier, name));
    if progress == Some(Progress::Unusable) {
        end(world, resource).await?;
    }
    if progress != Some(Progress::Finished) {
        let subnet = launch.subnets.into_iter().next().ok_or(Failure::Defect("the group has no subnet".into()))?;
        perform(world, baking::launch(&world.record.state(), resource, name, launch.template, subnet)).await?;
        run_steps(world, resource, &recorded().unwrap_or_default()).await?;
    }
    perform(world, baking::capture(&world.record.state(), resource, name)).await?;
    until(world, resource, "the image to be available", image).await
}

async fn run_steps(world: &World, resource: &ResourceId, id: &str) -> Result<(), Failure> {
    let is_over = |text: &String| text.contains(SEALED) || text.contains(FAILED);
    let console = until(world, resource, "its steps", async || Ok(world.cloud.console_output(id).await?.filter(is_over))).await?;
    match console.split_once(FAILED) {
        Some((_, why)) => Err(Failure::Timeout(neutral(&why.lines().take(9).collect::<Vec<_>>().join(" ")))),
        None => Ok(()),
    }
}

async fn end(world: &Arc<World>, resource: &ResourceId) -> Result<(), Failure> {
    let Some(id) = world.record.state().resources.get(resource).map(|record| record.id.clone()) else { return Ok(()) };
    perform(world, baking::terminate(resource, &id)).await
}

async fn perform(world: &Arc<World>, action: Action) -> Result<(), Failure> {
    let plan = Plan { actions: vec![action], ..Plan::default() };
    let mut outcome = apply::run(&plan, Arc::clone(world), None, &Observed::default()).await;
    match outcome.failed.pop() {
        Some(failed) => Err(failed.failure),
        None if outcome.is_complete() => Ok(()),
        None => Err(Failure::Stopped),
    }
}

async fn until<F>(world: &World, resource: &ResourceId, what: &str, look: impl Fn() -> F) -> Result<String, Failure>
where
    F: Future<Output = Result<Option<String>, CloudError>>,
{
    let end = world.clock.now() + LIMIT * world.record.state().model.timeout_factor;
    while world.clock.now() < end {
        match look().await {
            Ok(Some(found)) => return Ok(found),
            Err(error) if matches!(error.class, ErrorClass::Denied | ErrorClass::Credentials | ErrorClass::Fatal) => {
                return Err(Failure::Cloud(error));
            }
            _ => (world.events)(Event::Waiting { action: format!("bake {resource}"), what: what.into() }),
        }
        world.pause(Duration::from_secs(5)).await?;
    }
    Err(Failure::Timeout(format!("waited too long for {what}")))
}
