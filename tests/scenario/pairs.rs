//! Every pair of the features in `pairs.toml` is created, or is refused as that file says. `KUBEWRIGHT_POINT=TEXT` runs those with that text in their name.

use std::collections::BTreeMap;

use kubewright::apply::{Addresses, NodeInputs, fleet_of};
use kubewright::pki::Pki;
use kubewright::recipe::script_of;
use serde::Deserialize;

use crate::support::beside::{plant_profile, their_network};
use crate::support::edits::Spec;
use crate::support::racks::rack;
use crate::support::size::is_sampled;
use crate::support::world::{Ran, SMALL, World, changes, flat, write};

/// `./test` takes one of so many pairs. It is a prime, so that the sample follows no single feature.
const STRIDE: usize = 211;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    /// The keys at the top of a spec, and in `[features]`, that are no feature.
    plain_keys: Vec<String>,
    features: BTreeMap<String, Feature>,
    refused: Vec<Refused>,
    /// By edit, the key that it leaves without an effect.
    idle: BTreeMap<String, String>,
}

/// Its edit on both platforms, or on each that has it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Feature {
    both: Option<String>,
    ec2: Option<String>,
    hosts: Option<String>,
    /// Features with the same one are values of one key.
    choice: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Refused {
    feature: String,
    with: Vec<String>,
    /// A part of the error.
    says: String,
    reason: String,
}

struct Pair<'a> {
    name: String,
    base: &'a Spec,
    edit: String,
    refused: Option<&'a Refused>,
}

fn read_table() -> Table {
    let text = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenario/pairs.toml"));
    toml::from_str(&text.unwrap()).unwrap()
}

fn list_pairs<'a>(table: &'a Table, platform: &str, base: &'a Spec) -> Vec<Pair<'a>> {
    let edit_of =
        |feature: &Feature| if platform == "ec2" { &feature.ec2 } else { &feature.hosts }.clone().or(feature.both.clone());
    let features = Vec::from_iter(table.features.iter().filter_map(|(name, of)| Some((name, edit_of(of)?, &of.choice))));
    let find_row =
        |one: &String, other: &String| table.refused.iter().find(|row| row.feature == *one && row.with.contains(other));
    let mut pairs = vec![];
    for (place, (one, first, choice)) in features.iter().enumerate() {
        for (other, second, _) in features[place + 1..].iter().filter(|(.., of)| of.is_none() || of != choice) {
            let refused = find_row(one, other).or(find_row(other, one));
            pairs.push(Pair { name: format!("{platform}: {one} + {other}"), base, edit: format!("{first}; {second}"), refused });
        }
    }
    pairs
}

/// It has what the edits name.
fn prepare_world() -> World {
    let world = World::new();
    their_network(&world.cloud);
    plant_profile(&world, "own", Some("own"));
    write(&world.home.path().join("clusters/ca.crt"), include_bytes!("../spec/ca.crt"));
    write(&world.home.path().join("clusters/addon.yaml"), b"apiVersion: v1\nkind: Namespace\nmetadata:\n  name: own\n");
    world.cloud.reset_log();
    world
}

fn require(holds: bool, ran: &Ran) -> Result<(), String> {
    if holds { Ok(()) } else { Err(ran.to_string()) }
}

async fn check(pair: &Pair<'_>) -> Result<(), String> {
    let world = prepare_world();
    let spec = pair.base.edited(&pair.edit).ok_or("the edit does not apply")?;
    if pair.edit.contains("network.ipv6") {
        world.cloud.edit(|account| account.vpcs.values_mut().for_each(|vpc| vpc.seen.ipv6 = "fd01::/56".parse().ok()));
    }
    write(&world.home.path().join(".lab/bundle/VERSION"), spec.0["kubernetes"].as_str().unwrap().as_bytes());
    let spec = world.spec(&spec.text());
    let ran = world.run(&["create", "cluster", "-f", &spec, "--yes"]).await;
    if let Some(row) = pair.refused {
        return require(
            ran.code != 0 && flat(&ran.to_string()).contains(&row.says) && changes(&world.cloud.log()).is_empty(),
            &ran,
        );
    }
    require(ran.code == 0, &ran)?;
    let again = world.run(&["update", "--detailed-exitcode"]).await;
    require(again.code == 0, &again)?;
    render_tasks(&world)
}

