//! CloudFormation resources that prepare an account for a cluster: its buckets, and the roles of people and automation.

use serde_json::{Map, Value, json};

use crate::cluster::authentication::Subject;
use crate::cluster::pod_roles::Issuer;
use crate::cluster::{Bucket, Cluster, Role};
use crate::desired::roles::{self, document};
use crate::digest::sha256;

const GITHUB: &str = "token.actions.githubusercontent.com";
/// The longest that IAM allows. A roll takes minutes for each machine.
const SESSION_SECONDS: u32 = 12 * 3600;

/// IAM allows 64 characters.
pub fn name_role(cluster: &str, purpose: &str) -> String {
    let short = if cluster.len() > 43 { format!("{cluster:.34}-{:.8}", sha256(cluster)) } else { cluster.to_owned() };
    format!("kubewright-{short}-{purpose}")
}

/// The IAM users and roles that the spec makes administrators of the whole cluster.
pub fn list_administrators(cluster: &Cluster) -> Vec<String> {
    let Some(login) = &cluster.login else { return vec![] };
    let is_bound = |group: &String| {
        let mut bindings = login.bindings.iter();
        bindings.any(|binding| {
            binding.subject == Subject::Group(group.clone())
                && binding.cluster_role == "cluster-admin"
                && binding.namespaces.is_empty()
        })
    };
    login.iam.iter().filter(|(_, groups)| groups.iter().any(is_bound)).map(|(arn, _)| arn.clone()).collect()
}

fn build_arn(resource: &str) -> Value {
    json!({"Fn::Sub": format!("arn:${{AWS::Partition}}:iam::${{AWS::AccountId}}:{resource}")})
}

fn build_machine_role_arn(cluster: &Cluster, role: Role) -> Value {
    build_arn(&format!("role{}{}", roles::path(cluster), roles::name(&cluster.name, cluster.region(), role)))
}

/// What a trusted person needs to assume the roles `operators` and `repair`.
pub fn allow_assuming(cluster: &Cluster) -> Value {
    let path = cluster.iam.role_path.as_deref().unwrap_or("/");
    let roles = ["operators", "repair"].map(|purpose| build_arn(&format!("role{path}{}", name_role(&cluster.name, purpose))));
    document(vec![json!({"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": roles})])
}

fn build_bucket_arn(resource: &str) -> Value {
    json!({"Fn::Sub": format!("arn:${{AWS::Partition}}:s3:::{resource}")})
}

fn retain(kind: &str, properties: Value) -> Value {
    // A failed first deployment leaves no bucket that would be in the way of the second one.
    json!({"Type": kind, "DeletionPolicy": "RetainExceptOnCreate", "UpdateReplacePolicy": "Retain", "Properties": properties})
}

pub struct Stack<'a> {
    cluster: &'a Cluster,
    /// Patterns for `aws:PrincipalArn` of those who may read the cluster's keys.
    trusted: Vec<Value>,
    pub resources: Map<String, Value>,
}

