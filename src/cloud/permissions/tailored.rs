//! The policies of one cluster: those that its spec needs, filled in, and limited to that cluster.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::isolation::{ec2_statements, exclude_other_clusters};
use super::{balancer_policy, issuer_policy, leftovers_policy, names, role_statements, scaling_policy};
use crate::cloud::calls::{self, Grant};
use crate::cluster::authentication::login_audience;
use crate::cluster::{Bucket, Cluster, Platform, Role};
use crate::desired::addons::external_dns;
pub use crate::desired::boundary::MAX_SIZE;
use crate::desired::dns::{is_zone_id, owned_names};
use crate::desired::roles::{self, ROLES, actions, allow, document};
use crate::desired::{ResourceId, boundary, pod_roles};

/// What the policies depend on.
pub struct Needs<'a> {
    pub cluster: &'a Cluster,
    /// The state store, if that is a bucket.
    pub state: Option<&'a Bucket>,
    /// The ids of what a registered cluster has. What its spec has dropped must still be deleted.
    pub existing: BTreeMap<ResourceId, String>,
    /// The domains in which external-dns may have left records.
    pub domains: Vec<String>,
    /// Whether volumes of etcd may exist, whatever the spec says.
    pub had_etcd_volumes: bool,
    /// ARNs of the roles in the user's own instance profiles.
    pub passed_roles: &'a [String],
    /// Whether the operator may read the states of the bucket's other clusters.
    pub lists_clusters: bool,
}

