//! A store whose operations pass the gate.

use std::sync::Arc;

use async_trait::async_trait;
use kubewright::store::{Condition, Object, ObjectError, Objects, Version};

use crate::promises::gate::{Gate, Site, Verdict};
use crate::promises::rig::Without;

pub struct GatedObjects {
    pub inner: Arc<dyn Objects>,
    pub gate: Arc<Gate>,
    pub without: Without,
}

impl GatedObjects {
    /// One operation, with what the gate says of it.
    async fn through<T>(
        &self,
        verb: &'static str,
        key: &str,
        work: impl Future<Output = Result<T, ObjectError>>,
    ) -> Result<T, ObjectError> {
        let site = Site::of_key(verb, key);
        let is_record = site == Site::Store("put", "state");
        match self.gate.enter(site) {
            Verdict::Go => {
                let done = work.await;
                if is_record && done.is_ok() {
                    self.gate.recorded();
                }
                done
            }
            Verdict::HangBefore => std::future::pending().await,
            Verdict::HangAfter => {
                let _ = work.await;
                self.gate.committed();
                std::future::pending().await
            }
            Verdict::Pause => {
                self.gate.resume().notified().await;
                work.await
            }
            Verdict::Trouble(trouble) => {
                let (done, wait, error) = trouble.on_store(key);
                if done {
                    work.await?;
                }
                tokio::time::sleep(wait).await;
                Err(error)
            }
        }
    }
}

#[async_trait]
impl Objects for GatedObjects {
    fn bucket(&self) -> Option<kubewright::cluster::Bucket> {
        self.inner.bucket()
    }

    async fn get(&self, key: &str) -> Result<Option<Object>, ObjectError> {
        self.through("get", key, self.inner.get(key)).await
    }

    async fn put(&self, key: &str, bytes: Vec<u8>, condition: Condition) -> Result<Version, ObjectError> {
        let condition = if self.without == Without::Swap { Condition::Always } else { condition };
        let bytes = if self.without == Without::Intents { crate::promises::weak::without_intents(key, bytes) } else { bytes };
        self.through("put", key, self.inner.put(key, bytes, condition)).await
    }

    async fn delete(&self, key: &str, condition: Condition) -> Result<(), ObjectError> {
        let condition = if self.without == Without::Swap { Condition::Always } else { condition };
        self.through("delete", key, self.inner.delete(key, condition)).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError> {
        self.through("list", prefix, self.inner.list(prefix)).await
    }

    async fn now(&self) -> Result<jiff::Timestamp, ObjectError> {
        self.through("now", "", self.inner.now()).await
    }

    fn location(&self) -> String {
        self.inner.location()
    }

    async fn some(&self) -> Result<Vec<String>, ObjectError> {
        self.through("list", "", self.inner.some()).await
    }

    async fn history(&self, key: &str, limit: usize) -> Result<Vec<Object>, ObjectError> {
        self.through("history", key, self.inner.history(key, limit)).await
    }

    async fn keeps_history(&self) -> Option<bool> {
        self.inner.keeps_history().await
    }
}
