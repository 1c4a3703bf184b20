//! Switching maintenance on and off, on every member that can be told.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use diagnostics::diagnosis::{diagnose, is_member_healthy};
use diagnostics::maintenance_exit::{check_maintenance_exit, predict_deferred_actions};
use host::agent_api::client::{AgentClient, describe_error, is_unreachable};
use host::agent_api::routes::{self, AcceptedResponse, MaintenanceBody, MaintenanceOverrideBody};
use host::clock::unix_time_secs;
use host::config::MemberConfig;
use host::say;
use protocol::exit::ProgramExit;
use protocol::maintenance::{
    ActionInitiator, ClusterMaintenance, GatedAction, check_action_allowed, operations_in_progress,
};
use protocol::member_table;
use protocol::text::wrap_indented;
use protocol::types::fence::MAX_FENCE_SECS;
use protocol::types::maintenance::{
    MaintenanceRecord, MaintenanceRecords, MaintenanceScope, MaintenanceSetting, UnfinishedOperation,
};
use protocol::types::member::{Member, join_names};
use protocol::types::observation::PeerStatus;

use super::output::lists::{self, MemberAcknowledgement};
use super::output::{MaintenanceChangeRefused, MaintenanceMessage};
use super::{print_refusal, print_usage_error};

/// How long members that are not reached are told again.
const BROADCAST_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause before that.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Ends that are so close are the same: BOSH runs the errand on all instances at once.
const END_TIME_TOLERANCE_SECS: u64 = 60;

/// What is to be switched on.
pub(super) struct EnableMaintenanceRequest {
    pub(super) scope: MaintenanceScope,
    pub(super) owner: String,
    pub(super) reason: String,
    pub(super) until_unix_secs: u64,
    pub(super) force: bool,
    pub(super) replace: bool,
}

/// Asks all members, and tells them.
pub(super) struct MaintenanceController<'a> {
    config: &'a MemberConfig,
    client: AgentClient,
}

