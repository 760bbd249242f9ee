//! Who may reach what: what locks the user out, and what lets the whole internet in.

use crate::cluster::{Clients, Image, ProxyCommand, Role, SshAddress};
use crate::spec::file::SpecFile;
use crate::spec::place::{At, value};
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::read::List;
use crate::spec::values::words::Reach;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    let api = spec.api.as_ref().and_then(|api| api.value.access.as_ref());
    let ssh = spec.ssh.as_ref().and_then(|ssh| ssh.value.access.as_ref());
    let node_ports = spec.node_ports.as_ref().and_then(|ports| ports.value.access.as_ref());
    let has_proxy = spec.ssh.as_ref().is_some_and(|ssh| ssh.value.proxy_command.is_some());
    let lists = [
        ("api.access", "the Kubernetes API", api, Some("kubectl and `validate` will not work from here")),
        (
            "ssh.access",
            "SSH",
            ssh,
            (!has_proxy).then_some("kubewright itself cannot bootstrap the machines, unless it runs inside the VPC"),
        ),
        ("node_ports.access", "NodePorts", node_ports, None),
    ];
    for (key, words, list, locked_out) in lists {
        let Some(list) = list else { continue };
        repeated(list, ToString::to_string, findings);
        for cidr in list.value.items.iter().filter(|cidr| cidr.value.is_everybody()) {
            let message = format!("the whole internet may reach {words}");
            findings.warning(&cidr.span, Fault::new(Code::OpenToAll, message).help("name the networks that need it"));
        }
        if let Some(consequence) = locked_out
            && list.value.written == 0
        {
            let message = format!("`{key}` is empty, so nobody outside the cluster may reach {words}: {consequence}");
            findings.warning(
                &list.span,
                Fault::new(Code::NobodyMayReach, message).help("list your own network: access = [\"203.0.113.0/24\"]"),
            );
        }
    }
    match spec.network.as_ref().map(|network| network.value.ipv6.is_some()) {
        Some(true) => warn_of_unused_ipv6(spec, api, ssh.filter(|_| !has_proxy), findings),
        Some(false) => [api, ssh, node_ports].into_iter().flatten().for_each(|list| refuse_ipv6(list, findings)),
        None => {}
    }
    if let Some(sans) = spec.api.as_ref().and_then(|api| api.value.sans.as_ref()) {
        repeated(sans, |san| san.0.clone(), findings);
    }
    if let Some(ports) = spec.network.as_ref().and_then(|network| network.value.ports.as_ref()) {
        repeated(ports, ToString::to_string, findings);
    }
    route(spec, findings);
    check_public_groups(spec, findings);
    check_ssm_agent(spec, findings);
}

type Networks = At<List<Clients>>;

fn refuse_ipv6(list: &Networks, findings: &mut Findings) {
    for cidr in list.value.items.iter().filter(|cidr| cidr.value.is_ipv6()) {
        let message = "an IPv6 network needs a cluster that is created with [network.ipv6]";
        findings.error(&cidr.span, Fault::new(Code::Cidr, message));
    }
}

fn warn_of_unused_ipv6(spec: &SpecFile, api: Option<&Networks>, ssh: Option<&Networks>, findings: &mut Findings) {
    let has_balancer = spec.api.as_ref().is_some_and(|api| api.value.load_balancer.is_some());
    let first = api.and_then(|list| list.value.items.iter().find(|cidr| cidr.value.is_ipv6()));
    if let Some(cidr) = first.filter(|_| !has_balancer) {
        let message = "the API's name has IPv6 addresses only with api.load_balancer";
        findings.warning(&cidr.span, Fault::new(Code::NoRoute, message));
    }
    if let Some(list) = ssh.filter(|list| !list.value.items.is_empty() && list.value.values().all(|cidr| cidr.is_ipv6())) {
        let message = "`ssh.access` has no IPv4 network, and kubewright connects over IPv4";
        findings.warning(&list.span, Fault::new(Code::NobodyMayReach, message));
    }
}

