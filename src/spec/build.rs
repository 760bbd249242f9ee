//! From read keys to the [`Cluster`]: defaults that depend on other keys, paths, the public key.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

mod authentication;
mod charts;
mod component_metrics;
mod components;
mod dns;
mod events_etcd;
mod features;
mod hooks;
mod hosts;
mod lost_nodes;
mod releases;
mod resources;

use super::SpecFiles;
use super::file::{ApiKeys, GroupKeys, PackageKeys, SpecFile, SshKeys};
use super::place::{At, Span, value};
use super::problem::{Code, Fault, Findings, quoted};
use super::public_key;
use super::read::{List, Map};
use super::typed::place;
use super::values::machine::{KeyText, PathText, TagKey, TagValue};
use super::values::net::Zone;
use super::values::words::{Reach, Source};
use crate::cluster::serving::can_sign_kubelets;
use crate::cluster::{
    Api, Aws, Clients, Cluster, Components, Existing, InstanceGroup, Ipv6Ranges, Launch, Machines, Nat, Network, NodeSettings,
    Packages, Platform, ProxyCommand, Role, RollingUpdate, Scaling, Ssh, SshAddress, SshAuth, Topology, Tuning, UpgradeBy,
    Volume,
};

/// What a spec is read in.
pub(crate) struct Surroundings<'a> {
    /// Folder of the spec.
    pub base: &'a Path,
    pub files: &'a dyn SpecFiles,
}

/// `None` if a problem was reported, here or before.
pub(crate) fn cluster(spec: &SpecFile, around: &Surroundings, findings: &mut Findings) -> Option<Cluster> {
    // The parts that read files come first: their problems are to be reported even if other keys are wrong.
    let ssh =
        spec.ssh.as_ref().map(|at| (&at.value, public_key_line(&at.value, around, findings), auth(&at.value, around, findings)));
    let packages = spec.packages.as_ref().and_then(|at| packages(&at.value, around, findings));
    let mut components = components::of(spec, around, findings);
    lost_nodes::spell_out(spec, components.as_mut().unwrap_or(&mut Components::default()), findings);
    component_metrics::spell_out(spec, components.as_mut().unwrap_or(&mut Components::default()), findings);
    let addons = features::addons(spec, around, findings);
    let login = authentication::build_login(spec, around, findings);
    let (all_hooks, proxy) = (hooks::all(spec, around, findings), hooks::proxy(spec, around, findings));
    let cilium = charts::cilium(spec, around, findings);
    let releases = releases::build_releases(spec, findings);
    let settings: Vec<_> = spec
        .instance_group
        .iter()
        .flat_map(|groups| groups.value.values())
        .map(|keys| components::of_group(keys, around, findings))
        .collect();

    let (aws, network) = (spec.aws.as_ref().map(|at| &at.value), &spec.network.as_ref()?.value);
    let zones = aws.iter().flat_map(|aws| &aws.zones).flat_map(|zones| zones.value.values());
    let zones: Vec<String> = zones.map(|zone| zone.0.clone()).collect();
    let reach = value(&network.topology)?;
    value(&spec.schema)?;
    let (ssh, public_key, auth) = ssh?;
    let groups = spec.instance_group.as_ref()?.value.values().zip(settings);
    let mut groups = groups.map(|(keys, settings)| group(keys, settings?, &zones, ssh)).collect::<Option<Vec<_>>>()?;
    let features = features::of(&spec.features.as_ref()?.value, findings)?;
    for group in groups.iter_mut().filter(|group| features.ecr && group.role.joins()) {
        group.settings.kubelet_args.extend(crate::cluster::ECR_FLAGS.map(|(flag, value)| (flag.to_owned(), value.to_owned())));
    }
    let (mut components, etcd) = (components?, &spec.etcd.as_ref()?.value);
    components.signed_kubelets =
        components.has(crate::cluster::Hardening::VerifyKubelets) && can_sign_kubelets(&components, &groups);
    Some(Cluster {
        runner: build_runner(spec, &zones),
        name: value(&spec.name)?.0,
        kubernetes: value(&spec.kubernetes)?,
        platform: match aws.and_then(|aws| value(&aws.region)) {
            Some(region) => Platform::Ec2(Aws { region: region.0, zones }),
            None => Platform::Hosts,
        },
        network: Network {
            cidr: value(&network.cidr)?.0,
            pods: value(&network.pods)?.0,
            services: value(&network.services)?.0,
            ipv6: match &network.ipv6 {
                Some(at) => Some(Box::new(Ipv6Ranges { pods: value(&at.value.pods)?.0, services: value(&at.value.services)?.0 })),
                None => None,
            },
            cni: value(&network.cni)?,
            kube_proxy: value(&network.kube_proxy)?,
            ports: network.ports.as_ref()?.value.values().copied().collect(),
            existing: value(&network.vpc).map(|vpc| {
                let [subnets, utility_subnets] =
                    [&network.subnets, &network.utility_subnets].map(|list| sorted(list, |name| &name.0));
                Box::new(Existing { vpc: vpc.0, subnets, utility_subnets })
            }),
            underlay: Box::new(hosts::underlay(network)?),
            topology: match reach {
                Reach::Public => Topology::Public,
                Reach::Private => Topology::Private { nat: value(&network.nat).unwrap_or(Nat::PerZone) },
            },
        },
        api: spec.api.as_ref().map_or(Some(Api::default()), |keys| api(&keys.value))?,
        ssh: Ssh {
            user: value(&ssh.user).map(|user| user.0),
            port: u16::try_from(value(&ssh.port).map_or(22, |port| port.0)).ok()?,
            public_key: public_key?,
            auth: auth?,
            authorized_keys: ssh.authorized_keys.as_ref()?.value.values().map(|key| key.0.clone()).collect(),
            access: cidrs(&ssh.access)?,
            address: match reach {
                Reach::Public => value(&ssh.address).unwrap_or(SshAddress::Public),
                // Only the bastion has a public address.
                Reach::Private => SshAddress::Private,
            },
            host_keys: value(&ssh.host_keys)?,
            proxy_command: value(&ssh.proxy_command).map(|command| ProxyCommand(command.0)),
        },
        node_ports: cidrs(&spec.node_ports.as_ref()?.value.access)?,
        tags: tags(&spec.tags)?,
        packages: packages?,
        login: login?,
        runtime_sources: Box::new(components::runtime_sources(&spec.packages.as_ref()?.value)),
        components: Box::new(components),
        prevent_destroy: value(&spec.prevent_destroy)?,
        timeout_factor: value(&spec.timeout_factor)?.0,
        snapshots_kept: value(&etcd.snapshots_kept)?.0,
        snapshots_kept_for: value(&etcd.snapshots_kept_for).map(|days| days.0),
        etcd_volume: etcd.volume.as_ref().and_then(|at| build_volume(&at.value, Volume::ETCD_GIB)).map(Box::new),
        schedule: features::schedule(etcd),
        hooks: all_hooks?,
        extras: Box::new(hooks::extras(&spec.packages.as_ref()?.value.extra, &spec.sysctls)),
        proxy: proxy?,
        cilium: Box::new(cilium?),
        releases: Box::new(releases),
        features,
        addons: addons?,
        iam: features::iam(spec)?,
        registries: spec.registries.as_ref()?.value.values().map(hosts::registry).collect::<Option<_>>()?,
        groups,
    })
}

