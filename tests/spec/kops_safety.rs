//! `import kops` weakens no cluster silently, and calls missing what is lost.

use kubewright::kops::{Imported, Kind};
use serde_json::{Value, json};

use super::kops::{CLUSTER, group, imported, with};

const DIFFERS: Option<Kind> = Some(Kind::Differs);
const MISSING: Option<Kind> = Some(Kind::Missing);

/// A value of the spec, and the gravest note that has a line.
fn inspect(imported: &Imported, pointer: &str) -> (Value, Option<Kind>) {
    let spec: Value = toml::from_str(&imported.spec).unwrap();
    let kinds = imported.notes.iter().filter(|note| note.line.is_some()).map(|note| note.kind);
    (spec.pointer(pointer).cloned().unwrap_or_default(), kinds.min())
}

#[test]
fn the_api_server_keeps_its_protections_and_can_start() {
    let merged = json!({"enable-admission-plugins": "AlwaysPullImages,DenyServiceExternalIPs,EventRateLimit,NodeRestriction"});
    for (field, flags, kind) in [
        ("appendAdmissionPlugins: [AlwaysPullImages]", merged.clone(), None),
        ("admissionControl: [AlwaysPullImages, Initializers]", merged.clone(), DIFFERS),
        ("enableAdmissionPlugins: [PodSecurityPolicy, AlwaysPullImages]", merged, Some(Kind::Unknown)),
        ("enableAdmissionPlugins: AlwaysPullImages", Value::Null, MISSING),
        ("disableAdmissionPlugins: [NodeRestriction, PodSecurity]", Value::Null, DIFFERS),
        ("authorizationMode: AlwaysAllow", Value::Null, DIFFERS),
        ("authorizationMode: 'Node,Webhook'", Value::Null, MISSING),
        ("featureGates: {TTLAfterFinished: 'true', AllBeta: 'true'}", json!({"feature-gates": "AllBeta=true"}), DIFFERS),
        ("insecurePort: 8080, etcdServers: ['https://127.0.0.1:4001']", Value::Null, DIFFERS),
        ("enableProfiling: true", json!({"profiling": "true"}), DIFFERS),
    ] {
        assert_eq!(
            inspect(&with(&format!("kubeAPIServer: {{{field}}}"), ""), "/api_server/extra_args"),
            (flags, kind),
            "{field}"
        );
    }
}

#[test]
fn settings_of_the_cluster_reach_their_keys() {
    let iam =
        "authentication: {aws: {identityMappings: [{arn: 'arn:aws:iam::111122223333:role/a', groups: ['system:masters']}]}}";
    let oidc = "kubeAPIServer: {oidcIssuerURL: 'https://a', oidcClientID: b, oidcGroupsClaim: c, oidcRequiredClaim: [d=e, f=g]}";
    let in_state = "configBase: s3://a/b\n  serviceAccountIssuerDiscovery: {discoveryStore: 's3://a/c'}";
    let webhook = "podIdentityWebhook: {enabled: true}\n  serviceAccountIssuerDiscovery: {discoveryStore: 's3://keys'}";
    let yearly = "etcdClusters: [{manager: {env: [{name: ETCD_MANAGER_DAILY_BACKUPS_RETENTION, value: 1y}]}}]";
    for (field, pointer, value, kind) in [
        ("", "/etcd/snapshots_kept_for", json!("90d"), None),
        (webhook, "/iam/role_annotations", json!(true), DIFFERS),
        (yearly, "/etcd/snapshots_kept_for", json!("365d"), None),
        ("etcdClusters: [{manager: {backupInterval: 1h0m0s}}]", "/etcd/snapshot_every", json!("60m"), None),
        ("", "/etcd/volume", json!({"size_gib": 20}), None),
        ("etcdClusters: [{etcdMembers: [{volumeSize: 3}]}]", "/etcd/volume/size_gib", json!(8), DIFFERS),
        ("etcdClusters: [{etcdMembers: [{volumeIops: 3000}, {volumeIops: 4000}]}]", "/etcd/volume/iops", json!(4000), DIFFERS),
        (iam, "/login/bindings", json!([{"group": "kops:masters", "cluster_role": "cluster-admin"}]), DIFFERS),
        ("authentication: {aws: {}}", "/login", Value::Null, MISSING),
        (oidc, "/login/oidc/0/username_prefix", json!("https://a#"), None),
        (oidc, "/login/oidc/0/groups_prefix", json!(""), None),
        (oidc, "/login/oidc/0/required_claims", json!({"d": "e", "f": "g"}), None),
        (in_state, "/iam/issuer", json!("s3://YOUR_PUBLIC_BUCKET/kubewright/shop.k8s.local"), Some(Kind::Invalid)),
        ("kubeDNS: {stubDomains: {a.corp: [10.0.0.2]}}", "/dns/forward", json!({"a.corp": ["10.0.0.2"]}), None),
        ("certManager: {enabled: true}", "/addons/0/values", json!({"crds": {"enabled": true}}), DIFFERS),
        ("certManager: {enabled: true, managed: false}", "/addons", Value::Null, DIFFERS),
        ("externalDns: {provider: external-dns}", "/features/external_dns", Value::Null, MISSING),
        ("kubelet: {readOnlyPort: 10255}", "/kubelet/readOnlyPort", json!(10255), DIFFERS),
    ] {
        assert_eq!(inspect(&with(field, ""), pointer), (value, kind), "{field}");
    }
}

