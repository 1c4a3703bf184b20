//! When does a supervisor do what about a running `mariadbd`? One life of that is one value: [`Life::step`] takes what
//! happened and the time, and returns what is to be done; [`Life::due`] is when it next wants to be told the time.
//!
//! | | |
//! |---|---|
//! | its start, and whether that gets on | [`ascent`] |
//! | whether it will ever serve | [`doubting`] |
//! | what follows Synced | [`settling`] |
//! | a state transfer out of it | [`giving`] |
//! | its end, and when it is killed | [`descent`] |
//!
//! Nothing here changes a disk, or what is remembered. That is said by [`super::machine`], and is safe at whatever
//! moment it comes: so the model needs no clock, and lets each duty come at any.

pub mod abort;
pub mod donor_watchdog;
pub mod poll_timer;
pub mod post_sync;
pub mod shutdown_watchdog;
pub mod startup_watchdog;
#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use galera::position::Position;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};

use self::abort::DISCONNECTED_TIMEOUT;
use self::donor_watchdog::DonorWatchdog;
use self::poll_timer::PollTimer;
use self::post_sync::{PostSync, PostSyncResult};
use self::startup_watchdog::{ServerTimeouts, StartupWatchdog};
use super::status::ServerActivity;
use crate::state::MemberState;
use crate::types::observation::StartMode;

/// Pause between two looks by SQL, at the log, or at the others.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The same while the next thing is about to happen: others wait for what this member then says, and remembers.
pub const FAST_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// That is so for this long after a start, or a change of view.
const FAST_POLL_WINDOW: Duration = Duration::from_secs(10);
/// Pause before a promotion is asked for again. Galera promotes within some milliseconds, or not at all: while its view
/// changes it drops `pc.bootstrap` without a word, or refuses it with error 1210.
const PROMOTION_RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// What happens to a life.
#[derive(Debug, Clone)]
pub enum RunningEvent {
    /// Time has passed.
    Tick,
    /// SQL was tried: whether it is open, and what Galera says there.
    SqlProbed(bool, Option<Box<WsrepStatus>>),
    /// The others have answered, or had their time.
    PeersPolled,
    /// By this order its component is to be made primary.
    PromotionRequested(Uuid),
    /// What Galera answered to that. OK is no promise: whether it is primary is looked at.
    PcBootstrapReturned(Result<(), String>),
    /// That it is primary by its own beginning is remembered.
    EpochCommitted,
    /// Something of what follows Synced has ended.
    PostSyncFinished(PostSyncResult),
}

/// What the supervisor is to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunningCommand {
    /// Try SQL.
    ProbeSql,
    /// Ask the agents of the others.
    PollPeers,
    /// Look at its log and its processes, and ask [`RunningState::leads_nowhere`].
    CheckProgress,
    /// Ask Galera to make its component primary.
    Promote,
    /// Remember that nobody asks for that any more.
    EndPromotion,
    /// Remember the view that it is in.
    SaveView,
    /// Remember that its disk has this.
    SaveDurablePosition(Position),
    /// Forget what failed before: it is Synced.
    ResetFailureCounts,
    /// Find out how its component came about.
    ResolveOrigin,
    /// Make databases and users.
    SeedDatabases,
    /// Bring the system tables to the server's version.
    UpgradeSystemTables,
    /// Say this in the log.
    Log(RunningLogEvent),
}

/// What the log says of a life.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunningLogEvent {
    /// SQL has answered for the first time.
    SqlOpen,
    /// Galera shows another view, or another state in it.
    ViewChanged,
    /// It is primary as was ordered.
    Promoted,
    /// Galera refuses that; why.
    PromotionRefused(String),
    /// It is not asked for any more; why Galera refused it last.
    PromotionAborted(Option<String>),
    /// These databases and users were changed, and it is not Synced at this moment.
    Seeded(Vec<String>),
    /// It is Synced, and has what it is to have; these were changed for that.
    Synced(Vec<String>),
    /// What follows Synced failed; why.
    PostSyncFailed(String),
    /// The upgrade step failed; why.
    UpgradeFailed(String),
}