fn build_runner(spec: &SpecFile, zones: &[String]) -> Option<Box<InstanceGroup>> {
    let repair = spec.repair.as_ref().map(|at| &at.value).filter(|repair| value(&repair.runner) == Some(true))?;
    Some(Box::new(crate::cluster::runner::build_group(value(&repair.machine_type)?.0, zones.to_vec())))
}

fn api(keys: &ApiKeys) -> Option<Api> {
    let endpoint = hosts::endpoint(keys);
    let mut sans: Vec<String> = keys.sans.as_ref()?.value.values().map(|san| san.0.clone()).collect();
    sans.extend(endpoint.as_ref().map(|endpoint| endpoint.address.clone()).filter(|address| !sans.contains(address)));
    Some(Api {
        dns_zone: value(&keys.dns_zone).map(|zone| zone.0).unwrap_or_default(),
        sans,
        access: cidrs(&keys.access)?,
        endpoint,
        load_balancer: value(&keys.load_balancer),
        tcp_health_check: value(&keys.tcp_health_check).unwrap_or_default(),
    })
}

fn group(keys: &GroupKeys, settings: NodeSettings, cluster_zones: &[String], ssh: &SshKeys) -> Option<InstanceGroup> {
    let role = value(&keys.role)?;
    let hosts = keys.hosts.iter().flat_map(|hosts| hosts.value.values()).map(|host| hosts::host(host, keys, ssh));
    let types = keys.machine_type.iter().map(|at| &at.value).chain(keys.machine_types.iter().flat_map(|at| at.value.values()));
    let types: Vec<String> = types.map(|name| name.0.clone()).collect();
    let machines = match types.first() {
        Some(first) => {
            let launch = Box::new(launch(keys, role, first.clone(), cluster_zones)?);
            match keys.scale {
                Some(_) => Machines::AutoScaling { launch, scaling: scaling(keys, &types)?, detached: 0 },
                None => Machines::Instances { launch, count: keys.size()?.value },
            }
        }
        None => Machines::Hosts(hosts.collect::<Option<_>>()?),
    };
    let rolling = &keys.rolling_update.as_ref()?.value;
    let mut group = InstanceGroup {
        name: value(&keys.name)?.0,
        role,
        machines,
        ssh_user: value(&keys.ssh_user).map(|user| user.0),
        labels: keys.labels.as_ref()?.value.0.iter().map(|(k, v)| (k.value.0.clone(), v.value.0.clone())).collect(),
        taints: keys.taints.as_ref()?.value.values().cloned().collect(),
        run_workloads: value(&keys.run_workloads)? && role.serves_api(),
        rolling_update: RollingUpdate {
            max_surge: value(&rolling.max_surge)?,
            max_unavailable: value(&rolling.max_unavailable)?,
            drain_timeout: value(&rolling.drain_timeout)?.0,
            on_drain_timeout: value(&rolling.on_drain_timeout)?,
            wait_for_pods: value(&rolling.wait_for_pods)?.0,
            single_replicas: value(&rolling.single_replicas)?,
            upgrade: if keys.scale.is_some() { UpgradeBy::Replace } else { value(&rolling.upgrade)? },
        },
        settings,
        extras: hooks::extras(&keys.extra_packages, &keys.sysctls),
    };
    group.add_gpu_marks();
    Some(group)
}