#[test]
fn workers_keep_their_distribution_and_their_on_demand_machines() {
    for (field, key, value, kind) in [
        ("image: 099720109477/ubuntu/images/ubuntu-focal-20.04-amd64", "image", json!("ubuntu-24.04"), DIFFERS),
        ("image: 111122223333/hardened-ubuntu-22.04", "image", json!("ubuntu-22.04"), MISSING),
        ("image: kope.io/k8s-1.17-debian-stretch", "image", json!("debian-13"), DIFFERS),
        ("maxSize: 10\n  mixedInstancesPolicy: {onDemandBase: 1, onDemandAboveBase: 50}", "on_demand_base", json!(6), DIFFERS),
        ("maxPrice: '1'\n  instanceMetadata: {httpPutResponseHopLimit: 2}", "metadata_hop_limit", Value::Null, MISSING),
        ("maxSize: 40", "scale", json!({"min": 2, "max": 40}), None),
        ("maxSize: 1", "scale", json!({"min": 1, "max": 1}), None),
        ("instanceMetadata: {httpPutResponseHopLimit: 2}", "count", json!(2), DIFFERS),
        ("maxSize: 40\n  manager: Karpenter", "scale/min", json!(0), MISSING),
        ("maxPrice: '1'", "labels", json!({"node-role.kubernetes.io/spot-worker": "true"}), DIFFERS),
        ("cloudLabels: {k8s.io/cluster-autoscaler/node-template/label/tier: gold}", "labels", json!({"tier": "gold"}), None),
        ("minSize: 1\n  maxSize: 3\n  iam: {profile: own}", "scale/max", json!(3), MISSING),
    ] {
        assert_eq!(inspect(&with("", field), &format!("/instance_group/1/{key}")), (value, kind), "{field}");
    }
}

#[test]
fn pods_do_not_get_the_role_of_the_control_plane() {
    let plane = group("m", "Master", "  instanceMetadata: {httpPutResponseHopLimit: 3}\n");
    let imported = imported(&format!("{CLUSTER}{plane}")).unwrap();
    assert_eq!(inspect(&imported, "/instance_group/0/metadata_hop_limit"), (Value::Null, DIFFERS));
}

#[test]
fn pods_of_counted_workers_do_not_get_the_role_of_scaled_ones() {
    let counted = group("a", "Node", "  instanceMetadata: {httpPutResponseHopLimit: 2}\n");
    for (field, limit) in [("  minSize: 1\n  maxSize: 3\n", Value::Null), ("", json!(2))] {
        let imported = imported(&format!("{CLUSTER}{counted}{}{}", group("b", "Node", field), group("m", "Master", ""))).unwrap();
        let spec: Value = toml::from_str(&imported.spec).unwrap();
        let own = spec["instance_group"].as_array().unwrap().iter().find(|group| group["name"] == "a").unwrap();
        assert_eq!(own["metadata_hop_limit"], limit, "{}", imported.spec);
    }
}

#[test]
fn no_public_address_and_no_bastion_appears_unasked() {
    let (private, plane) = (CLUSTER.replace("Public", "Private"), group("m", "Master", ""));
    for text in [
        format!("{CLUSTER}{plane}  associatePublicIp: false\n"),
        format!("{private}{plane}"),
        format!("{}{plane}", CLUSTER.replace("zone: eu-west-1a, type: Public", "type: Private")),
        format!("{private}{}", plane.replace("[a]", "[unknown]")),
        format!("{}{plane}", CLUSTER.replace("Public", "private")),
        format!("{private}  topology: {{bastion: {{loadBalancer: {{type: Internal}}}}}}\n{plane}{}", group("b", "Bastion", "")),
    ] {
        let imported = imported(&text).unwrap();
        assert_eq!(inspect(&imported, "/network/topology").0, "private", "{text}");
        assert!(!imported.spec.contains("bastion") && imported.notes.iter().any(|note| note.field == "SSH"), "{text}");
    }
}

