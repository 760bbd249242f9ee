//! `lab tables`: the flags, feature gates, admission plugins and fields of each minor, read from the sources that Go's module proxy has. Nothing of Kubernetes is compiled.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::components::catalogue::Module;
use crate::components::{Servers, shared};
use crate::state::Lab;
use crate::{pins, run};

/// Reads flags and feature gates out of sources.
const NAMES: Module = Module {
    name: "names",
    version: "2",
    files: &[
        ("go.mod", include_str!("../components/names/go.mod")),
        ("fields.go", include_str!("../components/names/fields.go")),
        ("main.go", include_str!("../components/names/main.go")),
        ("source.go", include_str!("../components/names/source.go")),
    ],
    programs: &[(".", "names")],
    stamp: "",
    c: false,
    with: &[],
    release: None,
};
/// Modules beside Kubernetes' own in which its components declare flags and gates.
const STAGING: [&str; 7] = [
    "apiserver",
    "component-base",
    "cloud-provider",
    "controller-manager",
    "apiextensions-apiserver",
    "kube-aggregator",
    "client-go",
];
/// Modules with the types of configuration files, which are the same in all patches of a minor.
const CONFIGURATIONS: [&str; 2] = ["k8s.io/kubelet", "k8s.io/kube-proxy"];
const COMPONENTS: [&str; 4] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet"];
const ETCD: [&str; 3] = ["server", "pkg", "client/pkg"];
/// The oldest minor of etcd 3 that a supported Kubernetes runs.
const OLDEST_ETCD: u32 = 5;

/// Names by what has them (`kubelet flags`) and by minor.
type Names = BTreeMap<String, BTreeMap<u32, BTreeSet<String>>>;

/// Updates `names.txt` in `folder`, for the minors of `only`, or else for all pinned ones.
pub fn run(lab: &Lab, servers: &Servers, folder: &Path, only: &[u32]) -> Result<()> {
    let path = folder.join("names.txt");
    let mut names = parse_names(&fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?);
    let program = shared(lab, servers, &NAMES)?;
    let pinned: Vec<u32> = pins::KUBERNETES.pins.iter().map(|pin| pin.from_minor).collect();
    // The list is ascending, and has a release candidate before its release.
    let sources = go(&["list", "-m", "-versions", "k8s.io/kubernetes"])?;
    for minor in if only.is_empty() { &pinned } else { only } {
        let patch = sources.split_whitespace().rev().find_map(|version| version.strip_prefix(&format!("v1.{minor}.")));
        let patch = patch.with_context(|| format!("the module proxy has no source of Kubernetes 1.{minor}"))?;
        eprintln!("Kubernetes 1.{minor}.{patch}");
        let staging = STAGING.iter().map(|module| (format!("k8s.io/{module}"), format!("v0.{minor}.{patch}")));
        let mut modules: Vec<_> =
            [("k8s.io/kubernetes".to_owned(), format!("v1.{minor}.{patch}"))].into_iter().chain(staging).collect();
        for module in CONFIGURATIONS {
            let released = newest(module, 0)?.into_iter().find(|(of, _)| of == minor);
            let patch = released.map_or_else(|| patch.to_owned(), |(_, patch)| patch.to_string());
            modules.push((module.to_owned(), format!("v0.{minor}.{patch}")));
        }
        let roots = COMPONENTS.map(|name| (name, format!("k8s.io/kubernetes/cmd/{name}")));
        read(program.path("names")?, modules, &roots, ("kubernetes", *minor), &mut names)?;
    }
    for (minor, patch) in newest("go.etcd.io/etcd/server/v3", 3)?.into_iter().filter(|(minor, _)| *minor >= OLDEST_ETCD) {
        eprintln!("etcd 3.{minor}.{patch}");
        let modules = ETCD.iter().map(|module| (format!("go.etcd.io/etcd/{module}/v3"), format!("v3.{minor}.{patch}"))).collect();
        let roots = [("etcd", "go.etcd.io/etcd/server/v3".to_owned())];
        read(program.path("names")?, modules, &roots, ("etcd", minor), &mut names)?;
    }
    fs::write(&path, text(&names)).with_context(|| format!("writing {}", path.display()))
}

/// Minor and patch of `MAJOR.MINOR.PATCH`; what comes before a release has more.
fn newer(version: &str, major: u32) -> Option<(u32, u32)> {
    let numbers: Option<Vec<u32>> = version.trim_start_matches('v').split('.').map(|number| number.parse().ok()).collect();
    match numbers?[..] {
        [of, minor, patch] if of == major => Some((minor, patch)),
        _ => None,
    }
}

/// The newest patch of each minor of a module.
fn newest(module: &str, major: u32) -> Result<BTreeMap<u32, u32>> {
    let listed = go(&["list", "-m", "-versions", module])?;
    let mut found = BTreeMap::new();
    for (minor, patch) in listed.split_whitespace().filter_map(|version| newer(version, major)) {
        let best = found.entry(minor).or_insert(patch);
        *best = patch.max(*best);
    }
    ensure!(!found.is_empty(), "the module proxy lists no version of {module}");
    Ok(found)
}

