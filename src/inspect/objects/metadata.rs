//! What objects of all kinds have in common.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::rolling::Time;
use crate::rolling::workloads::Requirement;

pub type Labels = BTreeMap<String, String>;

objects! {
    /// An object of any kind, of which only the metadata is read.
    Named { metadata: Metadata }

    Metadata {
        name: String,
        namespace: String,
        uid: String,
        resource_version: String,
        labels: Labels,
        annotations: Labels,
        owner_references: Vec<OwnerReference>,
        finalizers: Vec<String>,
        creation_timestamp: Option<Timestamp>,
        deletion_timestamp: Option<Timestamp>,
        managed_fields: Vec<ManagedFields>,
    }

    OwnerReference { api_version: String, kind: String, name: String, controller: bool }

    /// The time is by the API server's clock.
    ManagedFields { time: Option<Timestamp> }

    Condition {
        #[serde(rename = "type")]
        kind: String,
        status: String,
        reason: String,
        message: String,
        last_transition_time: Option<Timestamp>,
    }

    /// A label selector, or one term of a node affinity.
    Selector { match_labels: Labels, match_expressions: Vec<Expression>, match_fields: Vec<Expression> }

    Expression { key: String, operator: String, values: Vec<String> }
}

impl Metadata {
    pub fn controller(&self) -> Option<&OwnerReference> {
        self.owner_references.iter().find(|owner| owner.controller)
    }

    /// The kind of its first owner, which need not be its controller. It is empty without an owner.
    pub fn owner_kind(&self) -> &str {
        self.owner_references.first().map_or("", |owner| &owner.kind)
    }

    pub fn is_terminating(&self) -> bool {
        self.deletion_timestamp.is_some()
    }
}

impl Condition {
    pub fn is_true(&self) -> bool {
        self.status == "True"
    }
}

pub fn find_condition<'a>(conditions: &'a [Condition], kind: &str) -> Option<&'a Condition> {
    conditions.iter().find(|condition| condition.kind == kind)
}

/// In seconds since 1970. An unknown time is 0.
pub fn seconds(time: Option<Timestamp>) -> Time {
    time.and_then(|time| Time::try_from(time.as_second()).ok()).unwrap_or_default()
}

impl Selector {
    pub fn of_labels(labels: &Labels) -> Self {
        Self { match_labels: labels.clone(), ..Self::default() }
    }

    pub fn list_requirements(&self) -> Vec<Requirement> {
        let labels = self.match_labels.iter().map(|(key, value)| Requirement {
            key: key.clone(),
            operator: "In".into(),
            values: vec![value.clone()],
        });
        let expressions = self.match_expressions.iter().chain(&self.match_fields).cloned();
        labels.chain(expressions.map(|Expression { key, operator, values }| Requirement { key, operator, values })).collect()
    }

    /// `matchFields` selects a Node's name, which is no label, and is not judged.
    pub fn selects(&self, labels: &Labels) -> bool {
        self.list_requirements().iter().all(|one| one.key == "metadata.name" || one.holds(labels.get(&one.key)))
    }
}

/// As `kubectl --selector` takes it.
impl std::fmt::Display for Selector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let requirements: Vec<String> = self.list_requirements().iter().map(ToString::to_string).collect();
        f.write_str(&requirements.join(","))
    }
}
