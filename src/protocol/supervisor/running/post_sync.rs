//! The steps that follow Synced, in order: record the component's epoch history, create databases and users, upgrade
//! the system tables. A failed step is retried while the member keeps serving.

use std::time::{Duration, Instant};

use galera::gvwstate::SavedView;
use galera::position::Position;
use galera::wsrep::{WsrepClusterStatus, WsrepStatus};
use serde_json::json;

use crate::log_event::LogEvent;
use crate::state::{MemberState, SyncedMemberSnapshot};
use crate::supervisor::activity_text::PendingPostSyncStep;
use crate::supervisor::command::{AfterEffects, AfterInspection, SupervisorCommand};
use crate::supervisor::event::{LocalSnapshot, PrimaryOriginFindings};
use crate::supervisor::task_timer::RecurringTaskTimer;
use crate::supervisor::transitions::synced::ManualBootstrapEvidence;
use crate::supervisor::{Supervisor, SupervisorStage};

/// Interval for resolving the epoch history again in an unchanged view, in case a peer's agent was down.
const ORIGIN_RECHECK_INTERVAL: Duration = Duration::from_secs(60);
/// Interval for resolving the epoch history again if some members of the component could not be polled.
const INCOMPLETE_ORIGIN_RECHECK_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(3);
/// Interval for persisting the member's last durable position.
const POSITION_SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// Age at which a commit is assumed to be on disk. InnoDB syncs its log once per second, including non-transactional
/// changes.
const COMMIT_DURABILITY_DELAY: Duration = Duration::from_secs(4);

/// The result of one of the steps that follow Synced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PostSyncResult {
    /// The component's epoch history was resolved and persisted.
    OriginRecorded {
        /// The `wsrep_cluster_conf_id` of the view that was recorded.
        conf_id: Option<u64>,
        /// Whether every member of the view was polled, and all write sets from before the view are applied.
        complete: bool,
    },
    /// The view changed while its epoch history was being resolved.
    ViewOutdated,
    /// The epoch history could not be resolved or persisted. Holds the error.
    OriginFailed(String),
    /// Seeding finished, with the list of changed databases and users or an error.
    Seeded(Result<Vec<String>, String>),
    Upgraded(Result<(), String>),
}

/// Progress of seeding and the system table upgrade, which run once per `mariadbd` process. If seeding repeated,
/// members with an old password would keep reverting a new one during a rolling deploy.
#[derive(Debug, Clone, PartialEq, Eq)]
enum PostSyncStep {
    NotStarted,
    Seeding,
    Seeded,
    Upgrading,
    UpgradeFailed { reason: String, retry_at: Instant },
    Done,
}

/// Tracks the steps that follow Synced for one `mariadbd` process, and samples its durable position.
#[derive(Debug, Clone)]
pub(crate) struct PostSyncTracker {
    /// The member's position when it was last seen non-primary. Cleared once the next primary view is recorded.
    pub last_non_primary_position: Option<Position>,
    /// The `wsrep_cluster_conf_id` of the last recorded view, and the time at which to check it again.
    recorded_view: Option<(Option<u64>, Instant)>,
    origin_timer: RecurringTaskTimer,
    /// The last error, and the time of the next retry.
    last_failure: Option<(String, Instant)>,
    step: PostSyncStep,
    /// A position and the time at which it was read. It is persisted once it is old enough to be on disk.
    sampled_position: Option<(Position, Instant)>,
}

impl PostSyncTracker {
    pub(super) fn new(now: Instant) -> PostSyncTracker {
        let (origin_timer, step) = (RecurringTaskTimer::starting_at(now), PostSyncStep::NotStarted);
        PostSyncTracker {
            last_non_primary_position: None,
            recorded_view: None,
            origin_timer,
            last_failure: None,
            step,
            sampled_position: None,
        }
    }

    /// Returns the command to resolve the component's epoch history, if that is due.
    pub(super) fn on_sql_probe(&mut self, wsrep: &WsrepStatus, now: Instant) -> Option<SupervisorCommand> {
        if wsrep.cluster_status == WsrepClusterStatus::NonPrimary {
            self.last_non_primary_position = wsrep.position();
        }
        let valid_until = self.recorded_view.filter(|(view, _)| *view == wsrep.cluster_conf_id).map(|(_, until)| until);
        let done = valid_until.is_some_and(|until| now < until) && self.step != PostSyncStep::NotStarted;
        let backing_off = self.last_failure.as_ref().is_some_and(|(_, retry_at)| now < *retry_at);
        let should_resolve =
            wsrep.is_synced() && !done && !backing_off && self.origin_timer.start_if_due(now, Duration::ZERO);
        should_resolve.then(|| SupervisorCommand::ResolveOrigin(Box::new(wsrep.clone())))
    }

