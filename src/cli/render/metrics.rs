//! `-o prometheus`. What is unknown has no sample, so that no alert takes it for broken, and no graph for fine.
//!
//! The node exporter refuses a series that two of its files have, so the commands share none.

use std::collections::BTreeMap;

use jiff::Timestamp;
use prometheus::{GaugeVec, Opts, Registry, Result, TextEncoder};

use crate::operation::repair::{RepairReport, Verdict};
use crate::operation::show::outdated::Freshness;
use crate::operation::{NodeRow, Status, Validation};

pub trait Measured {
    const COMMAND: &str;

    fn cluster(&self) -> &str;

    /// Whether the command could read all that it measures.
    fn is_complete(&self) -> bool;

    fn add_gauges(&self, gauges: &Gauges) -> Result<()>;
}

pub struct Gauges {
    registry: Registry,
    cluster: String,
}

impl Gauges {
    fn add<'a, const N: usize>(
        &self,
        (name, help): (&str, &str),
        labels: [&str; N],
        samples: impl IntoIterator<Item = ([&'a str; N], f64)>,
    ) -> Result<()> {
        let gauge = GaugeVec::new(Opts::new(name, help).namespace("kubewright").const_label("cluster", &self.cluster), &labels)?;
        for (values, sample) in samples {
            gauge.get_metric_with_label_values(&values)?.set(sample);
        }
        self.registry.register(Box::new(gauge))
    }

    fn add_one(&self, name: &str, help: &str, sample: Option<f64>) -> Result<()> {
        self.add((name, help), [], sample.map(|sample| ([], sample)))
    }
}

fn seconds(time: Timestamp) -> f64 {
    time.as_second() as f64
}

pub fn encode<T: Measured>(result: &T, now: Timestamp) -> Result<String> {
    let gauges = Gauges { registry: Registry::new(), cluster: result.cluster().to_owned() };
    gauges.add(("run_timestamp_seconds", "When the command ran."), ["command"], [([T::COMMAND], seconds(now))])?;
    let is_complete = [([T::COMMAND], result.is_complete().into())];
    gauges.add(("run_complete", "Whether the command could read all that it measures."), ["command"], is_complete)?;
    result.add_gauges(&gauges)?;
    TextEncoder::new().encode_to_string(&gauges.registry.gather())
}

impl Measured for Status {
    const COMMAND: &str = "status";

    fn cluster(&self) -> &str {
        &self.cluster
    }

    fn is_complete(&self) -> bool {
        self.pending.is_some() && self.snapshot.is_ok() && self.authorities.is_ok() && self.certificates.is_ok()
    }

    fn add_gauges(&self, gauges: &Gauges) -> Result<()> {
        // Without the account, the state would count terminated machines too.
        let groups = || self.machines.iter().filter(|_| self.pending.is_some());
        let desired = groups().map(|group| ([group.group.as_str()], group.want.into()));
        gauges.add(("machines_desired", "Machines that the group should have."), ["group"], desired)?;
        let serving =
            groups().map(|group| ([group.group.as_str()], group.phases.get(group.last()).map_or(0.0, |count| *count as f64)));
        gauges.add(("machines_in_service", "Machines that run and have joined."), ["group"], serving)?;
        let pending = self.pending.as_ref();
        gauges.add_one("pending_changes", "Changes that an update would make.", pending.map(|pending| pending.changes as f64))?;
        gauges.add_one(
            "machines_outdated",
            "Machines that need a rolling update.",
            pending.map(|pending| pending.behind as f64),
        )?;

        let operations = Vec::from_iter(self.unfinished.iter().map(|one| serde_json::json!(one.operation)));
        let unfinished = operations.iter().filter_map(|name| Some(([name.as_str()?], 1.0)));
        gauges.add(("operation_unfinished", "An operation that has begun."), ["operation"], unfinished)?;
        gauges.add_one("repairs_given_up", "Machines that repair has given up on.", Some(self.repairs_given_up.len() as f64))?;
        let is_up = self.runner.as_ref().and_then(|runner| runner.is_up());
        gauges.add_one("runner_up", "Whether the runner reports, and its last repair has worked.", is_up.map(f64::from))?;

        let patches = self.patches.iter().filter_map(|lookup| match lookup.result {
            Freshness::Current => Some(([lookup.component.as_str()], 0.0)),
            Freshness::Outdated { .. } => Some(([lookup.component.as_str()], 1.0)),
            Freshness::Unknown { .. } => None,
        });
        gauges.add(("patch_available", "Whether the publisher has a newer patch than the spec."), ["component"], patches)?;
        let midnight = |day: jiff::civil::Date| jiff::tz::Offset::UTC.to_timestamp(day.into()).ok().map(seconds);
        gauges.add_one(
            "end_of_life_timestamp_seconds",
            "When the minor of Kubernetes gets its last fix.",
            self.supported_until.and_then(midnight),
        )?;
        gauges.add_one(
            "pins_timestamp_seconds",
            "When this release's pins were refreshed.",
            midnight(crate::cluster::pins::REFRESHED),
        )?;

        let snapshot = self.snapshot.as_ref().ok();
        let taken = snapshot.map(|newest| newest.as_ref().map_or(0.0, |newest| seconds(newest.taken)));
        gauges.add_one("etcd_snapshot_timestamp_seconds", "When the newest snapshot in the store was taken, or 0.", taken)?;
        let is_overdue = snapshot.map(|_| self.snapshot_overdue.into());
        gauges.add_one("etcd_snapshot_overdue", "Whether two scheduled snapshots in a row are missing.", is_overdue)?;

        let cas = self.authorities.iter().flat_map(BTreeMap::iter).map(|(name, until)| ([name.as_str()], seconds(*until)));
        gauges.add(("ca_expiry_timestamp_seconds", "When the CA expires."), ["ca"], cas)?;
        let certificates = self.certificates.iter().flatten().map(|first| ([first.slot.as_str()], seconds(first.until)));
        gauges.add(
            ("certificate_expiry_timestamp_seconds", "When the machine's first certificate expires."),
            ["machine"],
            certificates,
        )
    }
}

impl Measured for Validation {
    const COMMAND: &str = "validate";

