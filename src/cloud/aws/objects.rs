//! The store in a bucket: `s3://`.
//!
//! An object's version is its ETag, taken as opaque (with KMS it is no digest). Conditions are S3's `If-Match` and
//! `If-None-Match`, evaluated by the bucket. The SDK retries by itself, so a conflict may be with its own first attempt: the
//! store's own code reads back and compares. [`rules`] decides how each object is encrypted.

mod bucket;
mod date;
mod errors;
mod rules;
mod writes;

use std::future::Future;
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use async_trait::async_trait;
use aws_config::{Region, SdkConfig};
use aws_sdk_s3::Client;
use aws_sdk_s3::config::retry::RetryConfig;
use aws_sdk_s3::config::timeout::TimeoutConfig;
use aws_sdk_s3::error::SdkError;
use aws_sdk_s3::types::BucketVersioningStatus;
use jiff::Timestamp;

use self::date::DateSeen;
use crate::clean::marked;
use crate::store::{Condition, Object, ObjectError, Objects, StoreFacts, Version, check_key, folder_of};

/// How long one call may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Patience {
    /// The SDK's attempts; 1: no retry.
    pub attempts: u32,
    pub attempt: Duration,
    /// With all retries and their pauses.
    pub operation: Duration,
}

impl Default for Patience {
    /// A hung attempt is given up after 10 s, a call after 25 s.
    fn default() -> Self {
        Self { attempts: 3, attempt: Duration::from_secs(10), operation: Duration::from_secs(25) }
    }
}

/// Objects below a prefix of one bucket.
pub struct S3Objects {
    client: RwLock<Client>,
    /// The client's settings without credentials.
    anonymous: Option<aws_sdk_s3::config::Builder>,
    bucket: String,
    /// Empty, or with a slash at its end.
    prefix: String,
    kms_key: Option<String>,
    body: Duration,
    rules: Mutex<rules::Rules>,
    /// Amazon S3 honours conditions, so only other endpoints are probed.
    has_endpoint: bool,
}

/// A call's failure, or where the bucket really is.
enum Trouble {
    Elsewhere(String),
    Error(ObjectError),
}

/// Where the settings name an endpoint, buckets are addressed by path: emulators and most compatible stores have no name per bucket.
pub(super) fn settings(config: &SdkConfig) -> aws_sdk_s3::config::Builder {
    aws_sdk_s3::config::Builder::from(config).force_path_style(names_endpoint(config))
}

fn names_endpoint(config: &SdkConfig) -> bool {
    config.endpoint_url().is_some() || std::env::var_os("AWS_ENDPOINT_URL_S3").is_some()
}

impl S3Objects {
    /// `client` must have time-outs; see [`S3Objects::connect`]. `prefix` has no slash at either end and may be empty.
    pub fn new(client: Client, bucket: &str, prefix: &str, kms_key: Option<String>) -> Self {
        let prefix = if prefix.is_empty() { String::new() } else { format!("{prefix}/") };
        let body = Patience::default().operation;
        Self {
            client: RwLock::new(client),
            anonymous: None,
            bucket: bucket.into(),
            prefix,
            rules: Mutex::new(rules::Rules::new(kms_key.clone())),
            kms_key,
            body,
            has_endpoint: false,
        }
    }

    /// Makes the client from the settings of the whole process.
    pub fn connect(config: &SdkConfig, bucket: &str, prefix: &str, kms_key: Option<String>, patience: Patience) -> Self {
        let timeouts =
            TimeoutConfig::builder().operation_attempt_timeout(patience.attempt).operation_timeout(patience.operation).build();
        let retries = RetryConfig::standard().with_max_attempts(patience.attempts);
        let patient = |config: &SdkConfig| settings(config).retry_config(retries.clone()).timeout_config(timeouts.clone());
        let mut anonymous = config.to_builder();
        anonymous.set_credentials_provider(None);
        let store = Self::new(Client::from_conf(patient(config).build()), bucket, prefix, kms_key);
        Self {
            body: patience.operation,
            has_endpoint: names_endpoint(config),
            anonymous: Some(patient(&anonymous.build())),
            ..store
        }
    }

