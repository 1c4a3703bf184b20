//! What this member keeps of maintenance: written by persons through the API, taken over from the other members'
//! agents, and ended by itself where its time is over and all is well.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use diagnostics::maintenance_exit::expire_maintenance_records;
use host::agent_api::client::AgentClient;
use host::agent_api::error_messages::{AgentErrorMessage, MaintenanceChangeSource};
use host::agent_api::responses::error_response;
use host::agent_api::routes::{AcceptedResponse, MaintenanceBody, MaintenanceOverrideBody};
use host::clock::unix_time_secs;
use host::config::MemberConfig;
use host::control_socket::ControlRequest;
use host::journal::Journal;
use host::log;
use host::log_reason::LogReason;
use host::state_store::StateStore;
use protocol::types::maintenance::{LocalMaintenance, MaintenanceRecord, MaintenanceRecords, MaintenanceScope};
use protocol::types::member::Member;
use serde_json::json;

use super::server::{AgentState, JsonBody, forward_to_supervisor};

/// How often the others are asked what they know.
const PEER_POLL_INTERVAL: Duration = Duration::from_secs(4);
/// How often it is told again that a maintenance should be over.
const EXPIRY_REMINDER_INTERVAL: Duration = Duration::from_secs(3600);

/// The one writer of this member's notices.
#[derive(Debug)]
pub(super) struct MaintenanceManager {
    config: MemberConfig,
    store: StateStore,
    journal: Journal,
    write_lock: Mutex<()>,
}

/// Why notices were not taken.
enum MaintenanceUpdateError {
    /// They make no sense.
    Invalid(String),
    /// Something else holds already.
    Refused(String),
    /// They could not be written.
    WriteFailed(anyhow::Error),
}

impl MaintenanceManager {
    /// Begins to listen to the others.
    pub(super) fn spawn(config: &MemberConfig) -> Result<Arc<MaintenanceManager>> {
        let store = StateStore::in_dir(&config.paths.state_dir);
        let journal = Journal::in_dir(store.dir());
        let manager =
            Arc::new(MaintenanceManager { config: config.clone(), store, journal, write_lock: Mutex::default() });
        let thread_manager = Arc::clone(&manager);
        std::thread::Builder::new().name("maintenance".into()).spawn(move || {
            let mut last_reminder = None;
            loop {
                thread_manager.merge_peer_records();
                thread_manager.expire_records(&mut last_reminder);
                std::thread::sleep(PEER_POLL_INTERVAL);
            }
        })?;
        Ok(manager)
    }

    fn load_local_state(&self) -> LocalMaintenance {
        self.store.load_maintenance(unix_time_secs(), &self.config.cluster)
    }

    fn client(&self) -> AgentClient {
        AgentClient::from_config(&self.config)
    }

    fn is_member(&self, name: &str) -> bool {
        self.config.cluster.member(name).is_some()
    }

    /// Notices that a person sends. All are taken, or none.
    fn apply_operator_update(&self, body: MaintenanceBody) -> Result<String, MaintenanceUpdateError> {
        let _guard = self.write_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let (now, mut local) = (unix_time_secs(), self.load_local_state());
        let validate = |record: &MaintenanceRecord| match &record.scope {
            MaintenanceScope::Member(name) if !self.is_member(name) => {
                Some(format!("scope: there is no member {name:?}"))
            }
            _ => record.validation_error(now),
        };
        if let Some(reason) = body.records.iter().find_map(validate) {
            return Err(MaintenanceUpdateError::Invalid(reason));
        }
        if let Some(reason) = &local.read_error {
            if !body.replace_unreadable {
                return Err(MaintenanceUpdateError::Refused(
                    AgentErrorMessage::MaintenanceUnreadable(&reason).to_string(),
                ));
            }
            log::warn("maintenance.set_aside", &[("why", reason)]);
            self.journal.record_event("maintenance.set_aside", json!({ "why": reason }));
            self.store.quarantine_corrupt_maintenance_file().map_err(MaintenanceUpdateError::WriteFailed)?;
            local = self.load_local_state();
        }
        let newer = body.records.iter().find_map(|n| local.records.for_scope(&n.scope).filter(|known| *known > n));
        if let Some(known) = newer {
            return Err(MaintenanceUpdateError::Refused(AgentErrorMessage::NewerMaintenanceRecord(known).to_string()));
        }
        let after = local.records.clone().merged_with(&body.records);
        self.persist_records(&local.records, &after, &MaintenanceChangeSource::Operator.to_string())
            .map_err(MaintenanceUpdateError::WriteFailed)?;
        let descriptions: Vec<String> = body.records.iter().map(MaintenanceRecord::to_string).collect();
        Ok(descriptions.join("; "))
    }