/// What is so of the member, whichever life this is.
#[derive(Debug, Clone, Copy)]
pub struct RunContext<'a> {
    /// What it remembers.
    pub member_state: &'a MemberState,
    /// The order that holds it.
    pub operation_id: Option<Uuid>,
    /// How long what may take.
    pub timeouts: ServerTimeouts,
}

#[derive(Debug, Clone)]
struct PendingPromotion {
    /// It is over once the member is not held by this any more.
    operation_id: Uuid,
    retry_timer: PollTimer,
    /// Why it was refused last.
    last_error: Option<String>,
}

/// One life of `mariadbd`.
#[derive(Debug, Clone)]
pub struct RunningState {
    /// How it began.
    pub start_mode: StartMode,
    /// Whether SQL has ever answered: from then on SIGTERM is heard, before that it is ignored.
    pub sql_was_open: bool,
    /// It has left the others in order to end, under a supervisor that died.
    pub isolated_for_shutdown: bool,
    /// What has come of its start.
    pub startup_watchdog: StartupWatchdog,
    /// What has come of that which follows Synced.
    pub post_sync: PostSync,
    /// A state transfer out of it.
    pub donor_watchdog: DonorWatchdog,
    /// Whether clients may have been served: it was seen with all of its state in a primary component, or ran before
    /// this supervisor did.
    may_have_served: bool,
    last_wsrep: Option<WsrepStatus>,
    /// When what Galera shows of its view last changed.
    view_changed_at: Instant,
    /// Since when it has been in no group.
    disconnected_since: Option<Instant>,
    /// In how many looks at the others, one after the other, it has waited for its saved view in vain.
    blocked_pc_recovery_polls: u32,
    promotion: Option<PendingPromotion>,
    sql_probe_timer: PollTimer,
    peer_poll_timer: PollTimer,
    next_progress_check: Instant,
}

impl RunningState {
    /// One that begins, or is taken over, at this moment.
    pub fn new(start_mode: StartMode, now: Instant) -> RunningState {
        RunningState {
            start_mode,
            sql_was_open: false,
            isolated_for_shutdown: false,
            startup_watchdog: StartupWatchdog::new(now),
            post_sync: PostSync::new(now),
            donor_watchdog: DonorWatchdog::default(),
            may_have_served: start_mode == StartMode::Adopted,
            last_wsrep: None,
            view_changed_at: now,
            disconnected_since: None,
            blocked_pc_recovery_polls: 0,
            promotion: None,
            sql_probe_timer: PollTimer::starting_at(now),
            peer_poll_timer: PollTimer::starting_at(now),
            next_progress_check: now + POLL_INTERVAL,
        }
    }

    /// What is to be done after this, in that order. One that fails keeps no other from being done.
    pub fn on_event(&mut self, event: RunningEvent, context: &RunContext, now: Instant) -> Vec<RunningCommand> {
        match event {
            RunningEvent::Tick => self.on_tick(context, now),
            RunningEvent::SqlProbed(sql_open, wsrep) => {
                self.on_sql_probe(sql_open, wsrep.map(|w| *w), context.member_state, now)
            }
            RunningEvent::PeersPolled => {
                self.peer_poll_timer.finish();
                Vec::new()
            }
            RunningEvent::PromotionRequested(operation_id) => {
                self.promotion =
                    Some(PendingPromotion { operation_id, retry_timer: PollTimer::starting_at(now), last_error: None });
                Vec::new()
            }
            RunningEvent::PcBootstrapReturned(answer) => {
                self.on_pc_bootstrap_result(answer.err()).into_iter().collect()
            }
            RunningEvent::EpochCommitted => {
                self.promotion.take().map(|_| RunningCommand::Log(RunningLogEvent::Promoted)).into_iter().collect()
            }
            RunningEvent::PostSyncFinished(result) => {
                self.post_sync.on_result(result, self.last_wsrep.as_ref().is_some_and(WsrepStatus::is_synced), now)
            }
        }
    }

