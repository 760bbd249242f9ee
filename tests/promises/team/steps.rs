//! What the words of a story do.

use std::time::Duration;

use kubewright::change::{Change, Ref};
use kubewright::cloud::fake::Fault;
use kubewright::observed::Instance;

use super::{Checked, Stored, Team};
use crate::promises::gate::{At, Script};
use crate::promises::rig::Ended;
use crate::support::beside::{scaled, with_pod_roles, zoneless};
use crate::support::racks::rack;
use crate::support::world::{LARGE, NAME, PRIVATE, Ran, SMALL, with_etcd_volume};

const ETCD: &str =
    "[[instance_group]]\nname = 'etcd'\nrole = 'etcd'\ncount = 3\nmachine_type = 't3.medium'\nimage = 'debian-12'\n";

fn spec_of(cluster: &str) -> String {
    if let Some(cluster) = cluster.strip_suffix(" with volumes") {
        return with_etcd_volume(&spec_of(cluster));
    }
    if let Some((planes, workers)) = cluster.split_once('+') {
        let spec = LARGE.replace("plane\"\ncount = 3", &format!("plane\"\ncount = {planes}"));
        return spec.replace("node\"\ncount = 3", &format!("node\"\ncount = {workers}"));
    }
    match cluster {
        "private" => PRIVATE.into(),
        "small" => SMALL.into(),
        "large" => LARGE.into(),
        "scaled" => with_pod_roles(&scaled(1, 3), &["one"]),
        "hosts" => rack("", &[], &[1, 2, 3], &[4, 5]),
        "zoneless" => zoneless(SMALL),
        "external-etcd" => format!("{SMALL}\n{ETCD}"),
        other => panic!("no cluster is called {other}"),
    }
}

fn is_scarce(machine_type: &str) -> bool {
    machine_type.starts_with("t3.")
}

impl Team {
    pub async fn take_step(&mut self, step: &str) -> Checked {
        tokio::time::sleep(Duration::from_secs(600)).await;
        let (verb, rest) = step.split_once(' ').unwrap_or((step, ""));
        let (argument, command) = rest.split_once(' ').unwrap_or_default();
        match (verb, rest) {
            ("create", cluster) => {
                self.is_on_hosts = cluster == "hosts";
                let file = self.rig.world.spec(&spec_of(cluster));
                let ran = self.run(&format!("create cluster -f {file} --yes"), Script::default()).await?;
                ran.filter(|ran| ran.code != 0).map_or(Ok(()), |ran| Err(format!("no cluster\n{ran}")))?;
            }
            ("copy", _) => self.copy = Some((self.rig.world.dump().await, false)),
            ("colleague", command) => self.run_with_copy(command).await?,
            ("move", percent) => self.move_state_and_back(percent.parse().unwrap()).await?,
            ("no", "capacity") => self.lacks_capacity = true,
            ("terminate", role) => self.terminate_one(role),
            ("outage", _) => self.begin_outage(argument, command),
            ("timer", runs) => self.run_timer(runs.parse().unwrap()).await?,
            ("heal", how) => self.end_outages(how == "alone").await?,
            ("month", _) => self.pass_month().await,
            ("follow", "advice") => self.follow_advice().await?,
            ("lose", "state") => {
                self.rig.lose(&["state.json"]).await;
                self.run_checked(&format!("recover {NAME} --trust {} --yes", self.rig.list_instances()), Script::default())
                    .await?;
            }
            ("kill", _) => {
                let script = self.plan_kill(command, argument.parse().unwrap()).await;
                self.run_checked(command, script).await?;
            }
            ("deny", _) => {
                self.denied = Some(argument.to_owned());
                self.run_checked(command, Script::default()).await?;
                self.denied = None;
            }
            _ => self.run_checked(step, Script::default()).await?,
        }
        Ok(())
    }

    pub fn list_instances(&self) -> Vec<Instance> {
        self.rig
            .world
            .cloud
            .edit(|account| account.instances.values().map(|one| one.seen.clone()).filter(Instance::is_live).collect())
    }

    fn find_instance(&self, role: &str) -> Option<String> {
        self.list_instances().into_iter().find(|one| super::outages::has_role(one, role)).map(|one| one.id)
    }

    /// Nobody loses a quorum while another member lives: the machines in memory would answer all the same.
    fn terminate_one(&mut self, role: &str) {
        let (members, alive) = self.count_members();
        let is_modelled = role == "node" || members == 1 || alive.saturating_sub(1) * 2 > members;
        if let Some(id) = self.find_instance(role).filter(|_| is_modelled) {
            self.terminate(&id);
        }
    }

    pub fn terminate(&self, id: &str) {
        self.rig.world.cloud.plant(&Change::TerminateInstance { instance: Ref::Known(id.into()) }).unwrap();
        self.rig.world.nodes.inner.silence(id);
        self.outages.lock().unwrap().note_termination(id);
    }

    fn fill_in(&self, command: &str) -> String {
        let id = |role| self.find_instance(role).unwrap_or_else(|| "i-0".into());
        command.replace("WORKER", &id("node")).replace("PLANE", &id("control-plane"))
    }

