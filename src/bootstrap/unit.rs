//! Long commands: a transient systemd unit on the node, which outlives the connection and is followed over as many as it takes.

use serde_json::json;

use super::NodeEvent;
use super::failure::Failure;
use super::line::{Line, ROOT};
use super::run::{Run, SHORT};
use super::ssh::Output;
use crate::clean;
use crate::inspect::cause;
use crate::ownership;
use crate::recipe::steps::{Step, Work};
use crate::secret::Secret;

/// How often a unit that vanished (a reboot, a kill) is started again.
const RESTARTS: u32 = 2;

impl Run<'_> {
    /// Starts a unit, or finds it running, and follows it to its end over as many connections as it takes.
    pub(super) async fn unit(
        &mut self,
        line: &Line,
        step: &Step,
        before: &Secret,
        body: &str,
        fence: bool,
    ) -> Result<(), Failure> {
        let unit = format!("kubewright-{}-{}", step.name, step.hash);
        let fence = if fence { "yes" } else { "no" };
        let mut wait = self.patience(step);
        let program = self.prelude_for_unit(step)? + body + &self.part("unit", json!({"unit": unit, "fence": fence}))?;
        let awaits_member = matches!(step.work, Work::Join(_)) && self.place.group.role.serves_api();
        let mut poll = self.part("poll", json!({"unit": unit, "awaits_member": awaits_member}))?;
        for _ in 0..=RESTARTS {
            let values = json!({"unit": unit, "attempt": self.ids.fresh(), "fence": fence, "script": program});
            let launch = self.prelude(step)? + before.expose() + &self.part("launch", values)? + &poll;
            let mut output = line.script(ROOT, &launch, 6 * SHORT, &self.waiting()).await?;
            self.judge_output(line, step, &output).await?;
            self.take &= fence == "no";
            loop {
                let said = String::from_utf8_lossy(&output.stdout).into_owned();
                let (first, rest) = said.split_once('\n').unwrap_or((&said, ""));
                let mut answer = String::new();
                match first.split_once(' ').unwrap_or((first, "")) {
                    ("done", status) => {
                        self.report_warnings(rest);
                        let output = Output { status: status.parse().ok(), stdout: rest.into(), stderr: output.stderr };
                        return self.judge_output(line, step, &output).await;
                    }
                    ("running", "votes") => {
                        (self.events)(NodeEvent::MemberVotes);
                        poll = self.part("poll", json!({"unit": unit, "awaits_member": false}))?;
                    }
                    ("running", _) => self.tell_progress(rest),
                    ("asks", _) => {
                        let (number, question) = rest.split_once('\n').unwrap_or_default();
                        answer =
                            self.part("answer", json!({"unit": unit, "number": number, "answer": ownership::answer(question)}))?;
                    }
                    ("gone", _) => break,
                    _ => return Err(self.explain(&step.name, step.command, &output, Vec::new())),
                }
                if wait.is_over(rest, self.clock.now()) {
                    let minutes = wait.minutes(self.clock.now());
                    let log = self.logs(line, step).await;
                    let cause = cause::guess(&log).map(|cause| format!(": {cause}")).unwrap_or_default();
                    let cause = format!(
                        "not done after {minutes} minutes{cause}; it still runs on the node as unit {unit}; `timeout_factor` in the spec raises the timeout"
                    );
                    return Err(Failure { log, command: step.command, ..Failure::at(&step.name, cause) });
                }
                output = line.script(ROOT, &(answer + &poll), SHORT, &self.waiting()).await?;
            }
            (self.events)(NodeEvent::Warning(format!(
                "step {} vanished from the node (a reboot?); starting it again",
                step.name
            )));
        }
        Err(Failure::at(
            &step.name,
            format!("unit {unit} vanished from the node {} times: does the machine reboot?", RESTARTS + 1),
        ))
    }

    /// A script warns with a line of its output that begins with `kubewright warns: `.
    fn report_warnings(&self, said: &str) {
        for warning in said.lines().filter_map(|line| line.strip_prefix("kubewright warns: ")) {
            for line in clean::last_lines(warning.as_bytes(), 1, &self.secrets()) {
                (self.events)(NodeEvent::Warning(line));
            }
        }
    }

    fn tell_progress(&self, said: &str) {
        if let Some(line) = clean::last_lines(said.as_bytes(), 1, &self.secrets()).pop() {
            (self.events)(NodeEvent::Waiting(line));
        }
    }
}
