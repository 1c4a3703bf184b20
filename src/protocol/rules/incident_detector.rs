//! What only several observations in a row show, and no supervisor writes down.

use std::time::{Duration, Instant};

use galera::log_markers::LogMarkerKind;

use crate::types::observation::{Observation, StartMode};
use crate::types::process::{ProcessId, ServerProcess};

/// The kernel counts a kill at once. A large server takes seconds to be gone.
const OOM_CORRELATION_WINDOW: Duration = Duration::from_secs(30);

/// Something for the journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DetectedEvent {
    /// A full copy has ended, after so many seconds.
    SstCompleted(u64),
    /// `mariadbd` was killed when the kernel killed for memory.
    OomKilled,
}

/// What it keeps from one observation to the next.
#[derive(Debug, Default)]
pub struct EventDetector {
    sst_started: Option<(ProcessId, Instant)>,
    kernel_oom_kills: Option<u64>,
    crash_count: u64,
    kernel_oom_at: Option<Instant>,
    server_killed_at: Option<Instant>,
}

impl EventDetector {
    /// Takes one more, and the kernel's count of kills for memory.
    pub fn on_observation(
        &mut self,
        observation: &Observation,
        oom_kills: Option<u64>,
        now: Instant,
    ) -> Vec<DetectedEvent> {
        [self.detect_sst_completion(observation, now), self.detect_oom_kill(observation, oom_kills, now)]
            .into_iter()
            .flatten()
            .collect()
    }

    fn detect_sst_completion(&mut self, observation: &Observation, now: Instant) -> Option<DetectedEvent> {
        let server = observation.process.as_ref().map(ServerProcess::id);
        // While its script waits for the donor, an IST may look like a copy.
        let is_ist = observation.log_findings.iter().any(|line| line.kind == LogMarkerKind::SstBypassedForIst);
        self.sst_started.take_if(|(process_id, _)| is_ist || Some(*process_id) != server);
        if observation.wsrep.as_ref().is_some_and(|w| w.local_state.has_complete_state()) {
            return self
                .sst_started
                .take()
                .map(|(_, started_at)| DetectedEvent::SstCompleted(now.duration_since(started_at).as_secs()));
        }
        // A supervisor that took the server over has not seen the copy begin.
        let sst_progress = observation
            .supervisor
            .status()?
            .child
            .as_ref()
            .filter(|child| child.start_mode != StartMode::Adopted)?
            .sst_progress?;
        self.sst_started =
            self.sst_started.or(server.zip(now.checked_sub(Duration::from_secs(sst_progress.elapsed_secs))));
        None
    }

    /// The count alone says nothing of this member: containers share it. The kernel's log is for root only.
    fn detect_oom_kill(
        &mut self,
        observation: &Observation,
        kills: Option<u64>,
        now: Instant,
    ) -> Option<DetectedEvent> {
        if self.kernel_oom_kills.is_some() && kills > self.kernel_oom_kills {
            self.kernel_oom_at = Some(now);
        }
        if observation.crashes.total > self.crash_count && observation.crashes.last_was_sigkill {
            self.server_killed_at = Some(now);
        }
        (self.kernel_oom_kills, self.crash_count) = (kills, observation.crashes.total);
        let first = self.kernel_oom_at?.min(self.server_killed_at?);
        (now.duration_since(first) <= OOM_CORRELATION_WINDOW).then(|| {
            (self.kernel_oom_at, self.server_killed_at) = (None, None);
            DetectedEvent::OomKilled
        })
    }
}
