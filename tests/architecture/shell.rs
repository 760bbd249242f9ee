//! Reads shell templates far enough to know which functions they define and call.

use std::collections::{BTreeMap, BTreeSet};

/// Stands for the code outside of all functions.
pub const TOP_LEVEL: &str = "the top level";
/// A command follows each of these words.
const KEYWORDS: [&str; 10] = ["if", "then", "elif", "else", "while", "until", "do", "!", "{", "exec"];
/// These commands run so many of their arguments.
const RUNNERS: [(&str, usize); 6] = [("wait_for", 2), ("try_wait", 2), ("retry", 1), ("within", 1), ("outside", 1), ("trap", 1)];

/// The templates with their includes: with all conditions true, with all false, and with each condition against the others.
pub fn expand_variants(templates: &BTreeMap<String, String>, names: &[&str]) -> BTreeSet<String> {
    let (mut variants, mut tried, mut open) = (BTreeSet::new(), BTreeSet::new(), vec![String::new()]);
    while let Some(flipped) = open.pop() {
        for others in [true, false] {
            let mut evaluate = |condition: &str| {
                if tried.insert(condition.to_owned()) {
                    open.push(condition.to_owned());
                }
                others != (condition == flipped)
            };
            variants.insert(String::from_iter(names.iter().map(|name| expand(templates, name, &mut evaluate))));
        }
    }
    variants
}

/// Each loop runs once, and values stay as they are written.
fn expand(templates: &BTreeMap<String, String>, name: &str, evaluate: &mut dyn FnMut(&str) -> bool) -> String {
    let mut parts = templates[name].split("{%");
    let mut text = parts.next().unwrap().to_owned();
    // For each open `if`: whether this branch is taken, and whether an earlier one was.
    let mut branches = Vec::<(bool, bool)>::new();
    let mut bound = "";
    for part in parts {
        let (tag, rest) = part.split_once("%}").unwrap_or(("", part));
        let tag = tag.trim_matches([' ', '-', '+']);
        let (keyword, argument) = tag.split_once(' ').unwrap_or((tag, ""));
        match keyword {
            "if" | "elif" | "else" => {
                let was_taken = keyword != "if" && branches.pop().is_some_and(|(now, earlier)| now || earlier);
                let is_true = |term: &str| evaluate(term.trim_start_matches("not ")) != term.starts_with("not ");
                let holds = keyword == "else" || argument.split(" or ").any(is_true);
                branches.push((holds && !was_taken, was_taken));
            }
            "for" => branches.push((true, false)),
            "endif" | "endfor" => drop(branches.pop()),
            "with" | "endwith" => bound = argument.strip_suffix(" = true").unwrap_or_default(),
            _ => {}
        }
        if branches.iter().all(|(is_taken, _)| *is_taken) {
            if keyword == "include" {
                let mut evaluate = |condition: &str| condition.strip_suffix(" is defined") == Some(bound) || evaluate(condition);
                text += &expand(templates, argument.trim_matches('"'), &mut evaluate);
            }
            text += if text.ends_with('\n') { rest.strip_prefix('\n').unwrap_or(rest) } else { rest };
        }
    }
    text
}

pub struct Definition<'a> {
    pub calls: Vec<&'a str>,
    text: &'a str,
    /// Each `if` of the shell in which it stands, with the line that opens its arm.
    branch: Vec<(&'a str, &'a str)>,
}

impl Definition<'_> {
    /// A library that is included twice defines the same functions again, which does no harm.
    pub fn conflicts_with(&self, other: &Self) -> bool {
        let is_exclusive =
            self.branch.iter().any(|(choice, arm)| other.branch.iter().any(|their| their.0 == *choice && their.1 != *arm));
        self.text != other.text && !is_exclusive
    }
}

