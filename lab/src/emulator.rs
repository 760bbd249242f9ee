//! moto: started with strict switches through the lab's own launcher, asked over the hub's loopback.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use hyper::Method;
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::http::{self, MOTO};
use crate::iam;
use crate::state::Lab;
use crate::world::{Instance, World};

/// The zone and bucket that a user's account would hold before the first cluster.
pub const ZONE: &str = "k8s.example.com";
pub const BUCKET: &str = "kubewright-lab";
pub const REGION: &str = "us-east-1";
/// The one whose instances have machines.
const ACCOUNT: &str = "123456789012";

/// The launcher's files; they are part of the binary so that it runs from anywhere.
const FILES: &[(&str, &str)] = &[
    ("actions.py", include_str!("../emulator/actions.py")),
    ("api_constraints.py", include_str!("../emulator/api_constraints.py")),
    ("api_request.py", include_str!("../emulator/api_request.py")),
    ("iam_audit.py", include_str!("../emulator/iam_audit.py")),
    ("iam_check.py", include_str!("../emulator/iam_check.py")),
    ("iam_neighbour.py", include_str!("../emulator/iam_neighbour.py")),
    ("iam_questions.py", include_str!("../emulator/iam_questions.py")),
    ("iam_simulator.py", include_str!("../emulator/iam_simulator.py")),
    ("account_defaults.py", include_str!("../emulator/account_defaults.py")),
    ("terminated.py", include_str!("../emulator/terminated.py")),
    ("ipv6.py", include_str!("../emulator/ipv6.py")),
    ("fleets.py", include_str!("../emulator/fleets.py")),
    ("launch_templates.py", include_str!("../emulator/launch_templates.py")),
    ("outbound_tokens.py", include_str!("../emulator/outbound_tokens.py")),
    ("own_images.py", include_str!("../emulator/own_images.py")),
    ("stacks.py", include_str!("../emulator/stacks.py")),
    ("pod_roles.py", include_str!("../emulator/pod_roles.py")),
    ("scaling.py", include_str!("../emulator/scaling.py")),
    ("scaling_group.py", include_str!("../emulator/scaling_group.py")),
    ("scaling_machines.py", include_str!("../emulator/scaling_machines.py")),
    ("balancers.py", include_str!("../emulator/balancers.py")),
    ("network_balancers.py", include_str!("../emulator/network_balancers.py")),
    ("metadata.py", include_str!("../emulator/metadata.py")),
    ("roles.py", include_str!("../emulator/roles.py")),
    ("volumes.py", include_str!("../emulator/volumes.py")),
    ("moto_server.py", include_str!("../emulator/moto_server.py")),
    ("addresses.py", include_str!("../emulator/addresses.py")),
    ("dependencies.py", include_str!("../emulator/dependencies.py")),
    ("images.py", include_str!("../emulator/images.py")),
    ("instances.py", include_str!("../emulator/instances.py")),
    ("limits.py", include_str!("../emulator/limits.py")),
    ("listings.py", include_str!("../emulator/listings.py")),
    ("lookups.py", include_str!("../emulator/lookups.py")),
    ("security_groups.py", include_str!("../emulator/security_groups.py")),
    ("signatures.py", include_str!("../emulator/signatures.py")),
    ("route53_patch.py", include_str!("../emulator/route53_patch.py")),
    ("route53_rules.py", include_str!("../emulator/route53_rules.py")),
    ("route53_vpcs.py", include_str!("../emulator/route53_vpcs.py")),
];

