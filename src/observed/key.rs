//! A KMS key of volumes, and whether EC2 Auto Scaling may use it.
//!
//! The service-linked role has no permissions on KMS, so only the key's policy or a grant can allow it (EC2 Auto Scaling user guide,
//! "Required AWS KMS key policy for use with encrypted volumes").

use serde_json::Value;

pub const SERVICE_ROLE: &str = "role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling";
/// No launch works without these.
const NEEDED: [&str; 2] = ["CreateGrant", "GenerateDataKeyWithoutPlaintext"];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KmsKey {
    pub arn: String,
    pub is_enabled: bool,
    pub is_aws_managed: bool,
    /// `None`: the credentials may not read it.
    pub policy: Option<Value>,
    /// Each grantee with its operations; `None`: the credentials may not list them.
    pub grants: Option<Vec<(String, Vec<String>)>>,
}

/// Whether a role can launch instances whose volumes have a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyAccess {
    Allowed,
    /// The key does not exist.
    Missing,
    /// With the key's ARN.
    Disabled(String),
    /// With the ARNs of the key and of the role.
    Denied(String, String),
    Unknown,
}

impl KmsKey {
    pub fn access_of(&self, role: &str) -> KeyAccess {
        let account = |arn: &str| arn.split(':').nth(4).map(str::to_owned);
        // Across accounts the role needs a grant, whatever the policy says.
        let by_policy = |operation| match account(&self.arn) == account(role) {
            true => allows(self.policy.as_ref()?, role, operation),
            false => Some(false),
        };
        let by_grant = |operation: &str| {
            let grants = self.grants.as_ref()?;
            Some(grants.iter().any(|(to, operations)| to == role && operations.iter().any(|one| one == operation)))
        };
        let answers = NEEDED.map(|operation| [by_policy(operation), by_grant(operation)]);
        if !self.is_enabled {
            KeyAccess::Disabled(self.arn.clone())
        } else if self.is_aws_managed || answers.iter().all(|ways| ways.contains(&Some(true))) {
            KeyAccess::Allowed
        } else if answers.contains(&[Some(false); 2]) {
            KeyAccess::Denied(self.arn.clone(), role.to_owned())
        } else {
            KeyAccess::Unknown
        }
    }
}

/// `None`: that depends on conditions of a statement for everybody, or on a negation. Statements that deny are not read.
fn allows(policy: &Value, role: &str, operation: &str) -> Option<bool> {
    let action = format!("kms:{operation}").to_lowercase();
    let covers = |pattern: &str| match pattern.to_lowercase().split_once(['*', '?']) {
        Some((beginning, _)) => action.starts_with(beginning),
        None => pattern.eq_ignore_ascii_case(&action),
    };
    let mut answer = Some(false);
    for statement in each(policy.get("Statement")).filter(|one| one.get("Effect").is_some_and(|effect| effect == "Allow")) {
        let principal = statement.get("Principal").map(|principal| principal.get("AWS").unwrap_or(principal));
        let names = |name: &str| each(principal).any(|one| one == name);
        let has_action = each(statement.get("Action")).filter_map(Value::as_str).any(covers);
        if has_action && (names(role) || names("*") && statement.get("Condition").is_none()) {
            return Some(true);
        }
        if has_action && names("*") || ["NotAction", "NotPrincipal"].iter().any(|key| statement.get(key).is_some()) {
            answer = None;
        }
    }
    answer
}

/// A policy has one value or a list in most places.
fn each(value: Option<&Value>) -> impl Iterator<Item = &Value> {
    value.into_iter().flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_key_is_denied_only_if_policy_and_grants_are_known_to_lack_the_role() {
        let role = format!("arn:aws:iam::111111111111:{SERVICE_ROLE}");
        let allow = |to: Value, actions: Value| json!({"Effect": "Allow", "Principal": to, "Action": actions});
        let root = allow(json!({"AWS": "arn:aws:iam::111111111111:root"}), json!("kms:*"));
        let uses = allow(json!({"AWS": ["other", role]}), json!(["kms:Decrypt", "KMS:GenerateDataKey*"]));
        let grants = allow(json!({"AWS": role}), json!("kms:CreateGrant"));
        let conditional = json!({"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "*", "Condition": {}});
        let grant = Some(vec![(role.clone(), NEEDED.map(String::from).to_vec())]);
        for (account, statements, grants, wanted) in [
            ("111111111111", Some(json!(root)), Some(vec![]), "Denied"),
            ("111111111111", Some(json!([root, uses])), Some(vec![]), "Denied"),
            ("111111111111", Some(json!([root, uses, grants])), None, "Allowed"),
            ("111111111111", Some(allow(json!("*"), json!("kms:*"))), None, "Allowed"),
            ("111111111111", Some(json!([conditional])), Some(vec![]), "Unknown"),
            ("111111111111", Some(json!([root])), None, "Unknown"),
            ("111111111111", None, Some(vec![]), "Unknown"),
            ("111111111111", None, grant.clone(), "Allowed"),
            ("222222222222", Some(json!([uses, grants])), Some(vec![]), "Denied"),
            ("222222222222", None, grant, "Allowed"),
        ] {
            let policy = statements.map(|statements| json!({"Statement": statements}));
            let key =
                KmsKey { arn: format!("arn:aws:kms:r:{account}:key/1"), is_enabled: true, policy, grants, is_aws_managed: false };
            assert!(format!("{:?}", key.access_of(&role)).starts_with(wanted), "{key:?}");
            assert_eq!(KmsKey { is_aws_managed: true, ..key.clone() }.access_of(&role), KeyAccess::Allowed);
            assert!(matches!(KmsKey { is_enabled: false, ..key }.access_of(&role), KeyAccess::Disabled(_)));
        }
    }
}