fn scaling(keys: &GroupKeys, machine_types: &[String]) -> Option<Scaling> {
    let scale = &keys.scale.as_ref()?.value;
    Some(Scaling {
        min: value(&scale.min)?.0,
        max: value(&scale.max)?.0,
        initial: value(&scale.initial).map(|count| count.0),
        machine_types: machine_types.to_vec(),
        spot: value(&keys.spot)?,
        on_demand_base: value(&keys.on_demand_base)?.0,
    })
}

fn build_volume(keys: &super::file::VolumeKeys, default_gib: u32) -> Option<Volume> {
    Some(Volume {
        size_gib: value(&keys.size_gib).map_or(default_gib, |size| size.0),
        kind: value(&keys.kind)?.0,
        tuning: Tuning {
            iops: value(&keys.iops).map(|iops| iops.0),
            throughput: value(&keys.throughput).map(|speed| speed.0),
            kms_key: value(&keys.kms_key).map(|key| key.0),
        },
    })
}

fn launch(keys: &GroupKeys, role: Role, machine_type: String, cluster_zones: &[String]) -> Option<Launch> {
    let own: Option<&List<Zone>> = keys.zones.as_ref().map(|at| &at.value);
    let wanted = |zone: &&String| own.is_none_or(|own| own.values().any(|wanted| wanted.0 == **zone));
    Some(Launch {
        zones: cluster_zones.iter().filter(wanted).cloned().collect(),
        machine_type,
        image: value(&keys.image)?,
        volume: build_volume(&keys.volume.as_ref()?.value, role.default_volume_gib())?,
        tags: tags(&keys.tags)?,
        security_groups: sorted(&keys.security_groups, |name| &name.0),
        subnets: sorted(&keys.subnets, |name| &name.0),
        spot: value(&keys.spot)? && keys.scale.is_none(),
        public: value(&keys.public) == Some(true),
        instance_profile: value(&keys.instance_profile).map(|name| name.0),
        metadata_hop_limit: u8::try_from(value(&keys.metadata_hop_limit)?.0).ok()?,
    })
}

/// A list whose order and repeats mean nothing.
fn sorted<T, V: Clone + Ord>(list: &Option<At<List<T>>>, inner: impl Fn(&T) -> &V) -> Vec<V> {
    let all: BTreeSet<&V> = list.iter().flat_map(|list| list.value.values()).map(inner).collect();
    all.into_iter().cloned().collect()
}

fn cidrs(list: &Option<At<List<Clients>>>) -> Option<Vec<Clients>> {
    Some(list.as_ref()?.value.values().cloned().collect())
}

fn tags(map: &Option<At<Map<TagKey, TagValue>>>) -> Option<BTreeMap<String, String>> {
    Some(map.as_ref()?.value.0.iter().map(|(key, value)| (key.value.0.clone(), value.value.0.clone())).collect())
}