    /// Periodically returns a position to persist as durable. It was sampled several seconds ago, because the current
    /// position may not be on disk yet.
    pub(super) fn take_durable_position(
        &mut self,
        wsrep: &WsrepStatus,
        member_state: &MemberState,
        now: Instant,
    ) -> Option<Position> {
        // Save positions only in a recorded view. Otherwise new commits could be attributed to the previous epoch.
        let current = self.recorded_view.filter(|(view, _)| *view == wsrep.cluster_conf_id).and(wsrep.position());
        let delay =
            if member_state.data.durable_position.is_none() { COMMIT_DURABILITY_DELAY } else { POSITION_SAVE_INTERVAL };
        let old = self.sampled_position.take_if(|(_, at)| now >= *at + delay);
        self.sampled_position = current.map(|current| self.sampled_position.unwrap_or((current, now)));
        current.and(old).map(|(sampled, _)| sampled)
    }

    /// Records the result of a step after Synced, and returns the commands for the next one. `synced` is the last wsrep
    /// status, if it shows the member as Synced.
    fn on_result(
        &mut self,
        result: PostSyncResult,
        synced: Option<&WsrepStatus>,
        now: Instant,
    ) -> Vec<SupervisorCommand> {
        if !matches!(result, PostSyncResult::Seeded(_) | PostSyncResult::Upgraded(_)) {
            self.origin_timer.finish();
        }
        match result {
            PostSyncResult::OriginRecorded { conf_id, complete } => {
                self.on_origin_recorded(conf_id, complete, synced, now)
            }
            PostSyncResult::ViewOutdated => Vec::new(),
            PostSyncResult::OriginFailed(reason) => self.on_failure(reason, now),
            PostSyncResult::Seeded(Ok(changed)) => {
                (self.step, self.last_failure) = (PostSyncStep::Seeded, None);
                if let Some(wsrep) = synced {
                    return [synced_event(wsrep, &changed).into()]
                        .into_iter()
                        .chain(self.start_upgrade_if_due(now))
                        .collect();
                }
                // Forget the view, so that the log event and the upgrade follow when the member is Synced again.
                self.recorded_view = None;
                vec![LogEvent::info("seeded", &[("seeded", &changed.join(", "))]).into()]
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
                vec![LogEvent::error("upgrade.failed", &[("reason", &reason)]).into()]
            }
        }
    }

    fn on_origin_recorded(
        &mut self,
        conf_id: Option<u64>,
        complete: bool,
        synced: Option<&WsrepStatus>,
        now: Instant,
    ) -> Vec<SupervisorCommand> {
        let is_new_view = self.recorded_view.is_none_or(|(view, _)| view != conf_id);
        self.recorded_view =
            Some((conf_id, now + if complete { ORIGIN_RECHECK_INTERVAL } else { INCOMPLETE_ORIGIN_RECHECK_INTERVAL }));
        self.last_non_primary_position = None;
        match self.step {
            // Seed only after the epoch history is recorded, because joiners wait for the history and not for users.
            PostSyncStep::NotStarted => {
                self.step = PostSyncStep::Seeding;
                vec![SupervisorCommand::SeedDatabases]
            }
            PostSyncStep::Seeding => Vec::new(),
            _ => {
                self.last_failure = None;
                let log = synced.filter(|_| is_new_view).map(|wsrep| synced_event(wsrep, &[]).into());
                log.into_iter().chain(self.start_upgrade_if_due(now)).collect()
            }
        }
    }

    fn start_upgrade_if_due(&mut self, now: Instant) -> Option<SupervisorCommand> {
        let due = self.step == PostSyncStep::Seeded
            || matches!(self.step, PostSyncStep::UpgradeFailed { retry_at, .. } if now >= retry_at);
        due.then(|| {
            self.step = PostSyncStep::Upgrading;
            SupervisorCommand::UpgradeSystemTables
        })
    }

    /// Schedules a retry, and returns a log command unless the error repeats the last one.
    fn on_failure(&mut self, reason: String, now: Instant) -> Vec<SupervisorCommand> {
        let before = self.last_failure.replace((reason.clone(), now + RETRY_DELAY));
        if before.is_some_and(|(logged, _)| logged == reason) {
            Vec::new()
        } else {
            vec![LogEvent::error("post_sync.failed", &[("reason", &reason)]).into()]
        }
    }

