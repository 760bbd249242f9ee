//! AWS error codes and what they mean for a run: the one table, used by [`super::aws`] and [`super::fake`] alike.
//!
//! Sources: EC2 developer guide "Error codes for the Amazon EC2 API" (every code of it is in `codes/published.rs`), Route 53 API reference
//! "Common errors" and the errors of each action, Service Quotas console for the quota codes (VPC, EC2, EBS).

use super::ErrorClass;

#[cfg(test)]
mod published;

/// Codes that mean one thing whatever the message says, and that their form ([`FAMILIES`]) does not tell.
pub const CODES: &[(&str, ErrorClass)] = &[
    // Passing trouble, with no effect.
    ("ConcurrentModification", ErrorClass::Retryable),
    ("ConcurrentTagAccess", ErrorClass::Retryable),
    ("InvalidState", ErrorClass::Retryable),
    ("PriorRequestNotComplete", ErrorClass::Retryable),
    ("ResourceContention", ErrorClass::Retryable),
    ("ScalingActivityInProgress", ErrorClass::Retryable),
    // Too fast.
    ("BandwidthLimitExceeded", ErrorClass::Throttled),
    ("EC2ThrottledException", ErrorClass::Throttled),
    ("RequestLimitExceeded", ErrorClass::Throttled),
    ("RequestThrottled", ErrorClass::Throttled),
    ("RequestThrottledException", ErrorClass::Throttled),
    ("SlowDown", ErrorClass::Throttled),
    ("ThrottledException", ErrorClass::Throttled),
    ("Throttling", ErrorClass::Throttled),
    ("ThrottlingException", ErrorClass::Throttled),
    ("TooManyRequestsException", ErrorClass::Throttled),
    // The service failed in the middle, or says so: AWS says "try again", not "nothing happened".
    ("InternalError", ErrorClass::Ambiguous),
    ("InternalFailure", ErrorClass::Ambiguous),
    ("InternalServerError", ErrorClass::Ambiguous),
    ("RequestTimeout", ErrorClass::Ambiguous),
    ("RetryableError", ErrorClass::Ambiguous),
    ("ServerInternal", ErrorClass::Ambiguous),
    ("ServiceUnavailable", ErrorClass::Ambiguous),
    ("ServiceUnavailableException", ErrorClass::Ambiguous),
    ("Unavailable", ErrorClass::Ambiguous),
    // Not there.
    ("Gateway.NotAttached", ErrorClass::NotFound),
    ("InvalidAMIID.Unavailable", ErrorClass::NotFound),
    // Route 53 learns of a new VPC after EC2.
    ("InvalidVPCId", ErrorClass::NotFound),
    // So do load balancers. A target is invalid, too, where it is not registered.
    ("InvalidSecurityGroup", ErrorClass::NotFound),
    ("InvalidTarget", ErrorClass::NotFound),
    ("NoSuchChange", ErrorClass::NotFound),
    ("NoSuchEntity", ErrorClass::NotFound),
    ("NoSuchHostedZone", ErrorClass::NotFound),
    ("NotFoundException", ErrorClass::NotFound),
    // There already.
    ("ConflictingDomainExists", ErrorClass::Exists),
    ("DuplicateListener", ErrorClass::Exists),
    ("DuplicateLoadBalancerName", ErrorClass::Exists),
    ("DuplicateTargetGroupName", ErrorClass::Exists),
    ("InvalidSubnet.Conflict", ErrorClass::Exists),
    ("Resource.AlreadyAssociated", ErrorClass::Exists),
    // Still needed by something.
    ("DeleteConflict", ErrorClass::InUse),
    ("DependencyViolation", ErrorClass::InUse),
    // Client tokens.
    ("IdempotentInstanceTerminated", ErrorClass::TokenSpent),
    ("IdempotentParameterMismatch", ErrorClass::TokenSpent),
    // Not allowed.
    ("AccessDenied", ErrorClass::Denied),
    ("AccessDeniedException", ErrorClass::Denied),
    ("NotAuthorized", ErrorClass::Denied),
    ("NotAuthorizedException", ErrorClass::Denied),
    ("UnauthorizedOperation", ErrorClass::Denied),
    // Who are you?
    ("AuthFailure", ErrorClass::Credentials),
    ("ExpiredToken", ErrorClass::Credentials),
    ("ExpiredTokenException", ErrorClass::Credentials),
    ("IncompleteSignature", ErrorClass::Credentials),
    ("InvalidAccessKeyId", ErrorClass::Credentials),
    ("InvalidClientTokenId", ErrorClass::Credentials),
    ("InvalidSecurity.RequestHasExpired", ErrorClass::Credentials),
    ("InvalidSignatureException", ErrorClass::Credentials),
    ("MissingAuthenticationToken", ErrorClass::Credentials),
    ("RequestExpired", ErrorClass::Credentials),
    ("RequestTimeTooSkewed", ErrorClass::Credentials),
    ("SignatureDoesNotMatch", ErrorClass::Credentials),
    ("TokenRefreshRequired", ErrorClass::Credentials),
    ("UnrecognizedClientException", ErrorClass::Credentials),
    // VPCs of a private hosted zone.
    ("LimitsExceeded", ErrorClass::Quota),
    // It gets less patience than other passing trouble.
    (ISSUER_UNREACHABLE, ErrorClass::Fatal),
    // Reads like a quota.
    ("FilterLimitExceeded", ErrorClass::Fatal),
];

