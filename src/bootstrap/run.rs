//! Runs the steps of one task: facts and journal first, then what is not done yet, each step to its end or to an explained failure.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use super::facts::{self, Facts, advice, clock, judge, missing, suits};
use super::failure::Failure;
use super::line::{Line, PROBE, ROOT, UNPACK};
use super::ssh::{Call, Output, SshError, Stdin};
use super::{Events, NodeEvent};
use crate::clean;
use crate::clock::{Clock, Ids};
use crate::cluster::UpgradeBy;
use crate::diagnostic::Diagnostic;
use crate::inspect::cause;
use crate::pki::Pki;
use crate::recipe::Machine;
use crate::recipe::bundle::{Bundle, needed_images};
use crate::recipe::certificates::identity;
use crate::recipe::kubeadm::Place;
use crate::recipe::runtime::upstream::UPLOAD_STEP;
use crate::recipe::steps::{self, Step, Work};
use crate::secret::Secret;
use crate::task::NodeTask;

/// Time that a script of a few lines may take, a slow machine included.
pub(super) const SHORT: Duration = Duration::from_secs(60);
/// How often an upload that was cut off is begun again.
const UPLOADS: u32 = 3;
const LINES_SHOWN: usize = 12;

/// One task on one machine.
pub(super) struct Run<'a> {
    pub clock: &'a dyn Clock,
    pub ids: &'a dyn Ids,
    /// Owner of the node's fence.
    pub run: &'a str,
    pub pki: &'a Pki,
    pub place: Place<'a>,
    /// `None` where the machine itself is not spoken to (drain: it may be dead).
    pub line: Option<&'a Line>,
    /// A ready control plane; the machine itself for the first one.
    pub control: Option<(&'a Machine, &'a Line)>,
    pub bundle: Option<&'a Bundle>,
    /// Private addresses of the control planes that serve, and of this machine: whose members of etcd may be there.
    pub members: Vec<&'a str>,
    pub events: &'a Events,
    /// Whether the next script takes the fence; after that it has to be ours.
    pub take: bool,
}

impl<'a> Run<'a> {
    pub async fn task(&mut self, task: NodeTask, steps: Vec<Step>) -> Result<(), Failure> {
        let mut facts = match self.line {
            Some(line) => self.gather(line).await?,
            None => Facts::default(),
        };
        let (has, wanted) = (facts.runtime.as_str(), self.place.group.settings.runtime.as_str());
        if task.assumes_runtime() && has != wanted {
            let cause = format!("its container runtime is {has}, and its group has {wanted}: run a rolling update first");
            return Err(Failure::at("facts", cause));
        }
        if task == NodeTask::ChangeRuntime || (task == NodeTask::Prepare && has != wanted) {
            // Those went into the former runtime.
            facts.have.retain(|line| !line.contains("  images/"));
        }
        let spoilt = |facts: &Facts| match task {
            NodeTask::Prepare => spoilt(facts, &steps, self.place, self.bundle).map_err(Failure::plain),
            _ if task.looks_itself() => Ok(steps.iter().map(|step| step.name.as_str()).collect()),
            _ => Ok(BTreeSet::new()),
        };
        let mut again = spoilt(&facts)?;
        let is_done = |facts: &Facts, again: &BTreeSet<&str>, step: &Step| {
            step.is_in(&facts.journal) && !again.contains(step.name.as_str())
        };
        // These may make certificates.
        if matches!(task, NodeTask::Renew | NodeTask::Identify | NodeTask::RotateCa)
            || (task.configures() && self.place.group.role.serves_api())
        {
            refused(&Vec::from_iter(clock(&facts)))?;
        }
        // What can change under a machine that was prepared before is looked at again until it has joined.
        let judged = facts.kubernetes.is_empty() || !steps.iter().all(|step| is_done(&facts, &again, step));
        if task == NodeTask::Prepare && judged && self.place.group.role.has_kubelet() {
            facts = self.settle(facts).await?;
            self.same_machine(&facts)?;
            self.all_programs(&facts)?;
            self.all_images(&facts)?;
            self.advise(&facts, true);
            again = spoilt(&facts)?;
        }
        if task == NodeTask::ChangeRuntime {
            self.same_machine(&facts)?;
            self.all_programs(&facts)?;
        }
        if task == NodeTask::Fetch {
            // One that is replaced never runs that version.
            if self.place.group.rolling_update.upgrade == UpgradeBy::InPlace {
                refused(&suits(&facts, self.place.cluster, self.place.group))?;
                self.all_programs(&facts)?;
                self.advise(&facts, false);
            }
            if !steps.iter().all(|step| is_done(&facts, &again, step)) {
                self.same_machine(&facts)?;
                self.all_images(&facts)?;
            }
        }
        for step in steps.iter().filter(|step| !is_done(&facts, &again, step)) {
            self.whole(step, &facts).await?;
        }
        let total = steps.len();
        let mut index = 0;
        while let Some(step) = steps.get(index) {
            if is_done(&facts, &again, step) {
                (self.events)(NodeEvent::StepDone { step: step.name.clone(), skipped: true });
                index += 1;
                continue;
            }
            (self.events)(NodeEvent::StepStarted { step: step.name.clone(), index, total });
            if let Work::Upload { wanted, .. } = &step.work {
                self.upload(step, wanted, &facts).await.map_err(|failure| failure.within(&step.name))?;
            }
            let open = steps.iter().skip(index).take_while(|step| !is_done(&facts, &again, step)).enumerate();
            let short: Vec<(&Step, &str)> =
                open.map_while(|(at, step)| Some((step, self.short_body(step, &facts, at == 0)?))).collect();
            let last = match short.last() {
                Some((last, _)) => {
                    self.short(&short, (index, total)).await?;
                    &last.name
                }
                None => {
                    self.step(step).await.map_err(|failure| failure.within(&step.name))?;
                    &step.name
                }
            };
            (self.events)(NodeEvent::StepDone { step: last.into(), skipped: false });
            index += short.len().max(1);
        }
        Ok(())
    }

