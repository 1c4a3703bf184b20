//! Detects a stalled outgoing state transfer, which keeps the donor desynced. A live joiner aborts the transfer itself,
//! which also ends the donor's script. If the joiner's VM disappears, TCP takes about 15 minutes to notice.
//!
//! Also detects a donor that stays desynced after its transfer has ended: see [`is_donor_without_transfer`].

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use galera::wsrep::{WsrepLocalState, WsrepStatus};

use super::startup_watchdog::WatchdogTimeouts;
use crate::types::datadir::DatadirState;
use crate::types::observation::{Observation, TransferStall};
use crate::types::server_process::ProcessId;

/// Returns whether a member is Donor/Desynced and rejects clients, and nothing is left that would end that state.
///
/// Galera drops the result of an SST script that exits while the donor has no quorum (`sst_sent` in
/// `galera/src/replicator_smm.cpp`). The next primary view restores the Donor state, and only a restart ends it.
/// `wsrep_ready` stays OFF from the loss of quorum until Synced, so that restart interrupts no client.
///
/// Every other cause of the Donor state is ruled out:
///
/// - An SST or IST donor runs the SST script. Once it has exited, `wsrep_desync_count` drops at once, even if the
///   Donor state lasts until the receive queue is applied.
/// - A backup, `FLUSH TABLES WITH READ LOCK` and a rolling schema upgrade pause Galera, which puts the seqno into
///   `grastate.dat` for that time. They may first have to wait for a DDL, during which the file has no state UUID.
/// - A manual desync sets `wsrep_desync`.
pub fn is_donor_without_transfer(wsrep: &WsrepStatus, has_sst_script: bool, disk: &DatadirState) -> bool {
    let is_desynced = wsrep.is_primary() && wsrep.local_state == WsrepLocalState::Donor && wsrep.desync_count > 0;
    let is_unpaused = disk.grastate.content().is_some_and(|grastate| grastate.seqno < 0) && !disk.is_ddl_in_progress();
    is_desynced && !wsrep.ready && !wsrep.desync && !has_sst_script && is_unpaused
}

impl Observation {
    /// Returns whether this member is stuck in Donor/Desynced with no transfer; see [`is_donor_without_transfer`].
    pub fn is_donor_without_transfer(&self) -> bool {
        let has_sst_script = self.process.as_ref().is_some_and(|process| process.has_sst_script);
        self.wsrep.as_ref().is_some_and(|wsrep| is_donor_without_transfer(wsrep, has_sst_script, &self.disk))
    }
}

/// One measurement of an outgoing state transfer on the donor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OutgoingTransferSample {
    /// The running SST script processes. They identify the transfer.
    pub sst_scripts: Vec<ProcessId>,
    /// Bytes written by each process that sends the data. The scripts and mariabackup are left out, because they do I/O
    /// even when nothing is sent.
    pub sent_bytes: BTreeMap<ProcessId, u64>,
}

/// Tracks the time since an outgoing state transfer last sent data.
#[derive(Debug, Clone, Default)]
pub struct DonorWatchdog {
    last_sample: OutgoingTransferSample,
    last_progress_at: Option<Instant>,
    /// Estimated size of the SST; `None` until it has been measured.
    pub total_bytes: Option<u64>,
}

impl DonorWatchdog {
    /// Records a sample (`None` if no transfer is running). Returns `true` if there is a transfer now and there was
    /// none at the previous sample.
    pub fn record_sample(&mut self, sample: Option<OutgoingTransferSample>, now: Instant) -> bool {
        let Some(sample) = sample else {
            *self = DonorWatchdog::default();
            return false;
        };
        // A new transfer can start between two samples. Within one transfer, a new process counts as progress only from
        // its second sample on.
        let is_new_transfer = sample.sst_scripts.iter().all(|script| !self.last_sample.sst_scripts.contains(script));
        let before = |process| self.last_sample.sent_bytes.get(process);
        let progressed =
            sample.sent_bytes.iter().any(|(process, bytes)| before(process).is_some_and(|before| before < bytes));
        self.last_sample = sample;
        self.last_progress_at
            .replace(self.last_progress_at.filter(|_| !progressed && !is_new_transfer).unwrap_or(now))
            .is_none()
    }

