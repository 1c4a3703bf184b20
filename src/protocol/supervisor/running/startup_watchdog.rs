//! Does a start of `mariadbd` still lead anywhere? Judged by what arrives, what is read and written, and what Galera's
//! log *says*; never by how long it takes, by the processor's time, or by a log that is silent.

use std::fmt;
use std::time::{Duration, Instant};

use galera::log_markers::StateTransferKind;

use crate::maintenance::BlockedByMaintenance;
use crate::rules::pc_recovery::PcRecoveryBlocked;
use crate::rules::startup::NewerPrimaryMembers;
use crate::types::observation::{SstProgress, StartMode, TransferStall};

/// No primary component is seen for so long, and a member that was started to join one decides anew. Galera itself
/// would let it wait for 30 s, and a component that is about to fall is not joined in the first place.
const NO_PRIMARY_TO_JOIN_TIMEOUT: Duration = Duration::from_secs(5);
/// The same where the others say that it has fallen: as long as it takes to hear that twice.
const PRIMARY_LOST_TIMEOUT: Duration = Duration::from_millis(1500);

/// A joiner that asks for its state, while no member is seen that is primary and could give it: it may be the last one
/// of the component that it came into, which waits for it then. Longer than agents take to be back.
const NO_DONOR_TIMEOUT: Duration = Duration::from_secs(30);

/// Why nothing more is to be hoped for from a running `mariadbd`: it is ended, and its member decides anew.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AbortReason {
    /// Nothing of its state transfer has arrived for so long.
    TransferStalled(Duration),
    /// By its log it has been without a primary component for so long.
    NonPrimaryTimeout(Duration),
    /// The primary component that it was to join is gone.
    NoPrimaryToJoin,
    /// It asks for its state, and nobody is left who could give it.
    NoDonor,
    /// Nothing has come of its start for so long.
    StartupStalled(Duration),
    /// It has left the others in order to end, and the supervisor before this one did not see to that.
    IsolatedForShutdown,
    /// It is in no group of members any more.
    Disconnected,
    /// Galera's log says that it goes no further.
    FatalLogLine(String),
    /// It waits for the members of its saved view in vain.
    PcRecoveryBlocked(PcRecoveryBlocked),
    /// Others went on without it.
    ClusterMovedOn(NewerPrimaryMembers),
}

impl fmt::Display for AbortReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AbortReason::TransferStalled(elapsed) => {
                write!(f, "nothing of its state transfer has arrived for {} s", elapsed.as_secs())
            }
            AbortReason::NonPrimaryTimeout(elapsed) => {
                write!(f, "by its log it has been without a primary component for {} s", elapsed.as_secs())
            }
            AbortReason::NoPrimaryToJoin => f.write_str("the primary component that it was to join is gone"),
            AbortReason::NoDonor => f.write_str("it asks for its state, and nobody is left who could give it"),
            AbortReason::StartupStalled(elapsed) => {
                write!(f, "nothing has come of its start for {} s", elapsed.as_secs())
            }
            AbortReason::IsolatedForShutdown => f.write_str(
                "it has left the others in order to end, and a galera-start before this one did not see to that",
            ),
            AbortReason::Disconnected => f.write_str("mariadbd runs, and is in no group of members"),
            AbortReason::FatalLogLine(line) => f.write_str(line),
            AbortReason::PcRecoveryBlocked(reason) => reason.fmt(f),
            AbortReason::ClusterMovedOn(others) => others.fmt(f),
        }
    }
}

impl AbortReason {
    /// The same of one that maintenance keeps.
    pub fn describe_blocked_by_maintenance(&self, blocked: &BlockedByMaintenance) -> String {
        format!("{self}; {blocked}, and it is not ended either")
    }
}

/// What the others say of the component that a member was started to join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinTargetStatus {
    /// It is primary.
    Primary,
    /// Nobody who answers is in it: agents may be away.
    Unreachable,
    /// Nobody is primary, and somebody has lost its quorum, or all are down.
    Lost,
}

/// What a start is at, as its state transfer tells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransferPhase {
    /// It receives a full copy.
    ReceivingSst(Option<SstProgress>),
    /// It asks for its state, and all donors are busy.
    WaitingForDonor,
    /// It asks for its state, and the donor first ends a DDL.
    WaitingForDdl,
    /// It receives what it has missed.
    ReceivingIst,
    /// It receives its state.
    ReceivingUnknownKind,
    /// It asks for its state.
    Requesting,
}