    /// Facts, journal and what the node has of a bundle, in one round trip; changes nothing.
    async fn gather(&self, line: &Line) -> Result<Facts, Failure> {
        let script = self.environment()? + &facts::script(self.place.cluster, self.place.group, None).map_err(Failure::plain)?;
        line.host_key(&self.waiting()).await?;
        let output = line.script(PROBE, &script, SHORT, &self.waiting()).await?;
        // The script reads the machine's clock last.
        let now = self.clock.now().as_duration().as_secs_f64();
        if output.status != Some(0) {
            return Err(self.explain("facts", None, &output, Vec::new()));
        }
        Ok(Facts::parse(&String::from_utf8_lossy(&output.stdout), now))
    }

    /// Refuses a machine with problems, all of them named; while cloud-init works, some of them may still go away.
    async fn settle(&self, mut facts: Facts) -> Result<Facts, Failure> {
        let identity = steps::identity(self.place.cluster, self.pki).map_err(Failure::plain)?;
        let deadline = self.after(Duration::from_secs(600));
        let problems = loop {
            let problems = judge(&facts, self.place.cluster, self.place.group, &identity);
            let settling = ["running", "not started", "not run"].contains(&facts.cloud_init.as_str());
            match self.line {
                Some(line) if settling && !problems.is_empty() && self.clock.now() < deadline => {
                    (self.events)(NodeEvent::Waiting("cloud-init".into()));
                    self.clock.wait(Duration::from_secs(2)).await;
                    facts = self.gather(line).await?;
                }
                _ => break problems,
            }
        };
        if problems.is_empty() {
            if !facts.package_lock.is_empty() {
                (self.events)(NodeEvent::Warning(format!("{} holds the package lock; waiting where needed", facts.package_lock)));
            }
            return Ok(facts);
        }
        refused(&problems).map(|()| facts)
    }

    /// Refuses programs that cannot run on this machine, before anything of them is sent.
    fn same_machine(&self, facts: &Facts) -> Result<(), Failure> {
        let Some(bundle) = self.bundle else { return Ok(()) };
        match bundle.foreign(&facts.arch).map_err(|error| Failure::at("facts", format!("the bundle: {error}")))? {
            None => Ok(()),
            Some((program, other)) => {
                let cause = format!(
                    "the bundle's {program} is for {other}, the machine is {}: use a bundle for it, or another machine type",
                    facts.arch
                );
                Err(Failure::at("facts", cause))
            }
        }
    }

    /// Refuses a machine without the programs that kubeadm wants, before anything is sent; a bundle may bring them.
    fn all_programs(&self, facts: &Facts) -> Result<(), Failure> {
        let Some(bundle) = self.bundle else { return Ok(()) };
        let brings = |program: &str| bundle.sum(&format!("bin/{program}")).is_some();
        refused(&missing(facts, self.place.cluster, self.place.group, brings))
    }

