//! The thread that applies [`protocol::rules::lost_data`] to the local member.
//!
//! While the member awaits a restore, it fails its health check, and so does not become the writer. Without proxies
//! there is no writer, so the thread sets `read_only` for that time.

mod record;

use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use anyhow::{Context, Result};
use galera::position::Position;
use galera::timestamp::Timestamp;
use galera::uuid::Uuid;
use galera::wsrep::WsrepStatus;
use host::config::MemberConfig;
use host::files::disk_usage::readable_entries;
use host::mariadbd::datadir::DataDir;
use host::sql::{self, to_readable_error};
use host::state::backup_status_file::read_backup_status;
use host::state::server_marker::ServerMarker;
use host::{clock, log};
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::rules::lost_data::{RestoreWaitFacts, decide_restore_wait, find_stored_ahead, may_await_restore};
use protocol::types::lost_data::{LostDataRecord, LostDataStatus, RestoreWait};
use protocol::types::observation::Observation;
use protocol::types::server_process::ProcessId;
use tokio::sync::watch;

pub use self::record::accept_data;
use crate::cluster_poller::{SharedClusterPoll, latest_poll};
use crate::failure_log::FailureLog;
use crate::snapshot::ObservationSnapshot;

/// Poll interval until the member takes clients. It adds to the time of a first deploy.
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(200);
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A current read waits for flow control and schema changes. After a timeout, its session would stay on the server.
const STATEMENT_TIMEOUT: Duration = Duration::from_hours(24);
const MAX_CLOCK_SKEW: Duration = Duration::from_mins(5);

/// The observer's end of the thread.
pub(crate) struct LostDataMonitor(watch::Receiver<LostDataStatus>);

impl LostDataMonitor {
    pub(crate) fn spawn(
        config: MemberConfig,
        recent_snapshot: impl Fn() -> Option<Arc<ObservationSnapshot>> + Send + 'static,
        cluster_poll: SharedClusterPoll,
        wake_observer: SyncSender<()>,
    ) -> std::io::Result<LostDataMonitor> {
        let (publish, status) = watch::channel(LostDataStatus::default());
        let mut checker =
            LostDataChecker { config, cluster_poll, publish, wake_observer, had_tables: false, start: None };
        let run = move || {
            let mut failures = FailureLog::of_lost_data();
            loop {
                let result = recent_snapshot().map_or(Ok(FAST_POLL_INTERVAL), |own| checker.poll(&own.observation));
                std::thread::sleep(failures.check(result).unwrap_or(POLL_INTERVAL));
            }
        };
        std::thread::Builder::new().name("lost-data".into()).spawn(run)?;
        Ok(LostDataMonitor(status))
    }

    /// Returns the status for `own`. A member without tables waits until the thread has checked its state UUID.
    pub(crate) fn status_for(&self, own: &Observation, config: &MemberConfig) -> LostDataStatus {
        let checked = self.0.borrow().clone();
        match serving_state_uuid(own) {
            None => LostDataStatus::default(),
            state_uuid if state_uuid == checked.state_uuid => checked,
            Some(_) => {
                let may_wait = may_await_restore(own)
                    && !ServerMarker::writer(&config.paths.run_dir).is_set()
                    && !has_application_tables(config);
                LostDataStatus { restore_wait: may_wait.then_some(RestoreWait::NotListed), ..LostDataStatus::default() }
            }
        }
    }
}

struct LostDataChecker {
    config: MemberConfig,
    cluster_poll: SharedClusterPoll,
    publish: watch::Sender<LostDataStatus>,
    wake_observer: SyncSender<()>,
    /// See [`RestoreWaitFacts::had_tables`].
    had_tables: bool,
    /// The cluster's position when the thread first saw it, as long as the storage has not been listed since.
    start: Option<(Position, Timestamp)>,
}

impl LostDataChecker {
    /// Returns the pause before the next poll.
    fn poll(&mut self, own: &Observation) -> Result<Duration> {
        let (Some(state_uuid), Some(process)) = (serving_state_uuid(own), &own.process) else {
            return Ok(FAST_POLL_INTERVAL);
        };
        let (previous, server) = (self.publish.borrow().clone(), &self.config.mariadb);
        let is_new = previous.state_uuid != Some(state_uuid);
        let mut connection = sql::connect_long_lived(&server.socket, &server.admin_user, STATEMENT_TIMEOUT)
            .map_err(to_readable_error)
            .context("could not connect to mariadbd")?;
        let record = record::read_record(&mut connection, state_uuid)?;
        if is_new {
            (self.had_tables, self.start) = (has_application_tables(&self.config), None);
        }
        let restore_wait = match is_new || previous.restore_wait.is_some() {
            true => self.decide_wait(&mut connection, own, state_uuid, &record)?,
            false => None,
        };
        if !self.config.single_writer {
            self.set_read_only(&mut connection, process.id(), restore_wait.is_some())?;
        }
        let status = LostDataStatus { state_uuid: Some(state_uuid), restore_wait, record };
        if self.publish.send_replace(status.clone()) != status {
            // If the channel is full, a wakeup is already pending.
            let _ = self.wake_observer.try_send(());
        }
        if status.restore_wait.is_some() {
            return Ok(FAST_POLL_INTERVAL);
        }
        if own.monitoring.host.has_backup_job && status.record.ahead.is_none() {
            self.check_for_reverted_disks(&mut connection, own, &status.record, is_new)?;
        }
        Ok(POLL_INTERVAL)
    }

