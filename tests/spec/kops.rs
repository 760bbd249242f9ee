//! `import kops`: what is carried over, that nothing else is dropped without a word, and input that is not fit.

use kubewright::kops::{Imported, Kind, Options, import, is_yaml};
use serde_json::{Value, json};

pub(super) const CLUSTER: &str = "apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: shop.k8s.local
spec:
  kubernetesVersion: v1.33.2
  kubernetesApiAccess: &office [198.51.100.0/24]
  sshAccess: *office
  networkCIDR: 172.20.0.0/16
  networking:
    calico: {}
  subnets:
  - {name: a, zone: eu-west-1a, type: Public}
  - {name: b, zone: eu-west-1b, type: Public}
";

pub(super) fn group(name: &str, role: &str, more: &str) -> String {
    format!(
        "---\napiVersion: kops/v1alpha2\nkind: InstanceGroup\nmetadata:\n  name: {name}\nspec:\n  role: {role}\n  subnets: [a]\n{more}"
    )
}

pub(super) fn imported(text: &str) -> Result<Imported, String> {
    let options = Options { public_key: "~/.ssh/id.pub".into(), state_is_bucket: true, ..Options::default() };
    import(&[("k.yaml".into(), text.into())], &options).map_err(|refusal| format!("{refusal:?}"))
}

/// With one more line in the Cluster, and one more in the group of workers. They are lines 15 and 32.
pub(super) fn with(of_cluster: &str, of_group: &str) -> Imported {
    imported(&format!(
        "{CLUSTER}  {of_cluster}\n{}{}",
        group("master-a", "Master", ""),
        group("nodes", "Node", &format!("  {of_group}\n"))
    ))
    .unwrap()
}

fn placed(imported: &Imported) -> Vec<(Kind, u64, &str)> {
    imported.notes.iter().filter_map(|note| Some((note.kind, note.line?, note.field.as_str()))).collect()
}

