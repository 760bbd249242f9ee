//! `lab exec` and `lab vpn`: this process enters a network and becomes the command, so that signals and ids are the command's own.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

use anyhow::{Context, Result, bail};

use crate::emulator::REGION;
use crate::http::PROXY;
use crate::state::Lab;

/// What a command in the lab sees. The keys are made up; without the last one an SDK would look for more.
pub fn environment(lab: &Lab) -> Vec<(&'static str, String)> {
    let path = std::env::var("PATH").unwrap_or_default();
    vec![
        ("AWS_ENDPOINT_URL", format!("http://{PROXY}")),
        ("KUBEWRIGHT_CHECKIP_URL", format!("http://{PROXY}{}", crate::proxy::outside::CHECKIP)),
        ("AWS_ACCESS_KEY_ID", "AKIAIOSFODNN7EXAMPLE".into()),
        ("AWS_SECRET_ACCESS_KEY", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".into()),
        ("AWS_REGION", REGION.into()),
        ("AWS_DEFAULT_REGION", REGION.into()), // the name that the aws command and boto read
        ("AWS_EC2_METADATA_DISABLED", "true".into()),
        ("HOME", lab.home().display().to_string()),
        ("KUBEWRIGHT_LAB", lab.dir.display().to_string()),
        // The bundle has kubectl. The virtual environment has the AWS CLI, and a Python with boto3.
        ("PATH", format!("{}:{}:{path}", lab.bundle().join("operator").display(), lab.cache().join("venv/bin").display())),
    ]
}

/// Becomes the command, in the network that this process is in.
pub fn run(lab: &Lab, command: &[String]) -> Result<ExitCode> {
    let own = lab.run().join("resolv.conf");
    // a mount namespace of its own, where the lab's DNS server is the resolver
    let mut unshare = Command::new("unshare");
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(leads_outside)) {
        unshare.env_remove(name);
    }
    let error = unshare
        .args(["--mount", "--propagation", "slave", "--", "sh", "-c"])
        .arg("mount --bind \"$0\" /etc/resolv.conf && exec \"$@\"")
        .arg(own)
        .args(command)
        .envs(with_overrides(environment(lab)))
        .exec();
    Err(error).context("starting unshare")
}

/// Whether a variable of the caller names an account, an endpoint or a proxy. The lab reaches none of them.
fn leads_outside(name: &str) -> bool {
    const OF_AWS: [&str; 6] =
        ["PROFILE", "CA_BUNDLE", "SESSION_TOKEN", "CONFIG_FILE", "SHARED_CREDENTIALS_FILE", "IGNORE_CONFIGURED_ENDPOINT_URLS"];
    name.strip_prefix("AWS_").is_some_and(|rest| OF_AWS.contains(&rest) || rest.starts_with("ENDPOINT_URL_"))
        || ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"].contains(&name.to_uppercase().as_str())
}

/// A caller may run a command with other credentials, such as those of `lab iam user`.
fn with_overrides(all: Vec<(&'static str, String)>) -> Vec<(&'static str, String)> {
    let own_keys = std::env::var("KUBEWRIGHT_LAB_KEYS").is_ok_and(|value| value == "keep");
    all.into_iter().filter(|(name, _)| !(own_keys && name.starts_with("AWS_") && name.contains("KEY"))).collect()
}

pub fn print_env(lab: &Lab) -> Result<()> {
    for (name, value) in environment(lab) {
        println!("export {name}='{}'", value.replace('\'', "'\\''"));
    }
    Ok(())
}

/// Enters control groups and becomes the command.
pub fn join(groups: &[PathBuf], command: &[String]) -> Result<ExitCode> {
    crate::cgroups::join(groups, std::process::id())?;
    let [program, arguments @ ..] = command else { bail!("no command") };
    Err(Command::new(program).args(arguments).exec()).with_context(|| format!("starting {program}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxies_and_other_endpoints_stay_outside_and_the_lab_s_own_variables_do_not() {
        for name in ["https_proxy", "HTTP_PROXY", "all_proxy", "AWS_ENDPOINT_URL_STS", "AWS_CONFIG_FILE", "AWS_PROFILE"] {
            assert!(leads_outside(name), "{name}");
        }
        for (name, _) in environment(&Lab { dir: "lab".into() }) {
            assert!(!leads_outside(name), "{name}");
        }
    }
}
