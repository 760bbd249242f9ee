//! What a person can do about refusals of AWS of which the class of the code says too little.

use crate::cloud::CloudError;
use crate::cloud::codes::{ISSUER_UNREACHABLE, WANTS_MFA};

/// Code, words that the message must have (case ignored), what to do.
const REMEDIES: &[(&str, &str, &str)] = &[
    (
        "VcpuLimitExceeded",
        "",
        "request more vCPUs in Service Quotas (L-1216C47A for the standard families), or use smaller or fewer machines; \
            then run the same command again",
    ),
    (
        "InvalidParameterCombination",
        "free tier",
        "the account is on AWS's free plan: upgrade its plan in the Billing console, or set machine_type in the spec to \
            c7i-flex.large or m7i-flex.large, and apply that spec",
    ),
    ("InsufficientFreeAddressesInSubnet", "", "give the instance group more zones, or fewer machines"),
    (
        "InsufficientInstanceCapacity",
        "spot",
        "try again later, or give the group another machine type or zone, or `spot = false`",
    ),
    (
        "AuthFailure.ServiceLinkedRoleCreationNotPermitted",
        "spot",
        "have an administrator run `aws iam create-service-linked-role --aws-service-name spot.amazonaws.com`, then run the same command again",
    ),
    ("PendingVerification", "", "AWS is still verifying the account: run the same command again later"),
    (
        "OptInRequired",
        "",
        "sign the account up for what AWS names (for an image: accept its terms in AWS Marketplace), then run the same command again",
    ),
    (
        WANTS_MFA,
        "",
        "log in by `eval \"$(aws configure export-credentials --format env)\"`, which asks for the code, then run the same command again",
    ),
    (
        ISSUER_UNREACHABLE,
        "",
        "that URL must serve .well-known/openid-configuration from the whole prefix of iam.issuer to the internet; \
            check it with curl, and correct the CDN or iam.issuer_url",
    ),
    (
        "RulesPerSecurityGroupLimitExceeded",
        "",
        "request a quota increase in Service Quotas, or shorten the access lists; a prefix list counts as many rules as its maximum of entries",
    ),
    ("InvalidPrefixListID.NotFound", "", "correct the id in the spec; the prefix list must be in the cluster's region"),
    ("Blocked", "", "AWS has blocked the account: contact AWS Support"),
];

pub(super) fn of(error: &CloudError) -> Option<&'static str> {
    let message = error.message.to_lowercase();
    let fits = |(code, words, _): &&(&str, &str, &str)| *code == error.code && message.contains(words);
    REMEDIES.iter().find(fits).map(|(.., remedy)| *remedy)
}
