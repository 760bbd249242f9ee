//! What is wrong with the state itself: anyone can read its keys, or it is older than the cluster.

use crate::diagnostic::Diagnostic;
use crate::run::keys::KEYS;
use crate::run::{Env, OperationError};
use crate::suggestion::Suggest;

/// An old state is an error, because it would be compared with machines that it does not know.
pub(super) async fn check(env: &Env, name: &str) -> Result<Option<Diagnostic>, OperationError> {
    env.refuse_outdated(name).await?;
    let store = env.store(name)?;
    if !store.is_exposed(KEYS).await? {
        return Ok(None);
    }
    let what = format!("anyone can read the keys of the cluster's CAs: {}/secrets/{KEYS} is public", store.location());
    let next = format!(
        "limit the bucket's policy as in docs/pod-roles.md, or:  {}; then replace the keys with `{}` and `{}`",
        Suggest::StateMove.of(name).option("--to", "s3://private-bucket").flag("--create-bucket"),
        Suggest::RotateCa.of(name),
        Suggest::RotateEncryptionKey.of(name)
    );
    Ok(Some(Diagnostic::new(what).next(next)))
}