/// Nobody may, in this account: what there is to do about it.
pub const ACCOUNT: &[(&str, &str)] = &[
    ("AccountDisabled", "contact AWS Support why"),
    ("Blocked", "contact AWS Support why"),
    ("OptInRequired", "sign up for EC2 in the AWS console, or wait until the new account is verified"),
    ("PendingVerification", "wait for the email that confirms the account's verification; that takes up to four hours"),
];

/// No code of AWS's: a role wants MFA, and nobody can be asked for its code.
pub const WANTS_MFA: &str = "MFA";

/// IAM could not read the discovery document of a new OIDC provider's issuer.
pub const ISSUER_UNREACHABLE: &str = "OpenIdIdpCommunicationError";

/// No code of AWS's: a document of an issuer was written, and cannot be read without credentials.
pub const NOT_PUBLIC: &str = "issuer";

/// Codes for a clock that is off; `RequestExpired` also for credentials that have expired.
pub const CLOCK: &[&str] = &["InvalidSecurity.RequestHasExpired", "RequestExpired", "RequestTimeTooSkewed"];

/// Where the code is in no table: beginning and end of it, the first that fits.
const FAMILIES: &[(&str, &str, ErrorClass)] = &[
    ("", "NotFound", ErrorClass::NotFound),
    ("", "InUse", ErrorClass::InUse),
    ("", ".Duplicate", ErrorClass::Exists),
    ("", "AlreadyExists", ErrorClass::Exists),
    ("", "LimitExceeded", ErrorClass::Quota),
    ("", "CountExceeded", ErrorClass::Quota),
    ("Insufficient", "", ErrorClass::Capacity),
    ("Incorrect", "State", ErrorClass::Retryable),
    ("Invalid", "", ErrorClass::Fatal),
    ("Missing", "", ErrorClass::Fatal),
    ("Malformed", "", ErrorClass::Fatal),
    ("Unknown", "", ErrorClass::Fatal),
];

