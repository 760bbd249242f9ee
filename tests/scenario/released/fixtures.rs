//! Loads a released cluster into the store, the account and the machines in memory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kubewright::apply::{Addresses, NodeInputs, fleet_of};
use kubewright::bootstrap::Nodes as _;
use kubewright::cluster::Role;
use kubewright::observed::{Image, Observed};
use kubewright::pki::Pki;
use kubewright::task::NodeTask;

use super::{SCALED, STOPPED, scaled};
use crate::support::world::*;

pub fn folder(of: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(of)
}

/// Files below a folder by their paths in it; what is compressed is unpacked.
pub fn files(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in std::fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display())) {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        if entry.file_type().unwrap().is_dir() {
            found.extend(files(&entry.path()).into_iter().map(|(below, bytes)| (format!("{name}/{below}"), bytes)));
            continue;
        }
        let bytes = std::fs::read(entry.path()).unwrap();
        match name.strip_suffix(".zst") {
            Some(name) => found.insert(name.to_owned(), zstd::decode_all(bytes.as_slice()).unwrap()),
            None => found.insert(name, bytes),
        };
    }
    found
}

/// The store, the account and the machines of a released cluster, in the year after. A stopped one is started.
pub async fn released(of: &str) -> World {
    let world = restore_released(of).await;
    if of == STOPPED {
        let _ = world.run(&["start", "--yes"]).await.expect(0);
    }
    world
}

pub async fn restore_released(of: &str) -> World {
    let world = World::new();
    tokio::time::sleep(std::time::Duration::from_secs(400 * 24 * 3600)).await;
    world.restore(&files(&folder(of).join("store"))).await;
    // Keys are not kept with the rest: fitting ones, in the layout that released versions wrote.
    let pki = Pki::generate(kubewright::clock::Clock::now(world.clock.as_ref())).unwrap();
    let mut keys: BTreeMap<String, String> =
        pki.to_files().into_iter().map(|(name, key)| (name, key.expose().to_owned())).collect();
    if of.ends_with("features") {
        // Its encryption key was rotated once.
        let key = keys.remove("encryption.key").unwrap();
        keys.insert("encryption.keys".into(), format!("done\n{key}\n{key}"));
    }
    if of == SCALED {
        keys = scaled::rotate_keys(keys);
    }
    world.restore(&[(format!("{NAME}/secrets/pki.json"), serde_json::to_vec(&keys).unwrap())].into()).await;

    if world.state().model.hosts().next().is_some() {
        hosts(&world, of, pki).await;
        return world;
    }
    let listing = std::fs::read(folder(of).join("listing.json")).unwrap();
    let listing: Observed = serde_json::from_slice(&listing).unwrap();
    let state = world.state();
    world.cloud.edit(|account| {
        if state.model.has_zone() {
            account.hosted_zones.clear();
        }
        account.account = state.account.clone();
        scaled::fill_account(account, &listing, &state);
        account.etcd_volumes.extend(listing.etcd_volumes.iter().map(|volume| (volume.id.clone(), volume.clone())));
        account.fill(listing);
        // A listing does not store which profile an instance has.
        for instance in account.instances.values_mut().map(|instance| &mut instance.seen) {
            let of_role =
                account.profiles.values().find(|profile| profile.name.starts_with(&instance.tags["kubewright.io/role"]));
            instance.profile = of_role.map(|profile| profile.id.clone());
        }
        for pinned in state.images.values() {
            let like = account.catalogue.images.iter().find(|image| image.architecture == pinned.architecture).unwrap().clone();
            let (id, name, root_device) = (pinned.id.clone(), pinned.name.clone(), pinned.root_device.clone());
            account.catalogue.images.push(Image { id, name, root_device, ..like });
        }
    });
    join(&world, pki).await;
    scaled::wait_for_members(&world).await;
    world
}

/// The hosts have the journals and the configuration of containerd that the released version left on them.
async fn hosts(world: &World, of: &str, pki: Pki) {
    let owner = format!("{NAME} {}", kubewright::pki::ca_cert_hash(&pki.signers.ca_cert).unwrap());
    join(world, pki).await;
    for (path, bytes) in files(&folder(of).join("machines")) {
        let text = String::from_utf8(bytes).unwrap();
        let (host, lines): (&str, String) = match path.split_once('/').unwrap() {
            (host, "journal") => (host, text.lines().map(|line| format!("journal {line}\n")).collect()),
            (host, "config.toml") => (host, format!("fact containerd_config {}", kubewright::digest::sha256(&text))),
            _ => continue,
        };
        world.nodes.inner.tell(host, &format!("{lines}\nfact cluster {owner}\nfact uid {}", world.state().uid));
    }
}

/// Has each machine do once more what it did when it joined, so that it is known here.
async fn join(world: &World, pki: Pki) {
    let state = world.state();
    let inputs = NodeInputs { cluster: state.model.clone(), pki, in_place: false };
    let mut fleet = fleet_of(&state, &inputs, &Addresses::new());
    // The workers joined while the lost control-plane node served.
    if state.etcd_recovery.is_some() {
        fleet.ready_control_planes.push("lost".into());
    }
    // An unfinished upgrade has reached only the control plane.
    let mut before_upgrade = fleet.clone();
    before_upgrade.cluster.kubernetes = state.upgrading_from().unwrap_or(state.model.kubernetes);
    let mut planes = 0;
    let mut machines = Vec::from_iter(&fleet.machines);
    machines.sort_by_key(|(_, machine)| fleet.group_of(machine).unwrap().role != Role::Etcd);
    for (slot, machine) in machines {
        let task = match fleet.group_of(machine).unwrap().role {
            Role::Bastion | Role::Runner => continue,
            Role::Etcd => NodeTask::InitEtcd,
            Role::Node => NodeTask::JoinWorker,
            Role::ControlPlane if planes == 0 => NodeTask::Init,
            Role::ControlPlane => NodeTask::JoinControlPlane,
        };
        planes += usize::from(task == NodeTask::Init);
        let fleet = if task == NodeTask::JoinWorker { &before_upgrade } else { &fleet };
        world.nodes.run(task, slot, Arc::new(fleet.clone()), Arc::new(|_| {})).await.unwrap();
    }
}
