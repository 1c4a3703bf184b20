//! Computes the local member's [`JournalStats`], and journals the events that only the agent can detect (OOM kills,
//! completed SSTs). File access runs on a background thread because the disk may hang.

use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use host::clock;
use host::config::MemberConfig;
use host::state::journal::Journal;
use protocol::types::journal_stats::{JournalStats, OOM_KILLED_EVENT, SST_MEASURED_EVENT};
use protocol::types::observation::Observation;
use serde_json::json;

use super::detected_events::{DetectedEvent, EventDetector};
use super::journal_stats::compute_journal_stats;
use super::memory_counters;

const MIN_READ_INTERVAL: Duration = Duration::from_secs(5);
/// Ratio of the interval between journal reads to the last read's duration. Limits the load.
const INTERVAL_TO_DURATION_RATIO: u32 = 200;
const MAX_READ_INTERVAL: Duration = Duration::from_secs(30);

/// Periodically reads the journal in the background and caches its statistics.
#[derive(Debug, Default)]
pub struct JournalMonitor {
    stats: JournalStats,
    detector: EventDetector,
    pending_events: Vec<DetectedEvent>,
    next_read_at: Option<Instant>,
    reader_thread: Option<JoinHandle<(JournalStats, Duration)>>,
}

impl JournalMonitor {
    /// Returns the cached journal statistics without blocking. Starts a background refresh if one is due or
    /// `observation` reveals a new event.
    pub fn poll(&mut self, config: &MemberConfig, observation: &Observation) -> JournalStats {
        let now = Instant::now();
        self.pending_events.extend(self.detector.on_observation(observation, memory_counters::oom_kill_count(), now));
        if let Some(Ok((stats, elapsed))) =
            self.reader_thread.take_if(|thread| thread.is_finished()).map(JoinHandle::join)
        {
            (self.stats, self.next_read_at) =
                (stats, Some(now + (elapsed * INTERVAL_TO_DURATION_RATIO).clamp(MIN_READ_INTERVAL, MAX_READ_INTERVAL)));
        }
        if self.reader_thread.is_none() && (self.next_read_at <= Some(now) || !self.pending_events.is_empty()) {
            let journal = Journal::in_dir(&config.paths.state_dir);
            let agent_journal = Journal::for_agent(&config.paths.state_dir);
            let pending_events = std::mem::take(&mut self.pending_events);
            let read_journal = move || {
                pending_events.into_iter().for_each(|event| record_detected_event(&journal, event));
                let started_at = Instant::now();
                let text = journal.read_recent_events() + &agent_journal.read_recent_events();
                (compute_journal_stats(&text, clock::now()), started_at.elapsed())
            };
            self.reader_thread = std::thread::Builder::new().name("journal-monitor".into()).spawn(read_journal).ok();
        }
        self.stats.clone()
    }
}

fn record_detected_event(journal: &Journal, event: DetectedEvent) {
    match event {
        DetectedEvent::OomKilled => journal.record_event(OOM_KILLED_EVENT, json!({})),
        DetectedEvent::SstCompleted(seconds) => journal.record_event(SST_MEASURED_EVENT, json!({"seconds": seconds})),
    }
}