fn public_key_line(ssh: &SshKeys, around: &Surroundings, findings: &mut Findings) -> Option<String> {
    let at = ssh.public_key.as_ref()?;
    let read = match &at.value {
        KeyText::Line(line) => public_key::one_line(line, line, findings.ground),
        KeyText::File(path) => {
            let file = resolve(path, &at.span, around, findings)?;
            match around.files.read(&file).map(String::from_utf8) {
                Ok(Ok(text)) => public_key::one_line(&text, &path.0, findings.ground),
                Ok(Err(_)) => {
                    Err(Fault::new(Code::PublicKey, format!("{} is not an OpenSSH public key, but binary", quoted(&path.0))))
                }
                Err(reason) => {
                    Err(Fault::new(Code::PublicKey, format!("the public key {} cannot be read: {reason}", quoted(&path.0)))
                        .help("`ssh-keygen -t ed25519` generates a key pair; then name the file that ends with .pub"))
                }
            }
        }
    };
    read.map_err(|fault| findings.error(&at.span, fault)).ok()
}

fn auth(ssh: &SshKeys, around: &Surroundings, findings: &mut Findings) -> Option<SshAuth> {
    match (around.files.private_key(), &ssh.private_key) {
        (Some(named), _) => Some(SshAuth::KeyFile(named)),
        (None, Some(at)) => resolve(&at.value, &at.span, around, findings).map(SshAuth::KeyFile),
        (None, None) => Some(SshAuth::Agent),
    }
}

fn packages(keys: &PackageKeys, around: &Surroundings, findings: &mut Findings) -> Option<Packages> {
    match value(&keys.source)? {
        Source::Apt => Some(Packages::Apt {
            mirror: value(&keys.mirror).map(|url| url.0),
            signing_key: value(&keys.signing_key).map(|key| key.0),
            key_text: match &keys.signing_key_file {
                Some(at) => Some(signing_key(at, around, findings)?),
                None => None,
            },
        }),
        Source::Bundle => {
            let at = keys.bundle.as_ref()?;
            let instead = around.files.bundle();
            let named = instead.as_ref().map_or_else(|| at.value.0.clone(), |instead| instead.display().to_string());
            let folder = instead.or_else(|| resolve(&at.value, &at.span, around, findings))?;
            if let Err(reason) = around.files.read(&folder.join("VERSION")) {
                let message = format!("there is no bundle in {}: its file VERSION cannot be read: {reason}", quoted(&named));
                let fault = Fault::new(Code::Packages, message).help(
                    "create the bundle first (kubewright bundle create -f FILE); or give its path: --bundle DIR; or remove \
                        [packages], so that packages come from the apt repository",
                );
                findings.error(&at.span, fault);
                return None;
            }
            Some(Packages::Bundle(folder))
        }
    }
}

fn signing_key(at: &At<PathText>, around: &Surroundings, findings: &mut Findings) -> Option<String> {
    let reason = match components::text(&resolve(&at.value, &at.span, around, findings)?, 64 * 1024, around) {
        Ok(text) if text.contains("PRIVATE KEY") => "it holds a private key".into(),
        Ok(text) if text.contains("-----BEGIN PGP PUBLIC KEY BLOCK-----") => return Some(text),
        Ok(_) => "it holds no ASCII-armored PGP public key".into(),
        Err(reason) => reason,
    };
    let fault = Fault::new(Code::Packages, format!("the signing key {} cannot be used: {reason}", quoted(&at.value.0)));
    findings.error(&at.span, fault.help("name a copy of the repository's Release.key"));
    None
}

/// Resolves a file whose content goes into the state and onto machines. Warns if a review of the spec's directory would miss it.
pub(super) fn resolve_content(path: &PathText, span: &Span, around: &Surroundings, findings: &mut Findings) -> Option<PathBuf> {
    let found = resolve(path, span, around, findings)?;
    let real = around.files.resolve_links(&found).zip(around.files.resolve_links(around.base));
    if let Some((file, _)) = real.filter(|(file, directory)| !file.starts_with(directory)) {
        let file = quoted(&file.display().to_string());
        let message =
            format!("this reads {file} from outside the spec's directory; its content goes into the state and onto machines");
        findings.warning(span, Fault::new(Code::Path, message));
    }
    Some(found)
}

pub(super) fn resolve(path: &PathText, span: &Span, around: &Surroundings, findings: &mut Findings) -> Option<PathBuf> {
    let found = place(&path.0, around.base, around.files.home().as_deref());
    if found.is_none() {
        let message = format!("{} needs a home directory, and none is known", quoted(&path.0));
        findings.error(span, Fault::new(Code::Path, message).help("set HOME, or write the whole path"));
    }
    found
}
