//! What a message proposes works: done as it says, the mistake is gone, and no other one has come.

use kubewright::spec::{Code, Problem, Severity};

use crate::spec::mistakes::{errors, warnings};
use crate::spec::world::*;

/// One thing that a message says to do.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Proposal {
    /// To write this in the place of what is pointed at.
    Instead(String),
    /// To set a key: in a table that is named (an empty name: at the top), or where the mistake is.
    Set(Option<String>, String, String),
    /// To take a key away; `None`: that which is pointed at.
    Without(Option<String>),
    /// To add a group of this role.
    Group(String),
}

/// Texts in quotes that stand for what only the reader knows.
const FREE: [&str; 2] = ["path/of/directory", "~/..."];

/// All that a problem proposes; each has to do by itself.
fn proposals(problem: &Problem) -> Vec<Proposal> {
    let (message, help) = (problem.message.as_str(), problem.help.clone().unwrap_or_default());
    if help.contains("already set: remove this one") {
        return vec![Proposal::Without(None)];
    }
    let after = |text: &str, words: &str| text.split_once(words).map(|(_, rest)| rest.to_owned());
    let word = |text: String| text.split('`').next().unwrap().to_owned();
    let mut found = vec![];
    if let Some(meant) = after(message, "did you mean `") {
        found.push(if meant.contains("belongs in [") { Proposal::Without(None) } else { Proposal::Instead(word(meant)) });
    }
    if let Some(numbers) = after(message, "; use ") {
        let numbers = numbers.split([',', ' ']).filter(|word| word.parse::<u32>().is_ok()).map(str::to_owned);
        found.extend(numbers.map(Proposal::Instead));
    }
    found.extend(after(message, "choices: ").iter().flat_map(|choices| quoted(choices)));
    let leaves = ["remove it", "remove this", "delete it"].iter().any(|words| help.contains(words));
    found.extend((leaves || message.contains("; it belongs in [")).then_some(Proposal::Without(None)));
    found.extend(after(&help, "remove `").map(|key| Proposal::Without(Some(word(key)))));
    found.extend(after(&help, "without quotes: ").map(Proposal::Instead));
    found.extend(quoted(&help));
    // `region` is a region, such as ...
    if problem.code == Code::MissingKey {
        let key = word(message.trim_start_matches('`').to_owned());
        let added = |proposal| match proposal {
            Proposal::Instead(value) => Proposal::Set(None, key.clone(), value),
            other => other,
        };
        return found.into_iter().map(added).collect();
    }
    found
}

/// Values in quotes and numbers: those of a key (`topology = "private"`), and those that stand for themselves.
fn quoted(help: &str) -> Vec<Proposal> {
    let (mut found, mut rest, mut before) = (vec![], help, String::new());
    if let Some((_, number)) = help.split_once("count = ") {
        let number: String = number.chars().take_while(char::is_ascii_digit).collect();
        // Of a group that is to be added.
        found.extend((!help.contains("add an ")).then(|| Proposal::Set(None, "count".into(), number)));
    }
    while let Some((head, tail)) = rest.split_once('"') {
        before.push_str(head);
        let Some((text, after)) = tail.split_once('"') else { break };
        let is_list = before.ends_with('[') && after.starts_with(']');
        let value = if is_list { format!("[\"{text}\"]") } else { format!("\"{text}\"") };
        let key = before.trim_end_matches('[').strip_suffix(" = ").and_then(|words| words.rsplit([' ', '`']).next());
        let is_range = ["percentage from ", " to "].iter().any(|words| before.ends_with(words)) && help.contains("from \"");
        match key.map(|key| key.rsplit_once('.').unwrap_or(("", key))) {
            _ if FREE.contains(&text) || is_range || text.is_empty() => {}
            Some(("", "role")) => found.push(Proposal::Group(text.to_owned())),
            Some((table, key)) => {
                let named = before
                    .rsplit_once("]: ")
                    .filter(|(_, tail)| !tail.contains(": "))
                    .and_then(|(head, _)| head.rsplit_once('['))
                    .map(|(_, table)| table);
                let top = before.contains("at the top: ").then_some("");
                let table = Some(table).filter(|table| !table.is_empty()).or(named).or(top);
                found.push(Proposal::Set(table.map(str::to_owned), key.to_owned(), value));
            }
            None if before.ends_with("rename the cluster to ") => {
                found.push(Proposal::Set(Some(String::new()), "name".into(), value));
            }
            None => found.push(Proposal::Instead(value)),
        }
        before.push_str(text);
        rest = after;
    }
    found
}

