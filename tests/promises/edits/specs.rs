//! The clusters that are edited, the edits, and which keys of the schema they reach.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use serde_json::Value;

pub use crate::support::edits::Spec;
use crate::support::racks::{apart, rack};
use crate::support::world::{LARGE, PRIVATE, SMALL};

impl Spec {
    /// The keys of the schema in which two specs differ.
    pub fn differences(&self, other: &Self) -> BTreeSet<String> {
        KEYS.iter().filter(|key| values(&self.0, key) != values(&other.0, key)).cloned().collect()
    }
}

/// The values of a key, in every entry of the lists above it.
fn values<'a>(tree: &'a Value, key: &str) -> Vec<&'a Value> {
    match (tree, key.split_once('.')) {
        (Value::Array(list), _) => list.iter().flat_map(|entry| values(entry, key)).collect(),
        (table, Some((first, rest))) => table.get(first).map(|below| values(below, rest)).unwrap_or_default(),
        (table, None) => Vec::from_iter(table.get(key)),
    }
}

/// Every key of the schema that holds a value: `instance_group.volume.size_gib`.
pub static KEYS: LazyLock<Vec<String>> = LazyLock::new(|| keys(&kubewright::spec::schema()));

fn keys(schema: &Value) -> Vec<String> {
    let table = schema.get("items").unwrap_or(schema);
    let each = table["properties"].as_object().into_iter().flatten().flat_map(|(name, schema)| match keys(schema) {
        below if below.is_empty() => vec![name.clone()],
        below => below.into_iter().map(|key| format!("{name}.{key}")).collect(),
    });
    each.collect()
}

const BATCH: &str = "{ name = 'batch', role = 'node', scale = { min = 2, max = 4 }, machine_type = 't3.large' }";

/// The clusters on EC2 come first. An edit that keeps to one platform is tried on the first cluster that takes it.
pub fn clusters() -> Vec<(&'static str, Spec)> {
    let of = |text: &str, edit: &str| Spec::parse(text).edited(edit).unwrap();
    let shared = "network = { vpc = 'tag:Name=shared', subnets = ['tag:one=yes'] }; aws.zones = ['us-east-1a', 'us-east-1b']; \
                  api.load_balancer = 'public'; @nodes.count = 2";
    let hosts = |etcd, planes| {
        Spec::parse(&rack("ssh.user = 'admin'", etcd, planes, &[7, 8])).edited("@planes.name = 'control-plane'").unwrap()
    };
    vec![
        ("small", of(SMALL, "tags.team = 'blue'; @nodes.count = 2")),
        ("large", of(LARGE, "api.load_balancer = 'public'; features.cloud_controller = true; tags.team = 'blue'")),
        ("private", Spec::parse(PRIVATE)),
        ("shared", of(SMALL, shared)),
        ("external-etcd", of(&apart(3, "t3.medium"), "aws.zones = ['us-east-1a', 'us-east-1b']")),
        ("zoneless", of(SMALL, "-api.dns_zone; aws.zones = ['us-east-1a', 'us-east-1b']")),
        (
            "scaled",
            of(SMALL, "aws.zones = ['us-east-1a', 'us-east-1b']; instance_group += BATCH".replace("BATCH", BATCH).as_str()),
        ),
        ("hosts", hosts(&[], &[1, 2, 3])),
        ("hosts-etcd", hosts(&[4, 5, 6], &[1])),
    ]
}

