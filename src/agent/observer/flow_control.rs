//! Measures how much of the time the cluster waits for this member's appliers.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

const WINDOW: Duration = Duration::from_secs(120);

/// The server's flow control counters at one time.
#[derive(Debug, Clone, Copy)]
pub struct FlowControlSample {
    pub at: Instant,
    /// Pause requests that this member has sent.
    pub requests: u64,
    /// Time for which any member has paused replication.
    pub paused: Duration,
}

#[derive(Debug, Default)]
pub struct FlowControlMeter(VecDeque<FlowControlSample>);

impl FlowControlMeter {
    /// Adds a sample, and returns the percentage of the window for which this member has throttled the cluster.
    ///
    /// Only intervals with several requests count. A slow applier keeps pausing and resuming replication, whereas a lock
    /// or a long statement causes one long pause, which more appliers would not shorten.
    pub fn record_sample(&mut self, sample: FlowControlSample) -> u8 {
        self.0.retain(|earlier| sample.at.duration_since(earlier.at) <= WINDOW);
        self.0.push_back(sample);
        let throttled: Duration = (self.0.iter().zip(self.0.iter().skip(1)))
            .filter(|(start, end)| end.requests.saturating_sub(start.requests) > 1)
            .map(|(start, end)| end.paused.saturating_sub(start.paused).min(end.at.duration_since(start.at)))
            .sum();
        (100.0 * throttled.div_duration_f64(WINDOW)).round() as u8
    }
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::instant_at_secs;

    use super::*;

    #[test]
    fn only_repeated_pauses_by_this_member_count() {
        let mut meter = FlowControlMeter::default();
        for (at, requests, paused, expected, case) in [
            (0, 0, 0, 0, "first sample"),
            (20, 0, 20, 0, "another member paused"),
            (40, 1, 40, 0, "one long pause"),
            (60, 50, 52, 10, "many short pauses"),
            (80, 0, 0, 10, "the server restarted"),
            (170, 0, 0, 0, "the window has passed"),
        ] {
            let sample = FlowControlSample { at: instant_at_secs(at), requests, paused: Duration::from_secs(paused) };
            assert_eq!(meter.record_sample(sample), expected, "{case}");
        }
    }
}