impl<'a> Stack<'a> {
    /// It has the roles `operators` and `repair`. `people` are ARNs, or `user/NAME` and `role/NAME` in the stack's account.
    pub fn new(cluster: &'a Cluster, people: &[String]) -> Self {
        let mut trusted = vec![];
        for (kind, rest) in people.iter().filter_map(|person| person.split_once('/')) {
            // A name is unique whatever its path is, and the role of a permission set has a path that STS does not show.
            let name = rest.rsplit('/').next().unwrap_or(rest);
            for pattern in [format!("{kind}/{name}"), format!("{kind}/*/{name}")] {
                trusted.push(if kind.starts_with("arn:") { json!(pattern) } else { build_arn(&pattern) });
            }
        }
        let by_people = json!({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": build_arn("root")},
            "Condition": {"ArnLike": {"aws:PrincipalArn": trusted}}});
        let by_ec2 = json!({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "ec2.amazonaws.com"}});
        let mut stack = Self { cluster, trusted, resources: Map::new() };
        let operators = stack.add_role("operators", vec![by_people.clone()]);
        let repair = stack.add_role("repair", vec![by_people, by_ec2]);
        let runner = cluster.runner.as_ref().map(|runner| build_machine_role_arn(cluster, runner.role));
        stack.trusted.extend([operators, repair].into_iter().chain(runner));
        let profile = json!({"InstanceProfileName": name_role(&cluster.name, "repair"), "Path": stack.path(), "Roles": [{"Ref": "repair"}]});
        stack.resources.insert("repairProfile".into(), json!({"Type": "AWS::IAM::InstanceProfile", "Properties": profile}));
        stack
    }

    fn path(&self) -> &str {
        self.cluster.iam.role_path.as_deref().unwrap_or("/")
    }

    /// Its logical id is its purpose. Returns its ARN.
    fn add_role(&mut self, purpose: &str, trust: Vec<Value>) -> Value {
        let name = name_role(&self.cluster.name, purpose);
        let properties = json!({"RoleName": name, "Path": self.path(), "MaxSessionDuration": SESSION_SECONDS,
            "AssumeRolePolicyDocument": document(trust)});
        self.resources.insert(purpose.into(), json!({"Type": "AWS::IAM::Role", "Properties": properties}));
        build_arn(&format!("role{}{name}", self.path()))
    }

    /// The roles `apply` and `plan`, and a scheduled job's right to assume `repair`. An account can have only one provider for GitHub.
    pub fn add_pipeline(&mut self, repository: &str, has_provider: bool) {
        let provider = if has_provider {
            build_arn(&format!("oidc-provider/{GITHUB}"))
        } else {
            let properties = json!({"Url": format!("https://{GITHUB}"), "ClientIdList": [Issuer::AUDIENCE]});
            self.resources.insert("github".into(), retain("AWS::IAM::OIDCProvider", properties));
            json!({"Ref": "github"})
        };
        // The subject of a newer repository has ids after both names.
        let mut names = vec![repository.to_owned()];
        names.extend((!repository.contains('@')).then(|| repository.replace('/', "@*/") + "@*"));
        let trust = |subjects: &[&str]| {
            let subjects = Vec::from_iter(
                names.iter().flat_map(|name| subjects.iter().map(move |subject| format!("repo:{name}:{subject}"))),
            );
            vec![json!({"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": provider},
                "Condition": {"StringEquals": {format!("{GITHUB}:aud"): Issuer::AUDIENCE}, "StringLike": {format!("{GITHUB}:sub"): subjects}}})]
        };
        let apply = self.add_role("apply", trust(&["environment:production"]));
        self.trusted.push(apply);
        let repair =
            self.resources.get_mut("repair").and_then(|role| role.pointer_mut("/Properties/AssumeRolePolicyDocument/Statement"));
        if let Some(Value::Array(statements)) = repair {
            statements.extend(trust(&["environment:repair"]));
        }
        self.add_role("plan", trust(&["pull_request", "ref:refs/heads/main"]));
    }

    /// Call it after all roles are added. The policy guards only this cluster's keys, so other clusters can share the bucket.
    pub fn add_state_bucket(&mut self, Bucket { name, prefix, .. }: &Bucket) {
        let deny = |sid: &str, action: Value, resource: Value, condition: Value| json!({"Sid": sid, "Effect": "Deny", "Principal": "*", "Action": action, "Resource": resource, "Condition": condition});
        let cluster = self.cluster;
        let reserve = |sid, directory, allowed: &[Value]| {
            let objects = build_bucket_arn(&format!("{name}/{prefix}{}/{directory}/*", cluster.name));
            deny(
                sid,
                json!(["s3:GetObject*", "s3:PutObject", "s3:DeleteObject*"]),
                objects,
                json!({"ArnNotLike": {"aws:PrincipalArn": allowed}}),
            )
        };
        let with_nodes = [self.trusted.clone(), vec![build_machine_role_arn(cluster, Role::ControlPlane)]].concat();
        let objects = build_bucket_arn(&format!("{name}/*"));
        let unconditional =
            json!({"Null": {"s3:if-match": "true", "s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}});
        let statements = vec![
            deny(
                "OnlyEncryptedConnections",
                json!("s3:*"),
                json!([build_bucket_arn(name), objects]),
                json!({"Bool": {"aws:SecureTransport": "false"}}),
            ),
            deny("OnlyConditionalWrites", json!("s3:PutObject"), objects, unconditional),
            reserve("SecretsOnlyForOperators", "secrets", &self.trusted),
            reserve("SnapshotsAlsoForControlPlanes", "etcd", &with_nodes),
        ];
        self.add_bucket("stateBucket", name, false, statements);
    }

    pub fn add_issuer_bucket(&mut self, issuer: &Issuer) {
        let documents = [Issuer::DISCOVERY, Issuer::KEYS].map(|name| build_bucket_arn(&format!("{}/*{name}", issuer.bucket())));
        let statement = json!({"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": documents});
        self.add_bucket("issuerBucket", issuer.bucket(), true, vec![statement]);
    }

    /// The resources with the spec's tags, and the roles with this boundary. An SCP may demand either.
    pub fn finish(mut self, boundary: Option<&str>) -> Map<String, Value> {
        let tags = Vec::from_iter(self.cluster.tags.iter().map(|(key, value)| json!({"Key": key, "Value": value})));
        for resource in self.resources.values_mut() {
            let kind = resource.get("Type").and_then(Value::as_str);
            let is_role = kind == Some("AWS::IAM::Role");
            let has_tags = !tags.is_empty() && (is_role || matches!(kind, Some("AWS::S3::Bucket" | "AWS::IAM::OIDCProvider")));
            let Some(properties) = resource.get_mut("Properties").and_then(Value::as_object_mut) else { continue };
            properties.extend(has_tags.then(|| ("Tags".into(), json!(tags))));
            if is_role && let Some(arn) = boundary {
                properties.insert("PermissionsBoundary".into(), json!(arn));
            }
        }
        self.resources
    }

    fn add_bucket(&mut self, id: &str, name: &str, is_public: bool, statements: Vec<Value>) {
        let old_versions = json!({"Id": "OldVersions", "Status": "Enabled", "NoncurrentVersionExpiration": {"NoncurrentDays": 90},
            "ExpiredObjectDeleteMarker": true});
        let bucket = json!({
            "BucketName": name,
            "VersioningConfiguration": {"Status": "Enabled"},
            "LifecycleConfiguration": {"Rules": [old_versions]},
            "PublicAccessBlockConfiguration":
                {"BlockPublicAcls": true, "IgnorePublicAcls": true, "BlockPublicPolicy": !is_public, "RestrictPublicBuckets": !is_public},
        });
        self.resources.insert(id.into(), retain("AWS::S3::Bucket", bucket));
        let policy = json!({"Bucket": {"Ref": id}, "PolicyDocument": document(statements)});
        self.resources.insert(format!("{id}Policy"), retain("AWS::S3::BucketPolicy", policy));
    }
}
