//! Which writes a state descends from, so that a copy can be told from the state that has changed the cluster since.
//!
//! A serial alone cannot tell: two copies count up independently. So each write names the last runs that wrote the state. They are part of the
//! write id, because released versions refuse a document with another field.

use std::fmt;

use super::cluster::Held;
use crate::clean::marked;
use crate::digest::sha256;

/// Runs that a state remembers.
const RUNS: usize = 16;
/// The longest value of a tag in EC2.
const LONGEST: usize = 256;

/// Names one write of a state. The cluster carries the stamp of the state that changed it last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamp {
    pub serial: u64,
    run: String,
    lineage: String,
    /// `user@host`
    pub by: String,
    /// The value of `--state`; empty if it is too long for a tag.
    pub location: String,
}

impl Stamp {
    pub fn parse(text: &str) -> Option<Self> {
        let mut fields = text.trim().splitn(5, ',').map(marked);
        let serial = fields.next()?.parse::<u32>().ok()?.into();
        Some(Self { serial, run: fields.next()?, lineage: fields.next()?, by: fields.next()?, location: fields.next()? })
    }
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { serial, run, lineage, by, location } = self;
        write!(f, "{serial},{run},{lineage},{by},{location}")
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Descent {
    /// The first serial and the id of each run, the oldest first. A state that a released version wrote has none.
    runs: Vec<(u64, String)>,
    /// The last of them is this one.
    has_written: bool,
    /// The serial of the cluster's stamp. Its run is not forgotten, however many runs without a change follow.
    pub stamped: Option<u64>,
}

impl Descent {
    pub fn parse(write_id: &str) -> Self {
        let entries = write_id.split(' ').filter_map(|entry| entry.split_once(':'));
        let runs = entries.filter_map(|(serial, run)| Some((serial.parse().ok()?, run.to_owned())));
        Self { runs: runs.collect(), ..Self::default() }
    }

    /// The write id for this serial.
    pub fn name_write(&mut self, serial: u64, fresh: String) -> String {
        if !std::mem::replace(&mut self.has_written, true) {
            self.runs.push((serial, shorten(&fresh)));
            while self.runs.len() > RUNS {
                let is_stamped = self.stamped.and_then(|serial| self.find_run(serial)) == self.runs.first().map(|(_, run)| run);
                self.runs.remove(usize::from(is_stamped));
            }
        }
        self.runs.iter().fold(fresh, |id, (first, run)| format!("{id} {first}:{run}"))
    }

    fn find_run(&self, serial: u64) -> Option<&String> {
        self.runs.iter().rfind(|(first, _)| *first <= serial).map(|(_, run)| run)
    }
}

fn shorten(id: &str) -> String {
    format!("{:.8}", sha256(id))
}

impl Held {
    pub fn stamp(&self, by: &str, location: &str) -> Stamp {
        let mut stamp = Stamp {
            serial: self.serial,
            run: self.descent.find_run(self.serial).cloned().unwrap_or_default(),
            lineage: shorten(&self.lineage),
            by: format!("{:.48}", by.replace(',', "_")),
            location: location.to_owned(),
        };
        if stamp.to_string().len() > LONGEST {
            stamp.location.clear();
        }
        stamp
    }

    /// Whether this state is the stamped one, or was made from it.
    pub fn descends_from(&self, stamp: &Stamp) -> bool {
        if stamp.serial > self.serial {
            return false;
        }
        match self.descent.find_run(stamp.serial) {
            Some(run) => *run == stamp.run,
            None if self.descent.runs.is_empty() => stamp.lineage == shorten(&self.lineage),
            // From before a recovery, or on a host that was off for long.
            None => true,
        }
    }

    /// Whether this state was rebuilt after that stamp was written.
    pub fn replaces(&self, stamp: &Stamp) -> bool {
        !stamp.run.is_empty() && self.descent.find_run(stamp.serial).is_none()
    }

    /// Makes a state that was rebuilt from the cluster the successor of the stamped one.
    pub fn succeed(&mut self, stamp: &Stamp) {
        self.serial = self.serial.max(stamp.serial);
    }
}
