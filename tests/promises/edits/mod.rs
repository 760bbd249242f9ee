//! P21: every edit of a spec is refused with nothing changed, or it is safe at every moment and ends as a fresh create does.
//!
//! A cluster A gets the spec B by `update --yes`, and then whatever `Next:` says. This runs again with launches and with joins that fail,
//! and in the pause of a rotation of the CAs.

mod specs;
mod watch;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::sync::LazyLock;

use futures::FutureExt;
use kubewright::apply::{Addresses, NodeInputs, fleet_of};
use kubewright::change::{Change, Ref};
use kubewright::cli::ui::Streams;
use kubewright::cluster::rolling::resolve;
use kubewright::cluster::{Cluster, Role};
use kubewright::pki::Pki;

use self::specs::{KEYS, OTHERS, STRUCTURAL, Spec, clusters, spelled};
use self::watch::{Failing, NEW_CAS_ONLY, Truth, Watched, bare};
use crate::promises::tally::{Tally, wanted};
use crate::support::beside::{tagged, their_network};
use crate::support::world::{Ran, World, flat};

/// The points are dealt out to so many tests.
pub const PARTS: usize = 4;

/// Pairs of edits that `./test slow` draws, and that `./test promises` draws.
const PAIRS: [usize; 2] = [100, 1500];

/// A cluster, and the spec that it gets.
struct Point {
    name: String,
    from: Spec,
    to: Spec,
    /// The edit comes between the two halves of a rotation of the CAs.
    rotates: bool,
}

static POINTS: LazyLock<Vec<Point>> = LazyLock::new(points);

fn points() -> Vec<Point> {
    let (all, clusters) = (crate::promises::sample::is_whole(), clusters());
    let edits: Vec<&str> = STRUCTURAL.iter().chain(OTHERS).copied().collect();
    let mut points = vec![];
    for (number, edit) in edits.iter().enumerate() {
        let mut platforms = BTreeSet::new();
        for (name, from) in &clusters {
            let Some(to) = from.edited(&spelled(edit)).filter(|to| loads(to) || edit.starts_with("schema")) else { continue };
            let (is_first, is_structural) = (platforms.insert(name.starts_with("hosts")), number < STRUCTURAL.len());
            let mut add = |name: String, from: &Spec, to: &Spec, rotates: bool| {
                points.push(Point { name, from: from.clone(), to: to.clone(), rotates });
            };
            if all || is_first || is_structural {
                add(format!("p21 {name} {number} back"), &to, from, false);
                add(format!("p21 {name} {number} forth"), from, &to, false);
            }
            if all || (is_first && is_structural) {
                add(format!("p21 rotating {name} {number}"), from, &to, true);
            }
        }
        assert!(!platforms.is_empty(), "no cluster takes the edit {edit}");
    }
    // One of each pair is structural. The strides are primes, so that the pairs do not repeat.
    let pairs = (0..).filter_map(|n: usize| {
        let (one, other, (name, from)) = (n * 37 % STRUCTURAL.len(), n * 101 / 7 % edits.len(), &clusters[n % clusters.len()]);
        let to = from.edited(&spelled(edits[other]))?.edited(&spelled(edits[one])).filter(loads)?;
        Some(Point { name: format!("p21 {name} {one}+{other}"), from: from.clone(), to, rotates: false })
    });
    points.extend(pairs.take(PAIRS[usize::from(all)]));
    points
}

/// Files that edits name. Everything else is missing.
struct Files;

impl kubewright::spec::SpecFiles for Files {
    fn read(&self, path: &std::path::Path) -> Result<Vec<u8>, String> {
        match path.file_name().and_then(|name| name.to_str()) {
            Some("patch.yaml") => Ok(b"maxPods: 60\n".into()),
            Some("Release.key") => Ok(b"-----BEGIN PGP PUBLIC KEY BLOCK-----\n".into()),
            Some("addon.yaml") => Ok(ADDON.into()),
            Some("ca.crt") => Ok(CA.into()),
            Some("outputs.json") => Ok(OUTPUTS.into()),
            Some("VERSION") => Ok(b"v1.34.2\n".into()),
            _ => Err("no such file".into()),
        }
    }

    fn home(&self) -> Option<std::path::PathBuf> {
        None
    }
}

const OUTPUTS: &str = r#"{"workers": {"value": {"h7": "10.1.0.7", "h9": "10.1.0.9"}}}"#;
const CA: &str = include_str!("../../spec/ca.crt");
const ADDON: &str = "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: own\n";

