//! Runs each scheduled event on one member.
//!
//! `mysql.event` is not row-replicated. Only the member that executed `CREATE EVENT` or `ALTER EVENT` knows whether the
//! event is enabled, and an SST overwrites that. Each agent therefore publishes what it knows to a replicated table,
//! and adjusts its member's statuses to that table. `mariadbd` starts with the scheduler off, and the agent turns it
//! on only after this adjustment.

mod rules;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use host::config::MemberConfig;
use host::files::{read_if_exists, write_atomically};
use host::log;
use host::sql::{self, LossyUtf8Column, quote_identifier, quote_literal};
use mysql::Conn;
use mysql::prelude::Queryable;

use self::rules::{EventAction, EventRecord, EventStatus, LocalEvent, decide_event_action};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Delay before a member claims an event or reports it as unrecorded. It gives the previous owner time to pause its
/// scheduler, and a member that executed `DISABLE` time to publish it.
const TAKEOVER_DELAY: Duration = Duration::from_secs(5);
const RECORDS_TABLE: &str = "mariadb_galera.scheduled_events";
/// File in the run directory that identifies the `mariadbd` whose scheduler the agent has turned on. If that
/// scheduler is off, an operator turned it off.
const STARTED_MARKER: &str = "event-scheduler-started";

/// Identifies a scheduled event by database, name and creation time. The time distinguishes an event from a dropped one
/// of the same name.
type EventKey = (String, String, u64);

/// Starts the thread that manages this member's events, unless the `event_scheduler` property is false.
pub fn spawn_event_reconciler(config: &MemberConfig) -> std::io::Result<()> {
    if !config.event_scheduler {
        return Ok(());
    }
    let mut reconciler = EventReconciler { config: config.clone(), delayed: BTreeMap::new() };
    let run = move || {
        let mut last_failure = None;
        loop {
            let failure = reconciler.poll().err().map(|error| format!("{error:#}"));
            if let Some(reason) = failure.as_ref().filter(|_| failure != last_failure) {
                log::warn("events.reconcile_failed", &[("reason", reason)]);
            }
            last_failure = failure;
            std::thread::sleep(POLL_INTERVAL);
        }
    };
    std::thread::Builder::new().name("events".into()).spawn(run).map(drop)
}

/// An action that waits for [`TAKEOVER_DELAY`].
struct DelayedAction {
    action: EventAction,
    modified: u64,
    due_since: Instant,
    reported: bool,
}

struct EventReconciler {
    config: MemberConfig,
    delayed: BTreeMap<EventKey, DelayedAction>,
}

impl EventReconciler {
    fn connect(&self) -> mysql::Result<Conn> {
        let mut connection = sql::connect(&self.config.mariadb.socket, &self.config.mariadb.admin_user)?;
        connection.query_drop(
            "SET NAMES utf8mb4, sql_mode = '', time_zone = '+00:00', autocommit = 1, lock_wait_timeout = 1",
        )?;
        Ok(connection)
    }

    /// Returns a text that changes whenever the scheduler is reset to off: when `mariadbd` starts, and when
    /// `mariadb-upgrade` has run (`SET GLOBAL event_scheduler = ORIGINAL`). Returns `None` if `mariadbd` is stopped.
    fn identify_server_run(&self) -> Option<String> {
        let modified = |path: &std::path::Path| path.metadata().and_then(|metadata| metadata.modified()).ok();
        let server = &self.config.mariadb;
        let upgraded = ["mysql_upgrade_info", "mariadb_upgrade_info"].map(|name| modified(&server.data_dir.join(name)));
        Some(format!("{:?} {upgraded:?}", modified(&server.socket)?))
    }

    fn poll(&mut self) -> Result<()> {
        let previously_delayed = std::mem::take(&mut self.delayed);
        let Some(server_run) = self.identify_server_run() else { return Ok(()) };
        let mut connection = self.connect().context("could not connect to mariadbd")?;
        let marker = self.config.paths.run_dir.join(STARTED_MARKER);
        let mut is_on = |statement: &str| {
            sql::query_name_value_pairs(&mut connection, statement).map(|rows| rows.iter().any(|(_, v)| v == "ON"))
        };
        if !is_on("SHOW GLOBAL STATUS LIKE 'wsrep_ready'")? {
            // Another member may take over while this one is outside the primary component.
            if is_on("SHOW GLOBAL VARIABLES LIKE 'event_scheduler'")? {
                write_atomically(&marker, b"", 0o640)?;
                connection.query_drop("SET GLOBAL event_scheduler = OFF")?;
                log::info("events.scheduler_paused", &[]);
            }
            return Ok(());
        }
        self.reconcile(&mut connection, previously_delayed)?;
        if read_if_exists(&marker)?.as_ref() != Some(&server_run) {
            connection.query_drop("SET GLOBAL event_scheduler = ON")?;
            write_atomically(&marker, server_run.as_bytes(), 0o640)?;
            log::info("events.scheduler_started", &[]);
        }
        Ok(())
    }

