//! One set of credentials for all connections of a command. A `credential_process` may ask for a code each time that it runs.

use std::sync::Arc;

use aws_credential_types::Credentials;
use aws_credential_types::provider::{self, ProvideCredentials, future};
use jiff::{SignedDuration, Timestamp};
use tokio::sync::Mutex;

use crate::clock::{Clock, SystemClock};

/// The SDK asks for new credentials 10 seconds before they expire, and must not get the old ones then.
const MARGIN: SignedDuration = SignedDuration::from_secs(30);

/// Clones share their content.
#[derive(Clone, Debug, Default)]
pub struct CredentialsCache(Arc<Mutex<Option<Credentials>>>);

/// Asks `source` only if the cache is empty or about to expire.
#[derive(Debug)]
pub(super) struct Cached<P> {
    pub cache: CredentialsCache,
    pub source: P,
}

impl<P: ProvideCredentials> Cached<P> {
    async fn load(&self, now: Timestamp) -> provider::Result {
        // Concurrent callers wait for the first one's answer.
        let mut cached = self.cache.0.lock().await;
        if let Some(credentials) = cached.as_ref().filter(|credentials| !expires_soon(credentials, now)) {
            return Ok(credentials.clone());
        }
        let fresh = self.source.provide_credentials().await?;
        Ok(cached.insert(fresh).clone())
    }
}

impl<P: ProvideCredentials> ProvideCredentials for Cached<P> {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        future::ProvideCredentials::new(self.load(SystemClock.now()))
    }
}

fn expires_soon(credentials: &Credentials, now: Timestamp) -> bool {
    let expiry = credentials.expiry().and_then(|expiry| Timestamp::try_from(expiry).ok());
    expiry.is_some_and(|expiry| expiry.duration_since(now) < MARGIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn credentials_are_shared_until_they_are_about_to_expire() {
        let (cache, at) = (CredentialsCache::default(), |second| Timestamp::from_second(second).unwrap());
        for (offered, second, used) in [("first", 0, "first"), ("second", 800, "first"), ("third", 885, "third")] {
            let source = Credentials::new(offered, "secret", None, Some(at(900).try_into().unwrap()), "test");
            let loaded = Cached { cache: cache.clone(), source }.load(at(second)).await.unwrap();
            assert_eq!(loaded.access_key_id(), used);
        }
    }
}
