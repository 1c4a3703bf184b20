//! Detects a `mariadbd` startup that has stalled. Progress is measured by bytes received, disk I/O and explicit Galera
//! log messages, never by total duration, CPU time or a quiet log.

use std::fmt;
use std::time::{Duration, Instant};

use galera::log_markers::StateTransferKind;

use crate::maintenance::BlockedByMaintenance;
use crate::rules::pc_recovery::PcRecoveryBlocked;
use crate::rules::start_decision::CannotMerge;
use crate::types::observation::{SstProgress, StartMode, TransferStall};

/// Time without a reachable primary component after which a joiner is aborted. Galera itself would wait 30 s. A
/// component that is about to lose quorum is not joined in the first place.
const NO_PRIMARY_TO_JOIN_TIMEOUT: Duration = Duration::from_secs(5);
/// Time after which a joiner is aborted if its peers report that the primary component is lost. Enough for two polls.
const PRIMARY_LOST_TIMEOUT: Duration = Duration::from_millis(1500);

/// Time without a reachable primary member after which a joiner that waits for a donor is aborted. It may be the last
/// member of its component, which then waits for it. The value exceeds the time that an agent needs to restart.
const NO_DONOR_TIMEOUT: Duration = Duration::from_secs(30);

/// The reason why the supervisor stops a `mariadbd` that cannot reach or regain Synced, and then decides again how
/// to start it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestartReason {
    /// The state transfer has received no data for this long.
    TransferStalled(Duration),
    /// The error log has shown a non-primary component for this long.
    NonPrimaryTimeout(Duration),
    /// The primary component that the member was joining no longer exists.
    NoPrimaryToJoin,
    /// The member requested a state transfer, and no possible donor is left.
    NoDonor,
    /// Startup has made no progress for this long.
    StartupStalled(Duration),
    /// A previous supervisor isolated the server for a shutdown and did not finish stopping it.
    IsolatedForShutdown,
    /// The server is disconnected from its Galera group.
    Disconnected,
    /// Galera evicted the server because a DDL statement failed on it.
    FailedDdl,
    /// Galera evicted the server over a statement whose result it had received in its SST.
    VoteWithinSst,
    /// The server stays Donor/Desynced although its state transfer has ended.
    DonorWithoutTransfer,
    /// Galera logged this line, which means that the process cannot continue.
    FatalLogLine(String),
    /// PC recovery of the saved view cannot complete.
    PcRecoveryBlocked(PcRecoveryBlocked),
    /// The server has lost quorum, and can never regain it.
    CannotMerge(CannotMerge),
}

impl fmt::Display for RestartReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RestartReason::TransferStalled(elapsed) => {
                write!(f, "the state transfer has received no data for {} s", elapsed.as_secs())
            }
            RestartReason::NonPrimaryTimeout(elapsed) => {
                write!(f, "the error log has shown no primary component for {} s", elapsed.as_secs())
            }
            RestartReason::NoPrimaryToJoin => f.write_str("the primary component that this member was joining is gone"),
            RestartReason::NoDonor => f.write_str("this member needs a state transfer, and no donor is left"),
            RestartReason::StartupStalled(elapsed) => {
                write!(f, "mariadbd startup has made no progress for {} s", elapsed.as_secs())
            }
            RestartReason::IsolatedForShutdown => {
                f.write_str("a previous galera-start isolated mariadbd for a shutdown and did not finish stopping it")
            }
            RestartReason::Disconnected => f.write_str("mariadbd is running but disconnected from its Galera group"),
            RestartReason::FailedDdl => f.write_str("Galera removed this member because a DDL statement failed on it"),
            RestartReason::VoteWithinSst => {
                f.write_str("Galera removed this member because a statement failed in the cluster during its SST")
            }
            RestartReason::DonorWithoutTransfer => {
                f.write_str("mariadbd is still Donor/Desynced although its state transfer has ended")
            }
            RestartReason::FatalLogLine(line) => f.write_str(line),
            RestartReason::PcRecoveryBlocked(reason) => reason.fmt(f),
            RestartReason::CannotMerge(reason) => reason.fmt(f),
        }
    }
}

