//! Decides when a running `mariadbd` will never serve clients and must be restarted. Galera can leave a process
//! waiting forever, disconnected from any group, or desynced for a transfer that has ended.

use std::time::{Duration, Instant};

use galera::log_markers::{
    find_fatal_gcomm_error, find_quorum_failure, find_restart_required_error, is_in_primary_component,
};
use galera::wsrep::{WsrepLocalState, WsrepStatus};

use super::RunningServer;
use super::donor_watchdog::is_donor_without_transfer;
use super::startup_watchdog::{JoinTargetStatus, RestartReason, WatchdogTimeouts};
use crate::rules::health::write_impairment;
use crate::rules::leave::is_primary_with_complete_data;
use crate::rules::pc_recovery::pc_recovery_abort_reason;
use crate::rules::primary_component::{PrimaryComponents, find_primary_components};
use crate::state::{Inconsistency, MemberState};
use crate::supervisor::event::LocalSnapshot;
use crate::types::cluster_topology::ClusterTopology;
use crate::types::datadir::DatadirState;
use crate::types::observation::{Observation, PeerStatus, StartMode, TransferStall};

/// Time after which a Disconnected `mariadbd` is assumed not to reconnect, and is restarted.
pub(super) const DISCONNECTED_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for which a member must be a donor without a transfer before it is restarted. The wsrep status, the process
/// list and `grastate.dat` are not read at the same instant.
const DONOR_WITHOUT_TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of consecutive peer polls that must show PC recovery as blocked before it is aborted. A single one-second
/// poll can miss an answer from a member of a view that is about to become primary.
const MAX_BLOCKED_PC_RECOVERY_POLLS: u32 = 3;

impl RunningServer {
    /// Returns a reason to abort this `mariadbd`, based on local evidence only. `log` holds the error log lines of
    /// this process.
    pub(super) fn abort_reason(&self, log: &str, timeouts: WatchdogTimeouts, now: Instant) -> Option<RestartReason> {
        let log = if self.process.start_mode == StartMode::Adopted { "" } else { log };
        if self.isolated_for_shutdown {
            return Some(RestartReason::IsolatedForShutdown);
        }
        if let Some(since) = self.disconnected_since {
            // Do not wait for the timeout if Galera logged a fatal error, for example at the end of a failed transfer.
            let logged_fatal = find_fatal_gcomm_error(log).or(find_restart_required_error(log)).is_some();
            return (now > since + DISCONNECTED_TIMEOUT || logged_fatal).then_some(RestartReason::Disconnected);
        }
        if !self.is_starting() {
            let is_overdue = |since: &Instant| now > *since + DONOR_WITHOUT_TRANSFER_TIMEOUT;
            return self.donor_without_transfer_since.filter(is_overdue).map(|_| RestartReason::DonorWithoutTransfer);
        }
        if let Some(line) = find_restart_required_error(log) {
            return Some(RestartReason::FatalLogLine(line.to_owned()));
        }
        self.startup_watchdog.abort_reason(self.process.start_mode, timeouts, now)
    }

    /// Returns a reason to stop an inconsistent server that may be able to rejoin. The join rule needs its final position.
    pub(super) fn lost_vote_abort_reason(&self, state: &MemberState, local: &LocalSnapshot) -> Option<RestartReason> {
        let reason = match state.data.inconsistency {
            Some(Inconsistency::FailedDdl(_)) => Some(RestartReason::FailedDdl),
            Some(Inconsistency::Other) => None,
            None => local.lost_vote_within_sst.then_some(RestartReason::VoteWithinSst),
        };
        reason.filter(|_| self.has_local_state(WsrepLocalState::Inconsistent))
    }

    /// Tracks for how long this member has been a donor without a transfer.
    pub(super) fn record_donor_sample(&mut self, has_sst_script: bool, disk: &DatadirState, now: Instant) {
        let is_stuck = self.last_wsrep().is_some_and(|wsrep| is_donor_without_transfer(wsrep, has_sst_script, disk));
        self.donor_without_transfer_since = is_stuck.then(|| self.donor_without_transfer_since.unwrap_or(now));
    }

