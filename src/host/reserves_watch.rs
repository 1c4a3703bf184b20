//! Measures the [`Reserves`] of this member, from time to time.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::datadir::DataDir;
use super::sql::Looks;
use crate::cluster::reserves::{Meter, Reserves};
use crate::config::MariaDb;
use crate::galera::figures::Figures;

/// The pause between two questions to the server.
const EVERY: Duration = Duration::from_secs(5);
/// An observation that has taken so long asks no more: health and decisions wait for it.
const SLOW: Duration = Duration::from_secs(1);
/// What the server told so long ago says nothing of now.
const STALE: Duration = Duration::from_secs(60);
/// The pause between two walks through the data directory.
const WALK_EVERY: Duration = Duration::from_secs(300);

/// What was last found.
#[derive(Debug, Default)]
pub struct ReservesWatch {
    found: Reserves,
    figures: Arc<Figures>,
    meter: Meter,
    asked: Option<Instant>,
    answered: Option<Instant>,
    walked: Option<Instant>,
    /// On a thread: there may be very many files, and the disk may hang.
    walk: Option<JoinHandle<Option<u64>>>,
}

impl ReservesWatch {
    /// What is known. The server has just answered, in an observation that has taken `so_far`.
    pub fn ask(&mut self, looks: &Looks, server: &MariaDb, so_far: Duration) -> Reserves {
        if self.answered.take_if(|at| at.elapsed() >= STALE).is_some() {
            (self.found.syncs_commits, self.found.written, self.figures) = (None, None, Arc::default());
        }
        if so_far < SLOW
            && due(&mut self.asked, EVERY)
            && let Ok(figures) = looks.figures(&server.socket, &server.admin_user)
        {
            self.found.syncs_commits = figures.syncs_commits();
            self.found.gcache_bytes = figures.gcache_bytes();
            self.found.written = figures.write_set_bytes().and_then(|count| self.meter.read(Instant::now(), count));
            self.figures = Arc::new(figures);
            self.answered = Some(Instant::now());
        }
        if let Some(walk) = self.walk.take_if(|walk| walk.is_finished()) {
            self.found.data_bytes = walk.join().ok().flatten().or(self.found.data_bytes);
        }
        if self.walk.is_none() && due(&mut self.walked, WALK_EVERY) {
            let datadir = DataDir::at(&server.data_dir);
            self.walk =
                std::thread::Builder::new().name("size".into()).spawn(move || datadir.bytes_to_copy().ok()).ok();
        }
        self.found.clone()
    }

    /// All that the server told last.
    pub fn figures(&self) -> Arc<Figures> {
        Arc::clone(&self.figures)
    }
}

/// Whether it is time again; then the pause begins anew.
fn due(last: &mut Option<Instant>, pause: Duration) -> bool {
    let due = last.is_none_or(|at| at.elapsed() >= pause);
    if due {
        *last = Some(Instant::now());
    }
    due
}