impl Needs<'_> {
    /// The operator's policies, each with the last word of its name.
    pub fn policies(&self) -> Vec<(&'static str, Value)> {
        let mut all = match self.cluster.platform {
            Platform::Ec2(_) => self.account_policies(),
            Platform::Hosts => vec![],
        };
        all.extend(self.state.map(|bucket| ("state", state_policy(bucket, &self.cluster.name, self.lists_clusters))));
        for (_, policy) in &mut all {
            exclude_other_clusters(policy, self.cluster);
        }
        all
    }

    /// kubewright's boundary; `None`: the cluster has no roles, or a boundary of the user's own.
    pub fn boundary(&self) -> Option<Value> {
        let is_generated = self.cluster.iam.permissions_boundary.is_none() || boundary::is_named_by(self.cluster);
        (self.has_roles() && is_generated).then(|| boundary::policy(self.cluster, self.state))
    }

    pub(super) fn has_runner(&self) -> bool {
        self.cluster.runner.is_some() || self.existing.keys().any(ResourceId::is_of_runner)
    }

    fn has_roles(&self) -> bool {
        let has_role = |role| roles::is_wanted(self.cluster, role) || self.existing.contains_key(&ResourceId::IamRole(role));
        ROLES.into_iter().any(has_role) || self.has_pod_roles()
    }

    fn has_pod_roles(&self) -> bool {
        !pod_roles::list_accounts(self.cluster).is_empty() || self.existing.keys().any(|id| matches!(id, ResourceId::PodRole(_)))
    }

    fn account_policies(&self) -> Vec<(&'static str, Value)> {
        let cluster = self.cluster;
        let had_groups = self.existing.keys().any(ResourceId::is_of_auto_scaling);
        let had_balancer = self.existing.contains_key(&ResourceId::TargetGroup);
        let mut all = vec![("cluster", document([ec2_statements(cluster), self.zone_statements()].concat()))];
        // Users run controllers of their own too, so any cluster may leave load balancers.
        all.push(("leftovers", self.leftovers_policy()));
        all.extend(self.has_roles().then(|| ("roles", self.roles_policy())));
        all.extend((cluster.scales() || had_groups || self.has_runner()).then(|| ("scaling", scaling_policy(&cluster.name))));
        all.extend((cluster.api.load_balancer.is_some() || had_balancer).then(|| ("api", balancer_policy())));
        all.extend(
            cluster
                .iam
                .issuer
                .as_ref()
                .map(|issuer| ("issuer", issuer_policy(issuer.provider(), issuer.bucket(), &issuer.key("*")))),
        );
        all.extend(cluster.network.is_dual_stack().then(|| ("ipv6", super::ipv6_policy())));
        all.extend((cluster.etcd_volume.is_some() || self.had_etcd_volumes).then(|| ("etcd", super::etcd_volume_policy())));
        all.extend(cluster.has_iam_login().then(|| ("login", login_policy(&cluster.name))));
        all.extend(self.machines_policy().map(|policy| ("machines", policy)));
        all
    }

    fn leftovers_policy(&self) -> Value {
        let mut policy = leftovers_policy(&self.cluster.name);
        if let Some(statements) = policy.get_mut("Statement").and_then(Value::as_array_mut).filter(|_| !self.domains.is_empty()) {
            let deletes_only = json!({
                "ForAllValues:StringLike": external_dns::match_names(&self.domains),
                "ForAllValues:StringEquals": {"route53:ChangeResourceRecordSetsActions": "DELETE"},
            });
            let actions = vec![calls::LIST_RESOURCE_RECORD_SETS.name(), calls::CHANGE_RESOURCE_RECORD_SETS.name()];
            statements.push(allow("OfExternalDns", actions, json!("arn:*:route53:::hostedzone/*"), Some(deletes_only)));
        }
        policy
    }

    /// The id of the hosted zone, if the spec or the state has it.
    pub fn zone_id(&self) -> Option<&str> {
        let named = Some(&self.cluster.api.dns_zone).filter(|zone| is_zone_id(zone));
        named.or_else(|| self.existing.get(&ResourceId::Records)).map(String::as_str)
    }

    fn zone_statements(&self) -> Vec<Value> {
        if !self.cluster.has_zone() {
            return vec![];
        }
        // `ForAllValues` holds for the actions that name no records.
        let records = owned_names(&self.cluster.name);
        let own = json!({"ForAllValues:StringEquals": {"route53:ChangeResourceRecordSetsNormalizedRecordNames": records}});
        super::zone_statements(self.zone_id().unwrap_or("*"), Some(own))
    }

    /// Other clusters' roles may have no boundary, so they are neither changed nor passed.
    fn roles_policy(&self) -> Value {
        let cluster = self.cluster;
        let own = ROLES.into_iter().filter(|role| *role != Role::Runner || self.has_runner());
        let of_machines = Vec::from_iter(own.map(|role| roles::name(&cluster.name, cluster.region(), role)));
        let of_pods = self.has_pod_roles().then(|| format!("*.{:.20}-????????", cluster.name));
        let arns = |path: &str| {
            let of_roles = of_machines.iter().chain(&of_pods).map(|name| format!("arn:*:iam::*:role{path}{name}"));
            let of_profiles = of_machines.iter().map(|name| format!("arn:*:iam::*:instance-profile{path}{name}"));
            of_roles.chain(of_profiles).collect::<Value>()
        };
        let path = roles::path(cluster);
        let passed = of_machines.iter().map(|name| format!("arn:*:iam::*:role{path}{name}")).collect();
        let generated = boundary::arn(&cluster.name, "*", "*");
        let required = cluster.iam.permissions_boundary.as_ref().unwrap_or(&generated);
        let is_generated = cluster.iam.permissions_boundary.is_none() || boundary::is_named_by(cluster);
        let of_runner = (self.has_runner() && is_generated).then(|| format!("{required}{}", boundary::OF_RUNNER));
        let allowed = of_runner.as_ref().map_or(json!(required), |of_runner| json!([required, of_runner]));
        let mut statements = role_statements(&arns(path), passed, json!({"ArnLike": {"iam:PermissionsBoundary": allowed}}));
        // A delete whose answer was lost is repeated, and by then IAM no longer knows the path.
        statements.push(allow(
            "DeleteAgain",
            vec![calls::DELETE_ROLE.name(), calls::DELETE_INSTANCE_PROFILE.name()],
            arns("/"),
            None,
        ));
        let reads = vec![calls::GET_POLICY.name(), calls::advisory::GET_POLICY_VERSION.name()];
        statements.push(allow(
            "FindBoundary",
            reads,
            json!(BTreeSet::from_iter([&generated, required].into_iter().chain(&of_runner))),
            None,
        ));
        document(statements)
    }

    /// For Spot Instances, and the user's own KMS keys and instance profiles.
    fn machines_policy(&self) -> Option<Value> {
        let volumes = self.cluster.launches().map(|(_, launch)| &launch.volume).chain(self.cluster.etcd_volume.as_deref());
        let keys: BTreeSet<_> = volumes.filter_map(|volume| volume.tuning.kms_key.as_ref()).collect();
        let use_key =
            |(n, key): (usize, &String)| allow_key(&format!("VolumeKey{n}"), boundary::volume_key_actions(), key, "ec2");
        let mut statements: Vec<Value> = keys.into_iter().enumerate().map(use_key).collect();
        if !self.cluster.scaled_profiles().is_empty() {
            statements.push(allow("ReadProfiles", vec![calls::GET_INSTANCE_PROFILE.name()], json!("*"), None));
        }
        if self.cluster.launches().any(|(_, launch)| launch.spot) {
            // EC2 creates its role with an account's first Spot request, in the caller's name.
            let of_service = json!({"StringEquals": {"iam:AWSServiceName": "spot.amazonaws.com"}});
            statements.push(allow("SpotRole", actions("iam", "CreateServiceLinkedRole"), json!("*"), Some(of_service)));
            statements.push(allow(
                "SpotRequests",
                vec![calls::RUN_INSTANCES.name()],
                super::arns(&["spot-instances-request"]),
                None,
            ));
        }
        if !self.passed_roles.is_empty() {
            statements.push(super::allow_passing(json!(self.passed_roles)));
        }
        (!statements.is_empty()).then(|| document(statements))
    }
}