    fn cluster(&self) -> &str {
        &self.cluster
    }

    fn is_complete(&self) -> bool {
        !self.is_unknown
    }

    fn add_gauges(&self, gauges: &Gauges) -> Result<()> {
        gauges.add_one(
            "validation_problems",
            "Checks that have failed.",
            self.is_complete().then_some(self.problems.len() as f64),
        )?;
        gauges.add_one("api_up", "Whether an API server is ready, which needs etcd's quorum.", self.is_api_up.map(f64::from))?;
        let leaders = self.vitals.leaders.iter().map(|leader| ([leader.component], leader.is_active().into()));
        gauges.add(("leader_up", "Whether the component has a leader that renews its Lease."), ["component"], leaders)?;
        let is_dns_up = self.vitals.dns.as_ref().map(|dns| dns.answered.into());
        gauges.add_one("cluster_dns_up", "Whether the cluster's DNS answers a control-plane node.", is_dns_up)?;
        let ready = self.nodes.iter().filter(|row| row.ready);
        let pressure = ready.map(|row| ([row.slot.as_str()], (!row.pressure.is_empty()).into()));
        gauges.add(("node_pressure", "Whether the Node lacks disk space, memory or process ids."), ["machine"], pressure)?;
        let known = self.nodes.iter().filter(|row| row.ready || row.message != NodeRow::UNKNOWN);
        let nodes = known.map(|row| ([row.slot.as_str(), row.role.as_str()], row.ready.into()));
        gauges.add(("node_ready", "Whether the machine's Node is Ready."), ["machine", "role"], nodes)?;
        let members = self
            .vitals
            .etcd
            .iter()
            .flatten()
            .map(|member| ([member.name.as_str()], (member.healthy || member.is_only_full()).into()));
        gauges.add(("etcd_member_healthy", "Whether the etcd member is healthy."), ["member"], members)?;
        let space = self.vitals.etcd_space;
        gauges.add_one("etcd_size_bytes", "The size of the largest member's database.", space.map(|space| space.size as f64))?;
        gauges.add_one(
            "etcd_quota_bytes",
            "The size at which etcd stops taking writes.",
            self.etcd_quota.map(|quota| quota as f64),
        )?;
        gauges.add_one("etcd_full", "Whether etcd has the alarm NOSPACE.", space.map(|space| space.is_full.into()))
    }
}

impl Measured for RepairReport {
    const COMMAND: &str = "repair";

    fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Another run's lock is no failure to read.
    fn is_complete(&self) -> bool {
        self.control_plane.is_none() && self.warning.is_none()
    }

    fn add_gauges(&self, gauges: &Gauges) -> Result<()> {
        if self.locked_by.is_some() {
            return Ok(());
        }
        gauges.add_one(
            "repair_actions",
            "Machines that the run has rebooted, started or replaced.",
            Some(self.done.len() as f64),
        )?;
        let blocked = self.left.iter().filter(|finding| matches!(finding.verdict, Verdict::Leave { .. })).count();
        gauges.add_one(
            "repairs_blocked",
            "Dead machines that the run could not repair, or has left to a person.",
            Some(blocked as f64),
        )
    }
}
