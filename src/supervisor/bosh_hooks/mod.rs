//! BOSH lifecycle hooks of the `mariadb` job. BOSH has no timeout for them, so each hook enforces its own and logs what
//! it is waiting for. The decisions come from [`protocol::rules`].
//!
//! - [`post_start`], [`post_deploy`]: wait until the member, and then the whole cluster, serves.
//! - [`leave_gate`]: the check, shared by `pre-stop` and drain, that the cluster can spare this member.
//! - [`drain`]: stops the member.
//! - [`post_stop`]: verifies that no process is left.
//! - [`unconfigured`]: replaces the stop hooks if the configuration cannot be loaded.
//! - [`leave_refusal`]: the refusal message of `pre-stop` and drain.

pub mod drain;
pub mod leave_gate;
pub mod leave_refusal;
mod local_backups;
pub mod post_deploy;
pub mod post_start;
pub mod post_stop;
pub mod unconfigured;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::{Duration, Instant};

use host::{log, print_line};
use protocol::coordinator::StartupProgressTracker;
use protocol::types::observation::Observation;

/// Delay between the polls of a BOSH hook that is waiting.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Tracks when any member last made progress in starting or joining, as defined by [`StartupProgressTracker`].
pub struct ClusterJoinProgressTracker {
    started_at: Instant,
    by_member: BTreeMap<String, StartupProgressTracker>,
}

impl Default for ClusterJoinProgressTracker {
    fn default() -> ClusterJoinProgressTracker {
        ClusterJoinProgressTracker::new()
    }
}

impl ClusterJoinProgressTracker {
    pub fn new() -> ClusterJoinProgressTracker {
        ClusterJoinProgressTracker { started_at: Instant::now(), by_member: BTreeMap::new() }
    }

    pub fn on_poll<'a>(&mut self, observations: impl IntoIterator<Item = &'a Observation>) {
        let now = self.started_at.elapsed();
        for observation in observations {
            let progress = self
                .by_member
                .entry(observation.member.name.clone())
                .or_insert_with(|| StartupProgressTracker::new(now));
            *progress = progress.on_observation(observation, now);
        }
    }

    /// Returns the time of the latest progress by any member, relative to the creation of this tracker.
    pub fn last_progress_at(&self) -> Duration {
        self.by_member.values().map(StartupProgressTracker::last_progress_at).max().unwrap_or_default()
    }

    /// Returns the time since any member last made progress.
    pub fn stalled_for(&self) -> Duration {
        self.started_at.elapsed().saturating_sub(self.last_progress_at())
    }
}

/// Prints what a hook is waiting for: each new message immediately, and an unchanged one at intervals.
pub struct ThrottledWaitLogger {
    last_message: String,
    logged_at: Instant,
}

const LOG_REPEAT_INTERVAL: Duration = Duration::from_secs(30);

impl Default for ThrottledWaitLogger {
    fn default() -> ThrottledWaitLogger {
        ThrottledWaitLogger::new()
    }
}

impl ThrottledWaitLogger {
    pub fn new() -> ThrottledWaitLogger {
        ThrottledWaitLogger { last_message: String::new(), logged_at: Instant::now() }
    }

    pub fn log_throttled(&mut self, instance: &str, message: impl Display) {
        let message = message.to_string();
        if self.last_message != message || self.logged_at.elapsed() >= LOG_REPEAT_INTERVAL {
            print_line!("{} {instance} {message}", log::now_rfc3339());
            (self.last_message, self.logged_at) = (message, Instant::now());
        }
    }
}
