//! Whether machines of a type and an image can become what their group is for: known before they cost anything.

use crate::cluster::image::{SYSTEMS, UNTESTED};
use crate::cluster::{InstanceGroup, Launch, Role};
use crate::observed::{AccountPlan, Catalogue, Image, MachineType};
use crate::plan::builder::Builder;

/// What surely is another system, as AWS bills it (`PlatformDetails`).
const BILLED: [&str; 3] = ["windows", "red hat", "suse"];
/// How publishers name images of other systems: beginnings of words in the image's name.
const NAMED: [(&str, &str); 13] = [
    ("amzn", "Amazon Linux 2"),
    ("almalinux", "AlmaLinux"),
    ("alpine", "Alpine"),
    ("arch", "Arch Linux"),
    ("bottlerocket", "Bottlerocket"),
    ("centos", "CentOS"),
    ("fedora", "Fedora"),
    ("flatcar", "Flatcar"),
    ("opensuse", "openSUSE"),
    ("rhel", "Red Hat Enterprise Linux"),
    ("rocky", "Rocky Linux"),
    ("sles", "SUSE Linux"),
    ("windows", "Windows"),
];
/// The account that publishes Amazon Linux (`aws ec2 describe-images --owners amazon`).
const AMAZON: &str = "137112412989";

pub(super) fn machine_type(builder: &mut Builder<'_>, group: &InstanceGroup, machine_type: &MachineType) {
    // 0 is what AWS did not say.
    let known = |number: u64| if number == 0 { u64::MAX } else { number };
    let (cpus, memory) = (known(u64::from(machine_type.vcpus)), known(machine_type.memory_mib));
    for small in builder.input.cluster.too_small(group, cpus, memory) {
        builder
            .error(format!("instance group {}: machine type {}: {}", group.name, machine_type.name, small.what), small.advice());
    }
}

pub(super) fn image(builder: &mut Builder<'_>, group: &InstanceGroup, launch: &Launch, image: &Image) {
    let of_group = format!("instance group {}: image {} ({})", group.name, image.name, image.id);
    if launch.volume.size_gib < image.volume_gib {
        builder.error(
            format!("{of_group} does not fit on a volume of {} GiB", launch.volume.size_gib),
            format!("set volume.size_gib of the instance group to {} or more", image.volume_gib),
        );
    }
    let port = builder.input.cluster.ssh.port;
    if port != 22 && group.image_alias().is_none() {
        builder.plan.warnings.push(format!(
            "{of_group}: its SSH server must already listen on port {port}; kubewright sets ssh.port only on images that \
                are named by an alias"
        ));
    }
    if let Some(alias) = group.image_alias().filter(|alias| port != 22 && alias.enforces_selinux()) {
        let what =
            format!("instance group {}: SELinux of {} keeps sshd from listening on port {port}", group.name, alias.as_str());
        builder.error(what, "remove ssh.port, or use another image");
    }
    // Nothing is installed on a bastion.
    if group.role == Role::Bastion {
        return;
    }
    let next = "use another image, for example image = \"debian-13\"";
    let platform = image.platform.to_lowercase();
    if BILLED.iter().any(|other| platform.starts_with(other)) {
        return builder.error(format!("{of_group} is {}; kubewright sets up {SYSTEMS}", image.platform), next);
    }
    match named(&image.name) {
        Some(system) if image.owner == AMAZON => {
            builder.error(format!("{of_group} is {system}; kubewright sets up {SYSTEMS}"), next);
        }
        // Whoever built the image may call it what he likes.
        Some(system) => builder.plan.warnings.push(format!(
            "{of_group} seems to be {system}; kubewright sets up {SYSTEMS}, and its machines may never become nodes"
        )),
        // An alias has this warning from `versions`.
        None if group.image_alias().is_none() && is_rpm(&image.name) => {
            builder.plan.warnings.push(format!("{of_group} {UNTESTED}"));
        }
        None => {}
    }
}

/// The words of an image's name, in lower case. None of a name that speaks of Debian or Ubuntu tells of another system.
fn telling_words(name: &str) -> Vec<String> {
    let words: Vec<String> = name.split(|c: char| !c.is_ascii_alphanumeric()).map(str::to_lowercase).collect();
    if words.iter().any(|word| word.starts_with("debian") || word.starts_with("ubuntu")) { vec![] } else { words }
}

/// Whether an image's name speaks of a supported distribution with dnf.
fn is_rpm(name: &str) -> bool {
    let text = format!(" {} ", telling_words(name).join(" "));
    [" al2023 ", " rocky 9 ", " almalinux 9 ", " almalinux os 9 "].iter().any(|release| text.contains(release))
}

/// The other system that an image's name speaks of.
fn named(name: &str) -> Option<&'static str> {
    if is_rpm(name) {
        return None;
    }
    let words = telling_words(name);
    let begins = |start: &str| {
        words.iter().any(|word| word.strip_prefix(start).is_some_and(|rest| !rest.starts_with(char::is_alphabetic)))
    };
    NAMED.iter().find(|(start, _)| begins(start)).map(|(_, system)| *system)
}

/// What an account may lack that has run nothing yet; of one that has, the first cluster was proof enough.
pub(super) fn new_account(builder: &mut Builder<'_>, catalogue: &Catalogue) {
    let cluster = builder.input.cluster;
    if builder.input.recorded.has_run() {
        return;
    }
    let of = |launch: &Launch| catalogue.machine_types.iter().find(|known| known.name == launch.machine_type);
    let types =
        || cluster.launches().filter(|(group, _)| group.least() > 0).filter_map(|(group, launch)| Some((group, of(launch)?)));
    let mut left_out: Vec<&str> =
        types().filter(|(_, known)| known.free_plan == Some(false)).map(|(_, known)| known.name.as_str()).collect();
    left_out.sort_unstable();
    left_out.dedup();
    let who = match catalogue.account_plan {
        AccountPlan::Unknown => Some("an account on AWS's free plan"),
        AccountPlan::Free => Some("this account is on AWS's free plan, and"),
        AccountPlan::Paid => None,
    };
    if let Some(who) = who
        && !left_out.is_empty()
    {
        builder.plan.warnings.push(format!(
            "{who} cannot run {}, but can run {}",
            left_out.join(", "),
            AccountPlan::Free.machine_type()
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_of_other_systems_are_known_by_their_names() {
        for (name, system) in [
            ("al2023-ami-2023.9.20261201.0-kernel-6.1-x86_64", None),
            ("amzn2-ami-hvm-2.0.20261101.0-x86_64-gp2", Some("Amazon Linux 2")),
            ("AlmaLinux OS 9.6.20261001 x86_64", None),
            ("Rocky-10-EC2-Base-10.1-20261001.0.x86_64", Some("Rocky Linux")),
            ("RHEL-9.6.0_HVM-20261001-x86_64-0-Hourly2-GP3", Some("Red Hat Enterprise Linux")),
            ("Rocky-9-EC2-Base-9.6-20261001.0.x86_64", None),
            ("suse-sles-15-sp7-v20261001-hvm-ssd-x86_64", Some("SUSE Linux")),
            ("Windows_Server-2025-English-Full-Base", Some("Windows")),
            ("debian-12-amd64-20261026-2284", None),
            ("ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-amd64-server-20261028", None),
            ("acme-debian-13-from-fedora-laptop", None),
            ("archive-of-our-golden-image", None),
            ("base-2026-10", None),
            ("", None),
        ] {
            assert_eq!(named(name), system, "{name}");
        }
    }
}