fn model(spec: &Spec) -> Option<Cluster> {
    kubewright::spec::load("spec.toml".as_ref(), spec.text().as_bytes(), "/".as_ref(), &Files).ok().map(|loaded| loaded.cluster)
}

fn loads(spec: &Spec) -> bool {
    model(spec).is_some()
}

/// A key that no edit changes fails the test.
pub fn every_key_has_an_edit() -> Result<(), String> {
    let edited: BTreeSet<String> = POINTS.iter().flat_map(|point| point.from.differences(&point.to)).collect();
    let missing: Vec<&String> = KEYS.iter().filter(|key| !edited.contains(*key)).collect();
    if missing.is_empty() { Ok(()) } else { Err(format!("tests/promises/edits/specs.rs has no edit of {missing:?}")) }
}

pub async fn p21(part: usize) -> Tally {
    let mut tally = Tally::default();
    for point in POINTS.iter().skip(part).step_by(PARTS).filter(|point| wanted(&point.name)) {
        for failing in [None, Some(Failing::Launch), Some(Failing::Join)] {
            // The way back from an edit that no cluster can have is no point.
            let Some(watched) = created(&point.from).await else { break };
            let broken = match AssertUnwindSafe(edit(&watched, point, failing)).catch_unwind().await {
                Ok(held) => held.err(),
                Err(panic) => Some(panic.downcast_ref::<String>().cloned().unwrap_or_default()),
            };
            tally.point(&point.name, broken.map(|what| format!("{:?}, {failing:?}: {what}", point.from.differences(&point.to))));
            if !watched.machines.truth.lock().unwrap().has_grown {
                break;
            }
        }
    }
    tally
}

/// A new account with this cluster, if it can be created.
async fn created(spec: &Spec) -> Option<Watched> {
    let watched = Watched::new(World::new(), Truth::default());
    let world = &watched.world;
    let vpc = Ref::Known(their_network(&world.cloud));
    for (n, zone, set) in [(16, "us-east-1a", "one"), (32, "us-east-1b", "one"), (48, "us-east-1b", "two")] {
        let (cidr, mut tags) = (format!("10.50.{n}.0/20").parse().unwrap(), tagged(set, "yes"));
        tags.extend(tagged("two", "yes").into_iter().filter(|_| n == 16));
        let subnet =
            world.cloud.plant(&Change::CreateSubnet { ipv6: None, vpc: vpc.clone(), cidr, zone: zone.into(), tags }).unwrap().id;
        let public = world.cloud.edit(|account| {
            let mut tables = account.route_tables.values();
            tables.find(|table| table.routes.iter().any(|route| route.target.starts_with("igw"))).unwrap().id.clone()
        });
        world.cloud.plant(&Change::AssociateRouteTable { table: Ref::Known(public), subnet: Ref::Known(subnet?) }).unwrap();
    }
    std::fs::write(world.home.path().join("clusters/addon.yaml"), ADDON).unwrap();
    std::fs::write(world.home.path().join("clusters/ca.crt"), CA).unwrap();
    std::fs::write(world.home.path().join("clusters/outputs.json"), OUTPUTS).unwrap();
    let ran = run(&watched, &["create", "cluster", "-f", &world.spec(&spec.text()), "--yes"]).await;
    (ran.code == 0 && world.state_if_any().is_some()).then_some(watched)
}

async fn run(watched: &Watched, args: &[&str]) -> Ran {
    let (streams, captured) = Streams::captured();
    let code = kubewright::cli::run(args, streams, watched).await;
    let ran = Ran::of(args.join(" "), code, &captured);
    ran.is_decent(false);
    ran
}

/// The fewest Ready workers that are promised, by group and in all. A host is refreshed where it stands, so one may be missing then.
fn floors(from: &Cluster, to: &Cluster, is_rolling: bool) -> BTreeMap<String, usize> {
    let workers = |cluster: &Cluster, name: &str| {
        let groups = cluster.groups_of(Role::Node).filter(|group| name.is_empty() || group.name == name);
        groups.fold((0, 0), |(count, missing), group| {
            let (_, unavailable) =
                resolve(group.slot_count(), group.rolling_update.max_surge, group.rolling_update.max_unavailable);
            (count + group.slot_count(), missing + unavailable.max(u32::from(is_rolling && cluster.hosts().next().is_some())))
        })
    };
    let floor = |name: &str| {
        let ((before, missing), (after, missing_after)) = (workers(from, name), workers(to, name));
        (name.to_owned(), before.min(after).saturating_sub(missing.max(missing_after)) as usize)
    };
    from.groups_of(Role::Node).map(|group| group.name.as_str()).chain([""]).map(floor).collect()
}

