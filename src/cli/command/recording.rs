//! `--timeline`: listens to a run, and leaves its picture however the run ends.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::Timestamp;

use crate::apply::Sink;
use crate::cli::output_file::OutputFile;
use crate::cli::session::{Refusal, Session};
use crate::clock::{Clock, in_words};
use crate::diagnostic::Diagnostic;
use crate::report::picture;
use crate::report::timeline::Timeline;

pub struct Recording {
    clock: Arc<dyn Clock>,
    begun: Timestamp,
    timeline: Arc<Mutex<Timeline>>,
    file: Option<OutputFile>,
}

impl Recording {
    /// Refuses a path that could not be written at the end.
    pub fn begin(clock: Arc<dyn Clock>, path: Option<&Path>) -> Result<Self, Refusal> {
        let refuse = |path, error: std::io::Error| unwritable(path, error.to_string()).row("left", "nothing was changed");
        let file = path.map(|path| OutputFile::reserve(path, 0o644).map_err(|error| refuse(path, error))).transpose()?;
        Ok(Self { begun: clock.now(), clock, timeline: Arc::default(), file })
    }

    /// Passes the events on.
    pub fn sink(&self, next: Sink) -> Sink {
        let (clock, begun, timeline) = (Arc::clone(&self.clock), self.begun, Arc::clone(&self.timeline));
        Arc::new(move |event| {
            {
                let mut timeline = timeline.lock().unwrap_or_else(PoisonError::into_inner);
                timeline.take(&event, clock.now().duration_since(begun).as_secs_f64());
            }
            next(event);
        })
    }

    /// Draws the picture. That it cannot be written is said, and spoils nothing: the work is done.
    pub fn end(self, session: &Session<'_>, cluster: &str) -> Timeline {
        let mut timeline = std::mem::take(&mut *self.timeline.lock().unwrap_or_else(PoisonError::into_inner));
        timeline.close(self.clock.now().duration_since(self.begun).as_secs_f64());
        if let Some(file) = self.file {
            let path = file.path().to_owned();
            let title = format!("{cluster}: {}", in_words(timeline.seconds));
            match file.write(&picture::svg(&timeline, &title)) {
                Ok(()) => session.say(&format!("Timeline: {}", path.display())),
                Err(error) => session.complain(&unwritable(&path, error.to_string()).into()),
            }
        }
        timeline
    }
}

fn unwritable(path: &Path, why: String) -> Diagnostic {
    Diagnostic::new(format!("the timeline {} cannot be written", path.display())).row("why", why)
}
