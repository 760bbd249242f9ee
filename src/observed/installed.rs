//! How the files and objects that kubewright has installed differ from those that are there.

use std::collections::BTreeMap;
use std::fmt;

use crate::suggestion::Suggest;
use crate::task::OwnedPart;

/// The comparison that `validate`, `status`, `repair` and the plan share.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Installed {
    /// What others depend on comes first.
    pub alterations: Vec<Alteration>,
    /// By slot, why the files of a machine were not compared.
    pub unchecked_machines: BTreeMap<String, String>,
    /// Why the objects in the cluster were not compared.
    pub unchecked_objects: Option<String>,
}

/// One thing that is not as kubewright has installed it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alteration {
    pub subject: Subject,
    pub damage: Damage,
    pub effect: Effect,
    /// The keys of the spec that would keep it.
    pub keys: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    File {
        slot: String,
        component: String,
        path: String,
    },
    Object(OwnedObject),
    /// The record of an add-on whose step has not finished.
    Addon(String),
    Node(String),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OwnedObject {
    pub owner: Owner,
    /// Without its API group.
    pub kind: String,
    /// For a kind without namespaces, the one in which it is asked for.
    pub namespace: String,
    pub name: String,
}

/// Each needs those before it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    KubeProxy,
    PodNetwork,
    CoreDns,
    Addon(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Damage {
    Deleted,
    /// Its program would not start with it.
    Unreadable,
    /// With what differs, if that is known.
    Edited(Vec<String>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Nothing fails because of it.
    Works,
    /// With the symptom. That is empty if nothing fails yet, as until a restart.
    Breaks(String),
    /// Its component fails, and so does something that the component needs.
    Unknown,
}

impl Owner {
    pub fn as_str(&self) -> &str {
        match self {
            Self::KubeProxy => OwnedPart::KUBE_PROXY,
            Self::PodNetwork => OwnedPart::POD_NETWORK,
            Self::CoreDns => OwnedPart::CORE_DNS,
            Self::Addon(name) => name,
        }
    }

    pub fn read(name: &str) -> Self {
        let own = [Self::KubeProxy, Self::PodNetwork, Self::CoreDns].into_iter().find(|owner| owner.as_str() == name);
        own.unwrap_or_else(|| Self::Addon(name.to_owned()))
    }
}

impl OwnedObject {
    pub fn is_workload(&self) -> bool {
        ["DaemonSet", "Deployment", "StatefulSet"].contains(&self.kind.as_str())
    }
}

impl fmt::Display for OwnedObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, namespace, name, .. } = self;
        if kind.starts_with("Cluster") { write!(f, "{kind} {name}") } else { write!(f, "{kind} {namespace}/{name}") }
    }
}

/// So many fields or machines are named one by one.
const NAMED: usize = 3;

fn list_some(names: &[String]) -> String {
    let first = Vec::from_iter(names.iter().take(NAMED).map(String::as_str)).join(", ");
    if names.len() > NAMED { format!("{first} and {} more", names.len() - NAMED) } else { first }
}

impl Alteration {
    pub fn breaks(&self) -> bool {
        matches!(self.effect, Effect::Breaks(_))
    }

    pub fn find_slot(&self) -> Option<&String> {
        if let Subject::File { slot, .. } = &self.subject { Some(slot) } else { None }
    }

    /// It has no symptom, which may change from one look to the next, so a saved plan can hold it.
    pub fn describe(&self) -> String {
        self.describe_on(self.find_slot().map_or("", String::as_str))
    }

    fn describe_on(&self, machines: &str) -> String {
        let subject = match &self.subject {
            Subject::File { path, .. } => format!("{path} on {machines}"),
            Subject::Object(object) => format!("the {object}"),
            Subject::Addon(name) => return format!("the add-on {name} is only partly applied"),
            Subject::Node(name) => return format!("the Node {name} has no machine any more"),
        };
        match &self.damage {
            Damage::Deleted => format!("{subject} was deleted"),
            Damage::Unreadable => format!("{subject} is damaged"),
            Damage::Edited(fields) if fields.is_empty() => format!("{subject} was edited by hand"),
            Damage::Edited(fields) => format!("{subject} was edited by hand ({})", list_some(fields)),
        }
    }

    fn advise_on_keeping(&self, cluster: &str) -> String {
        match (&self.subject, self.keys.as_slice()) {
            (Subject::Object(OwnedObject { owner: Owner::Addon(_), .. }), [key, ..]) if self.damage == Damage::Deleted => {
                let again = Suggest::Update.of(cluster).flag("--all-addons");
                format!("remove {key} from the spec, or install the add-on again:  {again}")
            }
            (Subject::File { .. }, []) => "no key of the spec keeps it, and a new machine will not have it".into(),
            (_, []) => "no key of the spec keeps it".into(),
            (_, keys) => format!("to keep it for good, set {} in the spec", list_some(keys)),
        }
    }
}

impl Installed {
    /// One sentence for each of these alterations, or for all machines that have the same.
    pub fn describe_left_alone<'a>(alterations: impl IntoIterator<Item = &'a Alteration>, cluster: &str) -> Vec<String> {
        let mut kinds = BTreeMap::<_, (&Alteration, Vec<String>)>::new();
        for one in alterations {
            let kind = (one.describe_on(""), one.keys.clone(), one.effect == Effect::Works);
            kinds.entry(kind).or_insert((one, vec![])).1.extend(one.find_slot().cloned());
        }
        let describe = |(one, slots): (&Alteration, Vec<String>)| {
            let verdict = if one.effect == Effect::Works { "" } else { ", although it is not known to work" };
            format!("{}; it is left alone{verdict}; {}", one.describe_on(&list_some(&slots)), one.advise_on_keeping(cluster))
        };
        kinds.into_values().map(describe).collect()
    }

    /// One sentence for the machines, and one for the objects.
    pub fn describe_unchecked(&self) -> Vec<String> {
        let slots = Vec::from_iter(self.unchecked_machines.keys().cloned());
        let why = self.unchecked_machines.values().next();
        let machines = why.map(|why| format!("the files of {} were not checked: {why}", list_some(&slots)));
        let objects = self.unchecked_objects.as_ref();
        let objects = objects.map(|why| format!("kube-proxy, CoreDNS, the pod network and add-ons were not checked: {why}"));
        machines.into_iter().chain(objects).collect()
    }
}
