//! Help, messages and pages use the words of Kubernetes and AWS.

use crate::code::{positions, sources};
use crate::{files, none, read};

/// Each retired word, and what to write instead.
const RETIRED: &[(&str, &str)] = &[
    ("anew", "again, recreate, restart"),
    ("mend", "fix"),
    ("mends", "fixes"),
    ("mended", "fixed"),
    ("set back", "roll back, revert"),
    ("sets back", "rolls back, reverts"),
    ("set it back", "revert it"),
    ("put back", "restore"),
    ("puts back", "restores"),
    ("goes on", "continues"),
    ("under way", "in progress"),
    ("folder", "directory"),
    ("folders", "directories"),
    ("processor", "CPU"),
    ("processors", "CPUs"),
    ("authority", "CA"),
    ("authorities", "CAs"),
    ("a claim", "a PVC"),
    ("a budget", "a PodDisruptionBudget"),
    ("budgets", "PodDisruptionBudgets"),
    ("the balancer", "the load balancer"),
    ("a balancer", "a load balancer"),
    ("resource definitions", "CRDs"),
    ("control planes", "control-plane nodes"),
    ("a control plane", "a control-plane node"),
    ("is behind", "needs an update"),
    ("are behind", "need an update"),
    ("machines behind", "machines need an update"),
    ("has ended", "has expired, was terminated, has exited, has finished"),
    ("have ended", "have expired, were terminated, have exited, have finished"),
    ("was ended", "was terminated"),
    ("ended", "expired, terminated, exited, finished"),
    ("does not tell", "does not report"),
    ("cannot be asked", "is unreachable"),
];

fn check(place: &str, text: &str, findings: &mut Vec<String>) {
    // Placeholders, variables, code and the parts of paths and flags are not prose.
    let is_prose = |word: &&str| !word.contains(['{', '$', '`', '/', '_', '=']) && !word.starts_with('-');
    let words = text.split_whitespace().map(|word| if is_prose(&word) { word } else { "X" });
    let words: Vec<String> = words.map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()).to_lowercase()).collect();
    let text = format!(" {} ", words.join(" "));
    for (word, instead) in RETIRED.iter().filter(|(word, _)| text.contains(&format!(" {word} "))) {
        findings.push(format!("{place}: `{word}`; write: {instead}"));
    }
}

#[test]
fn messages_and_help_have_no_retired_word() {
    let mut findings = Vec::new();
    let is_fake = |path: &std::path::Path| path.to_string_lossy().contains("fake");
    for source in sources("src").into_iter().filter(|source| !is_fake(&source.path)) {
        // In `shipped`, only the quotes of strings are left.
        let quotes: Vec<usize> = source.shipped.match_indices('"').map(|(at, _)| at).collect();
        for &[start, end] in quotes.as_chunks().0 {
            let text = source.text[start + 1..end].replace("\\\n", "");
            if text.contains(' ') {
                check(&source.place(start), &text, &mut findings);
            }
        }
        if source.is_in(&["src/cli/args", "src/cli/args.rs", "src/spec/file.rs", "src/spec/file"]) {
            for at in positions(&source.text, "/// ") {
                check(&source.place(at), source.text[at..].lines().next().unwrap_or_default(), &mut findings);
            }
        }
    }
    for path in files("templates") {
        for line in read(&path).lines().filter(|line| !line.trim_start().starts_with('#')) {
            let message = ["fail ", "give_up ", "say "].iter().find_map(|command| line.split_once(command));
            check(&path.display().to_string(), message.map_or("", |(_, text)| text), &mut findings);
        }
    }
    none(findings, "retired words");
}

#[test]
fn pages_have_no_retired_word() {
    let mut findings = Vec::new();
    let others = ["README.md", "SECURITY.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md", "lab/README.md"];
    let pages = files("docs").into_iter().chain(files("clusters")).chain(others.map(Into::into));
    for page in pages {
        for (number, line) in read(&page).lines().enumerate() {
            check(&format!("{}:{}", page.display(), number + 1), line, &mut findings);
        }
    }
    none(findings, "retired words");
}
