//! What follows Synced, one after the other: how the component came about, databases and users, the system tables. What
//! fails is tried again, and the member serves meanwhile.

use std::time::{Duration, Instant};

use galera::position::Position;
use galera::wsrep::{WsrepClusterStatus, WsrepStatus};

use super::poll_timer::PollTimer;
use super::{RunningCommand, RunningLogEvent};
use crate::state::MemberState;
use crate::supervisor::status::PendingPostSync;

/// How often it is done again in an unchanged view: a peer's agent may have been away.
const ORIGIN_RECHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The same where not all members of the component were seen to be in it.
const INCOMPLETE_ORIGIN_RECHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Pause after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(3);
/// How often the last position is remembered.
const POSITION_SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// What was committed so long ago is on disk: InnoDB syncs its log once a second, also for what is no transaction.
const COMMIT_DURABILITY_DELAY: Duration = Duration::from_secs(4);

/// What came of a duty.
#[derive(Debug, Clone)]
pub enum PostSyncResult {
    /// How the component came about is remembered.
    OriginRecorded {
        /// In the view of this `wsrep_cluster_conf_id`.
        conf_id: Option<u64>,
        /// Whether all of its members were seen, and all from before it is applied.
        complete: bool,
    },
    /// What was found out is about a view that is over.
    ViewOutdated,
    /// It cannot be told, or not be remembered; why.
    OriginFailed(String),
    /// Which databases and users changed, or why they were not made.
    Seeded(Result<Vec<String>, String>),
    /// Whether the system tables are of the server's version.
    Upgraded(Result<(), String>),
}

/// What is done once in a life. While a deployment changes a password, members that have the old one would otherwise
/// undo it again and again.
#[derive(Debug, Clone, PartialEq, Eq)]
enum PostSyncStep {
    NotStarted,
    Seeding,
    Seeded,
    Upgrading,
    UpgradeFailed { reason: String, retry_at: Instant },
    Done,
}

/// How far it has come.
#[derive(Debug, Clone)]
pub struct PostSync {
    /// Where this member stood when it last had no quorum, until it is settled again.
    pub last_non_primary_position: Option<Position>,
    /// The view in which it was done, and until when that is good.
    recorded_view: Option<(Option<u64>, Instant)>,
    origin_timer: PollTimer,
    /// Why it failed last, and when it is tried again.
    last_failure: Option<(String, Instant)>,
    step: PostSyncStep,
    /// Where it stood, and when: kept once it is old enough to be on disk.
    sampled_position: Option<(Position, Instant)>,
}

impl PostSync {
    pub(super) fn new(now: Instant) -> PostSync {
        let (origin_timer, step) = (PollTimer::starting_at(now), PostSyncStep::NotStarted);
        PostSync {
            last_non_primary_position: None,
            recorded_view: None,
            origin_timer,
            last_failure: None,
            step,
            sampled_position: None,
        }
    }

    /// After a look by SQL.
    pub(super) fn on_sql_probe(
        &mut self,
        wsrep: &WsrepStatus,
        member_state: &MemberState,
        now: Instant,
    ) -> Vec<RunningCommand> {
        if wsrep.cluster_status == WsrepClusterStatus::NonPrimary {
            self.last_non_primary_position = wsrep.position();
        }
        let valid_until = self.recorded_view.filter(|(view, _)| *view == wsrep.cluster_conf_id).map(|(_, until)| until);
        let done = valid_until.is_some_and(|until| now < until) && self.step != PostSyncStep::NotStarted;
        let backing_off = self.last_failure.as_ref().is_some_and(|(_, retry_at)| now < *retry_at);
        let should_resolve =
            wsrep.is_synced() && !done && !backing_off && self.origin_timer.start_if_due(now, Duration::ZERO);
        // How the component came about must be known before what it commits is taken for part of what was before.
        let durable = self.take_durable_position(valid_until.and(wsrep.position()), member_state, now);
        should_resolve
            .then_some(RunningCommand::ResolveOrigin)
            .into_iter()
            .chain(durable.map(RunningCommand::SaveDurablePosition))
            .collect()
    }

    /// Now and then, the lower bound that nothing may fall behind. Not what is committed at this moment, but what was
    /// some seconds ago.
    fn take_durable_position(
        &mut self,
        current: Option<Position>,
        member_state: &MemberState,
        now: Instant,
    ) -> Option<Position> {
        let delay =
            if member_state.last_durable_position.is_none() { COMMIT_DURABILITY_DELAY } else { POSITION_SAVE_INTERVAL };
        let old = self.sampled_position.take_if(|(_, at)| now >= *at + delay);
        self.sampled_position = current.map(|current| self.sampled_position.unwrap_or((current, now)));
        current.and(old).map(|(sampled, _)| sampled)
    }