/// Starts moto and waits until it answers.
pub async fn start(lab: &Lab) -> Result<Child> {
    let dir = lab.run().join("emulator");
    fs::create_dir_all(&dir)?;
    for (name, text) in FILES {
        fs::write(dir.join(name), text)?;
    }
    fs::write(iam::log(lab), "")?;
    let log = fs::File::create(lab.run().join("moto.log"))?;
    let port = MOTO.rsplit(':').next().unwrap_or_default();
    let mut child = Command::new(lab.cache().join("venv/bin/python"))
        .arg(dir.join("moto_server.py"))
        .arg(port)
        .arg(http::CONTROL)
        .env("MOTO_AMIS_PATH", dir.join("images.json"))
        .env("MOTO_PORT", port)
        .env("LAB_IAM_LOG", iam::log(lab))
        .env("LAB_IAM_SIMULATOR", iam::simulator(lab))
        .envs(include_str!("../emulator/environment").lines().filter_map(|line| line.split_once('=')))
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        .kill_on_drop(true)
        .spawn()
        .context("starting moto")?;
    let start = Instant::now();
    while tokio::net::TcpStream::connect(MOTO).await.is_err() {
        if let Some(status) = child.try_wait()? {
            bail!("moto ended at once ({status}); see {}", lab.run().join("moto.log").display());
        }
        if start.elapsed() > Duration::from_secs(300) {
            bail!("moto does not answer after 5 minutes; see {}", lab.run().join("moto.log").display());
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(child)
}

/// What has machines, a firewall and names: the lab's own account.
pub async fn world() -> Result<World> {
    world_of(&json!({"of": ACCOUNT})).await
}

/// The same of every account.
pub async fn worlds() -> Result<World> {
    world_of(&Value::Null).await
}

async fn world_of(which: &Value) -> Result<World> {
    let value = http::json(MOTO, Method::GET, "/lab/world", which).await.context("asking moto for its world")?;
    serde_json::from_value(value).context("moto's world is not as expected")
}

/// The running instances that the world leaves out, because their tag asks for no machine.
pub async fn list_without_machines() -> Result<Value> {
    http::json(MOTO, Method::GET, "/lab/without-machines", &json!({"of": ACCOUNT})).await
}

/// Everything that there is, or what one account holds.
pub async fn account(of: Option<&str>) -> Result<Value> {
    http::json(MOTO, Method::GET, "/lab/account", &of.map_or(Value::Null, |of| json!({"of": of}))).await
}

/// A further account with a zone and a bucket of its own, and keys to it. Its instances are records, without machines.
pub async fn further(account: &str) -> Result<Value> {
    let valid = account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit());
    anyhow::ensure!(valid, "an account is 12 digits, not {account:?}");
    let what = json!({"account": account, "zone": ZONE, "bucket": format!("{BUCKET}-{account}"), "region": REGION});
    http::json(MOTO, Method::POST, "/lab/further", &what).await
}

/// What a fresh account holds.
pub async fn seed() -> Result<()> {
    let what = json!({"zone": ZONE, "bucket": BUCKET, "region": REGION});
    http::json(MOTO, Method::POST, "/lab/seed", &what).await.context("seeding the account")?;
    Ok(())
}

pub async fn reset() -> Result<()> {
    http::json(MOTO, Method::POST, "/moto-api/reset", &Value::Null).await.context("emptying moto")?;
    seed().await
}

/// Tells EC2 that a machine switched itself off.
pub async fn stopped_by_itself(instance: &str, region: &str, account: &str) -> Result<()> {
    let what = json!({"instance": instance, "region": region, "account": account});
    http::json(MOTO, Method::POST, "/lab/stopped", &what).await?;
    Ok(())
}

/// Tells EC2 since when nobody reaches a machine, in seconds since 1970, or that it is reached again.
pub async fn cable(instance: &str, since: Option<i64>) -> Result<()> {
    http::json(MOTO, Method::POST, "/lab/cable", &json!({"instance": instance, "since": since})).await?;
    Ok(())
}

/// Tells Auto Scaling's health check that a machine has lost power, or has it again.
pub async fn power(instance: &str, on: bool) -> Result<()> {
    http::json(MOTO, Method::POST, "/lab/power", &json!({"instance": instance, "on": on})).await?;
    Ok(())
}

/// Tells EC2 that a pending image is available, or has failed.
pub async fn captured(image: &str, ok: bool) -> Result<()> {
    http::json(MOTO, Method::POST, "/lab/captured", &json!({"image": image, "ok": ok})).await?;
    Ok(())
}

/// Gives a Spot Instance the notice that it is terminated in so many seconds. Returns the notice.
pub async fn interrupt(instance: &Instance, seconds: u64) -> Result<Value> {
    let what = json!({"instance": instance.id, "account": instance.account, "region": instance.region, "seconds": seconds});
    http::json(MOTO, Method::POST, "/lab/interrupt", &what).await
}

/// What an account may run, until it is emptied; gives what holds now.
pub async fn limits(of: &Value) -> Result<Value> {
    http::json(MOTO, Method::POST, "/lab/limits", of).await
}

pub async fn iam_user(name: &str, policy: &str) -> Result<Value> {
    http::json(MOTO, Method::POST, "/lab/iam-user", &json!({"name": name, "policy": policy})).await
}

/// Whether calls need a policy that allows them.
pub async fn enforce_iam(on: bool) -> Result<()> {
    // moto counts calls that are let through unchecked
    let unchecked = if on { json!(0) } else { json!(1e15) };
    http::json(MOTO, Method::POST, "/moto-api/reset-auth", &unchecked).await?;
    Ok(())
}

/// Where the launcher was written, for messages.
pub fn log(lab: &Lab) -> std::path::PathBuf {
    Path::new(&lab.run()).join("moto.log")
}
