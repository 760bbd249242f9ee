//! The pages name what is there.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::{files, none, read, root};

/// Every page of the repository. The changelog also names what was there once.
fn pages() -> Vec<PathBuf> {
    files(".").into_iter().filter(|path| path.extension().is_some_and(|end| end == "md")).collect()
}

#[test]
fn links_between_pages_lead_somewhere() {
    let mut findings = Vec::new();
    for page in pages() {
        let text = read(&page);
        let home = page.parent().unwrap_or(Path::new(""));
        for (number, line) in text.lines().enumerate() {
            for link in line.match_indices("](").filter_map(|(at, _)| line[at + 2..].split(')').next()) {
                let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
                if link.contains("://") {
                    continue;
                }
                let target = if file.is_empty() { page.clone() } else { home.join(file) };
                let there = root().join(&target).exists();
                let known = anchor.is_empty() || (there && anchors(&read(&target)).contains(anchor));
                if !there || !known {
                    findings.push(format!("{}:{}: {link}", page.display(), number + 1));
                }
            }
        }
    }
    none(findings, "links that lead nowhere");
}

/// As GitHub makes them of headings.
fn anchors(text: &str) -> BTreeSet<String> {
    let headings = text.lines().filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches('#').trim());
    let keep = |c: char| c.is_alphanumeric() || c == '-' || c == '_' || c == ' ';
    headings.map(|line| line.to_lowercase().chars().filter(|c| keep(*c)).collect::<String>().replace(' ', "-")).collect()
}

#[test]
fn files_that_pages_name_exist() {
    let mut findings = Vec::new();
    for page in pages() {
        let text = read(&page);
        for (number, line) in text.lines().enumerate() {
            for word in line.split('`').skip(1).step_by(2) {
                let begins = ["src/", "tests/", "templates/", "clusters/", "lab/src/", "lab/emulator/", "lab/stand-ins/"];
                let plain = word.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c));
                if plain && begins.iter().any(|begin| word.starts_with(begin)) && !root().join(word).exists() {
                    findings.push(format!("{}:{}: {word}", page.display(), number + 1));
                }
            }
        }
    }
    none(findings, "files that are not there");
}

#[test]
fn the_map_has_every_module() {
    let page = read("ARCHITECTURE.md");
    let modules: BTreeSet<String> = files("src")
        .iter()
        .filter_map(|path| path.iter().nth(1).and_then(|part| part.to_str()).map(str::to_owned))
        .map(|name| if root().join("src").join(&name).is_dir() { format!("{name}/") } else { name })
        .collect();
    let missing = modules.into_iter().filter(|name| !page.contains(&format!("\n{name} ")));
    none(missing.collect(), "the map in ARCHITECTURE.md has a line for each module of src");
}

#[test]
fn each_feature_that_has_run_names_a_test_that_exists() {
    let scripts = files("tests").into_iter().filter(|path| path.extension().is_some_and(|end| end == "rs"));
    let tests: String = scripts.chain(["tests/long/table.txt".into()]).map(read).collect();
    let exists = |name: &str| ["fn ", "\"", " "].iter().any(|before| tests.contains(&format!("{before}{name}")));
    let page = read("docs/tested.md");
    let rows: Vec<Vec<&str>> =
        page.split_once("## Features").unwrap().1.lines().map(|line| line.split('|').map(str::trim).collect()).collect();
    let features: Vec<&Vec<&str>> = rows.iter().filter(|cells| cells.len() == 7).skip(2).collect();
    assert!(features.len() > 40, "the table has another shape");
    let changelog = read("CHANGELOG.md");
    let releases = changelog.lines().filter_map(|line| line.strip_prefix("## ")?.split(' ').next());
    none(
        releases.skip(1).filter(|release| page.contains(release)).map(Into::into).collect(),
        "docs/tested.md names no earlier release",
    );
    let is_wrong = |cells: &&&Vec<&str>| match (cells[2], cells[3].trim_matches('`')) {
        ("real" | "stand-ins" | "memory", name) => name.is_empty() || !exists(name),
        (level, name) => level != "not run" || !name.is_empty() || cells[4] != "never",
    };
    none(features.iter().filter(is_wrong).map(|cells| cells[1..4].join(" | ")).collect(), "rows of docs/tested.md");
}

#[test]
fn the_index_has_every_page() {
    let index = read("docs/README.md");
    let names = pages().into_iter().filter_map(|page| Some(page.strip_prefix("docs").ok()?.to_str()?.to_owned()));
    let missing = names.filter(|name| !name.contains('/') && name != "README.md" && !index.contains(&format!("]({name})")));
    none(missing.collect(), "docs/README.md has a line for each page");
}

#[test]
fn the_production_guide_has_the_commands_of_its_example() {
    let (guide, spec) = (read("docs/production.md"), read("clusters/production.toml"));
    let commands: Vec<&str> = spec.lines().filter_map(|line| line.strip_prefix("#   ")?.split("  ").next()).collect();
    assert!(!commands.is_empty());
    none(commands.into_iter().filter(|line| !guide.contains(line)).map(Into::into).collect(), "docs/production.md lacks");
}

/// `KUBEWRIGHT_WRITE=1` writes the rows of the registries.
#[test]
fn the_page_for_firewalls_has_every_pinned_registry_and_every_server_of_a_download() {
    const PAGE: &str = "docs/egress.md";
    const HEAD: &str = "| registry | images |\n| --- | --- |\n";
    let (pins, page) = (read("src/cluster/pins.rs"), read(PAGE));
    let mut registries = std::collections::BTreeMap::<&str, std::collections::BTreeSet<&str>>::new();
    let parts = Vec::from_iter(pins.split('"'));
    let texts =
        parts.as_chunks().0.iter().filter(|[code, text]| !code.ends_with('(') && !text.contains(' ')).map(|[_, text]| *text);
    for (host, image) in texts.filter_map(|text| text.split_once('/')) {
        registries.entry(host).or_default().extend(image.split(['/', ':']).next());
    }
    let rows = String::from_iter(
        registries.into_iter().map(|(host, images)| format!("| `{host}` | {} |\n", Vec::from_iter(images).join(", "))),
    );
    let (above, rest) = page.split_once(HEAD).unwrap();
    let wanted = format!("{above}{HEAD}{rows}\n{}", rest.split_once("\n\n").unwrap().1);
    if std::env::var_os("KUBEWRIGHT_WRITE").is_some() {
        std::fs::write(PAGE, &wanted).unwrap();
    }
    assert_eq!(read(PAGE), wanted);
    for source in ["src/recipe/runtime", "src/recipe/packages.rs", "src/cluster/releases.rs", "src/desired/addons"]
        .into_iter()
        .flat_map(crate::code::sources)
    {
        let shipped = source.text.split("#[cfg(test)]").next().unwrap();
        for host in shipped.split("\"https://").skip(1).filter_map(|rest| rest.split(['/', '"', '{']).next()) {
            assert!(page.contains(host), "{PAGE} lacks {host}");
        }
    }
}
