//! `export kubeconfig` and `export karpenter`.

use std::time::Duration;

use serde_json::json;

use crate::cli::args::{ExportCommand, HolderArgs, KubeconfigArgs};
use crate::cli::kubeconfig::{merge_into, read_plugin, target, with_plugin};
use crate::cli::output_file::Destination;
use crate::cli::session::{Refusal, Session};
use crate::desired::Slot;
use crate::diagnostic::Diagnostic;
use crate::operation::{ADMIN_VALIDITY, Access, export_karpenter, kubeconfig};
use crate::pki::Holder;
use crate::report::exit;
use crate::shell::word;
use crate::suggestion::Suggest;

/// Shorter ones end before they are used.
const LEAST: Duration = Duration::from_secs(60);

pub async fn run(session: &Session<'_>, command: ExportCommand) -> Result<u8, Refusal> {
    match command {
        ExportCommand::Kubeconfig(args) => export(session, args).await,
        ExportCommand::Credential(args) => super::credential::run(session, args).await,
        ExportCommand::IamPolicy(args) => super::iam_policy::run(session, &args).await,
        ExportCommand::Terraform(args) => super::terraform::run(session, &args),
        ExportCommand::Karpenter { group, node_pool } => {
            let env = session.env().await?;
            let (class, refused) =
                export_karpenter(&env, &env.name(session.cluster(None).as_deref()).await?, &group, node_pool).await?;
            // JSON is YAML too, and keeps the user data as it is.
            session.ui.data(&format!("{class:#}\n"));
            for label in refused {
                session.say(&format!(
                    "warning: a NodePool cannot have the label {label}, so no pod that selects it gets a machine."
                ));
            }
            Ok(exit::DONE)
        }
    }
}

pub(super) fn holder(args: &HolderArgs, default: Duration) -> Result<Holder, Refusal> {
    let validity = args.valid.unwrap_or(default);
    if validity < LEAST {
        return Err(Refusal::Usage("--valid is shorter than a minute".into()));
    }
    let Some(user) = args.user.clone() else { return Ok(Holder::administrator(validity)) };
    args.group.iter().chain([&user]).try_for_each(|name| subject(name)).map_err(Refusal::Usage)?;
    Ok(Holder { user, group: args.group.clone(), validity })
}

