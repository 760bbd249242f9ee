//! Two options that many commands share: `-f` names the cluster by its spec, and `--write` keeps that file current.

use std::path::PathBuf;

use clap::{Arg, ArgMatches, Command, value_parser};

const NAMING: &str = "naming_file";
const WRITTEN: &str = "written_file";
const WITHOUT_CLUSTER: [&str; 6] = ["import", "schema", "completion", "version", "credential", "help"];
const EDITING: [&str; 8] = ["create", "update", "apply", "edit", "scale", "delete", "rollback", "upgrade"];

#[derive(Clone, Debug, Default)]
pub struct SharedFiles {
    pub naming: Option<PathBuf>,
    pub written: Option<PathBuf>,
}

impl SharedFiles {
    pub fn read(matches: &ArgMatches) -> Self {
        let get = |id: &str| matches.try_get_one::<PathBuf>(id).ok().flatten().cloned();
        matches.subcommand().map_or_else(|| Self { naming: get(NAMING), written: get(WRITTEN) }, |(_, own)| Self::read(own))
    }
}

/// A command that reads the whole spec has a `--file` of its own.
pub(super) fn add_options(mut command: Command) -> Command {
    if WITHOUT_CLUSTER.contains(&command.get_name()) {
        return command;
    }
    if command.has_subcommands() {
        return command.mut_subcommands(add_options);
    }
    let file = |id: &'static str| Arg::new(id).value_name("FILE").value_parser(value_parser!(PathBuf)).help_heading(None);
    if !command.get_arguments().any(|arg| arg.get_long() == Some("file")) {
        // `logs -f` follows.
        let short = command.get_arguments().all(|arg| arg.get_short() != Some('f')).then_some('f');
        command = command.arg(file(NAMING).long("file").short(short).help("Take the cluster's name from this spec"));
    }
    if EDITING.contains(&command.get_name()) {
        command =
            command.arg(file(WRITTEN).long("write").help("Make the same change in this spec file, which also names the cluster"));
    }
    command
}