/// The spec after somebody has done that.
fn done(text: &str, problem: &Problem, proposal: &Proposal) -> String {
    let place = problem.place.as_ref().unwrap();
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let at = place.line - 1;
    let is_header = |line: &String| line.trim_start().starts_with('[');
    let begin = (0..=at).rev().find(|number| is_header(&lines[*number])).map_or(0, |number| number + 1);
    let end = |begin: usize| (begin..lines.len()).find(|number| is_header(&lines[*number])).unwrap_or(lines.len());
    let is = |line: &String, key: &str| line.split(['=', '.']).next().is_some_and(|name| name.trim() == key);
    match proposal {
        Proposal::Instead(value) => {
            let line = lines[at].clone();
            let column = line.char_indices().nth(place.column - 1).map_or(line.len(), |(byte, _)| byte);
            let (head, tail) = line.split_at(column);
            let old = token(tail);
            // A value in the place of a list stands in it.
            let value = if old.starts_with('[') && !value.starts_with('[') { format!("[{value}]") } else { value.clone() };
            if problem.help.as_ref().is_some_and(|help| help.contains("in the names of the zones, too")) {
                return text.replace(old.trim_matches('"'), value.trim_matches('"'));
            }
            lines[at] = format!("{head}{value}{}", &tail[old.len()..]);
        }
        Proposal::Without(None) => drop(lines.remove(at)),
        Proposal::Without(Some(key)) => {
            let with = |line: &String| is(line, key) || line.contains(&format!(".{key} = "));
            let place = (begin..end(begin)).find(|number| with(&lines[*number])).unwrap_or_else(|| panic!("no {key} in\n{text}"));
            lines.remove(place);
        }
        Proposal::Set(table, key, value) => {
            let begin = match table.as_deref() {
                Some("") => lines.iter().position(|line| is(line, "schema")).unwrap(),
                Some(table) => lines.iter().position(|line| *line == format!("[{table}]")).unwrap() + 1,
                None => begin,
            };
            match (begin..end(begin)).find(|number| is(&lines[*number], key)) {
                Some(number) => lines[number] = format!("{key} = {value}"),
                None => lines.insert(begin, format!("{key} = {value}")),
            }
        }
        Proposal::Group(role) => {
            let group = format!("[[instance_group]]\nname = \"new\"\nrole = \"{role}\"\ncount = 1\n");
            lines.push(format!("{group}machine_type = \"t3.medium\"\nimage = \"debian-12\""));
        }
    }
    lines.join("\n") + "\n"
}

/// A whole value or key at the beginning of a text.
fn token(text: &str) -> &str {
    let end = match text.chars().next() {
        Some(quote @ ('"' | '\'')) => text[1..].find(quote).map(|at| at + 2),
        Some('[') => text.find(']').map(|at| at + 1),
        _ => text.find(|c: char| c.is_whitespace() || ",=]}".contains(c)),
    };
    &text[..end.unwrap_or(text.len())]
}

#[test]
fn whatever_a_message_proposes_mends_the_mistake_and_makes_no_other() {
    let (mut wrong, mut tried) = (vec![], 0);
    for text in errors().iter().chain(&warnings()).map(|case| case.text()) {
        let before = problems(load(&text));
        let problem = &before.list[0];
        let (proposals, mut failed) = (proposals(problem), vec![]);
        for proposal in &proposals {
            tried += 1;
            let after = problems(load(&done(&text, problem, proposal)));
            if after.list.iter().any(|one| one.severity == Severity::Error || one.code == problem.code) {
                let (before, after) = (before.render(160, false), after.render(160, false));
                failed.push(format!("{proposal:?} does not mend\n{before}but leads to\n{after}"));
            }
        }
        // All that a key may be is no proposal to take any of it.
        let is_list = problem.code == Code::MissingKey || problem.message.contains("is not one of");
        if !is_list || failed.len() == proposals.len() {
            wrong.append(&mut failed);
        }
    }
    assert!(wrong.is_empty(), "{} of {tried} proposals fail:\n{}", wrong.len(), wrong.join("\n\n"));
    assert!(tried > 120, "{tried}");
}

/// Helps that are a pattern to fill in, that need what only the reader has, or that the unit tests of their own file follow.
const NOT_FOLLOWED: [&str; 9] = [
    " = ...",
    "FIELD = VALUE",
    "ssh-keygen -y",
    "set HOME",
    "path of the key file",
    "in lower case",
    "with two brackets",
    "for every address",
    "plain.escape_debug()",
];

/// A new help needs a mistake in `mistakes.rs` that leads to it, so that the test above follows it.
#[test]
fn every_help_that_proposes_something_is_reached_by_a_mistake() {
    let texts = errors().into_iter().chain(warnings()).map(|case| case.text());
    let reached: Vec<_> =
        texts.filter_map(|text| problems(load(&text)).list[0].help_source).map(|at| (at.file(), at.line())).collect();
    let (mut open, mut missed) = (vec![std::path::PathBuf::from("src/spec")], vec![]);
    while let Some(path) = open.pop() {
        let Ok(source) = std::fs::read_to_string(&path) else {
            open.extend(std::fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        };
        // A help in a macro has the line of the macro's call.
        let mut in_macro = false;
        for (number, line) in (1..).zip(source.lines()).take_while(|(_, line)| *line != "#[cfg(test)]") {
            in_macro = line.starts_with("macro_rules!") || (in_macro && line != "}");
            let Some((_, help)) = line.split_once(".help(").or(line.split_once(" fault(\"")) else { continue };
            let is_exempt = in_macro || NOT_FOLLOWED.iter().any(|words| help.contains(words));
            let proposes = ["\\\"", "leave ", "write "].iter().any(|words| help.contains(words)) && !is_exempt;
            if proposes && !reached.contains(&(path.to_str().unwrap(), number)) {
                missed.push(format!("{}:{number}: {}", path.display(), line.trim()));
            }
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}
