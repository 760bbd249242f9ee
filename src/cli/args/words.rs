//! What may stand before a name: `update cluster NAME` is `update NAME`, as with kops.

use super::{CertsCommand, Command, EtcdCommand, ExportCommand, LockCommand, StateCommand};
use crate::suggestion::GROUP_NOUNS;

impl Command {
    /// The cluster that is named by a word of its own, not by `--name`.
    pub fn cluster(&self) -> Option<&str> {
        let words = match self {
            Self::Update(args) | Self::Apply(args) => &args.words,
            Self::RollingUpdate(args) => &args.words,
            Self::Upgrade(args) => &args.words,
            Self::Edit(args) if args.group().is_some() => return third(&args.words),
            Self::Edit(args) => &args.words,
            Self::Stop(args) | Self::Start(args) => &args.words,
            Self::Dump(args) => &args.words,
            Self::Proxy(args) => return args.cluster.as_deref(),
            Self::Unmanage(args) => return args.cluster.as_deref(),
            Self::Adopt(_) | Self::Ssh(_) | Self::Logs(_) | Self::Bake(_) => return None,
            Self::History(args) => &args.words,
            Self::Diff(args) => &args.words,
            Self::Rollback(args) => &args.words,
            Self::Scale(args) => return args.cluster.as_deref(),
            Self::Status(args) => &args.words,
            Self::Validate(args) => &args.words,
            Self::Recover(args) => &args.words,
            Self::Reconcile(_) | Self::Outdated(_) => return None,
            Self::Repair(args) => &args.words,
            Self::Delete(args) if args.words.first().is_some_and(|noun| noun == "instance") => return third(&args.words),
            Self::Create(args) if names_group(&args.words) => return third(&args.words),
            Self::Delete(args) if names_group(&args.words) => return third(&args.words),
            Self::Delete(args) => return args.words.get(1).map(String::as_str),
            // The word may be an instance group.
            Self::Get(args) if args.kind == super::Kind::InstanceGroups => return None,
            Self::Get(args) => return args.cluster.as_deref(),
            Self::Render(args) => return args.cluster.as_deref(),
            Self::Export(ExportCommand::Kubeconfig(args)) => return args.cluster.as_deref(),
            Self::Export(ExportCommand::Credential(args)) => return args.cluster.as_deref(),
            Self::Export(ExportCommand::IamPolicy(args)) => return args.cluster.as_deref(),
            Self::Export(ExportCommand::Terraform(_) | ExportCommand::Karpenter { .. }) => return None,
            Self::Certs(CertsCommand::Status(args)) => return args.cluster.as_deref(),
            Self::Certs(CertsCommand::Renew(args)) => return args.cluster.as_deref(),
            Self::Certs(CertsCommand::Rotate(args)) => return args.cluster.as_deref(),
            Self::Etcd(EtcdCommand::Status(args)) => return args.cluster.as_deref(),
            Self::Etcd(EtcdCommand::Snapshot(args)) => return args.cluster.as_deref(),
            Self::Etcd(EtcdCommand::Defrag(args)) => return args.cluster.as_deref(),
            Self::Etcd(EtcdCommand::Import(args)) => return args.cluster.as_deref(),
            Self::Etcd(EtcdCommand::List(args)) => return args.cluster.as_deref(),
            Self::Etcd(EtcdCommand::Restore(args)) => return args.cluster.as_deref(),
            Self::State(
                StateCommand::Move { cluster, .. } | StateCommand::Copy { cluster, .. } | StateCommand::Activate { cluster, .. },
            ) => return cluster.as_deref(),
            Self::Lock(LockCommand::Status { cluster } | LockCommand::Break { cluster, .. }) => return cluster.as_deref(),
            // kops's `-v 10` leaves its number among the words.
            Self::Create(args) => return args.words.get(1).map(String::as_str).filter(|name| name.parse::<u8>().is_err()),
            Self::Import(_) | Self::Bundle(_) | Self::Schema { .. } | Self::Completion { .. } | Self::Version => return None,
        };
        cluster_in(words).ok().flatten()
    }
}

/// The name in `ig GROUP NAME` and `instance ID NAME`.
fn third(words: &[String]) -> Option<&str> {
    words.get(2).map(String::as_str)
}

/// Whether the words are `ig GROUP`, in any of its spellings.
pub fn names_group(words: &[String]) -> bool {
    words.first().is_some_and(|noun| GROUP_NOUNS.contains(&noun.as_str()))
}

/// The name in `[cluster] NAME`.
pub fn cluster_in(words: &[String]) -> Result<Option<&str>, String> {
    match words.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        [] | ["cluster"] => Ok(None),
        [name] | ["cluster", name] => Ok(Some(*name)),
        [noun, ..] => Err(format!("`{noun}` is not known here; only a `cluster` can be named")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_word_cluster_may_be_left_out() {
        let of = |words: &[&str]| {
            cluster_in(&words.iter().map(ToString::to_string).collect::<Vec<_>>()).map(|name| name.map(str::to_owned))
        };
        assert_eq!(of(&[]), Ok(None));
        assert_eq!(of(&["cluster"]), Ok(None));
        assert_eq!(of(&["demo"]), Ok(Some("demo".into())));
        assert_eq!(of(&["cluster", "demo"]), Ok(Some("demo".into())));
        assert!(of(&["ig", "demo"]).is_err());
    }
}