impl RestartReason {
    /// Formats this abort reason for a `mariadbd` that is left running because of maintenance mode.
    pub fn describe_blocked_by_maintenance(&self, blocked: &BlockedByMaintenance) -> String {
        format!("{self}; {blocked}, so mariadbd is left running")
    }
}

/// The status, according to a peer poll, of the component that a member was started to join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinTargetStatus {
    Primary,
    /// No reachable member is in the component. Its members' agents may just be down.
    Unreachable,
    /// No member is primary, and either one reports lost quorum or all are down.
    Lost,
}

/// The stage of a joiner's state transfer, for status messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransferPhase {
    ReceivingSst(Option<SstProgress>),
    /// The joiner has requested a transfer, and all donors are busy.
    WaitingForDonor,
    /// The joiner has requested a transfer, and the donor must finish a DDL statement first.
    WaitingForDdl,
    ReceivingIst,
    /// A donor is assigned, but it is not yet known whether the transfer is an SST or an IST.
    ReceivingUnknownKind,
    /// The joiner has requested a transfer and has no donor yet.
    Requesting,
}

impl fmt::Display for TransferPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TransferPhase::ReceivingSst(Some(progress)) => write!(f, "mariadbd is receiving an SST, {progress}"),
            TransferPhase::ReceivingSst(None) => f.write_str("mariadbd is receiving an SST"),
            TransferPhase::WaitingForDonor => f.write_str("mariadbd needs a state transfer, and all donors are busy"),
            TransferPhase::WaitingForDdl => {
                f.write_str("mariadbd needs a state transfer, and the donor must finish a running DDL first")
            }
            TransferPhase::ReceivingIst => f.write_str("mariadbd is receiving an IST"),
            TransferPhase::ReceivingUnknownKind => f.write_str("mariadbd is receiving a state transfer"),
            TransferPhase::Requesting => f.write_str("mariadbd is requesting a state transfer"),
        }
    }
}

/// One measurement of a starting `mariadbd`, taken from its error log, processes and SQL status.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StartupSample {
    /// Whether Galera's latest log message about the component says primary; `None` if there is no such message.
    pub logged_primary: Option<bool>,
    /// Bytes written by the state transfer scripts; `None` if no script is running.
    pub received_bytes: Option<u64>,
    pub has_donor: bool,
    /// Whether the incoming state transfer is an SST or an IST; `None` until that is known.
    pub transfer_kind: Option<StateTransferKind>,
    /// Whether the server answers SQL and reports the wsrep state Joining.
    pub sql_reports_joining: bool,
    /// Whether nothing listens on the client port, so that the server cannot be serving clients.
    pub client_port_closed: bool,
    /// Whether the server listens for a donor that has not connected yet.
    pub ist_port_open: bool,
    /// Whether busy donors rejected the transfer request, and Galera is retrying it.
    pub waiting_for_donor: bool,
    /// Whether Galera has logged Synced, but the server has not logged `ready for connections`.
    pub synced_but_not_ready: bool,
    /// A counter of all other startup work: storage I/O bytes, transactions applied and write sets received.
    pub work_done: u64,
}

/// Tracks the progress of a starting `mariadbd` and decides when the start has stalled.
#[derive(Debug, Clone, Copy)]
pub struct StartupWatchdog {
    last_sample: StartupSample,
    last_progress_at: Instant,
    /// Time at which `logged_primary` last changed.
    primary_changed_at: Instant,
    /// Time at which transfer data last arrived; `None` unless a transfer is running and has a donor.
    last_received_at: Option<Instant>,
    sst_started_at: Option<Instant>,
    /// Expected size of the incoming SST, if the donor reports it.
    pub sst_total_bytes: Option<u64>,
    /// Start of the current period in which no primary component was reachable.
    no_primary_since: Option<Instant>,
    /// Whether the last peer poll showed that the primary component is lost, as opposed to unreachable.
    primary_lost: bool,
    /// Whether another member is a donor in a state transfer that has not timed out.
    pub peer_is_donating: bool,
    /// Whether a member of the primary component is applying a DDL statement. A donor sends nothing until it has
    /// applied all write sets ordered before the request, which can take hours for a large `ALTER TABLE`. A DDL that
    /// waits for a lock or for disk space does not count.
    pub peer_is_running_ddl: bool,
    /// Counter that grows with each sample that shows progress.
    pub progress_count: u64,
}