/// Machines in memory run no steps, so nothing else would notice one that cannot be rendered.
fn render_tasks(world: &World) -> Result<(), String> {
    let state = world.state();
    // The steps for a bundle need its programs.
    if !state.model.has_apt() {
        return Ok(());
    }
    let inputs = NodeInputs { cluster: state.model.clone(), pki: Pki::generate(jiff::Timestamp::UNIX_EPOCH)?, in_place: false };
    let fleet = fleet_of(&state, &inputs, &Addresses::new());
    for (task, slot) in world.nodes.inner.tasks() {
        match script_of(task, &fleet, &slot, "") {
            Err(error) if !error.starts_with("the task has no script") => return Err(format!("{task:?} on {slot}: {error}")),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn every_pair_of_features_is_created_or_stands_in_the_table() {
    let table = read_table();
    let hosts = rack("ssh.user = 'admin'", &[], &[1], &[7]).replace("'planes'", "'control-plane'");
    let bases = [("ec2", Spec::parse(SMALL)), ("hosts", Spec::parse(&hosts))];
    let pairs = bases.iter().flat_map(|(platform, base)| list_pairs(&table, platform, base));
    let named = std::env::var("KUBEWRIGHT_POINT").ok();
    let is_due = |(number, pair): &(usize, Pair<'_>)| match &named {
        Some(text) => pair.name.contains(text),
        None => !is_sampled() || number % STRIDE == 0 || pair.refused.is_some(),
    };
    let mut failed = vec![];
    for (_, pair) in pairs.enumerate().filter(is_due) {
        match check(&pair).await {
            Ok(()) => println!("ok {}", pair.name),
            Err(why) => {
                println!("FAILED {}\n{why}", pair.name);
                failed.push(pair.name);
            }
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

#[test]
fn every_table_of_the_spec_and_every_built_in_feature_is_in_a_pair() {
    let (table, schema) = (read_table(), kubewright::spec::schema());
    let edits = table.features.values().flat_map(|feature| [&feature.both, &feature.ec2, &feature.hosts]).flatten();
    let paths = Vec::from_iter(edits.flat_map(|edit| edit.split("; ")).map(|part| part.replacen(' ', ".", 1)));
    let keys = |of: &serde_json::Value| Vec::from_iter(of["properties"].as_object().unwrap().keys().cloned());
    let mut missing = keys(&schema);
    missing.extend(keys(&schema["properties"]["features"]).iter().map(|key| format!("features.{key}")));
    missing.retain(|key| !table.plain_keys.contains(key) && !paths.iter().any(|path| path.starts_with(&format!("{key}."))));
    assert!(missing.is_empty(), "tests/scenario/pairs.toml has no feature with {missing:?}");
}

#[test]
fn the_limits_page_has_the_refused_pairs() {
    const HEAD: &str = "| feature | is refused with | because |\n| --- | --- | --- |\n";
    let (table, path) = (read_table(), concat!(env!("CARGO_MANIFEST_DIR"), "/docs/limits.md"));
    let mut rows = String::new();
    for Refused { feature, with, reason, .. } in &table.refused {
        assert!(with.iter().chain([feature]).all(|name| table.features.contains_key(name)), "{feature} with {with:?}");
        rows += &format!("| {feature} | {} | {reason} |\n", with.join(", "));
    }
    let page = std::fs::read_to_string(path).unwrap();
    let (above, rest) = page.split_once(HEAD).unwrap();
    let below: String = rest.split_inclusive('\n').skip_while(|line| line.starts_with('|')).collect();
    let wanted = format!("{above}{HEAD}{rows}{below}");
    if std::env::var_os("KUBEWRIGHT_WRITE").is_some() {
        return std::fs::write(path, wanted).unwrap();
    }
    assert!(page == wanted, "docs/limits.md is out of date:  KUBEWRIGHT_WRITE=1 ./test scenario -- limits_page");
}

#[tokio::test(start_paused = true)]
async fn a_key_that_can_do_nothing_gets_a_warning() {
    let world = prepare_world();
    for (edit, key) in read_table().idle {
        let spec = world.spec(&Spec::parse(SMALL).edited(&edit).unwrap().text());
        let ran = world.run(&["create", "cluster", "-f", &spec]).await.expect(0);
        assert_eq!(flat(&ran.to_string()).contains(&format!("{key} has no effect")), !key.is_empty(), "{edit}\n{ran}");
    }
}
