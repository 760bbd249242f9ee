//! The keys of `[login]`.

use crate::spec::read::{List, Map};
use crate::spec::table::table;
use crate::spec::values::authentication::{ClaimText, IssuerUrl, NamePrefix, PrincipalArn, RoleName, Scope, SubjectName};
use crate::spec::values::charts::Namespace;
use crate::spec::values::machine::PathText;

table! {
    /// How people log in to the API, and what they may do.
    LoginKeys {
        /// IAM users and roles that may log in.
        iam: List<IamLoginKeys> = default([]) on Ec2;
        /// OpenID Connect providers whose users may log in.
        oidc: List<OidcKeys> = default([]);
        /// The roles of groups and users.
        bindings: List<BindingKeys> = default([]);
    }
}

table! {
    /// An IAM user or role that may log in.
    IamLoginKeys {
        /// ARN of a user or role in the cluster's account. Kubernetes calls it `iam:user/NAME` or `iam:role/NAME`.
        arn: PrincipalArn = required;
        /// Its groups in Kubernetes; at least one.
        groups: List<SubjectName> = required;
    }
}

table! {
    /// An OpenID Connect provider.
    OidcKeys {
        /// The provider's URL, exactly as in the `iss` claim of its tokens.
        issuer: IssuerUrl = required;
        /// The client that tokens must be issued for.
        client_id: ClaimText = required;
        /// The claim that holds the user's name.
        username_claim: ClaimText = default("email");
        /// Put before each user name. Each provider needs its own.
        username_prefix: NamePrefix = default("oidc:");
        /// The claim that holds the user's groups.
        groups_claim: ClaimText = default("groups");
        /// Put before each group.
        groups_prefix: NamePrefix = default("oidc:");
        /// Each claim that a token must have, with its value.
        required_claims: Map<ClaimText, ClaimText> = default({});
        /// Names of users who are refused although their token is still valid.
        denied_users: List<ClaimText> = default([]);
        /// Scopes that kubectl asks for, besides `openid`.
        scopes: List<Scope> = default(["email"]);
        /// If the provider has a private CA: a PEM file, relative to this file.
        ca: PathText = optional;
    }
}

table! {
    /// A role for one group or user.
    BindingKeys {
        /// A group of `login.iam`, or a provider's group with its prefix.
        group: SubjectName = optional;
        /// Instead of a group: a user, as `kubectl auth whoami` shows it.
        user: SubjectName = optional;
        /// A ClusterRole: `view`, `edit`, `admin`, `cluster-admin`, or your own.
        cluster_role: RoleName = required;
        /// Limits the role to these namespaces, which are created if they are missing. The default is the whole cluster.
        namespaces: List<Namespace> = optional;
    }
}
