//! The place of a machine in its group, and the one way back from its text.

use std::fmt;

use crate::cluster::{Cluster, Role};

/// Place of a machine in its group; the text form is `<group>-<zone>-<n>`, n from 1. A host has its name in the place of the zone and
/// the number 0, and the text `<group>.<name>`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot {
    pub group: String,
    pub zone: String,
    pub n: u32,
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.n {
            0 => write!(f, "{}.{}", self.group, self.zone),
            n => write!(f, "{}-{}-{n}", self.group, self.zone),
        }
    }
}

impl Slot {
    pub fn of_host(group: &str, name: &str) -> Self {
        Self { group: group.to_owned(), zone: name.to_owned(), n: 0 }
    }

    /// Whether this is the text of a host's slot: no name of a group or of a zone has a dot.
    pub fn is_host(text: &str) -> bool {
        text.contains('.')
    }

    /// No name of a host has a tilde.
    pub(super) const FORMER: &str = "~former";

    /// The slot, or the id, by which a host is remembered as it was before it was reinstalled.
    pub fn former(text: &str) -> String {
        format!("{text}{}", Self::FORMER)
    }

    /// Nobody is there to connect to: its address is its successor's.
    pub fn is_former(text: &str) -> bool {
        text.ends_with(Self::FORMER)
    }

    /// The role of the slot of this text.
    pub fn role(text: &str, cluster: &Cluster) -> Option<Role> {
        Some(cluster.group(&Self::read(text, cluster.region())?.group)?.role)
    }

    /// Reads the text of a slot in this region; `None`: it is none. Both names in it may hold hyphens, and a group may be called like a zone.
    /// But every zone's name begins with that of its region and has it only there (`us-east-1a`, `us-east-1-bos-1a`), so that the last one in
    /// the text is where the zone begins, also one that the spec no longer has.
    pub fn read(text: &str, region: &str) -> Option<Self> {
        if let Some((group, name)) = text.split_once('.') {
            return Some(Self::of_host(group, name));
        }
        let (place, n) = text.rsplit_once('-')?;
        let (group, _) = place.rsplit_once(&format!("-{region}")).filter(|(group, _)| !group.is_empty() && !region.is_empty())?;
        let zone = place.get(group.len() + 1..)?;
        Some(Self { group: group.to_owned(), zone: zone.to_owned(), n: n.parse().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
            #[test]
            fn every_slot_reads_back_from_its_text(
                group in "[a-z]{1,3}(-(us-east-1|us-east-1a|us-east-1-bos-1a|[a-z0-9]{1,3})){0,3}",
                zone in prop::sample::select(vec!["us-east-1a", "us-east-1f", "us-east-1-bos-1a", "us-east-1-wl1-nyc-wlz-1"]),
                n in 1u32..=5000,
            ) {
                let slot = Slot { group, zone: zone.into(), n };
                prop_assert_eq!(Slot::read(&slot.to_string(), "us-east-1"), Some(slot));
            }

            #[test]
            fn any_text_is_read_or_refused(text in "\\PC*", region in "[a-z-]*") {
                if let Some(slot) = Slot::read(&text, &region) {
                    let fits = if Slot::is_host(&text) { slot.to_string() == text } else { slot.zone.starts_with(&region) };
    prop_assert!(fits);
                }
            }
        }

    #[test]
    fn what_is_no_slot_is_none() {
        for text in
            ["", "-", "web", "web-1", "us-east-1a-1", "web-us-west-2a-1", "web-us-east-1a-", "web-us-east-1a-x", "-us-east-1a-1"]
        {
            assert_eq!(Slot::read(text, "us-east-1"), None, "{text}");
        }
        assert_eq!(Slot::read("web-us-east-1a-1", ""), None);
    }
}