/// The configured timeouts after which a watchdog restarts `mariadbd`.
#[derive(Debug, Clone, Copy)]
pub struct WatchdogTimeouts {
    /// Maximum time to wait without a primary component.
    pub pc_recovery: Duration,
    /// Maximum time without received data or other startup progress.
    pub stall: Duration,
}

impl StartupWatchdog {
    /// Creates a watchdog for a `mariadbd` that was started at `now`.
    pub fn new(now: Instant) -> StartupWatchdog {
        StartupWatchdog {
            last_sample: StartupSample::default(),
            last_progress_at: now,
            primary_changed_at: now,
            last_received_at: None,
            sst_started_at: None,
            sst_total_bytes: None,
            no_primary_since: None,
            primary_lost: false,
            peer_is_donating: false,
            peer_is_running_ddl: false,
            progress_count: 0,
        }
    }

    /// Starts all timers again. A server that has served can become a joiner, and its time in service is not a stall.
    pub fn reset(&mut self, now: Instant) {
        let last_sample = StartupSample { logged_primary: self.logged_primary(), ..StartupSample::default() };
        *self = StartupWatchdog { last_sample, progress_count: self.progress_count, ..StartupWatchdog::new(now) };
    }

    /// Updates the progress counter and stall timers from a new sample.
    pub fn record_sample(&mut self, sample: StartupSample, now: Instant) {
        // Keep the earlier values if the log no longer has them, for example after it was truncated.
        let sample = StartupSample {
            logged_primary: sample.logged_primary.or(self.last_sample.logged_primary),
            transfer_kind: sample.transfer_kind.or(self.last_sample.transfer_kind),
            ..sample
        };
        if sample.logged_primary != self.last_sample.logged_primary {
            self.primary_changed_at = now;
        }
        // Work done after Synced does not count until the server is ready. It can keep applying write sets while stuck
        // forever in `wsrep_create_appliers` (sql/mysqld.cc), after a SIGTERM that arrived while it waited for its
        // group. The exception is a server with a closed port: it may be flushing, and its log may have been rotated
        // since it became ready.
        let did_work = sample.work_done != self.last_sample.work_done
            && (sample.sql_reports_joining || sample.client_port_closed || !sample.synced_but_not_ready);
        // Until the IST begins, a joiner's only work is to queue the cluster's new write sets.
        let awaits_ist = sample.sql_reports_joining && sample.ist_port_open;
        let progressed = (did_work && !awaits_ist)
            || sample.received_bytes != self.last_sample.received_bytes
            || sample.has_donor != self.last_sample.has_donor;
        let blocked_by_ddl = self.is_waiting_for_ddl(sample);
        if progressed || sample.waiting_for_donor || blocked_by_ddl {
            self.last_progress_at = now;
        }
        // Waiting for another member's transfer counts as progress, so that callers who watch the counter keep waiting.
        self.progress_count +=
            u64::from(progressed || blocked_by_ddl || sample.waiting_for_donor && self.peer_is_donating);
        let receiving = sample.received_bytes.is_some() && sample.has_donor;
        let unchanged = sample.received_bytes == self.last_sample.received_bytes && !blocked_by_ddl;
        self.last_received_at = receiving.then(|| self.last_received_at.filter(|_| unchanged).unwrap_or(now));
        self.last_sample = sample;
        self.sst_started_at = (receiving && self.is_sst_overwriting_data()).then(|| self.sst_started_at.unwrap_or(now));
    }

    pub fn sst_progress(&self, now: Instant) -> Option<SstProgress> {
        let elapsed_secs = now.saturating_duration_since(self.sst_started_at?).as_secs();
        Some(SstProgress {
            received_bytes: self.last_sample.received_bytes?,
            total_bytes: self.sst_total_bytes,
            elapsed_secs,
        })
    }

