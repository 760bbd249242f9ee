//! Quotas, both kinds of Block Public Access, and the text of a permissions boundary.

use std::collections::BTreeSet;

use aws_sdk_ec2::types::InternetGatewayBlockMode;

use super::send::{Repeat, send};
use super::{AwsCloud, Result, hollow};
use crate::cloud::Scope;
use crate::cloud::calls::{GET_POLICY, advisory};
use crate::cloud::optional::if_there;
use crate::observed::limits::{InternetBlock, Quota, QuotaUse};

impl AwsCloud {
    pub(super) async fn read_quota(&self, quota: Quota) -> Result<QuotaUse> {
        let ((service, code, _), call) = (quota.describe(), &advisory::GET_QUOTA);
        let request = aws_sdk_servicequotas::Client::new(&self.sdk).get_service_quota().service_code(service).quota_code(code);
        let answer = send(&self.pace, call, Repeat::Harmless, || request.clone().send()).await?;
        let limit = answer.quota().and_then(|quota| quota.value()).ok_or_else(|| hollow(call, "value"))? as u64;
        let used = match quota {
            Quota::Vpcs => self.list_vpcs(&Scope::Region).await?.len() as u64,
            Quota::ElasticIps => self.list_addresses(&Scope::Region).await?.len() as u64,
            Quota::Vcpus { .. } => {
                let instances = self.list_instances(&Scope::Region).await?;
                let names = Vec::from_iter(BTreeSet::from_iter(instances.iter().map(|one| one.machine_type.clone())));
                quota.count_vcpus(instances.iter(), &self.list_machine_types(&names).await?)
            }
        };
        Ok(QuotaUse { limit, used })
    }

    pub(super) async fn read_internet_block(&self) -> Result<InternetBlock> {
        let call = &advisory::DESCRIBE_INTERNET_BLOCK;
        let answer =
            send(&self.pace, call, Repeat::Harmless, || self.ec2.describe_vpc_block_public_access_options().send()).await?;
        match answer.vpc_block_public_access_options().and_then(|options| options.internet_gateway_block_mode()) {
            Some(InternetGatewayBlockMode::Off) => Ok(InternetBlock::Off),
            Some(InternetGatewayBlockMode::BlockIngress) => Ok(InternetBlock::Ingress),
            Some(InternetGatewayBlockMode::BlockBidirectional) => Ok(InternetBlock::Bidirectional),
            _ => Err(hollow(call, "known mode")),
        }
    }

    pub(super) async fn read_bucket_access(&self, bucket: &str) -> Result<bool> {
        let (s3, call) = (super::public::client(&self.sdk), &advisory::GET_POLICY_STATUS);
        let is_public =
            match send(&self.pace, call, Repeat::Harmless, || s3.get_bucket_policy_status().bucket(bucket).send()).await {
                Err(error) if error.code == "NoSuchBucketPolicy" => return Ok(false),
                answer => answer?.policy_status().and_then(|status| status.is_public()).ok_or_else(|| hollow(call, "status"))?,
            };
        let read_block = || s3.get_public_access_block().bucket(bucket).send();
        let is_restricted = match send(&self.pace, &advisory::GET_PUBLIC_ACCESS_BLOCK, Repeat::Harmless, read_block).await {
            Err(error) if error.code == "NoSuchPublicAccessBlockConfiguration" => false,
            answer => answer?.public_access_block_configuration().and_then(|block| block.restrict_public_buckets()) == Some(true),
        };
        Ok(is_public && !is_restricted)
    }

    pub(super) async fn read_policy(&self, arn: &str) -> Result<Option<String>> {
        let (iam, call) = (aws_sdk_iam::Client::new(&self.sdk), &advisory::GET_POLICY_VERSION);
        let found = send(&self.pace, &GET_POLICY, Repeat::Harmless, || iam.get_policy().policy_arn(arn).send()).await;
        let Some(found) = if_there(found)? else { return Ok(None) };
        let request =
            iam.get_policy_version().policy_arn(arn).set_version_id(found.policy.and_then(|one| one.default_version_id));
        let answer = send(&self.pace, call, Repeat::Harmless, || request.clone().send()).await?;
        let text = answer.policy_version().and_then(|version| version.document()).ok_or_else(|| hollow(call, "document"))?;
        Ok(Some(percent_encoding::percent_decode_str(text).decode_utf8_lossy().into_owned()))
    }
}
