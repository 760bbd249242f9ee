//! `completion`: clap's script for flags and commands, and a hook that asks kubewright for names of clusters, groups and machines.

use std::time::Duration;

use clap::{Command, CommandFactory};
use clap_complete::Shell;

use crate::cli::args::Cli;
use crate::cli::session::{Refusal, Session};
use crate::desired::Slot;
use crate::report::exit;
use crate::run::OperationError;

/// The shell accepts no input while it waits for the state store.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

const BASH: &str = r#"
_kubewright_names() {
    local words name
    COMPREPLY=()
    read -ra words <<<"${COMP_LINE:0:COMP_POINT-${#2}}"
    words=("${words[@]%=}")
    [[ $2 == -* ]] || while read -r name; do
        [[ $name == "$2"* ]] && COMPREPLY+=("$name")
    done < <(kubewright completion bash --names -- "${words[@]:1}" 2>/dev/null)
    ((${#COMPREPLY[@]})) || _kubewright "$@"
}
complete -F _kubewright_names -o bashdefault -o default kubewright
"#;

/// clap's script ends with this condition, which would answer the first TAB after an autoload without the hook.
const ZSH_AUTOLOAD: &str = r#"if [ "$funcstack[1]" = "_kubewright" ]"#;

const ZSH: &str = r#"
_kubewright_add_names() {
    local -a names before=("${(@Q)words[2,CURRENT-1]}")
    compset -P 1 '--*=' && before+=("${IPREFIX%=}")
    [[ $PREFIX == -* ]] || names=(${(f)"$(kubewright completion zsh --names -- "${before[@]}" 2>/dev/null)"})
    compadd -a names
}
_kubewright_names() { _kubewright_add_names || _kubewright "$@" }
(( $+functions[compdef] )) || { autoload -Uz compinit && compinit }
compdef _kubewright_names kubewright
[[ $funcstack[1] != _kubewright ]] || _kubewright_names "$@"
"#;

const FISH: &str = r#"
function __fish_kubewright_names
    set -l flag (commandline -ct | string match -r -- '^--[^=]+(?==)')
    kubewright completion fish --names -- (commandline -opc)[2..] $flag 2>/dev/null
end
complete -c kubewright -a '(__fish_kubewright_names)'
complete -c kubewright -l name -xa '(__fish_kubewright_names)'
complete -c kubewright -n '__fish_kubewright_using_subcommand rolling-update' -l instance-group -l ig -xa '(__fish_kubewright_names)'
"#;

pub fn script(session: &Session<'_>, shell: Shell) -> Result<u8, Refusal> {
    let mut script = vec![];
    clap_complete::generate(shell, &mut Cli::command(), "kubewright", &mut script);
    let hook = match shell {
        Shell::Bash => BASH,
        Shell::Zsh => ZSH,
        Shell::Fish => FISH,
        _ => "",
    };
    let script = String::from_utf8_lossy(&script);
    let script = script.split_once(ZSH_AUTOLOAD).map_or(&*script, |(functions, _)| functions);
    session.ui.data(&format!("{script}{hook}"));
    Ok(exit::DONE)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wanted {
    Clusters,
    Groups,
    Machines,
    MachinesAndGroups,
}

/// Prints the names that may follow these words. It reads only the state store, and never fails.
pub async fn names(session: &Session<'_>, words: &[String]) -> Result<u8, Refusal> {
    let (mut names, wanted) = find_candidates(words).unwrap_or_default();
    let list = async {
        let Some(wanted) = wanted else { return Ok(vec![]) };
        let state = crate::cli::typed(words, "--state").and_then(|state| state.parse().ok());
        let env = session.outside.env(state.as_ref().unwrap_or(&session.global.state), "completion").await?;
        if wanted == Wanted::Clusters {
            return Ok(crate::store::clusters(env.objects.as_ref()).await?);
        }
        let known = crate::store::clusters(env.objects.as_ref()).await?;
        let named = crate::cli::typed(words, "--name").or_else(|| words.iter().find(|word| known.contains(word)).cloned());
        let state = env.held(&env.name(session.cluster(named.as_deref()).as_deref()).await?).await?.1.state;
        let groups = state.model.groups.iter().map(|group| group.name.clone()).filter(|_| wanted != Wanted::Machines);
        let machines = state.nodes.iter().filter(|(slot, _)| wanted != Wanted::Groups && !Slot::is_former(slot));
        Ok::<_, OperationError>(groups.chain(machines.flat_map(|(slot, node)| [slot.clone(), node.instance.clone()])).collect())
    };
    let clock = session.outside.clock();
    tokio::select! {
        stored = list => names.extend(stored.unwrap_or_default()),
        () = clock.wait(STORE_TIMEOUT) => {}
    }
    // A shell inserts them as they are.
    let is_plain = |name: &&String| name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    session.ui.data(&names.iter().filter(is_plain).map(|name| format!("{name}\n")).collect::<String>());
    Ok(exit::DONE)
}

/// Returns the keywords that may follow these words, and the kind of stored names.
fn find_candidates(words: &[String]) -> Option<(Vec<String>, Option<Wanted>)> {
    let mut root = Cli::command();
    root.build();
    let (mut command, mut values, mut words): (&Command, Vec<&str>, _) = (&root, vec![], words.iter());
    while let Some(word) = words.next() {
        let is = |arg: &&clap::Arg| {
            let mut longs = arg.get_long_and_visible_aliases().into_iter().flatten();
            longs.any(|long| word.strip_prefix("--") == Some(long))
                || arg.get_short().is_some_and(|short| *word == format!("-{short}"))
        };
        if let Some(option) = command.get_arguments().find(is).filter(|arg| arg.get_action().takes_values()) {
            if words.next().is_none() {
                return [("name", Wanted::Clusters), ("groups", Wanted::Groups)]
                    .into_iter()
                    .find(|(id, _)| option.get_id() == id)
                    .map(|(_, wanted)| (vec![], Some(wanted)));
            }
        } else if let Some(below) = command.find_subcommand(word) {
            command = below;
        } else if word == "--" {
            return None;
        } else if !word.starts_with('-') {
            values.push(word);
        }
    }
    let names = command.get_positionals().flat_map(|arg| arg.get_value_names().unwrap_or_default());
    let names: Vec<&str> = names.map(|name| name.as_str()).collect();
    let next = *names.get(values.len())?;
    let keywords = if next.contains('|') {
        next.split('|').map(str::to_owned).collect()
    } else {
        let choices = command.get_positionals().nth(values.len()).map(clap::Arg::get_possible_values).unwrap_or_default();
        choices.iter().filter(|choice| !choice.is_hide_set()).map(|choice| choice.get_name().to_owned()).collect()
    };
    let wanted = match (values.as_slice(), next) {
        _ if command.get_name() == "create" => None,
        (["ig"], _) | (_, "GROUP") => Some(Wanted::Groups),
        (["instance"], _) => Some(Wanted::Machines),
        (_, "NODE") => Some(Wanted::MachinesAndGroups),
        ([], "cluster" | "cluster|ig") => Some(Wanted::Clusters),
        ([first], "NAME") if names.first().is_some_and(|noun| noun.starts_with("cluster")) => {
            (*first == "cluster").then_some(Wanted::Clusters)
        }
        (_, "NAME") => Some(Wanted::Clusters),
        _ => None,
    };
    Some((keywords, wanted))
}
