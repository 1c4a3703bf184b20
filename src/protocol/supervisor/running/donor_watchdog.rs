//! A state transfer out of this member: one of which nothing is sent any more holds a donor, which is desynced as long.
//! Its joiner gives it up by itself, and with it the script here; where the joiner is gone without a word, TCP takes a
//! quarter of an hour to notice.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::startup_watchdog::ServerTimeouts;
use crate::types::observation::TransferStall;
use crate::types::process::ProcessId;

/// A state transfer out of a server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DonorSample {
    /// Its scripts: another transfer has others.
    pub sst_scripts: Vec<ProcessId>,
    /// How far the programs have come that send it. The scripts themselves, and mariabackup, are at something also
    /// while nothing is sent.
    pub sent_bytes: BTreeMap<ProcessId, u64>,
}

/// Since when nothing more of it was sent, where there is one.
#[derive(Debug, Clone, Default)]
pub struct DonorWatchdog {
    last_sample: DonorSample,
    last_progress_at: Option<Instant>,
}

impl DonorWatchdog {
    /// After another look at what is given, if anything is; whether it has begun since the last one.
    pub fn record_sample(&mut self, sample: Option<DonorSample>, now: Instant) -> bool {
        let Some(sample) = sample else {
            *self = DonorWatchdog::default();
            return false;
        };
        // The next transfer may begin before the end of this one was seen. Within one, a process that is new has sent
        // nothing yet that would not be seen at the next look.
        let is_new_transfer = sample.sst_scripts.iter().all(|script| !self.last_sample.sst_scripts.contains(script));
        let before = |process| self.last_sample.sent_bytes.get(process);
        let progressed =
            sample.sent_bytes.iter().any(|(process, bytes)| before(process).is_some_and(|before| before < bytes));
        self.last_sample = sample;
        self.last_progress_at
            .replace(self.last_progress_at.filter(|_| !progressed && !is_new_transfer).unwrap_or(now))
            .is_none()
    }

    /// What is published of it.
    pub fn transfer_stall(&self, timeout: Duration, now: Instant) -> Option<TransferStall> {
        let stalled_secs = now.saturating_duration_since(self.last_progress_at?).as_secs();
        Some(TransferStall { stalled_secs, timeout_secs: timeout.as_secs(), is_sst: None })
    }

    /// Whether it is given up.
    pub fn has_timed_out(&self, timeout: Duration, now: Instant) -> bool {
        self.last_progress_at.is_some_and(|since| now.saturating_duration_since(since) > timeout)
    }
}

impl ServerTimeouts {
    /// How long nothing may be sent: longer than the joiner waits, which tells both sides more than an end from here.
    pub fn donor_stall_timeout(&self) -> Duration {
        self.stall + self.stall / 4
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    // Covers: T8
    #[test]
    fn donor_stall_is_detected_from_bytes_sent() {
        let sample_for = |script: i32, pairs: &[(i32, u64)]| {
            let process_id = |pid| ProcessId { pid, start_ticks: 1 };
            let sent_bytes = pairs.iter().map(|(pid, bytes)| (process_id(*pid), *bytes)).collect();
            Some(DonorSample { sst_scripts: vec![process_id(script)], sent_bytes })
        };
        let sent = |pairs: &[(i32, u64)]| sample_for(1, pairs);
        let timeout =
            ServerTimeouts { pc_recovery: Duration::ZERO, stall: Duration::from_secs(20) }.donor_stall_timeout();
        let rows = [
            (vec![(0, sent(&[(7, 10)])), (20, sent(&[(7, 10)]))], 26, true, "nothing"),
            (vec![(0, sent(&[(7, 10)])), (20, sent(&[(7, 11)]))], 45, false, "something, and not long ago"),
            (vec![(0, sent(&[(7, 10)])), (20, sent(&[(7, 11)]))], 46, true, "something, and long ago"),
            (vec![(0, sent(&[])), (20, sent(&[(8, 900)]))], 26, true, "what is new has yet to move"),
            (vec![(0, sent(&[(7, 10)])), (20, sample_for(2, &[]))], 44, false, "another transfer"),
            (vec![(0, sent(&[(7, 10)])), (20, None)], 60, false, "it is over"),
            (vec![(0, None)], 60, false, "there is none"),
        ];
        check_all_rows(rows, |(samples, at, timed_out, case)| {
            let (start, mut watchdog) = (Instant::now(), DonorWatchdog::default());
            for (second, sent) in samples {
                let is_first = second == 0 && sent.is_some();
                assert_eq!(watchdog.record_sample(sent, start + Duration::from_secs(second)), is_first, "{case}");
            }
            assert_eq!(watchdog.has_timed_out(timeout, start + Duration::from_secs(at)), timed_out, "{case}");
            let published = watchdog.transfer_stall(timeout, start + Duration::from_secs(at));
            assert_eq!(published.is_some_and(|stall| stall.stalled_secs > stall.timeout_secs), timed_out, "{case}");
        });
    }
}