async fn edit(watched: &Watched, point: &Point, failing: Option<Failing>) -> Result<(), String> {
    let (world, truth) = (&watched.world, &watched.machines.truth);
    if point.rotates {
        let _ = run(watched, &BEGIN).await.expect(0);
    }
    let (from, before) = (world.state().model, world.everything().await);
    let to = model(&point.to).unwrap_or_else(|| from.clone());
    let promised = |is_rolling| floors(&from, &to, is_rolling);
    {
        let mut truth = truth.lock().unwrap();
        (truth.floors, truth.failing, truth.has_grown) = (promised(false), failing, false);
    }
    let calls = world.nodes.calls();
    let mut ran = run(watched, &["update", "-f", &world.spec(&point.to.text()), "--yes"]).await;
    if ran.code != 0 && world.everything().await == before && world.nodes.calls() == calls {
        return Ok(());
    }
    truth.lock().unwrap().failing = None;
    let mut said = String::new();
    // At most a repeat, a roll and an update with their dry runs, and `validate`.
    for _ in 0..7 {
        said += &flat(&ran.out);
        locked_out(watched)?;
        if let Some(violation) = truth.lock().unwrap().violations.first() {
            return Err(format!("{violation}\n{ran}"));
        }
        let next = next(&ran).ok_or_else(|| format!("no next command\n{ran}"))?;
        if next[0] == "validate" {
            if point.rotates {
                finish_rotation(watched, &to).await?;
            }
            return ends_as_new(watched, point, (&from, &to), &said).await;
        }
        truth.lock().unwrap().floors = promised(next[0] == "rolling-update");
        ran = run(watched, &Vec::from_iter(next.iter().map(String::as_str))).await;
    }
    Err(format!("the next commands lead nowhere\n{ran}"))
}

const BEGIN: [&str; 4] = ["certs", "rotate", "ca", "--yes"];
const FINISH: [&str; 5] = ["certs", "rotate", "ca", "--finish", "--yes"];

/// One half of a rotation, which Auto Scaling groups follow by a roll.
async fn rotate(watched: &Watched, cluster: &Cluster, half: &[&str]) {
    let _ = run(watched, half).await.expect(0);
    if cluster.scaled().next().is_some() {
        for command in ["update", "rolling-update"] {
            let _ = run(watched, &[command, "--yes"]).await.expect(0);
        }
    }
}

/// The second half reaches every machine, whenever it has joined.
async fn finish_rotation(watched: &Watched, cluster: &Cluster) -> Result<(), String> {
    rotate(watched, cluster, &FINISH).await;
    let truth = watched.machines.truth.lock().unwrap();
    match (truth.violations.first(), truth.ca_steps()) {
        (Some(violation), _) => Err(violation.clone()),
        (None, steps) if steps.iter().eq([&NEW_CAS_ONLY]) => Ok(()),
        (None, steps) => Err(format!("after the rotation, machines are at its steps {steps:?}")),
    }
}

/// The words of the command that a run ends with.
fn next(ran: &Ran) -> Option<Vec<String>> {
    let text = format!("{}{}", ran.out, ran.err);
    let at = ["Next:", "Nothing was changed."].iter().filter_map(|label| text.rfind(label)).max()?;
    let (_, command) = text[at..].split_once("kubewright ")?;
    Some(command.lines().next()?.split("  ").next()?.split(' ').map(str::to_owned).collect())
}

/// A later command can log in to every machine that is recorded.
fn locked_out(watched: &Watched) -> Result<(), String> {
    let state = watched.world.state();
    let pki = Pki::generate(jiff::Timestamp::UNIX_EPOCH).unwrap();
    let inputs = NodeInputs { cluster: state.with_leaving(&state.model), pki, in_place: false };
    let fleet = fleet_of(&state, &inputs, &Addresses::new());
    let is_live = |instance: &str| watched.machines.truth.lock().unwrap().is_live(instance);
    let opens = |slot: &String| fleet.machines.get(slot).is_some_and(|machine| watched.machines.opens(&fleet, machine));
    match state.nodes.iter().find(|(slot, node)| is_live(&node.instance) && !opens(slot)) {
        Some((slot, _)) => Err(format!("kubewright cannot log in to {slot}")),
        None => Ok(()),
    }
}

