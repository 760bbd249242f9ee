//! The bucket of a store: whether it is public, and its creation.

use std::time::Duration;

use aws_sdk_s3::Client;
use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_s3::types::{
    BucketVersioningStatus, CreateBucketConfiguration, PublicAccessBlockConfiguration, ServerSideEncryption,
    ServerSideEncryptionByDefault, ServerSideEncryptionConfiguration, ServerSideEncryptionRule, VersioningConfiguration,
};

use super::{S3Objects, causes};
use crate::store::ObjectError;

#[derive(PartialEq, Eq)]
pub(super) enum Found {
    Missing,
    Empty,
    InUse,
}

impl S3Objects {
    /// Reads one byte, so that no secret travels for it. Not every store authorises a HEAD as it does a GET.
    pub(super) async fn read_anonymously(&self, key: &str) -> Result<bool, ObjectError> {
        let Some(settings) = &self.anonymous else { return Ok(false) };
        self.call(key, |client| async move {
            let anonymous = Client::from_conf(settings.clone().region(client.config().region().cloned()).build());
            match anonymous.get_object().range("bytes=0-0").bucket(&self.bucket).key(self.name(key)).send().await {
                Ok(_) => Ok(true),
                Err(SdkError::ServiceError(answer)) if answer.raw().status().is_client_error() => Ok(false),
                Err(error) => Err(self.sort(&client, key, "s3:GetObject", error)),
            }
        })
        .await
    }

    pub(super) async fn find_bucket(&self) -> Result<Found, ObjectError> {
        self.call("", |client| async move {
            match client.list_objects_v2().bucket(&self.bucket).max_keys(1).send().await {
                Ok(page) if page.contents().is_empty() => Ok(Found::Empty),
                Ok(_) => Ok(Found::InUse),
                Err(error) if error.code() == Some("NoSuchBucket") => Ok(Found::Missing),
                // A policy may allow only the store's prefix.
                Err(error) if error.code() == Some("AccessDenied") => Ok(Found::InUse),
                Err(error) => Err(self.sort(&client, "", "s3:ListBucket", error)),
            }
        })
        .await
    }

    /// An empty bucket gets the settings too: the run that created it may have been killed.
    pub(super) async fn create_bucket(&self) -> Result<(), ObjectError> {
        let found = self.find_bucket().await?;
        if found == Found::InUse {
            return Ok(());
        }
        let client = self.client();
        if found == Found::Missing {
            // S3 refuses the name of its default region.
            let region = client.config().region().map(ToString::to_string).filter(|region| region != "us-east-1");
            let place =
                region.map(|region| CreateBucketConfiguration::builder().location_constraint(region.as_str().into()).build());
            match client.create_bucket().bucket(&self.bucket).set_create_bucket_configuration(place).send().await {
                Err(error) if error.code() != Some("BucketAlreadyOwnedByYou") => return Err(explain("s3:CreateBucket", &error)),
                Ok(_) | Err(_) => {}
            }
        }
        let block = PublicAccessBlockConfiguration::builder().block_public_acls(true).ignore_public_acls(true);
        let block = block.block_public_policy(true).restrict_public_buckets(true).build();
        let call = client.put_public_access_block().bucket(&self.bucket).public_access_block_configuration(block);
        configure("s3:PutBucketPublicAccessBlock", || call.clone().send()).await?;

        let call = client
            .put_bucket_encryption()
            .bucket(&self.bucket)
            .set_server_side_encryption_configuration(self.choose_encryption());
        configure("s3:PutEncryptionConfiguration", || call.clone().send()).await?;

        // Versioning comes last: while it spreads, S3 may miss what is new.
        let versioning = VersioningConfiguration::builder().status(BucketVersioningStatus::Enabled).build();
        let call = client.put_bucket_versioning().bucket(&self.bucket).versioning_configuration(versioning);
        configure("s3:PutBucketVersioning", || call.clone().send()).await
    }

    fn choose_encryption(&self) -> Option<ServerSideEncryptionConfiguration> {
        let algorithm = if self.kms_key.is_some() { ServerSideEncryption::AwsKms } else { ServerSideEncryption::Aes256 };
        let default =
            ServerSideEncryptionByDefault::builder().sse_algorithm(algorithm).set_kms_master_key_id(self.kms_key.clone());
        let rule = ServerSideEncryptionRule::builder().apply_server_side_encryption_by_default(default.build().ok()?);
        ServerSideEncryptionConfiguration::builder().rules(rule.build()).build().ok()
    }
}

/// Sends a setting until S3 knows the new bucket, for about a minute.
async fn configure<T, E, F>(action: &str, send: impl Fn() -> F) -> Result<(), ObjectError>
where
    E: ProvideErrorMetadata + std::error::Error + 'static,
    F: Future<Output = Result<T, E>>,
{
    let mut pauses = (0..9).map(|attempt| Duration::from_millis(125 << attempt));
    loop {
        let Err(error) = send().await else { return Ok(()) };
        match pauses.next().filter(|_| error.code() == Some("NoSuchBucket")) {
            Some(pause) => tokio::time::sleep(pause).await,
            None => return Err(explain(action, &error)),
        }
    }
}

/// No exported policy allows these actions, so the message names none.
fn explain<E: ProvideErrorMetadata + std::error::Error + 'static>(action: &str, error: &E) -> ObjectError {
    let why = match error.code() {
        Some(code) => crate::clean::marked(&format!("{code}: {}", error.message().unwrap_or("no message"))),
        None => causes(error),
    };
    ObjectError::Failed { key: String::new(), message: format!("{action}: {why}") }
}