    fn client(&self) -> Client {
        self.client.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The present content, or that of a version.
    async fn fetch(&self, client: Client, key: &str, version: Option<&String>) -> Result<Option<Object>, Trouble> {
        let call = client.get_object().bucket(&self.bucket).key(self.name(key));
        let found = match call.set_version_id(version.cloned()).send().await {
            Ok(found) => found,
            Err(SdkError::ServiceError(answer)) if answer.err().is_no_such_key() => return Ok(None),
            Err(error) => {
                let action = if version.is_some() { "s3:GetObjectVersion" } else { "s3:GetObject and s3:ListBucket" };
                return Err(self.sort(&client, key, action, error));
            }
        };
        if version.is_none() {
            self.rules().note_read(key, &found);
        }
        let (tag, modified) = (found.e_tag().map(str::to_owned), found.last_modified().and_then(timestamp));
        let unanswered = |message: String| ObjectError::Ambiguous { key: key.to_owned(), message };
        // The SDK's own time-outs end with the headers.
        let body = tokio::time::timeout(self.body, found.body.collect())
            .await
            .map_err(|_| Trouble::Error(unanswered("the content did not arrive in time".into())))?
            .map_err(|error| Trouble::Error(unanswered(causes(&error))))?;
        match (tag, modified) {
            (Some(tag), Some(modified)) => Ok(Some(Object { bytes: body.into_bytes().into(), version: Version(tag), modified })),
            _ => Err(Trouble::Error(lacks(key, "ETag or Last-Modified"))),
        }
    }

    fn rules(&self) -> MutexGuard<'_, rules::Rules> {
        self.rules.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn name(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }

    /// Runs a call; once more in the bucket's own region where S3 says that it is another one than the settings name.
    async fn call<T, F>(&self, key: &str, run: impl Fn(Client) -> F + Send) -> Result<T, ObjectError>
    where
        F: Future<Output = Result<T, Trouble>> + Send,
    {
        let region = match run(self.client()).await {
            Ok(done) => return Ok(done),
            Err(Trouble::Error(error)) => return Err(error),
            Err(Trouble::Elsewhere(region)) => region,
        };
        let settings = self.client().config().to_builder().region(Region::new(region.clone())).build();
        *self.client.write().unwrap_or_else(PoisonError::into_inner) = Client::from_conf(settings);
        run(self.client()).await.map_err(|trouble| match trouble {
            Trouble::Error(error) => error,
            Trouble::Elsewhere(next) => ObjectError::Failed {
                key: key.to_owned(),
                message: marked(&format!("bucket {} is reported to be in {region}, and from there in {next}", self.bucket)),
            },
        })
    }
}

#[async_trait]
impl Objects for S3Objects {
    async fn get(&self, key: &str) -> Result<Option<Object>, ObjectError> {
        check_key(key)?;
        self.call(key, |client| self.fetch(client, key, None)).await
    }

    async fn history(&self, key: &str, limit: usize) -> Result<Vec<Object>, ObjectError> {
        check_key(key)?;
        let ids = &self
            .call(key, |client| async move {
                let call = client.list_object_versions().bucket(&self.bucket).prefix(self.name(key));
                let page = call.send().await.map_err(|error| self.sort(&client, key, "s3:ListBucketVersions", error))?;
                // The present one is the latest, unless that is the mark of a delete. Keys that only begin alike come behind.
                let replaced = page.versions().iter().filter(|version| version.key() == Some(&self.name(key)));
                let replaced = replaced.filter(|version| version.is_latest() != Some(true));
                let ids = replaced.filter_map(|version| version.version_id());
                Ok(ids.take(limit).map(str::to_owned).collect::<Vec<_>>())
            })
            .await?;
        let mut objects = Vec::new();
        for id in ids {
            objects.extend(self.call(key, |client| self.fetch(client, key, Some(id))).await?);
        }
        Ok(objects)
    }

    async fn keeps_history(&self) -> Option<bool> {
        let asked = self.call("", |client| async move {
            let answer = client.get_bucket_versioning().bucket(&self.bucket).send().await;
            let answer = answer.map_err(|error| self.sort(&client, "", "s3:GetBucketVersioning", error))?;
            Ok(answer.status() == Some(&BucketVersioningStatus::Enabled))
        });
        asked.await.ok()
    }

    async fn is_public(&self, key: &str) -> Result<bool, ObjectError> {
        self.read_anonymously(key).await
    }

    async fn exists(&self) -> Result<bool, ObjectError> {
        Ok(self.find_bucket().await? != bucket::Found::Missing)
    }

    async fn create(&self) -> Result<(), ObjectError> {
        self.create_bucket().await
    }

