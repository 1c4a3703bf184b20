//! Starts data checks automatically: a full check on `data_check.schedule`, and rechecks of the tables that DDL
//! has changed or that are known to differ. A recheck clears a difference after a repair or restore, and stores the result
//! on members that missed it.
//!
//! Every agent runs this thread, but only the first Synced member starts checks. A full check needs all members, so it
//! always runs on the same one, which keeps its checkpoint.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use chrono::DateTime;
use croner::Cron;
use galera::timestamp::Timestamp;
use host::config::{ConfigError, DataCheckConfig, MemberConfig};
use host::state::state_file::StateFile;
use host::{clock, log};
use protocol::compatibility::FileFormat;
use protocol::maintenance::ClusterMaintenance;
use protocol::types::consistency::{DataCheckSummary, DifferenceKind};
use protocol::types::observation::{Observation, PeerStatus};
use protocol::types::server_process::{ProcessId, ServerProcess};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::altered_tables::AlteredTables;
use crate::data_check::{
    CheckOptions, CheckReport, CheckTrigger, Checkpoint, Progress, TableName, TableOutcome, run_data_check,
    tables_with_differences,
};
use crate::definitions::DefinitionMonitor;
use crate::store::ConsistencyStore;

/// Holds [`ScheduleState::covered_until`].
pub const SCHEDULE_FILE: StateFile<Timestamp> = StateFile::hint("data-check-schedule.json", FileFormat::FIRST);
/// Holds [`AlteredTables::pending`].
pub const ALTERED_FILE: StateFile<Vec<(TableName, Timestamp)>> =
    StateFile::hint("altered-tables.json", FileFormat::FIRST);
/// Holds the [`Checkpoint`] of the scheduled check, with the `covered_until` of its start. Any complete check thus
/// makes it obsolete.
pub const CHECKPOINT_FILE: StateFile<(Timestamp, Checkpoint)> =
    StateFile::hint("data-check-checkpoint.json", FileFormat::FIRST);
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(10);
const TICK_INTERVAL: Duration = Duration::from_secs(2);
/// Delay before an interrupted check resumes.
const RESUME_DELAY_MS: u64 = 10_000;
/// Delay before a check that left tables incomplete starts again.
const REPEAT_DELAY_MS: u64 = 3_600_000;
/// Each further failure multiplies the delay by this factor.
const RETRY_FACTOR: u64 = 4;
const MIN_RECHECK_INTERVAL_MS: u64 = 120_000;
/// The pause between rechecks is at least this many times the duration of the last one.
const RECHECK_PAUSE_FACTOR: u64 = 20;

/// Parses `data_check.schedule`, a cron expression in UTC. Returns `None` if the schedule is disabled.
pub fn parse_schedule(config: &DataCheckConfig) -> Result<Option<Cron>, ConfigError> {
    let text = config.schedule.trim();
    let invalid = |_| {
        let expected = "expected a cron expression such as \"0 4 * * 0\"";
        ConfigError::in_config_file(format!("data_check.schedule: {expected}, found {text:?}"))
    };
    (!text.is_empty()).then(|| text.parse().map_err(invalid)).transpose()
}

fn previous_occurrence(schedule: &Cron, now: Timestamp) -> Option<Timestamp> {
    let now = DateTime::from_timestamp(i64::try_from(now.0 / 1000).ok()?, 0)?;
    u64::try_from(schedule.find_previous_occurrence(&now, true).ok()?.timestamp_millis()).ok().map(Timestamp)
}

/// A Synced member of the primary component. Its data can be replaced only by a restart, which changes `process`.
#[derive(Debug, Clone, PartialEq)]
struct SyncedMember {
    name: String,
    process: Option<ProcessId>,
}

/// The inputs of [`choose_check`] that come from the clock and from a poll of the members.
#[derive(Debug)]
struct ScheduleInputs {
    now: Timestamp,
    /// The most recent scheduled time; `None` if the schedule is disabled.
    scheduled_at: Option<Timestamp>,
    /// The Synced members of the primary component, in the order of the configuration.
    synced_members: Vec<SyncedMember>,
    member_count: usize,
    in_maintenance: bool,
    suspect_tables: Vec<TableName>,
    /// When the rows of a table last became suspect because its definitions had differed.
    newest_suspicion: Option<Timestamp>,
}