    fn advise(&self, facts: &Facts, is_new: bool) {
        if let Some(text) = advice(facts, self.place.cluster, self.place.group, is_new) {
            (self.events)(NodeEvent::Warning(text));
        }
    }

    /// Refuses a bundle that lacks an image, before anything of it is sent; an AMI may bring what it lacks.
    fn all_images(&self, facts: &Facts) -> Result<(), Failure> {
        let Some(bundle) = self.bundle.filter(|_| facts.images_listed) else { return Ok(()) };
        let (version, role) = (self.place.cluster.kubernetes, self.place.group.role);
        match bundle.lacking(&bundle.wanted(role), &needed_images(version, role), &facts.images) {
            None => Ok(()),
            Some(image) => {
                let image = match image.strip_suffix(':') {
                    Some(name) => format!("{name} of any version"),
                    None => image,
                };
                let cause =
                    format!("the image {image} is neither in the bundle nor on the machine: add its archive to the bundle");
                Err(Failure::at("facts", cause))
            }
        }
    }

    async fn step(&mut self, step: &Step) -> Result<(), Failure> {
        match &step.work {
            Work::Now(body) | Work::Upload { body, .. } => self.short(&[(step, body)], (0, 1)).await,
            Work::Unit(body) => {
                let line = self.own_line()?;
                let none = Secret::new(self.part("no-files", json!({}))?);
                self.unit(line, step, &none, body, true).await
            }
            Work::Init(body) => self.init(step, body).await,
            Work::Join(body) => self.join(step, body).await,
            Work::Elsewhere(body) => {
                self.on_control_plane(step, body).await?;
                // A machine that is gone has no journal to write.
                if self.line.is_some() { self.mark(step).await } else { Ok(()) }
            }
            Work::Registered { ready, version } => {
                self.registered(step, *ready, *version).await?;
                self.mark(step).await
            }
            Work::Identity => {
                let script = identity(self.place, self.pki, self.clock.now()).map_err(Failure::plain)?;
                self.short(&[(step, script.expose())], (0, 1)).await
            }
            Work::LabelIpv6 => self.label_ipv6(step).await,
            Work::Login(key) => Ok(self.own_line()?.prove(key).await?),
            Work::Reboot(body) => self.reboot(step, body).await,
            Work::Reset(body) => self.reset(step, body).await,
            Work::Drain(body) => {
                let (_, line) = self.control_line()?;
                let none = Secret::new(self.part("no-files", json!({}))?);
                self.unit(line, step, &none, body, false).await
            }
        }
    }

    /// Records a step that was done from elsewhere.
    pub(super) async fn mark(&mut self, step: &Step) -> Result<(), Failure> {
        self.short(&[(step, "main() { :; }\n")], (0, 1)).await
    }

    /// A script on a ready control plane; gives its stdout. The fence of that machine is not touched: it only asks the API.
    pub(super) async fn on_control_plane(&self, step: &Step, body: &str) -> Result<Vec<u8>, Failure> {
        let (_, line) = self.control_line()?;
        let script = self.prelude(step)? + body + "\nmain </dev/null\n";
        let output = line.script(ROOT, &script, step.limit.clamp(2 * SHORT, 3 * SHORT), &self.waiting()).await?;
        match output.status {
            Some(0) => Ok(output.stdout),
            _ => Err(self.explain(&step.name, step.command, &output, Vec::new())),
        }
    }

    /// Refuses damaged files that a step would send, before the first step begins.
    async fn whole(&self, step: &Step, facts: &Facts) -> Result<(), Failure> {
        let (Work::Upload { wanted, .. }, Some(bundle)) = (&step.work, self.bundle) else { return Ok(()) };
        let (bundle, wanted, have) = (bundle.clone(), wanted.clone(), had(facts, bundle, wanted));
        let checked = tokio::task::spawn_blocking(move || bundle.check(&wanted, &have)).await;
        checked.map_err(|error| error.to_string()).and_then(|fine| fine).map_err(|error| Failure::at(&step.name, error))
    }

