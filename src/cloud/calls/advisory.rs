//! Reads for the checks of a plan. Their failure never fails a command, so [`super::CALLS`] does not list them.

use super::{Call, Kind, LISTING, Service};

const fn read(service: Service, action: &'static str) -> Call {
    Call { service, action, kind: Kind::Read, grant: LISTING }
}

pub static GET_QUOTA: Call = read(Service::ServiceQuotas, "GetServiceQuota");
pub static DESCRIBE_INTERNET_BLOCK: Call = read(Service::Ec2, "DescribeVpcBlockPublicAccessOptions");
pub static GET_POLICY_VERSION: Call = read(Service::Iam, "GetPolicyVersion");
pub static GET_POLICY_STATUS: Call = read(Service::S3, "GetBucketPolicyStatus");
pub static GET_PUBLIC_ACCESS_BLOCK: Call = read(Service::S3, "GetBucketPublicAccessBlock");