    fn reconcile(&mut self, connection: &mut Conn, mut previous: BTreeMap<EventKey, DelayedAction>) -> Result<()> {
        connection.query_drop("SET SESSION wsrep_sync_wait = 1")?;
        // Records first: the event of every record that was read is then visible too, unless it was dropped.
        let mut records = read_records(connection).context("could not read the event records")?;
        let events = read_events(connection).context("could not read mysql.event")?;
        let view: Vec<String> = if events.is_empty() {
            Vec::new()
        } else {
            connection.query("SELECT node_name FROM mysql.wsrep_cluster_members")?
        };
        let me = self.config.instance.clone();
        for (key, event) in events {
            let record = records.remove(&key);
            let Some(action) = decide_event_action(event, record.as_ref(), &me, &view) else { continue };
            let name = format!("{}.{}", key.0, key.1);
            if matches!(action, EventAction::Claim | EventAction::ReportUnrecorded) {
                let mut delayed = previous
                    .remove(&key)
                    .filter(|delayed| delayed.action == action && delayed.modified == event.modified)
                    .unwrap_or(DelayedAction {
                        action,
                        modified: event.modified,
                        due_since: Instant::now(),
                        reported: false,
                    });
                let is_due = delayed.due_since.elapsed() >= TAKEOVER_DELAY;
                if is_due && action == EventAction::ReportUnrecorded && !std::mem::replace(&mut delayed.reported, true)
                {
                    log::warn("events.unrecorded", &[("name", &name)]);
                }
                self.delayed.insert(key.clone(), delayed);
                if !is_due {
                    continue;
                }
            }
            self.execute(connection, action, &key, event, record.as_ref())
                .with_context(|| format!("could not update event {name}"))?;
        }
        for (key, _) in records.iter().filter(|(_, record)| record.owner == me) {
            connection.query_drop(format!(
                "DELETE FROM {RECORDS_TABLE} WHERE {} AND created = {}",
                match_name(key),
                key.2
            ))?;
        }
        Ok(())
    }

    fn execute(
        &self,
        connection: &mut Conn,
        action: EventAction,
        key: &EventKey,
        event: LocalEvent,
        record: Option<&EventRecord>,
    ) -> Result<()> {
        let (me, name) = (quote_literal(&self.config.instance), format!("{}.{}", key.0, key.1));
        match (action, record) {
            (EventAction::Publish, _) => connection.query_drop(format!(
                "REPLACE INTO {RECORDS_TABLE} VALUES ({}, {}, {}, {}, {}, {me})",
                quote_literal(&key.0),
                quote_literal(&key.1),
                key.2,
                event.modified,
                event.status == EventStatus::Enabled,
            ))?,
            (EventAction::Release, _) => {
                self.set_local_status(key, event, "DISABLE ON SLAVE")?;
                log::info("events.released", &[("name", &name)]);
            }
            (EventAction::Claim, Some(record)) => {
                // Of several members that claim at once, one wins. The others match no row or fail certification.
                connection.query_drop(format!(
                    "UPDATE {RECORDS_TABLE} SET owner = {me}, modified = {} WHERE {} AND enabled AND owner = {} AND modified = {}",
                    event.modified,
                    match_name(key),
                    quote_literal(&record.owner),
                    record.modified,
                ))?;
                let is_owner = |record: &EventRecord| record.enabled && record.owner == self.config.instance;
                if read_records(connection)?.get(key).is_some_and(is_owner) {
                    self.set_local_status(key, event, "ENABLE")?;
                    log::info("events.claimed", &[("name", &name), ("previous_owner", &record.owner)]);
                }
            }
            (EventAction::Claim | EventAction::ReportUnrecorded, _) => {}
        }
        Ok(())
    }

