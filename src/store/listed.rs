//! A store whose "no such object" is believed only if its listing agrees.
//!
//! For some minutes after versioning is first enabled, S3 may answer `NoSuchKey` for an object that exists.

use std::sync::Arc;

use async_trait::async_trait;
use jiff::Timestamp;

use super::objects::{Condition, Object, ObjectError, Objects, StoreFacts, Version};
use crate::cluster::Bucket;

/// Reads of an object that is listed, before the store is taken for not answering.
const READS: usize = 10;

pub struct CheckedByListing(pub Arc<dyn Objects>);

#[async_trait]
impl Objects for CheckedByListing {
    async fn get(&self, key: &str) -> Result<Option<Object>, ObjectError> {
        let folder = key.rsplit_once('/').map_or("", |(folder, _)| folder);
        for _ in 0..READS {
            let found = self.0.get(key).await?;
            if found.is_some() || !self.0.list(folder).await?.iter().any(|listed| listed == key) {
                return Ok(found);
            }
        }
        Err(ObjectError::Ambiguous { key: key.to_owned(), message: "it is listed, but cannot be read yet".into() })
    }

    async fn put(&self, key: &str, bytes: Vec<u8>, condition: Condition) -> Result<Version, ObjectError> {
        self.0.put(key, bytes, condition).await
    }

    async fn delete(&self, key: &str, condition: Condition) -> Result<(), ObjectError> {
        self.0.delete(key, condition).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError> {
        self.0.list(prefix).await
    }

    async fn some(&self) -> Result<Vec<String>, ObjectError> {
        self.0.some().await
    }

    async fn history(&self, key: &str, limit: usize) -> Result<Vec<Object>, ObjectError> {
        self.0.history(key, limit).await
    }

    async fn keeps_history(&self) -> Option<bool> {
        self.0.keeps_history().await
    }

    async fn is_public(&self, key: &str) -> Result<bool, ObjectError> {
        self.0.is_public(key).await
    }

    async fn exists(&self) -> Result<bool, ObjectError> {
        self.0.exists().await
    }

    async fn create(&self) -> Result<(), ObjectError> {
        self.0.create().await
    }

    async fn probe_conditions(&self, cluster: &str) {
        self.0.probe_conditions(cluster).await;
    }

    fn describe(&self, cluster: &str) -> StoreFacts {
        self.0.describe(cluster)
    }

    fn has_former_key(&self, key: &str) -> bool {
        self.0.has_former_key(key)
    }

    fn bucket(&self) -> Option<Bucket> {
        self.0.bucket()
    }

    async fn now(&self) -> Result<Timestamp, ObjectError> {
        self.0.now().await
    }

    fn location(&self) -> String {
        self.0.location()
    }
}
