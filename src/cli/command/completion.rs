//! `completion`: clap's script for flags and commands, and a hook that asks kubewright for names of clusters, groups and machines.

use clap::{Command, CommandFactory};
use clap_complete::Shell;

use crate::cli::args::Cli;
use crate::cli::session::{Refusal, Session};
use crate::desired::Slot;
use crate::report::exit;
use crate::run::OperationError;

const BASH: &str = r#"
_kubewright_names() {
    local words name
    COMPREPLY=()
    read -ra words <<<"${COMP_LINE:0:COMP_POINT-${#2}}"
    [[ $2 == -* ]] || while read -r name; do
        [[ $name == "$2"* ]] && COMPREPLY+=("$name")
    done < <(kubewright completion bash --names -- "${words[@]:1}" 2>/dev/null)
    ((${#COMPREPLY[@]})) || _kubewright "$@"
}
complete -F _kubewright_names -o bashdefault -o default kubewright
"#;

const ZSH: &str = r#"
_kubewright_names() {
    local -a names
    [[ $PREFIX == -* ]] || names=(${(f)"$(kubewright completion zsh --names -- "${(@Q)words[2,CURRENT-1]}" 2>/dev/null)"})
    compadd -a names || _kubewright "$@"
}
compdef _kubewright_names kubewright
"#;

const FISH: &str = "complete -c kubewright -a '(kubewright completion fish --names -- (commandline -opc)[2..] 2>/dev/null)'\n";

pub fn script(session: &Session<'_>, shell: Shell) -> Result<u8, Refusal> {
    let mut script = vec![];
    clap_complete::generate(shell, &mut Cli::command(), "kubewright", &mut script);
    let hook = match shell {
        Shell::Bash => BASH,
        Shell::Zsh => ZSH,
        Shell::Fish => FISH,
        _ => "",
    };
    session.ui.data(&(String::from_utf8_lossy(&script) + hook));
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
    let Some(wanted) = wanted(words) else { return Ok(exit::DONE) };
    let list = async {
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
    // A shell inserts them as they are.
    let is_plain = |name: &&String| name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    session.ui.data(&list.await.unwrap_or_default().iter().filter(is_plain).map(|name| format!("{name}\n")).collect::<String>());
    Ok(exit::DONE)
}

fn wanted(words: &[String]) -> Option<Wanted> {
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
                    .map(|(_, wanted)| wanted);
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
    match (values.as_slice(), names.get(values.len()).copied()?) {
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
    }
}