    /// Writes what has changed, and tells it.
    fn persist_records(&self, before: &MaintenanceRecords, after: &MaintenanceRecords, from: &str) -> Result<()> {
        if before == after {
            return Ok(());
        }
        self.store.save_maintenance(after).context("keep the notices of maintenance")?;
        for record in after.iter().filter(|n| before.for_scope(&n.scope) != Some(n)) {
            let event = if record.is_on() { "maintenance.on" } else { "maintenance.off" };
            log::warn(
                event,
                &[("scope", &record.scope), ("epoch", &record.revision), ("from", &from), ("notice", record)],
            );
            self.journal.record_event(event, json!({ "from": from, "notice": record }));
        }
        Ok(())
    }

    /// Takes over what the others know better. What cannot be read here is left to a person.
    fn merge_peer_records(&self) {
        let others: Vec<&Member> =
            self.config.cluster.members.iter().filter(|m| m.name != self.config.instance).collect();
        for (member, remote) in others.iter().zip(self.client().fetch_maintenance(&others)) {
            let Ok(remote) = remote else { continue };
            let _guard = self.write_lock.lock().unwrap_or_else(PoisonError::into_inner);
            let local = self.load_local_state();
            if local.read_error.is_some() {
                return;
            }
            let theirs = remote.records.retain_members(|name| self.is_member(name));
            let after = local.records.clone().merged_with(&theirs);
            self.persist_or_log_error(
                &local.records,
                &after,
                &MaintenanceChangeSource::Agent(&member.name).to_string(),
            );
        }
    }

    fn persist_or_log_error(&self, before: &MaintenanceRecords, after: &MaintenanceRecords, from: &str) {
        if let Err(e) = self.persist_records(before, after, from) {
            log::error("maintenance.not_kept", &[("why", &format!("{e:#}"))]);
        }
    }

    /// A maintenance whose time is over ends only where all is well; the first member that is seen looks.
    fn expire_records(&self, last_reminder: &mut Option<Instant>) {
        let now = unix_time_secs();
        let local = self.load_local_state();
        let expired: Vec<&MaintenanceRecord> = local.records.iter().filter(|n| n.is_expired(now)).collect();
        if expired.is_empty() {
            *last_reminder = None;
            if local.records.iter().all(|n| n.unfinished.is_empty()) {
                return;
            }
        }
        let members: Vec<&Member> = self.config.cluster.members.iter().collect();
        let peers = self.client().poll_members(&members);
        let first = peers.iter().find(|v| v.observation().is_some());
        if first.is_some_and(|v| v.member.name == self.config.instance)
            && let Some(after) =
                expire_maintenance_records(&self.config.cluster, self.config.auto_recovery, &peers, now)
        {
            let _guard = self.write_lock.lock().unwrap_or_else(PoisonError::into_inner);
            let before = self.load_local_state();
            let merged = before.records.clone().merged_with(&after);
            self.persist_or_log_error(&before.records, &merged, &MaintenanceChangeSource::Expiry.to_string());
        }
        let still_expired = self.load_local_state().records.iter().any(|n| n.is_expired(now));
        if still_expired && last_reminder.is_none_or(|at| at.elapsed() > EXPIRY_REMINDER_INTERVAL) {
            *last_reminder = Some(Instant::now());
            for record in expired {
                log::warn("maintenance.expired", &[("notice", record), ("why", &LogReason::MaintenanceStillOn)]);
                self.journal.record_event("maintenance.expired", json!({ "notice": record }));
            }
        }
    }
}

pub(super) async fn handle_get_maintenance(State(agent): State<Arc<AgentState>>) -> Response {
    let manager = Arc::clone(&agent.maintenance);
    match tokio::task::spawn_blocking(move || manager.load_local_state()).await {
        Ok(local) => Json(local).into_response(),
        Err(e) => error_response(StatusCode::INTERNAL_SERVER_ERROR, e.to_string()),
    }
}

pub(super) async fn handle_set_maintenance(
    State(agent): State<Arc<AgentState>>,
    body: JsonBody<MaintenanceBody>,
) -> Response {
    let body = match body {
        Ok(Json(body)) => body,
        Err(rejection) => return error_response(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    let manager = Arc::clone(&agent.maintenance);
    match tokio::task::spawn_blocking(move || manager.apply_operator_update(body)).await {
        Ok(Ok(message)) => Json(AcceptedResponse { message }).into_response(),
        Ok(Err(MaintenanceUpdateError::Invalid(reason))) => error_response(StatusCode::BAD_REQUEST, reason),
        Ok(Err(MaintenanceUpdateError::Refused(reason))) => error_response(StatusCode::CONFLICT, reason),
        Ok(Err(MaintenanceUpdateError::WriteFailed(e))) => {
            error_response(StatusCode::SERVICE_UNAVAILABLE, format!("{e:#}"))
        }
        Err(e) => error_response(StatusCode::INTERNAL_SERVER_ERROR, e.to_string()),
    }
}

pub(super) async fn handle_maintenance_override(
    State(agent): State<Arc<AgentState>>,
    body: JsonBody<MaintenanceOverrideBody>,
) -> Response {
    forward_to_supervisor(&agent, body, |b| ControlRequest::OverrideMaintenance {
        requested_by: b.owner,
        reason: b.reason,
        duration_secs: b.lease_secs,
    })
    .await
}
