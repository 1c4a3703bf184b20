//! Reads and changes the writer record.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use galera::node_name::instance_of;
use host::config::MemberConfig;
use host::sql::gtid_counter::start_gtids_of_epoch;
use host::sql::{quote_literal, to_readable_error};
use protocol::compatibility::{RELEASE, UnknownFormat};
use protocol::types::writer::{ViewNode, WriterRecord, WriterView};

use super::sessions::KILL_POLL_INTERVAL;
use super::{ServerGate, server_error_code};
use crate::commit_proof::count_write_sets;

/// Galera's error for a statement on a server that is outside the primary component, or rejects queries.
const ER_UNKNOWN_COM_ERROR: u16 = 1047;
const ER_NO_SUCH_TABLE: u16 = 1146;
const ER_LOCK_WAIT_TIMEOUT: u16 = 1205;
/// Time for which a dropped record table stays missing. A dump that is being loaded creates the table itself and then
/// locks it, which would deadlock with a concurrent `CREATE TABLE`.
const RECREATE_DELAY: Duration = Duration::from_secs(10);

/// Version of the record and of the election rule. A member that finds another version claims no term.
const RECORD_VERSION: u32 = 1;

/// An arbitrator is the only node without an address for clients.
const VIEW_QUERY: &str = "SELECT m.node_name, m.node_uuid, w.term, w.member, w.node_uuid, w.version, w.written_by, \
    w.is_read_only FROM mysql.wsrep_cluster_members m LEFT JOIN mariadb_galera.writer w ON w.id = 1 \
    WHERE m.node_incoming_address <> ''";

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ClaimOutcome {
    Replicated,
    /// Only this server has the claim, and must not open.
    NotReplicated,
}

/// Stores in the writer record whether applications may only read.
pub fn store_read_only_mode(config: &MemberConfig, is_on: bool) -> Result<()> {
    let gate = ServerGate::connect(config)?;
    let mut gate = gate.with_context(|| format!("mariadbd on {} accepts no connections", config.instance))?;
    gate.execute("SET SESSION wsrep_sync_wait = 3")?;
    // Without `wsrep_on`, the change would not be replicated.
    let update = format!("UPDATE mariadb_galera.writer SET is_read_only = {is_on} WHERE id = 1 AND @@wsrep_on");
    gate.change_record(&update, config)?;
    let stored: Vec<bool> = gate.query("SELECT is_read_only FROM mariadb_galera.writer WHERE id = 1")?;
    ensure!(stored == [is_on], "this member has no current writer record");
    Ok(())
}

impl ServerGate {
    /// Reads the record as far as this server has applied it, and creates its table if that is missing. Returns `None`
    /// outside the primary component.
    pub(crate) fn read_view(&mut self) -> Result<Option<WriterView>> {
        match self.try_query(VIEW_QUERY) {
            Ok(rows) => {
                self.record_read_at = Some(Instant::now());
                parse_view(rows).map(Some)
            }
            Err(error) if server_error_code(&error) == Some(ER_UNKNOWN_COM_ERROR) => Ok(None),
            Err(error) if server_error_code(&error) == Some(ER_NO_SUCH_TABLE) => {
                ensure!(
                    self.record_read_at.is_none_or(|at| at.elapsed() >= RECREATE_DELAY),
                    "the table mariadb_galera.writer has been dropped"
                );
                self.execute("CREATE DATABASE IF NOT EXISTS mariadb_galera")?;
                self.execute(
                    "CREATE TABLE IF NOT EXISTS mariadb_galera.writer (id INT PRIMARY KEY, term BIGINT UNSIGNED NOT NULL, \
                     member VARCHAR(255) NOT NULL, node_uuid CHAR(36) NOT NULL, version INT UNSIGNED NOT NULL, \
                     written_by VARCHAR(255) NOT NULL, is_read_only BOOL NOT NULL DEFAULT 0) ENGINE=InnoDB",
                )?;
                parse_view(self.query(VIEW_QUERY)?).map(Some)
            }
            Err(error) => Err(to_readable_error(error).context("could not read the writer record")),
        }
    }

    /// Reads the record after this server has applied every commit so far.
    pub(crate) fn read_current_view(&mut self) -> Result<WriterView> {
        parse_view(self.query(&format!("SET STATEMENT wsrep_sync_wait = 1 FOR {VIEW_QUERY}"))?)
    }

