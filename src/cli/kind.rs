//! The row of each command in the table of `run/order.rs`.

use crate::cli::args::{CertsCommand, Command, EtcdCommand, Rotated, names_group};
use crate::run::CommandKind;

pub(super) fn classify(command: &Command) -> CommandKind {
    match command {
        Command::Create(_)
        | Command::Update(_)
        | Command::Apply(_)
        | Command::Reconcile(_)
        | Command::Edit(_)
        | Command::Scale(_)
        | Command::Rollback(_) => CommandKind::Update,
        Command::RollingUpdate(_) => CommandKind::Roll,
        Command::Delete(args) if args.words.first().is_some_and(|noun| noun == "instance") => CommandKind::Roll,
        Command::Delete(args) if names_group(&args.words) => CommandKind::Update,
        Command::Delete(_) => CommandKind::Delete,
        Command::Upgrade(args) if args.abort => CommandKind::AbortTrial,
        Command::Upgrade(args) if args.trial || args.finish => CommandKind::Trial,
        Command::Upgrade(_) => CommandKind::Upgrade,
        Command::Repair(_) => CommandKind::Repair,
        Command::Stop(_) => CommandKind::Stop,
        Command::Start(_) => CommandKind::Start,
        Command::Bake(_) => CommandKind::Bake,
        Command::State(_) => CommandKind::MoveState,
        Command::Adopt(_) => CommandKind::Adopt,
        Command::Unmanage(_) => CommandKind::Unmanage,
        Command::Recover(_) => CommandKind::Recover,
        Command::Etcd(EtcdCommand::Snapshot(_)) => CommandKind::Snapshot,
        Command::Etcd(EtcdCommand::Defrag(_)) => CommandKind::Defrag,
        Command::Etcd(EtcdCommand::Import(_)) => CommandKind::ImportSnapshot,
        Command::Etcd(EtcdCommand::Restore(_)) => CommandKind::Restore,
        Command::Certs(CertsCommand::Renew(_)) => CommandKind::Renew,
        Command::Certs(CertsCommand::Rotate(args)) => match args.key {
            Rotated::Ca => CommandKind::RotateCa,
            Rotated::EncryptionKey => CommandKind::RotateKey,
        },
        Command::Validate(_) | Command::Ssh(_) | Command::Logs(_) | Command::Proxy(_) | Command::Dump(_) => CommandKind::Inspect,
        Command::Etcd(EtcdCommand::Status(_)) | Command::Certs(CertsCommand::Status(_)) => CommandKind::Inspect,
        Command::Get(_) | Command::Status(_) | Command::History(_) | Command::Diff(_) | Command::Export(_) => CommandKind::Read,
        Command::Etcd(EtcdCommand::List(_)) | Command::Lock(_) | Command::Render(_) | Command::Import(_) => CommandKind::Read,
        Command::Outdated(_) | Command::Bundle(_) | Command::Schema { .. } | Command::Completion { .. } | Command::Version => {
            CommandKind::Read
        }
    }
}
