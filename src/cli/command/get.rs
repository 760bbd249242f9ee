//! `get clusters`, `get instance-groups`, `get instances`, `get resources`, `get spec`.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::json;

use crate::cli::args::{GetArgs, Kind, Output};
use crate::cli::render::table::Table;
use crate::cli::session::{Refusal, Session};
use crate::cluster::{Image, InstanceGroup};
use crate::desired::{ResourceId, Slot};
use crate::diagnostic::Diagnostic;
use crate::operation::{ClusterSummary, InstanceRow, Registered, Resources, clusters, instances, list_resources, registered};
use crate::report::exit;
use crate::run::Env;
use crate::suggestion::Suggest;

pub async fn run(session: &Session<'_>, args: GetArgs) -> Result<u8, Refusal> {
    if args.revision.is_some() && args.kind != Kind::Spec {
        return Err(Refusal::Usage("--revision is for `get spec`: only the spec has revisions".into()));
    }
    let env = session.env().await?;
    let name = session.cluster(args.cluster.as_deref());
    match args.kind {
        Kind::Clusters => list_clusters(session, &env, session.typed.name.as_deref()).await?,
        Kind::InstanceGroups => list_groups(session, &env, args.cluster.as_deref()).await?,
        Kind::Instances => {
            let rows = instances(&env, name.as_deref()).await?;
            let wide = session.global.output == Output::Wide;
            session.show(&rows, || instance_table(&rows, wide).page())?;
        }
        Kind::Resources => {
            let resources = list_resources(&env, name.as_deref()).await?;
            session.show(&resources, || resource_table(&resources).page())?;
        }
        Kind::Spec => {
            let Registered { cluster, revision, spec } = registered(&env, name.as_deref(), args.revision).await?;
            let text = String::from_utf8_lossy(&spec);
            match session.is_for_people() {
                // Byte for byte: it is there to be written to a file.
                true => session.ui.data(&text),
                false => {
                    session.show(&json!({ "cluster": cluster, "revision": revision, "spec": text }), || session.ui.page())?
                }
            }
        }
    }
    Ok(exit::DONE)
}

async fn list_clusters(session: &Session<'_>, env: &Env, only: Option<&str>) -> Result<(), Refusal> {
    let mut rows = clusters(env).await?;
    if let Some(name) = only {
        rows.retain(|row| row.name == name);
        if rows.is_empty() {
            return Err(env.unknown(name).await?.into());
        }
    }
    if rows.is_empty() && session.is_for_people() {
        session.say(&format!("There is no cluster in {}.", env.objects.location()));
        session.next("Next:", Suggest::CreateCluster.of("NAME"), None);
        return Ok(());
    }
    session.show(&rows, || cluster_table(&rows, session.global.output == Output::Wide).page())
}

fn cluster_table(rows: &[ClusterSummary], wide: bool) -> Table {
    let mut headings = vec!["NAME", "REGION", "KUBERNETES", "MACHINES", "STATE"];
    if wide {
        headings.extend(["REVISION", "LOCKED BY"]);
    }
    let mut table = Table::new(&headings);
    for row in rows {
        let ClusterSummary { name, region, kubernetes, control_planes, nodes, revision, state, locked_by } = row;
        let state = if locked_by.is_some() { format!("{state}, locked") } else { state.clone() };
        let machines = format!("{control_planes} + {nodes}");
        let mut cells = vec![name.clone(), region.clone(), kubernetes.clone(), machines, state];
        if wide {
            cells.extend([revision.to_string(), locked_by.clone().unwrap_or_default()]);
        }
        table.row(cells);
    }
    table
}

fn resource_table(resources: &Resources) -> Table {
    let Resources { cluster: _, endpoint, issuer, vpc, subnets, security_groups, roles } = resources;
    let mut table = Table::new(&["KIND", "NAME", "ID"]);
    for (kind, id) in [("endpoint", endpoint), ("issuer", issuer), ("vpc", vpc)] {
        id.iter().for_each(|id| table.row(vec![kind.into(), "-".into(), id.clone()]));
    }
    for (kind, ids) in [("subnet", subnets), ("security-group", security_groups), ("role", roles)] {
        ids.iter().for_each(|(name, id)| table.row(vec![kind.into(), name.clone(), id.clone()]));
    }
    table
}

#[derive(Serialize)]
struct GroupRow {
    name: String,
    role: String,
    /// Machines that the state knows.
    have: usize,
    want: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    scale: Option<crate::cluster::Scaling>,
    machine_type: String,
    /// How many machines still have each other type.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    former_types: BTreeMap<String, usize>,
    image: String,
    volume_gib: u32,
    zones: Vec<String>,
}

/// The cluster and the group that `get ig WORD` means. A cluster of that name wins, unless `--name` names another.
async fn resolve_word<'a>(session: &Session<'_>, env: &Env, word: Option<&'a str>) -> Result<(String, Option<&'a str>), Refusal> {
    if let Some(word) = word.filter(|word| session.typed.option.as_deref().is_none_or(|option| option == *word)) {
        // No group has a dot in its name.
        if word.contains('.') || clusters(env).await?.iter().any(|cluster| cluster.name == word) {
            return Ok((word.to_owned(), None));
        }
    }
    Ok((env.name(session.cluster(None).as_deref()).await?, word))
}

