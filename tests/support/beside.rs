//! What is in an account beside kubewright's own: the network of others, and what a cluster's controllers make.

use kubewright::change::{Change, Ref, Tags};
use kubewright::cloud::fake::FakeCloud;
use kubewright::desired::{Leftover, Peer, Protocol, Rule, tags};
use kubewright::observed::{Balancer, Claimed, NetworkInterface, Route};

use super::world::{NAME, SMALL, World, edit};

pub const SSM: &str = "arn:aws:iam::aws:policy/AmazonSSMManagedInstanceCore";

/// [`SMALL`] with more keys at its top.
pub fn with(keys: &str) -> String {
    edit(SMALL, "\n[ssh]", &format!("{keys}\n\n[ssh]"))
}

/// Every feature, and a role for workers.
pub fn everything() -> String {
    with(&format!(
        "features = {{ cloud_controller = true, volumes = true, volume_snapshots = true, metrics_server = true }}\n\
         etcd.snapshot_every = \"1h\"\niam.node_policies = [\"{SSM}\"]\ntags.team = \"blue\""
    ))
}

/// A spec whose API has a load balancer.
pub fn balanced(spec: &str) -> String {
    let key = "load_balancer = \"public\"";
    spec.replace("api = { ", &format!("api = {{ {key}, ")).replace("[api]", &format!("[api]\n{key}"))
}

/// The same cluster on EC2 with IPv6, also for clients of its API.
pub fn dual_stack(spec: &str) -> String {
    let edit = "network.cni = 'cilium'; network.ipv6 = {}; api.access += '2001:db8:1::/48'";
    super::edits::Spec::parse(spec).edited(edit).unwrap().text()
}

/// In the public subnet of [`their_network`], with a cloud controller.
pub fn tenant() -> String {
    with("network = { vpc = \"tag:Name=shared\", subnets = [\"tag:tier=public\"] }\nfeatures.cloud_controller = true")
}

pub fn tagged(key: &str, value: &str) -> Tags {
    Tags::from([(key.to_owned(), value.to_owned())])
}

/// Made long ago, so that every call knows it.
fn made(cloud: &FakeCloud, change: Change) -> String {
    let delays = cloud.edit(|account| std::mem::take(&mut account.options.delays));
    let id = cloud.plant(&change).unwrap().id.unwrap_or_default();
    cloud.set_options(|options| options.delays = delays);
    id
}

/// What `clusters/existing-vpc.toml` names. Private subnets have the main table, which leads to a transit gateway.
pub fn their_network(cloud: &FakeCloud) -> String {
    let made = |change| Ref::Known(made(cloud, change));
    let vpc = made(Change::CreateVpc { ipv6: false, cidr: "10.50.0.0/16".parse().unwrap(), tags: tagged("Name", "shared") });
    let (id, gateway) = (vpc.to_string(), made(Change::CreateInternetGateway { tags: Tags::new() }));
    made(Change::AttachInternetGateway { gateway: gateway.clone(), vpc: vpc.clone() });
    let table = made(Change::CreateRouteTable { vpc: vpc.clone(), token: id.clone(), tags: Tags::new() });
    made(Change::CreateRoute { table: table.clone(), destination: Default::default(), target: gateway, nat: false });
    for (n, (tier, zone)) in [("public", 'a'), ("public", 'b'), ("private", 'a'), ("private", 'b')].into_iter().enumerate() {
        let (cidr, zone) = (format!("10.50.{n}.0/28").parse().unwrap(), format!("us-east-1{zone}"));
        let subnet = made(Change::CreateSubnet { ipv6: None, vpc: vpc.clone(), cidr, zone, tags: tagged("tier", tier) });
        if tier == "public" {
            made(Change::AssociateRouteTable { table: table.clone(), subnet });
        }
    }
    let name = "database-clients";
    made(Change::CreateSecurityGroup { vpc, name: name.into(), description: name.into(), tags: tagged("Name", name) });
    cloud.edit(|account| {
        let main = account.route_tables.values_mut().find(|table| table.vpc == id).unwrap();
        main.routes.push(Route { destination: "0.0.0.0/0".into(), target: "tgw-1".into(), state: "active".into() });
        account.hosted_zones.values_mut().flat_map(|zone| &mut zone.seen.vpcs).for_each(|vpcs| vpcs.push(id.clone()));
    });
    id
}

