//! The released cluster with Auto Scaling groups, pod roles and rotated CAs.

use std::collections::BTreeMap;

use kubewright::change::Ref;
use kubewright::cloud::fake::World as Account;
use kubewright::cloud::{CloudReader, Scope};
use kubewright::cluster::pod_roles::Issuer;
use kubewright::observed::{Member, Observed, ScalingGroup};
use kubewright::pki::Pki;
use kubewright::recorded::State;
use serde_json::json;

use super::{SCALED, released};
use crate::support::world::*;

/// The layout of `pki.json` after one rotation of the CAs.
pub fn rotate_keys(keys: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let first = Pki::generate(jiff::Timestamp::UNIX_EPOCH).unwrap().signers.ca_cert;
    let rename = |name: String| if name == "encryption.key" { name } else { format!("signers/{name}") };
    let signers = keys.into_iter().map(|(name, key)| (rename(name), key));
    signers.chain([("generation".into(), "2 done".into()), ("first-ca.crt".into(), first)]).collect()
}

/// A listing shows neither what a template launches nor the members of a group, so the groups launch their machines again.
pub fn fill_account(account: &mut Account, listing: &Observed, state: &State) {
    account.scaling.issuer = state.federation.as_ref().map(|federation| federation.issuer.clone());
    for (issuer, provider) in state.model.iam.issuer.iter().zip(&listing.providers) {
        for (document, text) in [(Issuer::DISCOVERY, provider.discovery.clone().unwrap()), (Issuer::KEYS, "{}".into())] {
            account.public_objects.insert(format!("{}/{}", issuer.bucket(), issuer.key(document)), text);
        }
    }
    for group in listing.scaling_groups.iter().chain(&listing.runners) {
        let template = listing.launch_templates.iter().find(|one| group.template.as_ref() == Some(&one.id)).unwrap();
        let role = if group.is_of_runner() { "runner" } else { "node" };
        let firewall = listing.security_groups.iter().find(|one| one.name.starts_with(role)).unwrap();
        let profile = listing.profiles.iter().find(|one| one.name.starts_with(role)).unwrap();
        let data = json!({
            "image": state.images.values().next().unwrap().id, "machine_type": group.scaling.machine_types[0],
            "security_groups": [Ref::Known(firewall.id.clone())], "public_address": true, "key_name": listing.key_pairs[0].name,
            "user_data": "", "ca": Ref::Known(String::new()), "root_device": "/dev/xvda", "volume_gib": 60, "volume_kind": "gp3",
            "volume_tuning": {}, "instance_profile": profile.name, "metadata_hop_limit": 1,
            "tags": {
                "kubewright.io/scaled-in": state.uid, "kubewright.io/role": role,
                "kubewright.io/instance-group": group.instance_group(),
            },
        });
        account.scaling.templates.insert(template.id.clone(), (template.clone(), serde_json::from_value(data).unwrap()));
        account.scaling.groups.insert(group.name.clone(), ScalingGroup { desired: group.scaling.min, ..group.clone() });
    }
}

/// Returns them once all are in service.
pub async fn wait_for_members(world: &World) -> Vec<Member> {
    let state = world.state();
    let wanted: u32 = state.model.scaled().map(|(group, ..)| group.least()).sum();
    let mut members = vec![];
    for _ in 0..10 {
        if members.len() == wanted as usize && members.iter().all(Member::serves) {
            return members;
        }
        tokio::time::sleep(std::time::Duration::from_secs(60)).await;
        let groups = world.cloud.scaling_groups(&Scope::Uid(state.uid.clone())).await.unwrap();
        members = groups.into_iter().flat_map(|group| group.members).collect();
    }
    panic!("the groups do not fill: {}", world.cloud.snapshot());
}

/// The names are digests of the spec. If one changes, a newer kubewright replaces every machine of every such group.
#[tokio::test(start_paused = true)]
async fn launch_templates_keep_their_names_and_groups_keep_their_machines() {
    let world = released(SCALED).await;
    let members = wait_for_members(&world).await;
    assert_eq!(members.len(), 2);
    for command in ["update", "rolling-update"] {
        let _ = world.run(&[command, "--yes"]).await.expect(0);
    }
    let mut names: Vec<_> =
        world.cloud.edit(|account| account.scaling.templates.values().map(|(one, _)| one.name.clone()).collect());
    names.sort();
    assert_eq!(
        names,
        ["batch/1.34.13-f8fbbc0424-58cec6", "nodes/1.34.13-6aa4b371d2-8d1518"].map(|name| format!("{NAME}/{name}"))
    );
    assert_eq!(wait_for_members(&world).await, members);
}