    /// Passes a peer poll to the startup watchdog: whether the join target still exists, and whether donors are busy.
    pub(super) fn update_watchdog_from_peers(
        &mut self,
        peers: &[PeerStatus],
        member_state: &MemberState,
        now: Instant,
    ) {
        let reachable = || peers.iter().filter_map(PeerStatus::observation);
        if self.process.start_mode == StartMode::Join {
            self.startup_watchdog.record_join_target(join_target_status(peers, member_state), now);
        }
        let children = || reachable().filter_map(|observation| observation.supervisor.status()?.child.as_ref());
        let is_sending = |stall: &TransferStall| stall.stalled_secs < stall.timeout_secs;
        let runs_ddl = |observation: &Observation| {
            observation.wsrep.as_ref().is_some_and(WsrepStatus::is_primary) && observation.disk.is_ddl_in_progress()
        };
        self.startup_watchdog.sst_total_bytes = children().find_map(|child| child.donor_sst_bytes);
        let is_blocked =
            |observation: &Observation| observation.wsrep.is_some() && write_impairment(observation).is_some();
        self.startup_watchdog.peer_is_running_ddl = reachable().any(runs_ddl) && !reachable().any(is_blocked);
        self.startup_watchdog.peer_is_donating =
            children().any(|child| child.donor_stall.as_ref().is_some_and(is_sending));
    }

    /// Returns a reason to abort a starting `mariadbd`, based on a peer poll.
    ///
    /// If Galera logged a quorum failure and no primary member has data, the process would wait forever or take its
    /// state from the first outdated member to arrive. An unfenced member is also aborted if its PC recovery cannot
    /// complete.
    pub(super) fn abort_reason_from_peers(
        &mut self,
        cluster: &ClusterTopology,
        own: &Observation,
        peers: &[PeerStatus],
        log: &str,
        fenced: bool,
    ) -> Option<RestartReason> {
        // Clients can inject text into the error log, so ignore the log while a peer is primary and has data.
        if peers.iter().any(is_primary_with_complete_data) {
            return None;
        }
        let in_pc_recovery =
            self.process.start_mode == StartMode::PcRecovery && !fenced && is_in_primary_component(log) != Some(true);
        let blocked = pc_recovery_abort_reason(cluster, own, peers).filter(|_| in_pc_recovery);
        self.blocked_pc_recovery_polls = blocked.as_ref().map_or(0, |_| self.blocked_pc_recovery_polls + 1);
        let logged_fatal = find_quorum_failure(log).map(|line| RestartReason::FatalLogLine(line.to_owned()));
        logged_fatal.or(blocked
            .filter(|_| self.blocked_pc_recovery_polls >= MAX_BLOCKED_PC_RECOVERY_POLLS)
            .map(RestartReason::PcRecoveryBlocked))
    }
}

/// Returns the status of the component that this member was started to join. A primary component in another epoch than
/// the one checked by the join rule counts as unreachable.
fn join_target_status(peers: &[PeerStatus], member_state: &MemberState) -> JoinTargetStatus {
    let reachable = || peers.iter().filter_map(PeerStatus::observation);
    let target_epoch_id = member_state.join.pending.as_ref().and_then(|joining| joining.target_epoch_id);
    let all_down =
        || peers.iter().all(|view| view.observation().is_some_and(|observation| observation.process.is_none()));
    match find_primary_components(reachable()) {
        PrimaryComponents::One(component)
            if target_epoch_id.is_none_or(|id| component.epochs.latest().is_none_or(|i| i.id == id)) =>
        {
            JoinTargetStatus::Primary
        }
        PrimaryComponents::Split(_) => JoinTargetStatus::Primary,
        PrimaryComponents::None if reachable().any(Observation::is_non_primary) || all_down() => JoinTargetStatus::Lost,
        PrimaryComponents::One(_) | PrimaryComponents::None => JoinTargetStatus::Unreachable,
    }
}
