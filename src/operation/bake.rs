//! `bake`: one instance runs a group's steps up to the join, and its disk becomes an AMI.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::show::launch::{Launched, launched};
use crate::apply::{self, Event, Failure, Sink, World};
use crate::cloud::aws::classify::neutral;
use crate::cloud::{CloudError, ErrorClass, SETTLE, Scope};
use crate::desired::ResourceId;
use crate::desired::machines::digest;
use crate::diagnostic::Diagnostic;
use crate::observed::{Image, Observed};
use crate::plan::aws::scaling::baking::{self, Progress};
use crate::plan::{Action, Plan};
use crate::recipe::Launcher;
use crate::run::locked::LockedRun;
use crate::run::opened::{Opened, Target, open};
use crate::run::{Env, OperationError};
use crate::store::Recorder;
use crate::suggestion::Suggest;

/// What `templates/scaling/join.py` writes to the console.
const SEALED: &str = "kubewright: this machine is ready to become an image";
const FAILED: &str = "kubewright: this machine cannot join: ";
/// For the steps, and again for the image to be listed.
const LIMIT: Duration = Duration::from_secs(30 * 60);
/// For an image that is pending. The snapshot of a large disk takes long.
const IMAGE_LIMIT: Duration = Duration::from_secs(2 * 60 * 60);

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

/// An unchanged spec keeps its image's name for a day, so that a command that is run again finds the image.
fn outline(env: &Env, Launched { cluster, group, template, bootstrap_data, .. }: &Launched) -> Baked {
    let sum = digest(&format!("{} {bootstrap_data:?}", template.image));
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
    // After an error of AWS or an interrupt, the next run continues with the instance. A pending image still needs it.
    let is_over = match &made {
        Ok(image) => !is_pending(image),
        Err(failure) => matches!(failure, Failure::Timeout(_)),
    };
    if is_over {
        let ended = run.watched(end(&world, &resource)).await;
        made = made.and_then(|image| ended.map(|()| image));
    }
    match made {
        Ok(image) if image.state == "available" => baked.image = Some(image.id),
        Ok(image) => baked.failure = Some(describe_unavailable(&image, &baked, &world.cloud.region())),
        Err(Failure::Stopped) => {}
        Err(failure) => {
            let runs = world.record.state().resources.contains_key(&resource);
            let left = if runs {
                "its instance, which is billed; this command continues with it, and an update terminates it"
            } else {
                "no instance"
            };
            // After an error of AWS an image may be on its way.
            let fate = if is_over && !runs { "was made" } else { "is known to be available" };
            let what = Diagnostic::new(format!("no image of instance group {group} {fate}")).row("why", failure.to_string());
            baked.failure = Some(what.row("left", left));
        }
    }
    Ok(baked)
}

async fn bake(world: &Arc<World>, resource: &ResourceId, launch: Launched, name: &str) -> Result<Image, Failure> {
    let image = async || Ok(world.cloud.images_by_name("self", &[name.to_owned()]).await?.pop());
    if let Some(earlier) = image().await.map_err(Failure::Cloud)? {
        return follow_image(world, resource, earlier).await;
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
    let listed = until(world, resource, "the image to be listed", LIMIT, image).await?;
    follow_image(world, resource, listed).await
}

fn is_pending(image: &Image) -> bool {
    ["pending", "transient"].contains(&image.state.as_str())
}

/// The image as it is once it is no longer pending, or when the time is up.
async fn follow_image(world: &World, resource: &ResourceId, image: Image) -> Result<Image, Failure> {
    let settled = world.clock.now() + SETTLE;
    let finished = async || {
        Ok(match world.cloud.images_by_id(std::slice::from_ref(&image.id)).await?.pop() {
            Some(seen) => Some(seen).filter(|seen| !is_pending(seen)),
            None => (world.clock.now() > settled).then(|| Image { state: "deregistered".into(), ..image.clone() }),
        })
    };
    match until(world, resource, &format!("the image {} to be available", image.id), IMAGE_LIMIT, finished).await {
        Err(Failure::Timeout(_)) => Ok(image),
        answer => answer,
    }
}

fn describe_unavailable(image: &Image, Baked { cluster, group, .. }: &Baked, region: &str) -> Diagnostic {
    let (id, again) = (&image.id, Suggest::Bake.of(cluster).operand(group).yes().to_string());
    let what = format!("the image {id} of instance group {group}");
    if is_pending(image) {
        return Diagnostic::new(format!("{what} is still pending"))
            .row("left", "the image, which AWS still creates and bills, and its stopped instance, which an update terminates")
            .next(format!("wait longer; on another day (UTC) this bakes another image:  {again}"));
    }
    if image.state == "deregistered" {
        return Diagnostic::new(format!("{what} was deregistered before it was available")).next(again);
    }
    Diagnostic::new(format!("{what} has failed"))
        .row("why", image.state_reason.as_deref().unwrap_or("AWS does not say why"))
        .row("left", "the failed image, and no instance")
        .next(format!("remove it, then bake again:  aws ec2 deregister-image --image-id {id} --region {region}"))
}

async fn run_steps(world: &World, resource: &ResourceId, id: &str) -> Result<(), Failure> {
    let is_over = |text: &String| text.contains(SEALED) || text.contains(FAILED);
    let console =
        until(world, resource, "its steps", LIMIT, async || Ok(world.cloud.console_output(id).await?.filter(is_over))).await?;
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

async fn until<T, F>(
    world: &World,
    resource: &ResourceId,
    what: &str,
    limit: Duration,
    look: impl Fn() -> F,
) -> Result<T, Failure>
where
    F: Future<Output = Result<Option<T>, CloudError>>,
{
    let poll = world.clock.poll(limit * world.record.state().model.timeout_factor);
    loop {
        match look().await {
            Ok(Some(found)) => return Ok(found),
            Err(error) if matches!(error.class, ErrorClass::Denied | ErrorClass::Credentials | ErrorClass::Fatal) => {
                return Err(Failure::Cloud(error));
            }
            _ if world.await_next_look(&poll, &format!("bake {resource}"), what, Duration::from_secs(5)).await? => {}
            _ => return Err(Failure::Timeout(format!("waited too long for {what}"))),
        }
    }
}