/// Quota errors, with the quota's name in the Service Quotas console.
pub const QUOTAS: &[(&str, &str)] = &[
    ("AddressLimitExceeded", "EC2-VPC Elastic IPs (L-0263D0A3)"),
    ("InstanceLimitExceeded", "Running On-Demand instances (L-1216C47A for the standard families)"),
    ("InternetGatewayLimitExceeded", "Internet gateways per Region (L-A4707A72)"),
    ("KeyPairLimitExceeded", "Key pairs per Region"),
    ("MaxIOPSLimitExceeded", "IOPS of the volume type"),
    ("MaxSpotInstanceCountExceeded", "Spot instance requests (L-34B43A08 for the standard families)"),
    ("NatGatewayLimitExceeded", "NAT gateways per Availability Zone (L-FE5A380F)"),
    ("NetworkInterfaceLimitExceeded", "Network interfaces per Region (L-DF5E4CA3)"),
    ("ResourceCountLimitExceeded", "Routes per route table (L-93826ACB)"),
    ("RouteLimitExceeded", "Routes per route table (L-93826ACB)"),
    ("RouteTableLimitExceeded", "Route tables per VPC (L-589F43AA)"),
    ("RulesPerSecurityGroupLimitExceeded", "Inbound or outbound rules per security group (L-0EA8095F)"),
    ("SecurityGroupLimitExceeded", "VPC security groups per Region (L-E79EC296)"),
    ("SecurityGroupsPerInstanceLimitExceeded", "Security groups per network interface (L-2AFB9258)"),
    ("SecurityGroupsPerInterfaceLimitExceeded", "Security groups per network interface (L-2AFB9258)"),
    ("SubnetLimitExceeded", "Subnets per VPC (L-407747CB)"),
    ("TagLimitExceeded", "50 tags per resource (fixed)"),
    ("TooManyLoadBalancers", "Network Load Balancers per Region (L-69A177A2)"),
    ("TooManyTargetGroups", "Target Groups per Region (L-B22855CB)"),
    ("VcpuLimitExceeded", "Running On-Demand instances, in vCPUs (L-1216C47A for the standard families)"),
    ("VolumeLimitExceeded", "Storage of the volume type, in TiB (L-7A658B76 for gp3)"),
    ("VpcLimitExceeded", "VPCs per Region (L-F678F1CE)"),
];

/// The quota that a code is about; `None` where it is not a quota error.
pub fn quota(code: &str) -> Option<&'static str> {
    let named = QUOTAS.iter().find(|(known, _)| *known == code).map(|(_, name)| *name);
    named.or_else(|| (class(code, "") == Some(ErrorClass::Quota)).then_some("a quota of this resource"))
}

/// The class of a code, with the message where the code alone is not enough; `None` for a code that is not known.
pub fn class(code: &str, message: &str) -> Option<ErrorClass> {
    if let Some((_, class)) = CODES.iter().find(|(known, _)| *known == code) {
        return Some(*class);
    }
    if QUOTAS.iter().any(|(known, _)| *known == code) {
        return Some(ErrorClass::Quota);
    }
    if ACCOUNT.iter().any(|(known, _)| *known == code) {
        return Some(ErrorClass::Fatal);
    }
    match code {
        // One code of Route 53 for everything that is wrong with a batch; only its text tells which.
        "InvalidChangeBatch" if message.contains("already exists") => return Some(ErrorClass::Exists),
        "InvalidChangeBatch" if message.contains("not found") || message.contains("do not match") => {
            return Some(ErrorClass::NotFound);
        }
        // A new subnet's IPv6 range is still being associated.
        "InvalidParameterValue" if message.contains("Cannot set assign-ipv6-address-on-creation") => {
            return Some(ErrorClass::NotFound);
        }
        // Load balancers learn of a new VPC, and of its internet gateway, after EC2.
        "InvalidSubnet" if message.contains("has no internet gateway") => return Some(ErrorClass::NotFound),
        "ValidationError" if message.contains("VPC ID") && message.contains("is not found") => return Some(ErrorClass::NotFound),
        // One code of Auto Scaling for all that is wrong with a request. It learns of new objects after EC2 and IAM.
        "ValidationError" if UNKNOWN_TO_SCALING.iter().chain(&PROFILE_UNKNOWN).any(|text| message.contains(text)) => {
            return Some(ErrorClass::NotFound);
        }
        // The template's id or name may stand between these.
        "ValidationError" if message.contains("launch template, with") && message.contains("does not exist") => {
            return Some(ErrorClass::NotFound);
        }
        "InvalidLaunchTemplateName.AlreadyExistsException" => return Some(ErrorClass::Exists),
        // A profile has its role already; an instance has its profile.
        "LimitExceeded" if message.contains("InstanceSessionsPerInstanceProfile") => return Some(ErrorClass::Exists),
        "IncorrectState" if message.contains("existing association") => return Some(ErrorClass::Exists),
        // EC2 learns of a new profile, and then of its role, some seconds after IAM (EC2 user guide, "IAM roles for Amazon EC2").
        "InvalidParameterValue" if PROFILE_UNKNOWN.iter().any(|text| message.contains(text)) => {
            return Some(ErrorClass::NotFound);
        }
        _ => {}
    }
    FAMILIES.iter().find(|(begins, ends, _)| code.starts_with(begins) && code.ends_with(ends)).map(|(.., class)| *class)
}

