//! Ends idle sessions at a moment when no client can notice.
//!
//! A sample of the sessions is milliseconds old when a kill arrives, and does not show a client that has just tested its
//! connection or sent `BEGIN`. The kernel's counters of the session's thread show both, and take microseconds to read.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::Result;
use host::processes::ThreadActivity;
use host::sql::{self, to_readable_error};

use super::ServerGate;

/// A pool sends the next step of a transaction's start or end within this time.
const QUIET_TIME: Duration = Duration::from_millis(10);

pub(super) struct SessionThread {
    os_thread_id: u64,
    /// `None` if it cannot be read. The session then counts as quiet.
    activity: Option<ThreadActivity>,
    unchanged_since: Instant,
}

impl ServerGate {
    /// Kills those of the `idle` sessions whose threads have not run for [`QUIET_TIME`]. That time began at an earlier call,
    /// so the sample that lists them as idle is still true.
    pub(crate) fn kill_quiet_sessions(&mut self, idle: &[u64]) -> Result<()> {
        let earlier = std::mem::take(&mut self.idle_threads);
        let mut thread_ids: BTreeMap<u64, u64> = earlier.iter().map(|(id, it)| (*id, it.os_thread_id)).collect();
        if !idle.iter().all(|id| thread_ids.contains_key(id)) {
            let sessions = self.run(sql::query_sessions).map_err(to_readable_error)?;
            thread_ids = sessions.iter().map(|session| (session.id, session.os_thread_id)).collect();
        }
        for id in idle {
            let Some(&os_thread_id) = thread_ids.get(id) else { continue };
            let activity = ThreadActivity::read(self.process.pid, os_thread_id);
            let unchanged = earlier.get(id).filter(|thread| thread.activity == activity);
            let unchanged_since = unchanged.map_or_else(Instant::now, |thread| thread.unchanged_since);
            if unchanged_since.elapsed() >= QUIET_TIME {
                self.kill_sessions([*id])?;
            } else {
                self.idle_threads.insert(*id, SessionThread { os_thread_id, activity, unchanged_since });
            }
        }
        Ok(())
    }
}