#[derive(Debug)]
struct ScheduleState {
    /// The time up to which scheduled checks count as done: the end of the last full check, or the agent's first start.
    covered_until: Timestamp,
    last_failure: Option<FailedCheck>,
    last_recheck: Option<Recheck>,
}

/// A scheduled check that failed or left tables incomplete.
#[derive(Debug, Clone, Copy)]
struct FailedCheck {
    scheduled_at: Timestamp,
    finished_at: Timestamp,
    retry_delay_ms: u64,
}

#[derive(Debug)]
struct Recheck {
    finished_at: Timestamp,
    duration_ms: u64,
    synced_members: Vec<SyncedMember>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DueCheck {
    Scheduled(Timestamp),
    Recheck,
}

/// Returns the check that the member `instance` must start now, if any.
fn choose_check(instance: &str, inputs: &ScheduleInputs, state: &ScheduleState) -> Option<DueCheck> {
    let [first, _, ..] = inputs.synced_members.as_slice() else { return None };
    if first.name != instance || inputs.in_maintenance {
        return None;
    }
    let awaits_retry = |scheduled_at: Timestamp| {
        state.last_failure.is_some_and(|failure| {
            failure.scheduled_at == scheduled_at
                && inputs.now.millis_since(failure.finished_at) < failure.retry_delay_ms
        })
    };
    if let Some(scheduled_at) = inputs.scheduled_at.filter(|at| *at > state.covered_until && !awaits_retry(*at))
        && inputs.synced_members.len() == inputs.member_count
    {
        return Some(DueCheck::Scheduled(scheduled_at));
    }
    let is_recheck_due = state.last_recheck.as_ref().is_none_or(|last| {
        let has_member_joined = inputs.synced_members.iter().any(|member| !last.synced_members.contains(member));
        let pause = last.duration_ms.saturating_mul(RECHECK_PAUSE_FACTOR).max(MIN_RECHECK_INTERVAL_MS);
        let started_at = Timestamp(last.finished_at.0.saturating_sub(last.duration_ms));
        let has_new_suspicion = inputs.newest_suspicion.is_some_and(|at| at > started_at && at <= inputs.now);
        has_member_joined || has_new_suspicion || inputs.now.millis_since(last.finished_at) >= pause
    });
    (is_recheck_due && !inputs.suspect_tables.is_empty()).then_some(DueCheck::Recheck)
}

pub(crate) fn covers_all_tables(summary: &DataCheckSummary) -> bool {
    summary.scope.is_none() && summary.incomplete_tables == 0
}

/// Starts the thread that runs scheduled data checks and rechecks. `latest_poll` supplies the agent's latest poll of
/// all members, in the order of the configuration.
pub fn spawn_scheduler(
    member: MemberConfig,
    config: &DataCheckConfig,
    store: Arc<ConsistencyStore>,
    definitions: Arc<DefinitionMonitor>,
    latest_poll: impl Fn() -> Vec<PeerStatus> + Send + 'static,
) -> Result<()> {
    let (schedule, rows_per_second) = (parse_schedule(config)?, NonZeroU64::new(config.rows_per_second));
    std::thread::Builder::new().name("data-check".into()).spawn(move || {
        let persisted: Option<Timestamp> = load(&member, &SCHEDULE_FILE);
        let state = ScheduleState { covered_until: Timestamp(0), last_failure: None, last_recheck: None };
        let altered = AlteredTables::resume(load(&member, &ALTERED_FILE).unwrap_or_default());
        let mut pending = altered.pending();
        let mut scheduler = Scheduler { member, schedule, rows_per_second, store, state, altered };
        scheduler.advance_covered_until(persisted.unwrap_or_else(clock::now));
        let mut seen_total = String::new();
        loop {
            std::thread::sleep(TICK_INTERVAL);
            if let Some(digests) =
                scheduler.schedule.as_ref().and_then(|_| definitions.new_table_digests(&mut seen_total))
            {
                scheduler.altered.on_scan(digests, clock::now());
            }
            scheduler.altered.forget_expired(clock::now());
            if scheduler.altered.pending() != pending {
                pending = scheduler.altered.pending();
                scheduler.persist(&ALTERED_FILE, &pending);
            }
            scheduler.on_tick(&latest_poll());
        }
    })?;
    Ok(())
}

/// Reads a file of the scheduler. Losing one only repeats or postpones a check.
fn load<T: Serialize + DeserializeOwned>(member: &MemberConfig, file: &StateFile<T>) -> Option<T> {
    file.load(&member.paths.state_dir).ok().flatten()
}

struct Scheduler {
    member: MemberConfig,
    schedule: Option<Cron>,
    rows_per_second: Option<NonZeroU64>,
    store: Arc<ConsistencyStore>,
    state: ScheduleState,
    altered: AlteredTables,
}

impl Scheduler {
    fn on_tick(&mut self, peers: &[PeerStatus]) {
        let observations: Vec<&Observation> = peers.iter().filter_map(PeerStatus::observation).collect();
        let last_checks = observations.iter().filter_map(|o| o.consistency.last_data_check.as_ref());
        if let Some(finished_at) = last_checks.filter(|check| covers_all_tables(check)).map(|c| c.finished_at).max() {
            self.advance_covered_until(finished_at);
        }
        let inputs = self.collect_inputs(&observations);
        // Forget members that have left, so that their return counts as a join even without a restart.
        if let Some(last) = &mut self.state.last_recheck {
            last.synced_members.retain(|member| inputs.synced_members.contains(member));
        }
        match choose_check(&self.member.instance, &inputs, &self.state) {
            Some(DueCheck::Scheduled(scheduled_at)) => self.run_scheduled_check(scheduled_at),
            Some(DueCheck::Recheck) => self.run_recheck(inputs),
            None => {}
        }
    }

