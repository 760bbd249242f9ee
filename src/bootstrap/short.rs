//! Short steps: those that follow each other go in one call, because a session, `sudo` and a shell cost more than most of them.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::json;

use super::NodeEvent;
use super::facts::Facts;
use super::failure::Failure;
use super::line::ROOT;
use super::run::{Run, had};
use super::ssh::{Heard, Output};
use crate::recipe::steps::{Step, Work};

/// Begins the line that a script writes to its stderr before each step.
const MARK: &str = "kubewright: step ";

impl Run<'_> {
    /// Carries out steps with these bodies, in this order, and tells when the next one begins; `place` is the first one's number, and how many the
    /// task has. Done again, all of them, if the connection was lost: each is idempotent.
    pub(super) async fn short(&mut self, steps: &[(&Step, &str)], place: (usize, usize)) -> Result<(), Failure> {
        let (Some((first, _)), line) = (steps.first(), self.own_line()?) else { return Ok(()) };
        let mut script = self.prelude(first)? + "own\nlock\nTAKE=no\n";
        for (step, body) in steps {
            script += &self.part("turn", json!({"mark": MARK, "step": step.name, "hash": step.hash}))?;
            script += body;
            script += "turn\n";
        }
        let at = Arc::new(AtomicUsize::new(0));
        let limit = steps.iter().map(|(step, _)| step.limit).sum();
        let heard = self.follow(steps, place, Arc::clone(&at));
        let output = line.told_script(ROOT, &script, limit, &self.waiting(), Some(heard)).await?;
        let step = steps.get(at.load(Ordering::Relaxed)).map_or(*first, |(step, _)| *step);
        let output = Output { stderr: since_mark(&output.stderr).to_vec(), ..output };
        self.judge_output(line, step, &output).await.map_err(|failure| failure.within(&step.name))?;
        self.take = false;
        Ok(())
    }

    /// The body of a step that is done within one call and needs nothing of us while it runs. Some need a unit of their own only where there is
    /// something to wait for. For `first` was sent what it needs.
    pub(super) fn short_body<'s>(&self, step: &'s Step, facts: &Facts, first: bool) -> Option<&'s str> {
        let imports = || {
            let Some(bundle) = self.bundle else { return true };
            let wanted = bundle.wanted(self.place.group.role);
            let have = had(facts, bundle, &wanted);
            wanted.iter().any(|line| line.contains("  images/") && !have.contains(line))
        };
        let runtimes = [facts.runtime, self.place.group.settings.runtime];
        let has_containerd = runtimes == [crate::cluster::Runtime::Containerd; 2] && !facts.runtime_version.is_empty();
        match (&step.work, step.name.as_str()) {
            (Work::Now(body), _) => Some(body),
            (Work::Upload { body, .. }, _) if first => Some(body),
            (Work::Unit(body), "cloud-init") if ["absent", "done"].contains(&facts.cloud_init.as_str()) => Some(body),
            (Work::Unit(body), "container-runtime") if has_containerd => Some(body),
            (Work::Unit(body), "images") if !imports() => Some(body),
            _ => None,
        }
    }

    /// Tells of each step that begins, but for the first, once.
    fn follow(&self, steps: &[(&Step, &str)], (index, total): (usize, usize), at: Arc<AtomicUsize>) -> Heard {
        let names: Vec<String> = steps.iter().map(|(step, _)| step.name.clone()).collect();
        let (events, rest) = (self.events.clone(), Mutex::new(Vec::new()));
        Arc::new(move |bytes| {
            let mut rest = rest.lock().unwrap_or_else(PoisonError::into_inner);
            rest.extend_from_slice(bytes);
            while let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = rest.drain(..=end).collect();
                let now = at.load(Ordering::Relaxed);
                let (Some(before), Some(next)) = (names.get(now), names.get(now + 1)) else { continue };
                if line.strip_prefix(MARK.as_bytes()).is_some_and(|name| name.trim_ascii() == next.as_bytes()) {
                    at.store(now + 1, Ordering::Relaxed);
                    events(NodeEvent::StepDone { step: before.clone(), skipped: false });
                    events(NodeEvent::StepStarted { step: next.clone(), index: index + now + 1, total });
                }
            }
        })
    }
}

/// What the last step that began has said.
fn since_mark(stderr: &[u8]) -> &[u8] {
    let mark = MARK.as_bytes();
    let last = stderr.windows(mark.len()).rposition(|text| text == mark);
    let rest = last.and_then(|at| stderr.get(at..)).unwrap_or(stderr);
    match rest.iter().position(|byte| *byte == b'\n') {
        Some(end) if last.is_some() => rest.get(end + 1..).unwrap_or_default(),
        _ => rest,
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::{MARK, since_mark};

    #[test]
    fn a_step_that_fails_is_the_last_one_and_what_others_said_or_set_is_not_its_own() {
        let functions = include_str!("../../templates/lib/prelude.sh.j2").split_once("turn() {").unwrap().1;
        let functions = functions.split_once("finish()").unwrap().0;
        let folder = tempfile::tempdir().unwrap();
        let steps = [
            ("one", "main() { changed=yes; cd /; echo first >&2; }"),
            ("two", "main() { echo \"second $changed $(pwd)\" >&2; false; echo not here >&2; }"),
            ("three", "main() { echo third >&2; }"),
        ];
        let steps = steps.map(|(name, body)| format!("MARK='{MARK}' STEP={name}\n{body}\nturn\n")).concat();
        let script =
            format!("set -eu\nDIR=.\nchanged=no\nown() {{ :; }}\nfinish() {{ echo \"$STEP\"; }}\nturn() {{{functions}\n{steps}");
        let output = Command::new("sh").args(["-c", &script]).current_dir(folder.path()).output().unwrap();
        assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(1), &b"one\n"[..]));
        let said = format!("second no {}\n", folder.path().canonicalize().unwrap().display());
        assert_eq!(String::from_utf8_lossy(since_mark(&output.stderr)), said);
        for plain in ["", "no mark", "line\nline\n"] {
            assert_eq!(since_mark(plain.as_bytes()), plain.as_bytes());
        }
        assert_eq!(since_mark(format!("{MARK}one").as_bytes()), format!("{MARK}one").as_bytes(), "its name is not whole yet");
    }
}
