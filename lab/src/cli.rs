//! The command line: one variant per command, one file behind each.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand, ValueEnum};
use jiff::SignedDuration;
use serde_json::{Value, json};
use url::Url;

use crate::components::catalogue::KWOK;
use crate::state::Lab;
use crate::{
    account, bundle, calls, components, conformance, debian, down, exec, fault, iam, karpenter, kubernetes, limits, packages,
    requirements, serve, status, tables, up, vm,
};

/// An emulated AWS region on one Linux machine, with real Linux nodes
#[derive(Parser)]
#[command(name = "lab", version, max_term_width = 100)]
struct Cli {
    /// The lab's folder; `.lab` beside the workspace's Cargo.toml when left out
    #[arg(long, global = true, env = "KUBEWRIGHT_LAB_DIR", value_name = "FOLDER")]
    dir: Option<PathBuf>,
    /// A server with the files of the release servers dl.k8s.io and github.com, at the same paths
    #[arg(long, global = true, env = "KUBEWRIGHT_LAB_MIRROR", value_name = "URL", value_parser = components::mirror)]
    mirror: Option<Url>,
    #[command(subcommand)]
    command: Command,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Output {
    Text,
    Json,
}

#[derive(Subcommand)]
enum Command {
    /// Start the lab; does nothing when it is up
    Up(up::Wanted),
    /// Download and build what `up` needs, and start nothing
    Prepare(up::Wanted),
    /// End the lab and remove all that it made, except its cache
    Down {
        /// Remove the cache too
        #[arg(long)]
        purge: bool,
    },
    /// Serve the releases of containerd and runc to the nodes, and print the keys of a spec that name them
    Containerd,
    /// Make Debian 13 and containerd 2, once: from then on new nodes whose image says so have them
    Debian,
    /// Serve a few of Debian's packages to the nodes, and print the line for their sources.list
    Packages {
        /// dnf, firewalld and what builds rpm packages, instead
        #[arg(long)]
        rpm: bool,
    },
    /// Serve CRI-O, cri-dockerd and Docker Engine to the nodes of Debian 13, and print their sources as JSON
    Runtimes {
        /// A directory with the release archives, instead of downloading them
        #[arg(long, env = "KUBEWRIGHT_LAB_RUNTIMES", value_name = "DIRECTORY")]
        from: Option<PathBuf>,
    },
    /// Make the image of virtual machines, once: from then on instances of acme/debian-13-vm boot in QEMU
    Vm {
        /// The arm64 image, in place of the amd64 one
        #[arg(long)]
        arm64: bool,
    },
    /// Whether the lab is up, and its nodes
    Status {
        #[arg(short, long, value_enum, default_value = "text")]
        output: Output,
    },
    /// Empty the account, remove the nodes, and seed the account again
    Reset,
    /// Run a command in the lab: emulated AWS, the lab's DNS, the public addresses of nodes
    Exec {
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
    /// The same on a VPN into all VPCs: private addresses and private hosted zones, too
    Vpn {
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
    /// The environment of `exec` as lines for a shell
    Env,
    /// What was asked of AWS: counts by service and action
    Calls {
        #[arg(short, long, value_enum, default_value = "text")]
        output: Output,
        /// One line per call instead of counts
        #[arg(long)]
        each: bool,
        /// Start counting anew, after printing
        #[arg(long)]
        reset: bool,
    },
    /// Everything the account holds, sorted, for comparing with diff
    Account {
        #[arg(short, long, value_enum, default_value = "text")]
        output: Output,
        /// Leave a kind out, such as record; `s3` means buckets and objects
        #[arg(long, value_name = "KIND")]
        without: Vec<String>,
    },
    /// Do faults to calls
    #[command(subcommand)]
    Fault(fault::Command),
    /// Set what the account may run, as a new one or one on the free plan; without a flag there is no limit
    Limits(limits::Limits),
    /// Enforce IAM policies, make users, have requests judged
    #[command(subcommand)]
    Iam(iam::Command),
    /// Make an air-gapped bundle of Kubernetes
    Bundle {
        #[arg(long, value_name = "VERSION", default_value = "1.34.2")]
        kubernetes: String,
        /// Small programs in place of Kubernetes, in a folder of their own
        #[arg(long)]
        stand_ins: bool,
        /// With stand-ins for arm64 machines too; it needs `lab vm --arm64`
        #[arg(long, requires = "stand_ins")]
        arm64: bool,
        /// In `bundle-VERSION`, beside the bundle of `up`
        #[arg(long, conflicts_with = "stand_ins")]
        beside: bool,
        /// In `bundle-addons-VERSION`, with the cloud controller, the EBS driver and metrics-server
        #[arg(long, conflicts_with_all = ["stand_ins", "beside"])]
        addons: bool,
        /// In `bundle-cilium-VERSION`, with Cilium and Helm
        #[arg(long, conflicts_with_all = ["stand_ins", "beside", "addons"])]
        cilium: bool,
        /// In `bundle-company-VERSION`, with Helm and local-path-provisioner
        #[arg(long, conflicts_with_all = ["stand_ins", "beside", "addons", "cilium"])]
        company: bool,
        /// In `bundle-ingress-VERSION`, with the load balancer controller and external-dns
        #[arg(long, conflicts_with_all = ["stand_ins", "beside", "addons", "cilium", "company"])]
        ingress: bool,
    },
    /// Provide images that the lab does not build, from a directory with their archives
    Images {
        project: bundle::given::Project,
        #[arg(long, value_name = "VERSION", default_value = "1.34.2")]
        kubernetes: String,
        /// It has the project's files in a subdirectory of that name
        #[arg(long, env = "KUBEWRIGHT_LAB_IMAGES", value_name = "DIRECTORY")]
        from: PathBuf,
    },
    /// Fetch Kubernetes' programs, or build them from source, and print where they are
    Components {
        #[arg(long, value_name = "VERSION", default_value = "1.34.2")]
        kubernetes: String,
        /// This program and no other; may be given again
        #[arg(long, value_name = "PROGRAM")]
        only: Vec<String>,
    },
    /// Make an image of another etcd, as the community's registry has it, and print where its archive is
    Etcd {
        /// As `3.6.4-0`
        tag: String,
    },
    /// Build Kubernetes' own tests and the images of their pods, and print where they are
    Conformance {
        #[arg(long, value_name = "VERSION", default_value = "1.34.2")]
        kubernetes: String,
        /// Only kubeadm's tests, which need no images
        #[arg(long)]
        kubeadm: bool,
    },
    /// Build Karpenter's controller, once, and print where it is and where its CRDs are
    Karpenter,
    /// Build kwok, once, and print where it is
    Kwok,
    /// Serve what a default cluster downloads, make Debian 13, and print the keys of a spec that name these mirrors
    Mirror {
        #[arg(long, value_name = "VERSION")]
        kubernetes: String,
        /// Leave out the load balancer controller and external-dns, which take many minutes to build
        #[arg(long)]
        without_ingress: bool,
    },
    /// Report which of kubewright's pins have a newer release or are about to expire; exit with 1 if any needs a look
    Pins,
    /// Generate kubewright's table of Kubernetes' flags and feature gates from the sources of the Go module proxy
    Tables {
        /// Where the tables are
        #[arg(long, value_name = "FOLDER", default_value = "src/cluster/policy")]
        folder: PathBuf,
        /// Only this minor of Kubernetes 1, such as 38; the others stay
        #[arg(long, value_name = "MINOR")]
        minor: Vec<u32>,
    },
    /// Power loss of a node
    Kill { instance: String },
    /// Power for a node that lost it
    Boot { instance: String },
    /// Pull a node's network cable; EC2's status checks of it fail from then on
    Cut {
        instance: String,
        /// What EC2 says of when they began to fail: so long ago, as `10m`
        #[arg(long, value_name = "TIME", default_value = "0s")]
        since: SignedDuration,
    },
    /// Plug it in again
    Uncut { instance: String },
    /// Give a Spot Instance its interruption notice, and terminate it when the notice expires
    Interrupt {
        instance: String,
        /// How long the notice lasts
        #[arg(long, default_value_t = 120)]
        seconds: u64,
    },
    /// The supervisor itself; `up` starts it
    #[command(hide = true)]
    Serve,
    /// Become another command inside control groups
    #[command(hide = true)]
    Join {
        #[arg(long)]
        group: Vec<PathBuf>,
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
}

pub fn run() -> Result<ExitCode> {
    let cli = Cli::parse();
    if let Command::Join { group, command } = cli.command {
        return exec::join(&group, &command);
    }
    let lab = Lab::open(cli.dir)?;
    let mut servers = components::Servers::new(cli.mirror);
    servers.micromamba = requirements::which("micromamba");
    match cli.command {
        Command::Up(wanted) => up::run(&lab, &servers, &wanted)?,
        Command::Prepare(wanted) => up::prepare(&lab, &servers, &wanted)?,
        Command::Down { purge } => down::run(&lab, purge)?,
        Command::Containerd => crate::containerd::publish(&lab, &servers)?,
        Command::Debian => debian::make(&lab, &servers)?,
        Command::Packages { rpm } => {
            let selection = if rpm { packages::debian::OF_RPM } else { packages::debian::GENERAL };
            println!("{}", packages::debian::provide(&lab, &selection)?);
        }
        Command::Runtimes { from } => println!("{}", packages::runtimes::provide(&lab, from.as_deref())?),
        Command::Vm { arm64 } => vm::make(&lab, if arm64 { &vm::ARM64 } else { &vm::AMD64 })?,
        Command::Status { output } => return status::run(&lab, output),
        Command::Reset => up::reset(&lab)?,
        Command::Exec { command } => {
            lab.enter_hub()?;
            return exec::run(&lab, &command);
        }
        Command::Vpn { command } => {
            lab.enter_vpn()?;
            return exec::run(&lab, &command);
        }
        Command::Env => exec::print_env(&lab)?,
        Command::Calls { output, each, reset } => calls::run(&lab, output, each, reset)?,
        Command::Account { output, without } => account::run(&lab, output, &without)?,
        Command::Fault(command) => fault::run(&lab, command)?,
        Command::Limits(limits) => limits::run(&lab, &limits)?,
        Command::Iam(command) => iam::run(&lab, command)?,
        Command::Bundle { kubernetes, stand_ins, arm64, beside, addons, cilium, company, ingress } => {
            let kind = match (stand_ins, beside) {
                _ if arm64 => bundle::Kind::StandInsWithArm64,
                (true, _) => bundle::Kind::StandIns,
                (_, true) => bundle::Kind::Beside,
                _ if addons => bundle::Kind::Addons,
                _ if cilium => bundle::Kind::Cilium,
                _ if ingress => bundle::Kind::Ingress,
                _ if company => bundle::Kind::Company,
                _ => bundle::Kind::Real,
            };
            bundle::run(&lab, &servers, &kubernetes, kind)?;
        }
        Command::Images { project, kubernetes, from } => {
            println!("{}", bundle::given::provide(&lab, &servers, project, &from, &kubernetes)?);
        }
        Command::Components { kubernetes, only } => components::print(&lab, &servers, &kubernetes, &only)?,
        Command::Etcd { tag } => kubernetes::print_etcd(&lab, &servers, &tag)?,
        Command::Conformance { kubernetes, kubeadm } => conformance::print(&lab, &servers, &kubernetes, kubeadm)?,
        Command::Karpenter => karpenter::print(&lab, &servers)?,
        Command::Kwok => println!("{}", components::shared(&lab, &servers, &KWOK)?.path("kwok")?.display()),
        Command::Mirror { kubernetes, without_ingress } => {
            bundle::mirror::publish(&lab, &servers, &kubernetes, !without_ingress)?
        }
        Command::Pins => return Ok(crate::pin_report::print_report()),
        Command::Tables { folder, minor } => tables::run(&lab, &servers, &folder, &minor)?,
        Command::Kill { instance } => status::order(&lab, &instance, "kill", &Value::Null)?,
        Command::Boot { instance } => status::order(&lab, &instance, "boot", &Value::Null)?,
        Command::Cut { instance, since } => status::order(&lab, &instance, "cut", &json!(since.as_secs()))?,
        Command::Uncut { instance } => status::order(&lab, &instance, "uncut", &Value::Null)?,
        Command::Interrupt { instance, seconds } => status::order(&lab, &instance, "interrupt", &json!(seconds))?,
        Command::Serve => serve::run(lab)?,
        Command::Join { .. } => {}
    }
    Ok(ExitCode::SUCCESS)
}