    fn collect_inputs(&self, observations: &[&Observation]) -> ScheduleInputs {
        let now = clock::now();
        let mut known = self.store.record();
        known.differences.extend(observations.iter().flat_map(|o| o.consistency.differences.iter().cloned()));
        let mut suspect_tables = tables_with_differences(&known);
        suspect_tables.extend(self.altered.due(now));
        suspect_tables.sort();
        suspect_tables.dedup();
        let suspicions = known.differences.iter().filter(|it| it.kind == DifferenceKind::SuspectRows);
        let synced_members = observations
            .iter()
            .filter(|o| o.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_primary() && wsrep.is_synced()))
            .map(|o| SyncedMember { name: o.member.name.clone(), process: o.process.as_ref().map(ServerProcess::id) })
            .collect();
        ScheduleInputs {
            now,
            scheduled_at: self.schedule.as_ref().and_then(|schedule| previous_occurrence(schedule, now)),
            synced_members,
            member_count: self.member.cluster.members.len(),
            in_maintenance: !ClusterMaintenance::from_observations(observations.iter().copied())
                .active_scopes()
                .is_empty(),
            suspect_tables,
            newest_suspicion: suspicions.map(|difference| difference.detected_at).max(),
        }
    }

    fn run_scheduled_check(&mut self, scheduled_at: Timestamp) {
        let covered_until = self.state.covered_until;
        let saved: Option<(Timestamp, Checkpoint)> = load(&self.member, &CHECKPOINT_FILE);
        let start = saved.filter(|(at, _)| *at == covered_until).map(|(_, checkpoint)| checkpoint).unwrap_or_default();
        let from = start.table.as_ref().map_or("start".into(), ToString::to_string);
        log::info("data_check.scheduled", &[("scheduled_at", &scheduled_at), ("from", &from)]);
        let (mut reached, mut saved_at) = (start.clone(), Instant::now());
        let options = CheckOptions { trigger: CheckTrigger::Schedule(start.clone()), ..CheckOptions::default() };
        let report = self.run_check("schedule", options, &mut |progress| {
            reached.clone_from(&progress.checkpoint);
            if saved_at.elapsed() >= CHECKPOINT_INTERVAL {
                self.persist(&CHECKPOINT_FILE, &(covered_until, reached.clone()));
                saved_at = Instant::now();
            }
        });
        self.persist(&CHECKPOINT_FILE, &(covered_until, reached.clone()));
        let previous = self.state.last_failure.filter(|failure| failure.scheduled_at == scheduled_at);
        let backoff_ms = previous.map_or(0, |failure| failure.retry_delay_ms.saturating_mul(RETRY_FACTOR));
        let retry_delay_ms = match report {
            Some(report) if covers_all_tables(&report.summary) => return self.advance_covered_until(clock::now()),
            Some(_) => backoff_ms.max(REPEAT_DELAY_MS),
            None if reached != start => RESUME_DELAY_MS,
            None => backoff_ms.clamp(RESUME_DELAY_MS, REPEAT_DELAY_MS),
        };
        self.state.last_failure = Some(FailedCheck { scheduled_at, finished_at: clock::now(), retry_delay_ms });
    }