    /// When [`RunningEvent::Tick`] next has something to do, if nothing else happens.
    pub fn next_wakeup(&self) -> Instant {
        let peer_poll = self.needs_peer_poll().then_some(&self.peer_poll_timer);
        let promotion_retry = self.promotion.as_ref().map(|promotion| &promotion.retry_timer);
        let timers = [Some(&self.sql_probe_timer), peer_poll, promotion_retry].into_iter().flatten();
        timers.map(PollTimer::due_at).fold(self.next_progress_check, Instant::min)
    }

    fn on_tick(&mut self, context: &RunContext, now: Instant) -> Vec<RunningCommand> {
        let mut commands = Vec::new();
        let interval = |fast| if fast { FAST_POLL_INTERVAL } else { POLL_INTERVAL };
        let recently_changed =
            now < self.view_changed_at + FAST_POLL_WINDOW && !self.last_wsrep().is_some_and(WsrepStatus::is_synced);
        if self.sql_probe_timer.start_if_due(now, interval(recently_changed)) {
            commands.push(RunningCommand::ProbeSql);
        }
        if self.needs_peer_poll() && self.peer_poll_timer.start_if_due(now, POLL_INTERVAL) {
            commands.push(RunningCommand::PollPeers);
        }
        commands.extend(self.drive_promotion(context, now));
        if now >= self.next_progress_check {
            self.next_progress_check =
                now + interval(self.is_starting() && self.startup_watchdog.is_transfer_kind_pending());
            commands.push(RunningCommand::CheckProgress);
        }
        commands
    }

    /// A member without quorum asks what can be done about it; one on its way up, whether what it joins still stands.
    fn needs_peer_poll(&self) -> bool {
        self.non_primary_wsrep().is_some() || self.is_starting() && self.start_mode != StartMode::Bootstrap
    }

    /// It is asked for as long as the order stands, and it is not so.
    fn drive_promotion(&mut self, context: &RunContext, now: Instant) -> Vec<RunningCommand> {
        let abort =
            |reason| vec![RunningCommand::Log(RunningLogEvent::PromotionAborted(reason)), RunningCommand::EndPromotion];
        // Mostly whoever ordered saw it primary before this member's own next look; and one that is on its way to
        // Galera at this moment may come about all the same.
        if let Some(expired) = self.promotion.take_if(|promotion| context.operation_id != Some(promotion.operation_id))
        {
            return if expired.last_error.is_some() {
                abort(expired.last_error)
            } else {
                vec![RunningCommand::EndPromotion]
            };
        }
        if let Some(promotion) = &mut self.promotion {
            return promotion
                .retry_timer
                .start_if_due(now, PROMOTION_RETRY_INTERVAL)
                .then_some(RunningCommand::Promote)
                .into_iter()
                .collect();
        }
        // An earlier supervisor asked for it: while that is open nobody else begins either.
        let left_pending = self.non_primary_wsrep().is_some() && context.member_state.pending_epoch.is_some();
        if left_pending { abort(None) } else { Vec::new() }
    }

    /// The same refusal is told once.
    fn on_pc_bootstrap_result(&mut self, error: Option<String>) -> Option<RunningCommand> {
        let promotion = self.promotion.as_mut()?;
        promotion.retry_timer.finish();
        let before = std::mem::replace(&mut promotion.last_error, error.clone());
        error
            .filter(|reason| before.as_ref() != Some(reason))
            .map(|reason| RunningCommand::Log(RunningLogEvent::PromotionRefused(reason)))
    }

