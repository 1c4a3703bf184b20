//! Samples the sessions, transactions and locks that a handover waits for.

use std::time::Instant;

use anyhow::Result;
use host::sql::{LossyUtf8Column, to_readable_error};
use protocol::rules::writer::grace::{MetadataLock, OpenTransaction, SAMPLE_INTERVAL, SessionSample};

use super::{ServerGate, server_error_code};

const ER_UNKNOWN_TABLE: u16 = 1109;

impl ServerGate {
    /// Returns what a handover waits for. None of the queries uses the temporary directory.
    pub(crate) fn sample_sessions(&mut self) -> Result<SessionSample> {
        if !self.single_writer {
            return Ok(SessionSample::default());
        }
        let (transactions, schema_change_count) = (self.list_transactions()?, self.count_schema_changes()?);
        let (sessions, is_ddl_in_progress) = self.list_sessions()?;
        // The locks come last, so that a session is killed as soon as possible after it was seen without one.
        let (locks, admin_user) = (self.list_locks()?, self.admin_user.clone());
        Ok(SessionSample { admin_user, sessions, is_ddl_in_progress, transactions, locks, schema_change_count })
    }

    /// Returns a list that is at most [`SAMPLE_INTERVAL`] old.
    fn list_transactions(&mut self) -> Result<Vec<OpenTransaction>> {
        if let Some((_, known)) = self.transactions.as_ref().filter(|(at, _)| at.elapsed() < SAMPLE_INTERVAL) {
            return Ok(known.clone());
        }
        let read_at = Instant::now();
        let rows: Vec<(u64, u64, LossyUtf8Column, bool, u64)> = self.query(
            "SELECT trx_mysql_thread_id, trx_id, CAST(trx_started AS CHAR), trx_started < NOW() - INTERVAL 1 SECOND, \
             trx_rows_modified FROM information_schema.INNODB_TRX",
        )?;
        let to_transaction = |(session_id, id, LossyUtf8Column(started_at), is_old, changed_rows)| OpenTransaction {
            session_id,
            id,
            started_at,
            is_old,
            changed_rows,
        };
        let transactions: Vec<_> = rows.into_iter().map(to_transaction).collect();
        self.transactions = Some((read_at, transactions.clone()));
        Ok(transactions)
    }

    fn count_schema_changes(&mut self) -> Result<u64> {
        let counters: Vec<(String, u64)> = self.query(
            "SHOW GLOBAL STATUS WHERE Variable_name RLIKE \
             '^Com_(alter|create|drop|rename|truncate|grant|revoke|optimize|analyze|repair)(?!_temporary)'",
        )?;
        Ok(counters.iter().map(|(_, count)| count).sum())
    }

    fn list_locks(&mut self) -> Result<Option<Vec<MetadataLock>>> {
        let query =
            "SELECT THREAD_ID, LOCK_MODE = 'MDL_SHARED_NO_READ_WRITE' FROM information_schema.METADATA_LOCK_INFO";
        let to_lock = |(session_id, blocks): (u64, Option<bool>)| MetadataLock {
            session_id,
            blocks_read_only: blocks == Some(true),
        };
        match self.try_query(query) {
            // An operator's `plugin_load` unloads the plugin. A table lock then fails the closing instead of delaying it.
            Err(error) if server_error_code(&error) == Some(ER_UNKNOWN_TABLE) => Ok(None),
            result => Ok(Some(result.map_err(to_readable_error)?.into_iter().map(to_lock).collect())),
        }
    }
}
