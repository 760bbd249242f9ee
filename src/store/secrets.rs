//! Secrets of a cluster: CA keys and the service-account key. Who can read them owns the cluster.

use super::cluster::{ClusterStore, SECRETS};
use super::error::StoreError;
use super::key::is_part;
use super::lock::LOCK;
use super::settle::Settled;
use crate::secret::Secret;

impl ClusterStore {
    /// Stores a secret unless there is one of that name, and returns the one that is stored: of several runs that make the
    /// same secret at once, all go on with one.
    pub async fn put_secret(&self, name: &str, secret: &Secret) -> Result<Secret, StoreError> {
        self.refuse_public().await?;
        match self.settler.write(&self.secret_key(name)?, secret.expose().as_bytes(), None).await? {
            Settled::Done(_) | Settled::Other(None) => Ok(secret.clone()),
            Settled::Other(Some(object)) => self.text(name, object.bytes),
        }
    }

    /// Puts `new` in the place of a secret of which `is_known` holds; `false`: somebody else has changed or deleted it.
    pub async fn replace_secret(&self, name: &str, is_known: impl Fn(&Secret) -> bool, new: &Secret) -> Result<bool, StoreError> {
        let key = self.secret_key(name)?;
        let Some(object) = self.settler.read(&key).await? else { return Ok(false) };
        if !is_known(&self.text(name, object.bytes)?) {
            return Ok(false);
        }
        self.refuse_public().await?;
        self.refuse_readable(&key).await?;
        Ok(matches!(self.settler.write(&key, new.expose().as_bytes(), Some(&object.version)).await?, Settled::Done(_)))
    }

    pub async fn secret(&self, name: &str) -> Result<Option<Secret>, StoreError> {
        match self.settler.read(&self.secret_key(name)?).await? {
            Some(object) => self.text(name, object.bytes).map(Some),
            None => Ok(None),
        }
    }

    /// Refuses a store that anyone can read. Call it with the lock held: only an object that exists can show that.
    pub async fn refuse_public(&self) -> Result<(), StoreError> {
        self.refuse_readable(&self.key(LOCK)).await
    }

    async fn refuse_readable(&self, key: &str) -> Result<(), StoreError> {
        match self.is_public(key).await? {
            true => Err(StoreError::Public { cluster: self.cluster.clone(), location: self.location() }),
            false => Ok(()),
        }
    }

    /// Whether anyone can read this secret.
    pub async fn is_exposed(&self, name: &str) -> Result<bool, StoreError> {
        self.is_public(&self.secret_key(name)?).await
    }

    async fn is_public(&self, key: &str) -> Result<bool, StoreError> {
        self.settler.objects.is_public(key).await.map_err(|error| self.settler.error(error))
    }

    /// Names of the stored secrets, sorted.
    pub async fn secret_names(&self) -> Result<Vec<String>, StoreError> {
        let folder = format!("{}/", self.key(SECRETS));
        let keys = self.settler.list(&folder).await?;
        Ok(keys.iter().filter_map(|key| key.strip_prefix(&folder)).map(str::to_owned).collect())
    }

    fn secret_key(&self, name: &str) -> Result<String, StoreError> {
        if !is_part(name) {
            return Err(StoreError::Name { name: name.into(), what: "secret" });
        }
        Ok(self.key(&format!("{SECRETS}/{name}")))
    }

    fn text(&self, name: &str, bytes: Vec<u8>) -> Result<Secret, StoreError> {
        // The error of the conversion would carry the bytes.
        String::from_utf8(bytes).map(Secret::new).map_err(|_| StoreError::Failed {
            location: self.place(&format!("{SECRETS}/{name}")),
            message: "its content is not text: damaged".into(),
        })
    }
}