    fn run_recheck(&mut self, inputs: ScheduleInputs) {
        let options =
            CheckOptions { tables: inputs.suspect_tables, trigger: CheckTrigger::Recheck, ..CheckOptions::default() };
        let tables = self.run_check("recheck", options, &mut |_| {}).into_iter().flat_map(|report| report.tables);
        for table in tables.filter(|table| !matches!(table.outcome, TableOutcome::Incomplete { .. })) {
            self.altered.on_compared(&table.name);
        }
        let finished_at = clock::now();
        let duration_ms = finished_at.millis_since(inputs.now);
        self.state.last_recheck = Some(Recheck { finished_at, duration_ms, synced_members: inputs.synced_members });
    }

    /// Runs a check and logs its result. Returns `None` if the check failed.
    fn run_check(
        &self,
        trigger: &str,
        options: CheckOptions,
        on_progress: &mut dyn FnMut(&Progress),
    ) -> Option<CheckReport> {
        let options = CheckOptions { rows_per_second: self.rows_per_second, ..options };
        let result = run_data_check(&self.member, &options, on_progress);
        match &result {
            Ok(CheckReport { summary, .. }) => log::info(
                "data_check.finished",
                &[
                    ("trigger", &trigger),
                    ("tables", &summary.checked_tables),
                    ("differing", &summary.differing_tables),
                    ("incomplete", &summary.incomplete_tables),
                ],
            ),
            Err(e) => log::warn("data_check.failed", &[("trigger", &trigger), ("reason", &format!("{e:#}"))]),
        }
        result.ok()
    }

    fn advance_covered_until(&mut self, time: Timestamp) {
        if time <= self.state.covered_until {
            return;
        }
        self.state.covered_until = time;
        self.persist(&SCHEDULE_FILE, &time);
    }

