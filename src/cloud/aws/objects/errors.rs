//! What an error of S3 means for the store, and what its user can do about it.

use aws_credential_types::provider::error::CredentialsError;
use aws_sdk_s3::Client;
use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;

use super::{S3Objects, Trouble, causes, sources};
use crate::clean::marked;
use crate::cloud::aws::publishers::partition;
use crate::cloud::aws::trust;
use crate::store::ObjectError;

const POLICY: &str = "`export iam-policy` with this --state prints a policy that allows it";
const KEY_POLICY: &str = "with that key in KUBEWRIGHT_KMS_KEY, or in KUBEWRIGHT_TARGET_KMS_KEY for the target of --also-state, \
    `export iam-policy` prints a policy that allows it";
const OVERRULED: &str = "no further IAM policy overrides that; ask the owner of the bucket or account to permit it";

impl S3Objects {
    /// Sorts an error by what a caller may do about it. `action` is the IAM action that the call needs.
    pub(super) fn sort<E>(&self, client: &Client, key: &str, action: &str, error: SdkError<E, HttpResponse>) -> Trouble
    where
        E: ProvideErrorMetadata + std::error::Error + Send + Sync + 'static,
    {
        let chain = || causes(&error);
        let is_write = action.starts_with("s3:Put") || action.starts_with("s3:Delete");
        let doubt = if is_write { "; the write may have happened" } else { "" };
        let key = key.to_owned();
        let (answer, meta) = match &error {
            SdkError::ServiceError(answer) => (answer.raw(), answer.err().meta()),
            SdkError::ConstructionFailure(_) => {
                return Trouble::Error(ObjectError::Failed { key, message: chain() });
            }
            _ if lacks_credentials(&error) => {
                let message = format!("no usable AWS credentials ({})", chain());
                return Trouble::Error(ObjectError::Denied { key, message });
            }
            _ if trust::is_untrusted(&chain()) => {
                return Trouble::Error(ObjectError::Failed { key, message: format!("{}; {}", chain(), trust::ADVICE) });
            }
            _ => return Trouble::Error(ObjectError::Ambiguous { key, message: chain() + doubt }),
        };
        let status = answer.status().as_u16();
        let code = marked(meta.code().unwrap_or("no code"));
        let text = marked(meta.message().unwrap_or("no message"));
        if let (301 | 307 | 400, Some(region)) = (status, answer.headers().get("x-amz-bucket-region"))
            && client.config().region().is_none_or(|ours| ours.as_ref() != region)
        {
            return Trouble::Elsewhere(region.to_owned());
        }
        let bucket = &self.bucket;
        Trouble::Error(match (status, code.as_str()) {
            (_, "NoSuchBucket") => ObjectError::Failed { key, message: crate::store::describe_missing_bucket(bucket) },
            // A condition on an object that is gone is answered with 404.
            (409 | 412, _) | (404, "NoSuchKey") => ObjectError::Conflict { key },
            (_, "InvalidObjectState") => ObjectError::Failed {
                key,
                message: format!("a lifecycle rule has archived it; restore it in S3 first ({code}: {text})"),
            },
            (501, _) => {
                ObjectError::Failed { key, message: format!("the store does not support {action} as required: {code}: {text}") }
            }
            (500.., _) | (_, "RequestTimeout") => {
                ObjectError::Ambiguous { key, message: format!("{status} {code}: {text}{doubt}") }
            }
            (403, "InvalidAccessKeyId" | "SignatureDoesNotMatch" | "RequestTimeTooSkewed" | "ExpiredToken" | "InvalidToken") => {
                ObjectError::Denied { key, message: format!("{code}: {text}") }
            }
            (403, _) | (_, "AccessDenied") => {
                let path = if key.is_empty() { String::new() } else { format!("/{}", self.name(&key)) };
                let partition = partition(client.config().region().map_or("", |region| region.as_ref()));
                let advice = if crate::cloud::permissions::denial::overrides_allow(&text) {
                    OVERRULED
                } else if text.contains("kms:") {
                    KEY_POLICY
                } else {
                    POLICY
                };
                let message = format!("it needs {action} on arn:{partition}:s3:::{bucket}{path} ({code}: {text}); {advice}");
                ObjectError::Denied { key, message }
            }
            _ => ObjectError::Failed { key, message: format!("{action}: {status} {code}: {text}") },
        })
    }
}

fn lacks_credentials(error: &(dyn std::error::Error + 'static)) -> bool {
    sources(error).any(|error| error.is::<CredentialsError>())
}
