//! The top-level help, with the commands in groups.

use clap::{Command, CommandFactory};

use crate::cli::args::Cli;

const GROUPS: [(&str, &[&str]); 6] = [
    ("Create and delete", &["create", "import", "adopt", "export", "unmanage", "delete"]),
    ("Change", &["reconcile", "apply", "update", "edit", "scale", "rollback", "rolling-update", "upgrade", "stop", "start"]),
    ("Inspect", &["get", "status", "validate", "outdated", "history", "diff", "render"]),
    ("Troubleshoot", &["ssh", "logs", "proxy", "dump", "lock", "recover"]),
    ("Maintain", &["repair", "etcd", "certs", "state", "bake", "bundle"]),
    ("Other", &["schema", "completion", "version"]),
];

/// clap has one heading for all subcommands, so each group is rendered as a command of its own.
pub(super) fn group_commands() -> Command {
    let root = Cli::command();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (heading, names) in GROUPS {
        let members = names.iter().filter_map(|name| root.find_subcommand(name).cloned());
        let ordered = members.enumerate().map(|(position, member)| member.display_order(position));
        let group = Command::new("group").subcommands(ordered).disable_help_subcommand(true);
        let listed = group.max_term_width(80).help_template("{subcommands}").render_help();
        template.push_str(&format!("{heading}:\n{}\n", listed.ansi()));
    }
    // A subcommand's own copy of a global option takes its place.
    let globals = Vec::from_iter(root.get_arguments().filter(|arg| arg.is_global_set()).cloned());
    root.mut_subcommand("create", |create| shorten(create.args(globals)))
        .help_template(template + "Global options:\n{options}{after-help}")
}

/// `-h` shows the common flags, and `--help` all.
fn shorten(create: Command) -> Command {
    const COMMON: &str = "words file yes set production zones node_count node_size dry_run state";
    create.mut_args(|arg| {
        let is_common = COMMON.split(' ').any(|id| arg.get_id() == id);
        arg.hide_short_help(!is_common)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_short_help_of_create_fits_on_a_screen() {
        let [short, long] = ["-h", "--help"]
            .map(|flag| group_commands().try_get_matches_from(["kubewright", "create", flag]).unwrap_err().to_string());
        assert!(short.lines().count() <= 36 && short.contains("--zones") && long.contains("--node-image"), "{short}");
    }

    #[test]
    fn the_help_lists_every_command_once() {
        let help = group_commands().render_help().to_string();
        for command in Cli::command().get_subcommands() {
            assert_eq!(help.matches(&format!("\n  {} ", command.get_name())).count(), 1, "{}:\n{help}", command.get_name());
        }
        assert!(help.contains("\nTroubleshoot:\n  ssh ") && help.contains("--state"), "{help}");
    }
}
