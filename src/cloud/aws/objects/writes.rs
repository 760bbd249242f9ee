//! Writes an object by the bucket's [`rules`](super::rules), and learns them from the answers.

use aws_sdk_s3::Client;
use aws_sdk_s3::error::ProvideErrorMetadata;
use aws_sdk_s3::primitives::ByteStream;

use super::rules::Encryption;
use super::{S3Objects, Trouble, lacks};
use crate::clean::marked;
use crate::store::{Condition, ObjectError, Objects, Version};

impl S3Objects {
    /// Each refusal that is tried again settles one rule, so there are at most three requests.
    pub(super) async fn write(&self, client: Client, key: &str, bytes: &[u8], condition: &Condition) -> Result<Version, Trouble> {
        loop {
            let asked = self.rules().choose_encryption(key);
            let metadata = self.rules().build_metadata(key);
            let call = client.put_object().bucket(&self.bucket).key(self.name(key)).body(ByteStream::from(bytes.to_vec()));
            let call = call
                .set_metadata(metadata)
                .set_server_side_encryption(asked.algorithm.clone())
                .set_ssekms_key_id(asked.key.clone());
            let call = match condition {
                Condition::Always => call,
                Condition::Absent => call.if_none_match("*"),
                Condition::Is(version) => call.if_match(&version.0),
            };
            let answer = call.send().await;
            let mut rules = self.rules();
            let tries_default = asked.algorithm.is_none() && rules.default.is_none();
            let error = match answer {
                Ok(done) => {
                    if tries_default {
                        rules.default = Some(Ok(Encryption { algorithm: done.server_side_encryption, key: done.ssekms_key_id }));
                    }
                    return done.e_tag.map(Version).ok_or_else(|| Trouble::Error(lacks(key, "ETag")));
                }
                Err(error) => error,
            };
            match error.raw_response().map(|answer| answer.status().as_u16()) {
                // A bucket's policy may demand the header, and a deployed IAM policy may lack the default key.
                Some(403) if tries_default => rules.default = Some(Err(marked(error.message().unwrap_or_default()))),
                Some(501) if asked == Encryption::AES256 => {
                    tracing::warn!("the state store has no server-side encryption; the cluster's keys are stored as they are");
                    rules.is_plain = true;
                }
                _ => return Err(self.sort(&client, key, "s3:PutObject", error)),
            }
        }
    }

    /// A store that ignored conditions is probed by each run, because it may have been upgraded. An error leaves the question open.
    pub(super) async fn probe(&self, cluster: &str) {
        if !self.has_endpoint || self.rules().honours_conditions == Some(true) {
            return;
        }
        let key = format!("{cluster}/journal/probe");
        let is_refused = async |condition: Condition| match self.put(&key, b"probe".to_vec(), condition).await {
            Ok(_) => Some(false),
            Err(ObjectError::Conflict { .. }) => Some(true),
            Err(_) => None,
        };
        let honours = async {
            // A killed run may have left the object.
            is_refused(Condition::Absent).await?;
            let other = Version(format!("\"{:032}\"", 0));
            Some(is_refused(Condition::Absent).await? && is_refused(Condition::Is(other)).await?)
        };
        if let Some(honours) = honours.await {
            self.rules().honours_conditions = Some(honours);
        }
        if let Err(error) = self.delete(&key, Condition::Always).await {
            tracing::debug!("the probe's object stays: {error}");
        }
    }
}
