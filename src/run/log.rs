//! Keeps the events of a run, and stores them if it had anything to do. They are those of the terminal, so they hold no secret.

use std::sync::{Arc, Mutex, PoisonError};

use crate::apply::{Event, Failure, Sink};
use crate::run::Env;
use crate::store::{ClusterStore, Lock, RunRecord};

const EVENTS: usize = 500;
const ERRORS: usize = 20;

#[derive(Default)]
pub(super) struct RunLog(Arc<Mutex<RunRecord>>);

fn describe(event: &Event) -> Option<String> {
    let text = match event {
        Event::ActionStarted(action) => format!("started {}", action.id),
        Event::ActionDone { action, aws_id, .. } => format!("finished {} {}", action.id, aws_id.as_deref().unwrap_or_default()),
        Event::ActionFailed { action, failure } => format!("{} failed: {failure}", action.id),
        Event::Again { action, error, .. } => format!("retrying {action}: {error}"),
        Event::Note(text) => text.clone(),
        Event::Planned(_) | Event::Phase(_) | Event::Waiting { .. } | Event::ActionUntouched(_) | Event::Node { .. } => {
            return None;
        }
    };
    Some(format!("{:.2000}", crate::suggestion::unmarked(&text)))
}

impl RunLog {
    /// Passes the events on.
    pub fn listen(&self, env: &Env, next: &Sink) -> Sink {
        let (run, clock, next) = (Arc::clone(&self.0), Arc::clone(&env.clock), Arc::clone(next));
        Arc::new(move |event| {
            if let Event::Planned(actions) = &event {
                let plan = &mut run.lock().unwrap_or_else(PoisonError::into_inner).plan;
                plan.extend(actions.iter().take(EVENTS - plan.len()).map(ToString::to_string));
            }
            if let Some(text) = describe(&event) {
                let mut run = run.lock().unwrap_or_else(PoisonError::into_inner);
                if run.events.len() == EVENTS {
                    run.events.pop_front();
                }
                run.events.push_back(format!("{} {text}", clock.now().strftime("%FT%TZ")));
                match &event {
                    // A run that cannot write its state writes nothing else either.
                    Event::ActionFailed { failure: Failure::Record(_), .. } => run.plan.clear(),
                    Event::ActionFailed { .. } if run.errors.len() < ERRORS => run.errors.push(text),
                    _ => {}
                }
            }
            next(event);
        })
    }

    /// The run's own failure matters more than that of its record. A deleted cluster gets none.
    pub async fn store(self, env: &Env, store: &ClusterStore, lock: &Lock) {
        let run = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        if (run.errors.is_empty() && run.plan.is_empty()) || !store.load().await.is_ok_and(|held| held.is_some()) {
            return;
        }
        let run = RunRecord {
            kubewright: env!("CARGO_PKG_VERSION").into(),
            command: env.command.clone(),
            ended: env.clock.now(),
            ..run
        };
        if let Err(error) = store.set_run_record(&run, lock).await {
            tracing::debug!("the record of this run is not stored: {error}");
        }
    }
}
