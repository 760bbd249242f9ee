//! `export terraform`.

use serde_json::json;

use crate::cli::args::TerraformArgs;
use crate::cli::output_file::OutputFile;
use crate::cli::session::{Refusal, Session};
use crate::cluster::Platform;
use crate::diagnostic::Diagnostic;
use crate::recipe::terraform::{module, spec_lines};
use crate::report::exit;
use crate::shell::word;

pub fn run(session: &Session<'_>, args: &TerraformArgs) -> Result<u8, Refusal> {
    let cluster = session.spec(&args.file)?.cluster;
    let refuse = |what: String, next: &str| Refusal::Diagnostic(Diagnostic::new(what).next(next));
    match (&cluster.platform, &cluster.network.existing) {
        (Platform::Ec2(_), None) => {}
        (Platform::Ec2(_), Some(_)) => {
            return Err(refuse("the spec names a VPC that exists".into(), "remove network.vpc and its subnets"));
        }
        (Platform::Hosts, _) => {
            return Err(refuse("a cluster on hosts has no network to export".into(), "hosts_from reads hosts from Terraform"));
        }
    }
    let (path, text) = (args.out.join("main.tf"), module(&cluster).map_err(Diagnostic::new)?);
    if std::fs::read(&path).is_ok_and(|there| there != text.as_bytes()) {
        return Err(refuse(
            format!("{} exists and says something else", path.display()),
            "move it away, or name another directory with --out",
        ));
    }
    let written = std::fs::create_dir_all(&args.out).and_then(|()| OutputFile::reserve(&path, 0o644)?.write(&text));
    written
        .map_err(|error| refuse(format!("{} cannot be written: {error}", path.display()), "name another directory with --out"))?;
    session.say(&format!("{} is written. In [network] of the spec, replace `cidr` and `nat` by:", path.display()));
    let lines = spec_lines(&cluster);
    session.show(&json!({ "module": path, "network": lines }), || {
        let mut page = session.ui.page();
        lines.iter().for_each(|line| page.line(vec![line.into()]));
        page
    })?;
    let directory = word(args.out.display());
    session.next("Next:", format!("tofu -chdir={directory} init"), None);
    session.next("Then:", format!("tofu -chdir={directory} apply"), Some("-var state_bucket=NAME adds the bucket"));
    Ok(exit::DONE)
}
