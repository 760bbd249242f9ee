//! The two steps of a host that no unit outlives: its reboot and its reset.

use std::time::Duration;

use super::NodeEvent;
use super::failure::Failure;
use super::line::ROOT;
use super::run::{Run, SHORT};
use super::ssh::SshError;
use crate::clean;
use crate::recipe::steps::Step;

const BETWEEN_LOOKS: Duration = Duration::from_secs(2);
/// Things that a warning names.
const NAMED: usize = 12;

impl Run<'_> {
    pub(super) async fn reboot(&self, step: &Step, body: &str) -> Result<(), Failure> {
        let (line, deadline) = (self.own_line()?, self.after(step.limit));
        let script = self.prelude(step)? + body + "\nmain </dev/null\n";
        loop {
            // A machine that goes down or comes up fails in many ways, a refused login among them.
            let what = match line.script(ROOT, &script, SHORT, &self.waiting()).await {
                Ok(output) if output.status == Some(0) && output.stdout.is_empty() => return Ok(()),
                Ok(output) => clean::last_lines(&output.stdout, 1, &[]).pop().unwrap_or_else(|| "its reboot".into()),
                Err(error @ (SshError::HostKey { .. } | SshError::NotAllowed { .. })) => return Err(error.into()),
                Err(error) => error.to_string(),
            };
            if self.clock.now() > deadline {
                return Err(Failure::at(
                    &step.name,
                    format!("it is not back after {} minutes: {what}", step.limit.as_secs() / 60),
                ));
            }
            (self.events)(NodeEvent::Waiting(what));
            line.close().await;
            self.clock.wait(BETWEEN_LOOKS).await;
        }
    }

    pub(super) async fn reset(&self, step: &Step, body: &str) -> Result<(), Failure> {
        let (line, script) = (self.own_line()?, self.prelude(step)? + body + "\nmain </dev/null\n");
        let output = line.script(ROOT, &script, step.limit, &self.waiting()).await?;
        self.judge_output(line, step, &output).await?;
        let said = String::from_utf8_lossy(&output.stdout);
        let mut left: Vec<String> = said.lines().take(NAMED).map(clean::line).collect();
        left.extend(said.lines().nth(NAMED).map(|_| format!("{} more", said.lines().skip(NAMED).count())));
        if !left.is_empty() {
            (self.events)(NodeEvent::Warning(format!("new since it was prepared, and left alone: {}", left.join(", "))));
        }
        Ok(())
    }
}
