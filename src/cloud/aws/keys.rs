//! KMS keys, which kubewright only reads.

use aws_sdk_kms::Client;
use aws_sdk_kms::types::KeyManagerType;

use super::classify::neutral;
use super::pages::pages;
use super::send::{Repeat, send};
use super::{AwsCloud, Result, hollow};
use crate::cloud::calls;
use crate::cloud::optional::{if_allowed, if_there};
use crate::observed::KmsKey;

impl AwsCloud {
    pub(super) async fn get_default_ebs_key(&self) -> Result<Option<String>> {
        let request = || self.ec2.get_ebs_default_kms_key_id().send();
        let answer = send(&self.pace, &calls::GET_DEFAULT_EBS_KEY, Repeat::Harmless, request).await?;
        Ok(answer.kms_key_id().filter(|key| !key.ends_with("alias/aws/ebs")).map(neutral))
    }

    pub(super) async fn describe_key(&self, name: &str) -> Result<Option<KmsKey>> {
        let kms = Client::new(&self.sdk);
        let described = send(&self.pace, &calls::DESCRIBE_KEY, Repeat::Harmless, || kms.describe_key().key_id(name).send()).await;
        let Some(described) = if_there(described)? else { return Ok(None) };
        let key = described.key_metadata().ok_or_else(|| hollow(&calls::DESCRIBE_KEY, "key"))?;
        let arn = key.arn().unwrap_or(key.key_id());
        let policy = || kms.get_key_policy().key_id(arn).policy_name("default").send();
        let grants = |marker| kms.list_grants().key_id(arn).limit(100).set_marker(marker).send();
        let (policy, grants) = futures::try_join!(
            async { if_allowed(send(&self.pace, &calls::GET_KEY_POLICY, Repeat::Harmless, policy).await) },
            async { if_allowed(pages(&self.pace, &calls::LIST_GRANTS, grants, |page| page.next_marker()).await) },
        )?;
        let grant = |grant: &aws_sdk_kms::types::GrantListEntry| {
            let operations = grant.operations().iter().map(|operation| operation.as_str().to_owned());
            (grant.grantee_principal().unwrap_or_default().to_owned(), operations.collect())
        };
        Ok(Some(KmsKey {
            arn: arn.to_owned(),
            is_enabled: key.enabled(),
            is_aws_managed: key.key_manager() == Some(&KeyManagerType::Aws),
            policy: policy.and_then(|answer| serde_json::from_str(answer.policy()?).ok()),
            grants: grants.map(|pages| pages.iter().flat_map(|page| page.grants()).map(grant).collect()),
        }))
    }
}
