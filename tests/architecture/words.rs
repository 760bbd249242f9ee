//! What the code does not say.

use crate::code::{all, sources};
use crate::{files, none, read};

#[test]
fn nothing_ends_the_process_or_skips_the_compilers_checks() {
    for manifest in ["Cargo.toml", "lab/Cargo.toml"] {
        assert!(read(manifest).contains("unsafe_code = \"forbid\""), "{manifest} must forbid unsafe code");
        for lint in ["dbg_macro", "exit", "todo", "unimplemented"] {
            assert!(read(manifest).contains(&format!("\n{lint} = \"warn\"")), "{manifest} must have clippy's {lint}");
        }
    }
}

#[test]
fn a_suggested_command_is_a_value() {
    // Help has examples, and the others write comments into specs, or have no cluster yet.
    let exempt = ["src/cli/args", "src/cli/args.rs", "src/cli/starter.rs", "src/kubeadm/description.rs", "src/spec/build.rs"];
    let verbs = read("src/suggestion.rs");
    let verbs = verbs.split("verbs! {\n").last().unwrap().split("\n}").next().unwrap().split('"').skip(1).step_by(2);
    let commands = Vec::from_iter(verbs.map(|verb| format!("kubewright {verb}")));
    let mut findings = Vec::new();
    for source in sources("src").iter().filter(|source| !source.is_in(&exempt) && !source.shipped.trim().is_empty()) {
        let shipped = source.text.split("#[cfg(test)]\nmod tests").next().unwrap();
        for line in shipped.lines().filter(|line| !line.trim_start().starts_with("//")) {
            let is_written = |command: &String| [' ', '"', '`'].iter().any(|end| line.contains(&format!("{command}{end}")));
            findings.extend(commands.iter().any(is_written).then(|| format!("{}: {}", source.path.display(), line.trim())));
        }
    }
    none(findings, "build it with `Suggest`, so that it gets the cluster and the state");
}

#[test]
fn no_test_is_ignored() {
    let hits = all().into_iter().flat_map(|source| source.places(&source.code, "#[ignore").collect::<Vec<_>>());
    none(hits.collect(), "a test that nobody runs proves nothing");
}

/// Clippy checks that, unless somebody allows it.
#[test]
fn nothing_that_is_read_can_make_the_program_panic() {
    for lint in ["unwrap_used", "expect_used", "panic", "unreachable", "indexing_slicing", "string_slice"] {
        let lint = format!("clippy::{lint}");
        let places = sources("src").into_iter().flat_map(|source| Vec::from_iter(source.places(&source.code, &lint)));
        let reads_json =
            |place: &String| ["src/kubeadm/mod.rs", "src/inspect/kubeadm.rs"].iter().any(|file| place.starts_with(file));
        let places = Vec::from_iter(places.filter(|place| lint != "clippy::indexing_slicing" || !reads_json(place)));
        assert!(matches!(places.as_slice(), [only] if only.starts_with("src/lib.rs")), "{lint} stands in {places:?}");
    }
}

#[test]
fn the_platform_is_taken_apart_by_exhaustive_matches() {
    let mut findings = Vec::new();
    for source in sources("src") {
        for (number, line) in source.shipped.lines().enumerate() {
            let names_a_variant = line.contains("Platform::") || line.contains("Machines::");
            if names_a_variant
                && ["==", "!=", "matches!", "let Platform::", "let Machines::"].iter().any(|test| line.contains(test))
            {
                let is_arm = line.trim_start().starts_with("Platform::") || line.trim_start().starts_with("Machines::");
                findings.extend((!is_arm).then(|| format!("{}:{}", source.path.display(), number + 1)));
            }
        }
    }
    none(findings, "the compiler would not name these places when a variant is added");
}

#[test]
fn only_their_own_directories_call_package_managers_and_runtimes() {
    let owners = [
        ("templates/apt", &["apt-get ", "apt-cache ", "apt-config ", "apt-mark ", "dpkg ", "dpkg-query "][..]),
        ("templates/dnf", &["dnf -", "rpm -"]),
        ("templates/containerd", &["ctr "]),
        ("templates/cri-o", &["crio ", "skopeo -"]),
        ("templates/docker", &[" docker ", "(docker ", "dockerd -"]),
    ];
    let mut findings = Vec::new();
    for path in files("templates") {
        let text = read(&path);
        let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        for line in lines {
            let foreign = owners.iter().filter(|(owner, _)| !path.starts_with(owner)).flat_map(|(_, programs)| *programs);
            findings.extend(
                foreign.filter(|program| line.contains(**program)).map(|program| format!("{}: {program}", path.display())),
            );
        }
    }
    none(findings, "use the functions of lib/packages.sh.j2 and lib/runtime.sh.j2");
}

#[test]
fn no_path_of_a_developers_machine_is_written_down() {
    // Put together here, so that this file is no finding.
    let homes = ["work", "root", "Users"].map(|name| format!("/{name}/"));
    let mut findings = Vec::new();
    for path in files(".") {
        let Ok(text) = std::fs::read_to_string(crate::root().join(&path)) else { continue };
        for (number, line) in text.lines().enumerate() {
            let found = homes.iter().find(|home| {
                line.match_indices(home.as_str()).any(|(at, _)| !line[..at].ends_with(|c: char| c.is_alphanumeric()))
            });
            if let Some(home) = found {
                findings.push(format!("{}:{}: {home}", path.display(), number + 1));
            }
        }
    }
    none(findings, "a path that exists on one machine only");
}

#[test]
fn nobody_takes_a_recovered_cluster_for_a_new_one() {
    let compares = |text: &str| [".applied == 0", ".applied > 0", ".applied != 0"].iter().any(|words| text.contains(words));
    let others = sources("src").into_iter().filter(|source| compares(&source.shipped) && !source.is_in(&["src/recorded"]));
    none(others.map(|source| source.path.display().to_string()).collect(), "ask `State::has_run` or `State::applied_revision`");
}