    async fn some(&self) -> Result<Vec<String>, ObjectError> {
        self.call("", |client| async move {
            let call = client.list_objects_v2().bucket(&self.bucket).prefix(&self.prefix);
            let page = call.send().await.map_err(|error| self.sort(&client, "", "s3:ListBucket", error))?;
            let names = page.contents().iter().filter_map(|object| object.key()?.strip_prefix(&self.prefix));
            Ok(names.filter(|name| !name.is_empty()).map(marked).collect())
        })
        .await
    }

    async fn put(&self, key: &str, bytes: Vec<u8>, condition: Condition) -> Result<Version, ObjectError> {
        check_key(key)?;
        self.call(key, |client| self.write(client, key, &bytes, &condition)).await
    }

    async fn probe_conditions(&self, cluster: &str) {
        self.probe(cluster).await;
    }

    fn describe(&self, cluster: &str) -> StoreFacts {
        self.rules().describe(cluster, &self.location())
    }

    async fn delete(&self, key: &str, condition: Condition) -> Result<(), ObjectError> {
        check_key(key)?;
        let condition = &condition;
        self.call(key, |client| async move {
            let call = client.delete_object().bucket(&self.bucket).key(self.name(key));
            let call = match condition {
                Condition::Is(version) => call.if_match(&version.0),
                Condition::Always | Condition::Absent => call,
            };
            call.send().await.map_err(|error| self.sort(&client, key, "s3:DeleteObject", error))?;
            Ok(())
        })
        .await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError> {
        let folder = &folder_of(prefix)?;
        self.call("", |client| async move {
            let mut keys = Vec::new();
            let mut pages = client.list_objects_v2().bucket(&self.bucket).prefix(self.name(folder)).into_paginator().send();
            while let Some(page) = pages.next().await {
                let page = page.map_err(|error| self.sort(&client, "", "s3:ListBucket", error))?;
                let names = page.contents().iter().filter_map(|object| object.key()?.strip_prefix(&self.prefix));
                // Other people's objects in the same bucket, and the "folders" that the console makes, are no keys.
                keys.extend(names.filter(|key| check_key(key).is_ok()).map(str::to_owned));
            }
            keys.sort();
            Ok(keys)
        })
        .await
    }

    /// The `Date` of an answer, whatever the answer is; to the second.
    async fn now(&self) -> Result<Timestamp, ObjectError> {
        self.call("", |client| async move {
            let date = DateSeen::default();
            let call = client.list_objects_v2().bucket(&self.bucket).prefix(&self.prefix).max_keys(1);
            let sent = call.customize().interceptor(date.clone()).send().await;
            let seen = date.0.lock().unwrap_or_else(PoisonError::into_inner).take();
            match (seen.and_then(|text| jiff::fmt::rfc2822::parse(&text).ok()), sent) {
                (Some(date), _) => Ok(date.timestamp()),
                (None, Ok(_)) => Err(Trouble::Error(lacks("", "Date"))),
                (None, Err(error)) => Err(self.sort(&client, "", "s3:ListBucket", error)),
            }
        })
        .await
    }

    fn has_former_key(&self, key: &str) -> bool {
        self.rules().has_former_key(key)
    }

    fn bucket(&self) -> Option<crate::cluster::Bucket> {
        Some(crate::cluster::Bucket { name: self.bucket.clone(), prefix: self.prefix.clone(), kms_key: self.kms_key.clone() })
    }

    fn location(&self) -> String {
        format!("s3://{}/{}", self.bucket, self.prefix).trim_end_matches('/').to_owned()
    }
}

fn timestamp(time: &aws_smithy_types::DateTime) -> Option<Timestamp> {
    Timestamp::new(time.secs(), i32::try_from(time.subsec_nanos()).ok()?).ok()
}

fn lacks(key: &str, header: &str) -> ObjectError {
    ObjectError::Failed {
        key: key.to_owned(),
        message: format!("the answer has no {header}: this S3 implementation is not supported"),
    }
}

fn sources<'a>(error: &'a (dyn std::error::Error + 'static)) -> impl Iterator<Item = &'a (dyn std::error::Error + 'static)> {
    std::iter::successors(Some(error), |error| error.source())
}

/// The error and what caused it, on one line; causes that only repeat are left out.
fn causes(error: &(dyn std::error::Error + 'static)) -> String {
    let mut texts: Vec<String> = Vec::new();
    for text in sources(error).map(|error| marked(&error.to_string())) {
        if !texts.iter().any(|known| known.contains(&text)) {
            texts.push(text);
        }
    }
    texts.join(": ")
}
