//! `[login]`: what is refused, and at which line.

use kubewright::spec::{Loaded, Problems};

use crate::spec::world::{Files, MINIMAL, load_with, problems};

/// The line comes first.
fn load_login(line: &str, rest: &str) -> Result<Loaded, Problems> {
    let line =
        line.replace("ARN", "arn:aws:iam::123456789012").replace("PROVIDER", "issuer = 'https://a.example', client_id = 'a'");
    let files =
        Files::default().with("/specs/clusters/cut.crt", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    load_with(format!("login.{line}\n{rest}").as_bytes(), &files)
}

#[test]
fn one_mistake_is_one_error_at_its_line() {
    let long = format!("oidc = [{{ PROVIDER, denied_users = {:?} }}]", Vec::from_iter((0..3000).map(|n| format!("user-{n}"))));
    for (line, says) in [
        ("iam = [{ arn = 'ARN:root', groups = ['a'] }]", "one IAM user or role"),
        ("iam = [{ arn = 'ARN:group/a', groups = ['a'] }]", "one IAM user or role"),
        ("iam = [{ arn = 'ARN:role/*', groups = ['a'] }]", "one IAM user or role"),
        ("iam = [{ arn = 'arn:aws:sts::123456789012:assumed-role/a/b', groups = ['a'] }]", "iam::123456789012:role/a"),
        ("iam = [{ arn = 'ARN:role/a', groups = [] }]", "at least one group"),
        ("iam = [{ arn = 'ARN:role/a', groups = ['system:masters'] }]", "[[login.bindings]]"),
        ("iam = [{ arn = 'ARN:role/a', groups = ['kubeadm:cluster-admins'] }]", "outside of"),
        ("iam = [{ arn = 'ARN:role/a', groups = ['a'] }, { arn = 'ARN:role/path/a', groups = ['b'] }]", "twice"),
        ("oidc = [{ issuer = 'http://a.example', client_id = 'a' }]", "https URL"),
        ("oidc = [{ issuer = 'https://a.example/?b', client_id = 'a' }]", "https URL"),
        ("oidc = [{ issuer = 'https://a.example/.well-known/openid-configuration', client_id = 'a' }]", "https URL"),
        ("oidc = [{ issuer = 'https://a.example', client_id = '' }]", "1 to 255"),
        ("oidc = [{ PROVIDER }, { PROVIDER }]", "twice"),
        ("oidc = [{ PROVIDER }, { issuer = 'https://b.example', client_id = 'a' }]", "its own `username_prefix`"),
        ("oidc = [{ PROVIDER, username_prefix = 'iam:' }]", "a prefix other than"),
        ("oidc = [{ PROVIDER, scopes = ['email groups'] }]", "one OAuth scope"),
        ("oidc = [{ PROVIDER, ca = 'cut.crt' }]", "damaged"),
        (&long, "too long"),
        ("bindings = [{ cluster_role = 'view' }]", "either"),
        ("bindings = [{ group = 'a', user = 'b', cluster_role = 'view' }]", "either"),
        ("bindings = [{ group = 'system:unauthenticated', cluster_role = 'view' }]", "outside of"),
        ("bindings = [{ group = 'a', cluster_role = 'a/b' }]", "ClusterRole"),
        ("bindings = [{ group = 'a', cluster_role = 'view', namespaces = [] }]", "no namespace"),
    ] {
        let found = problems(load_login(line, MINIMAL));
        let place = found.list.iter().find(|problem| problem.message.contains(says)).and_then(|problem| problem.place.as_ref());
        assert_eq!((found.errors(), place.map(|place| place.line)), (1, Some(1)), "{line}\n{}", found.render(400, false));
    }
}

#[test]
fn a_group_without_its_providers_prefix_is_a_warning() {
    for (group, is_warned) in [("admins", true), ("oidc:admins", false)] {
        let rest = format!("login.bindings = [{{ group = '{group}', cluster_role = 'view' }}]\n{MINIMAL}");
        let found = problems(load_login("oidc = [{ PROVIDER }]", &rest));
        assert_eq!(found.list.iter().any(|problem| problem.message.contains("`oidc:admins`")), is_warned);
    }
}

#[test]
fn a_provider_that_could_claim_the_names_of_others_is_a_warning() {
    let rest = format!("login.iam = [{{ arn = 'arn:aws:iam::123456789012:role/a', groups = ['platform'] }}]\n{MINIMAL}");
    for (users, groups, warning) in [
        ("b:", "oidc:", Some("the groups of another one")),
        ("b:", "oidc:b:", Some("the groups of another one")),
        ("oidc:b:", "b:", Some("the users of another one")),
        ("b:", "plat", Some("groups of login.iam")),
        ("b:", "b:", None),
    ] {
        let other =
            format!("issuer = 'https://b.example', client_id = 'a', username_prefix = '{users}', groups_prefix = '{groups}'");
        let found = problems(load_login(&format!("oidc = [{{ PROVIDER }}, {{ {other} }}]"), &rest));
        let messages = found.render(400, false);
        assert_eq!(found.errors(), 0, "{messages}");
        assert!(warning.map_or(!messages.contains("could name"), |text| messages.contains(text)), "{users} {groups}: {messages}");
    }
}