/// Edits that move, replace or lock machines, or that reach every resource. They are tried on every cluster.
pub const STRUCTURAL: &[&str] = &[
    "@nodes.name = 'workers'",
    "@nodes.count = 1; @nodes.name = 'workers'",
    "@control-plane.name = 'masters'",
    "@bastion.name = 'gate'",
    "@etcd.name = 'store'",
    "aws.zones = ['us-east-1b', 'us-east-1c']",
    "aws.zones = ['us-east-1b']; @bastion.zones = ['us-east-1b']",
    "aws.zones += 'us-east-1d'",
    "@nodes.zones = ['us-east-1b']",
    "@control-plane.zones = ['us-east-1b']",
    "@bastion.zones = ['us-east-1b']",
    "@nodes.count = 4",
    "-@batch",
    "@batch.zones = ['us-east-1b']",
    "@batch.image = 'ubuntu-24.04'",
    "-@batch.scale; @batch.count = 2",
    "@control-plane.count = 5",
    "@etcd.count = 5",
    "etcd.volume = { size_gib = 30, kind = 'gp3', iops = 4000, throughput = 250, kms_key = 'alias/ebs' }",
    "features.component_metrics = true",
    "-@nodes",
    "-@bastion; ssh.access += '10.9.0.0/16'",
    "instance_group += { name = 'more', role = 'node', count = 2, machine_type = 't3.large' }",
    "@nodes.role = 'control-plane'",
    "@nodes.image = 'ubuntu-24.04'",
    "@nodes.image = 'rocky-9'",
    "@nodes.runtime = 'cri-o'",
    "@nodes.runtime = 'containerd-upstream'; packages.containerd_mirror = 'https://example.com'",
    "@control-plane.runtime = 'containerd-upstream'; releases.containerd = { version = '2.4.3', sha256_amd64 = 'SHA256', sha256_arm64 = 'SHA256' }",
    "@batch.runtime = 'containerd-upstream'; releases.runc = { version = '1.5.4', sha256_amd64 = 'SHA256', sha256_arm64 = 'SHA256' }",
    "@control-plane.runtime = 'cri-o'",
    "@etcd.runtime = 'cri-o'",
    "@batch.runtime = 'docker'",
    "@nodes.gpu = 'nvidia'",
    "@nodes.gpu = 'nvidia'; @nodes.machine_type = 'g4dn.xlarge'",
    "@batch.gpu = 'nvidia'; @batch.machine_type = 'g4dn.xlarge'",
    "@control-plane.image = 'ubuntu-24.04'",
    "@bastion.image = 'ubuntu-24.04'",
    "@nodes.machine_type = 't3.xlarge'",
    "@control-plane.machine_type = 't3.large'",
    "ssh.public_key = 'OTHER_KEY'",
    "ssh.authorized_keys = ['OTHER_KEY']",
    "tags = { team = 'red', cost-center = '42' }",
    "tags = { name = 'x', Team = 'a', team = 'b', owner = 'R&D' }",
    "@nodes.tags = { team = 'green' }",
    "api.load_balancer = 'internal'",
    "-api.load_balancer",
    "api.tcp_health_check = true",
    "api.dns_zone = 'k8s.example.com'",
    "network.nat = 'one'",
    "network.subnets = ['tag:two=yes']",
    "@nodes.hosts += { name = 'h9', address = '10.1.0.9' }",
    "-@nodes.hosts.h7; @nodes.hosts += { name = 'h9', address = '10.1.0.9' }",
    "-@control-plane.hosts.h1; @control-plane.hosts += { name = 'h9', address = '10.1.0.9' }",
    "-@etcd.hosts.h4; @etcd.hosts += { name = 'h9', address = '10.1.0.9' }",
    "@nodes.hosts.h7.name = 'renamed'",
];