    fn on_sql_probe(
        &mut self,
        sql_open: bool,
        wsrep: Option<WsrepStatus>,
        member_state: &MemberState,
        now: Instant,
    ) -> Vec<RunningCommand> {
        let mut commands = Vec::new();
        self.sql_probe_timer.finish();
        if sql_open && !self.sql_was_open {
            self.sql_was_open = true;
            commands.push(RunningCommand::Log(RunningLogEvent::SqlOpen));
        }
        let view_key = |w: &WsrepStatus| (w.local_state, w.cluster_status, w.cluster_size, w.cluster_conf_id);
        let changed = self.last_wsrep().map(view_key) != wsrep.as_ref().map(view_key);
        // A member that was voted out stays as it is, for whoever looks into it.
        let is_disconnected = |w: &&WsrepStatus| {
            w.cluster_status == WsrepClusterStatus::Disconnected && w.local_state != WsrepLocalState::Inconsistent
        };
        self.disconnected_since =
            wsrep.as_ref().filter(is_disconnected).map(|_| self.disconnected_since.unwrap_or(now));
        self.last_wsrep = wsrep;
        let Some(wsrep) = &self.last_wsrep else { return commands };
        self.may_have_served |= wsrep.is_primary() && wsrep.local_state.has_complete_state();
        if changed {
            self.view_changed_at = now;
            commands.push(RunningCommand::Log(RunningLogEvent::ViewChanged));
        }
        // At each look until it is kept: a disk that is full takes it later.
        if changed || member_state.pending_epoch.is_some() || member_state.pending_join.is_some() {
            commands.push(RunningCommand::SaveView);
        }
        commands.extend(wsrep.is_synced().then_some(RunningCommand::ResetFailureCounts));
        commands.extend(self.post_sync.on_sql_probe(wsrep, member_state, now));
        commands
    }

    /// What Galera said at the last look, if it answered.
    pub fn last_wsrep(&self) -> Option<&WsrepStatus> {
        self.last_wsrep.as_ref()
    }

    /// The same, where it lives without quorum.
    pub fn non_primary_wsrep(&self) -> Option<&WsrepStatus> {
        self.last_wsrep().filter(|w| w.cluster_status == WsrepClusterStatus::NonPrimary)
    }

    /// Whether this was Galera's word for its state.
    pub fn has_local_state(&self, state: WsrepLocalState) -> bool {
        self.last_wsrep().is_some_and(|w| w.local_state == state)
    }

    /// Whether it is still on its way up: before SQL is open, or while its state comes in.
    pub fn is_starting(&self) -> bool {
        !self.sql_was_open || self.has_local_state(WsrepLocalState::Joining)
    }

    /// For how many seconds Galera's view has been the same, where SQL is open.
    pub fn view_age_secs(&self, now: Instant) -> Option<u64> {
        self.last_wsrep().map(|_| now.saturating_duration_since(self.view_changed_at).as_secs())
    }

    /// What it is at. `waits`: why nothing is done about a lost quorum.
    pub fn activity(&self, wait_reason: Option<String>, now: Instant) -> ServerActivity {
        let phase = self.startup_watchdog.transfer_phase(now);
        let Some(wsrep) = &self.last_wsrep else {
            return match self.start_mode {
                _ if self.sql_was_open => ServerActivity::Unresponsive,
                mode if phase.is_none() || mode == StartMode::Bootstrap => ServerActivity::Starting(mode),
                _ => ServerActivity::Joining(phase),
            };
        };
        let state = || wsrep.local_state_comment.clone();
        match (wsrep.local_state, wsrep.cluster_status) {
            _ if wsrep.is_synced() => ServerActivity::Synced(wsrep.cluster_size),
            (_, WsrepClusterStatus::Primary) => ServerActivity::PrimaryNotSynced(state()),
            (WsrepLocalState::Inconsistent, _) => ServerActivity::Inconsistent,
            (_, WsrepClusterStatus::Disconnected) => ServerActivity::Disconnected(DISCONNECTED_TIMEOUT.as_secs()),
            (WsrepLocalState::Joining, _) => ServerActivity::Joining(phase),
            _ => ServerActivity::NonPrimary(state(), wait_reason),
        }
    }
}