impl fmt::Display for TransferPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TransferPhase::ReceivingSst(Some(progress)) => write!(f, "mariadbd receives a full copy (SST), {progress}"),
            TransferPhase::ReceivingSst(None) => f.write_str("mariadbd receives a full copy (SST)"),
            TransferPhase::WaitingForDonor => f.write_str("mariadbd asks for its state, and all donors are busy"),
            TransferPhase::WaitingForDdl => {
                f.write_str("mariadbd asks for its state, and the donor first ends the DDL that is under way")
            }
            TransferPhase::ReceivingIst => f.write_str("mariadbd receives what it has missed (IST)"),
            TransferPhase::ReceivingUnknownKind => f.write_str("mariadbd receives its state"),
            TransferPhase::Requesting => f.write_str("mariadbd asks for its state"),
        }
    }
}

/// What a look at a start shows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StartupSample {
    /// Galera's last word on whether its component is primary; none where it has said none.
    pub logged_primary: Option<bool>,
    /// How many bytes the scripts of a state transfer have written; none where none runs.
    pub received_bytes: Option<u64>,
    /// Whether a donor was found for it.
    pub has_donor: bool,
    /// What kind of transfer it is, once that is known.
    pub transfer_kind: Option<StateTransferKind>,
    /// SQL is open, and says that its state comes in.
    pub sql_reports_joining: bool,
    /// Nobody listens for its clients: it does not serve.
    pub client_port_closed: bool,
    /// It has its request turned down by busy donors, and asks again.
    pub waiting_for_donor: bool,
    /// Galera says that it is Synced, and the server has not said that it takes clients.
    pub synced_but_not_ready: bool,
    /// Everything else that is done on the way up: bytes of the storage, transactions applied, write sets received.
    pub work_done: u64,
}

/// How far a start has come, and since when.
#[derive(Debug, Clone, Copy)]
pub struct StartupWatchdog {
    last_sample: StartupSample,
    /// Since when nothing has changed of what is done.
    last_progress_at: Instant,
    /// Since when Galera's last word has been the same.
    primary_changed_at: Instant,
    /// Since when nothing more of a transfer has arrived, where one runs and has a donor.
    last_received_at: Option<Instant>,
    /// Since when a full copy comes in.
    sst_started_at: Option<Instant>,
    /// How many bytes it has, where the donor tells.
    pub sst_total_bytes: Option<u64>,
    /// Since when no primary component is reachable elsewhere.
    no_primary_since: Option<Instant>,
    /// Whether the others said last that it has fallen.
    primary_lost: bool,
    /// Whether another member gives its state to somebody, and something of it is sent.
    pub peer_is_donating: bool,
    /// Whether a DDL is applied in the component. A donor gives nothing before it has applied all that was ordered
    /// before the request: for hours, where that alters a large table.
    pub peer_is_running_ddl: bool,
    /// How often there was something new: grows while there is progress.
    pub progress_count: u64,
}

/// How long what may take.
#[derive(Debug, Clone, Copy)]
pub struct ServerTimeouts {
    /// Without a primary component.
    pub pc_recovery: Duration,
    /// Without anything that arrives, or is done.
    pub stall: Duration,
}

impl StartupWatchdog {
    /// Of a `mariadbd` that was started at this moment.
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

