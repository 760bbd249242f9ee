//! Who may know whom, and where the world may enter.

use std::collections::{BTreeMap, BTreeSet};

use crate::code::{Source, positions, sources};
use crate::none;

/// Stages that only compute, and the modules that each may name besides `suggestion`.
const PURE: &[(&str, &[&str])] = &[
    ("address.rs", &[]),
    ("diagnostic.rs", &[]),
    ("suggestion.rs", &["shell"]),
    ("cluster", &["address", "diagnostic", "digest"]),
    ("spec", &["address", "cluster", "desired", "clean", "digest"]),
    ("import.rs", &["spec"]),
    ("kops", &["address", "cluster", "spec", "import", "clean", "diagnostic", "shell"]),
    ("kubeadm", &["address", "cluster", "spec", "inspect", "import", "clean", "diagnostic"]),
    ("desired", &["cluster", "digest"]),
    ("cost.rs", &["cluster", "desired"]),
    ("health.rs", &[]),
    ("observed", &["desired", "health", "task"]),
    ("change.rs", &["cluster", "desired"]),
    ("task.rs", &["cluster"]),
    ("task", &["cluster"]),
    ("recorded", &["cluster", "desired", "change", "task"]),
    ("remedy.rs", &[]),
    ("ownership", &[]),
    (
        "plan",
        &["address", "health", "diagnostic", "remedy", "cluster", "desired", "observed", "recorded", "change", "task", "digest"],
    ),
    ("rolling", &["diagnostic", "cluster", "desired"]),
];

/// The modules that act, and those that none of them may name.
const ABOVE: &[(&str, &[&str])] = &[
    (
        "bootstrap",
        &["apply", "cloud", "store", "operation", "report", "cli", "recorded", "observed", "desired", "plan", "change"],
    ),
    ("recipe", &["apply", "bootstrap", "cloud", "store", "operation", "report", "cli", "recorded", "observed", "plan", "change"]),
    ("cloud", &["apply", "bootstrap", "operation", "report", "cli", "recorded", "plan", "task"]),
    ("store", &["plan", "apply", "bootstrap", "cloud", "operation", "report", "cli"]),
    ("apply", &["store", "run", "observe", "operation", "report", "cli", "spec"]),
    ("run", &["observe", "operation", "report", "cli"]),
    ("observe", &["operation", "report", "cli"]),
    ("operation", &["report", "cli"]),
];

/// Modules of this crate that code names, with the places.
fn named(source: &Source) -> Vec<(String, String)> {
    let code = &source.shipped;
    let mut found = Vec::new();
    for at in positions(code, "crate::") {
        let rest = &code[at + "crate::".len()..];
        let group = rest.strip_prefix('{').map(|group| &group[..closing(group)]);
        let firsts: Vec<&str> = match group {
            Some(group) => top_level(group),
            None => vec![rest],
        };
        for first in firsts {
            let end = first.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(first.len());
            found.push((first[..end].to_owned(), source.place(at)));
        }
    }
    found
}

fn closing(group: &str) -> usize {
    let mut depth = 1;
    for (at, c) in group.char_indices() {
        depth += i32::from(c == '{') - i32::from(c == '}');
        if depth == 0 {
            return at;
        }
    }
    group.len()
}

fn top_level(group: &str) -> Vec<&str> {
    let (mut depth, mut start, mut parts) = (0, 0, Vec::new());
    for (at, c) in group.char_indices() {
        depth += i32::from(c == '{') - i32::from(c == '}');
        if c == ',' && depth == 0 {
            parts.push(group[start..at].trim());
            start = at + 1;
        }
    }
    parts.push(group[start..].trim());
    parts
}

#[test]
fn stages_that_compute_know_only_what_they_compute_with() {
    let mut findings = Vec::new();
    for (stage, may) in PURE {
        for source in sources(&format!("src/{stage}")) {
            let wrong = named(&source)
                .into_iter()
                .filter(|(module, _)| module != stage && module != "suggestion" && !may.contains(&module.as_str()));
            findings.extend(wrong.map(|(module, place)| format!("{place}: {stage} names {module}")));
        }
    }
    none(findings, "a stage that computes names a module that it may not know");
}

#[test]
fn nothing_knows_what_stands_above_it() {
    let mut findings = Vec::new();
    for (stage, not) in ABOVE {
        for source in sources(&format!("src/{stage}")) {
            // The one place that names the SDK implements the store in a bucket, too.
            let bucket = source.is_in(&["src/cloud/aws/objects.rs"]);
            let wrong = named(&source).into_iter().filter(|(module, _)| not.contains(&module.as_str()));
            findings.extend(wrong.filter(|_| !bucket).map(|(module, place)| format!("{place}: {stage} names {module}")));
        }
    }
    none(findings, "a module names one that stands above it");
}

#[test]
fn no_two_rooms_know_each_other() {
    let mut knows: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for source in sources("src") {
        let Some(room) = source.path.components().nth(1).and_then(|part| part.as_os_str().to_str()) else { continue };
        let room = room.trim_end_matches(".rs").to_owned();
        let others = named(&source).into_iter().map(|(module, _)| module).filter(|module| *module != room);
        knows.entry(room.clone()).or_default().extend(others);
    }
    // Whoever knows none of those that are left can be read next.
    while let Some(next) = knows.iter().find(|(_, known)| known.iter().all(|one| !knows.contains_key(one))) {
        let next = next.0.clone();
        knows.remove(&next);
    }
    none(knows.keys().cloned().collect(), "these rooms know each other: none of them can be read before the others");
}