    /// Returns whether a transfer was running at the last sample.
    pub fn has_transfer(&self) -> bool {
        self.last_progress_at.is_some()
    }

    /// Returns the idle time and timeout of the outgoing transfer, or `None` if there is no transfer.
    pub fn transfer_stall(&self, timeout: Duration, now: Instant) -> Option<TransferStall> {
        let stalled_secs = now.saturating_duration_since(self.last_progress_at?).as_secs();
        Some(TransferStall { stalled_secs, timeout_secs: timeout.as_secs(), is_sst: None })
    }

    pub fn has_timed_out(&self, timeout: Duration, now: Instant) -> bool {
        self.last_progress_at.is_some_and(|since| now.saturating_duration_since(since) > timeout)
    }
}

impl WatchdogTimeouts {
    /// Returns the donor's stall timeout. It is longer than the joiner's, because an abort by the joiner gives both
    /// sides a clearer error.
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
    fn donor_without_transfer_is_told_apart_from_other_desyncs() {
        use galera::uuid::Uuid;

        use crate::fixtures::{STATE_UUID, donor_without_transfer};
        use crate::types::datadir::FileState;

        let stuck = || donor_without_transfer(0, 9, &[0]);
        let with_grastate = |uuid, seqno| {
            stuck().with(|o| {
                let FileState::Present(grastate) = &mut o.disk.grastate else { unreachable!() };
                (grastate.uuid, grastate.seqno) = (uuid, seqno);
            })
        };
        let rows = [
            (stuck(), true, "the script exited without quorum"),
            (stuck().with(|o| o.process.as_mut().unwrap().has_sst_script = true), false, "SST or IST donor"),
            (stuck().with_wsrep(|w| w.desync_count = 0), false, "applies its queue after a transfer"),
            (stuck().with_wsrep(|w| w.desync = true), false, "wsrep_desync = ON"),
            (with_grastate(STATE_UUID, 9), false, "backup or global read lock"),
            (with_grastate(STATE_UUID, 0), false, "the same before the first commit"),
            (with_grastate(Uuid::NIL, -1), false, "the lock waits for a DDL"),
            (stuck().with(|o| o.disk.grastate = FileState::Absent), false, "no evidence against a lock"),
            (stuck().with_wsrep(|w| w.ready = true), false, "serves clients"),
        ];
        check_all_rows(rows, |(member, expected, case)| {
            assert_eq!(member.is_donor_without_transfer(), expected, "{case}")
        });
    }

    // Covers: T8
    #[test]
    fn donor_stall_is_detected_from_bytes_sent() {
        let sample_for = |script: i32, pairs: &[(i32, u64)]| {
            let process_id = |pid| ProcessId { pid, start_ticks: 1 };
            let sent_bytes = pairs.iter().map(|(pid, bytes)| (process_id(*pid), *bytes)).collect();
            Some(OutgoingTransferSample { sst_scripts: vec![process_id(script)], sent_bytes })
        };
        let sent = |pairs: &[(i32, u64)]| sample_for(1, pairs);
        let timeout =
            WatchdogTimeouts { pc_recovery: Duration::ZERO, stall: Duration::from_secs(20) }.donor_stall_timeout();
        let rows = [
            (vec![(0, sent(&[(7, 10)])), (20, sent(&[(7, 10)]))], 26, true, "nothing sent"),
            (vec![(0, sent(&[(7, 10)])), (20, sent(&[(7, 11)]))], 45, false, "sent data recently"),
            (vec![(0, sent(&[(7, 10)])), (20, sent(&[(7, 11)]))], 46, true, "sent data long ago"),
            (vec![(0, sent(&[])), (20, sent(&[(8, 900)]))], 26, true, "a new process is not progress yet"),
            (vec![(0, sent(&[(7, 10)])), (20, sample_for(2, &[]))], 44, false, "another transfer"),
            (vec![(0, sent(&[(7, 10)])), (20, None)], 60, false, "the transfer ended"),
            (vec![(0, None)], 60, false, "no transfer"),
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