/// kubewright installs everything over SSH, so the image has to bring the agent.
fn check_ssm_agent(spec: &SpecFile, findings: &mut Findings) {
    let Some(command) = spec.ssh.as_ref().and_then(|ssh| ssh.value.proxy_command.as_ref()) else { return };
    let mut images = spec.instance_group.iter().flat_map(|groups| groups.value.values()).filter_map(|keys| keys.image.as_ref());
    let has_debian = images.any(|image| matches!(image.value, Image::Alias(alias) if alias.as_str().starts_with("debian")));
    if has_debian && ProxyCommand(command.value.0.clone()).uses_session_manager() {
        let message = "Session Manager needs the SSM agent: Ubuntu has it, Debian does not";
        findings.warning(&command.span, Fault::new(Code::NoRoute, message));
    }
}

fn check_public_groups(spec: &SpecFile, findings: &mut Findings) {
    let topology = spec.network.as_ref().and_then(|network| value(&network.value.topology));
    let groups = || spec.instance_group.iter().flat_map(|groups| groups.value.values());
    let has_private_plane =
        groups().any(|keys| value(&keys.role) == Some(Role::ControlPlane) && value(&keys.public) != Some(true));
    for keys in groups() {
        let Some(public) = &keys.public else { continue };
        let message = match value(&keys.role) {
            _ if topology == Some(Reach::Public) => {
                "`public` needs network.topology = \"private\"; without that, all groups are public"
            }
            Some(Role::ControlPlane) if public.value && has_private_plane => {
                "control-plane groups must be all public or all private"
            }
            Some(Role::Bastion) if !public.value => "a bastion is always public",
            _ => continue,
        };
        findings.error(&public.span, Fault::new(Code::Nat, message));
    }
}

/// AWS refuses the same rule twice.
fn repeated<T>(list: &At<List<T>>, text: impl Fn(&T) -> String, findings: &mut Findings) {
    let mut seen = std::collections::BTreeSet::new();
    for item in &list.value.items {
        let words = text(&item.value);
        if !seen.insert(words.clone()) {
            findings.error(&item.span, Fault::new(Code::Repeated, format!("{words} is listed twice")));
        }
    }
}

/// Which way SSH takes, and whether a bastion is on it.
fn route(spec: &SpecFile, findings: &mut Findings) {
    let (Some(network), Some(ssh), Some(groups)) = (&spec.network, &spec.ssh, &spec.instance_group) else { return };
    let Some(topology) = &network.value.topology else { return };
    let bastions = || groups.value.values().filter(|keys| keys.role.as_ref().is_some_and(|role| role.value == Role::Bastion));
    let address = ssh.value.address.as_ref();
    let private = address.map_or(topology.value == Reach::Private, |address| address.value == SshAddress::Private);
    let no_bastion = bastions().next().is_none() && groups.value.items.len() == groups.value.written;
    // Whoever admits a prefix list or a security group to an existing VPC has a network that leads there.
    let mut clients = ssh.value.access.iter().flat_map(|list| list.value.values());
    let has_route = network.value.vpc.is_some() && clients.any(|clients| clients.range().is_none());
    match (topology.value, private) {
        (Reach::Private, false) if no_bastion => {
            let span = address.map(|address| address.span.clone()).unwrap_or_default();
            let fault =
                Fault::new(Code::Login, "machines of the private topology have no public address, and there is no bastion");
            findings.error(&span, fault.help("add an instance group with role = \"bastion\", or remove `address`"));
        }
        // That of the bastion is meant, which is used anyway.
        (Reach::Private, false) => {}
        (Reach::Public, false) => {
            for role in bastions().filter_map(|keys| keys.role.as_ref()) {
                let fault = Fault::new(Code::Bastion, "nothing uses this bastion: SSH goes to the machines' public addresses");
                findings.error(&role.span, fault.help("remove the group, or set ssh.address = \"private\""));
            }
        }
        (_, true) if no_bastion && !has_route && ssh.value.proxy_command.is_none() => {
            let span = address.map_or(&topology.span, |address| &address.span);
            let fault = Fault::new(
                Code::NoRoute,
                "SSH goes to private addresses and there is no bastion: kubewright needs a route into the VPC",
            );
            findings.warning(
                span,
                fault.help(
                    "add an instance group with role = \"bastion\", or run kubewright where a VPN or peering leads to the VPC",
                ),
            );
        }
        (_, true) => {}
    }
}
