//! Groups with `gpu`: how many GPUs their machine types have, and which machines cannot get the key while they run.

use crate::cluster::{InstanceGroup, Launch};
use crate::desired::Machine;
use crate::desired::customization::{extras, hooks};
use crate::observed::Catalogue;
use crate::plan::aws::images;
use crate::plan::builder::Builder;
use crate::plan::nodes::dead;
use crate::plan::nodes::settings::{Follows, follows};

/// Notes the counts beside the pinned images, so that later plans need no call. A type without a GPU is refused.
pub(crate) fn pin_counts(builder: &mut Builder<'_>, catalogue: &Catalogue) {
    for (group, launch) in builder.input.cluster.launches_by_type().filter(|(group, _)| group.settings.gpu.is_some()) {
        let Some(known) = catalogue.machine_types.iter().find(|known| known.name == launch.machine_type) else { continue };
        if known.nvidia_gpus == 0 {
            let what = format!("instance group {}: machine type {} has no NVIDIA GPU", group.name, known.name);
            builder.error(what, "choose a type that has one, such as g4dn.xlarge, or remove `gpu`");
        } else if let Some(pinned) = builder.plan.images.get_mut(&images::key(&launch)) {
            pinned.gpus = Some(known.nvidia_gpus);
        }
    }
}

/// The GPUs that a new machine of the group has at least.
pub(crate) fn count_gpus(builder: &Builder<'_>, group: &InstanceGroup) -> Option<u32> {
    let (launch, scaling) = (group.launch()?, group.scaling()?);
    let keys = scaling.machine_types.iter().map(|name| images::key(&Launch { machine_type: name.clone(), ..launch.clone() }));
    keys.filter_map(|key| builder.plan.images.get(&key)?.gpus).min()
}

/// Whether a machine that has joined still lacks the `gpu` of its group.
fn gains_gpu(builder: &Builder<'_>, machine: &Machine) -> bool {
    let is_wanted = builder.group(machine).is_some_and(|group| group.settings.gpu.is_some());
    let given = || builder.input.recorded.nodes.get(&machine.name)?.given(builder.input.previous, &machine.group);
    is_wanted && given().is_some_and(|marks| !marks.has_gpu())
}

/// An instance of the group's former type or image may have no GPU or no driver, so only its replacement gets `gpu`.
pub(crate) fn needs_new_instance(builder: &Builder<'_>, machine: &Machine) -> bool {
    if !gains_gpu(builder, machine) {
        return false;
    }
    let Some(launch) = builder.group(machine).and_then(InstanceGroup::launch) else { return false };
    let Some(instance) = dead::first(builder.found, &machine.id) else { return false };
    let has_other_image = builder.plan.images.get(&images::key(launch)).is_some_and(|image| image.id != instance.image);
    has_other_image || launch.machine_type != instance.machine_type
}

/// Such a Node keeps its labels: the device plugin could not start there.
pub(crate) fn awaits_roll(builder: &Builder<'_>, machine: &Machine) -> bool {
    gains_gpu(builder, machine) && follows(builder, machine) == Follows::Replaced
}

pub(crate) fn check_changes(builder: &mut Builder<'_>) {
    for group in &builder.input.cluster.groups {
        let applied = builder.input.previous.and_then(|previous| previous.group(&group.name)?.settings.gpu);
        match (applied, group.settings.gpu) {
            (None, Some(_)) => warn_of_plain_image(builder, group),
            (Some(_), None) => builder.plan.warnings.push(format!(
                "instance group {}: without `gpu`, its pods of the RuntimeClass nvidia cannot start again; move them first",
                group.name
            )),
            (None, None) | (Some(_), Some(_)) => {}
        }
        if group.settings.gpu.is_some() && !group.hosts().is_empty() {
            refuse_waiting_host(builder, group);
        }
    }
}

fn warn_of_plain_image(builder: &mut Builder<'_>, group: &InstanceGroup) {
    let cluster = builder.input.cluster;
    let installs_nothing = hooks(cluster, group).is_empty() && extras(cluster, group).extra_packages.is_empty();
    if let Some(alias) = group.image_alias().filter(|_| installs_nothing) {
        builder.plan.warnings.push(format!(
            "instance group {}: new machines will not join, because {} lacks NVIDIA's driver and container toolkit; \
             name an AMI that has them, or install them by [[scripts]]",
            group.name,
            alias.as_str()
        ));
    }
}

/// A host keeps its Node through a rolling update, which sets no labels.
fn refuse_waiting_host(builder: &mut Builder<'_>, group: &InstanceGroup) {
    let mut hosts = builder.desired.machines.iter().filter(|host| host.group == group.name && !builder.is_dead(&host.name));
    if let Some(host) = hosts.find(|host| awaits_roll(builder, host)) {
        let what = format!("host {} cannot get `gpu` while other settings wait for a rolling update", host.name);
        builder.error(what, "apply the spec without `gpu`, run rolling-update, and then add it");
    }
}