    /// After another look.
    pub fn record_sample(&mut self, sample: StartupSample, now: Instant) {
        // A log that says nothing (any more) says nothing; what it said stands.
        let sample = StartupSample {
            logged_primary: sample.logged_primary.or(self.last_sample.logged_primary),
            transfer_kind: sample.transfer_kind.or(self.last_sample.transfer_kind),
            ..sample
        };
        if sample.logged_primary != self.last_sample.logged_primary {
            self.primary_changed_at = now;
        }
        // What it applies then brings no client nearer, and a server may hang there for ever: after a SIGTERM that came
        // while it waited for its group, in `wsrep_create_appliers` (sql/mysqld.cc). One that has closed its port may
        // be flushing, with a log that was rotated since it opened it.
        let did_work = sample.work_done != self.last_sample.work_done
            && (sample.sql_reports_joining || sample.client_port_closed || !sample.synced_but_not_ready);
        let progressed = did_work
            || sample.received_bytes != self.last_sample.received_bytes
            || sample.has_donor != self.last_sample.has_donor;
        let blocked_by_ddl = self.is_waiting_for_ddl(sample);
        if progressed || sample.waiting_for_donor || blocked_by_ddl {
            self.last_progress_at = now;
        }
        // Whoever counts its steps waits for the transfer that is before its own, too.
        self.progress_count +=
            u64::from(progressed || blocked_by_ddl || sample.waiting_for_donor && self.peer_is_donating);
        let receiving = sample.received_bytes.is_some() && sample.has_donor;
        let unchanged = sample.received_bytes == self.last_sample.received_bytes && !blocked_by_ddl;
        self.last_received_at = receiving.then(|| self.last_received_at.filter(|_| unchanged).unwrap_or(now));
        self.last_sample = sample;
        self.sst_started_at = (receiving && self.is_sst_overwriting_data()).then(|| self.sst_started_at.unwrap_or(now));
    }

    /// How far a full copy has come.
    pub fn sst_progress(&self, now: Instant) -> Option<SstProgress> {
        let elapsed_secs = now.saturating_duration_since(self.sst_started_at?).as_secs();
        Some(SstProgress {
            received_bytes: self.last_sample.received_bytes?,
            total_bytes: self.sst_total_bytes,
            elapsed_secs,
        })
    }

    /// After another look at the others.
    pub fn record_join_target(&mut self, target: JoinTargetStatus, now: Instant) {
        self.no_primary_since =
            if target == JoinTargetStatus::Primary { None } else { self.no_primary_since.or(Some(now)) };
        self.primary_lost = target == JoinTargetStatus::Lost;
    }

    /// Whether the script of a transfer runs, and is yet to say of which kind that is. Right after that the data is
    /// written to.
    pub fn is_transfer_kind_pending(&self) -> bool {
        self.last_sample.received_bytes.is_some() && self.last_sample.transfer_kind.is_none()
    }

    /// It has its state, and applies what was committed meanwhile: up to here.
    pub fn record_applied_seqno(&mut self, applied: u64) {
        self.progress_count += u64::from(applied != self.last_sample.work_done);
        self.last_sample.work_done = applied;
    }

    /// Whether a full copy is known to write over the data.
    pub fn is_sst_overwriting_data(&self) -> bool {
        self.last_sample.transfer_kind == Some(StateTransferKind::Sst) && self.last_sample.received_bytes.is_some()
    }

    /// Why nothing more is to be hoped for from this start, if so.
    pub fn abort_reason(&self, mode: StartMode, timeouts: ServerTimeouts, now: Instant) -> Option<AbortReason> {
        let elapsed = |at: Instant| now.saturating_duration_since(at);
        if let Some(stall) = self.last_received_at.map(elapsed).filter(|stall| *stall > timeouts.stall) {
            return Some(AbortReason::TransferStalled(stall));
        }
        // While something arrives, a component that lost its quorum for a moment is no reason to begin anew.
        let receiving = self.last_received_at.is_some();
        if self.last_sample.logged_primary == Some(false)
            && elapsed(self.primary_changed_at) > timeouts.pc_recovery
            && !receiving
        {
            return Some(AbortReason::NonPrimaryTimeout(elapsed(self.primary_changed_at)));
        }
        // What ran already, and listens, may be serving, however slow it is; only what its log says counts against it.
        if mode == StartMode::Adopted && !self.last_sample.sql_reports_joining && !self.last_sample.client_port_closed {
            return None;
        }
        let without_primary = self.no_primary_since.map(elapsed);
        // A full copy may have taken hours so far.
        let limit = if self.primary_lost && !self.is_sst_overwriting_data() {
            PRIMARY_LOST_TIMEOUT
        } else {
            NO_PRIMARY_TO_JOIN_TIMEOUT
        };
        if mode == StartMode::Join
            && self.last_sample.logged_primary != Some(true)
            && without_primary.is_some_and(|a| a > limit)
        {
            return Some(AbortReason::NoPrimaryToJoin);
        }
        if mode == StartMode::Join
            && self.last_sample.waiting_for_donor
            && without_primary.is_some_and(|a| a > NO_DONOR_TIMEOUT)
        {
            return Some(AbortReason::NoDonor);
        }
        let idle = elapsed(self.last_progress_at);
        (idle > timeouts.stall && !receiving).then_some(AbortReason::StartupStalled(idle))
    }