#[test]
fn stages_that_compute_have_no_clock_no_files_and_never_wait() {
    let words = [
        "async",
        "await",
        "tokio",
        "futures",
        "Timestamp::now",
        "SystemTime",
        "Instant",
        "std::fs",
        "TcpStream",
        "UdpSocket",
        "ToSocketAddrs",
        "std::env",
        "std::thread",
        "std::process",
        "HashMap",
        "HashSet",
        "uuid",
    ];
    let mut findings = Vec::new();
    for (stage, _) in PURE {
        for source in sources(&format!("src/{stage}")) {
            for word in words {
                findings.extend(source.places(&source.shipped, word).map(|place| format!("{place}: {word}")));
            }
        }
    }
    none(findings, "what is computed must not depend on a moment, a machine or an order of hashes");
}

#[test]
fn the_world_enters_where_it_is_said_to() {
    let manifest = crate::read("Cargo.toml").replace('-', "_");
    let crates = manifest.lines().filter_map(|line| Some(line.split_once(" = {").or(line.split_once(" = \""))?.0));
    // aws-lc-rs is cryptography, and no part of the SDK.
    let sdk: Vec<&str> = crates.filter(|name| name.starts_with("aws_") && *name != "aws_lc_rs").collect();
    assert!(sdk.contains(&"aws_sdk_ec2") && sdk.contains(&"aws_smithy_types"), "{sdk:?}");
    // What, and the only places that may name it.
    let doors: &[(&[&str], &[&str])] = &[
        (&sdk, &["src/cloud/aws"]),
        (&["ssh2"], &["src/bootstrap/ssh"]),
        (&["println", "eprintln", "print", "eprint", "stdout", "stderr()", "stdin", "indicatif", "anstream"], &["src/cli/ui.rs"]),
        (&["Timestamp::now", "SystemTime"], &["src/clock.rs"]),
        (&["uuid"], &["src/clock.rs", "src/cloud/aws/send.rs"]),
        (&["clap", "clap_complete"], &["src/cli"]),
        (&["minijinja"], &["src/recipe/template.rs"]),
        (
            &["env::var", "env::var_os", "env::vars"],
            // The process; TERM; what the SDK has no setting for; the SSH agent, and the passphrase of the key; passwords of registries.
            &[
                "src/cli/outside.rs",
                "src/cli/ui.rs",
                "src/cloud/aws",
                "src/bootstrap/nodes.rs",
                "src/bootstrap/nodes/logins.rs",
                "src/bootstrap/nodes/proxy_command.rs",
                "src/recipe/secrets.rs",
            ],
        ),
    ];
    let mut findings = Vec::new();
    for source in sources("src") {
        for (words, places) in doors.iter().filter(|(_, places)| !source.is_in(places)) {
            for word in *words {
                let macros = ["println", "eprintln", "print", "eprint"].contains(word);
                let hits = positions(&source.shipped, word)
                    .filter(|at| !macros || source.shipped[at + word.len()..].starts_with('!'))
                    // A field or a method of ours that has the name of a stream is none.
                    .filter(|at| !["stdout", "stdin", "stderr()"].contains(word) || source.shipped[..*at].ends_with("io::"));
                findings.extend(hits.map(|at| format!("{}: {word}, which only {places:?} may name", source.place(at))));
            }
        }
    }
    none(findings, "the world enters where it should not");
}

#[test]
fn only_the_planner_writes_the_plan_of_an_update() {
    let mut findings = Vec::new();
    // A delete reads the account in rounds, and hands its plan to the planner's functions between them.
    for source in sources("src").into_iter().filter(|source| !source.is_in(&["src/plan", "src/operation/delete"])) {
        for word in [
            "&mut Plan",
            "plan.errors.push",
            "plan.errors.extend",
            "plan.warnings.push",
            "plan.warnings.extend",
            "plan.actions.push",
        ] {
            findings.extend(source.places(&source.shipped, word).map(|place| format!("{place}: {word}")));
        }
    }
    none(findings, "give it to the planner as an input instead");
}

#[test]
fn machines_are_asked_only_through_a_connection() {
    let outside = sources("src").into_iter().filter(|source| !source.is_in(&["src/bootstrap"]));
    let asks = |source: Source| Vec::from_iter(positions(&source.shipped, "nodes.ask(").map(|at| source.place(at)));
    none(outside.flat_map(asks).collect(), "ask through `Connection`");
}

#[test]
fn only_one_module_makes_requests_to_the_api() {
    let others = sources("src").into_iter().filter(|source| !source.is_in(&["src/bootstrap/api.rs"]));
    let asks = |source: Source| Vec::from_iter(positions(&source.shipped, "ask(Query::Objects").map(|at| source.place(at)));
    none(others.flat_map(asks).collect(), "read through `Api`, which asks in pages and judges the status");
}

#[test]
fn only_one_module_splits_a_url_at_its_scheme() {
    let splits = |line: &&str| {
        let arguments =
            ["strip_prefix(\"", "trim_start_matches(\"", "split_once(\""].into_iter().flat_map(|call| line.split(call).skip(1));
        arguments.filter_map(|rest| rest.split('"').next()).any(|text| text.ends_with("://"))
    };
    let others = sources("src").into_iter().filter(|source| !source.path.ends_with("address.rs"));
    let findings =
        others.filter_map(|source| Some(format!("{}: {}", source.path.display(), source.text.lines().find(splits)?.trim())));
    none(findings.collect(), "use `address::UrlParts`");
}
