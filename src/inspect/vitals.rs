//! What a control plane sees beside nodes and pods: etcd's members, add-ons, certificate requests, clocks, DNS.
//! Whatever is not understood is unknown, never wrong.

use jiff::Timestamp;
use serde::Serialize;

use super::etcdctl::{self, Member};
use super::objects::{self, Listing, Reading, SigningRequest, Workload};
use super::{EtcdStatus, Space};

use crate::clean::line as clean;

/// `None`: it could not be asked.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Vitals {
    pub etcd: Option<Vec<Member>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd_space: Option<Space>,
    pub addons: Option<Vec<AddOn>>,
    /// Requests for certificates that nobody has decided on.
    pub pending: Vec<Request>,
    pub leases: Vec<Lease>,
    #[serde(skip)]
    pub leaders: Vec<Leader>,
    pub dns: Option<Dns>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AddOn {
    /// `DaemonSet` or `Deployment`.
    pub kind: String,
    pub namespace: String,
    pub name: String,
    pub wanted: u64,
    pub ready: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Request {
    pub name: String,
    pub user: String,
}

/// Kubelets renew theirs every ten seconds, dated by their own clocks.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Lease {
    pub node: String,
    /// Seconds by which the last renewal is behind the asked machine's clock; negative: in its future.
    pub age: f64,
}

/// The Lease of the scheduler or the controller manager.
#[derive(Clone, Debug, PartialEq)]
pub struct Leader {
    pub component: &'static str,
    /// Seconds since its last renewal.
    pub age: f64,
}

impl Leader {
    const COMPONENTS: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];

    /// The limit leaves time for the restart of the only API server, and for the election after it.
    pub fn is_active(&self) -> bool {
        self.age < 120.0
    }
}

/// How `kubernetes.default.svc.cluster.local` was answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Dns {
    pub server: String,
    pub answered: bool,
    /// Why not.
    pub error: String,
}

/// The part of [`Vitals`] that the API has.
pub struct VitalLists {
    /// Each with its last renewal.
    leases: Listing<(String, Timestamp)>,
    leaders: Vec<(&'static str, Listing<Timestamp>)>,
    daemon_sets: Listing<AddOn>,
    deployments: Listing<AddOn>,
    pending: Listing<Request>,
}

impl VitalLists {
    /// `text` is an answer to [`super::Query::Vitals`].
    pub fn beside(text: &str) -> Self {
        // Without an election, nobody renews the Lease.
        let is_elected = |component: &&str| !text.lines().any(|line| line.strip_prefix("unelected ") == Some(component));
        let leaders = Leader::COMPONENTS.into_iter().filter(is_elected).map(|component| {
            let path = format!("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/{component}");
            (component, Listing::one(path, |lease: objects::Lease| lease.spec.renew_time))
        });
        Self {
            leases: Listing::all(objects::Lease::PATH_OF_NODES, |lease: objects::Lease| {
                Some((clean(&lease.metadata.name), lease.spec.renew_time?))
            }),
            leaders: leaders.collect(),
            daemon_sets: Listing::all(Workload::PATH_OF_DAEMON_SETS, |set: Workload| {
                Some(AddOn::new("DaemonSet", &set, set.status.desired_number_scheduled, set.status.number_ready))
            }),
            deployments: Listing::all(Workload::PATH_OF_DEPLOYMENTS, |one: Workload| {
                Some(AddOn::new("Deployment", &one, one.spec.replicas.unwrap_or_default(), one.status.ready_replicas))
            }),
            pending: Listing::all("/apis/certificates.k8s.io/v1/certificatesigningrequests", |one: SigningRequest| {
                one.status
                    .conditions
                    .is_empty()
                    .then(|| Request { name: clean(&one.metadata.name), user: clean(&one.spec.username) })
            }),
        }
    }

    pub fn readings(&mut self) -> Vec<&mut dyn Reading> {
        let mut all: Vec<&mut dyn Reading> =
            vec![&mut self.leases, &mut self.daemon_sets, &mut self.deployments, &mut self.pending];
        all.extend(self.leaders.iter_mut().map(|(_, lease)| lease as &mut dyn Reading));
        all
    }
}

impl AddOn {
    fn new(kind: &str, Workload { metadata, .. }: &Workload, wanted: u32, ready: u32) -> Self {
        let (namespace, name) = (clean(&metadata.namespace), clean(&metadata.name));
        Self { kind: kind.into(), namespace, name, wanted: wanted.into(), ready: ready.into() }
    }
}

impl Vitals {
    /// Reads an answer to [`super::Query::Vitals`], which has etcd and DNS.
    pub fn parse(text: &str) -> Self {
        let status = EtcdStatus::parse(&[(String::new(), text.to_owned())], &Default::default());
        Self {
            etcd: etcdctl::members(text),
            etcd_space: status.answers.then(|| status.space()),
            dns: text.lines().find_map(|line| line.strip_prefix("dns ")).and_then(dns),
            ..Self::default()
        }
    }