    /// Returns the step after Synced that is still outstanding or has failed; `None` if all are done.
    pub fn pending_step(&self) -> Option<PendingPostSyncStep> {
        let failed = self.last_failure.as_ref().map(|(reason, _)| PendingPostSyncStep::Failed(reason.clone()));
        match &self.step {
            _ if self.recorded_view.is_none() => failed.or(Some(PendingPostSyncStep::AllSteps)),
            PostSyncStep::NotStarted | PostSyncStep::Done => failed,
            PostSyncStep::Seeding => failed.or(Some(PendingPostSyncStep::SeedDatabasesAndUsers)),
            PostSyncStep::Seeded | PostSyncStep::Upgrading => failed.or(Some(PendingPostSyncStep::UpgradeSystemTables)),
            PostSyncStep::UpgradeFailed { reason, .. } => Some(PendingPostSyncStep::Failed(reason.clone())),
        }
    }
}

/// Builds the `synced` log event. `seeded` lists the databases and users that had to be created or changed.
fn synced_event(wsrep: &WsrepStatus, seeded: &[String]) -> LogEvent {
    LogEvent::info("synced", &[("size", &wsrep.cluster_size), ("seeded", &seeded.join(", "))])
        .with_journal(json!({ "position": wsrep.position(), "size": wsrep.cluster_size, "seeded": seeded }))
}

impl Supervisor {
    pub(crate) fn on_origin_resolved(&mut self, findings: Box<PrimaryOriginFindings>) {
        if self.running_server().is_some_and(|server| server.last_wsrep().is_some_and(WsrepStatus::is_synced)) {
            self.reload_state_if_unreadable();
        }
        self.inspect(AfterInspection::RecordOrigin(findings));
    }

    /// Persists the component's epoch history and members, if the member is still Synced in the same view.
    pub(crate) fn record_origin(&mut self, findings: PrimaryOriginFindings, local: &LocalSnapshot) {
        let Some(server) = self.running_server() else { return };
        let synced = server.last_wsrep().filter(|wsrep| wsrep.is_synced());
        let Some((wsrep, position)) = synced.zip(synced.and_then(WsrepStatus::position)) else {
            return self.on_post_sync_result(PostSyncResult::ViewOutdated);
        };
        let mut effects = self.transitions().rebuild_state_if_unreadable();
        if local.saved_view().map(SavedView::id) != findings.view {
            return self.apply(effects, AfterEffects::FinishPostSyncStep(PostSyncResult::ViewOutdated));
        }
        // The findings are incomplete, and must be collected again, in two cases. A joiner becomes Synced without a
        // view change, and may then acknowledge commits without the others knowing that it can. And the applied
        // position is unknown while a DDL statement is running.
        let complete = findings.apply_checkpoint.is_some()
            && usize::try_from(wsrep.data_member_count()).is_ok_and(|size| findings.members.len() >= size);
        // A peer that has just left still reports the old view for a moment. Recording it would erase its departure.
        let mut members = findings.members;
        if usize::try_from(wsrep.data_member_count()).is_ok_and(|size| members.len() > size) {
            members.retain(|member| !self.member_state.peers.gracefully_departed.contains(&member.name));
        }
        let snapshot = SyncedMemberSnapshot {
            position,
            sst: self.logged_sst(local),
            apply_checkpoint: findings.apply_checkpoint,
            view: local.saved_view().cloned(),
            gcomm_uuid: wsrep.gcomm_uuid,
            pid: Some(server.process.pid),
            members,
            configured_members: self.settings.cluster.members.clone(),
            datadir_identity: findings.datadir_identity,
        };
        let start_position = findings.process.as_ref().and_then(|process| process.start_position);
        let evidence = ManualBootstrapEvidence {
            logged_position: findings.logged_bootstrap_position,
            fallback_positions: [server.post_sync.last_non_primary_position, start_position],
            group_name: findings.process.map(|process| process.group_name),
        };
        let (transitions, stamp) = (self.transitions().after(&effects), findings.epoch_stamp);
        let result = match transitions.on_synced(&findings.origin, &evidence, wsrep.cluster_size, snapshot, stamp) {
            Ok(writes) => {
                effects.extend(writes);
                PostSyncResult::OriginRecorded { conf_id: findings.conf_id, complete }
            }
            Err(reason) => PostSyncResult::OriginFailed(reason.to_string()),
        };
        self.apply(effects, AfterEffects::FinishPostSyncStep(result));
    }

    pub(crate) fn on_post_sync_result(&mut self, result: PostSyncResult) {
        let SupervisorStage::Running(server) = &mut self.stage else { return };
        if matches!(result, PostSyncResult::OriginRecorded { .. }) {
            server.pc_recovery_baseline = None;
        }
        let synced = server.last_wsrep.as_ref().filter(|wsrep| wsrep.is_synced());
        self.commands.extend(server.post_sync.on_result(result, synced, self.now));
    }
}