/// The operator reads the account's issuer, and people ask for tokens.
fn login_policy(cluster: &str) -> Value {
    let audience = json!({"ForAllValues:StringEquals": {"sts:IdentityTokenAudience": login_audience(cluster)}});
    document(vec![
        allow("ReadIssuer", vec![calls::GET_FEDERATION_INFO.name()], json!("*"), None),
        allow("LogIn", vec![calls::GET_WEB_IDENTITY_TOKEN.name()], json!("*"), Some(audience)),
    ])
}

/// The bucket's other clusters have their CAs' keys in it.
pub fn state_policy(bucket: &Bucket, cluster: &str, lists_clusters: bool) -> Value {
    let arn = format!("arn:*:s3:::{}", bucket.name);
    let objects = json!(format!("{arn}/{}{cluster}/*", bucket.prefix));
    let mut statements = vec![
        allow("Bucket", names(|grant| grant == Grant::Bucket), json!(arn), None),
        allow("Objects", names(|grant| grant == Grant::Objects), objects, None),
    ];
    let states = json!(["state", "lock"].map(|file| format!("{arn}/{}*/{file}.json", bucket.prefix)));
    statements.extend(lists_clusters.then(|| allow("ListClusters", vec![calls::S3_GET_OBJECT.name()], states, None)));
    statements.extend(bucket.kms_key.iter().map(|key| allow_key("Key", actions("kms", "Decrypt GenerateDataKey"), key, "s3")));
    document(statements)
}

/// `key` is an id, an alias, or the ARN of either. An alias is no resource of a policy.
fn allow_key(sid: &str, actions: Vec<String>, key: &str, service: &str) -> Value {
    let through = json!({"kms:ViaService": format!("{service}.*")});
    if let Some((_, alias)) = key.split_once("alias/") {
        let aliases = json!({"kms:ResourceAliases": format!("alias/{alias}")});
        return allow(sid, actions, json!("*"), Some(json!({"StringLike": through, "ForAnyValue:StringEquals": aliases})));
    }
    let arn = if key.starts_with("arn:") { key.to_owned() } else { format!("arn:*:kms:*:*:key/{key}") };
    allow(sid, actions, json!(arn), Some(json!({"StringLike": through})))
}
