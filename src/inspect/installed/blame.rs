//! Which deleted or edited object keeps the cluster from working. An edit is blamed only for a symptom that its fields can cause.

use std::collections::BTreeMap;

use jiff::SignedDuration;

use super::describe_setting;
use super::objects::{Edit, Live, Objects};
use super::symptoms::{Pod, Symptoms};
use crate::cluster::{Cluster, Cni};
use crate::observed::{Alteration, Damage, Effect, OwnedObject, Owner, Subject};

/// A rollout may take this long before pods that are not Ready yet count as a symptom.
const ROLLOUT: SignedDuration = SignedDuration::from_mins(2);
/// A pod without a readiness probe is Ready for a moment before it crashes.
const PROOF: SignedDuration = SignedDuration::from_secs(20);

/// A way in which pods fail.
struct Failure {
    /// The phases and reasons that show it.
    states: &'static [&'static str],
    symptom: &'static str,
    /// The fields that can cause it.
    fields: &'static [&'static str],
    /// Every rollout passes through it.
    is_passing: bool,
    /// Pods also fail like this without Services or a pod network.
    needs_network: bool,
}

/// The first that fits a pod holds.
const FAILURES: [Failure; 5] = [
    Failure {
        states: &["ImagePullBackOff", "ErrImagePull", "ErrImageNeverPull", "InvalidImageName"],
        symptom: "its image cannot be pulled",
        fields: &["image", "imagePullPolicy", "imagePullSecrets"],
        is_passing: false,
        needs_network: false,
    },
    Failure {
        states: &[
            "CrashLoopBackOff",
            "Error",
            "OOMKilled",
            "StartError",
            "RunContainerError",
            "CreateContainerConfigError",
            "CreateContainerError",
        ],
        symptom: "its pods crash",
        fields: &["data", "command", "args", "env", "image", "limits", "securityContext", "volumeMounts", "livenessProbe"],
        is_passing: false,
        needs_network: true,
    },
    Failure {
        states: &["ContainerCreating", "PodInitializing"],
        symptom: "its pods do not start",
        fields: &["volumes", "image"],
        is_passing: true,
        needs_network: true,
    },
    Failure {
        states: &["Pending"],
        symptom: "its pods cannot be scheduled",
        fields: &["nodeSelector", "affinity", "tolerations", "requests"],
        is_passing: true,
        needs_network: true,
    },
    Failure {
        states: &["Running"],
        symptom: "its pods are not Ready",
        fields: &["data", "args", "readinessProbe"],
        is_passing: true,
        needs_network: true,
    },
];

/// `is_adopted`: the cluster may never have had all of kubeadm's objects.
pub fn judge_objects(objects: &Objects, symptoms: &Symptoms, cluster: &Cluster, is_adopted: bool) -> Vec<Alteration> {
    let mut owners = BTreeMap::<&Owner, Vec<_>>::new();
    for (object, live) in &objects.owned {
        owners.entry(&object.owner).or_default().push((object, live.as_ref()));
    }
    let (mut alterations, mut has_network) = (vec![], true);
    for (owner, own) in owners {
        let case = Case { owner, own, objects, symptoms, cluster, has_network };
        let found = case.judge(is_adopted);
        if matches!(owner, Owner::KubeProxy | Owner::PodNetwork) {
            has_network &= !found.iter().any(Alteration::breaks) && !case.lacks_pods();
        }
        alterations.extend(found);
    }
    let unfinished = objects.unfinished.iter().map(|name| Subject::Addon(name.clone()));
    alterations.extend(unfinished.map(|subject| Alteration {
        subject,
        damage: Damage::Deleted,
        effect: Effect::Breaks(String::new()),
        keys: vec![],
    }));
    alterations
}

/// The objects of one owner.
struct Case<'a> {
    owner: &'a Owner,
    own: Vec<(&'a OwnedObject, Option<&'a Live>)>,
    objects: &'a Objects,
    symptoms: &'a Symptoms,
    cluster: &'a Cluster,
    /// kube-proxy and the pod network work, as far as this owner needs them.
    has_network: bool,
}

