//! What a machine's package manager would install.

use std::collections::BTreeSet;

use crate::clean;

#[derive(Debug, Default)]
pub struct Patches {
    pub packages: BTreeSet<String>,
    pub wants_reboot: bool,
    /// Why a repository could not be read. Its updates are not known then.
    pub unread: Option<String>,
}

impl Patches {
    pub fn parse(text: &str) -> Self {
        let of = |prefix| text.lines().filter_map(move |line| line.strip_prefix(prefix)).map(clean::line);
        Self {
            packages: of("package ").collect(),
            wants_reboot: text.lines().any(|line| line == "reboot"),
            unread: of("unread ").next(),
        }
    }

    /// Empty if there is nothing to do.
    pub fn list_reasons(&self) -> Vec<String> {
        const NAMED: usize = 5;
        let named = Vec::from_iter(self.packages.iter().take(NAMED).cloned()).join(", ");
        let updates = match self.packages.len() {
            0 => None,
            1..=NAMED => Some(format!("updates of {named}")),
            count => Some(format!("updates of {named} and {} more", count - NAMED)),
        };
        updates.into_iter().chain(self.wants_reboot.then(|| "needs a reboot".into())).collect()
    }
}
