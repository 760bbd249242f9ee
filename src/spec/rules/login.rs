//! Ways to log in, and where packages come from: keys that need or exclude each other.

use crate::cluster::{Image, ImageAlias};
use crate::spec::file::SpecFile;
use crate::spec::problem::{Code, Fault, Findings};
use crate::spec::table::Ground;
use crate::spec::values::words::Source;

pub(super) fn check(spec: &SpecFile, findings: &mut Findings) {
    login(spec, findings);
    if findings.ground == Ground::Ec2 {
        user(spec, findings);
    }
    packages(spec, findings);
}

fn login(spec: &SpecFile, findings: &mut Findings) {
    let Some(ssh) = spec.ssh.as_ref().map(|ssh| &ssh.value) else { return };
    if let (Some(agent), Some(_)) = (&ssh.agent, &ssh.private_key)
        && agent.value
    {
        let fault = Fault::new(Code::Login, "`agent` and `private_key` exclude each other");
        findings.error(&agent.span, fault.help("remove one of them"));
    }
    if let (Some(agent), None) = (&ssh.agent, &ssh.private_key)
        && !agent.value
    {
        let fault = Fault::new(Code::Login, "without the agent and without `private_key` kubewright cannot log in");
        findings.error(&agent.span, fault.help("give private_key = \"~/.ssh/id_ed25519\", or remove `agent`"));
    }
    if let Some(private) = &ssh.private_key {
        // Where both name one file without `.pub`, `public_key` is the wrong one, and reading it tells so.
        if private.value.0.ends_with(".pub") {
            let fault = Fault::new(Code::Login, "this is the public key; `private_key` names the other file of the pair");
            findings.error(&private.span, fault.help(format!("usually \"{}\"", private.value.0.trim_end_matches(".pub"))));
        }
    }
}

/// Whose AMI it is says nothing about its login user; an alias has its own.
fn user(spec: &SpecFile, findings: &mut Findings) {
    let Some(user) = spec.ssh.as_ref().map(|ssh| ssh.value.user.as_ref()) else { return };
    let groups = || spec.instance_group.iter().flat_map(|groups| groups.value.values()).filter(|keys| keys.ssh_user.is_none());
    let images = || groups().filter_map(|keys| keys.image.as_ref());
    for image in images().filter(|image| user.is_none() && matches!(image.value, Image::Ami(_))) {
        let fault = Fault::new(Code::User, "the login user of an AMI is not known");
        findings
            .error(&image.span, fault.help("give it in [ssh]: user = \"admin\"; or in the instance group: ssh_user = \"admin\""));
    }
    let Some(user) = user else { return };
    let others: Option<Vec<ImageAlias>> = images()
        .map(|image| match image.value {
            Image::Alias(alias) if alias.user() != user.value.0 => Some(alias),
            Image::Alias(_) | Image::Ami(_) => None,
        })
        .collect();
    if let Some(alias) = others.iter().flatten().next() {
        let message =
            format!("the user `{}` is never used: the login user of {} is `{}`", user.value.0, alias.as_str(), alias.user());
        let fault = Fault::new(Code::User, message);
        findings.warning(&user.span, fault.help("remove `user`: it is for images that are given by their ids"));
    }
}

fn packages(spec: &SpecFile, findings: &mut Findings) {
    let Some(packages) = spec.packages.as_ref().map(|packages| &packages.value) else { return };
    let Some(source) = &packages.source else { return };
    #[track_caller]
    fn fault(message: &str, help: &str) -> Fault {
        Fault::new(Code::Packages, message).help(help)
    }
    if let (Some(key), None) = (&packages.signing_key, &packages.mirror) {
        findings.error(
            &key.span,
            fault(
                "the community's repository is signed by its own key",
                "remove `signing_key`, or add the `mirror` that it signs",
            ),
        );
    }
    if let Some(file) = packages.signing_key_file.as_ref().filter(|_| source.value == Source::Bundle) {
        findings.error(&file.span, fault("a bundle has no signing key", "leave `signing_key_file` out"));
    }
    match source.value {
        Source::Apt => {
            if let Some(bundle) = &packages.bundle {
                findings.error(
                    &bundle.span,
                    fault("a bundle is given, but packages come from apt", "set source = \"bundle\", or remove `bundle`"),
                );
            }
        }
        Source::Bundle => {
            if packages.bundle.is_none() {
                findings
                    .error(&source.span, fault("the directory of the bundle is missing", "add bundle = \"path/of/directory\""));
            }
            if let Some(mirror) = &packages.mirror {
                let next = match packages.bundle {
                    Some(_) => "remove `mirror`; or, for packages from there, remove `bundle`",
                    None => "set source = \"apt\", or remove `mirror`",
                };
                findings.error(&mirror.span, fault("a mirror is given, but packages come from a bundle", next));
            }
        }
    }
}
