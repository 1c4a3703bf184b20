//! Gives dumped events the status that they have in the cluster.
//!
//! Only the member that runs an event knows whether it is enabled. All others show `DISABLE ON SLAVE`, so the status
//! comes from the replicated records that the agents keep.

use anyhow::{Context, Result};
use host::sql::{LossyUtf8Column, quote_literal};
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::DumpSelection;
use crate::strip_definers::skip_quoted_name;

const ER_NO_SUCH_TABLE: u16 = 1146;
const EVENT_PREFIX: &[u8] = b"/*!50106 CREATE*/ /*!50117 DEFINER=CURRENT_USER*/ /*!50106 EVENT ";
const UNKNOWN_STATUS: &[u8] = b" PRESERVE DISABLE ON SLAVE ";

/// The events whose status the dumped server does not know, each with whether it is recorded as enabled.
#[derive(Debug, Clone, Default)]
pub struct EventStatuses(Vec<(String, Option<bool>)>);

impl EventStatuses {
    pub fn read(server: &mut Conn, selection: &DumpSelection) -> Result<EventStatuses> {
        if !selection.tables.is_empty() {
            return Ok(EventStatuses::default());
        }
        let database = quote_literal(&selection.database);
        let query = |enabled: &str| {
            format!(
                "SELECT name, {enabled} FROM mysql.event e WHERE status = 'SLAVESIDE_DISABLED' \
                 AND BINARY db = IF(@@lower_case_table_names, LOWER({database}), {database})"
            )
        };
        let recorded = "(SELECT enabled FROM mariadb_galera.scheduled_events r WHERE BINARY r.db = BINARY e.db \
                        AND BINARY r.name = BINARY e.name AND r.modified >= UNIX_TIMESTAMP(e.modified))";
        let rows: Vec<(LossyUtf8Column, Option<bool>)> = match server.query(query(recorded)) {
            // The table exists only if the event scheduler has been in use.
            Err(mysql::Error::MySqlError(error)) if error.code == ER_NO_SUCH_TABLE => server.query(query("NULL")),
            rows => rows,
        }
        .context("could not read the status of the events")?;
        Ok(EventStatuses(rows.into_iter().map(|(LossyUtf8Column(name), enabled)| (name, enabled)).collect()))
    }

    /// Returns the names of the events that have no current record, and therefore stay disabled.
    pub(crate) fn unrecorded(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|(_, enabled)| enabled.is_none()).map(|(name, _)| name.as_str())
    }

    /// Returns `line` with the recorded status, or `None` if the line does not start such an event.
    pub(crate) fn replace_status(&self, line: &[u8]) -> Option<Vec<u8>> {
        let named = line.strip_prefix(EVENT_PREFIX)?;
        let schedule = skip_quoted_name(named)?;
        let quoted = str::from_utf8(named.strip_suffix(schedule)?).ok()?;
        let quote = quoted.get(..1)?;
        let name = quoted.strip_prefix(quote)?.strip_suffix(quote)?.replace(&quote.repeat(2), quote);
        let enabled = self.0.iter().find(|(known, _)| *known == name)?.1?;
        let status_at = schedule.windows(UNKNOWN_STATUS.len()).position(|window| window == UNKNOWN_STATUS)?;
        let (header, rest) = line.split_at_checked(line.len() - schedule.len() + status_at)?;
        let status: &[u8] = if enabled { b" PRESERVE ENABLE " } else { b" PRESERVE DISABLE " };
        Some([header, status, rest.strip_prefix(UNKNOWN_STATUS)?].concat())
    }
}