pub fn parse_function_name(line: &str) -> Option<&str> {
    let (name, _) = line.trim_start().split_once("() ")?;
    (!name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')).then_some(name)
}

/// Relies on the templates' layout: a function ends in its first line, or at a bracket with the same indentation.
pub fn parse_functions(script: &str) -> BTreeMap<&str, Vec<Definition<'_>>> {
    let mut functions = BTreeMap::<&str, Vec<Definition<'_>>>::new();
    let (mut branch, mut start, mut after_function, mut top_level) = (vec![], 0, 0, vec![]);
    for line in script.split_inclusive('\n') {
        let is_outside = start >= after_function;
        if let Some(name) = parse_function_name(line) {
            let indent = &line[..line.len() - line.trim_start().len()];
            let closing = [("() {\n", '}'), ("() (\n", ')')].into_iter().find(|(opening, _)| line.ends_with(opening));
            let length = closing.map_or(line.len(), |(_, bracket)| measure_function(&script[start..], indent, bracket));
            let (text, mut branch) = (&script[start..start + length], branch.clone());
            if is_outside {
                top_level.extend(list_calls(&script[after_function..start]));
                after_function = start + length;
            } else {
                // A function within another one is defined when it is needed, so it conflicts with no other of its kind.
                branch.push(("a function", text));
            }
            let body = text.split_once("() ").unwrap().1;
            // What its inner functions call is needed only if they are called.
            let has_inner = body.contains("() {\n");
            let calls = if has_inner { parse_functions(body)[TOP_LEVEL][0].calls.clone() } else { list_calls(body) };
            functions.entry(name).or_default().push(Definition { calls, text, branch });
        } else if is_outside {
            let line = line.trim();
            match (line.split(' ').next(), branch.last_mut()) {
                (Some("if"), _) if line.ends_with("; then") => branch.push((line, line)),
                (Some("else" | "elif"), Some((_, arm))) => *arm = line,
                (Some("fi"), _) => drop(branch.pop()),
                _ => {}
            }
        }
        start += line.len();
    }
    top_level.extend(list_calls(&script[after_function..]));
    functions.insert(TOP_LEVEL, vec![Definition { calls: top_level, text: "", branch: vec![] }]);
    functions
}

/// Included files are not indented, so a function may hold others with its own indentation.
fn measure_function(text: &str, indent: &str, bracket: char) -> usize {
    let (mut depth, mut length) = (0, 0);
    for line in text.split_inclusive('\n') {
        length += line.len();
        let Some(line) = line.strip_prefix(indent).filter(|rest| !rest.starts_with(' ')) else { continue };
        depth +=
            i32::from(line.ends_with(if bracket == '}' { "() {\n" } else { "() (\n" })) - i32::from(line.starts_with(bracket));
        if depth == 0 {
            break;
        }
    }
    length
}

/// The words that may be run as commands. An argument counts if a runner gets it, or if it has an underscore, as most functions do.
fn list_calls(code: &str) -> Vec<&str> {
    let (bytes, mut calls, mut at) = (code.as_bytes(), vec![], 0);
    // The first word of the current command, and that of each command whose quotes or brackets are open.
    let (mut command, mut open) = ("", Vec::<(u8, &str)>::new());
    let mut runs_left = 0;
    while let Some(&byte) = bytes.get(at) {
        let length_until =
            |end: &[u8]| bytes[at + 1..].iter().position(|byte| end.contains(byte)).map_or(bytes.len() - at, |n| n + 1);
        let is_quoted = matches!(open.last(), Some((b'"', _)));
        let mut length = 1;
        match byte {
            b'\\' => length = 2,
            b'"' if is_quoted => command = open.pop().unwrap().1,
            b'"' => open.push((byte, if command.is_empty() && at > 0 && bytes[at - 1] == b' ' { "$" } else { command })),
            b'(' if bytes.get(at + 1) == Some(&b'(') && code[..at].ends_with('$') => length = code[at..].find("))").unwrap() + 2,
            b'(' if !is_quoted || code[..at].ends_with('$') => open.push((byte, std::mem::take(&mut command))),
            _ if is_quoted => {}
            b')' => command = open.pop().map_or("", |(_, outer)| outer),
            b'\'' => {
                length = length_until(b"'") + 1;
                if command == "trap" {
                    calls.extend(list_calls(&code[at + 1..at + length - 1]));
                }
            }
            b'#' => length = length_until(b"\n"),
            b'{' if bytes.get(at + 1) == Some(&b'{') => length = length_until(b"}") + 2,
            b'\n' | b';' | b'|' | b'&' => command = "",
            b' ' => {}
            _ => {
                length = length_until(b" \n;|&()\"'\\");
                length = code[at..at + length].find("{{").unwrap_or(length);
                let (word, rest) = code[at..].split_at(length);
                let is_pattern = rest.starts_with(')') && open.is_empty();
                let is_run = runs_left > 0 && word.starts_with(|first: char| first.is_ascii_lowercase());
                runs_left -= usize::from(is_run);
                let is_argument = is_run || (word.contains('_') && !["for", "read"].contains(&command));
                if !is_pattern && (command.is_empty() || is_argument) {
                    calls.push(word);
                }
                if command.is_empty() && !word.contains('=') && !KEYWORDS.contains(&word) {
                    command = word;
                    if open.last().is_none_or(|(_, outer)| outer.is_empty()) {
                        runs_left = RUNNERS.iter().find(|(name, _)| *name == word).map_or(0, |(_, count)| *count);
                    }
                }
            }
        }
        at += length;
    }
    calls
}
