//! What would shut a new cluster off: Block Public Access, its permissions boundary, and its own firewall.

use std::net::{IpAddr, Ipv4Addr};

use super::{Finding, Pending, Subject};
use crate::cluster::{Cluster, Role, Scheme, SshAddress, Topology};
use crate::desired::{ResourceId, boundary};
use crate::observed::limits::InternetBlock;

pub(super) fn list_checks(subject: Subject<'_>) -> Pending<'_> {
    let (cluster, mut pending): (_, Pending<'_>) = (subject.cluster, vec![]);
    if !subject.state.has_run() && subject.adds_machines() {
        pending.push(("VPC Block Public Access", Box::pin(check_internet_block(subject))));
        if let Some(address) = cluster.proxy.as_ref().and_then(|proxy| proxy.host.parse().ok()) {
            pending.push(("the proxy's address", Box::pin(async move { Ok(describe_hidden_proxy(cluster, address)) })));
        }
        if has_public_ssh(cluster) {
            pending.push(("ssh.access", Box::pin(check_own_address(subject))));
        }
    }
    if let Some(issuer) = &cluster.iam.issuer
        && !issuer.is_private()
        && subject.count_created(|resource| matches!(resource, ResourceId::OidcProvider(_))) > 0
    {
        pending.push(("the issuer's bucket", Box::pin(check_bucket(subject, issuer.bucket()))));
    }
    let needs = list_new_needs(subject);
    let new_roles = subject.count_created(|resource| matches!(resource, ResourceId::IamRole(_) | ResourceId::PodRole(_)));
    if let Some(arn) = &cluster.iam.permissions_boundary
        && (new_roles > 0 || !needs.is_empty())
    {
        pending.push(("the permissions boundary", Box::pin(check_boundary(subject, arn.clone(), needs))));
    }
    if let Some(arn) = boundary::choose(cluster, &ResourceId::Runner).filter(|_| boundary::is_named_by(cluster))
        && subject.count_created(|resource| *resource == ResourceId::IamRole(Role::Runner)) > 0
    {
        pending.push(("the runner's permissions boundary", Box::pin(check_boundary(subject, arn, vec![]))));
    }
    pending
}

fn describe_hidden_proxy(cluster: &Cluster, address: Ipv4Addr) -> Option<String> {
    let ranges = [("pods", cluster.network.pods), ("services", cluster.network.services)];
    let (key, range) = ranges.into_iter().find(|(_, range)| range.contains(&address))?;
    Some(format!(
        "the proxy {address} is inside network.{key} {range}, so machines may lose their route to it; choose another range"
    ))
}

fn has_public_ssh(cluster: &Cluster) -> bool {
    let is_direct = cluster.network.topology == Topology::Public && cluster.ssh.address != SshAddress::Private;
    (cluster.has_bastion() || is_direct) && cluster.ssh.proxy_command.is_none()
}

async fn check_internet_block(Subject { cloud, cluster, .. }: Subject<'_>) -> Finding {
    let is_public =
        cluster.api.load_balancer == Some(Scheme::Public) || cluster.groups.iter().any(|group| cluster.is_public(group));
    let effect = match cloud.internet_block().await? {
        InternetBlock::Off => return Ok(None),
        InternetBlock::Ingress if !is_public => return Ok(None),
        _ if cluster.network.existing.is_some() => return Err("it is on, and the exclusions of network.vpc are not read".into()),
        InternetBlock::Ingress => "nothing can reach the public addresses of a new VPC",
        InternetBlock::Bidirectional => "a new VPC is cut off from the internet in both directions",
    };
    Ok(Some(format!(
        "VPC Block Public Access is on in {}, so {effect}; name a VPC with an exclusion in network.vpc, or see docs/restricted.md",
        cluster.region()
    )))
}

/// Behind a proxy or a VPN, SSH may leave by another address than HTTPS.
async fn check_own_address(Subject { env, cluster, .. }: Subject<'_>) -> Finding {
    let address = IpAddr::V4(env.web.find_public_address().await?);
    if cluster.ssh.access.iter().any(|source| source.range().is_some_and(|range| range.contains(&address))) {
        return Ok(None);
    }
    if let Some(id) = cluster.ssh.access.iter().find(|source| source.range().is_none()) {
        return Err(format!("the addresses of {id} are not read").into());
    }
    Ok(Some(format!(
        "ssh.access lacks {address}, the public address of this machine, so a create from here would launch instances and reach \
         none; add \"{address}/32\""
    )))
}

async fn check_bucket(subject: Subject<'_>, bucket: &str) -> Finding {
    if subject.cloud.is_public_bucket(bucket).await? {
        return Ok(None);
    }
    Ok(Some(format!(
        "the issuer's bucket {bucket} is not public, so STS cannot read it; open it as docs/pod-roles.md shows, serve it at \
         iam.issuer_url, or remove iam.issuer and features.pod_roles"
    )))
}

/// Texts that an exported boundary has only if it was exported with the spec's new features.
fn list_new_needs(Subject { cluster, state, .. }: Subject<'_>) -> Vec<&str> {
    if !boundary::is_named_by(cluster) {
        return vec![];
    }
    let (now, before) = (&cluster.features, state.applied_model.as_ref().map(|model| model.features.clone()).unwrap_or_default());
    let mut needs = vec![];
    if now.load_balancer_controller && !before.load_balancer_controller {
        needs.push("IngressChanges");
    }
    if now.ecr && !before.ecr {
        needs.push("ecr:GetAuthorizationToken");
    }
    needs.extend(now.external_dns.iter().filter(|domain| !before.external_dns.contains(domain)).map(String::as_str));
    needs
}

async fn check_boundary(subject: Subject<'_>, arn: String, mut needs: Vec<&str>) -> Finding {
    const DEPLOY: &str = "deploy what `export iam-policy` prints for this spec";
    let Some(text) = subject.cloud.policy_text(&arn).await? else {
        let fix = if boundary::is_named_by(subject.cluster) { DEPLOY } else { "correct iam.permissions_boundary" };
        return Ok(Some(format!("the permissions boundary {arn} does not exist; {fix}")));
    };
    needs.retain(|need| !text.contains(&format!("\"{need}\"")));
    Ok((!needs.is_empty()).then(|| format!("the permissions boundary lacks {}; {DEPLOY}", needs.join(" and "))))
}
