//! What is wrong with the state itself: anyone can read its keys, or it is older than the cluster.

use crate::diagnostic::Diagnostic;
use crate::run::keys::KEYS;
use crate::run::{Env, OperationError};

/// An old state is an error, because it would be compared with machines that it does not know.
pub(super) async fn check(env: &Env, name: &str) -> Result<Option<Diagnostic>, OperationError> {
    env.refuse_outdated(name).await?;
    let store = env.store(name)?;
    if !store.is_exposed(KEYS).await? {
        return Ok(None);
    }
    let what = format!("anyone can read the keys of the cluster's CAs: {}/secrets/{KEYS} is public", store.location());
    let next = format!(
        "limit the bucket's policy as in docs/pod-roles.md, or:  kubewright state move {name} --to s3://private-bucket --create-bucket; \
         then replace the keys with `kubewright certs rotate ca {name}` and `kubewright certs rotate encryption-key {name}`"
    );
    Ok(Some(Diagnostic::new(what).next(next)))
}
