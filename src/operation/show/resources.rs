//! `get resources`: the ids that other tools need.

use std::collections::BTreeMap;

use serde::Serialize;

use super::read::{Server, find_server};
use crate::cloud::Scope;
use crate::desired::{ResourceId, pod_roles, roles};
use crate::observed::Instance;
use crate::run::keys::stored_pki;
use crate::run::{Env, OperationError};

#[derive(Debug, Default, Serialize)]
pub struct Resources {
    pub cluster: String,
    /// The API's URL, as a kubeconfig has it.
    pub endpoint: Option<String>,
    /// The URL of the issuer of IAM roles for pods.
    pub issuer: Option<String>,
    pub vpc: Option<String>,
    /// By audience and zone, such as `public/us-east-1a`. Of existing subnets, those that its machines are in.
    pub subnets: BTreeMap<String, String>,
    /// By the role of their machines.
    pub security_groups: BTreeMap<String, String>,
    /// The names of IAM roles, by the role of their machines or by service account.
    pub roles: BTreeMap<String, String>,
}

pub async fn list_resources(env: &Env, name: Option<&str>) -> Result<Resources, OperationError> {
    let (store, held) = env.held(&env.name(name).await?).await?;
    let state = &held.state;
    let issuer = state.model.iam.issuer.as_ref().map(|issuer| issuer.url());
    let mut found = Resources { cluster: state.cluster.clone(), issuer, ..Resources::default() };
    if let Some(keys) = stored_pki(&store).await? {
        let Server { api, port, instead } = find_server(env, state, &keys).await?;
        let host = instead.map_or(api, |(_, address)| address);
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        found.endpoint = Some(format!("https://{host}:{port}"));
    }
    for (resource, record) in &state.resources {
        let name = resource.to_string();
        let entry = (name.split_once('/').map_or(name.as_str(), |(_, rest)| rest).to_owned(), record.id.clone());
        match resource {
            ResourceId::Vpc => found.vpc = Some(entry.1),
            ResourceId::Subnet(..) => found.subnets.extend([entry]),
            ResourceId::SecurityGroup(_) => found.security_groups.extend([entry]),
            ResourceId::IamRole(role) => found.roles.extend([(entry.0, roles::name(&state.cluster, &state.region, *role))]),
            ResourceId::PodRole(account) => {
                found.roles.extend([(entry.0, pod_roles::name(&state.cluster, &state.region, account))])
            }
            _ => {}
        }
    }
    // The state does not record a network that others own.
    if state.model.network.existing.is_some() {
        let (cloud, scope) = (env.cloud_of(state).await?, Scope::Uid(state.uid.clone()));
        let (groups, instances) = futures::try_join!(cloud.security_groups(&scope), cloud.instances(&scope))?;
        found.vpc = groups.into_iter().next().map(|group| group.vpc);
        for instance in instances.into_iter().filter(Instance::is_live) {
            let Some(id) = instance.subnet.filter(|id| found.subnets.values().all(|known| known != id)) else { continue };
            found.subnets.insert(format!("existing/{}/{id}", instance.zone), id);
        }
    }
    Ok(found)
}