    fn persist<T: Serialize + DeserializeOwned>(&self, file: &StateFile<T>, value: &T) {
        if let Err(e) = file.save(&self.member.paths.state_dir, value) {
            log::warn("data_check.persist_failed", &[("reason", &format!("{e:#}"))]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 100_000;

    fn minutes_ago(minutes: u64) -> Timestamp {
        Timestamp((NOW - minutes) * 60_000)
    }

    fn members(indexes: &[u32]) -> Vec<SyncedMember> {
        indexes.iter().map(|index| SyncedMember { name: format!("mysql/{index}"), process: None }).collect()
    }

    fn inputs() -> ScheduleInputs {
        ScheduleInputs {
            now: minutes_ago(0),
            scheduled_at: Some(minutes_ago(1000)),
            synced_members: members(&[0, 1, 2]),
            member_count: 3,
            in_maintenance: false,
            suspect_tables: vec![TableName { database: "shop".into(), table: "orders".into() }],
            newest_suspicion: None,
        }
    }

    fn state(covered_minutes_ago: u64) -> ScheduleState {
        ScheduleState { covered_until: minutes_ago(covered_minutes_ago), last_failure: None, last_recheck: None }
    }

    #[test]
    fn only_the_first_synced_member_starts_checks() {
        for (instance, synced, in_maintenance, expected) in [
            ("mysql/0", &[0, 1, 2][..], false, true),
            ("mysql/1", &[0, 1, 2], false, false),
            ("mysql/1", &[1, 2], false, true),
            ("mysql/0", &[1, 2], false, false),
            ("mysql/0", &[0], false, false),
            ("mysql/0", &[0, 1, 2], true, false),
        ] {
            let inputs = ScheduleInputs { synced_members: members(synced), in_maintenance, ..inputs() };
            for state in [state(0), state(2000)] {
                assert_eq!(choose_check(instance, &inputs, &state).is_some(), expected, "{instance} {inputs:?}");
            }
        }
    }

    #[test]
    fn scheduled_check_waits_for_all_members() {
        let inputs = ScheduleInputs { synced_members: members(&[0, 1]), suspect_tables: vec![], ..inputs() };
        assert_eq!(choose_check("mysql/0", &inputs, &state(2000)), None);
    }

    #[test]
    fn missed_or_failed_check_is_retried_after_its_delay() {
        // Ages in minutes. A failure is (its scheduled time, its end, its retry delay).
        for (scheduled, covered, failure, expected) in [
            (Some(1000), 2000, None, true),
            (Some(1000), 999, None, false),
            (None, 2000, None, false),
            (Some(1000), 2000, Some((1000, 59, 60)), false),
            (Some(1000), 2000, Some((1000, 60, 60)), true),
            (Some(1), 2000, Some((1000, 2, 60)), true),
        ] {
            let inputs =
                ScheduleInputs { scheduled_at: scheduled.map(minutes_ago), suspect_tables: vec![], ..inputs() };
            let last_failure = failure.map(|(scheduled, finished, delay)| FailedCheck {
                scheduled_at: minutes_ago(scheduled),
                finished_at: minutes_ago(finished),
                retry_delay_ms: delay * 60_000,
            });
            let state = ScheduleState { last_failure, ..state(covered) };
            let expected = inputs.scheduled_at.filter(|_| expected).map(DueCheck::Scheduled);
            assert_eq!(choose_check("mysql/0", &inputs, &state), expected, "{state:?}");
        }
    }

    #[test]
    fn recheck_follows_a_join_or_a_pause_that_grows_with_its_duration() {
        let mut before_restart = members(&[0, 1, 2]);
        before_restart[2].process = Some(ProcessId { pid: 7, start_ticks: 1 });
        for (age, duration_ms, synced_members, expected) in [
            (1, 100, members(&[0, 1, 2]), false),
            (2, 100, members(&[0, 1, 2]), true),
            (19, 60_000, members(&[0, 1, 2]), false),
            (20, 60_000, members(&[0, 1, 2]), true),
            (0, 60_000, members(&[0, 1]), true),
            (0, 60_000, before_restart, true),
            (0, 100, members(&[0, 1, 2, 3]), false),
        ] {
            let last_recheck = Some(Recheck { finished_at: minutes_ago(age), duration_ms, synced_members });
            let state = ScheduleState { last_recheck, ..state(0) };
            assert_eq!(choose_check("mysql/0", &inputs(), &state), expected.then_some(DueCheck::Recheck), "{state:?}");
        }
    }

    #[test]
    fn schedule_is_in_utc_and_can_be_disabled() {
        let parse = |text: &str| parse_schedule(&DataCheckConfig { schedule: text.into(), rows_per_second: 0 });
        let (weekly, now) = (parse("0 4 * * 0").unwrap().unwrap(), Timestamp::parse("2026-12-29").unwrap());
        assert_eq!(previous_occurrence(&weekly, now), Timestamp::parse("2026-12-27T04:00"));
        assert!(parse(" ").unwrap().is_none());
        assert!(parse("weekly").unwrap_err().to_string().contains("data_check.schedule"));
    }
}
