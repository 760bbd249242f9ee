//! `bundle create`.

use std::path::{Path, PathBuf};

use serde_json::json;

use crate::cli::args::BundleCommand;
use crate::cli::session::{Refusal, Session};
use crate::cli::spec_files::{self, OwnFiles};
use crate::cli::text::count;
use crate::cluster::{Cluster, KubernetesVersion, Packages};
use crate::operation::{BundleRequest, create_bundle};
use crate::report::exit;
use crate::spec::SpecFiles;
use crate::suggestion::Suggest;

/// Lets a spec name a bundle that does not exist yet.
struct BeforeBundle<'a>(OwnFiles<'a>);

impl SpecFiles for BeforeBundle<'_> {
    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        self.0.read(path).or_else(|why| if path.ends_with("VERSION") { Ok(vec![]) } else { Err(why) })
    }

    fn home(&self) -> Option<PathBuf> {
        self.0.home()
    }
}

pub fn run(session: &Session<'_>, BundleCommand::Create(args): BundleCommand) -> Result<u8, Refusal> {
    let bytes = spec_files::read(&args.file).map_err(Refusal::Spec)?;
    let spec =
        spec_files::check(&args.file, &bytes, &BeforeBundle(OwnFiles::new(&session.here()))).map_err(Refusal::Spec)?.cluster;
    let cluster = Cluster { kubernetes: args.kubernetes.unwrap_or(spec.kubernetes), ..spec };
    let minors = KubernetesVersion::SUPPORTED_MINORS;
    if cluster.kubernetes.major != 1 || !minors.contains(&cluster.kubernetes.minor) {
        return Err(Refusal::Usage(format!("--kubernetes must be a version from 1.{} to 1.{}", minors.start(), minors.end())));
    }
    if args
        .mirror
        .as_ref()
        .is_some_and(|url| !["https://", "file://"].iter().any(|scheme| url.starts_with(scheme)) || url.contains('@'))
    {
        return Err(Refusal::Usage(
            "--mirror must be an https:// or file:// URL without a user; curl reads logins from ~/.curlrc".into(),
        ));
    }
    let named = match &cluster.packages {
        Packages::Bundle(directory) => Some(directory),
        Packages::Apt { .. } => None,
    };
    let directory =
        args.out.as_ref().or(named).ok_or_else(|| Refusal::Usage("the spec names no bundle; add --out DIR".into()))?;
    let request = BundleRequest {
        cluster: &cluster,
        directory,
        arch: &args.arch,
        mirror: args.mirror.as_deref(),
        extra_images: &args.images,
    };
    let files = create_bundle(&request, &|name| session.say(&format!("downloading {name}")))?;
    if !session.is_for_people() {
        let result =
            json!({"directory": directory, "kubernetes": cluster.kubernetes.to_string(), "arch": args.arch, "files": files});
        session.show(&result, || session.ui.page())?;
    }
    session.say(&format!(
        "Bundle of Kubernetes {} in {}: {}.",
        cluster.kubernetes,
        directory.display(),
        count(files.len(), "file")
    ));
    match (named, args.kubernetes) {
        (None, _) => session.say("To use it, set source = \"bundle\" and bundle = \"DIR\" in [packages] of the spec."),
        (Some(_), Some(to)) => {
            session.next(
                "Next:",
                Suggest::Upgrade.of(&cluster.name).option("--to", to).option("--bundle", directory.display()),
                None,
            );
        }
        (Some(_), None) => {}
    }
    Ok(exit::DONE)
}
