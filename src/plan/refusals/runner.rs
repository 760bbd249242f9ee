//! What keeps a runner from replacing machines by itself.

use std::collections::BTreeSet;

use crate::cluster::Packages;
use crate::plan::builder::Builder;
use crate::suggestion::Suggest;
use crate::task::Needs;

const KEY: &str = "repair.runner";
const OTHER_WAY: &str = "or remove repair.runner, and run `repair` on a machine of your own as docs/unattended.md shows";

pub fn check(builder: &mut Builder<'_>) {
    let (cluster, findings) = (builder.input.cluster, builder.input.findings);
    if findings.lacks_runner_bucket {
        let command = Suggest::StateMove.of(&cluster.name).option("--to", "s3://your-bucket");
        let first =
            if builder.input.recorded.revision == 0 { "name one with --state".into() } else { format!("run `{command}`") };
        builder.error_at(KEY, "repair.runner needs the state in a bucket", format!("{first}, {OTHER_WAY}"));
    }
    if let Packages::Bundle(_) = cluster.packages {
        let what = "the runner could not set up a machine, because only you have the bundle of packages.bundle";
        builder.error_at(KEY, what, format!("take the packages from an apt repository, {OTHER_WAY}"));
    }
    let is_for_machines = |needs: Needs| match needs {
        Needs::Registries | Needs::Customization | Needs::Leaving => true,
        // Their values are in etcd, which a repair keeps.
        Needs::Cilium | Needs::Addons => false,
    };
    let variables = findings.variables.iter().filter(|(needs, _)| is_for_machines(*needs));
    for name in BTreeSet::from_iter(variables.map(|(_, name)| name)) {
        let what = format!("the runner could not replace a machine, because only you have the variable {name}");
        builder.error_at(KEY, what, format!("remove that variable from the spec, {OTHER_WAY}"));
    }
    warn_of_only_member(builder);
}

fn warn_of_only_member(builder: &mut Builder<'_>) {
    let is_exposed = |cluster: &crate::cluster::Cluster| {
        let members: u32 = cluster.groups_of(cluster.etcd_role()).map(|group| group.slot_count()).sum();
        cluster.runner.is_some() && members == 1 && cluster.etcd_volume.is_none()
    };
    if is_exposed(builder.input.cluster) && !builder.input.previous.is_some_and(is_exposed) {
        let warning = "the runner cannot replace etcd's only member, whose data is lost with its instance; set etcd.volume";
        builder.plan.warnings.push(warning.into());
    }
}
