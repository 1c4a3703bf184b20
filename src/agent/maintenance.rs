//! This member's maintenance mode records. Operators write them through the API, and agents copy newer records from
//! each other.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use diagnostics::maintenance_exit::prune_unfinished_operations;
use host::agent_api::client::AgentClient;
use host::agent_api::routes::MaintenanceUpdateBody;
use host::clock::unix_time_secs;
use host::config::MemberConfig;
use host::log;
use host::state::journal::Journal;
use host::state::state_store::StateStore;
use protocol::types::cluster_topology::Member;
use protocol::types::maintenance::{LocalMaintenanceRecords, MaintenanceRecord, MaintenanceRecords, MaintenanceScope};
use serde_json::json;

/// Interval at which the other agents are polled for newer maintenance records.
const PEER_POLL_INTERVAL: Duration = Duration::from_secs(4);
/// Interval between `maintenance.expired` warnings while an expired maintenance is still on.
const EXPIRY_REMINDER_INTERVAL: Duration = Duration::from_hours(1);

/// Updates this member's maintenance records from operator requests and peers. Nothing else writes them.
#[derive(Debug)]
pub(crate) struct MaintenanceManager {
    config: MemberConfig,
    store: StateStore,
    journal: Journal,
    write_lock: Mutex<()>,
}

/// The reason why an operator's update of the maintenance records was rejected.
pub(crate) enum MaintenanceUpdateError {
    /// A maintenance record in the operator's update failed validation.
    Invalid(String),
    /// The update was refused because a newer maintenance record exists, or the stored records are unreadable.
    Refused(String),
    WriteFailed(anyhow::Error),
}

impl MaintenanceManager {
    /// Creates the manager and starts the thread that merges the peers' records.
    pub(crate) fn spawn(config: &MemberConfig) -> Result<Arc<MaintenanceManager>> {
        let store = StateStore::in_dir(&config.paths.state_dir);
        let journal = Journal::in_dir(store.dir());
        let manager =
            Arc::new(MaintenanceManager { config: config.clone(), store, journal, write_lock: Mutex::default() });
        let thread_manager = Arc::clone(&manager);
        std::thread::Builder::new().name("maintenance".into()).spawn(move || {
            let mut last_reminder = None;
            loop {
                thread_manager.merge_peer_records();
                thread_manager.prune_records();
                thread_manager.remind_if_expired(&mut last_reminder);
                std::thread::sleep(PEER_POLL_INTERVAL);
            }
        })?;
        Ok(manager)
    }

    pub(crate) fn load_local_state(&self) -> LocalMaintenanceRecords {
        self.store.load_maintenance(unix_time_secs(), &self.config.cluster)
    }

    fn client(&self) -> AgentClient {
        AgentClient::from_config(&self.config)
    }

    fn is_member(&self, name: &str) -> bool {
        self.config.cluster.member(name).is_some()
    }

