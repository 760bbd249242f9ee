//! Names the bootstrap data by its rendered text, so that every change of a script reaches existing groups with their next update.

use serde_json::Value;

use crate::cluster::{Cluster, Content, HookAction};
use crate::desired::machines::digest;
use crate::desired::scaling::bootstrap_digest;
use crate::pki::Pki;
use crate::recipe::Fleet;
use crate::recipe::secrets::PLACEHOLDER;

/// Takes the place of the cluster's CA, which a dry run may not read. Nothing trusts it, and its key was not kept.
const PLACEHOLDER_CA: &str = "-----BEGIN CERTIFICATE-----
MIHgMIGTAhQJXG0TnQU/2HQuQmclXmBltesKZzAFBgMrZXAwEzERMA8GA1UEAwwI
c3RhbmQtaW4wHhcNMjYxMjI4MDgwNDE3WhcNMjYxMjI5MDgwNDE3WjATMREwDwYD
VQQDDAhzdGFuZC1pbjAqMAUGAytlcAMhADiYKwwabdPLT9ono1bZdVJ0G2IkE7TB
QNFuwWraSvAnMAUGAytlcANBAOKhEyXXwgAICTeu3eAk7lBb42uTa63WzRo3XqeI
bd/9rN5EgCyluKdgRma7L29KpCe+DFkz7wsutMq+VrmzdQk=
-----END CERTIFICATE-----
";

/// `SPEC-STEPS`: two digests, which the state records once the cluster holds the data. `None`: it has no Auto Scaling group.
pub fn bootstrap_revision(cluster: &Cluster) -> Option<String> {
    let of_spec = bootstrap_digest(cluster)?;
    // The plan refuses a spec whose steps cannot be rendered, or the task that stores them fails with this error.
    let text = render_without_secrets(cluster).unwrap_or_else(|error| error);
    Some(format!("{of_spec}-{}", digest(&text)))
}

fn render_without_secrets(cluster: &Cluster) -> Result<String, String> {
    let mut pki = Pki::generate(jiff::Timestamp::UNIX_EPOCH)?;
    pki.signers.ca_cert = PLACEHOLDER_CA.into();
    let fleet = Fleet {
        uid: String::new(),
        iam_arns: String::new(),
        cluster: with_placeholders(cluster.clone()),
        pki,
        machines: Default::default(),
        ready_control_planes: vec![],
        etcd_machines: vec![],
    };
    Ok(Value::from(super::objects(&fleet, "", |_| Ok(vec![]))?).to_string())
}

fn with_placeholders(mut cluster: Cluster) -> Cluster {
    let mut variables: Vec<&mut String> = cluster.registries.iter_mut().filter_map(|one| one.credentials_env.as_mut()).collect();
    variables.extend(cluster.proxy.as_mut().and_then(|proxy| proxy.credentials_env.as_mut()));
    for hook in &mut cluster.hooks {
        match &mut hook.action {
            HookAction::Script(script) => variables.extend(&mut script.env),
            HookAction::File(file) => match &mut file.content {
                Content::Env(name) => variables.push(name),
                Content::Text(_) => {}
            },
        }
    }
    variables.into_iter().for_each(|name| *name = PLACEHOLDER.into());
    cluster
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;

    use super::*;
    use crate::cluster::{Hook, MachineFile, Machines, Registry, Role, Scaling, Script, When};

    #[test]
    fn the_digest_is_of_the_scripts_and_needs_no_secret() {
        let mut cluster = crate::desired::fixture::cluster();
        let group = cluster.groups.iter_mut().find(|group| group.role == Role::Node).unwrap();
        let launch = Box::new(group.launch().unwrap().clone());
        group.machines = Machines::AutoScaling { launch, scaling: Scaling::default(), detached: 0 };
        let unset = || "KUBEWRIGHT_NEVER_SET".to_owned();
        cluster.registries.push(Registry { name: "docker.io".into(), mirrors: vec![], credentials_env: Some(unset()) });
        let file = MachineFile { path: "/etc/a".into(), mode: "0600".into(), content: Content::Env(unset()) };
        let script = Script { name: "a".into(), text: "true".into(), timeout: 60, env: vec![unset()] };
        cluster.hooks = [HookAction::File(file), HookAction::Script(script)]
            .map(|action| Hook { when: When::BeforeJoin, groups: vec![], action })
            .into();

        let text = render_without_secrets(&cluster).unwrap();
        assert!(bootstrap_revision(&cluster).unwrap().ends_with(&digest(&text)));
        let objects: Vec<Value> = serde_json::from_str(&text).unwrap();
        let steps = STANDARD.decode(objects.last().unwrap()["data"]["data"].as_str().unwrap()).unwrap();
        assert!(String::from_utf8(steps).unwrap().contains("kubeadm join"));
    }
}