/// Outside of any module: only the proxy is asked.
pub fn go(args: &[&str]) -> Result<String> {
    let output = Command::new("go")
        .args(args)
        .current_dir(std::env::temp_dir())
        .env("GOWORK", "off")
        .env("GOFLAGS", "-mod=mod")
        .output()
        .context("starting go")?;
    let words = String::from_utf8_lossy(&output.stderr);
    let answer = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(output.status.success(), "go {}: {} {answer}", args.join(" "), words.trim());
    Ok(answer)
}

/// Adds the names of these programs, `(component, package)`, at one minor of their project.
fn read(
    program: &Path,
    modules: Vec<(String, String)>,
    roots: &[(&str, String)],
    (project, minor): (&str, u32),
    names: &mut Names,
) -> Result<()> {
    let wanted: Vec<String> = modules.iter().map(|(module, version)| format!("{module}@{version}")).collect();
    let args: Vec<&str> = ["mod", "download", "-json"].into_iter().chain(wanted.iter().map(String::as_str)).collect();
    let answers = serde_json::Deserializer::from_str(&go(&args)?).into_iter().collect::<Result<Vec<serde_json::Value>, _>>()?;
    let folder = |answer: &serde_json::Value| {
        let (path, dir) = (answer["Path"].as_str()?, answer["Dir"].as_str()?);
        Some(format!("{path}={dir}"))
    };
    let folders: Option<Vec<String>> = answers.iter().map(folder).collect();
    let folders = folders.with_context(|| format!("go mod download {}: it names no folder", wanted.join(" ")))?;
    let args: Vec<&str> = folders.iter().chain(roots.iter().map(|(_, package)| package)).map(String::as_str).collect();
    for line in run::output(&program.to_string_lossy(), &args)?.lines() {
        let mut words = line.split(' ').filter(|word| !word.is_empty());
        let key = match words.next() {
            Some("flags") => {
                let package = words.next().unwrap_or_default();
                let of = roots.iter().find(|(_, root)| root == package).context("flags of another program")?;
                format!("{} flags", of.0)
            }
            Some(kind @ ("plugins" | "fields")) => format!("{} {kind}", words.next().unwrap_or_default()),
            _ => format!("{project} gates"),
        };
        names.entry(key).or_default().insert(minor, words.map(str::to_owned).collect());
    }
    Ok(())
}

/// Reads what [`text`] has written.
fn parse_names(text: &str) -> Names {
    let mut names = Names::new();
    for line in text.lines() {
        let Some((head, listed)) = line.split_once(": ") else { continue };
        let Some((key, span)) = head.rsplit_once(' ') else { continue };
        let bounds: Vec<u32> = span.split('-').filter_map(|minor| minor.parse().ok()).collect();
        let [first, last] = bounds[..] else { continue };
        for minor in first..=last {
            names.entry(key.to_owned()).or_default().entry(minor).or_default().extend(listed.split(' ').map(str::to_owned));
        }
    }
    names
}

/// A line for all names that came and went together: `kubelet flags 29-33: cloud-config ...`
fn text(names: &Names) -> String {
    let mut text =
        "# Flags, feature gates, admission plugins and fields, by the first and the last minor that knows them.\n".to_owned();
    for (key, minors) in names {
        let mut lines = BTreeMap::<(u32, u32), Vec<&str>>::new();
        for name in minors.values().flatten().collect::<BTreeSet<_>>() {
            let mut runs: Vec<(u32, u32)> = vec![];
            for minor in minors.iter().filter(|(_, all)| all.contains(name)).map(|(minor, _)| *minor) {
                match runs.last_mut() {
                    Some((_, last)) if *last + 1 == minor => *last = minor,
                    _ => runs.push((minor, minor)),
                }
            }
            runs.into_iter().for_each(|run| lines.entry(run).or_default().push(name));
        }
        let lines = lines.iter().map(|((first, last), names)| format!("{key} {first}-{last}: {}\n", names.join(" ")));
        text.extend(lines);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_releases_count() {
        for (version, found) in [("v0.34.13", Some((34, 13))), ("v0.35.0-rc.1", None), ("v1.34.0", None), ("k8s.io/api", None)] {
            assert_eq!(newer(version, 0), found, "{version}");
        }
    }

    #[test]
    fn names_that_came_and_went_together_are_on_one_line() {
        let minors = [(29, "both old"), (30, "back both old"), (31, "both new"), (32, "back both new")];
        let minors = minors.map(|(minor, names)| (minor, names.split(' ').map(str::to_owned).collect()));
        let text = text(&Names::from([("kubelet flags".to_owned(), minors.into())]));
        assert_eq!(super::text(&parse_names(&text)), text);
        let lines: Vec<&str> = text.lines().skip(1).collect();
        let want = ["29-30: old", "29-32: both", "30-30: back", "31-32: new", "32-32: back"];
        assert_eq!(lines, want.map(|line| format!("kubelet flags {line}")));
    }
}