    /// What is published of a transfer that comes in.
    pub fn transfer_stall(&self, timeouts: ServerTimeouts, now: Instant) -> Option<TransferStall> {
        // No script runs any more for an incremental one; what is applied tells.
        let incremental = self.last_sample.sql_reports_joining.then_some(self.last_progress_at);
        let since = incremental.or(self.last_received_at)?;
        let full = self.last_sample.transfer_kind.map(|kind| kind == StateTransferKind::Sst);
        Some(TransferStall {
            stalled_secs: now.saturating_duration_since(since).as_secs(),
            timeout_secs: timeouts.stall.as_secs(),
            is_sst: incremental.map(|_| false).or(full),
        })
    }

    /// Whether a DDL holds up what it asks for. Once something has come, none that is under way by now does.
    fn is_waiting_for_ddl(&self, sample: StartupSample) -> bool {
        self.peer_is_running_ddl
            && (sample.received_bytes.is_some() || sample.sql_reports_joining)
            && sample.transfer_kind.is_none()
    }

    /// What it is at, where a transfer tells.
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

    const TIMEOUTS: ServerTimeouts =
        ServerTimeouts { pc_recovery: Duration::from_secs(60), stall: Duration::from_secs(600) };

    /// Looks, each so many seconds after the beginning, with whether a primary component is seen elsewhere.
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
        assert_eq!(at(9000, true), (false, 2), "and whoever counts its steps waits, too");
        assert_eq!(at(9500, false), (false, 2));
        // Whoever looks is told why nothing comes.
        let mut reporting = StartupWatchdog { peer_is_running_ddl: true, ..StartupWatchdog::new(start) };
        reporting.record_sample(requesting, start);
        assert_eq!(reporting.transfer_phase(start), Some(TransferPhase::WaitingForDdl));
        assert_eq!(at(9601, false), (true, 2), "then something must come");
        let stalled = StartupSample { transfer_kind: Some(StateTransferKind::Sst), ..requesting };
        let mut in_sst = StartupWatchdog { peer_is_running_ddl: true, ..StartupWatchdog::new(start) };
        [1, 602].into_iter().for_each(|second| in_sst.record_sample(stalled, start + Duration::from_secs(second)));
        let abort_reason = in_sst.abort_reason(StartMode::Join, TIMEOUTS, start + Duration::from_secs(602));
        assert!(abort_reason.is_some(), "a copy that stands still, whatever is altered by now");
    }

    #[test]
    // B2, B3, R3, T5, T7: what counts is what arrives and what a log says.
    // Covers: B2, B3, R3, T5, T7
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
        use crate::types::observation::StartMode::Adopted;
        use crate::types::observation::StartMode::Bootstrap;
        use crate::types::observation::StartMode::Join;
        use crate::types::observation::StartMode::PcRecovery;
        let rows = [
            (PcRecovery, vec![(1, logged(false), false)], 60, false, "it waits for the others of its view"),
            (PcRecovery, vec![(1, logged(false), false)], 62, true, "for too long"),
            (
                Adopted,
                vec![(1, work_done(1), true), (500, flushes(2), true)],
                602,
                false,
                "it ends, and its log was cut",
            ),
            (
                Join,
                vec![(1, work_done(1), true), (500, replicates(2), true)],
                602,
                true,
                "it applies, and never opens SQL",
            ),
            (PcRecovery, vec![(1, logged(false), false), (50, logged(true), true)], 100, false, "they came"),
            (
                Join,
                vec![(1, sst(1), true), (66, StartupSample { logged_primary: None, ..sst(2) }, true)],
                67,
                false,
                "T5: truncated",
            ),
            (
                Join,
                vec![(1, sst(1), true), (500, StartupSample { logged_primary: Some(false), ..sst(2) }, true)],
                501,
                false,
                "B3b: it lost its quorum for a second",
            ),
            (Join, vec![(1, sst(1), true), (2, sst(1), true)], 602, true, "nothing arrives any more"),
            (Join, vec![(1, sst(1), true), (600, sst(2), true)], 1100, false, "it arrives slowly"),
            (Join, vec![(1, queued, true), (2000, queued, true)], 2001, false, "it queues for a donor"),
            (
                Join,
                vec![(1, queued, true), (9, queued, false), (39, queued, false)],
                39,
                false,
                "S10: agents may be away",
            ),
            (
                Join,
                vec![(1, queued, true), (9, queued, false), (40, queued, false)],
                40,
                true,
                "S10: it is the last one",
            ),
            (Join, vec![(1, work_done(7), true), (590, work_done(8), true)], 1000, false, "it recovers its storage"),
            (
                Join,
                vec![(1, work_done(7), true), (2, work_done(7), true)],
                602,
                true,
                "primary, and SQL never opens: a corpse",
            ),
            (Bootstrap, vec![(1, quiet, false)], 599, false, "it may take long to open its tables"),
            (
                Join,
                vec![(1, logged(false), true), (2, logged(false), false)],
                8,
                true,
                "R3: what it was to join is gone",
            ),
            (Join, vec![(1, logged(true), true), (2, logged(true), false)], 8, false, "Galera says that it is there"),
            (
                Join,
                vec![(1, logged(false), true), (6, logged(false), false), (7, logged(false), true)],
                20,
                false,
                "it is back",
            ),
            (Join, vec![(1, ist(9), true), (60, ist(9), true)], 602, true, "T7: IST stands still, and SQL is open"),
            (Join, vec![(1, ist(9), true), (600, ist(10), true)], 1100, false, "T7: it comes in slowly"),
            (Adopted, vec![(1, ist(9), true), (60, ist(9), true)], 602, true, "T7: whoever started it"),
            (Adopted, vec![(1, quiet, false)], 5000, false, "B3c: it may serve, and its log was rotated"),
            (Adopted, vec![(1, logged(false), false)], 62, true, "its log says that it waits for nothing"),
            (
                Adopted,
                vec![(1, StartupSample { client_port_closed: true, ..quiet }, false)],
                602,
                true,
                "nobody listens, so it does not serve",
            ),
        ];
        check_all_rows(rows, |(mode, samples, at, aborted, case)| {
            let (watchdog, start) = watchdog_after(&samples);
            let abort_reason = watchdog.abort_reason(mode, TIMEOUTS, start + Duration::from_secs(at));
            assert_eq!(abort_reason.is_some(), aborted, "{case}: {abort_reason:?}");
        });
    }

    #[test]
    // `post-start` and whoever leads a recovery count its steps.
    // Covers: K2
    fn waiting_for_a_busy_donor_counts_as_progress() {
        let requesting = StartupSample { received_bytes: Some(0), ..StartupSample::default() };
        let queued = StartupSample { waiting_for_donor: true, ..requesting };
        let progress_count = |sampled: StartupSample, peer_is_donating: bool| {
            let start = Instant::now();
            let mut watchdog = StartupWatchdog { peer_is_donating, ..StartupWatchdog::new(start) };
            [requesting, sampled, sampled].into_iter().for_each(|sample| watchdog.record_sample(sample, start));
            watchdog.progress_count
        };
        assert_eq!(progress_count(queued, true), 3, "one after the other");
        assert_eq!(progress_count(queued, false), 1, "the only donor is kept back, and gives to nobody");
        assert_eq!(progress_count(requesting, true), 1, "nobody has answered it");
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

    #[test]
    // A1, R4: a full copy is told from an incremental one, and only that one writes over the data.
    // Covers: A1, R4
    fn sst_and_ist_are_reported_distinctly() {
        let with = |transfer_kind, received_bytes| StartupSample {
            transfer_kind,
            received_bytes,
            has_donor: true,
            ..StartupSample::default()
        };
        for (sampled, overwrites, text) in [
            (with(Some(StateTransferKind::Sst), Some(9)), true, "a full copy"),
            (with(Some(StateTransferKind::Ist), Some(9)), false, "IST"),
            (with(None, Some(9)), false, "receives its state"),
        ] {
            let (watchdog, start) = watchdog_after(&[(1, sampled, true)]);
            assert_eq!(watchdog.is_sst_overwriting_data(), overwrites);
            assert!(watchdog.transfer_phase(start).unwrap().to_string().contains(text));
        }
    }
}
