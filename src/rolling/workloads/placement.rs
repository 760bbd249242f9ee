//! Which Nodes the scheduler may give a pod, as far as labels, taints and volumes decide it.

use std::collections::BTreeMap;

use super::Node;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placement {
    /// Each must hold: its `nodeSelector`, its required node affinity, and that of each of its PVs.
    pub rules: Vec<Affinity>,
    pub tolerations: Vec<Toleration>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Affinity {
    /// The PVC that brings the rule, if the pod itself does not.
    pub claim: Option<String>,
    /// One of them must hold, with all of its requirements.
    pub terms: Vec<Vec<Requirement>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requirement {
    pub key: String,
    pub operator: String,
    pub values: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Taint {
    pub key: String,
    pub value: String,
    pub effect: String,
}

/// An empty key or effect stands for all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Toleration {
    pub key: String,
    /// `None`: any value.
    pub value: Option<String>,
    pub effect: String,
}

/// By the resource's name, in thousandths of its unit.
pub type Resources = BTreeMap<String, u128>;

/// Why a Node does not take a pod.
#[derive(Clone, Copy, Debug)]
pub(super) enum Misfit<'a> {
    Label(&'a Requirement),
    Volume(&'a str, &'a Requirement),
    Taint(&'a Taint),
}

impl Requirement {
    /// An operator that is not known holds, so that it blocks nothing.
    pub fn holds(&self, value: Option<&String>) -> bool {
        let number = |text: Option<&String>| text.and_then(|text| text.parse::<i64>().ok());
        let numbers = number(value).zip(number(self.values.first()));
        match self.operator.as_str() {
            "In" => value.is_some_and(|value| self.values.contains(value)),
            "NotIn" => value.is_none_or(|value| !self.values.contains(value)),
            "Exists" => value.is_some(),
            "DoesNotExist" => value.is_none(),
            "Gt" => numbers.is_some_and(|(value, bound)| value > bound),
            "Lt" => numbers.is_some_and(|(value, bound)| value < bound),
            _ => true,
        }
    }

    fn holds_on(&self, node: &Node) -> bool {
        self.holds(if self.key == "metadata.name" { Some(&node.name) } else { node.labels.get(&self.key) })
    }
}

/// As a label selector of kubectl.
impl std::fmt::Display for Requirement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { key, operator, values } = self;
        match (operator.as_str(), values.as_slice()) {
            ("In", [value]) => write!(f, "{key}={value}"),
            ("Exists", _) => write!(f, "{key}"),
            ("DoesNotExist", _) => write!(f, "!{key}"),
            _ => write!(f, "{key} {} ({})", operator.to_lowercase(), values.join(",")),
        }
    }
}

impl Placement {
    /// Whether a rule names this Node as the only one, as that of a local PV does.
    pub fn is_pinned_to(&self, node: &str) -> bool {
        let names_it = |one: &Requirement| one.operator == "In" && one.values == [node];
        self.rules.iter().any(|rule| !rule.terms.is_empty() && rule.terms.iter().all(|term| term.iter().any(names_it)))
    }

    fn find_misfit<'a>(&'a self, node: &'a Node) -> Option<Misfit<'a>> {
        for rule in &self.rules {
            let unmet: Option<Vec<_>> = rule.terms.iter().map(|term| term.iter().find(|one| !one.holds_on(node))).collect();
            if let Some(unmet) = unmet.and_then(|unmet| unmet.first().copied()) {
                return Some(rule.claim.as_deref().map_or(Misfit::Label(unmet), |claim| Misfit::Volume(claim, unmet)));
            }
        }
        let tolerates = |taint: &Taint| {
            self.tolerations.iter().any(|one| {
                (one.key.is_empty() || one.key == taint.key)
                    && (one.effect.is_empty() || one.effect == taint.effect)
                    && one.value.as_ref().is_none_or(|value| *value == taint.value)
            })
        };
        node.taints.iter().find(|taint| !tolerates(taint)).map(Misfit::Taint)
    }

    pub fn fits(&self, node: &Node) -> bool {
        self.find_misfit(node).is_none()
    }

    /// If none of these Nodes takes the pod, why the first one does not.
    pub(super) fn explain_homeless<'a>(&'a self, nodes: &[&'a Node]) -> Option<Misfit<'a>> {
        if nodes.iter().any(|node| self.fits(node)) {
            return None;
        }
        self.find_misfit(nodes.first()?)
    }
}

impl std::fmt::Display for Misfit<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Label(requirement) => write!(f, "it needs a Node with {requirement}"),
            Self::Volume(claim, requirement) => write!(f, "the volume of its PVC {claim} needs a Node with {requirement}"),
            Self::Taint(Taint { key, value, effect }) => write!(f, "it does not tolerate the taint {key}={value}:{effect}"),
        }
    }
}
