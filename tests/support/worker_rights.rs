//! What root on a worker may do in the API, compared with the list in SECURITY.md.

use std::collections::BTreeSet;

pub const SCRIPT: &str = include_str!("worker-rights.sh");

/// `expected`: identities that the script must have tried.
pub fn assert_only_listed_rights(printed: &str, expected: &[&str]) {
    let rows = include_str!("../../SECURITY.md").lines().filter_map(|line| line.strip_prefix("| `"));
    let listed: BTreeSet<String> = rows
        .filter_map(|row| Some((row.split('`').next()?, row.split_once("` | `")?.1.split('`').next()?)))
        .map(|(account, right)| format!("{account} {right}"))
        .collect();
    let (tried, rights): (BTreeSet<&str>, BTreeSet<&str>) = printed.lines().partition(|line| line.ends_with(" tried"));
    assert!(expected.iter().all(|name| tried.contains(format!("{name} tried").as_str())), "{printed}");
    let unlisted = Vec::from_iter(rights.into_iter().filter(|line| !listed.contains(*line)));
    assert!(unlisted.is_empty(), "SECURITY.md does not list {unlisted:?}");
}
