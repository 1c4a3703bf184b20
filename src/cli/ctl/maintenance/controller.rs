//! Turns maintenance mode on and off by sending a maintenance record to every member's agent.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use diagnostics::diagnosis::{diagnose, is_member_healthy};
use diagnostics::maintenance_exit::{check_maintenance_exit, predict_deferred_actions};
use diagnostics::member_table;
use diagnostics::unfinished_operations::operations_in_progress;
use host::agent_api::client::{AgentClient, describe_error, is_unreachable};
use host::agent_api::routes::{self, AcceptedResponse, MaintenanceOverrideBody, MaintenanceUpdateBody};
use host::clock::unix_time_secs;
use host::config::MemberConfig;
use host::print_line;
use host::program::command_line::find_member;
use protocol::exit_codes::ProgramExit;
use protocol::maintenance::{
    ActionInitiator, COOLDOWN_POLLS, ClusterMaintenance, MaintenanceGatedAction, check_maintenance_allows_action,
};
use protocol::types::cluster_topology::{Member, join_names};
use protocol::types::fence::MAX_FENCE_SECS;
use protocol::types::maintenance::{
    END_TIME_TOLERANCE_SECS, MaintenanceModeState, MaintenanceRecord, MaintenanceRecords, MaintenanceScope,
    UnfinishedOperation,
};
use protocol::types::observation::PeerStatus;
use terminal::wrap_indented;

use super::output::member_lists::{self, MemberAcknowledgement};
use super::output::{self, MaintenanceChangeRefused};
use super::{print_refusal, print_usage_error};

/// Time for which sending records to an unreachable member is retried.
const BROADCAST_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// An operator's request to turn maintenance mode on.
pub(super) struct EnableMaintenanceRequest {
    pub(super) scope: MaintenanceScope,
    pub(super) owner: String,
    pub(super) reason: String,
    pub(super) until_unix_secs: u64,
    pub(super) force: bool,
    pub(super) replace: bool,
}

/// Reads and changes maintenance mode across the cluster through the members' agents.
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

    /// Returns a usage error if `scope` names a member that is not in the cluster.
    fn unknown_member_error(&self, scope: &MaintenanceScope) -> Option<String> {
        match scope {
            MaintenanceScope::Member(name) => find_member(&self.config.cluster, name).err().map(|e| e.to_string()),
            MaintenanceScope::Cluster => None,
        }
    }

    pub(super) fn print_status(&self, json: bool) -> ProgramExit {
        let peers = self.poll_members();
        if json {
            print_line!("{:#}", member_lists::maintenance_status_to_json(&peers));
        } else {
            print_line!("{}", member_lists::render_maintenance_status(&self.config.cluster, &peers));
        }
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
        // Updating a maintenance that is already on interrupts no operation.
        let in_flight = if current.is_some() { Vec::new() } else { operations_in_progress(&peers, &request.scope) };
        if !in_flight.is_empty() && !request.force {
            print_line!("Operations in progress:\n{}", member_lists::render_unfinished_operations(&in_flight));
            return Ok(print_refusal(&MaintenanceChangeRefused::OperationInProgress));
        }
        let revision = maintenance.records().next_revision(&request.scope);
        let same = current.filter(|n| request.matches_record(n)).cloned();
        let record = same.unwrap_or_else(|| request.to_record(current, revision, now, &in_flight));
        // An operator names a member that is gone, so it is neither waited for nor required to acknowledge.
        let is_named = |name: &str| request.scope == MaintenanceScope::Member(name.to_owned());
        let is_lost = |peer: &PeerStatus| peer.observation().is_none() && is_named(&peer.member.name);
        let recipients: Vec<PeerStatus> = peers.iter().filter(|peer| !is_lost(peer)).cloned().collect();
        let records = maintenance.records().clone().with_record(record.clone());
        let acks = self.broadcast_records(&recipients, &records, request.replace)?;
        for lost in peers.iter().filter(|peer| is_lost(peer)) {
            print_line!("{} is not reachable. It copies the change if it returns.", lost.member.name);
        }
        print_line!("{}\n{}", wrap_indented("", &format!("{record}.")), member_lists::render_acknowledgements(&acks));
        if !in_flight.is_empty() {
            print_line!(
                "Finish these operations manually; status lists them until the member is healthy:\n{}",
                member_lists::render_unfinished_operations(&in_flight)
            );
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
            // Resend the records anyway: members that were down may have missed the end of the maintenance.
            let acks = self.broadcast_records(&peers, maintenance.records(), false)?;
            let other = maintenance.records().iter().find(|n| n.is_on());
            print_line!(
                "{}\n{}",
                wrap_indented("", &output::maintenance_already_off_message(&scope, current, other)),
                member_lists::render_acknowledgements(&acks)
            );
            return Ok(exit_code_for_acks(&acks));
        }
        let diagnosis = diagnose(&self.config.cluster, &peers);
        let planned = predict_deferred_actions(&self.config.cluster, self.config.auto_recovery, &peers, &scope);
        print_line!(
            "{}\n{diagnosis}\n{}",
            member_table::render_member_table(&peers),
            member_lists::render_deferred_actions(&planned)
        );
        if let (Err(reason), false) = (check_maintenance_exit(&scope, &diagnosis, &planned), force) {
            return Ok(print_refusal(&MaintenanceChangeRefused::NotReady(&reason)));
        }
        let is_healthy = |name: &str| is_member_healthy(&diagnosis.members, name);
        let unfinished = current
            .map(|n| n.unfinished.iter().filter(|u| !is_healthy(&u.member)).cloned().collect())
            .unwrap_or_default();
        let state = MaintenanceModeState::Off { ended_by: operator.to_owned(), ended_at: now };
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
        print_line!("{}\n{}", wrap_indented("", &format!("{record}.")), member_lists::render_acknowledgements(&acks));
        print_line!("Automatic recovery resumes after {COOLDOWN_POLLS} more checks on each member.");
        Ok(exit_code_for_acks(&acks))
    }

    pub(super) fn grant_start_override(&self, name: &str, operator: &str, reason: &str) -> Result<ProgramExit> {
        if let Some(reason) = self.unknown_member_error(&MaintenanceScope::Member(name.to_owned())) {
            return Ok(print_usage_error(&reason));
        }
        let member = self.config.cluster.member(name).with_context(|| format!("could not find member {name}"))?;
        let peers = self.poll_members();
        let observations = peers.iter().filter_map(PeerStatus::observation);
        if observations.clone().any(|observation| {
            observation.member.name == name && observation.process.as_ref().is_some_and(|p| !p.is_offline_run)
        }) {
            print_line!("{name} is already running; no override is needed.");
            return Ok(ProgramExit::Done);
        }
        // Do not grant an unnecessary override: it could be consumed during the next maintenance.
        if peers.iter().all(|v| v.observation().is_some())
            && check_maintenance_allows_action(
                MaintenanceGatedAction::Start,
                ActionInitiator::Automatic,
                name,
                &ClusterMaintenance::from_observations(observations),
            )
            .is_ok()
        {
            let message = format!(
                "Maintenance is not on, so it is not keeping {name} from starting. See galera-start.log there."
            );
            print_line!("{}", wrap_indented("", &message));
            return Ok(ProgramExit::Done);
        }
        let body = MaintenanceOverrideBody {
            owner: operator.to_owned(),
            reason: reason.to_owned(),
            lease_secs: MAX_FENCE_SECS,
        };
        let reply = self.client.send_command(member, routes::MAINTENANCE_OVERRIDE, &body)?;
        let message = format!("{reply}. Follow its progress in galera-start.log or with `galera-ctl status`.");
        print_line!("{}", wrap_indented("", &message));
        Ok(ProgramExit::Done)
    }

    /// Sends `records` to all members in parallel, retrying unreachable ones for up to `BROADCAST_TIMEOUT`.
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
            let waiting =
                format!("not reachable: {}; retrying for up to {timeout_secs} s ...", join_names(unreachable));
            eprintln!("{}", wrap_indented("", &waiting));
        }
        let started_at = Instant::now();
        // Drop leftover records of deleted instances, which the agents would reject.
        let records = records.clone().retain_deployed_members(|name| self.config.cluster.member(name).is_some());
        let body = MaintenanceUpdateBody { records, replace_unreadable };
        let send = |member: &Member| self.client.post::<_, AcceptedResponse>(member, routes::MAINTENANCE, &body);
        std::thread::scope(|scope| {
            let handles: Vec<_> = peers
                .iter()
                .map(|PeerStatus { member, .. }| {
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
            handles
                .into_iter()
                .map(|a| a.join().ok().context("a thread that sends the maintenance records panicked"))
                .collect()
        })
    }
}

