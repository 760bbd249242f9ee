//! What the step `add-ons` reports before each decision: the ledger, and who owns the objects in question.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::Deserialize;

pub const CRD: &str = "CustomResourceDefinition.apiextensions.k8s.io";
/// The kind under which the ledger lists a Helm release.
pub const RELEASE: &str = "helm.sh/release";
/// In the ledger, the add-on of what is to be removed.
pub const RETIRED: &str = "-";

/// An object as a manifest or the ledger names it. One of the whole cluster has a namespace there too.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectName {
    /// `KIND.GROUP`
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    pub namespace: String,
    pub name: String,
}

/// The metadata of an object that exists.
#[derive(Debug, Deserialize)]
pub struct LiveObject {
    #[serde(default)]
    pub kind: String,
    /// Empty for an object of the whole cluster.
    pub namespace: String,
    pub name: String,
    pub created: String,
    annotations: BTreeMap<String, String>,
    /// Its field managers, each with whether it has written `spec.versions`.
    managers: Vec<(String, bool)>,
}

#[derive(Debug, Default)]
pub struct Survey {
    pub question: String,
    pub addon: String,
    /// The namespace of the add-on's release; empty for a manifest.
    pub namespace: String,
    /// `take_over`, `take_over_crds`, `spec_has_values`, `release_has_values`
    flags: BTreeSet<String>,
    /// The add-ons of the spec.
    pub wanted: BTreeSet<String>,
    /// Those that were applied to their end.
    pub applied: BTreeSet<String>,
    /// The ledger's objects with their add-ons, in the order in which they were applied.
    pub claims: Vec<(String, ObjectName)>,
    /// Those that kubewright has installed or taken over.
    pub own_releases: BTreeSet<Release>,
    /// The objects that the question is about.
    pub candidates: Vec<ObjectName>,
    /// By kind, namespace and name.
    live: BTreeMap<(String, String, String), LiveObject>,
    /// The number and the status of each release's newest revision.
    revisions: BTreeMap<Release, (u32, String)>,
    /// When Helm stored the first revision of each release.
    pub installs: BTreeSet<(Timestamp, Release)>,
}

impl Survey {
    /// A line that cannot be read is an error, because it may be the one that names another owner.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut survey = Self::default();
        for line in text.lines() {
            let (key, value) = line.split_once(' ').unwrap_or((line, ""));
            if !value.is_empty() {
                survey.read_line(key, value).ok_or_else(|| format!("this line about add-ons cannot be read: {line:.200}"))?;
            }
        }
        Ok(survey)
    }

    fn read_line(&mut self, key: &str, value: &str) -> Option<()> {
        let release = |namespace: &str, name: &str| Release { namespace: namespace.into(), name: name.into() };
        let words: Vec<&str> = value.split(' ').collect();
        match (key, words.as_slice()) {
            ("question", _) => self.question = value.into(),
            ("addon", _) => self.addon = value.into(),
            ("namespace", _) => self.namespace = value.into(),
            ("flag", _) => drop(self.flags.insert(value.into())),
            ("wanted", _) => drop(self.wanted.insert(value.into())),
            ("applied", [addon, ..]) => drop(self.applied.insert((*addon).into())),
            ("claim", [addon, ..]) => self.claims.push(((*addon).into(), ObjectName::parse(value.split_once(' ')?.1)?)),
            ("release", [namespace, name]) => drop(self.own_releases.insert(release(namespace, name))),
            ("candidate", _) => self.candidates.push(ObjectName::parse(value)?),
            ("live", [kind, ..]) => {
                let object = LiveObject { kind: (*kind).into(), ..serde_json::from_str(value.split_once(' ')?.1).ok()? };
                self.live.insert((object.kind.clone(), object.namespace.clone(), object.name.clone()), object);
            }
            ("revision", [namespace, name, number, status]) => {
                let newest = self.revisions.entry(release(namespace, name)).or_default();
                *newest = newest.clone().max((number.parse().ok()?, (*status).into()));
            }
            ("install", [time, namespace, name]) => drop(self.installs.insert((time.parse().ok()?, release(namespace, name)))),
            _ => return None,
        }
        Some(())
    }

    pub fn has(&self, flag: &str) -> bool {
        self.flags.contains(flag)
    }

    pub fn find_live(&self, object: &ObjectName) -> Option<&LiveObject> {
        let find = |namespace: &str| self.live.get(&(object.kind.clone(), namespace.to_owned(), object.name.clone()));
        find(&object.namespace).or_else(|| find(""))
    }

    /// `None`: nothing is installed.
    pub fn find_status(&self, release: &Release) -> Option<&str> {
        self.revisions.get(release).map(|(_, status)| status.as_str()).filter(|status| *status != "uninstalled")
    }

    /// The add-ons under which the ledger lists an object.
    pub fn list_claims<'a>(&'a self, object: &'a LiveObject) -> impl Iterator<Item = &'a str> {
        let is_it = |one: &ObjectName| {
            one.kind == object.kind
                && one.name == object.name
                && (object.namespace.is_empty() || one.namespace == object.namespace)
        };
        self.claims.iter().filter(move |(_, one)| is_it(one)).map(|(addon, _)| addon.as_str())
    }

    /// The add-ons under which it lists a release.
    pub fn list_release_claims<'a>(&'a self, release: &'a Release) -> impl Iterator<Item = &'a str> {
        self.claims.iter().filter(move |(_, one)| one.as_release().as_ref() == Some(release)).map(|(addon, _)| addon.as_str())
    }
}

impl ObjectName {
    /// The name of a role may have a space.
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.splitn(3, ' ').map(str::to_owned);
        Some(Self { kind: words.next()?, namespace: words.next()?, name: words.next()? })
    }

    pub fn as_release(&self) -> Option<Release> {
        (self.kind == RELEASE).then(|| Release { namespace: self.namespace.clone(), name: self.name.clone() })
    }
}

impl LiveObject {
    /// The add-on that applied it last.
    pub fn applied_by(&self) -> Option<&str> {
        self.annotations.get("kubewright.io/addon").map(String::as_str)
    }

    pub fn release(&self) -> Option<Release> {
        let namespace = self.annotations.get("meta.helm.sh/release-namespace").cloned().unwrap_or_default();
        Some(Release { namespace, name: self.annotations.get("meta.helm.sh/release-name")?.clone() })
    }

    pub fn survives_uninstall(&self) -> bool {
        self.annotations.get("helm.sh/resource-policy").is_some_and(|policy| policy == "keep")
    }

    /// Of a CRD only the schema counts: others write its status and its CA bundle.
    fn list_managers(&self) -> impl Iterator<Item = &str> {
        self.managers.iter().filter(|(_, has_schema)| *has_schema || self.kind != CRD).map(|(name, _)| name.as_str())
    }

    pub fn is_managed_by(&self, manager: &str) -> bool {
        self.list_managers().any(|one| one == manager)
    }

    /// An object without fields has no manager.
    pub fn has_managers(&self) -> bool {
        self.list_managers().next().is_some()
    }
}

/// `ConfigMap default/shop`
impl std::fmt::Display for LiveObject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (kind, slash) = (self.kind.split('.').next().unwrap_or_default(), if self.namespace.is_empty() { "" } else { "/" });
        write!(f, "{kind} {}{slash}{}", self.namespace, self.name)
    }
}