    fn decide_wait(
        &self,
        connection: &mut Conn,
        own: &Observation,
        state_uuid: Uuid,
        record: &LostDataRecord,
    ) -> Result<Option<RestoreWait>> {
        let others = latest_poll(&self.cluster_poll)
            .map(|poll| poll.peers.iter().filter(|it| it.member.name != own.member.name).cloned().collect::<Vec<_>>());
        Ok(decide_restore_wait(&RestoreWaitFacts {
            state_uuid,
            own,
            others: others.as_deref(),
            has_had_writer: record::has_had_writer(connection)?,
            had_tables: self.had_tables,
            record,
        }))
    }

    /// Turns `read_only` on, or off if this thread turned it on.
    fn set_read_only(&self, connection: &mut Conn, server: ProcessId, is_on: bool) -> Result<()> {
        let marker = ServerMarker::awaiting_restore(&self.config.paths.run_dir);
        if !is_on && !marker.is_set() {
            return Ok(());
        }
        if connection.query_first("SELECT @@global.read_only").map_err(to_readable_error)? != Some(is_on) {
            marker.set(server)?;
            // With `wsrep_on`, setting `read_only` desyncs the member.
            let set = format!("SET GLOBAL read_only = {}", u8::from(is_on));
            let mut statements = ["SET SESSION wsrep_on = OFF", &set, "SET SESSION wsrep_on = DEFAULT"].into_iter();
            statements.try_for_each(|statement| connection.query_drop(statement)).map_err(to_readable_error)?;
        }
        if is_on { Ok(()) } else { marker.remove() }
    }

    fn check_for_reverted_disks(
        &mut self,
        connection: &mut Conn,
        own: &Observation,
        record: &LostDataRecord,
        is_new: bool,
    ) -> Result<()> {
        let Some(contents) = read_backup_status(&self.config.paths.run_dir).and_then(|status| status.contents) else {
            if is_new {
                let time = clock::now();
                self.start = Some((query_current_position(connection)?, time));
            }
            return Ok(());
        };
        let find_ahead = |position| find_stored_ahead(&contents, position, record, &own.member_state.epoch_history);
        let Some(observed) = own.wsrep.as_ref().and_then(WsrepStatus::position) else { return Ok(()) };
        // New commits may have overtaken the storage before it answered. Only then does the result rest on clocks.
        let mut ahead = self.start.and_then(|(position, time)| {
            find_ahead(position).find(|stored| stored.time < time.saturating_sub(MAX_CLOCK_SKEW))
        });
        if ahead.is_none() && find_ahead(observed).next().is_some() {
            ahead = find_ahead(query_current_position(connection)?).next();
        }
        if let Some(stored) = ahead {
            record::record_ahead(connection, stored.position.state_uuid(), &stored.to_string(), record)?;
            log::error("lost_data.found", &[("ahead", stored), ("position", &stored.position)]);
        }
        self.start = None;
        Ok(())
    }
}

/// Returns the cluster's state UUID if the member has the cluster's data and answers queries.
fn serving_state_uuid(own: &Observation) -> Option<Uuid> {
    let wsrep = own.wsrep.as_ref().filter(|wsrep| wsrep.is_primary() && wsrep.local_state.has_complete_state())?;
    wsrep.cluster_state_uuid.filter(|_| wsrep.ready && !wsrep.reject_queries)
}

/// Returns the member's position after it has applied every commit so far.
fn query_current_position(connection: &mut Conn) -> Result<Position> {
    let statements = ["SET SESSION wsrep_sync_wait = 1", "SELECT 1", "SET SESSION wsrep_sync_wait = 0"];
    statements.into_iter().try_for_each(|statement| connection.query_drop(statement)).map_err(to_readable_error)?;
    let (wsrep, _) = sql::query_wsrep_status(connection).map_err(to_readable_error)?;
    let current = wsrep.filter(|wsrep| wsrep.wsrep_on && wsrep.can_serve_clients());
    current.and_then(|wsrep| wsrep.position()).context("this member has left the cluster")
}

/// Counts a data directory that cannot be read as having tables.
fn has_application_tables(config: &MemberConfig) -> bool {
    const OWN_DATABASES: [&str; 4] = ["mysql", "sys", "performance_schema", "mariadb_galera"];
    let dir = &config.mariadb.data_dir;
    let has_table = |database: &String| {
        readable_entries(&dir.join(database)).any(|file| file.path().extension().is_some_and(|it| it == "frm"))
    };
    let databases = DataDir::new(dir).list_databases();
    databases.map_or(true, |all| all.iter().filter(|name| !OWN_DATABASES.contains(&name.as_str())).any(has_table))
}
