//! README.md and the pages below docs/ show what the program prints: every command in them is run, or compared with what `./demo` printed.
//!
//! A step of the demo whose output is not in `target/demo` or `target/tour` is not listed at all, and a line on stderr says so.

mod commands;
mod keys;
mod neighbour;
mod page;
mod shape;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use kubewright::cloud::permissions::{
    balancer_policy, etcd_volume_policy, iam_policy, ipv6_policy, issuer_policy, leftovers_policy, roles_policy, scaling_policy,
};
use kubewright::cluster::releases::NetworkRelease;
use kubewright::cluster::{Cni, KubernetesVersion};
use kubewright::recipe::cni::release::{HELM_BUNDLED, bundled_file, helm_archives};
use libtest_mimic::{Arguments, Failed, Trial};
use serde_json::Value;

use page::{Shown, parts, shown};

const EXIT_CODES: &str = "docs/troubleshooting.md";
const NETWORKS: &str = "docs/networks.md";

pub fn run() -> ExitCode {
    let args = Arguments::from_args();
    let mut trials = vec![
        Trial::test("the_sections_of_the_commands_are_those_of_the_help", || commands::sections().map_err(Failed::from)),
        Trial::test("every_exit_code_is_in_the_table", || exit_codes().map_err(Failed::from)),
        Trial::test("the_tables_of_the_spec_are_those_of_the_schema", || keys::tables().map_err(Failed::from)),
        Trial::test("the_examples_of_the_spec_have_every_key_and_load", || keys::examples().map_err(Failed::from)),
        Trial::test("every_pod_network_is_in_the_table", || pod_networks().map_err(Failed::from)),
        Trial::test("the_iam_policy_is_that_of_the_calls", || policy().map_err(Failed::from)),
        Trial::test("placeholders", || {
            shape::check();
            Ok(())
        }),
    ];
    for one in pages().iter().flat_map(|page| shown(page, &read(page))) {
        let name = format!("{}::{}", one.place, one.command);
        match &one.step {
            Some(step) => {
                let file = root().join("target").join(format!("{step}.txt"));
                if file.is_file() {
                    trials.push(Trial::test(name, move || of_the_demo(&one, &file).map_err(Failed::from)));
                } else {
                    let command = if step.starts_with("tour/") { "./test tour" } else { "./demo | cat" };
                    eprintln!("not compared: {}: {}; `{command}` makes {}", one.place, one.command, file.display());
                }
            }
            None if one.command.starts_with("kubewright ") && !one.output.is_empty() => {
                trials.push(Trial::test(name, move || of_a_run(&one).map_err(Failed::from)));
            }
            None => {}
        }
    }
    libtest_mimic::run(&args, trials).exit_code()
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The pages for users.
fn pages() -> Vec<String> {
    let docs = std::fs::read_dir(root().join("docs")).expect("docs").flatten();
    let names = docs.filter_map(|entry| entry.file_name().into_string().ok()).filter(|name| name.ends_with(".md"));
    let mut pages: Vec<String> = names.map(|name| format!("docs/{name}")).collect();
    pages.sort();
    pages.insert(0, "README.md".into());
    pages
}

fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Release, file in a bundle and images of each pod network, in the row of its name.
fn pod_networks() -> Result<(), String> {
    let page = read(NETWORKS);
    let networks = [Cni::Calico, Cni::Cilium, Cni::Flannel, Cni::None];
    for (cni, minor) in KubernetesVersion::SUPPORTED_MINORS.flat_map(|minor| networks.map(|cni| (cni, minor))) {
        let release = cni.project().map(|project| project.for_minor(minor));
        let start =
            format!("| `{}` | {}", cni.as_str(), release.map(|release| format!("[{}]", release.version)).unwrap_or_default());
        let row = page.lines().find(|line| line.starts_with(&start)).ok_or(format!("{NETWORKS} has no row {start}"))?;
        let Some(release) = release else { continue };
        let url = NetworkRelease::pinned(cni, &release).unwrap().url;
        let mut wanted = vec![format!("[{}]({url})", release.version), format!("`{}`", bundled_file(cni).unwrap())];
        wanted.extend(release.images.iter().map(|image| format!("`{image}`")));
        if cni == Cni::Cilium {
            wanted.push(format!("`{HELM_BUNDLED}`"));
            for helm in helm_archives(&kubewright::cluster::Cluster::unknown("")) {
                assert!(page.contains(&format!("({})", helm.url)), "{NETWORKS} lacks {}", helm.url);
            }
        }
        let missing: Vec<String> = wanted.into_iter().filter(|part| !row.contains(part.as_str())).collect();
        if !missing.is_empty() {
            return Err(format!("{NETWORKS}, row {start}: {} is not there", missing.join(", ")));
        }
    }
    Ok(())
}

/// Compares shapes: ids, times and the like differ from run to run.
fn of_the_demo(one: &Shown, file: &Path) -> Result<(), String> {
    let real = std::fs::read_to_string(file).map_err(|error| error.to_string())?;
    match shape::missing(&parts(&one.output), &real) {
        None => Ok(()),
        Some(part) => Err(format!("{}: the demo does not print\n{part}\n-- it prints\n{real}", one.place)),
    }
}

/// Runs the command where a newcomer would, and compares every letter.
fn of_a_run(one: &Shown) -> Result<(), String> {
    let place = tempfile::tempdir().map_err(|error| error.to_string())?;
    furnish(place.path());
    let output = Command::new(env!("CARGO_BIN_EXE_kubewright"))
        .args(one.command.split_whitespace().skip(1))
        .current_dir(place.path())
        .env_clear()
        .env("KUBEWRIGHT_OFFLINE", "1")
        .env("HOME", place.path())
        .output()
        .map_err(|error| error.to_string())?;
    let real = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    let find = |rest: &str, part: &str| rest.find(part).map(|at| at + part.len());
    match page::missing(&parts(&one.output), &real, find) {
        None => Ok(()),
        Some(part) => Err(format!("{}: this is not printed\n{part}\n-- but this is\n{real}", one.place)),
    }
}

/// The examples, a key, and `mistakes.toml`: the example with the three mistakes that the page speaks of.
fn furnish(place: &Path) {
    let clusters = place.join("clusters");
    for folder in [&clusters, &place.join(".ssh"), &place.join(".lab/bundle")] {
        std::fs::create_dir_all(folder).unwrap();
    }
    let examples = ["minimal.toml", "ha.toml", "private-bastion.toml"];
    for name in examples {
        std::fs::copy(root().join("clusters").join(name), clusters.join(name)).unwrap();
    }
    let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f demo\n";
    std::fs::write(place.join(".ssh/id_ed25519.pub"), key).unwrap();
    let mut text = read("clusters/ha.toml");
    let version = text.lines().find_map(|line| line.strip_prefix("kubernetes = \"")).and_then(|rest| rest.split('"').next());
    std::fs::write(place.join(".lab/bundle/VERSION"), format!("{}\n", version.unwrap_or_default())).unwrap();
    for (right, wrong) in [
        ("pods = \"192.168.0.0/16\"", "pods = \"10.20.0.0/16\""),
        ("private_key = ", "private-key = "),
        ("role = \"control-plane\"\ncount = 3", "role = \"control-plane\"\ncount = 2"),
    ] {
        assert!(text.contains(right), "clusters/ha.toml has no `{right}`");
        text = text.replacen(right, wrong, 1);
    }
    std::fs::write(clusters.join("mistakes.toml"), text).unwrap();
}

/// Rows of the page with the exit codes, each as its cells.
fn rows() -> Vec<Vec<String>> {
    let page = read(EXIT_CODES);
    let cells = |line: &str| line.trim_matches('|').split(" | ").map(|cell| cell.trim().to_owned()).collect();
    page.lines().filter(|line| line.starts_with("| ")).map(cells).collect()
}

fn difference(what: &str, wanted: BTreeSet<String>, found: BTreeSet<String>) -> Result<(), String> {
    let missing: Vec<_> = wanted.difference(&found).collect();
    let surplus: Vec<_> = found.difference(&wanted).collect();
    if missing.is_empty() && surplus.is_empty() {
        return Ok(());
    }
    Err(format!("{EXIT_CODES}, {what}: missing {missing:?}, not there any more {surplus:?}"))
}

fn exit_codes() -> Result<(), String> {
    let source = read("src/run/exit.rs");
    let of_report = source.lines().filter_map(|line| line.trim().strip_prefix("pub const ")?.split(": u8 = ").nth(1));
    let mut wanted: BTreeSet<String> = of_report.map(|code| code.trim_end_matches(';').to_owned()).collect();
    // Held locks come from the store's errors.
    wanted.insert("4".into());
    let is_code = |cell: &String| !cell.is_empty() && cell.bytes().all(|byte| byte.is_ascii_digit());
    let found = rows().into_iter().filter_map(|row| row.into_iter().next()).filter(is_code).collect();
    difference("exit codes", wanted, found)
}

/// `KUBEWRIGHT_WRITE=1 ./test readme -- iam` writes it.
fn policy() -> Result<(), String> {
    one_policy("clusters/iam-policy.json", iam_policy(Some("STATE-BUCKET"), "HOSTED-ZONE-ID"))?;
    one_policy("clusters/iam-policy-roles.json", roles_policy("BOUNDARY-ARN"))?;
    one_policy("clusters/iam-policy-scaling.json", scaling_policy("CLUSTER-NAME"))?;
    one_policy("clusters/iam-policy-issuer.json", issuer_policy("ISSUER-BUCKET.s3.*", "ISSUER-BUCKET", "*"))?;
    one_policy("clusters/iam-policy-api.json", balancer_policy())?;
    one_policy("clusters/iam-policy-etcd.json", etcd_volume_policy())?;
    one_policy("clusters/iam-policy-ipv6.json", ipv6_policy())?;
    one_policy("clusters/iam-policy-leftovers.json", leftovers_policy("CLUSTER-NAME"))?;
    neighbour::check()
}

fn one_policy(file: &str, wanted: Value) -> Result<(), String> {
    let path: PathBuf = root().join(file);
    if std::env::var_os("KUBEWRIGHT_WRITE").is_some() {
        let text = serde_json::to_string_pretty(&wanted).map_err(|error| error.to_string())? + "\n";
        std::fs::write(&path, text).map_err(|error| error.to_string())?;
    }
    let found: Value = serde_json::from_str(&read(&path)).map_err(|error| error.to_string())?;
    if found == wanted { Ok(()) } else { Err(format!("{file} is out of date; KUBEWRIGHT_WRITE=1 writes it")) }
}