/// Returns a refusal if no agent is reachable, since maintenance mode can then be neither read nor changed.
fn all_unreachable_error(peers: &[PeerStatus]) -> Option<String> {
    let unreachable: Vec<String> =
        peers.iter().filter_map(|v| Some(format!("{}: {}", v.member.name, v.unreachable_reason()?))).collect();
    (unreachable.len() == peers.len()).then(|| MaintenanceChangeRefused::NoAgentReachable(&unreachable).to_string())
}

fn exit_code_for_acks(acks: &[MemberAcknowledgement]) -> ProgramExit {
    if acks.iter().all(MemberAcknowledgement::is_ok) { ProgramExit::Done } else { ProgramExit::Failed }
}

impl EnableMaintenanceRequest {
    /// Returns a refusal if another owner has turned maintenance mode on, or a member's records are unreadable.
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

    /// Builds the record that replaces `current`. Keeps the start time if the owner is unchanged.
    fn to_record(
        &self,
        current: Option<&MaintenanceRecord>,
        revision: u64,
        now: u64,
        in_flight: &[UnfinishedOperation],
    ) -> MaintenanceRecord {
        let since = match current.filter(|n| n.owner() == self.owner).map(|n| &n.setting) {
            Some(MaintenanceModeState::On { since, .. }) => *since,
            Some(MaintenanceModeState::Off { .. }) | None => now,
        };
        let state = MaintenanceModeState::On {
            owner: self.owner.clone(),
            reason: self.reason.clone(),
            since,
            until: self.until_unix_secs,
        };
        let unfinished = current.iter().flat_map(|n| &n.unfinished).chain(in_flight).cloned().collect();
        MaintenanceRecord { revision, setting: state, scope: self.scope.clone(), unfinished }
    }

    /// Returns whether `current` already has this request's owner, reason and (approximate) end time.
    fn matches_record(&self, current: &MaintenanceRecord) -> bool {
        matches!(&current.setting, MaintenanceModeState::On { owner, reason, until, .. }
            if *owner == self.owner && *reason == self.reason && until.abs_diff(self.until_unix_secs) <= END_TIME_TOLERANCE_SECS)
    }
}