#[test]
fn session_manager_is_used_if_all_roles_allow_it() {
    let (private, policy) = (CLUSTER.replace("Public", "Private"), "['arn:aws:iam::aws:policy/AmazonSSMManagedInstanceCore']");
    for (of_planes, is_used) in [(policy, true), ("[]", false)] {
        let imported = imported(&format!("{private}  externalPolicies: {{node: {policy}, master: {of_planes}}}\n")).unwrap();
        let (command, kind) = inspect(&imported, "/ssh/proxy_command");
        assert_eq!((command.is_string(), kind), (is_used, None));
    }
}

#[test]
fn a_bastion_keeps_its_spot_instance_and_the_control_plane_does_not() {
    for (role, spot) in [("Bastion", json!(true)), ("Master", Value::Null)] {
        let imported = imported(&(CLUSTER.replace("Public", "Private") + &group("m", role, "  maxPrice: '1'\n"))).unwrap();
        assert_eq!(inspect(&imported, "/instance_group/0/spot"), (spot, DIFFERS));
    }
}

#[test]
fn only_workers_with_nvidia_gpus_get_the_key_and_their_driver_is_called_missing() {
    let on = "containerd: {nvidiaGPU: {enabled: true}}";
    for (of_cluster, of_group, machine_type, has_gpu, kind) in [
        (on, "", "g4dn.xlarge", true, MISSING),
        ("", on, "p5.48xlarge", true, MISSING),
        (on, "", "g4ad.xlarge", false, MISSING),
        ("", on, "m5.large", false, MISSING),
        ("", "", "g4dn.xlarge", false, None),
    ] {
        let imported = with(of_cluster, &format!("machineType: {machine_type}\n  {of_group}"));
        assert_eq!(inspect(&imported, "/instance_group/1/gpu"), (json!(has_gpu.then_some("nvidia")), kind), "{machine_type}");
        assert_eq!(imported.spec.contains("kops.k8s.io/gpu"), has_gpu);
    }
}

#[test]
fn a_release_that_has_to_change_becomes_the_newest_that_has_what_the_spec_needs() {
    let certificates = "certManager: {enabled: true}";
    for (given, field, chosen, kind) in [
        ("1.31.4", "", "1.31.4", None),
        ("1.29.8", "", "1.37.", DIFFERS),
        ("1.28.8", "", "1.37.", DIFFERS),
        ("1.28.8", certificates, "1.36.", DIFFERS),
        ("1.31.4", certificates, "1.36.", DIFFERS),
        ("1.37.1", certificates, "1.37.1", None),
        ("1.31.4", "podIdentityWebhook: {enabled: true}", "1.37.", DIFFERS),
        ("https://builds.example.com/kubernetes/v1.34.2/", "", "1.34.2", MISSING),
    ] {
        let imported = imported(&format!("{}  {field}\n", CLUSTER.replace("v1.33.2", given))).unwrap();
        assert!(imported.spec.contains(&format!("kubernetes = \"{chosen}")), "{given} {field}");
        assert_eq!(imported.notes.iter().find(|note| note.field == "kubernetesVersion").map(|note| note.kind), kind, "{given}");
    }
}

fn list_missing(text: &str) -> Vec<String> {
    imported(text).unwrap().notes.into_iter().filter(|note| note.kind == Kind::Missing).map(|note| note.field).collect()
}

#[test]
fn what_no_longer_does_its_job_is_missing() {
    let with_policy = format!("{CLUSTER}  externalPolicies: {{node: ['arn:aws:iam::aws:policy/a']}}\n{}", group("n", "Node", ""));
    let mapping = "{arn: 'arn:aws:iam::111122223333:role/a', username: 'a:{{SessionName}}', groups: [a]}";
    for (text, field) in [
        (CLUSTER.replace("Public", "Private"), "SSH"),
        (format!("{CLUSTER}  kubeAPIServer: {{image: a}}"), "kubeAPIServer.image"),
        (format!("{CLUSTER}  authentication: {{aws: {{identityMappings: [{mapping}]}}}}"), "authentication.aws.identityMappings"),
        (format!("{CLUSTER}{}", group("m", "Master", "  iam: {profile: old}")), "iam.profile"),
        (CLUSTER.replace("1.33", "1.28") + &group("n", "Node", "  image: ami-0123456789abcdef0"), "image"),
        (with_policy.replace("1.33", "1.26"), "instanceMetadata"),
        (format!("{with_policy}  instanceMetadata: {{httpTokens: optional}}"), "instanceMetadata"),
    ] {
        assert_eq!(list_missing(&text), [field], "{text}");
    }
    assert!(list_missing(&with_policy).is_empty());
}

