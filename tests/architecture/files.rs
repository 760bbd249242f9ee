//! Sizes of files, and files that nobody would miss.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::code::{Source, all, blank, positions, sources};
use crate::{files, none, read, root};

/// Looked at twice: why they are one file.
const LONG: &[(&str, &str)] = &[
    ("src/rolling/control.rs", "one decision, whose rules are read in their order"),
    ("src/spec/file.rs", "one list, a line for every key of a spec"),
    ("lab/src/components/catalogue.rs", "one list, an entry for every Go module"),
    ("src/apply/tests.rs", "one rig, and the faults that it goes through"),
    ("src/bootstrap/hostile.rs", "one list of hostile strings, and every script that they go through"),
    ("src/bootstrap/run.rs", "how each kind of step is carried out"),
    ("tests/promises/lives.rs", "one table, a row for every command that is killed"),
    ("tests/cli.rs", "one rig, and the commands"),
    ("tests/spec/mistakes.rs", "one table, a row for every mistake"),
    ("tests/scenario/by_hand.rs", "one table, a row for every change by hand"),
    ("tests/scenario/cases.rs", "one table, a row for every key of a spec"),
    ("tests/store/conformance.rs", "what every kind of storage must do alike, one case after the other"),
    ("tests/store/model/protocol.rs", "one protocol, a rule of the store after the other"),
    ("tests/store/s3.rs", "what a bucket answers that a folder cannot, one answer after the other"),
];

/// The test binaries of Cargo.toml.
fn binaries() -> Vec<String> {
    let manifest = read("Cargo.toml");
    manifest.split("[[test]]").skip(1).map(|table| table.split('"').nth(1).unwrap().to_owned()).collect()
}

/// The modules of those binaries: `tests/NAME.rs` or `tests/NAME/mod.rs`.
fn suites() -> Vec<String> {
    let mut found = Vec::new();
    for path in files("tests") {
        let parts: Vec<&str> = path.iter().filter_map(|part| part.to_str()).collect();
        match parts.as_slice() {
            [_, file] if file.ends_with(".rs") => found.push(file.trim_end_matches(".rs").to_owned()),
            [_, directory, "mod.rs"] => found.push((*directory).to_owned()),
            _ => {}
        }
    }
    found.retain(|name| name != "support" && !binaries().contains(name));
    found
}

#[test]
fn no_file_is_longer_than_one_can_read() {
    let mut findings = Vec::new();
    for source in all() {
        let lines = source.text.lines().count();
        let known = LONG.iter().any(|(path, _)| source.path == Path::new(path));
        match lines {
            601.. => findings.push(format!("{}: {lines} lines; split it", source.path.display())),
            401.. if !known => findings.push(format!("{}: {lines} lines; look twice", source.path.display())),
            _ => {}
        }
    }
    findings.extend(LONG.iter().filter(|(path, _)| !root().join(path).is_file()).map(|(path, _)| format!("{path}: is gone")));
    none(findings, "files have 80 to 250 lines; above 400 with a reason in LONG, above 600 never");
}

/// `go build` in a module's directory leaves its program there.
#[test]
fn no_built_program_is_among_the_sources() {
    let all = ["src", "templates", "tests", "lab/base", "lab/components", "lab/stand-ins"].into_iter().flat_map(files);
    let large = all.filter(|path| root().join(path).metadata().is_ok_and(|file| file.len() > 1 << 20));
    none(large.map(|path| path.display().to_string()).collect(), "no source file has more than 1 MiB");
}

#[test]
fn every_file_says_what_it_is_for() {
    let silent =
        all().into_iter().filter(|source| !source.text.starts_with("//!")).map(|source| source.path.display().to_string());
    none(silent.collect(), "the first line of a file is `//!`");
}

#[test]
fn every_suite_is_known() {
    let table = read("docs/internals/testing.md");
    let unknown = suites().into_iter().filter(|name| !table.contains(&format!("| `{name}` |")));
    none(unknown.collect(), "docs/internals/testing.md has a table of the suites");
}

#[test]
fn every_source_file_is_compiled() {
    let mut findings = Vec::new();
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    for (folder, roots) in
        [("src", names(&["main.rs", "lib.rs"])), ("lab/src", names(&["main.rs", "lib.rs"])), ("tests", binaries())]
    {
        let mut reached: BTreeSet<PathBuf> = BTreeSet::new();
        let mut open: Vec<PathBuf> = Vec::new();
        for name in roots {
            let names = [name.clone(), format!("{name}.rs"), format!("{name}/main.rs")];
            open.extend(names.iter().map(|name| Path::new(folder).join(name)).filter(|path| root().join(path).is_file()));
        }
        while let Some(path) = open.pop() {
            if reached.insert(path.clone()) {
                open.extend(children(&path));
            }
        }
        let forgotten = sources(folder).into_iter().filter(|source| !reached.contains(&source.path));
        findings.extend(forgotten.map(|source| source.path.display().to_string()));
    }
    none(findings, "no `mod` leads to these files");
}

