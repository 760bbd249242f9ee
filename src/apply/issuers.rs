//! Records the documents of an issuer, which come before its OIDC provider. They have no tags, and may not be readable.

use crate::apply::event::Failure;
use crate::apply::world::World;
use crate::change::Change;
use crate::cluster::pod_roles::Issuer;
use crate::desired::ResourceId;

/// Before a change. Returns whether it is the first document of an issuer without a provider, which is then recorded.
pub(super) async fn announce(world: &World, resource: &ResourceId, change: &Change) -> Result<bool, Failure> {
    let (ResourceId::OidcProvider(issuer), Change::PublicObject { text: Some(_), .. }) = (resource, change) else {
        return Ok(false);
    };
    let (state, issuer) = (world.record.state(), issuer.clone());
    if state.resources.contains_key(resource) || state.issuers.contains(&issuer) {
        return Ok(false);
    }
    world.record.update(Box::new(move |state| state.issuers.extend([issuer]))).await.map_err(Failure::Record)?;
    world.record.flush().await.map_err(Failure::Record)?;
    Ok(true)
}

pub(super) fn deletes_last_document(change: &Change) -> bool {
    matches!(change, Change::PublicObject { key, text: None, .. } if key.ends_with(Issuer::KEYS))
}

pub(super) async fn forget(world: &World, resource: &ResourceId) -> Result<(), Failure> {
    let ResourceId::OidcProvider(issuer) = resource.clone() else { return Ok(()) };
    world.record.update(Box::new(move |state| state.issuers.retain(|other| *other != issuer))).await.map_err(Failure::Record)
}