/// A classic balancer with its group, and a network one with its target group, as the cloud controller makes them. Their target is the cluster's
/// worker, or another instance.
pub fn balancers(world: &World, name: &str, other: Option<&str>) {
    let (cloud, worker) = (&world.cloud, world.instance("nodes-us-east-1a-1"));
    let machine = cloud.edit(|account| account.instances[&worker].clone());
    let mut tags = tagged(&tags::of_kubernetes(NAME), "owned");
    let (vpc, of_group) = (Ref::Known(machine.vpc.clone()), format!("k8s-elb-{name}"));
    let group =
        made(cloud, Change::CreateSecurityGroup { vpc, name: of_group.clone(), description: of_group, tags: tags.clone() });
    tags.extend(tagged("kubernetes.io/service-name", &format!("shop/{name}")));
    let targets = vec![other.unwrap_or(&worker).to_owned()];
    let arn = |kind: &str| format!("arn:aws:elasticloadbalancing:us-east-1:123456789012:{kind}/{name}/1");
    let one = |kind, id| Balancer {
        kind,
        id,
        name: name.into(),
        security_groups: vec![],
        targets: vec![],
        balancers: vec![],
        tags: tags.clone(),
    };
    let all = [
        Balancer {
            security_groups: vec![group.clone()],
            targets: targets.clone(),
            ..one(Leftover::ClassicBalancer, name.into())
        },
        one(Leftover::Balancer, arn("loadbalancer/net")),
        Balancer { targets, balancers: vec![arn("loadbalancer/net")], ..one(Leftover::TargetGroup, arn("targetgroup")) },
    ];
    for (n, one) in all[..2].iter().enumerate() {
        cloud.plant_interface(NetworkInterface {
            id: format!("eni-{name}{n}"),
            subnet: machine.seen.subnet.clone().unwrap(),
            groups: one.security_groups.clone(),
            description: one.interfaces(),
            instance: None,
            requester: Some("amazon-elb".into()),
        });
    }
    let rule = |peer, description| Rule { egress: false, protocol: Protocol::All, ports: None, peer, description };
    let rules = [
        rule(Peer::Foreign(group), String::new()),
        rule(Peer::Cidr(Default::default()), format!("kubernetes.io/rule/nlb/client={name}")),
    ];
    cloud.edit(|account| {
        account.balancers.extend(all.map(|one| (machine.vpc.clone(), one)));
        account.security_groups.get_mut(&machine.seen.security_groups[0]).unwrap().rules.extend(rules);
    });
}

/// A volume and its snapshot, as the driver of the cluster with this uid makes them.
pub fn claim(world: &World, name: &str, uid: &str) {
    let mut tags = tagged(tags::CLAIMED_IN, uid);
    tags.extend(
        [("namespace", "shop"), ("name", name)]
            .map(|(key, value)| (format!("kubernetes.io/created-for/pvc/{key}"), value.into())),
    );
    let one = |(kind, prefix)| Claimed { kind, id: format!("{prefix}-{name}"), size_gib: 20, tags: tags.clone() };
    world.cloud.edit(|account| account.claimed.extend([(Leftover::Volume, "vol"), (Leftover::VolumeSnapshot, "snap")].map(one)));
}

/// README's spec with a second zone, an Ingress controller, names, a colleague and a Spot group.
pub fn grow_first_cluster(spec: &str) -> String {
    let spec = spec.replacen("zones = [\"us-east-1a\"]", "zones = [\"us-east-1a\", \"us-east-1b\"]", 1);
    let features = "[features]\nload_balancer_controller = true\nexternal_dns = [\"apps.k8s.example.com\"]\n";
    let tables = r#"
[[login.iam]]
arn = "arn:aws:iam::123456789012:user/bob"
groups = ["developers"]

[[login.bindings]]
group = "developers"
cluster_role = "view"

[[instance_group]]
name = "spot"
role = "node"
machine_type = "t3.large"
scale = { min = 1, max = 2 }
spot = true
"#;
    edit(&spec, "[features]\n", features) + tables
}

/// The same cluster without a hosted zone.
pub fn zoneless(spec: &str) -> String {
    edit(spec, "dns_zone = \"k8s.example.com\", ", "")
}

/// The same cluster with subnets of its own in the VPC of [`their_network`].
pub fn own_subnets(spec: &str) -> String {
    let keys = "vpc = \"tag:Name=shared\", cidr = \"10.50.192.0/18\"";
    match spec.contains("network = { ") {
        true => edit(spec, "network = { ", &format!("network = {{ {keys}, ")),
        false => edit(spec, "\n[ssh]", &format!("network = {{ {keys} }}\n[ssh]")),
    }
}

/// An instance profile that the user has made.
pub fn plant_profile(world: &World, name: &str, role: Option<&str>) {
    let (id, role) = (format!("AIPA{name}"), role.map(str::to_owned));
    let profile = kubewright::observed::InstanceProfile { id, name: name.into(), role, ..Default::default() };
    world.cloud.edit(|account| account.profiles.insert(name.into(), profile));
}

/// [`SMALL`] with its workers in an Auto Scaling group.
pub fn scaled(min: u32, max: u32) -> String {
    edit(
        SMALL,
        "count = 1\nmachine_type = \"t3.large\"",
        &format!("scale = {{ min = {min}, max = {max} }}\nmachine_type = \"t3.large\""),
    )
}

/// A spec with an issuer, and a role for each of these service accounts.
pub fn with_pod_roles(text: &str, accounts: &[&str]) -> String {
    let role = |name: &&str| format!("{{ namespace = 'shop', service_account = '{name}', policies = ['{SSM}'] }}");
    format!(
        "iam.issuer = 's3://issuers/demo'\npod_roles = [{}]\n{text}",
        accounts.iter().map(role).collect::<Vec<_>>().join(", ")
    )
}