    /// A rehearsal on a copy of the world tells which calls change something. The process dies after so many percent of them.
    async fn plan_kill(&self, command: &str, percent: usize) -> Script {
        let rehearsal = Team { lacks_capacity: self.lacks_capacity, ..Team::at(&self.rig.here().await).await };
        rehearsal.arm_account();
        let command = self.fill_in(command);
        let (_, gate) = rehearsal.rig.run(&Vec::from_iter(command.split(' ')), Script::default()).await;
        let changes: Vec<usize> = (1..).zip(gate.log()).filter(|(_, site)| site.changes()).map(|(call, _)| call).collect();
        Script { kill: changes.get(changes.len() * percent / 100).map(|call| (*call, At::Committed)), ..Script::default() }
    }

    /// Sets the refusals of AWS, and lets machines answer only while they run.
    fn arm_account(&self) {
        let (nodes, denied, lacks_capacity) = (self.rig.world.nodes.inner.clone(), self.denied.clone(), self.lacks_capacity);
        let instances = self.list_instances();
        // The call at which a process is killed is never refused.
        self.show_outages(&instances);
        let outages = self.outages.clone();
        self.rig.world.cloud.fail_with(move |call| {
            if denied.as_ref() == Some(&call.action) {
                return Some(Fault::refused("AccessDenied", "denied by the story"));
            }
            let needed = match call.change.as_ref()? {
                Change::RunInstance { request, .. } => Some(&request.machine_type),
                Change::SetPower { instance, running: true } => {
                    instances.iter().find(|one| instance.known() == Some(&one.id)).map(|one| &one.machine_type)
                }
                _ => None,
            };
            if lacks_capacity && needed.is_some_and(|needed| is_scarce(needed)) {
                return Some(Fault::refused("InsufficientInstanceCapacity", "There is no capacity."));
            }
            if let Some(fault) = outages.lock().unwrap().take_call(call.change.as_ref()?, &instances, &nodes) {
                return Some(fault);
            }
            match call.change.as_ref()? {
                Change::SetPower { instance, running: true } => nodes.hear(instance.known()?),
                Change::SetPower { instance, .. } | Change::TerminateInstance { instance } => nodes.silence(instance.known()?),
                _ => {}
            }
            None
        });
    }

    /// `None`: it was killed.
    pub async fn run(&self, command: &str, script: Script) -> Checked<Option<Ran>> {
        self.arm_account();
        let command = self.fill_in(command);
        match self.rig.run(&Vec::from_iter(command.split(' ').map(|word| word.trim_matches('\''))), script).await.0 {
            Ended::Code(ran) => Ok(Some(ran)),
            Ended::Killed => Ok(None),
            Ended::Hung => Err(format!("a command does not end\n{command}")),
            Ended::Panicked(why) => Err(format!("a command panics\n{command}: {why}")),
        }
    }

    /// The first move is killed. While the state is away, its old place must change nothing.
    async fn move_state_and_back(&mut self, percent: usize) -> Checked {
        let away = format!("state move {NAME} --to s3://elsewhere --yes");
        let back = format!("state move {NAME} --state s3://elsewhere --to s3://home --yes");
        let script = self.plan_kill(&away, percent).await;
        self.run(&away, script).await?;
        for (command, succeeds) in [(away, true), (format!("update {NAME} --yes"), false), (back, true)] {
            let ran = self.run(&command, Script::default()).await?.expect("nothing kills it");
            if (ran.code == 0) != succeeds {
                return Err(format!("a move does not leave the state in exactly one place\n{ran}"));
            }
        }
        self.copy.iter_mut().for_each(|(_, is_old)| *is_old = true);
        Ok(())
    }

    async fn swap_store(&self, other: &Stored) -> Stored {
        let own = self.rig.world.dump().await;
        self.rig.lose(&[""]).await;
        self.rig.world.restore(other).await;
        own
    }

    /// An old copy changes nothing. One that is still current may be used, and the team then goes on with that one.
    async fn run_with_copy(&mut self, command: &str) -> Checked {
        let Some((copy, is_old)) = self.copy.take() else { return Ok(()) };
        let (own, last) = (self.swap_store(&copy).await, self.last.take());
        // Some commands, such as `certs renew`, record nothing.
        let state = format!("{NAME}/state.json");
        let is_old = is_old && own.get(&state) != copy.get(&state);
        let changes = self.count_changes();
        self.run_checked(command, Script::default()).await?;
        let has_changed = self.count_changes() != changes;
        if is_old && has_changed {
            return Err(format!("an old copy of the state changes the cluster\n{}", self.show_last()));
        }
        if self.rig.world.dump().await == copy || is_old {
            self.swap_store(&own).await;
            (self.copy, self.last) = (Some((copy, is_old)), last);
        } else {
            self.copy = Some((own, has_changed));
        }
        Ok(())
    }

    pub async fn delete_without_state(&self, empty: &[String]) -> Checked {
        tokio::time::sleep(Duration::from_secs(600)).await;
        // No account lists hosts, so only their state can delete them.
        if !self.is_on_hosts {
            self.rig.lose(&[""]).await;
        }
        let ran = self.run(&format!("delete cluster {NAME} --yes"), Script::default()).await?.expect("nothing kills it");
        if self.is_on_hosts && ran.code != 0 {
            return Err(format!("the hosts are not released\n{ran}"));
        }
        // Baked images are the user's.
        let is_left = |line: &String| !empty.contains(line) && !line.starts_with("image") && !line.contains(" shutting-down ");
        let left = Vec::from_iter(self.rig.world.account().into_iter().filter(is_left));
        if left.is_empty() { Ok(()) } else { Err(format!("a delete without the state leaves something\n{left:#?}")) }
    }
}