impl Case<'_> {
    fn judge(&self, is_adopted: bool) -> Vec<Alteration> {
        let is_replaced = self.is_off() && self.is_replaced();
        let mut alterations = vec![];
        for (object, _) in self.own.iter().filter(|(_, live)| live.is_none()) {
            let breaks = match self.owner {
                // Whoever deletes all of an add-on means it.
                Owner::Addon(_) => self.own.iter().any(|(_, live)| live.is_some()) && (object.is_workload() || self.lacks_pods()),
                _ => !is_replaced && (!is_adopted || self.is_off() || self.lacks_pods() || self.lacks_dns()),
            };
            let effect = if breaks { Effect::Breaks(String::new()) } else { Effect::Works };
            let keys = Vec::from_iter(self.name_addon());
            alterations.push(Alteration { subject: Subject::Object((*object).clone()), damage: Damage::Deleted, effect, keys });
        }
        // Edits are reverted one by one, the newest first, and only once nothing is missing. So old ones that work survive.
        let may_blame = !is_replaced && !alterations.iter().any(Alteration::breaks);
        let blamed = self.list_edits().filter_map(|(object, edit)| Some((object, edit.time, self.find_symptom(object, edit)?)));
        let newest = blamed.max_by_key(|(_, time, _)| time.unwrap_or(self.symptoms.now));
        for (object, _) in &self.own {
            let (fields, keys) = self.describe_edits(object);
            let effect = match &newest {
                _ if fields.is_empty() => continue,
                Some((blamed, _, symptom)) if may_blame && blamed == object => Effect::Breaks(symptom.clone()),
                _ if !is_replaced && self.lacks_pods() => Effect::Unknown,
                _ => Effect::Works,
            };
            alterations.push(Alteration {
                subject: Subject::Object((*object).clone()),
                damage: Damage::Edited(fields),
                effect,
                keys,
            });
        }
        // What the others depend on is named first.
        alterations.sort_by_key(|one| !one.breaks());
        alterations
    }

    /// A ConfigMap that has the content of the spec is no longer edited, whoever has written it.
    fn list_edits(&self) -> impl Iterator<Item = (&OwnedObject, &Edit)> {
        let edits =
            self.own.iter().flat_map(|(object, live)| live.iter().flat_map(|live| &live.edits).map(|edit| (*object, edit)));
        edits.filter(|(object, _)| self.find_settings(object).is_none_or(|changes| !changes.is_empty()))
    }

    fn find_settings(&self, object: &OwnedObject) -> Option<&Vec<crate::desired::settings::Difference>> {
        let is_of_kubeadm = matches!(self.owner, Owner::KubeProxy | Owner::CoreDns) && object.kind == "ConfigMap";
        if is_of_kubeadm { self.symptoms.settings.get(&object.name) } else { None }
    }

    /// The fields, and the keys of the spec.
    fn describe_edits(&self, object: &OwnedObject) -> (Vec<String>, Vec<String>) {
        let (mut fields, mut keys) = (vec![], vec![]);
        for (_, Edit { field, .. }) in self.list_edits().filter(|(own, _)| *own == object) {
            let settings = self.find_settings(object).into_iter().flatten();
            let settings = Vec::from_iter(settings.filter_map(|change| Some((change.key.strip_prefix("kube-proxy.")?, change))));
            if field == "data.config.conf" && !settings.is_empty() {
                fields.extend(settings.iter().map(|(name, change)| describe_setting(name, change)));
                keys.extend(settings.iter().map(|(name, _)| format!("kube_proxy.{name}")));
            } else {
                fields.push(field.trim_start_matches("spec.template.spec.").to_owned());
                keys.extend(self.find_key(field));
            }
        }
        keys.sort();
        keys.dedup();
        (fields, keys)
    }

    fn find_key(&self, field: &str) -> Option<String> {
        let key = match self.owner {
            Owner::KubeProxy if field == "data.config.conf" => "[kube_proxy]",
            Owner::CoreDns if field == "data.Corefile" => "[dns.forward]",
            Owner::CoreDns if field == "spec.replicas" && !self.is_off() => "dns.replicas",
            Owner::CoreDns if has_part(field, &["resources"]) => "[dns.resources]",
            Owner::PodNetwork if self.cluster.network.cni == Cni::Cilium => "cilium.values",
            Owner::Addon(name) if !name.contains('.') => return self.name_addon(),
            Owner::Addon(_) if has_part(field, &["args"]) => "[features.args]",
            Owner::Addon(_) if has_part(field, &["resources"]) => "[features.resources]",
            Owner::Addon(_) if has_part(field, &["image"]) => "[features.images]",
            _ => return None,
        };
        Some(key.into())
    }

    /// A built-in add-on has the name of its key.
    fn name_addon(&self) -> Option<String> {
        let Owner::Addon(name) = self.owner else { return None };
        Some(if name.contains('.') { name.clone() } else { format!("the [[addons]] entry {name}") })
    }

    /// Whether no pod is meant to do the work of kube-proxy, the pod network or CoreDNS. People scale add-ons down on purpose.
    fn is_off(&self) -> bool {
        !matches!(self.owner, Owner::Addon(_))
            && self.own.first().is_some_and(|(_, live)| live.is_none_or(|live| live.wanted == 0))
    }

    fn is_replaced(&self) -> bool {
        match self.owner {
            Owner::KubeProxy => self.symptoms.has_other_proxy,
            Owner::PodNetwork => {
                self.symptoms.networks.iter().any(|name| self.own.iter().all(|(object, _)| object.name != *name))
            }
            Owner::CoreDns => !self.lacks_dns(),
            Owner::Addon(_) => false,
        }
    }

    /// More pods are missing than silent Nodes explain.
    fn lacks_pods(&self) -> bool {
        let excused = self.objects.silent_nodes.len() as u64;
        self.own.iter().filter_map(|(_, live)| *live).any(|live| live.ready.saturating_add(excused) < live.wanted)
    }

    fn lacks_dns(&self) -> bool {
        *self.owner == Owner::CoreDns && self.symptoms.dns.as_ref().is_none_or(|dns| !dns.answered)
    }

    fn find_symptom(&self, object: &OwnedObject, edit: &Edit) -> Option<String> {
        let has = |names: &[&str]| has_part(&edit.field, names);
        let dns_error = self.symptoms.dns.as_ref().map(|dns| dns.error.as_str());
        let symptom = if self.is_off() && has(&["replicas", "nodeSelector", "affinity"]) {
            "it has no pods"
        } else if self.symptoms.denied.contains(self.owner) && has(&["rules", "subjects"]) {
            "its pods may not read what they watch"
        } else if self.lacks_dns() && object.kind == "Service" && has(&["selector"]) {
            "the cluster's DNS does not answer"
        } else if self.lacks_dns() && has(&["data"]) && matches!(dns_error, Some("NXDOMAIN" | "REFUSED" | "the name is empty")) {
            "the cluster's DNS does not know its Services"
        } else {
            // An edit of a workload changes only its own pods.
            let workloads =
                self.own.iter().filter(|(other, _)| other.is_workload() && (*other == object || !object.is_workload()));
            return workloads.into_iter().find_map(|(workload, _)| self.find_failure(workload, edit)).map(Into::into);
        };
        Some(symptom.into())
    }

    fn find_failure(&self, workload: &OwnedObject, edit: &Edit) -> Option<&'static str> {
        let now = self.symptoms.now;
        let pods = || self.symptoms.list_pods(workload).filter(|pod| !self.objects.silent_nodes.contains(&pod.node));
        let proves_edit = |pod: &Pod| {
            pod.ready_since.zip(edit.time).is_some_and(|(ready, edited)| ready > edited && now.duration_since(ready) >= PROOF)
        };
        if pods().any(proves_edit) {
            return None;
        }
        let is_rolling_out = edit.time.is_some_and(|time| now.duration_since(time) < ROLLOUT);
        let failures = pods().filter(|pod| pod.ready_since.is_none());
        let mut failures =
            failures.filter_map(|pod| FAILURES.iter().find(|failure| failure.states.iter().any(|state| pod.has(state))));
        let failure = failures.find(|failure| {
            has_part(&edit.field, failure.fields)
                && !(failure.is_passing && is_rolling_out)
                && (self.has_network || !failure.needs_network)
        });
        failure.map(|failure| failure.symptom)
    }
}

fn has_part(field: &str, names: &[&str]) -> bool {
    field.split('.').any(|part| names.contains(&part))
}