/// What a plan says where a cluster does not become what a fresh create makes.
const ZONES_STAY: &str = "machines stay in their zones";
const ROLE_STAYS: &str = "stays, without permissions, until the last machine";
const TAGS_STAY: &str = "running machines keep their tags";
const BASTION_STAYS: &str = "a rolling update does not replace a bastion";

async fn ends_as_new(watched: &Watched, point: &Point, (from, to): (&Cluster, &Cluster), said: &str) -> Result<(), String> {
    let again = run(watched, &["update", "--detailed-exitcode"]).await;
    if again.code != 0 {
        return Err(format!("there is more to do\n{again}"));
    }
    let Some(fresh) = created(&point.to).await else {
        // The bundle of these tests has no programs, which a new host notices.
        let needs_bundle = to.hosts().next().is_some() && matches!(to.packages, kubewright::cluster::Packages::Bundle(_));
        return if needs_bundle { Ok(()) } else { Err("no cluster can be created of this spec".into()) };
    };
    // The name of a launch template depends on the generation of the CAs.
    if point.rotates && to.scaled().next().is_some() {
        rotate(&fresh, to, &BEGIN).await;
        rotate(&fresh, to, &FINISH).await;
    }
    // A lower `min`, or another `initial`, leaves the desired capacity as it is.
    for (group, _, scaling) in to.scaled() {
        let Some(before) = from.group(&group.name).and_then(|group| group.scaling()) else { continue };
        let kept = before.initial.unwrap_or(before.min).clamp(scaling.min, scaling.max);
        if kept != scaling.initial.unwrap_or(scaling.min) {
            let _ = run(&fresh, &["scale", &group.name, "--count", &kept.to_string(), "--yes"]).await.expect(0);
        }
    }
    let [is, wanted] = [&watched.world, &fresh.world].map(|world| account(world, said));
    if is != wanted {
        let times = |all: &[String], one: &String| all.iter().filter(|other| *other == one).count();
        let only = |these: &[String], those: &[String]| {
            Vec::from_iter(these.iter().filter(|one| times(these, one) > times(those, one)).cloned())
        };
        return Err(format!("the account has {:#?}\nand a new one {:#?}", only(&is, &wanted), only(&wanted, &is)));
    }
    let [is, wanted] = [watched, &fresh].map(|watched| {
        let truth = watched.machines.truth.lock().unwrap();
        let live = truth.logins.iter().filter(|(instance, _)| truth.is_live(instance));
        (truth.ready(""), live.map(|(_, (_, keys))| keys.clone()).collect::<BTreeSet<_>>())
    });
    let has_key = is.1.iter().all(|keys| keys.contains(&bare(&to.ssh.public_key)));
    if is == wanted && has_key { Ok(()) } else { Err(format!("workers and keys are {is:?}, and in a new cluster {wanted:?}")) }
}

/// The account without what tells how it came to be: the numbers of slots, and the tag that records a machine's launch.
fn account(world: &World, said: &str) -> Vec<String> {
    let uid = world.state().uid;
    let plain = |word: &str| match word.rsplit_once("-us-east-1") {
        Some((group, _)) if said.contains(ZONES_STAY) => group.to_owned(),
        Some((group, slot)) => format!("{group}-{}", &slot[..1]),
        None if word.starts_with("key=") || word.starts_with("settings=") => String::new(),
        None => word.replace(&uid, "").replace(&uid[..8], ""),
    };
    let is_users_tag = |word: &str| {
        let others = ["kubewright.io/", "kubernetes.io/", "Name=", "source-dest-check="];
        word.contains('=') && !others.iter().any(|other| word.starts_with(other))
    };
    let shown = |line: String| {
        let keeps_tags = said.contains(TAGS_STAY) && line.contains("kubewright.io/scaled-in=");
        line.split(' ').filter(|word| !(keeps_tags && is_users_tag(word))).map(plain).collect::<Vec<_>>().join(" ")
    };
    let lines = world.account().into_iter().filter(|line| {
        let named = [(BASTION_STAYS, "role=bastion"), (ROLE_STAYS, "iam-role "), (ROLE_STAYS, "instance-profile ")];
        !named.iter().any(|(words, kind)| said.contains(words) && line.contains(kind))
    });
    let mut lines = Vec::from_iter(lines.map(shown));
    lines.sort();
    lines
}