/// Files of the modules that a file declares.
fn children(path: &Path) -> Vec<PathBuf> {
    let text = read(path);
    let code = blank(&text);
    let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
    let parent = path.parent().unwrap_or(path);
    let is_root =
        ["mod", "main", "lib"].contains(&stem) || (parent == Path::new("tests") && binaries().iter().any(|name| name == stem));
    let home = if is_root { parent.to_owned() } else { parent.join(stem) };
    let mut found = Vec::new();
    for at in positions(&code, "mod ") {
        let rest = &code[at + 4..];
        let Some(end) = rest.find([';', '{', '\n']).filter(|end| rest[*end..].starts_with(';')) else { continue };
        let name = rest[..end].trim();
        // `#[path = "..."]` stands in the line before; its string is blank in `code`.
        let line = text[..at].trim_end().rsplit('\n').next().unwrap_or_default();
        let given = line.trim().strip_prefix("#[path = \"").and_then(|rest| rest.strip_suffix("\"]"));
        let candidates = match given {
            Some(given) => vec![parent.join(given)],
            None => vec![home.join(format!("{name}.rs")), home.join(name).join("mod.rs")],
        };
        found.extend(candidates.into_iter().filter(|path| root().join(path).is_file()));
    }
    found
}

#[test]
fn every_template_is_part_of_the_program() {
    // What may stand before a template's short name, without spaces.
    const RENDERERS: [&str; 6] = ["body(", "script(", "part(", "question(", "with_manifests(place,", "STEP:&str="];
    // These compute the name.
    const NAMED_IN: [(&str, &str); 1] = [("steps/etcd-", "src/bootstrap/etcd.rs")];
    let without_tests =
        |source: Source| source.text.split("#[cfg(test)]\nmod tests {").next().unwrap().split_whitespace().collect();
    let shipped = sources("src").into_iter().filter(|source| !source.shipped.trim().is_empty());
    let texts = Vec::<String>::from_iter(shipped.map(without_tests).chain(files("templates").iter().map(read)));
    // Each part that ends at a quote, with the part before it.
    let quoted = Vec::from_iter(texts.iter().flat_map(|text| text.split('"').zip(text.split('"').skip(1))));
    let missing = files("templates").into_iter().filter(|path| {
        let name = path.strip_prefix("templates").unwrap_or(path).display().to_string();
        let short = path.file_name().unwrap().to_str().unwrap().split('.').next().unwrap();
        let renderers = if name.starts_with("addons/") { &["template:"][..] } else { &RENDERERS };
        let is_mention = |(before, text): &(&str, &str)| {
            text.ends_with(&name) || (*text == short && renderers.iter().any(|call| before.ends_with(call)))
        };
        let is_named_in = |file: &str| read(file).contains(&format!("\"{short}\""));
        !NAMED_IN.iter().any(|(prefix, file)| name.starts_with(prefix) && is_named_in(file)) && !quoted.iter().any(is_mention)
    });
    none(missing.map(|path| path.display().to_string()).collect(), "templates that nothing embeds");
}

#[test]
fn everything_that_the_lab_brings_along_is_part_of_it() {
    let texts: Vec<String> = sources("lab/src").into_iter().map(|source| source.text).collect();
    let lines: Vec<&str> = texts.iter().flat_map(|text| text.lines()).collect();
    let folders = ["lab/base", "lab/components", "lab/emulator", "lab/stand-ins"];
    let missing = folders.iter().flat_map(|folder| files(folder)).filter(|path| {
        let name = path.strip_prefix("lab").unwrap_or(path).display().to_string();
        let is_test = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("test_"));
        // the files of a Go module stand in one line, after its folder
        let of_module = name.strip_prefix("components/").and_then(|rest| rest.split_once('/')).is_some_and(|(module, file)| {
            let (etcd, module, file) = (format!("etcd!(\"{module}\","), format!("files!(\"{module}\":"), format!("\"{file}\""));
            lines.iter().any(|line| line.contains(&etcd) || line.contains(&module) && line.contains(&file))
        });
        let embedded = |text: &String| text.contains(&format!("../{name}\")")) && text.contains("include_str!(");
        !is_test && !of_module && !name.ends_with("README.md") && !texts.iter().any(embedded)
    });
    none(missing.map(|path| path.display().to_string()).collect(), "files of the lab that nothing embeds");
}
