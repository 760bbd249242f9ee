//! What a denied call lacks: a policy, or the permissions boundary.

use crate::cloud::CloudError;
use crate::cloud::calls::{CALLS, Grant, Part, Service};
use crate::diagnostic::Diagnostic;
use crate::suggestion::Suggest;

/// AWS owns the service control policies of such an account, so no administrator can help.
const PROJECTS: &str = "an account that AWS calls a project has one region: us-east-2, eu-north-1 or ap-southeast-2; \
                        it needs its advanced features activated for other regions, Spot Instances and OIDC providers";

/// Whether AWS's message names a denial that no Allow in the caller's policies can lift.
pub fn overrides_allow(message: &str) -> bool {
    message.contains("service control policy") || message.contains("explicit deny")
}

/// Adds the policy that allows the call, and what to do.
pub fn explain(diagnostic: Diagnostic, error: &CloudError) -> Diagnostic {
    let diagnostic = match error.action.as_str() {
        "iam:CreateRole" | "iam:CreateInstanceProfile" => diagnostic.row("path", "if roles must have a path, set iam.role_path"),
        _ => diagnostic,
    };
    if overrides_allow(&error.message) {
        let next = format!("no further policy overrides that; ask the account's administrator to permit {}", error.action);
        let is_of_organization = error.message.contains("service control policy");
        let diagnostic = match error.message.contains("Encoded authorization failure message") {
            true => diagnostic.row("details", "aws sts decode-authorization-message --encoded-message MESSAGE"),
            false => diagnostic,
        };
        let tags = "if that policy demands tags, set `tags` in the spec";
        return if is_of_organization { diagnostic.row("hint", tags).row("note", PROJECTS) } else { diagnostic }.next(next);
    }
    // One call can need several actions, such as iam:PassRole for a launch. AWS names the one that is missing.
    let named = error.message.split_once("not authorized to perform: ").and_then(|(_, rest)| rest.split([' ', '.']).next());
    let action = named.filter(|action| action.contains(':')).unwrap_or(&error.action);
    let find = |name: &str| CALLS.iter().find(|call| call.name() == name);
    let call = find(action).or_else(|| find(&error.action));
    let policy = match call.map(|call| (call.service, call.grant)) {
        _ if action == "iam:PassRole" => "roles",
        // The state store has errors of its own.
        Some((Service::S3, _)) => "issuer",
        Some((_, Grant::Apart(part))) => policy_of(part),
        _ => "cluster",
    };
    let file = if policy == "cluster" { String::new() } else { format!("-{policy}") };
    let mut diagnostic = diagnostic.row("policy", format!("`{policy}` of export iam-policy, or clusters/iam-policy{file}.json"));
    if call.is_some_and(|call| call.grant == Grant::Apart(Part::Bounded)) {
        let rule = "that policy allows this only if iam.permissions_boundary of the spec is the boundary that it names, \
                    such as the ARN of kubewright-NAME-boundary";
        diagnostic = diagnostic.row("needs", rule);
    }
    diagnostic.next(format!(
        "allow {action} in the IAM policy of these credentials, then run the same command again; \
         this prints all policies that are needed:  {}",
        Suggest::ExportIamPolicy.of_this_spec()
    ))
}

fn policy_of(part: Part) -> &'static str {
    match part {
        Part::MakeIpv6 | Part::Ipv6 => "ipv6",
        Part::ReadRoles | Part::Roles | Part::Bounded | Part::Machines => "roles",
        Part::ReadLeftovers | Part::Balancers | Part::Volumes => "leftovers",
        Part::ReadApi | Part::MakeApi | Part::Api => "api",
        Part::Provider => "issuer",
        Part::EtcdVolumes => "etcd",
        Part::Images | Part::ReadScaling | Part::MakeScaling | Part::Scaling => "scaling",
    }
}
