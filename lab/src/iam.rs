//! `lab iam`: enforcement of policies, users to test them with, and iam-simulate's verdict on all requests.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, process};

use anyhow::{Context, Result, ensure};
use clap::Subcommand;
use hyper::Method;
use serde_json::{Value, json};

use crate::http::{self, CONTROL};
use crate::state::Lab;
use crate::{requirements, run};

const SCRIPT: &str = include_str!("../simulator/simulate.mjs");
const PACKAGE: &str = include_str!("../simulator/package.json");
const LOCK: &str = include_str!("../simulator/package-lock.json");

#[derive(Subcommand)]
pub enum Command {
    /// From now on a call needs a policy that allows it
    On,
    /// Every call is allowed, whoever makes it
    Off,
    /// Make a user and print its keys as JSON
    User {
        name: String,
        /// A file with the policy document
        #[arg(long, value_name = "FILE")]
        policy: Option<PathBuf>,
        /// A template of `kubewright export iam-policy --user NAME`; iam-simulate then enforces it, without `on`
        #[arg(long, value_name = "FILE", conflicts_with = "policy")]
        stack: Option<PathBuf>,
    },
    /// Put every request since `up` to iam-simulate, and fail if the lab served one that IAM denies
    Check {
        /// Only the requests of this user of `--stack`, and of the roles under its boundary; any denial fails
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
        /// The directory with the documented policies
        #[arg(long, value_name = "DIRECTORY", default_value = concat!(env!("CARGO_MANIFEST_DIR"), "/../clusters"))]
        policies: PathBuf,
    },
}

pub fn run(lab: &Lab, command: Command) -> Result<()> {
    let (path, body) = match command {
        Command::On => ("/iam/enforce", json!(true)),
        Command::Off => ("/iam/enforce", json!(false)),
        Command::Check { user, policies } => return check(lab, &policies, user),
        Command::User { name, policy, stack } => {
            if stack.is_some() {
                install_simulator(lab)?;
            }
            let policy = policy.or(stack).context("a user needs --policy or --stack")?;
            let text = std::fs::read_to_string(&policy).with_context(|| policy.display().to_string())?;
            ("/iam/user", json!({"name": name, "policy": text}))
        }
    };
    lab.enter_hub()?;
    let answer = http::block_on(http::json(CONTROL, Method::POST, path, &body))?;
    if answer != Value::Null {
        println!("{}", serde_json::to_string_pretty(&answer)?);
    }
    Ok(())
}

/// Where the emulator writes IAM's questions. `lab reset` keeps them.
pub fn log(lab: &Lab) -> PathBuf {
    lab.run().join("iam.jsonl")
}

pub fn simulator(lab: &Lab) -> PathBuf {
    lab.cache().join("iam-simulate/simulate.mjs")
}

fn install_simulator(lab: &Lab) -> Result<()> {
    lab.lock_cache()?;
    ensure!(requirements::in_path("npm"), "the IAM simulator needs Node.js 26 or newer with npm in PATH; there is none");
    let directory = lab.cache().join("iam-simulate");
    fs::create_dir_all(&directory)?;
    // Another lab may be loading it.
    if !fs::read_to_string(simulator(lab)).is_ok_and(|text| text == SCRIPT) {
        fs::write(simulator(lab), SCRIPT)?;
    }
    let marker = directory.join("lab-ready");
    if fs::read_to_string(&marker).is_ok_and(|text| text == LOCK) {
        return Ok(());
    }
    fs::write(directory.join("package.json"), PACKAGE)?;
    fs::write(directory.join("package-lock.json"), LOCK)?;
    let mut npm = process::Command::new("npm");
    npm.args(["ci", "--engine-strict", "--ignore-scripts", "--no-audit", "--no-fund"]).current_dir(&directory);
    run::step("npm install iam-simulate", &mut npm, &directory.with_extension("log"), Duration::from_secs(300))?;
    Ok(fs::write(marker, LOCK)?)
}

fn check(lab: &Lab, policies: &Path, user: Option<String>) -> Result<()> {
    ensure!(log(lab).exists(), "there is no log of requests; it lasts from `lab up` to `lab down`");
    ensure!(policies.join("iam-policy.json").exists(), "{} has no iam-policy.json", policies.display());
    install_simulator(lab)?;
    let mut python = process::Command::new(lab.cache().join("venv/bin/python"));
    python.args([&lab.run().join("emulator/iam_check.py"), &simulator(lab), &log(lab), policies]).args(user);
    ensure!(
        python.status().context("starting python")?.success(),
        "the check of IAM failed; the requests are in {}",
        log(lab).display()
    );
    Ok(())
}