    /// Stores the records that an operator sent, either all or none. Returns a description of them.
    pub(crate) fn apply_operator_update(&self, body: MaintenanceUpdateBody) -> Result<String, MaintenanceUpdateError> {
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
                return Err(MaintenanceUpdateError::Refused(format!(
                    "this member's maintenance records are unreadable: {reason}"
                )));
            }
            log::warn("maintenance.file_quarantined", &[("reason", reason)]);
            self.journal.record_event("maintenance.file_quarantined", json!({ "reason": reason }));
            self.store.quarantine_corrupt_maintenance_file().map_err(MaintenanceUpdateError::WriteFailed)?;
            local = self.load_local_state();
        }
        let newer = body
            .records
            .iter()
            .find_map(|n| local.records.for_scope(&n.scope).filter(|known| known.conflicts_with_older(n)));
        if let Some(known) = newer {
            return Err(MaintenanceUpdateError::Refused(format!(
                "a newer maintenance record exists (revision {}): {known}",
                known.revision
            )));
        }
        let after = local.records.clone().merged_with(&body.records);
        self.persist_records(&local.records, &after, "an operator").map_err(MaintenanceUpdateError::WriteFailed)?;
        let descriptions: Vec<String> = body.records.iter().map(MaintenanceRecord::to_string).collect();
        Ok(descriptions.join("; "))
    }

    /// Saves `after` if it differs from `before`, and logs and journals each changed record. `from` names the source of
    /// the change.
    fn persist_records(&self, before: &MaintenanceRecords, after: &MaintenanceRecords, from: &str) -> Result<()> {
        if before == after {
            return Ok(());
        }
        self.store.save_maintenance(after).context("could not save the maintenance records")?;
        for record in after.iter().filter(|n| before.for_scope(&n.scope) != Some(n)) {
            let event = if record.is_on() { "maintenance.on" } else { "maintenance.off" };
            let (scope, revision) = (&record.scope, &record.revision);
            if record.is_on() {
                log::warn(
                    "maintenance.on",
                    &[("scope", scope), ("revision", revision), ("from", &from), ("record", record)],
                );
            } else {
                log::info(
                    "maintenance.off",
                    &[("scope", scope), ("revision", revision), ("from", &from), ("record", record)],
                );
            }
            self.journal.record_event(event, json!({ "from": from, "record": record }));
        }
        Ok(())
    }

    /// Adopts newer records from the other members. Does nothing if the local file is unreadable, which an operator
    /// must resolve.
    fn merge_peer_records(&self) {
        let others: Vec<&Member> =
            self.config.cluster.members.iter().filter(|m| m.name != self.config.instance).collect();
        for (member, remote) in others.iter().zip(self.client().fetch_maintenance_records(&others)) {
            let Ok(remote) = remote else { continue };
            let _guard = self.write_lock.lock().unwrap_or_else(PoisonError::into_inner);
            let local = self.load_local_state();
            if local.read_error.is_some() {
                return;
            }
            let theirs = remote.records.retain_deployed_members(|name| self.is_member(name));
            let after = local.records.clone().merged_with(&theirs);
            self.persist_or_log_error(&local.records, &after, &format!("the agent of {}", member.name));
        }
    }

    fn persist_or_log_error(&self, before: &MaintenanceRecords, after: &MaintenanceRecords, from: &str) {
        if let Err(e) = self.persist_records(before, after, from) {
            log::error("maintenance.save_failed", &[("reason", &format!("{e:#}"))]);
        }
    }

    /// Drops the operations that have finished. Only the first reachable member in configuration order does that.
    fn prune_records(&self) {
        if self.load_local_state().records.iter().all(|record| record.unfinished.is_empty()) {
            return;
        }
        let peers = self.client().poll_members(&self.config.cluster.members.iter().collect::<Vec<_>>());
        let first = peers.iter().find(|peer| peer.observation().is_some_and(|o| o.maintenance.read_error.is_none()));
        if first.is_some_and(|peer| peer.member.name == self.config.instance)
            && let Some(after) = prune_unfinished_operations(&self.config.cluster, &peers)
        {
            let _guard = self.write_lock.lock().unwrap_or_else(PoisonError::into_inner);
            let before = self.load_local_state();
            let merged = before.records.clone().merged_with(&after);
            self.persist_or_log_error(&before.records, &merged, "this agent");
        }
    }

    fn remind_if_expired(&self, last_reminder: &mut Option<Instant>) {
        let local = self.load_local_state();
        let expired: Vec<_> =
            local.records.iter().filter(|record| record.is_expired(local.read_at_unix_secs)).collect();
        if expired.is_empty() {
            *last_reminder = None;
        } else if last_reminder.is_none_or(|at| at.elapsed() > EXPIRY_REMINDER_INTERVAL) {
            *last_reminder = Some(Instant::now());
            for record in expired {
                let reason = "maintenance stays on until an operator ends it";
                log::warn("maintenance.expired", &[("record", record), ("reason", &reason)]);
                self.journal.record_event("maintenance.expired", json!({ "record": record }));
            }
        }
    }
}