async fn export(session: &Session<'_>, mut args: KubeconfigArgs) -> Result<u8, Refusal> {
    let failed = |error: crate::cli::kubeconfig::KubeconfigError| Refusal::Diagnostic(Diagnostic::new(error.to_string()));
    let variable = session.outside.variable("KUBECONFIG");
    let path = target(args.kubeconfig.as_deref(), variable.as_deref(), session.outside.home().as_deref()).map_err(failed)?;
    let env = session.env().await?;
    // The method names the user and the context, so that those of an administrator stay.
    args.holder.user = args.login.map(|method| method.as_str().to_owned()).or(args.holder.user);
    args.holder.valid = args.holder.valid.or(args.admin.flatten());
    let holder = holder(&args.holder, if args.auth_plugin { super::credential::VALIDITY } else { ADMIN_VALIDITY })?;
    let access = kubeconfig(&env, session.cluster(args.cluster.as_deref()).as_deref(), &holder).await?;
    let Access { cluster, uid, cas, mut kubeconfig, until, instead, model } = access;
    let earlier = match Destination::of(&path) {
        Destination::File(file) if !args.auth_plugin && !args.no_auth_plugin && args.login.is_none() => {
            read_plugin(&file, &kubeconfig, &cas)
        }
        Destination::File(_) | Destination::Stdout | Destination::Stream => None,
    };
    args.auth_plugin |= earlier.is_some();
    if let Some(method) = args.login {
        let exec = super::login::build_entry(&model, method, args.issuer.as_deref())?;
        kubeconfig = with_plugin(&kubeconfig, exec).map_err(Diagnostic::new)?;
    }
    if args.auth_plugin {
        let exec = super::credential::entry(session, &cluster, &uid, &cas, &args.holder, earlier.as_ref())?;
        kubeconfig = with_plugin(&kubeconfig, exec).map_err(Diagnostic::new)?;
    }
    match Destination::of(&path) {
        Destination::File(_) => {}
        Destination::Stdout => {
            session.ui.data(kubeconfig.expose());
            return Ok(exit::DONE);
        }
        Destination::Stream if args.kubeconfig.is_none() => {
            let diagnostic =
                Diagnostic::new(format!("KUBECONFIG names {}, which is no file; nothing was written", path.display()));
            return Err(diagnostic.next(Suggest::ExportKubeconfig.of(&cluster).option("--kubeconfig", "kubeconfig")).into());
        }
        // A pipe has nothing to merge with.
        Destination::Stream => {
            let written = std::fs::write(&path, kubeconfig.expose()).map(|()| exit::DONE);
            let diagnostic = Diagnostic::new(format!("{} cannot be written", path.display()));
            return written.map_err(|error| diagnostic.row("why", error.to_string()).into());
        }
    }
    // The file of mode 0600 keeps the client's key from other users.
    let (written, renamed) = merge_into(&path, kubeconfig.expose(), &cas).map_err(failed)?;
    if !session.is_for_people() {
        let machine = instead.as_ref().map(|(slot, address)| json!({ "name": slot, "address": address }));
        let until = (!args.auth_plugin && args.login.is_none()).then(|| until.to_string());
        let value = json!({ "cluster": cluster, "kubeconfig": written, "until": until, "instead_of_api": machine });
        session.show(&value, || session.ui.page())?;
    }
    let context = args.holder.user.as_ref().map_or_else(|| cluster.clone(), |user| format!("{user}@{cluster}"));
    session.say(&format!("{}: context {context} is written and current; mode 0600.", written.display()));
    if let Some(renamed) = renamed {
        session.say(&renamed);
    }
    if earlier.is_some() {
        session.say("It keeps its credential plugin; --no-auth-plugin writes a certificate instead.");
    }
    let until = until.strftime("%F %H:%M UTC");
    session.say(&match args.auth_plugin {
        _ if args.login.is_some() => "This context holds no secret: whoever uses it logs in as themselves.".to_owned(),
        true => "kubectl renews its certificate by itself, as long as you may read the state store.".to_owned(),
        false => format!("Its certificate is valid until {until}; the same command issues a new one."),
    });
    if let Some((slot, address)) = instead.as_ref().filter(|(slot, _)| Slot::is_host(slot)) {
        session
            .say(&format!("The kubeconfig points to {address}, which is {slot}; with api.endpoint it would outlive that host."));
    } else if let Some((slot, address)) = instead.as_ref().filter(|_| !model.has_zone()) {
        let until = match slot == Access::LOAD_BALANCER {
            true => "",
            false => {
                " Run this command again once that machine is replaced or restarted; api.load_balancer gives a lasting address."
            }
        };
        session.say(&format!("The kubeconfig points to {address}, which is {slot}.{until}"));
    } else if let Some((slot, address)) = instead {
        session.say(&format!(
            "api.{cluster} does not resolve from here (its hosted zone is private, or not delegated): the kubeconfig \
                points to {address}, which is {slot}. Once that machine is replaced, the same command finds another one."
        ));
    }
    // Whoever is no administrator has the rights that somebody gives him.
    let asks = if args.holder.user.is_some() { "auth can-i --list" } else { "get nodes" };
    let command = match args.kubeconfig {
        Some(file) => format!("kubectl --kubeconfig {} {asks}", word(file.display())),
        None => format!("kubectl {asks}"),
    };
    session.next("Next:", &command, None);
    Ok(exit::DONE)
}

/// Refuses what cannot name a user or a group.
fn subject(name: &str) -> Result<(), String> {
    if name.starts_with("system:") {
        return Err(format!("the name {name} is not allowed: Kubernetes reserves names that begin with system:"));
    }
    let fits = (1..=64).contains(&name.chars().count()) && !name.chars().any(char::is_control) && name.trim() == name;
    if fits {
        Ok(())
    } else {
        Err("the name of a user or a group has 1 to 64 characters, none of them a control character".into())
    }
}
