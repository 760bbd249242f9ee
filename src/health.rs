//! What keeps a dead machine from being rebooted or replaced. `update`, `repair` and Auto Scaling groups share these rules.
//!
//! | judge | evidence | waits |
//! | --- | --- | --- |
//! | `update` | EC2 | 5 minutes |
//! | `repair` | EC2, the Node, etcd | 15 minutes, a reboot, 15 minutes |
//! | `templates/scaling/admit.py` | the Node | 5 minutes |
//!
//! `tests/bootstrap/programs/verdicts.json` holds the Python to the same verdicts.

/// Who says that a worker is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// The instance is stopped or fails its status check, so its pods serve nobody.
    Ec2,
    /// The Node is not Ready. Its pods may still serve.
    Node,
}

/// How a person keeps a machine as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    SkipRepair,
    Cordon,
}

impl Mark {
    /// A cordon that kubewright has set itself is no mark.
    pub fn find(is_annotated: bool, is_cordoned_by_others: bool) -> Option<Self> {
        if is_annotated { Some(Self::SkipRepair) } else { is_cordoned_by_others.then_some(Self::Cordon) }
    }

    pub fn describe(self) -> &'static str {
        match self {
            Self::SkipRepair => "its Node has the annotation kubewright.io/skip-repair",
            Self::Cordon => "its Node is cordoned",
        }
    }
}

/// Whether the workers of one place are down together. kube-controller-manager slows its evictions at the same numbers.
pub fn is_mass_failure(down: usize, all: usize) -> bool {
    down >= 3 && down * 100 >= all * 55
}

/// Whether the workers of this zone are probably down for a cause outside of them. `workers` has the zone of each one that exists.
pub fn has_common_cause(zone: &str, workers: &[(&str, Option<Evidence>)]) -> bool {
    let is_mass = |only_zone: bool| {
        let place = || workers.iter().filter(|(other, _)| !only_zone || *other == zone);
        is_mass_failure(place().filter(|(_, evidence)| evidence.is_some()).count(), place().count())
    };
    // Two are too few for that rule, but their pods would have nowhere to start.
    let are_all_silent = workers.len() > 1 && workers.iter().all(|(_, evidence)| *evidence == Some(Evidence::Node));
    is_mass(true) || is_mass(false) || are_all_silent
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn the_cases_of_auto_scaling_groups_get_the_same_verdicts() {
        let cases: BTreeMap<String, Vec<String>> =
            serde_json::from_str(include_str!("../tests/bootstrap/programs/verdicts.json")).unwrap();
        for (case, lines) in cases {
            let workers = Vec::from_iter(lines.iter().map(|line| (&line[..1], line.contains("down").then_some(Evidence::Node))));
            for (line, (zone, evidence)) in lines.iter().zip(&workers) {
                let mark = Mark::find(line.contains("annotated"), line.contains("cordoned"));
                let is_replaced = evidence.is_some() && mark.is_none() && !has_common_cause(zone, &workers);
                assert_eq!(is_replaced, line.ends_with("replaced"), "{case}: {line}");
            }
        }
    }
}