const UNKNOWN_TO_SCALING: [&str; 5] = [
    "AutoScalingGroup name not found",
    "is not part of Auto Scaling group",
    "is not in InService",
    "launch template does not exist",
    "The subnet ID",
];
const PROFILE_UNKNOWN: [&str; 2] = ["Invalid IAM Instance Profile", "has no associated IAM Roles"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_code_has_one_line_and_each_line_is_what_a_caller_gets() {
        let mut seen = std::collections::BTreeSet::new();
        assert!(CLOCK.iter().all(|code| class(code, "") == Some(ErrorClass::Credentials)));
        for (code, expected) in CODES {
            assert!(seen.insert(*code), "{code} twice");
            assert_eq!(class(code, ""), Some(*expected), "{code}");
        }
        for (code, name) in QUOTAS {
            assert!(seen.insert(*code), "{code} twice");
            assert_eq!(class(code, ""), Some(ErrorClass::Quota), "{code}");
            assert_eq!(quota(code), Some(*name));
        }
    }

    #[test]
    fn families_of_codes_are_told_apart_by_their_form() {
        for (code, message, expected) in [
            ("InvalidInstanceID.NotFound", "", Some(ErrorClass::NotFound)),
            ("InvalidGroup.NotFound", "", Some(ErrorClass::NotFound)),
            ("InvalidIPAddress.InUse", "", Some(ErrorClass::InUse)),
            ("InvalidInstanceID.Malformed", "", Some(ErrorClass::Fatal)),
            ("InvalidParameterValue", "", Some(ErrorClass::Fatal)),
            (
                "InvalidParameterValue",
                "Value (nodes) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name",
                Some(ErrorClass::NotFound),
            ),
            ("InvalidParameterValue", "IAM Instance Profile \"nodes\" has no associated IAM Roles", Some(ErrorClass::NotFound)),
            ("InvalidChangeBatch", "Tried to create resource record set [...] but it already exists", Some(ErrorClass::Exists)),
            ("InvalidChangeBatch", "Tried to delete resource record set [...] but it was not found", Some(ErrorClass::NotFound)),
            ("InvalidChangeBatch", "but the values provided do not match the current values", Some(ErrorClass::NotFound)),
            ("InvalidChangeBatch", "FATAL problem: DomainLabelTooLong", Some(ErrorClass::Fatal)),
            ("InvalidSubnet", "VPC vpc-1 has no internet gateway", Some(ErrorClass::NotFound)),
            ("ValidationError", "The VPC ID 'vpc-1' is not found", Some(ErrorClass::NotFound)),
            ("ValidationError", "The specified launch template does not exist", Some(ErrorClass::NotFound)),
            (
                "ValidationError",
                "The specified launch template, with template ID lt-1, does not exist.",
                Some(ErrorClass::NotFound),
            ),
            ("ValidationError", "You must use a valid fully-formed launch template. The key pair 'k' does not exist", None),
            ("NeverHeardOfIt", "", None),
        ] {
            assert_eq!(class(code, message), expected, "{code} {message}");
        }
    }
}