#[test]
fn what_had_no_effect_or_is_so_anyway_is_not_missing() {
    for field in [
        "networkID: vpc-0123456789abcdef0\n  additionalNetworkCIDRs: [10.9.0.0/16]",
        "externalPolicies: {bastion: ['arn:aws:iam::aws:policy/a']}",
        "serviceAccountIssuerDiscovery: {discoveryStore: 's3://keys', additionalAudiences: [sts.amazonaws.com]}",
    ] {
        assert!(list_missing(&format!("{CLUSTER}  {field}")).is_empty(), "{field}");
    }
    assert_eq!(inspect(&with("topology: {dns: {type: Private}}", ""), "/api/dns_zone"), (Value::Null, None));
}

#[test]
fn groups_in_public_subnets_stay_public_beside_private_ones() {
    let cluster = CLUSTER.replace("1b, type: Public", "1b, type: Private");
    for (role, subnets, public, kind) in
        [("Node", "[a]", json!(true), None), ("Master", "[a]", json!(true), None), ("Node", "[a, b]", Value::Null, MISSING)]
    {
        let groups = group("first", role, "").replace("[a]", subnets) + &group("inner", "Node", "").replace("[a]", "[b]");
        assert_eq!(inspect(&imported(&(cluster.clone() + &groups)).unwrap(), "/instance_group/0/public"), (public, kind));
    }
}

#[test]
fn pods_that_lose_the_workers_role_get_an_example_with_its_policies() {
    let spec = with("externalPolicies: {node: ['arn:aws:iam::aws:policy/a']}", "instanceMetadata: {httpTokens: optional}").spec;
    let example: Value = toml::from_str(&spec[spec.find("[[pod_roles]]").unwrap()..].replace("# ", "")).unwrap();
    assert_eq!(example["pod_roles"][0]["policies"], json!(["arn:aws:iam::aws:policy/a"]));
}

#[test]
fn the_autoscaler_keeps_the_nodes_that_it_keeps_in_kops() {
    for (field, value) in [("", "true"), ("skipNodesWithLocalStorage: false", "false")] {
        let imported = with(&format!("clusterAutoscaler: {{enabled: true, {field}}}"), "maxSize: 5");
        assert_eq!(inspect(&imported, "/features/args/cluster-autoscaler/skip-nodes-with-local-storage").0, value);
    }
}

#[test]
fn a_field_that_kops_lacks_gets_its_likely_spelling_or_place() {
    for (of_cluster, of_group, kind, words) in [
        ("kubernetesAPIAccess: [10.0.0.0/8]", "", Kind::Unknown, "did you mean kubernetesApiAccess?"),
        ("", "rootVolumeSzie: 30", Kind::Unknown, "did you mean rootVolumeSize?"),
        ("machineType: m5.large", "", Kind::Unknown, "of an InstanceGroup"),
        ("iam: {additionalPolicies: {node: a}}", "", Kind::Unknown, "of the Cluster"),
        ("colour: blue", "", Kind::Unknown, "no such field"),
        ("", "rootVolumeSize: large", Kind::Missing, "cannot use this value"),
    ] {
        let notes = with(of_cluster, of_group).notes;
        assert!(notes[0].kind == kind && notes[0].text.contains(words), "{:?}", notes[0]);
    }
}

#[test]
fn what_the_files_do_not_say_is_named() {
    let worker = |more: &str| group("nodes", "Node", more);
    let webhook = "  podIdentityWebhook: {enabled: true}\n";
    for (text, words) in [
        (CLUSTER.to_owned(), &["6443, not 443", "RuntimeDefault", "4,096", "so the spec has none", "--cilium"][..]),
        (format!("{CLUSTER}  authentication: {{aws: {{image: a}}}}\n"), &["nobody logs in by IAM"]),
        (CLUSTER.replace("sshAccess: *office", "sshAccess: []"), &["admits nobody", "--tunnel"]),
        (format!("{CLUSTER}{webhook}{}", worker("  image: ami-0123456789abcdef0\n")), &["cgroup v2"]),
        (format!("{CLUSTER}{}", worker("  iam: {profile: 'arn:aws:iam::1:instance-profile/a'}\n")), &["no machine could join"]),
    ] {
        let Imported { notes, spec, .. } = imported(&text).unwrap();
        assert!(!spec.contains("203.0.113"), "{spec}");
        for word in words {
            assert!(notes.iter().any(|note| note.text.contains(word)), "{word}: {notes:?}");
        }
    }
    let options = kubewright::kops::Options { wants_cilium: true, ..Default::default() };
    assert!(kubewright::kops::import(&[("k.yaml".into(), CLUSTER.into())], &options).unwrap().spec.contains("cni = \"cilium\""));
}