    /// Changes an event's status on this member only. Only `ALTER EVENT` updates the scheduler's queue, but it also
    /// overwrites the definer, the character sets and the modification time, so this function preserves them.
    /// `created` is an `ON UPDATE CURRENT_TIMESTAMP` column.
    fn set_local_status(&self, key: &EventKey, event: LocalEvent, status: &str) -> Result<()> {
        let (mut connection, this_event) = (self.connect()?, match_name(key));
        connection.query_drop("SET SESSION wsrep_on = OFF, SESSION sql_log_bin = OFF")?;
        let saved: Option<(LossyUtf8Column, String, String, String)> = connection.query_first(format!(
            "SELECT definer, IFNULL(character_set_client, ''), IFNULL(collation_connection, ''), IFNULL(db_collation, '') \
             FROM mysql.event WHERE {this_event} AND UNIX_TIMESTAMP(modified) = {}",
            event.modified
        ))?;
        let (LossyUtf8Column(definer), character_set, collation, db_collation) =
            saved.context("the event was changed in the meantime")?;
        let definer = match definer.rsplit_once('@').context("the definer has no host part")? {
            (role, "") => quote_identifier(role),
            (user, host) => format!("{}@{}", quote_identifier(user), quote_identifier(host)),
        };
        let (database, name) = (quote_identifier(&key.0), quote_identifier(&key.1));
        connection.query_drop(format!("ALTER DEFINER = {definer} EVENT {database}.{name} {status}"))?;
        Ok(connection.query_drop(format!(
            "UPDATE mysql.event SET created = created, modified = FROM_UNIXTIME({}), character_set_client = {}, \
             collation_connection = {}, db_collation = {} WHERE {this_event}",
            event.modified,
            quote_literal(&character_set),
            quote_literal(&collation),
            quote_literal(&db_collation),
        ))?)
    }
}

fn match_name((database, name, _): &EventKey) -> String {
    format!("db = {} AND name = {}", quote_literal(database), quote_literal(name))
}

/// Reads the replicated event records, and creates their table if it is missing.
fn read_records(connection: &mut Conn) -> Result<BTreeMap<EventKey, EventRecord>> {
    const ER_NO_SUCH_TABLE: u16 = 1146;
    let mut records = BTreeMap::new();
    let rows: Vec<mysql::Row> =
        match connection.query(format!("SELECT db, name, created, modified, enabled, owner FROM {RECORDS_TABLE}")) {
            Err(mysql::Error::MySqlError(error)) if error.code == ER_NO_SUCH_TABLE => {
                connection.query_drop(format!(
                    "CREATE TABLE IF NOT EXISTS {RECORDS_TABLE} (db VARCHAR(64), name VARCHAR(64), \
                     created BIGINT UNSIGNED NOT NULL, modified BIGINT UNSIGNED NOT NULL, enabled BOOL NOT NULL, \
                     owner VARCHAR(255) NOT NULL, PRIMARY KEY (db, name)) ENGINE=InnoDB COLLATE utf8mb4_bin"
                ))?;
                Vec::new()
            }
            rows => rows?,
        };
    for row in rows {
        let (LossyUtf8Column(database), LossyUtf8Column(name), created, modified, enabled, LossyUtf8Column(owner)) =
            mysql::from_row_opt(row)?;
        records.insert((database, name, created), EventRecord { enabled, modified, owner });
    }
    Ok(records)
}

fn read_events(connection: &mut Conn) -> mysql::Result<Vec<(EventKey, LocalEvent)>> {
    type EventRow = (LossyUtf8Column, LossyUtf8Column, u64, u64, String, bool);
    connection.query_map(
        "SELECT db, name, IFNULL(UNIX_TIMESTAMP(created), 0), IFNULL(UNIX_TIMESTAMP(modified), 0), status, \
         IFNULL(COALESCE(execute_at, ends) <= UTC_TIMESTAMP(), 0) FROM mysql.event",
        |(database, name, created, modified, status, expired): EventRow| {
            let status = match status.as_str() {
                "ENABLED" => EventStatus::Enabled,
                "DISABLED" => EventStatus::Disabled,
                _ => EventStatus::SlavesideDisabled,
            };
            ((database.0, name.0, created), LocalEvent { status, modified, expired })
        },
    )
}