    /// Replaces the record in `view` with the next term, held by this member. Fails if the record has changed.
    pub(crate) fn claim(&mut self, view: &WriterView, config: &MemberConfig) -> Result<ClaimOutcome> {
        let node = view.node(&config.instance).context("this member is not in its own view")?;
        let (name, uuid, term) = (quote_literal(&node.name), quote_literal(&node.uuid), view.term());
        self.execute("USE mariadb_galera")?;
        // Without `wsrep_on`, the claim would not be replicated.
        let statement = match view.record {
            None => format!(
                "INSERT INTO writer (id, term, member, node_uuid, version, written_by) \
                 SELECT 1, 1, {name}, {uuid}, {RECORD_VERSION}, '{RELEASE}' FROM DUAL WHERE @@wsrep_on"
            ),
            Some(_) => format!(
                "UPDATE writer SET term = term + 1, member = {name}, node_uuid = {uuid}, version = {RECORD_VERSION}, \
                 written_by = '{RELEASE}' WHERE id = 1 AND term = {term} AND @@wsrep_on"
            ),
        };
        // The supervisor does this too, but perhaps only after the first clients have written.
        self.despite_locks(config, |gate| gate.run(|connection| start_gtids_of_epoch(connection, config)))
            .context("could not raise the GTID counter")?;
        let write_sets = self.run(count_write_sets)?;
        self.change_record(&statement, config).context("could not claim the role")?;
        ensure!(self.connection.affected_rows() == 1, "another member claimed the role first");
        let is_replicated = self.run(count_write_sets)? != write_sets;
        Ok(if is_replicated { ClaimOutcome::Replicated } else { ClaimOutcome::NotReplicated })
    }

    fn change_record(&mut self, statement: &str, config: &MemberConfig) -> Result<()> {
        self.despite_locks(config, |gate| gate.try_query::<mysql::Row>(statement).map(drop))
    }

    /// Runs `change`, and ends the sessions that block it. Any account that can read the release's tables can lock them,
    /// also on a read-only server. Without `single_writer`, no client waits for the change, so it just fails.
    fn despite_locks(
        &mut self,
        config: &MemberConfig,
        change: impl Fn(&mut ServerGate) -> mysql::Result<()> + Sync,
    ) -> Result<()> {
        let mut result = change(self);
        let is_blocked = result.as_ref().is_err_and(|error| server_error_code(error) == Some(ER_LOCK_WAIT_TIMEOUT));
        if is_blocked && self.single_writer {
            let mut other = ServerGate::connect(config)?.context("mariadbd accepts no connections")?;
            // While the statement waits, a client that reconnects queues behind it, and cannot lock the record again.
            result = std::thread::scope(|scope| {
                let retry = std::thread::Builder::new().spawn_scoped(scope, || change(self))?;
                while !retry.is_finished() {
                    other.end_sessions_that_lock_record().context("could not end the sessions that lock the record")?;
                    std::thread::sleep(KILL_POLL_INTERVAL);
                }
                retry.join().map_err(|_| anyhow!("the statement ended unexpectedly"))
            })?;
        }
        result.map_err(to_readable_error)
    }
}

/// A row of [`VIEW_QUERY`]. The columns of the record are null before the first election.
type ViewRow = (String, String, Option<u64>, Option<String>, Option<String>, Option<u32>, Option<String>, Option<bool>);

fn parse_view(rows: Vec<ViewRow>) -> Result<WriterView> {
    let mut view = WriterView { record: None, nodes: Vec::new() };
    for (name, uuid, term, holder_name, holder_uuid, version, written_by, is_read_only) in rows {
        if let Some((version, release)) = version.filter(|version| *version != RECORD_VERSION).zip(written_by) {
            let detail = format!("version {version} of the writer record instead of {RECORD_VERSION}");
            return Err(UnknownFormat { release, detail }.into());
        }
        view.nodes.push(ViewNode { name: instance_of(&name), uuid });
        let holder = holder_name.zip(holder_uuid).map(|(name, uuid)| ViewNode { name, uuid });
        view.record = term.zip(holder).map(|(term, holder)| WriterRecord {
            term,
            holder,
            is_read_only: is_read_only == Some(true),
        });
    }
    Ok(view)
}
