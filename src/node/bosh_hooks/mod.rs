//! BOSH's lifecycle hooks of job `mariadb`: they ask the rules of [`crate::cluster`], wait within their bounds,
//! and tell what for. BOSH itself bounds none of them.

pub mod drain;
pub mod drain_log;
pub mod leave_gate;
pub mod output;
pub mod post_start;
pub mod post_stop;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use host::{log, say};
use protocol::coordinator::JoinProgress;
use protocol::types::observation::Observation;

use self::output::HookProgressMessage;

/// Pause between two looks.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How far members have come on their way up, by the rule of [`JoinProgress`].
pub struct ClusterProgress {
    started_at: Instant,
    by_member: BTreeMap<String, JoinProgress>,
}

impl ClusterProgress {
    pub fn new() -> ClusterProgress {
        ClusterProgress { started_at: Instant::now(), by_member: BTreeMap::new() }
    }

    /// After another look at these.
    pub fn on_poll<'a>(&mut self, observations: impl IntoIterator<Item = &'a Observation>) {
        let now = self.started_at.elapsed();
        for observation in observations {
            let progress =
                self.by_member.entry(observation.member.name.clone()).or_insert_with(|| JoinProgress::new(now));
            *progress = progress.on_observation(observation, now);
        }
    }

    /// When one of them last came further, counted from the beginning.
    fn last_progress_at(&self) -> Duration {
        self.by_member.values().map(JoinProgress::last_progress_at).max().unwrap_or_default()
    }

    /// For how long none of them has.
    pub fn stalled_for(&self) -> Duration {
        self.started_at.elapsed().saturating_sub(self.last_progress_at())
    }
}

/// Tells what is waited for: each new sentence once, and the present one again now and then.
pub struct WaitLogger {
    last_message: String,
    logged_at: Instant,
}

/// How often an unchanged sentence is told again.
const LOG_REPEAT_INTERVAL: Duration = Duration::from_secs(30);

impl WaitLogger {
    pub fn new() -> WaitLogger {
        WaitLogger { last_message: String::new(), logged_at: Instant::now() }
    }

    pub fn log_throttled(&mut self, instance: &str, message: HookProgressMessage) {
        let message = message.to_string();
        if self.last_message != message || self.logged_at.elapsed() >= LOG_REPEAT_INTERVAL {
            say!("{} {instance} {message}", log::now_rfc3339());
            (self.last_message, self.logged_at) = (message, Instant::now());
        }
    }
}