    pub(super) fn on_result(&mut self, result: PostSyncResult, synced: bool, now: Instant) -> Vec<RunningCommand> {
        if !matches!(result, PostSyncResult::Seeded(_) | PostSyncResult::Upgraded(_)) {
            self.origin_timer.finish();
        }
        match result {
            PostSyncResult::OriginRecorded { conf_id, complete } => self.on_origin_recorded(conf_id, complete, now),
            PostSyncResult::ViewOutdated => Vec::new(),
            PostSyncResult::OriginFailed(reason) => self.on_failure(reason, now),
            PostSyncResult::Seeded(Ok(changed)) => {
                (self.step, self.last_failure) = (PostSyncStep::Seeded, None);
                if synced {
                    return [RunningCommand::Log(RunningLogEvent::Synced(changed))]
                        .into_iter()
                        .chain(self.start_upgrade_if_due(now))
                        .collect();
                }
                // Told, and upgraded, once it is seen to be Synced again.
                self.recorded_view = None;
                vec![RunningCommand::Log(RunningLogEvent::Seeded(changed))]
            }
            PostSyncResult::Seeded(Err(reason)) => {
                self.step = PostSyncStep::NotStarted;
                self.on_failure(reason, now)
            }
            PostSyncResult::Upgraded(Ok(())) => {
                self.step = PostSyncStep::Done;
                Vec::new()
            }
            PostSyncResult::Upgraded(Err(reason)) => {
                self.step =
                    PostSyncStep::UpgradeFailed { reason: reason.clone(), retry_at: now + ORIGIN_RECHECK_INTERVAL };
                vec![RunningCommand::Log(RunningLogEvent::UpgradeFailed(reason))]
            }
        }
    }

    fn on_origin_recorded(&mut self, conf_id: Option<u64>, complete: bool, now: Instant) -> Vec<RunningCommand> {
        let is_new_view = self.recorded_view.is_none_or(|(view, _)| view != conf_id);
        self.recorded_view =
            Some((conf_id, now + if complete { ORIGIN_RECHECK_INTERVAL } else { INCOMPLETE_ORIGIN_RECHECK_INTERVAL }));
        self.last_non_primary_position = None;
        match self.step {
            // Only now: whoever joins waits for the lineage, and not for a user.
            PostSyncStep::NotStarted => {
                self.step = PostSyncStep::Seeding;
                vec![RunningCommand::SeedDatabases]
            }
            PostSyncStep::Seeding => Vec::new(),
            _ => {
                self.last_failure = None;
                is_new_view
                    .then(|| RunningCommand::Log(RunningLogEvent::Synced(Vec::new())))
                    .into_iter()
                    .chain(self.start_upgrade_if_due(now))
                    .collect()
            }
        }
    }

    fn start_upgrade_if_due(&mut self, now: Instant) -> Option<RunningCommand> {
        let due = self.step == PostSyncStep::Seeded
            || matches!(self.step, PostSyncStep::UpgradeFailed { retry_at, .. } if now >= retry_at);
        due.then(|| {
            self.step = PostSyncStep::Upgrading;
            RunningCommand::UpgradeSystemTables
        })
    }

    /// The same again is not told again.
    fn on_failure(&mut self, reason: String, now: Instant) -> Vec<RunningCommand> {
        let before = self.last_failure.replace((reason.clone(), now + RETRY_DELAY));
        if before.is_some_and(|(logged, _)| logged == reason) {
            Vec::new()
        } else {
            vec![RunningCommand::Log(RunningLogEvent::PostSyncFailed(reason))]
        }
    }

    /// What is not done yet.
    pub fn pending_work(&self) -> Option<PendingPostSync> {
        let failed = self.last_failure.as_ref().map(|(reason, _)| PendingPostSync::Failed(reason.clone()));
        match &self.step {
            _ if self.recorded_view.is_none() => failed.or(Some(PendingPostSync::AllSteps)),
            PostSyncStep::NotStarted | PostSyncStep::Done => failed,
            PostSyncStep::Seeding => Some(PendingPostSync::SeedDatabasesAndUsers),
            PostSyncStep::Seeded | PostSyncStep::Upgrading => failed.or(Some(PendingPostSync::UpgradeSystemTables)),
            PostSyncStep::UpgradeFailed { reason, .. } => Some(PendingPostSync::Failed(reason.clone())),
        }
    }
}