    pub fn add_objects(&mut self, VitalLists { leases, leaders, daemon_sets, deployments, pending }: VitalLists) {
        let measure_age = |now: Timestamp, renewed: Timestamp| now.duration_since(renewed).as_secs_f64();
        self.leases =
            leases.items.into_iter().map(|(node, renewed)| Lease { node, age: measure_age(leases.time, renewed) }).collect();
        for (component, lease) in leaders {
            self.leaders.extend(lease.items.iter().map(|renewed| Leader { component, age: measure_age(lease.time, *renewed) }));
        }
        self.addons = Some([daemon_sets.items, deployments.items].concat());
        self.pending = pending.items;
    }
}

/// `ADDRESS BYTE...`: the first bytes of a DNS message in decimal.
fn dns(line: &str) -> Option<Dns> {
    let mut words = line.split_whitespace();
    let server = words.next()?.to_owned();
    let bytes: Vec<u8> = words.map_while(|word| word.parse().ok()).collect();
    let error = match bytes.as_slice() {
        [] => "no answer".to_owned(),
        [75, 87, _, flags, _, _, high, low, ..] => match (flags & 15, (high, low)) {
            (0, (0, 0)) => "the name is empty".to_owned(),
            (0, _) => String::new(),
            (2, _) => "SERVFAIL".to_owned(),
            (3, _) => "NXDOMAIN".to_owned(),
            (5, _) => "REFUSED".to_owned(),
            (code, _) => format!("code {code}"),
        },
        _ => "not a valid DNS response".to_owned(),
    };
    Some(Dns { server: clean(&server), answered: error.is_empty(), error })
}

#[cfg(test)]
mod tests {
    use super::*;

    const WELL: &str = "\
        members {\"members\":[{\"ID\":18026286808084205168,\"name\":\"i-1\",\"peerURLs\":[\"https://10.0.0.4:2380\"],\"clientURLs\":[\"https://10.0.0.4:2379\"]},\
        {\"ID\":7,\"peerURLs\":[\"https://10.0.0.5:2380\"],\"isLearner\":true},{\"ID\":8,\"name\":\"i-3\",\"clientURLs\":[\"https://10.0.0.6:2379\"]}]}\n\
        health [{\"endpoint\":\"https://10.0.0.4:2379\",\"health\":true,\"took\":\"3ms\"},{\"endpoint\":\"https://10.0.0.6:2379\",\"health\":false,\"took\":\"5s\",\"error\":\"context \\u001b[1mdeadline exceeded\"}]\n\
        dns 10.96.0.10 75 87 133 0 0 1 0 1 0 0 0 0\n";

    #[test]
    fn every_part_of_an_answer_is_read() {
        let vitals = Vitals::parse(WELL);
        let etcd = vitals.etcd.unwrap();
        assert_eq!((etcd[0].id.as_str(), etcd[0].address.as_str(), etcd[0].healthy), ("fa2a3c58372b4e70", "10.0.0.4", true));
        assert!(etcd[1].learner && !etcd[1].healthy && etcd[1].error == "it has never started" && etcd[1].address == "10.0.0.5");
        assert!(!etcd[2].healthy && etcd[2].error == "context deadline exceeded", "{etcd:?}");
        assert_eq!(vitals.dns.unwrap(), Dns { server: "10.96.0.10".into(), answered: true, error: String::new() });
    }

    #[test]
    fn the_objects_of_the_api_are_read() {
        let mut lists = VitalLists::beside("unelected kube-scheduler\n");
        let pages = [
            r#"[{"metadata":{"name":"i-1"},"spec":{"renewTime":"2026-11-21T15:36:20.5Z"}},{"metadata":{"name":"i-2"},"spec":{"renewTime":"2026-11-21T15:46:28.5Z"}}]"#,
            r#"[{"metadata":{"name":"kube-proxy"},"status":{"desiredNumberScheduled":2,"numberReady":2}}]"#,
            r#"[{"metadata":{"name":"coredns"},"spec":{"replicas":2}}]"#,
            r#"[{"metadata":{"name":"csr-a"},"status":{"conditions":[{"type":"Approved"}]}},{"metadata":{"name":"csr-b"},"spec":{"username":"system:node:i-2"}}]"#,
        ];
        let bodies = pages.map(|items| format!(r#"{{"metadata":{{}},"items":{items}}}"#));
        let leader = r#"{"spec":{"renewTime":"2026-11-21T15:36:27.5Z"}}"#.to_owned();
        assert_eq!(lists.readings().len(), 5);
        for (reading, body) in lists.readings().into_iter().zip(bodies.into_iter().chain([leader])) {
            reading.begin("2026-11-21T15:36:28.5Z".parse().unwrap());
            reading.take_page(&body).unwrap();
        }
        let mut vitals = Vitals::default();
        vitals.add_objects(lists);
        let addons = vitals.addons.unwrap();
        assert_eq!((addons[0].name.as_str(), addons[0].wanted, addons[0].ready), ("kube-proxy", 2, 2));
        assert_eq!((addons[1].wanted, addons[1].ready), (2, 0));
        assert_eq!(vitals.pending, [Request { name: "csr-b".into(), user: "system:node:i-2".into() }]);
        assert_eq!([vitals.leases[0].age, vitals.leases[1].age], [8.0, -600.0]);
        assert_eq!(vitals.leaders, [Leader { component: "kube-controller-manager", age: 1.0 }]);
    }

    #[test]
    fn what_is_not_understood_is_unknown() {
        for text in ["", "nonsense", "members {}\nhealth []\ndns\n"] {
            assert_eq!(Vitals::parse(text), Vitals::default(), "{text}");
        }
    }

    #[test]
    fn dns_says_how_it_failed() {
        for (bytes, error) in [
            ("", "no answer"),
            ("75 87 133 3 0 1 0 0 0 1", "NXDOMAIN"),
            ("75 87 133 2 0 1 0 0", "SERVFAIL"),
            ("75 87 133 0 0 1 0 0", "the name is empty"),
            ("1 2 3", "not a valid DNS response"),
        ] {
            assert_eq!(Vitals::parse(&format!("dns 10.96.0.10 {bytes}\n")).dns.unwrap().error, error);
        }
    }
}
