//! Images, as kops names them: `OWNER/NAME`, a parameter of SSM, or an AMI id.

use super::yaml::Node;
use super::{Import, Kind, Object, is_among};
use crate::cluster::ImageAlias;

/// kops's default is Ubuntu.
pub(super) const DEFAULT_IMAGE: ImageAlias = ImageAlias::Ubuntu2404;

/// What kops takes in place of the account of a publisher, and accounts that no alias has.
const PUBLISHERS: &str = "amazon amazon.com debian debian10 debian11 debian12 kope.io rocky ubuntu 383156758163";

/// A word in the names of a distribution's images, and the alias for its other releases.
const FAMILIES: [(&str, ImageAlias); 8] = [
    ("ubuntu", DEFAULT_IMAGE),
    ("debian", ImageAlias::Debian13),
    ("amzn", ImageAlias::AmazonLinux2023),
    ("al2023", ImageAlias::AmazonLinux2023),
    ("almalinux", ImageAlias::AlmaLinux9),
    ("rocky", ImageAlias::Rocky9),
    ("rhel", ImageAlias::Rocky9),
    ("centos", ImageAlias::Rocky9),
];

/// The values of `image` and `ssh_user` for an image as kops names it. `None`: there is no alias for it.
pub fn image(name: &str) -> Option<(String, Option<&'static str>)> {
    if name.starts_with("ami-") {
        return Some((name.to_owned(), Some("ubuntu")));
    }
    let is_meant = |alias: &ImageAlias| {
        let (family, release) = alias.as_str().split_once('-').unwrap_or_default();
        let published = alias.name_pattern("amd64");
        let is_published = alias.is_rpm() && published.split('*').next().is_some_and(|start| name.contains(start));
        is_published || name.contains(alias.as_str()) || family == "ubuntu" && name.contains(family) && name.contains(release)
    };
    ImageAlias::ALL.into_iter().find(is_meant).map(|alias| (alias.as_str().to_owned(), None))
}

/// The values of `image` and `ssh_user` for a group. It keeps its distribution.
pub(super) fn take_image(import: &mut Import, group: Object<'_>) -> (String, Option<&'static str>) {
    let Some(name) = group.spec.take("image", Node::text) else { return (DEFAULT_IMAGE.as_str().into(), None) };
    if import.had_unsupported_version && name.starts_with("ami-") {
        let text = format!(
            "{name} was chosen for an old Kubernetes, so the group has {}; put it back if it has cgroup v2",
            DEFAULT_IMAGE.as_str()
        );
        import.note(Kind::Missing, group, "image", text);
        return (DEFAULT_IMAGE.as_str().into(), None);
    }
    if import.has_other_version && name.starts_with("ami-") {
        let text = "it was chosen for another Kubernetes; from 1.35 on, the kubelet starts only with cgroup v2";
        import.note(Kind::Differs, group, "image", text);
    }
    let exact = image(&name);
    let family = FAMILIES.iter().find(|(word, _)| name.to_lowercase().contains(word)).map(|(_, alias)| *alias);
    let (chosen, user) = exact.clone().unwrap_or_else(|| (family.unwrap_or(DEFAULT_IMAGE).as_str().into(), None));
    if user.is_some() {
        import.note(Kind::Differs, group, "image", "the login user is taken to be ubuntu; correct ssh_user if it is not");
    } else if family.is_none() || !is_stock(&name) {
        let text = format!("the group has the plain {chosen}, without what this image adds; an AMI id works too");
        import.note(Kind::Missing, group, "image", text);
    } else if exact.is_none() {
        import.note(Kind::Differs, group, "image", format!("there is no alias for that release, so the group has {chosen}"));
    }
    (chosen, user)
}

/// Any other image may be hardened, or have drivers.
fn is_stock(name: &str) -> bool {
    let owner = name.split('/').next().unwrap_or_default();
    let is_publisher = is_among(PUBLISHERS, owner) || ImageAlias::ALL.iter().any(|alias| alias.owner() == owner);
    let is_special = name.to_lowercase().split(['-', '/', ' ']).any(|word| is_among("pro fips gpu nvidia", word));
    (is_publisher || name.starts_with("ssm:/aws/service/")) && !is_special
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_published_name_of_every_alias_is_known() {
        for alias in ImageAlias::ALL {
            let name = format!("{}/{}", alias.owner(), alias.name_pattern("arm64").replace('*', "6.20261001"));
            assert_eq!(image(&name), Some((alias.as_str().into(), None)), "{name}");
        }
    }
}
