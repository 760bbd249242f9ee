//! Every command that a message of the source suggests is one that the program takes.

use std::path::Path;

use clap::Parser;

use super::advice::commands;
use super::args::Cli;

fn texts(directory: &Path, found: &mut Vec<(String, String)>) {
    for path in std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            texts(&path, found);
        } else if !path.to_string_lossy().contains("tests") {
            let text = std::fs::read_to_string(&path).unwrap();
            let shipped = text.split("#[cfg(test)]\nmod tests").next().unwrap();
            let code: Vec<&str> = shipped.lines().map(str::trim_start).filter(|line| !line.starts_with("//")).collect();
            let code = code.join("\n").replace("\\\n", "").replace("\\\"", "'").replace("'\"'", "");
            found.extend(code.split('"').skip(1).step_by(2).map(|literal| (path.display().to_string(), literal.to_owned())));
        }
    }
}

/// A placeholder that stands alone becomes a number, or a word that is both a name and a version. One at the end of a word holds optional flags.
fn filled(literal: &str) -> String {
    let mut parts = literal.split('{');
    let mut text = parts.next().unwrap().to_owned();
    for part in parts {
        let is_number = text.ends_with("--count ") || text.contains("rollback") && text.ends_with("--to ");
        text += [
            (is_number, "2"),
            (text.ends_with("etcd import "), "file://backup"),
            (text.ends_with("--state ") || text.contains("state move") && text.ends_with("--to "), "s3://bucket"),
            (text.ends_with("instance_group."), "nodes"),
            (text.ends_with("--set "), "a=1"),
            (text.ends_with(' '), "1.34.2"),
        ]
        .iter()
        .find(|(is, _)| *is)
        .map_or("", |(_, word)| word);
        text += part.split_once('}').map_or(part, |(_, rest)| rest);
    }
    text.replace("\\n", "\n")
}

#[test]
fn every_suggested_command_parses() {
    let mut literals = vec![];
    texts(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), &mut literals);
    let (mut wrong, mut tried) = (vec![], 0);
    for (path, literal) in literals {
        for command in filled(&literal).lines().flat_map(commands) {
            tried += 1;
            if let Err(error) = Cli::try_parse_from(command.split_whitespace())
                .map(drop)
                .or_else(|error| if error.use_stderr() { Err(error) } else { Ok(()) })
            {
                wrong.push(format!("{path}: {command}: {}", error.to_string().lines().next().unwrap()));
            }
        }
    }
    assert!(wrong.is_empty() && tried > 100, "{tried} tried:\n{}", wrong.join("\n"));
}
