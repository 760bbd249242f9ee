//! The keys of IAM roles, for machines and for pods.

use crate::spec::read::List;
use crate::spec::table::table;
use crate::spec::values::account::{AccountName, IssuerPlace, IssuerUrl, PolicyArn, RoleArn, RolePath};
use crate::spec::values::charts::Namespace;
use crate::spec::values::components::FreeFields;

table! {
    /// IAM roles of the machines.
    IamKeys {
        /// ARN of the permissions boundary for every role of the cluster.
        permissions_boundary: PolicyArn = optional;
        /// The IAM path of roles and instance profiles, instead of `/kubewright/`. It cannot change once the cluster has roles.
        role_path: RolePath = optional;
        /// ARNs of extra managed policies for control-plane nodes.
        control_plane_policies: List<PolicyArn> = default([]);
        /// ARNs of managed policies for workers.
        node_policies: List<PolicyArn> = default([]);
        /// Statements for the inline policy of control-plane nodes, such as `{ Effect = "Allow", Action = "s3:GetObject",
        /// Resource = "*" }`.
        control_plane_statements: List<FreeFields> = default([]);
        /// Statements for the inline policy of workers.
        node_statements: List<FreeFields> = default([]);
        /// Where the public keys of service-account tokens are published for STS: `s3://BUCKET/PREFIX`, in a public bucket of the
        /// cluster's region. It can be added to a live cluster, but not changed or removed.
        issuer: IssuerPlace = optional;
        /// A public URL of yours that serves `issuer`, such as a CloudFront distribution. The bucket can then be private.
        issuer_url: IssuerUrl = optional;
        /// With `issuer`, from Kubernetes 1.34 on: pods get the role in their service account's annotation `eks.amazonaws.com/role-arn`.
        role_annotations: bool = default(false);
    }
}

table! {
    /// An IAM role for the pods of one service account.
    PodRoleKeys {
        /// Namespace of the service account.
        namespace: Namespace = required;
        /// Name of the service account. kubewright does not create it.
        service_account: AccountName = required;
        /// An existing role, instead of `policies` and `statements`. It has to trust the issuer; kubewright never changes it.
        role_arn: RoleArn = optional;
        /// ARNs of managed policies.
        policies: List<PolicyArn> = default([]);
        /// Statements for the role's inline policy.
        statements: List<FreeFields> = default([]);
    }
}