#[test]
fn fields_are_carried_over_into_a_spec_that_loads() {
    let statement = json!([{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": "arn:aws:s3:::a/${aws:username}"}]);
    for (of_cluster, of_group, pointer, value) in [
        ("", "", "/ssh/access", json!(["198.51.100.0/24"])),
        ("", "", "/network/pods", json!("100.96.0.0/11")),
        ("nonMasqueradeCIDR: 172.20.0.0/16", "", "/network/pods", json!("100.96.0.0/11")),
        ("", "", "/etcd/snapshot_every", json!("15m")),
        ("", "", "/instance_group/1/zones", json!(["eu-west-1a"])),
        ("iam: {allowContainerRegistry: true, legacy: false}", "", "/features/ecr", json!(true)),
        (&format!("additionalPolicies: {{node: '{statement}'}}"), "", "/iam/node_statements", statement.clone()),
        ("api: {loadBalancer: {type: Internal, class: Network}}", "", "/api/load_balancer", json!("internal")),
        ("kubeAPIServer: {oidcIssuerURL: 'https://a'}", "", "/api_server/extra_args/oidc-issuer-url", json!("https://a")),
        ("kubeAPIServer: {auditLogMaxAge: 7}", "", "/api_server/extra_args/audit-log-maxage", json!("7")),
        (
            "kubelet: {evictionHard: 'memory.available<1Gi', anonymousAuth: false}",
            "",
            "/kubelet/evictionHard",
            json!({"memory.available": "1Gi"}),
        ),
        ("cloudLabels: {Team: 7, kubernetes.io/cluster/shop: owned}", "", "/tags", json!({"Team": "7"})),
        ("containerd: {registryMirrors: {docker.io: ['https://m.example.com']}}", "", "/registries/0/name", json!("docker.io")),
        ("clusterAutoscaler: {enabled: false, expander: random}", "minSize: 4", "/instance_group/1/scale/max", json!(4)),
        ("containerd: {skipInstall: true}", "", "/instance_group/0/runtime", json!("containerd")),
        ("containerRuntime: crio", "", "/instance_group/0/runtime", json!("cri-o")),
        ("", "image: 137112412989/al2023-ami-2023.6.1-kernel-6.1-x86_64", "/instance_group/1/image", json!("amazon-linux-2023")),
        ("", "image: 792107900819/Rocky-9-EC2-Base-9.5-20241118.0.aarch64", "/instance_group/1/image", json!("rocky-9")),
        ("", "image: 764336703387/AlmaLinux OS 9.5.20241122 x86_64", "/instance_group/1/image", json!("almalinux-9")),
        ("sysctlParameters: ['vm.a = 1']", "", "/sysctls", json!({"vm.a": "1"})),
        ("", "packages: [nfs-common]", "/instance_group/1/extra_packages", json!(["nfs-common"])),
        (
            "egressProxy: {httpProxy: {host: p.corp, port: 8}, excludes: 'a.corp, *.b'}",
            "",
            "/proxy",
            json!({"url": "http://p.corp:8", "no_proxy": ["a.corp", ".b"]}),
        ),
        (
            "fileAssets: [{name: a, isBase64: true, content: YQo=, roles: [Master]}]",
            "",
            "/files",
            json!([{"path": "/srv/kubernetes/assets/a", "content": "a\n", "mode": "0440", "groups": ["master-a"]}]),
        ),
        (
            "",
            "hooks: [{name: a, before: [b.service], manifest: ExecStart=c}]",
            "/files/0/content",
            json!("[Unit]\nBefore=b.service\n\n[Service]\nExecStart=c\n"),
        ),
        ("", "additionalUserData: [{name: a.sh, type: text/x-shellscript, content: id}]", "/scripts/0/groups", json!(["nodes"])),
        ("", "nodeLabels: {on: no}", "/instance_group/1/labels", json!({"on": "no"})),
        ("", "iam: {profile: 'arn:aws:iam::1:instance-profile/own'}", "/instance_group/1/instance_profile", json!("own")),
        (
            "",
            "image: 099720109477/ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-amd64-server-1",
            "/instance_group/1/image",
            json!("ubuntu-22.04"),
        ),
    ] {
        let imported = with(of_cluster, of_group);
        let spec: Value = toml::from_str(&imported.spec).unwrap();
        let profile = of_group.starts_with("iam").then_some((Kind::Missing, 32, "iam.profile"));
        let script = ["hooks", "additionalUserData"].into_iter().find(|field| of_group.starts_with(field));
        assert_eq!(
            (spec.pointer(pointer), placed(&imported)),
            (Some(&value), Vec::from_iter(script.map(|field| (Kind::Differs, 32, field)).or(profile))),
            "{of_cluster}{of_group}\n{:?}",
            imported.notes
        );
    }
}

#[test]
fn every_other_field_is_named_with_its_line() {
    for (of_cluster, of_group, kind, field) in [
        ("clusterAutoscaler: {enabled: true}", "", Kind::Differs, "clusterAutoscaler.enabled"),
        ("iam: {serviceAccountExternalPermissions: [{name: a}]}", "", Kind::Missing, "iam.serviceAccountExternalPermissions"),
        ("kubeProxy: {enabled: false}", "", Kind::Differs, "kubeProxy.enabled"),
        ("kubelet: {anonymousAuth: true}", "", Kind::Differs, "kubelet.anonymousAuth"),
        ("authorization: {alwaysAllow: {}}", "", Kind::Differs, "authorization.alwaysAllow"),
        ("kubeAPIServer: {auditPolicyFile: /srv/policy.yaml}", "", Kind::Missing, "kubeAPIServer.auditPolicyFile"),
        ("kubeAPIServer: {cpuRequest: 200m}", "", Kind::Missing, "kubeAPIServer.cpuRequest"),
        ("iam: {allowContainerRegistry: true, surprise: 1}", "", Kind::Unknown, "iam.surprise"),
        ("addtionalPolicies: {node: x}", "", Kind::Unknown, "addtionalPolicies"),
        ("additionalPolicies: {node: not JSON}", "", Kind::Missing, "additionalPolicies.node"),
        ("nodePortAccess: ['::/0']", "", Kind::Missing, "nodePortAccess"),
        ("hooks: [{execContainer: {image: a}}]", "", Kind::Missing, "hooks"),
        ("fileAssets: [{path: /etc/hosts, content: a}]", "", Kind::Missing, "fileAssets"),
        ("", "maxPrice: '0.1'", Kind::Differs, "maxPrice"),
        ("", "rootVolumeSize: large", Kind::Missing, "rootVolumeSize"),
        ("", "instanceMetadata: {httpTokens: optional}", Kind::Differs, "instanceMetadata.httpTokens"),
        ("", "image: amazon/al2023", Kind::Differs, "image"),
    ] {
        assert_eq!(placed(&with(of_cluster, of_group)), [(kind, if of_group.is_empty() { 15 } else { 32 }, field)]);
    }
    assert_eq!(placed(&with("", "taints: [nonsense]"))[0].0, Kind::Invalid);
}

#[test]
fn cas_are_not_imported_and_the_notes_name_the_flag_for_own_ones() {
    let keyset = "---\napiVersion: kops.k8s.io/v1alpha2\nkind: Keyset\nspec:\n  keys: [{privateMaterial: c2VjcmV0}]\n";
    let imported = imported(&format!("{CLUSTER}  keyStore: s3://a/pki\n{keyset}")).unwrap();
    let mut named = Vec::from_iter(imported.notes.iter().filter(|note| note.text.contains("--ca-dir")).map(|note| &note.field));
    named.sort();
    assert_eq!(named, ["Keyset", "keyStore"]);
    assert!(!format!("{imported:?}").contains("c2VjcmV0"));
}

#[test]
fn the_way_a_file_was_saved_changes_nothing() {
    let plain = format!("{CLUSTER}{}", group("m", "ControlPlane", ""));
    let spec = imported(&plain).unwrap().spec;
    for text in [plain.replace('\n', "\r\n"), format!("\u{feff}{plain}"), format!("---\n# ours\n---\n{plain}---\n")] {
        assert!(is_yaml(text.as_bytes()));
        assert_eq!(imported(&text).unwrap().spec, spec);
    }
    assert!(!is_yaml(spec.as_bytes()));
}

#[test]
fn unfit_input_is_refused() {
    let bomb: String = (1..40).map(|n| format!("a{n}: &a{n} [*a{0}, *a{0}, *a{0}, *a{0}]\n", n - 1)).collect();
    for (text, why) in [
        (CLUSTER.replace("shop.k8s.local", "{{ .name }}"), "k.yaml:4"),
        (CLUSTER.replace("shop.k8s.local", "\"{{ .name }}.k8s.local\""), "template"),
        (CLUSTER.replace("172.20.0.0/16", "${CIDR}"), "template"),
        (format!("a0: &a0 [x]\n{bomb}"), "aliases"),
        ("[".repeat(100_000), "cannot be imported"),
        ("a: [".into(), "not YAML"),
        (String::new(), "0 objects"),
        (format!("{CLUSTER}---\n{CLUSTER}"), "2 objects"),
    ] {
        let refusal = imported(&text).map(drop).unwrap_err();
        assert!(refusal.contains(why), "{why}: {refusal}");
    }
}

#[test]
fn a_thousand_groups_and_any_missing_line_import_without_a_panic() {
    let groups: String = (0..1000).map(|n| group(&format!("g.{n}"), "Node", "  minSize: 1\n")).collect();
    assert_eq!(imported(&format!("{CLUSTER}{groups}")).unwrap().spec.matches("[[instance_group]]").count(), 1001);
    let whole = format!("{CLUSTER}{}", group("m", "Master", ""));
    for left_out in 0..whole.lines().count() {
        let text: String =
            whole.lines().enumerate().filter(|(n, _)| *n != left_out).map(|(_, line)| format!("{line}\n")).collect();
        imported(&text).iter().for_each(|imported| assert!(toml::from_str::<Value>(&imported.spec).is_ok(), "{}", imported.spec));
    }
}

#[test]
fn roles_of_service_accounts_get_an_issuer_of_their_own() {
    let permissions = "[{namespace: a, name: b, aws: {policyARNs: ['arn:aws:iam::aws:policy/c']}}]";
    let of_cluster = format!(
        "serviceAccountIssuerDiscovery: {{discoveryStore: 's3://keys/shop'}}\n  iam: {{serviceAccountExternalPermissions: {permissions}}}"
    );
    let imported = with(&of_cluster, "");
    let spec: Value = toml::from_str(&imported.spec).unwrap();
    assert!(spec["iam"]["issuer"].as_str().unwrap().starts_with("s3://keys/kubewright/"));
    assert_eq!(spec["pod_roles"], json!([{"namespace": "a", "service_account": "b", "policies": ["arn:aws:iam::aws:policy/c"]}]));
    assert_eq!(
        placed(&imported),
        [(Kind::Differs, 6, "kubernetesVersion"), (Kind::Differs, 15, "serviceAccountIssuerDiscovery.discoveryStore")]
    );
}

#[test]
fn a_range_or_spot_instances_make_an_auto_scaling_group_where_one_can_work() {
    let cluster = CLUSTER.replace("k8s.local", "example.com") + "  clusterAutoscaler: {enabled: true}\n";
    let mixed =
        "  minSize: 1\n  maxSize: 4\n  mixedInstancesPolicy: {instances: [m5.large], onDemandBase: 1, onDemandAboveBase: 0}\n";
    let of = |cluster: &str| {
        imported(&format!("{cluster}{}{}", group("master-a", "Master", ""), group("nodes", "Node", mixed))).unwrap()
    };
    let scaled = of(&cluster);
    let spec: Value = toml::from_str(&scaled.spec).unwrap();
    let keys = ["scale", "spot", "on_demand_base", "machine_types"].map(|key| spec["instance_group"][1][key].clone());
    assert_eq!(keys, [json!({"min": 1, "max": 4}), json!(true), json!(1), json!(["m5.large"])]);
    assert_eq!((&spec["features"]["cluster_autoscaler"], placed(&scaled)), (&json!(true), vec![]));
    assert!(of(CLUSTER).spec.contains("scale = "));
    let too_old = of(&CLUSTER.replace("1.33", "1.29"));
    assert!(too_old.spec.contains("scale = ") && placed(&too_old).iter().any(|note| note.2 == "kubernetesVersion"));
}

#[test]
fn a_source_of_containerd_or_of_images_points_to_its_own_key() {
    for (field, key) in [
        ("packages: {urlAmd64: 'https://a.example.com/c.tgz'}", "packages.containerd_mirror"),
        ("runc: {packages: {urlAmd64: 'https://a.example.com/runc'}}", "packages.containerd_mirror"),
        ("registryMirrors: {'*': ['https://a.example.com']}", "[[registries]]"),
        ("registryMirrors: {'*': ['https://a.example.com'], quay.io: ['https://b.example.com']}", "[[registries]]"),
        ("configOverride: 'version = 2'", "[[registries]]"),
    ] {
        let notes = with(&format!("containerd: {{{field}}}"), "").notes;
        assert!(notes.iter().any(|note| note.text.contains(key)), "{field}: {notes:?}");
    }
}

#[test]
fn docker_is_carried_over_to_the_groups_whose_image_has_it() {
    let imported = with("containerRuntime: docker", "image: debian/debian-13-amd64-20261101");
    let spec: serde_json::Value = toml::from_str(&imported.spec).unwrap();
    assert_eq!(
        [0, 1].map(|group| spec["instance_group"][group]["runtime"].as_str()),
        [Some("containerd-upstream"), Some("docker")]
    );
    assert_eq!(placed(&imported), [(Kind::Differs, 15, "containerRuntime")]);
}