    /// Records the status of the component being joined, from the latest peer poll.
    pub fn record_join_target(&mut self, target: JoinTargetStatus, now: Instant) {
        self.no_primary_since =
            if target == JoinTargetStatus::Primary { None } else { self.no_primary_since.or(Some(now)) };
        self.primary_lost = target == JoinTargetStatus::Lost;
    }

    /// Returns whether a state transfer script is running but has not yet logged SST or IST. An SST starts overwriting
    /// the data right after that message.
    pub fn is_transfer_kind_pending(&self) -> bool {
        self.last_sample.received_bytes.is_some() && self.last_sample.transfer_kind.is_none()
    }

    /// Counts progress while the member applies the write sets that were committed during its state transfer.
    pub fn record_applied_seqno(&mut self, applied: u64, now: Instant) {
        // Catching up has no timeout, and can be followed by another IST.
        self.last_progress_at = now;
        self.progress_count += u64::from(applied != self.last_sample.work_done);
        self.last_sample.work_done = applied;
    }

    /// Returns whether the last component seen in the error log was primary; `None` if none was seen.
    pub fn logged_primary(&self) -> Option<bool> {
        self.last_sample.logged_primary
    }

    pub fn is_sst_overwriting_data(&self) -> bool {
        self.last_sample.transfer_kind == Some(StateTransferKind::Sst) && self.last_sample.received_bytes.is_some()
    }

    /// Returns a reason to abort the start if it has stalled, or if the component or donor that it needs is gone.
    pub fn abort_reason(&self, mode: StartMode, timeouts: WatchdogTimeouts, now: Instant) -> Option<RestartReason> {
        let elapsed = |at: Instant| now.saturating_duration_since(at);
        if let Some(stall) = self.last_received_at.map(elapsed).filter(|stall| *stall > timeouts.stall) {
            return Some(RestartReason::TransferStalled(stall));
        }
        // A temporary loss of quorum is no reason to restart while a transfer is running.
        let receiving = self.last_received_at.is_some();
        if self.last_sample.logged_primary == Some(false)
            && elapsed(self.primary_changed_at) > timeouts.pc_recovery
            && !receiving
        {
            return Some(RestartReason::NonPrimaryTimeout(elapsed(self.primary_changed_at)));
        }
        // An adopted server with an open client port may be serving, however slowly. Only its log can cause an abort.
        if mode == StartMode::Adopted && !self.last_sample.sql_reports_joining && !self.last_sample.client_port_closed {
            return None;
        }
        let without_primary = self.no_primary_since.map(elapsed);
        // Allow more time during an SST, which may already have run for hours.
        let limit = if self.primary_lost && !self.is_sst_overwriting_data() {
            PRIMARY_LOST_TIMEOUT
        } else {
            NO_PRIMARY_TO_JOIN_TIMEOUT
        };
        if mode == StartMode::Join
            && self.last_sample.logged_primary != Some(true)
            && without_primary.is_some_and(|a| a > limit)
        {
            return Some(RestartReason::NoPrimaryToJoin);
        }
        if mode == StartMode::Join
            && self.last_sample.waiting_for_donor
            && without_primary.is_some_and(|a| a > NO_DONOR_TIMEOUT)
        {
            return Some(RestartReason::NoDonor);
        }
        let idle = elapsed(self.last_progress_at);
        (idle > timeouts.stall && !receiving).then_some(RestartReason::StartupStalled(idle))
    }

    /// Returns the idle time and timeout of the incoming state transfer, or `None` if there is no transfer.
    pub fn transfer_stall(&self, timeouts: WatchdogTimeouts, now: Instant) -> Option<TransferStall> {
        // No script runs during an IST, so progress is measured by applied write sets.
        let incremental = self.last_sample.sql_reports_joining.then_some(self.last_progress_at);
        let since = incremental.or(self.last_received_at)?;
        let full = self.last_sample.transfer_kind.map(|kind| kind == StateTransferKind::Sst);
        Some(TransferStall {
            stalled_secs: now.saturating_duration_since(since).as_secs(),
            timeout_secs: timeouts.stall.as_secs(),
            is_sst: incremental.map(|_| false).or(full),
        })
    }