/// An edit of every other key.
pub const OTHERS: &[&str] = &[
    "schema = 2",
    "name = 'other.k8s.example.com'",
    "kubernetes = '1.34.3'",
    "prevent_destroy = true",
    "timeout_factor = 3",
    "aws.region = 'us-west-2'; aws.zones = ['us-west-2a']",
    "network.cidr = '10.30.0.0/16'",
    "network.pods = '10.244.0.0/16'",
    "network.services = '10.112.0.0/12'",
    "network.cni = 'flannel'",
    "network.cni = 'cilium'; network.kube_proxy = false",
    "network.cni = 'cilium'; network.ipv6 = { pods = 'fd00:1::/56', services = 'fd00:2::/112' }",
    "network.ports = ['ipip']",
    "network.topology = 'private'; ssh.access += '10.9.0.0/16'",
    "network.topology = 'private'; ssh.access += '10.9.0.0/16'; @nodes.public = true",
    "network.vpc = 'tag:Name=shared'; network.subnets = ['tag:tier=public']",
    "network.vpc = 'tag:Name=shared'; network.topology = 'private'; network.subnets = ['tag:tier=private']; \
     network.utility_subnets = ['tag:tier=public']",
    "network.interface = 'eth0'",
    "network.mtu = 1400",
    "network.node_cidrs = false; network.cni = 'none'",
    "network.after = ['wg-quick@wg0.service']",
    "api.dns_zone = 'example.com'",
    "api.sans = ['k8s.corp.example.com']",
    "api.endpoint = 'k8s.home.arpa'",
    "api.endpoint = '10.1.0.100'; api.loopback = true",
    "api.access = ['198.51.100.0/24']",
    "login.iam = [{ arn = 'arn:aws:iam::123456789012:role/a', groups = ['a'] }]",
    "login.oidc = [{ issuer = 'https://id.example.com', client_id = 'a', username_claim = 'sub', username_prefix = 'a:', \
     groups_claim = 'roles', groups_prefix = 'a:', required_claims.hd = 'a', denied_users = ['b'], scopes = [], ca = 'ca.crt' }]",
    "login.bindings = [{ group = 'a', cluster_role = 'edit', namespaces = ['a'] }, { user = 'b', cluster_role = 'view' }]",
    "ssh.user = 'nobody'",
    "ssh.port = 2222",
    "ssh.private_key = 'id_ed25519'",
    "ssh.agent = true",
    "ssh.proxy_command = 'nc {address} {port}'",
    "ssh.access += '198.51.100.0/24'",
    "ssh.address = 'private'",
    "ssh.host_keys = 'trust-on-first-use'",
    "node_ports.access = ['198.51.100.0/24']",
    "packages = { source = 'bundle', bundle = '../.lab/bundle' }",
    "packages = { mirror = 'https://apt.example.com', signing_key = '0123456789ABCDEF0123456789ABCDEF01234567' }",
    "api_server = { extra_args.v = '4', extra_envs.GOGC = '50', files.'a.yaml' = 'patch.yaml', extra_volumes = [VOLUME] }",
    "controller_manager = { extra_args.v = '4', extra_envs.GOGC = '50', files.'a.yaml' = 'patch.yaml', extra_volumes = [VOLUME] }",
    "scheduler = { extra_args.v = '4', extra_envs.GOGC = '50', files.'a.yaml' = 'patch.yaml', extra_volumes = [VOLUME] }",
    "etcd = { extra_args.log-level = 'warn', extra_envs.GOGC = '50' }",
    "etcd.snapshots_kept = 3",
    "etcd.events = { endpoints = ['https://events.example.com:2379'], ca = 'ca.crt' }",
    "etcd.snapshots_kept_for = '30d'",
    "etcd.snapshot_every = '1h'",
    "repair = { runner = true, machine_type = 't3.small' }",
    "kubelet.maxPods = 60",
    "containerd.oom_score = -500",
    "@nodes.runtime = 'docker'; packages = { cri_dockerd_url = 'https://example.com/a.tgz', cri_dockerd_sha256 = 'SHA256' }",
    "packages = { cri_o_mirror = 'https://example.com', cri_o_signing_key = '0123456789ABCDEF0123456789ABCDEF01234567' }",
    "@nodes.containerd.oom_score = -500",
    "@control-plane.run_workloads = true; node_ports.access = ['198.51.100.0/24']",
    "@control-plane.run_workloads = true",
    "packages.signing_key_file = 'Release.key'",
    "features.metrics_server = true; features.images.metrics-server = 'registry.example.com/metrics-server:v1'",
    "kubelet.cpuManagerPolicy = 'static'",
    "kube_proxy.mode = 'ipvs'",
    "dns = { replicas = 3, nodes_per_replica = 8, max_replicas = 9, forward = { corp = ['10.0.0.2'] } }",
    "dns.resources = { requests = { cpu = '1', memory = '1Gi' }, limits = { cpu = '2', memory = '2Gi' } }",
    "hardening = { audit_log = false, pod_security = false, deny_external_ips = false, strong_tls = false, disable_profiling = false }",
    "hardening = { short_tokens = false, collect_pods = false, seccomp = false, kubelet_limits = false, verify_kubelets = false }",
    "hardening.reserve_control_plane = true",
    "api_server.inline_files.a = 'a'; controller_manager.inline_files.a = 'a'; scheduler.inline_files.a = 'a'",
    "patches = [{ target = 'kubeletconfiguration', content = 'maxPods: 50' }]",
    "@nodes.patches = [{ target = 'kubeletconfiguration', content = 'maxPods: 50' }]",
    "packages.image_repository = 'registry.example.com/kubernetes'",
    "lost_nodes = { noticed_after = '30s', evicted_after = '1m' }",
    "patches = [{ target = 'kubeletconfiguration', kind = 'merge', file = 'patch.yaml' }]",
    "ignore_preflight_errors = ['NumCPU']",
    "features.cloud_controller = true",
    "features.volumes = true; features.volume_snapshots = true",
    "features.metrics_server = true; features.take_over = true",
    "addons = [{ name = 'own', file = 'addon.yaml', take_over = true, take_over_crds = true }]",
    "addons = [{ name = 'own', url = 'https://example.com/a.yaml', sha256 = 'SHA256' }]",
    "iam = { permissions_boundary = 'POLICY', control_plane_policies = ['POLICY'], node_policies = ['POLICY'] }",
    "registries = [{ name = 'docker.io', mirrors = ['https://mirror.example.com'] }]",
    "registries = [{ name = 'docker.io', credentials_env = 'NOT_SET_ANYWHERE' }]",
    "features.ecr = true",
    "features.ecr = true; iam.role_path = '/platform/'",
    "iam.issuer = 's3://issuers/demo'; iam.issuer_url = 'https://issuers.cdn.example.com/demo'",
    "api.access = ['pl-0123456789abcdef0']",
    "features.load_balancer_controller = true; features.external_dns = ['k8s.example.com']",
    "features.volumes = true; features.pod_roles = true; iam.issuer = 's3://issuers/demo'",
    "features = { metrics_server = true, args.metrics-server.v = '4', resources.metrics-server.limits.memory = '1Gi' }",
    "@batch.scale = { min = 3, max = 9, initial = 4 }; features.cluster_autoscaler = true",
    "-@batch.machine_type; @batch.machine_types = ['m5.large', 't3.large']; @batch.spot = true; @batch.on_demand_base = 1",
    "iam.issuer = 's3://issuers'; iam.role_annotations = true; \
     pod_roles = [{ namespace = 'a', service_account = 'b', role_arn = 'arn:aws:iam::123456789012:role/own' }]",
    "iam.issuer = 's3://issuers'; pod_roles = [{ namespace = 'a', service_account = 'b', policies = ['POLICY'], statements = [STATEMENT] }]",
    "iam.control_plane_statements = [STATEMENT]; iam.node_statements = [STATEMENT]",
    "@nodes.subnets = ['tag:two=yes']",
    "-@nodes.hosts; @nodes.hosts_from = 'outputs.json#workers'",
    "@nodes.ssh_user = 'nobody'",
    "@nodes.volume = { size_gib = 80, kind = 'gp3', iops = 4000, throughput = 250, kms_key = 'alias/ebs' }",
    "@nodes.spot = true",
    "@nodes.labels = { tier = 'web' }",
    "@nodes.taints = ['dedicated=web:NoSchedule']",
    "@nodes.security_groups = ['tag:Name=database-clients']",
    "@nodes.instance_profile = 'own'",
    "@nodes.metadata_hop_limit = 2",
    "@nodes.rolling_update = { max_surge = 0, max_unavailable = 1, upgrade = 'replace' }; @nodes.machine_type = 'm5.large'",
    "@nodes.rolling_update = { drain_timeout = '1m', on_drain_timeout = 'force', wait_for_pods = 'off', single_replicas = 'surge' }",
    "@nodes.kubelet.cpuManagerPolicy = 'static'",
    "@nodes.kubelet_args.v = '4'",
    "@nodes.patches = [{ target = 'kubeletconfiguration', kind = 'merge', file = 'patch.yaml' }]",
    "@nodes.ignore_preflight_errors = ['NumCPU']",
    "@nodes.hosts.h7.address = '10.1.0.77'",
    "@nodes.hosts.h7.private_address = '10.1.0.77'",
    "@nodes.hosts.h7.user = 'nobody'",
    "@nodes.hosts.h7.port = 2222",
    "@nodes.hosts.h7.host_key = 'OTHER_KEY'",
    "@nodes.hosts.h7.bastion = 'gate.example.com'; @nodes.hosts.h7.bastion_host_key = 'OTHER_KEY'",
    "@nodes.hosts.h7.zone = 'cellar'; @nodes.hosts.h7.labels = { disk = 'ssd' }",
    "files = [{ path = '/etc/a', source = 'patch.yaml', mode = '0600', when = 'after-join', groups = ['nodes'] }, { path = '/etc/b', content = 'b' }]",
    "files = [{ path = '/etc/a', content_env = 'PATH' }]; scripts = [{ name = 'a', file = 'patch.yaml', timeout = '1m', env = ['NOT_SET_ANYWHERE'] }]",
    "scripts = [{ name = 'a', run = 'true' }, { name = 'b', run = 'true', when = 'before-leave', groups = ['nodes'] }]",
    "packages.extra = ['nfs-common']; sysctls = { 'vm.max_map_count' = 262144 }",
    "@nodes.extra_packages = ['nfs-common']; @nodes.sysctls = { 'vm.max_map_count' = 262144 }",
    "proxy = { url = 'http://proxy.example.com:3128', no_proxy = ['.example.com'], ca = 'ca.crt' }",
    "proxy = { url = 'http://proxy.example.com:3128', credentials_env = 'NOT_SET_ANYWHERE' }",
    "addons = [{ name = 'own', chart = 'own', repository = 'https://example.com', version = '1.0.0', sha256 = 'SHA256', namespace = 'own', VALUES }]",
    "releases.pod_network = { version = '1.20.6', sha256 = 'SHA256', url = 'https://example.com/a' }",
    "releases.helm = { version = '3.22.2', sha256_amd64 = 'SHA256', sha256_arm64 = 'SHA256', mirror = 'https://example.com' }",
    "network.cni = 'cilium'; cilium = { VALUES }",
    "api.endpoint = '10.1.0.100'; api.virtual_ip = true",
    "features.local_volumes = true; features.local_volumes_path = '/srv/volumes'",
    "etcd = { snapshot_every = '1h', snapshot_to = '/srv/backup' }",
    "etcd = { snapshot_every = '1h', snapshot_to = 's3://backup', snapshot_endpoint = 'https://s3.example.com', snapshot_region = 'home', \
     snapshot_credentials_env = 'NOT_SET_ANYWHERE' }",
];

/// The edit with its long values written out.
pub fn spelled(edit: &str) -> String {
    let volume = "{ name = 'a', host_path = '/srv/a', mount_path = '/a', read_only = false, path_type = 'DirectoryOrCreate' }";
    let statement = "{ Effect = 'Allow', Action = 's3:GetObject', Resource = '*' }";
    edit.replace("STATEMENT", statement)
        .replace("VOLUME", volume)
        .replace("VALUES", "values.a = 1, values_file = 'patch.yaml', values_env.b = 'PATH'")
        .replace("SHA256", &"0".repeat(64))
        .replace("POLICY", crate::support::beside::SSM)
}
