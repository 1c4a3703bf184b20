//! Reads the [`Past`] of this member from its journal, and adds what only the agent sees. On a thread: the disk may
//! hang.

use std::path::Path;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde_json::json;

use super::datadir::DataDir;
use super::journal::Journal;
use super::{clock, ram};
use crate::cluster::observation::Observation;
use crate::cluster::past::{Met, OOM_KILLED, Past, SST_MEASURED, Sst, Witness};
use crate::config::MemberConfig;

/// The shortest pause between two readings.
const EVERY: Duration = Duration::from_secs(5);
/// A pause is so many times as long as the reading before it.
const RESTS: u32 = 200;
/// The longest pause.
const AT_LEAST_EVERY: Duration = Duration::from_secs(30);

/// What was last found.
#[derive(Debug, Default)]
pub struct PastWatch {
    found: Past,
    witness: Witness,
    unwritten: Vec<Met>,
    next: Option<Instant>,
    reading: Option<JoinHandle<(Past, Duration)>>,
}

impl PastWatch {
    /// What is known, at once.
    pub fn ask(&mut self, config: &MemberConfig, seen: &Observation) -> Past {
        let now = Instant::now();
        self.unwritten.extend(self.witness.sees(seen, ram::oom_kills(), now));
        if let Some(Ok((found, took))) = self.reading.take_if(|it| it.is_finished()).map(JoinHandle::join) {
            (self.found, self.next) = (found, Some(now + (took * RESTS).clamp(EVERY, AT_LEAST_EVERY)));
        }
        if self.reading.is_none() && (self.next <= Some(now) || !self.unwritten.is_empty()) {
            let (journal, data_dir) = (Journal::in_dir(&config.paths.state_dir), config.mariadb.data_dir.clone());
            let unwritten = std::mem::take(&mut self.unwritten);
            let reads = move || {
                unwritten.into_iter().for_each(|met| record(&journal, &data_dir, met));
                let begun = Instant::now();
                (Past::of(&journal.lately(), clock::now()), begun.elapsed())
            };
            self.reading = std::thread::Builder::new().name("past".into()).spawn(reads).ok();
        }
        self.found.clone()
    }
}

fn record(journal: &Journal, data_dir: &Path, met: Met) {
    match met {
        Met::OutOfMemory => journal.record(OOM_KILLED, json!({})),
        Met::Sst(seconds) => {
            if let Ok(bytes) = DataDir::at(data_dir).bytes_to_copy() {
                journal.record(SST_MEASURED, json!(Sst { at: clock::now(), bytes, seconds }));
            }
        }
    }
}
