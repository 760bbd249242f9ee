//! What an Auto Scaling group launches, for those who launch the same outside of it.

use crate::change::{Ref, TemplateRequest};
use crate::cluster::{Cluster, InstanceGroup};
use crate::diagnostic::Diagnostic;
use crate::operation::{UpdateRequest, prepare_update};
use crate::pki::Pki;
use crate::recipe::{Launcher, pack_cas, user_data_for};
use crate::run::keys::require_pki;
use crate::run::{Env, OperationError};

pub(crate) struct Launched {
    pub cluster: Cluster,
    pub group: InstanceGroup,
    /// Its user data is complete.
    pub template: TemplateRequest,
    /// In the order of the group's zones.
    pub subnets: Vec<Ref>,
    /// The revision of the steps that such a machine runs.
    pub bootstrap_data: Option<String>,
}

pub(crate) async fn launched(env: &Env, name: &str, group: &str, launcher: Launcher) -> Result<Launched, OperationError> {
    let (store, held) = env.held(name).await?;
    let cluster = held.state.model.clone();
    let Some(group) = cluster.scaled().map(|(group, ..)| group).find(|one| one.name == group).cloned() else {
        let known = cluster.scaled().map(|(group, ..)| group.name.clone()).collect();
        return Err(OperationError::UnknownGroup { cluster: name.into(), kind: "Auto Scaling group", name: group.into(), known });
    };
    let unapplied = || OperationError::NotApplied { cluster: name.to_owned(), revision: held.state.revision };
    if held.state.applied != held.state.revision {
        return Err(unapplied());
    }
    let request = UpdateRequest { name: Some(name.to_owned()), ..UpdateRequest::default() };
    let mut plan = Box::pin(prepare_update(env, &request)).await?.plan;
    if !plan.errors.is_empty() {
        return Err(OperationError::Refused(plan.errors));
    }
    let (mut template, subnets) = plan.launches.remove(&group.name).ok_or_else(unapplied)?;
    if subnets.iter().chain(&template.security_groups).any(|one| one.known().is_none()) {
        return Err(unapplied());
    }
    if let (Launcher::Karpenter, Some(subnet)) = (&launcher, subnets.iter().find(|subnet| plan.ipv6_on_request.contains(subnet)))
    {
        let what = format!("Karpenter's machines would get no IPv6 address in {subnet}");
        let next = format!("aws ec2 modify-subnet-attribute --subnet-id {subnet} --assign-ipv6-address-on-creation");
        return Err(OperationError::Refused(vec![Diagnostic::new(what).next(next)]));
    }
    let pki = require_pki(&store, &held.state).await?;
    template.user_data = complete_user_data(&cluster, &group, launcher, &pki)?;
    Ok(Launched { cluster, group, template, subnets, bootstrap_data: held.state.bootstrap_data.clone().map(String::from) })
}

fn complete_user_data(cluster: &Cluster, group: &InstanceGroup, launcher: Launcher, pki: &Pki) -> Result<String, OperationError> {
    let text = user_data_for(cluster, group, launcher).map_err(OperationError::Failed)?;
    Ok(text.replace(&Ref::Ca.to_string(), &pack_cas(pki).map_err(OperationError::Failed)?))
}

/// The groups whose user data EC2 would refuse with these CAs.
pub(crate) fn oversized_user_data(cluster: &Cluster, pki: &Pki) -> Result<Vec<Diagnostic>, OperationError> {
    const LIMIT: usize = 16 * 1024;
    let cas = if pki.trusts_two() { "the old and the new CA" } else { "the CA" };
    let mut problems = vec![];
    for (group, ..) in cluster.scaled() {
        let bytes = complete_user_data(cluster, group, Launcher::Group, pki)?.len();
        if bytes > LIMIT {
            let what =
                format!("instance group {}: with {cas} its user data has {bytes} bytes, and EC2 takes {LIMIT}", group.name);
            let next =
                "use a CA with a smaller certificate, such as an ECDSA one, or give the group a `count` instead of `scale`";
            let mut problem = Diagnostic::new(what);
            if cluster.proxy.as_ref().is_some_and(|proxy| proxy.ca.is_some() && proxy.credentials_env.is_none()) {
                problem = problem.row(
                    "why",
                    "proxy.ca counts too, unless proxy.no_proxy has AWS's endpoints; only its root certificate is needed",
                );
            }
            problems.push(problem.next(next));
        }
    }
    Ok(problems)
}