impl<'a> MaintenanceController<'a> {
    pub(super) fn new(config: &'a MemberConfig) -> MaintenanceController<'a> {
        let client = AgentClient::from_config(config);
        MaintenanceController { config, client }
    }

    fn members(&self) -> Vec<&Member> {
        self.config.cluster.members.iter().collect()
    }

    fn poll_members(&self) -> Vec<PeerStatus> {
        self.client.poll_members(&self.members())
    }

    /// What is wrong with a member's name, if anything.
    fn unknown_member_error(&self, scope: &MaintenanceScope) -> Option<String> {
        match scope {
            MaintenanceScope::Member(name) if self.config.cluster.member(name).is_none() => {
                let names: Vec<&str> = self.config.cluster.members.iter().map(|m| m.name.as_str()).collect();
                Some(format!("--member: there is no member {name:?}; there are {}", names.join(", ")))
            }
            _ => None,
        }
    }

    pub(super) fn print_status(&self) -> ProgramExit {
        let peers = self.poll_members();
        say!("{}", lists::render_maintenance_status(&self.config.cluster, &peers));
        ProgramExit::Done
    }

    pub(super) fn enable(&self, request: &EnableMaintenanceRequest) -> Result<ProgramExit> {
        let now = unix_time_secs();
        if let Some(reason) = self
            .unknown_member_error(&request.scope)
            .or_else(|| request.to_record(None, 1, now, &[]).validation_error(now))
        {
            return Ok(print_usage_error(&reason));
        }
        let peers = self.poll_members();
        if let Some(reason) = all_unreachable_error(&peers) {
            return Ok(print_refusal(&reason));
        }
        let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
        let current = maintenance.records().for_scope(&request.scope).filter(|n| n.is_on());
        if let Some(reason) = request.ownership_conflict(current, &maintenance).filter(|_| !request.replace) {
            return Ok(print_refusal(&reason));
        }
        // What is on already leaves nothing half done by being on.
        let in_flight = if current.is_some() { Vec::new() } else { operations_in_progress(&peers, &request.scope) };
        if !in_flight.is_empty() && !request.force {
            say!("{}", MaintenanceMessage::OperationsInProgress(&in_flight));
            return Ok(print_refusal(&MaintenanceChangeRefused::OperationInProgress));
        }
        let epoch = maintenance.records().next_revision(&request.scope);
        let same = current.filter(|n| request.matches_record(n)).cloned();
        let record = same.unwrap_or_else(|| request.to_record(current, epoch, now, &in_flight));
        let acks = self.broadcast_records(
            &peers,
            &maintenance.records().clone().with_record(record.clone()),
            request.replace,
        )?;
        say!("{}\n{}", wrap_indented("", &format!("{record}.")), lists::render_acknowledgements(&acks));
        if !in_flight.is_empty() {
            say!("{}", MaintenanceMessage::OperationsLeftUnfinished(&in_flight));
        }
        Ok(exit_code_for_acks(&acks))
    }

    pub(super) fn disable(&self, scope: MaintenanceScope, operator: &str, force: bool) -> Result<ProgramExit> {
        if let Some(reason) = self.unknown_member_error(&scope) {
            return Ok(print_usage_error(&reason));
        }
        let (peers, now) = (self.poll_members(), unix_time_secs());
        if let Some(reason) = all_unreachable_error(&peers) {
            return Ok(print_refusal(&reason));
        }
        let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
        let current = maintenance.records().for_scope(&scope);
        let discard_unreadable = scope == MaintenanceScope::Cluster && !maintenance.read_errors().is_empty();
        if !current.is_some_and(MaintenanceRecord::is_on) && !discard_unreadable {
            // Members that were away may not have heard of it.
            let acks = self.broadcast_records(&peers, maintenance.records(), false)?;
            let other = maintenance.records().iter().find(|n| n.is_on());
            say!(
                "{}\n{}",
                wrap_indented("", &MaintenanceMessage::NotEnabled(&scope, current, other).to_string()),
                lists::render_acknowledgements(&acks)
            );
            return Ok(exit_code_for_acks(&acks));
        }
        let diagnosis = diagnose(&self.config.cluster, &peers);
        let planned = predict_deferred_actions(&self.config.cluster, self.config.auto_recovery, &peers, &scope);
        say!("{}\n{diagnosis}\n{}", member_table::render_member_table(&peers), lists::render_planned_actions(&planned));
        if let (Err(reason), false) = (check_maintenance_exit(&scope, &diagnosis, &planned), force) {
            return Ok(print_refusal(&MaintenanceChangeRefused::NotReady(&reason)));
        }
        let is_healthy = |name: &str| is_member_healthy(&diagnosis.members, name);
        let unfinished = current
            .map(|n| n.unfinished.iter().filter(|u| !is_healthy(&u.member)).cloned().collect())
            .unwrap_or_default();
        let state = MaintenanceSetting::Off { ended_by: operator.to_owned(), ended_at: now };
        let record = MaintenanceRecord {
            revision: maintenance.records().next_revision(&scope),
            setting: state,
            scope,
            unfinished,
        };
        if let Some(fault) = record.validation_error(now) {
            return Ok(print_usage_error(&fault));
        }
        let acks = self.broadcast_records(
            &peers,
            &maintenance.records().clone().with_record(record.clone()),
            discard_unreadable,
        )?;
        say!("{}\n{}", wrap_indented("", &format!("{record}.")), lists::render_acknowledgements(&acks));
        say!("{}", MaintenanceMessage::RecoveryResumes);
        Ok(exit_code_for_acks(&acks))
    }

    pub(super) fn grant_start_override(&self, name: &str, operator: &str, reason: &str) -> Result<ProgramExit> {
        if let Some(reason) = self.unknown_member_error(&MaintenanceScope::Member(name.to_owned())) {
            return Ok(print_usage_error(&reason));
        }
        let member = self.config.cluster.member(name).context("the member is expected")?;
        let peers = self.poll_members();
        let observations = peers.iter().filter_map(PeerStatus::observation);
        if observations.clone().any(|observation| {
            observation.member.name == name && observation.process.as_ref().is_some_and(|p| !p.is_offline_run)
        }) {
            say!("{}", MaintenanceMessage::AlreadyRunning(name));
            return Ok(ProgramExit::Done);
        }
        // A permit that nobody needs would be used in the next maintenance.
        if peers.iter().all(|v| v.observation().is_some())
            && check_action_allowed(
                GatedAction::Start,
                ActionInitiator::Automatic,
                name,
                &ClusterMaintenance::from_observations(observations),
            )
            .is_ok()
        {
            say!("{}", wrap_indented("", &MaintenanceMessage::OverrideNotNeeded(name).to_string()));
            return Ok(ProgramExit::Done);
        }
        let body = MaintenanceOverrideBody {
            owner: operator.to_owned(),
            reason: reason.to_owned(),
            lease_secs: MAX_FENCE_SECS,
        };
        let reply = self.client.send_command(member, routes::MAINTENANCE_OVERRIDE, &body)?;
        say!("{}", wrap_indented("", &MaintenanceMessage::OverrideGranted(&reply).to_string()));
        Ok(ProgramExit::Done)
    }

    /// Tells all members, all at once; those that are not reached again and again, for a while.
    fn broadcast_records(
        &self,
        peers: &[PeerStatus],
        records: &MaintenanceRecords,
        replace_unreadable: bool,
    ) -> Result<Vec<MemberAcknowledgement>> {
        let unreachable: Vec<&str> =
            peers.iter().filter(|v| v.observation().is_none()).map(|v| v.member.name.as_str()).collect();
        if !unreachable.is_empty() {
            let timeout_secs = BROADCAST_TIMEOUT.as_secs();
            let waiting = MaintenanceMessage::RetryingUnreachable(&join_names(unreachable), timeout_secs).to_string();
            eprintln!("{}", wrap_indented("", &waiting));
        }
        let started_at = Instant::now();
        // Of an instance that is gone a notice may be left, which no agent takes.
        let records = records.clone().retain_members(|name| self.config.cluster.member(name).is_some());
        let body = MaintenanceBody { records, replace_unreadable };
        let send = |member: &Member| self.client.post::<_, AcceptedResponse>(member, routes::MAINTENANCE, &body);
        std::thread::scope(|scope| {
            let handles: Vec<_> = self
                .members()
                .into_iter()
                .map(|member| {
                    scope.spawn(move || {
                        loop {
                            match send(member) {
                                Err(e) if is_unreachable(&e) && started_at.elapsed() < BROADCAST_TIMEOUT => {
                                    std::thread::sleep(RETRY_INTERVAL)
                                }
                                result => {
                                    let result = result.map(|_| ()).map_err(|e| describe_error(&e));
                                    return MemberAcknowledgement { member: member.name.clone(), result };
                                }
                            }
                        }
                    })
                })
                .collect();
            handles.into_iter().map(|a| a.join().ok().context("tell a member")).collect()
        })
    }
}

/// Where nobody is seen, nothing is known of what is on, and nobody can be told.
fn all_unreachable_error(peers: &[PeerStatus]) -> Option<String> {
    let unreachable: Vec<String> =
        peers.iter().filter_map(|v| Some(format!("{}: {}", v.member.name, v.unreachable_reason()?))).collect();
    (unreachable.len() == peers.len()).then(|| MaintenanceChangeRefused::NoAgentReachable(&unreachable).to_string())
}

fn exit_code_for_acks(acks: &[MemberAcknowledgement]) -> ProgramExit {
    if acks.iter().all(MemberAcknowledgement::is_ok) { ProgramExit::Done } else { ProgramExit::Failed }
}

impl EnableMaintenanceRequest {
    /// Why it is not for this owner to switch on, if so.
    fn ownership_conflict(
        &self,
        current: Option<&MaintenanceRecord>,
        maintenance: &ClusterMaintenance,
    ) -> Option<String> {
        let others = current.filter(|n| n.owner() != self.owner);
        others.map(|other| MaintenanceChangeRefused::OwnedByOther(other).to_string()).or_else(|| {
            let (name, reason) = maintenance.read_errors().first()?;
            Some(MaintenanceChangeRefused::RecordsUnreadable(name, reason).to_string())
        })
    }

    /// The notice, in place of one that is on, if any. The same owner's goes on from when it began.
    fn to_record(
        &self,
        current: Option<&MaintenanceRecord>,
        revision: u64,
        now: u64,
        in_flight: &[UnfinishedOperation],
    ) -> MaintenanceRecord {
        let since = match current.filter(|n| n.owner() == self.owner).map(|n| &n.setting) {
            Some(MaintenanceSetting::On { since, .. }) => *since,
            Some(MaintenanceSetting::Off { .. }) | None => now,
        };
        let state = MaintenanceSetting::On {
            owner: self.owner.clone(),
            reason: self.reason.clone(),
            since,
            until: self.until_unix_secs,
        };
        let unfinished = current.iter().flat_map(|n| &n.unfinished).chain(in_flight).cloned().collect();
        MaintenanceRecord { revision, setting: state, scope: self.scope.clone(), unfinished }
    }

    /// Whether this notice says it already.
    fn matches_record(&self, current: &MaintenanceRecord) -> bool {
        matches!(&current.setting, MaintenanceSetting::On { owner, reason, until, .. }
            if *owner == self.owner && *reason == self.reason && until.abs_diff(self.until_unix_secs) <= END_TIME_TOLERANCE_SECS)
    }
}