    /// Returns whether a DDL statement on a peer is delaying the requested transfer. A DDL cannot delay a transfer that
    /// has already begun.
    fn is_waiting_for_ddl(&self, sample: StartupSample) -> bool {
        self.peer_is_running_ddl
            && (sample.received_bytes.is_some() || sample.sql_reports_joining)
            && sample.transfer_kind.is_none()
    }

    /// Returns the stage of the incoming state transfer, or `None` if there is no transfer.
    pub fn transfer_phase(&self, now: Instant) -> Option<TransferPhase> {
        if let Some(progress) = self.sst_progress(now) {
            return Some(TransferPhase::ReceivingSst(Some(progress)));
        }
        match (self.last_sample.received_bytes, self.last_sample.transfer_kind) {
            _ if self.last_sample.waiting_for_donor => Some(TransferPhase::WaitingForDonor),
            _ if self.is_waiting_for_ddl(self.last_sample) => Some(TransferPhase::WaitingForDdl),
            (Some(_), Some(StateTransferKind::Sst)) => Some(TransferPhase::ReceivingSst(None)),
            (_, Some(StateTransferKind::Ist)) => Some(TransferPhase::ReceivingIst),
            (Some(_), None) if self.last_sample.has_donor => Some(TransferPhase::ReceivingUnknownKind),
            (Some(_), None) => Some(TransferPhase::Requesting),
            (None, _) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    const TIMEOUTS: WatchdogTimeouts =
        WatchdogTimeouts { pc_recovery: Duration::from_secs(60), stall: Duration::from_secs(600) };

    /// Feeds a new watchdog with samples: (seconds since the start, sample, whether a primary component is reachable).
    fn watchdog_after(samples: &[(u64, StartupSample, bool)]) -> (StartupWatchdog, Instant) {
        let start = Instant::now();
        let mut watchdog = StartupWatchdog::new(start);
        for (second, sampled, primary_reachable) in samples {
            let now = start + Duration::from_secs(*second);
            watchdog.record_sample(*sampled, now);
            watchdog.record_join_target(
                if *primary_reachable { JoinTargetStatus::Primary } else { JoinTargetStatus::Unreachable },
                now,
            );
        }
        (watchdog, start)
    }

    // Covers: T7
    #[test]
    fn queueing_write_sets_is_no_progress_before_the_donor_has_connected() {
        check_all_rows([(true, true), (false, false)], |(ist_port_open, is_aborted)| {
            let at = |second| StartupSample {
                sql_reports_joining: true,
                ist_port_open,
                work_done: second,
                ..Default::default()
            };
            let (watchdog, start) = watchdog_after(&[(1, at(1), true), (700, at(700), true)]);
            let reason = watchdog.abort_reason(StartMode::Join, TIMEOUTS, start + Duration::from_secs(700));
            assert_eq!(reason.is_some(), is_aborted);
        });
    }

    // Covers: T7
    #[test]
    fn joiner_waits_without_timeout_while_donor_runs_ddl() {
        let (start, mut watchdog) = (Instant::now(), StartupWatchdog::new(Instant::now()));
        let requesting = StartupSample {
            received_bytes: Some(0),
            has_donor: true,
            logged_primary: Some(true),
            ..StartupSample::default()
        };
        let mut at = |second, others_alter| {
            let now = start + Duration::from_secs(second);
            watchdog.peer_is_running_ddl = others_alter;
            watchdog.record_sample(requesting, now);
            (watchdog.abort_reason(StartMode::Join, TIMEOUTS, now).is_some(), watchdog.progress_count)
        };
        assert_eq!(at(1, true), (false, 1));
        assert_eq!(at(9000, true), (false, 2), "waiting for the DDL counts as progress");
        assert_eq!(at(9500, false), (false, 2));
        // The status shows why no data arrives.
        let mut reporting = StartupWatchdog { peer_is_running_ddl: true, ..StartupWatchdog::new(start) };
        reporting.record_sample(requesting, start);
        assert_eq!(reporting.transfer_phase(start), Some(TransferPhase::WaitingForDdl));
        assert_eq!(at(9601, false), (true, 2), "the stall timeout applies after the DDL");
        let stalled = StartupSample { transfer_kind: Some(StateTransferKind::Sst), ..requesting };
        let mut in_sst = StartupWatchdog { peer_is_running_ddl: true, ..StartupWatchdog::new(start) };
        [1, 602].into_iter().for_each(|second| in_sst.record_sample(stalled, start + Duration::from_secs(second)));
        let abort_reason = in_sst.abort_reason(StartMode::Join, TIMEOUTS, start + Duration::from_secs(602));
        assert!(abort_reason.is_some(), "a DDL does not excuse a stalled SST");
    }

    // Covers: B2, B3, R3, T5, T7
    #[test]
    fn startup_is_aborted_only_on_stall_or_missing_primary() {
        let quiet = StartupSample::default();
        let logged = |primary| StartupSample { logged_primary: Some(primary), ..quiet };
        let work_done = |work_done| StartupSample { work_done, ..logged(true) };
        let sst = |arrived| StartupSample {
            received_bytes: Some(arrived),
            has_donor: true,
            transfer_kind: Some(StateTransferKind::Sst),
            ..logged(true)
        };
        let queued = StartupSample { waiting_for_donor: true, received_bytes: Some(0), ..logged(true) };
        let ist = |work_done| StartupSample { work_done, sql_reports_joining: true, ..logged(true) };
        let replicates = |work_done| StartupSample { work_done, synced_but_not_ready: true, ..logged(true) };
        let flushes = |work_done| StartupSample { client_port_closed: true, ..replicates(work_done) };
        use crate::types::observation::StartMode::{Adopted, Bootstrap, Join, PcRecovery};
        let rows = [
            (PcRecovery, vec![(1, logged(false), false)], 60, false, "waiting for the other members of the view"),
            (PcRecovery, vec![(1, logged(false), false)], 62, true, "PC recovery timed out"),
            (
                Adopted,
                vec![(1, work_done(1), true), (500, flushes(2), true)],
                602,
                false,
                "shutting down, with a truncated log",
            ),
            (
                Join,
                vec![(1, work_done(1), true), (500, replicates(2), true)],
                602,
                true,
                "applies write sets but never accepts SQL",
            ),
            (PcRecovery, vec![(1, logged(false), false), (50, logged(true), true)], 100, false, "the view formed"),
            (
                Join,
                vec![(1, sst(1), true), (66, StartupSample { logged_primary: None, ..sst(2) }, true)],
                67,
                false,
                "T5: the log was truncated",
            ),
            (
                Join,
                vec![(1, sst(1), true), (500, StartupSample { logged_primary: Some(false), ..sst(2) }, true)],
                501,
                false,
                "B3b: brief loss of quorum",
            ),
            (Join, vec![(1, sst(1), true), (2, sst(1), true)], 602, true, "stalled SST"),
            (Join, vec![(1, sst(1), true), (600, sst(2), true)], 1100, false, "slow SST"),
            (Join, vec![(1, queued, true), (2000, queued, true)], 2001, false, "waiting for a busy donor"),
            (
                Join,
                vec![(1, queued, true), (9, queued, false), (39, queued, false)],
                39,
                false,
                "S10: the agents may be restarting",
            ),
            (
                Join,
                vec![(1, queued, true), (9, queued, false), (40, queued, false)],
                40,
                true,
                "S10: the joiner is the last member",
            ),
            (Join, vec![(1, work_done(7), true), (590, work_done(8), true)], 1000, false, "InnoDB recovery"),
            (
                Join,
                vec![(1, work_done(7), true), (2, work_done(7), true)],
                602,
                true,
                "primary, but hung before accepting SQL",
            ),
            (Bootstrap, vec![(1, quiet, false)], 599, false, "opening tables can be slow"),
            (
                Join,
                vec![(1, logged(false), true), (2, logged(false), false)],
                8,
                true,
                "R3: the target component is gone",
            ),
            (
                Join,
                vec![(1, logged(true), true), (2, logged(true), false)],
                8,
                false,
                "Galera logged a primary component",
            ),
            (
                Join,
                vec![(1, logged(false), true), (6, logged(false), false), (7, logged(false), true)],
                20,
                false,
                "the target component is reachable again",
            ),
            (Join, vec![(1, ist(9), true), (60, ist(9), true)], 602, true, "T7: stalled IST with SQL open"),
            (Join, vec![(1, ist(9), true), (600, ist(10), true)], 1100, false, "T7: slow IST"),
            (Adopted, vec![(1, ist(9), true), (60, ist(9), true)], 602, true, "T7: stalled IST of an adopted server"),
            (Adopted, vec![(1, quiet, false)], 5000, false, "B3c: may be serving, with a rotated log"),
            (Adopted, vec![(1, logged(false), false)], 62, true, "the log shows no primary component"),
            (
                Adopted,
                vec![(1, StartupSample { client_port_closed: true, ..quiet }, false)],
                602,
                true,
                "the client port is closed",
            ),
        ];
        check_all_rows(rows, |(mode, samples, at, aborted, case)| {
            let (watchdog, start) = watchdog_after(&samples);
            let abort_reason = watchdog.abort_reason(mode, TIMEOUTS, start + Duration::from_secs(at));
            assert_eq!(abort_reason.is_some(), aborted, "{case}: {abort_reason:?}");
        });
    }

    // `post-start` and the coordinator both watch the progress counter.
    // Covers: K2
    #[test]
    fn waiting_for_a_busy_donor_counts_as_progress() {
        let requesting = StartupSample { received_bytes: Some(0), ..StartupSample::default() };
        let queued = StartupSample { waiting_for_donor: true, ..requesting };
        let progress_count = |sampled: StartupSample, peer_is_donating: bool| {
            let start = Instant::now();
            let mut watchdog = StartupWatchdog { peer_is_donating, ..StartupWatchdog::new(start) };
            [requesting, sampled, sampled].into_iter().for_each(|sample| watchdog.record_sample(sample, start));
            watchdog.progress_count
        };
        assert_eq!(progress_count(queued, true), 3, "queued behind another transfer");
        assert_eq!(progress_count(queued, false), 1, "the only donor is unavailable and not donating");
        assert_eq!(progress_count(requesting, true), 1, "no answer to the request");
    }

    // Covers: T7
    #[test]
    fn ist_stall_duration_is_published() {
        let ist = StartupSample {
            work_done: 9,
            sql_reports_joining: true,
            transfer_kind: Some(StateTransferKind::Ist),
            ..StartupSample::default()
        };
        let (watchdog, start) = watchdog_after(&[(1, ist, true), (40, ist, true)]);
        let stall = watchdog.transfer_stall(TIMEOUTS, start + Duration::from_secs(61)).unwrap();
        assert_eq!((stall.stalled_secs, stall.timeout_secs, stall.is_sst), (60, 600, Some(false)));
        let (watchdog, start) = watchdog_after(&[(1, StartupSample { sql_reports_joining: false, ..ist }, true)]);
        assert!(watchdog.transfer_stall(TIMEOUTS, start + Duration::from_secs(61)).is_none(), "no transfer");
    }

    // Only an SST overwrites the data.
    // Covers: A1, R4
    #[test]
    fn sst_and_ist_are_reported_distinctly() {
        let with = |transfer_kind, received_bytes| StartupSample {
            transfer_kind,
            received_bytes,
            has_donor: true,
            ..StartupSample::default()
        };
        for (sampled, overwrites, text) in [
            (with(Some(StateTransferKind::Sst), Some(9)), true, "an SST"),
            (with(Some(StateTransferKind::Ist), Some(9)), false, "IST"),
            (with(None, Some(9)), false, "receiving a state transfer"),
        ] {
            let (watchdog, start) = watchdog_after(&[(1, sampled, true)]);
            assert_eq!(watchdog.is_sst_overwriting_data(), overwrites);
            assert!(watchdog.transfer_phase(start).unwrap().to_string().contains(text));
        }
    }
}