    async fn upload(&self, step: &Step, wanted: &[String], facts: &Facts) -> Result<(), Failure> {
        let (Some(bundle), line) = (self.bundle, self.own_line()?) else {
            return Err(Failure::plain("the bundle is not loaded".into()));
        };
        let have = had(facts, bundle, wanted);
        for attempt in 1.. {
            let stream = bundle.stream(wanted, &have, facts.zstd);
            (self.events)(NodeEvent::Waiting("upload of the bundle".into()));
            let call = Call { command: UNPACK, stdin: Stdin::Stream(stream), limit: step.limit, heard: None };
            match line.call(call, &self.waiting()).await {
                Ok(output) if output.status == Some(0) => return Ok(()),
                Ok(output) => return Err(self.explain(&step.name, None, &output, Vec::new())),
                Err(SshError::Lost { .. }) if attempt < UPLOADS => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    async fn init(&mut self, step: &Step, body: &str) -> Result<(), Failure> {
        let line = self.own_line()?;
        let fresh = self.ids.fresh();
        let (id, rest) = fresh.split_at_checked(6).unwrap_or_default();
        let token = Secret::new(format!("{id}.{}", rest.get(..16).unwrap_or_default()));
        let files = steps::init_files(self.place, &token).map_err(Failure::plain)?;
        self.unit(line, step, &files, body, true).await?;
        // Nobody joins by this token: each join has its own.
        let script = self.prelude(step)? + &self.part("token", json!({"id": id}))? + "\nmain </dev/null\n";
        if let Ok(output) = line.script(ROOT, &script, 2 * SHORT, &self.waiting()).await
            && output.status != Some(0)
        {
            (self.events)(NodeEvent::Warning(
                "the token of `kubeadm init` could not be revoked; it expires after 20 minutes".into(),
            ));
        }
        Ok(())
    }

    pub(super) async fn judge_output(&self, line: &Line, step: &Step, output: &Output) -> Result<(), Failure> {
        if output.status == Some(0) {
            return Ok(());
        }
        let log = self.logs(line, step).await;
        Err(self.explain(&step.name, step.command, output, log))
    }

    /// Telling lines of the node's logs; nothing if they cannot be had.
    pub(super) async fn logs(&self, line: &Line, step: &Step) -> Vec<String> {
        // These have nothing to do with the kubelet or the runtime, whose old messages would mislead.
        let is_apart = [
            "claim",
            "cloud-init",
            "hostname",
            "hosts",
            "ipv6",
            "time",
            "defaults",
            "kernel",
            "swap",
            "packages",
            "authorized-keys",
        ];
        let is_own = step.name.contains(':') || ["proxy", "sysctls", "cleanup", "extra-packages"].contains(&step.name.as_str());
        let Ok(script) = self.question("diagnose", json!({"logs": !is_own && !is_apart.contains(&step.name.as_str())})) else {
            return Vec::new();
        };
        match line.script(ROOT, &script, SHORT, &self.waiting()).await {
            Ok(output) => clean::last_lines(&output.stdout, 6, &self.secrets()),
            Err(_) => Vec::new(),
        }
    }

    /// What no output of a machine may show.
    pub(super) fn secrets(&self) -> Vec<Secret> {
        self.pki.secrets().into_iter().chain(crate::recipe::secrets::list_for_redaction(self.place.cluster)).collect()
    }

    pub(super) fn explain(&self, step: &str, command: Option<&'static str>, output: &Output, mut log: Vec<String>) -> Failure {
        let secrets = self.secrets();
        let mut stderr = clean::last_lines(&output.stderr, LINES_SHOWN, &secrets);
        let is_silent = stderr.is_empty();
        if is_silent {
            stderr = clean::last_lines(&output.stdout, LINES_SHOWN, &secrets);
        }

        let killed = output.status.filter(|status| (129..=192).contains(status));
        let killed = killed.map(|status| format!("it was killed by signal {}", status - 128));
        // A script that knows the cause has said it last; the logs would only bury it.
        let known =
            cause::stated(&output.stderr, &secrets).or_else(|| cause::stated(&output.stdout, &secrets).filter(|_| is_silent));
        if known.is_some() {
            stderr.pop();
            log.clear();
        }
        // Before any guess: what an earlier part of it said is no reason.
        let cause = killed.or(known).or_else(|| cause::of(&stderr, &log)).unwrap_or_else(|| match output.status {
            Some(status) => format!("it exited with {status} and printed nothing"),
            None => "it was killed".into(),
        });
        Failure { step: step.into(), command, exit: output.status, stderr, log, cause, retryable: false, here: false }
    }

    pub(super) fn waiting(&self) -> impl Fn(String) + Send + Sync + use<> {
        let events = self.events.clone();
        move |text| events(NodeEvent::Waiting(text))
    }

    pub(super) fn own_line(&self) -> Result<&'a Line, Failure> {
        self.line.ok_or_else(|| Failure::plain("this task does not connect to the machine".into()))
    }

    /// Who answers for the API: a ready control plane, or the machine itself while it is the first.
    pub(super) fn control_line(&self) -> Result<(&'a Machine, &'a Line), Failure> {
        match self.control {
            Some(control) => Ok(control),
            None => Ok((self.place.machine, self.own_line()?)),
        }
    }

    pub(super) fn after(&self, duration: Duration) -> Timestamp {
        let duration =
            SignedDuration::try_from(duration.saturating_mul(self.place.cluster.timeout_factor)).unwrap_or(SignedDuration::MAX);
        self.clock.now().checked_add(duration).unwrap_or(Timestamp::MAX)
    }

    pub(super) fn part(&self, name: &str, values: serde_json::Value) -> Result<String, Failure> {
        crate::recipe::steps::body(name, values).map_err(Failure::plain)
    }

    fn environment(&self) -> Result<String, Failure> {
        steps::environment(self.place.cluster).map_err(Failure::plain)
    }

    /// A script that changes nothing, and so needs no prelude.
    pub(super) fn question(&self, name: &str, values: serde_json::Value) -> Result<String, Failure> {
        Ok(self.environment()? + &self.part(name, values)?)
    }

    /// What every step begins with.
    pub(super) fn prelude(&self, step: &Step) -> Result<String, Failure> {
        self.prelude_with(step, self.take)
    }

    /// A unit never takes the fence: the script that launches it did.
    pub(super) fn prelude_for_unit(&self, step: &Step) -> Result<String, Failure> {
        self.prelude_with(step, false)
    }

    fn prelude_with(&self, step: &Step, take: bool) -> Result<String, Failure> {
        let take = if take { "yes" } else { "no" };
        self.part("prelude", json!({"step": step.name, "hash": step.hash, "run": self.run, "take": take, "factor": self.place.cluster.timeout_factor}))
    }
}

fn refused(problems: &[Diagnostic]) -> Result<(), Failure> {
    let list: Vec<String> = problems.iter().map(|problem| format!("{}: {}", problem.what, problem.advice())).collect();
    if list.is_empty() { Ok(()) } else { Err(Failure::at("facts", list.join("; "))) }
}

/// Steps that the journal calls done, but whose work somebody undid since: the runtime, containerd's configuration, images.
fn spoilt(facts: &Facts, steps: &[Step], place: Place<'_>, bundle: Option<&Bundle>) -> Result<BTreeSet<&'static str>, String> {
    let (runtime, mut again) = (place.group.settings.runtime, BTreeSet::new());
    let sums = crate::recipe::runtime::containerd::containerd_sums(
        place.cluster,
        &place.cluster.containerd(place.group),
        place.group.settings.gpu,
    )?;
    if facts.runtime != runtime {
        again.extend([UPLOAD_STEP, "container-runtime", "packages", "images", "cri", "kubelet"]);
    } else if runtime.is_containerd() && !facts.containerd_config.is_empty() && !sums.contains(&facts.containerd_config) {
        again.extend(["container-runtime", "cri"]);
    }
    let uploads = steps.iter().filter_map(|step| if let Work::Upload { wanted, .. } = &step.work { Some(wanted) } else { None });
    if let Some(bundle) = bundle
        && uploads.into_iter().any(|wanted| !lost_images(facts, bundle, wanted).is_empty())
    {
        again.extend(["packages", "images"]);
    }
    Ok(again)
}

/// Lines of `wanted` that need not be sent.
pub(super) fn had(facts: &Facts, bundle: &Bundle, wanted: &[String]) -> BTreeSet<String> {
    let lost = lost_images(facts, bundle, wanted);
    let mut have = bundle.present(wanted, &facts.images);
    have.extend(facts.have.iter().filter(|line| !lost.contains(*line)).cloned());
    have
}

/// Lines of archives whose images were imported once and are gone.
fn lost_images(facts: &Facts, bundle: &Bundle, wanted: &[String]) -> BTreeSet<String> {
    match facts.images_listed && facts.journal.contains_key("images") {
        true => bundle.lost(wanted, &facts.images),
        false => BTreeSet::new(),
    }
}
