//! Objects that anybody can read: the documents of an issuer.

use aws_config::SdkConfig;
use aws_sdk_s3::Client;

use super::send::{Repeat, send, set};
use super::{AwsCloud, Result, hole, hollow};
use crate::change::{Changed, Ref};
use crate::cloud::codes::NOT_PUBLIC;
use crate::cloud::resolve::known;
use crate::cloud::{CloudError, ErrorClass, calls};

pub(super) fn client(config: &SdkConfig) -> Client {
    Client::from_conf(super::objects::settings(config).build())
}

impl AwsCloud {
    pub(super) async fn get_document(&self, bucket: &str, key: &str, is_private: bool) -> Result<Option<String>> {
        let mut config = self.sdk.to_builder();
        if !is_private {
            config.set_credentials_provider(None);
        }
        let request = client(&config.build()).get_object().bucket(bucket).key(key);
        match send(&self.pace, &calls::S3_GET_OBJECT, Repeat::Harmless, || request.clone().send()).await {
            Err(error) if error.class == ErrorClass::Denied || error.code == "NoSuchKey" => Ok(None),
            Err(error) => Err(error),
            Ok(answer) if answer.content_length().is_some_and(|length| length > 64 * 1024) => Ok(None),
            Ok(answer) => {
                let body = answer.body.collect().await.map_err(|_| hollow(&calls::S3_GET_OBJECT, "whole body"))?;
                Ok(Some(String::from_utf8_lossy(&body.to_vec()).into_owned()))
            }
        }
    }

    pub(super) async fn set_public(&self, bucket: &str, key: &str, text: Option<&Ref>, is_private: bool) -> Result<Changed> {
        let s3 = client(&self.sdk);
        let Some(text) = text.map(known).transpose().map_err(hole(&calls::S3_PUT_OBJECT))? else {
            let deleted: Result<Changed> = set!(self, &calls::S3_DELETE_OBJECT, s3.delete_object().bucket(bucket).key(key));
            return deleted.or_else(|error| if error.is_missing_bucket() { Ok(Changed::default()) } else { Err(error) });
        };
        let put = || {
            s3.put_object().bucket(bucket).key(key).content_type("application/json").body(text.as_bytes().to_vec().into()).send()
        };
        // The object is written by then, so this is no refusal.
        let unconfirmed = |error| CloudError { class: ErrorClass::Ambiguous, ..error };
        let (code, why) = match send(&self.pace, &calls::S3_PUT_OBJECT, Repeat::Harmless, put).await {
            Ok(_) if is_private || self.get_document(bucket, key, false).await.map_err(unconfirmed)?.is_some() => {
                return Ok(Changed::default());
            }
            Ok(_) => (NOT_PUBLIC.into(), format!("s3://{bucket}/{key} is written but not public, so STS cannot read it")),
            Err(error) if error.is_missing_bucket() => {
                (error.code, format!("there is no bucket {bucket} in the cluster's region"))
            }
            Err(error) => return Err(error),
        };
        let message =
            format!("{why}; docs/pod-roles.md has the commands that prepare the bucket, and iam.issuer_url for a private one");
        Err(CloudError { class: ErrorClass::Fatal, action: calls::S3_PUT_OBJECT.name(), code, message, request_id: None })
    }
}
