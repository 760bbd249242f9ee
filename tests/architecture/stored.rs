//! Every field and variant that a state can hold is listed with its format, so that none is added without that decision.

use std::collections::{BTreeMap, BTreeSet};

use crate::code::{blank, sources};
use crate::{none, read};

const LIST: &str = "tests/architecture/stored.txt";

fn split_words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

/// The text between the braces of each serialised type, and the right side of each alias.
fn read_types() -> BTreeMap<String, String> {
    let mut types = BTreeMap::<String, String>::new();
    for source in ["src/recorded", "src/cluster", "src/change", "src/change.rs", "src/desired", "src/task", "src/task.rs"]
        .into_iter()
        .flat_map(sources)
    {
        let code = blank(&source.text);
        for item in code.split("\n#[derive(").skip(1).filter(|item| item.lines().next().unwrap().contains("Serialize")) {
            let declaration = &item[[" struct ", " enum "].iter().filter_map(|word| item.find(word)).min().unwrap()..];
            let (head, rest) = declaration.split_once(['{', '(']).unwrap();
            let body = rest.split("\n}").next().unwrap().split(");\n").next().unwrap();
            *types.entry(split_words(head).nth(1).unwrap().into()).or_default() += body;
        }
        for (opening, middle, closing) in [("\nwords! {", '{', '}'), ("\npub type ", '=', ';')] {
            for (head, rest) in code.split(opening).skip(1).filter_map(|item| item.split_once(middle)) {
                types.entry(head.trim().into()).or_insert(rest.split(closing).next().unwrap().into());
            }
        }
    }
    types
}

/// The names of fields and variants, in their order.
fn list_members(body: &str) -> Vec<String> {
    let code = String::from_iter(body.lines().filter(|line| !line.trim_start().starts_with("#[")));
    let mut depth = 0;
    let members = code.split(|c: char| {
        depth += i32::from("<(".contains(c)) - i32::from(">)".contains(c));
        depth == 0 && ",{".contains(c)
    });
    members
        .filter_map(|member| split_words(member).find(|word| !["pub", "crate", "super"].contains(word)))
        .map(Into::into)
        .collect()
}

#[test]
fn every_stored_field_has_its_format() {
    let types = read_types();
    // An instance group is stored as a `Group`.
    let (mut open, mut reached) = (vec!["State", "Group"], BTreeSet::from(["State", "Group", "InstanceGroup"]));
    let mut found = BTreeSet::new();
    while let Some(name) = open.pop() {
        open.extend(split_words(&types[name]).filter(|word| types.contains_key(*word) && reached.insert(word)));
        found.insert(format!("{name}: {}", list_members(&types[name]).join(" ")));
    }
    let (list, formats) = (read(LIST), read("src/recorded/format.rs"));
    let (mut listed, mut findings) = (BTreeSet::new(), vec![]);
    for line in list.lines().filter(|line| !line.starts_with('#')) {
        listed.insert(Vec::from_iter(line.split(' ').map(|word| word.split('@').next().unwrap())).join(" "));
        let unknown = line
            .split(' ')
            .filter_map(|word| word.split_once('@'))
            .filter(|(member, format)| *format != "never" && !formats.contains(member));
        findings.extend(unknown.map(|(member, _)| format!("src/recorded/format.rs does not ask for {member}")));
    }
    findings.extend(found.difference(&listed).map(|line| format!("+ {line}")));
    findings.extend(listed.difference(&found).map(|line| format!("- {line}")));
    none(findings, &format!("{LIST} differs from the types; its first lines say what to do"));
    let released = list.lines().filter(|line| !line.starts_with('#')).flat_map(|line| line.split(' ').skip(1));
    assert_eq!(released.filter(|member| !member.contains('@')).count(), 900, "format 1 is released: write NAME@FORMAT");
}
