//! The wait for a volume that grows. EC2 lists its new size late, and until then a plan takes its machine for outdated.

use std::time::Duration;

use crate::apply::event::Failure;
use crate::apply::wait::polled;
use crate::apply::work::Performed;
use crate::apply::world::World;
use crate::suggestion::Suggest;

/// A volume usually has its new size after some seconds.
const LIMIT: Duration = Duration::from_secs(5 * 60);

/// `failure` is that of the call which was to grow the volume.
pub(super) async fn await_size(
    world: &World,
    action: &str,
    (volume, size_gib): (&str, u32),
    failure: Option<Failure>,
) -> Result<Performed, Failure> {
    let refusal = match failure {
        Some(Failure::Cloud(error)) => Some(error),
        Some(other) => return Err(other),
        None => None,
    };
    let poll = world.clock.poll(LIMIT);
    let look = || async {
        let listed = world.cloud.etcd_volumes(&world.uid).await?;
        let has_grown = listed.iter().any(|one| one.id == volume && one.size_gib >= Some(size_gib));
        let is_over = has_grown || poll.is_over();
        Ok(if is_over { Ok(has_grown) } else { Err(format!("{volume} to be listed with {size_gib} GiB")) })
    };
    // A run that was killed may have begun this very change. Older policies deny it, and EC2 limits how often a volume changes.
    let may_grow = refusal.as_ref().is_none_or(|error| error.code == "IncorrectModificationState");
    if may_grow && polled(world, action, look).await? {
        return Ok(Performed::Done(None));
    }
    let why = refusal.map_or_else(|| format!("EC2 does not list {volume} with {size_gib} GiB yet"), |error| error.to_string());
    Ok(Performed::PutOff(format!("{why}; `{}` brings the size too", Suggest::RollingUpdate.of(&world.record.state().cluster))))
}
