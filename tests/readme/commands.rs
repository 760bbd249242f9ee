//! The sections of docs/commands.md, generated from the help.

use std::fmt::Write;

use clap::{Arg, Command, CommandFactory};
use kubewright::cli::args::Cli;

use crate::readme::{read, root};

const PAGE: &str = "docs/commands.md";
const MARK: &str = "<!-- The rest of this page is generated from the help. -->\n";

pub fn sections() -> Result<(), String> {
    let page = read(PAGE);
    let mut wanted = page.split_once(MARK).ok_or(format!("{PAGE} lacks the line {MARK}"))?.0.to_owned() + MARK;
    let mut cli = Cli::command();
    cli.build();
    describe("", &cli, &mut wanted)?;
    if std::env::var_os("KUBEWRIGHT_WRITE").is_some() {
        return std::fs::write(root().join(PAGE), wanted).map_err(|error| error.to_string());
    }
    if page == wanted { Ok(()) } else { Err(format!("{PAGE} is out of date; KUBEWRIGHT_WRITE=1 writes it")) }
}

fn describe(path: &str, command: &Command, page: &mut String) -> Result<(), String> {
    if command.has_subcommands() {
        let mut inner = command.get_subcommands().filter(|inner| inner.get_name() != "help");
        return inner.try_for_each(|inner| describe(format!("{path} {}", inner.get_name()).trim(), inner, page));
    }
    let about = command.get_long_about().or(command.get_about()).ok_or(format!("{path} has no description"))?.to_string();
    let examples = command.get_after_help().ok_or(format!("{path} has no example"))?.to_string();
    let examples: Vec<&str> = examples.lines().skip(1).map(str::trim).collect();
    let about: Vec<String> = about.split("\n\n").map(sentence).collect();
    write!(page, "\n## `{path}`\n\n{}\n\n```\n{}\n```\n", about.join(" "), examples.join("\n")).ok();
    let own = command.get_arguments().filter(|argument| !argument.is_global_set() && !argument.is_hide_set());
    let rows: String = own.filter(|argument| argument.get_id() != "help").map(row).collect();
    if !rows.is_empty() {
        write!(page, "\n| argument | meaning |\n| --- | --- |\n{rows}").ok();
    }
    Ok(())
}

fn row(argument: &Arg) -> String {
    let short = argument.get_short().map(|short| format!("-{short}, ")).unwrap_or_default();
    let help = sentence(&argument.get_help().map(ToString::to_string).unwrap_or_default());
    let choices: Vec<String> = argument.get_possible_values().iter().map(|value| format!("`{}`", value.get_name())).collect();
    let choices = if choices.is_empty() { String::new() } else { format!(" One of {}.", choices.join(", ")) };
    let default = argument.get_default_values().first().filter(|_| argument.get_action().takes_values());
    let default = default.map(|value| format!(" Default: `{}`.", value.to_string_lossy())).unwrap_or_default();
    format!("| `{short}{}` | {help}{choices}{default} |\n", argument.to_string().replace('|', "\\|"))
}

fn sentence(text: &str) -> String {
    format!("{}.", text.trim().trim_end_matches('.'))
}
