//! The steps that a machine gets only while no pod runs there: kernel, swap, container runtime and the order of units.
//!
//! A host whose journal lacks one of them needs an update, and the next rolling update drains it. So these steps are not known by the
//! hash of their text, as others are. Each has a revision, which is raised only where existing hosts must be drained for a change.
//! Any other change reaches them as a line of [`crate::task::UPKEEP`].

use serde_json::json;

use super::runtime::{InstalledRelease, render_script};
use super::steps::{List, MACHINE_SYSCTLS, MINUTE, MODULES, SYSCTLS, Step, Work, body, digest};
use crate::cluster::{Cluster, InstanceGroup, Platform, Runtime, policy};

/// What released versions wrote into journals for revision 1 of `container-runtime`: by sandbox image, with apt and with a bundle.
const RELEASED_RUNTIMES: [(&str, [&str; 2]); 4] = [
    ("registry.k8s.io/pause:3.9", ["a9c5a85ceee766342ea7c6e5", "95cc0d3cdd0dc038d81aeb74"]),
    ("registry.k8s.io/pause:3.10", ["8eff283163e777197df75a06", "fd4336b976f21188d58c56c0"]),
    ("registry.k8s.io/pause:3.10.1", ["47dd16201af72539a911fbb1", "73312cdab8340c4fdf732db1"]),
    ("registry.k8s.io/pause:3.10.2", ["faa3c6d4880452368fd0f966", "bc1adc5391b7e203d5e43a15"]),
];

pub(crate) fn system(cluster: &Cluster, group: &InstanceGroup) -> Result<Vec<Step>, String> {
    let mut list = List(vec![]);
    let kernel = json!({"modules": MODULES, "settings": SYSCTLS, "machine_settings": MACHINE_SYSCTLS});
    list.add("kernel", MINUTE, Work::Now(body("kernel", kernel)?));
    revise(&mut list, 1, "", &["0d5a2ad9801e1bf9c06227ae"]);
    // `swapoff` reads all used swap back, slowly from an SD card.
    list.add("swap", 20 * MINUTE, Work::Now(body("swap", json!({}))?));
    revise(&mut list, 1, "", &["288aefccfab68b060c4a83c2"]);
    runtime(&mut list, cluster, group, InstalledRelease::Kept)?;
    match cluster.platform {
        Platform::Ec2(_) => {}
        Platform::Hosts => {
            let units = cluster.network.underlay.after.join(" ");
            list.add("unit-order", MINUTE, Work::Now(body("order", json!({"units": units}))?));
            revise(&mut list, 1, &units, &[&released_order(&units)]);
        }
    }
    Ok(list.0)
}

/// The step that an upgrade repeats, since the sandbox image and CRI-O follow the version.
pub(super) fn runtime(
    list: &mut List,
    cluster: &Cluster,
    group: &InstanceGroup,
    release: InstalledRelease,
) -> Result<(), String> {
    let pause = policy(cluster.kubernetes).sandbox_image();
    list.add("container-runtime", 15 * MINUTE, Work::Unit(render_script("container-runtime", cluster, group, release)?));
    let runtime = group.settings.runtime;
    if runtime == Runtime::default() {
        let released = RELEASED_RUNTIMES.iter().find(|(image, _)| *image == pause).map_or(&[][..], |(_, hashes)| hashes);
        revise(list, 1, &pause, released);
    } else {
        let minor = super::runtime::setup(runtime).follows_kubernetes.then_some(cluster.kubernetes.minor);
        let named = cluster.named_runtime_release(group).unwrap_or_default();
        revise(list, 1, &format!("{pause} {} {}{named}", runtime.as_str(), minor.unwrap_or_default()), &[]);
    }
    Ok(())
}

/// Names the last step by its revision and by what the spec says to it. `released` are the hashes that earlier versions gave the same.
fn revise(list: &mut List, revision: u32, inputs: &str, released: &[&str]) {
    if let Some(step) = list.0.last_mut() {
        step.hash = digest(&format!("{} {revision} {inputs}", step.name));
        step.released = released.iter().map(|hash| (*hash).to_owned()).collect();
    }
}

/// Released versions hashed this text. It is never sent anywhere.
fn released_order(units: &str) -> String {
    let file = "/etc/systemd/system/kubelet.service.d/25-network.conf";
    let write = match units {
        "" => format!("rm -f {file}"),
        units => format!("put {file} 0600 \"[Unit]\nWants=\"'{units}'\"\nAfter=\"'{units}'\"\n\""),
    };
    digest(&format!("main() {{\n  {write}\n  systemctl daemon-reload\n}}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::KubernetesVersion;
    use crate::recipe::runtime::containerd::containerd_sums;

    fn on_hosts(minor: u32) -> Cluster {
        let mut cluster = crate::desired::fixture::cluster();
        cluster.platform = Platform::Hosts;
        cluster.kubernetes.minor = minor;
        cluster
    }

    /// If this fails, every host of every user is drained by the next rolling update.
    #[test]
    fn the_hashes_that_hosts_have_stay_accepted() {
        let mut cluster = on_hosts(34);
        cluster.network.underlay.after = vec!["wg-quick@wg0.service".into(), "b.service".into()];
        let pinned = [
            ("kernel", "91da05d3184c521a00b7c450", "0d5a2ad9801e1bf9c06227ae"),
            ("swap", "38fc695955227ee0073a0e09", "288aefccfab68b060c4a83c2"),
            ("container-runtime", "7bde236d186d9b6ede35fa0c", "73312cdab8340c4fdf732db1"),
            ("unit-order", "fb577d455b20a55bac5d1943", "14f74d9619c791f2e6386057"),
        ];
        let steps = system(&cluster, &cluster.groups[0]).unwrap();
        assert_eq!(steps.len(), pinned.len(), "a new step here drains every host");
        for (step, (name, hash, released)) in steps.iter().zip(pinned) {
            assert_eq!((step.name.as_str(), step.hash.as_str()), (name, hash));
            assert!(step.is_in(&[(name.into(), released.into())].into()), "{name}");
            assert!(!step.is_in(&[(name.into(), "other".into())].into()), "{name}");
        }
        assert_eq!(released_order(""), "65ef91b62958b2a1485fee07");
    }

    /// A host whose `config.toml` has another checksum counts as edited, and is drained as well.
    #[test]
    fn the_configurations_of_containerd_that_hosts_have_stay_accepted() {
        let released = [
            (29..=30, ["9b04c265", "245de38a"]),
            (31..=33, ["02d087dd", "299e089f"]),
            (34..=35, ["7e854f41", "f39cc36e"]),
            (36..=37, ["a9ad3ba4", "b828f61a"]),
        ];
        for (minors, sums) in released {
            for cluster in minors.filter(|minor| KubernetesVersion::SUPPORTED_MINORS.contains(minor)).map(on_hosts) {
                assert_eq!(
                    containerd_sums(&cluster, &Default::default(), None).unwrap().map(|sum| sum[..8].to_owned())[..2],
                    sums,
                    "{}",
                    cluster.kubernetes
                );
                assert_eq!(system(&cluster, &cluster.groups[0]).unwrap()[2].released.len(), 2, "{}", cluster.kubernetes);
            }
        }
    }
}