async fn list_groups(session: &Session<'_>, env: &Env, word: Option<&str>) -> Result<(), Refusal> {
    let (name, only) = resolve_word(session, env, word).await?;
    let (_, held) = env.held(&name).await?;
    let (state, model) = (&held.state, &held.state.model);
    if let Some(unknown) = only.filter(|group| model.group(group).is_none()) {
        let what = format!("{unknown:?} is neither an instance group of {name} nor that cluster's name");
        return Err(Diagnostic::new(what).next(Suggest::GetGroups.of(&name)).into());
    }
    let group_of = |resource: &ResourceId| match resource {
        ResourceId::Instance(slot) => Some(Slot::read(slot, model.region())?.group),
        _ => None,
    };
    let mut have = BTreeMap::<String, usize>::new();
    for group in state.resources.keys().filter_map(group_of) {
        *have.entry(group).or_default() += 1;
    }
    let mut desired = BTreeMap::new();
    for (group, serving, wanted) in crate::operation::capacities(env, state).await? {
        *have.entry(group.clone()).or_default() += serving;
        desired.insert(group, wanted);
    }
    // The state alone answers the rest, also for somebody who cannot read the account.
    let running =
        if model.groups.iter().any(|group| group.launch().is_some()) { instances(env, Some(&name)).await } else { Ok(vec![]) };
    if running.is_err() {
        session.say("The account cannot be read, so it is not known which types the machines have.");
    }
    let running = running.unwrap_or_default();
    let rows: Vec<GroupRow> = model
        .groups
        .iter()
        .filter(|group| only.is_none_or(|name| name == group.name))
        .map(|group| GroupRow {
            name: group.name.clone(),
            role: group.role.as_str().into(),
            have: have.get(&group.name).copied().unwrap_or(0),
            want: desired.get(&group.name).copied().unwrap_or(group.least()),
            scale: group.scaling().cloned(),
            machine_type: group.launch().map(|launch| launch.machine_type.clone()).unwrap_or_default(),
            former_types: count_former_types(group, &running),
            image: match group.launch().map(|launch| &launch.image) {
                Some(Image::Alias(alias)) => alias.as_str().into(),
                Some(Image::Ami(id)) => id.clone(),
                None => String::new(),
            },
            volume_gib: group.launch().map_or(0, |launch| launch.volume.size_gib),
            zones: group.zones().to_vec(),
        })
        .collect();
    session.show(&rows, || group_table(&rows, session.global.output == Output::Wide).page())
}

/// An Auto Scaling group may choose among several types.
fn count_former_types(group: &InstanceGroup, running: &[InstanceRow]) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    let Some(launch) = group.launch().filter(|_| group.scaling().is_none()) else { return counts };
    for instance in running.iter().filter(|instance| instance.group == group.name && instance.machine_type != launch.machine_type)
    {
        *counts.entry(instance.machine_type.clone()).or_default() += 1;
    }
    counts
}

fn group_table(rows: &[GroupRow], wide: bool) -> Table {
    let mut headings = vec!["NAME", "ROLE", "MACHINES", "MACHINE-TYPE", "IMAGE"];
    if wide {
        headings.extend(["VOLUME", "ZONES"]);
    }
    let mut table = Table::new(&headings);
    for row in rows {
        let GroupRow { name, role, have, want, scale, machine_type, former_types, image, volume_gib, zones } = row;
        let former = former_types.iter().map(|(former, count)| format!(", {count} still {former}"));
        let machine_type: String = [machine_type.clone()].into_iter().chain(former).collect();
        let range = scale.as_ref().map(|scale| format!(" ({}-{})", scale.min, scale.max)).unwrap_or_default();
        let mut cells = vec![name.clone(), role.clone(), format!("{have} of {want}{range}"), machine_type, image.clone()];
        if wide {
            cells.extend([format!("{volume_gib} GiB"), zones.join(",")]);
        }
        table.row(cells);
    }
    table
}

/// Without wide it fits 80 columns: the name tells group, role and zone.
fn instance_table(rows: &[InstanceRow], wide: bool) -> Table {
    let mut headings = vec!["NAME", "ID", "STATE", "NODE", "PRIVATE-IP"];
    if wide {
        headings.extend(["PUBLIC-IP", "GROUP", "ROLE", "ZONE", "MACHINE-TYPE", "IMAGE", "LAUNCHED", "CAPACITY"]);
    }
    let mut table = Table::new(&headings);
    for row in rows {
        let InstanceRow {
            slot,
            group,
            role,
            id,
            state,
            node,
            zone,
            machine_type,
            image,
            private_address,
            public_address,
            launched,
            capacity_type,
        } = row;
        let mut cells: Vec<String> = [slot, id, state, node, private_address].map(Clone::clone).to_vec();
        if wide {
            cells.extend([public_address, group, role, zone, machine_type, image, launched, capacity_type].map(Clone::clone));
        }
        table.row(cells);
    }
    table
}
