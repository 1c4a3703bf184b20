//! Finds the [`Schema`] of this member, on a thread: there may be very many tables. The server is asked only when the
//! file of a definition has changed.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use mysql::prelude::Queryable;

use super::datadir::DataDir;
use super::sql;
use crate::cluster::memory::DataPrint;
use crate::cluster::schema::Schema;
use crate::config::MariaDb;

/// The shortest pause between two looks.
const EVERY: Duration = Duration::from_secs(10);
/// A pause is so many times as long as the look before it.
const RESTS: u32 = 50;
/// All of this stands in the files of definitions: no row is read for it.
const PRINT: &str = "SET STATEMENT max_statement_time = 300, lock_wait_timeout = 1 FOR \
    SELECT VERSION(), CONCAT(COUNT(*), '-', COALESCE(SUM(sum), 0)) FROM ( \
      SELECT CRC32(CONCAT_WS(' ', TABLE_SCHEMA, TABLE_NAME, ORDINAL_POSITION, COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE)) AS sum \
      FROM information_schema.COLUMNS WHERE TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') \
      UNION ALL SELECT CRC32(CONCAT_WS(' ', TABLE_SCHEMA, TABLE_NAME, INDEX_NAME, SEQ_IN_INDEX, COLUMN_NAME, NON_UNIQUE)) \
      FROM information_schema.STATISTICS WHERE TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') \
    ) AS all_of_them";

/// A schema, and the files that it was found with.
type Found = (Schema, DataPrint);

/// What was last found, and when it is looked for again; never while a look is under way.
#[derive(Debug)]
pub struct SchemaWatch(Mutex<(Option<Found>, Option<Instant>)>);

impl Default for SchemaWatch {
    fn default() -> SchemaWatch {
        SchemaWatch(Mutex::new((None, Some(Instant::now() + EVERY))))
    }
}

impl SchemaWatch {
    /// What was last found, at once. The member is Synced, and has committed up to `seqno`.
    pub fn ask(self: &Arc<Self>, server: &MariaDb, seqno: u64) -> Option<Schema> {
        let mut known = self.0.lock().ok()?;
        let (found, next) = &mut *known;
        if next.is_some_and(|next| Instant::now() >= next) {
            let (watch, server, before) = (Arc::clone(self), server.clone(), found.clone());
            let looks = std::thread::Builder::new().name("schema".into()).spawn(move || {
                let begun = Instant::now();
                let found = look(&server, seqno, before);
                if let Ok(mut known) = watch.0.lock() {
                    *known = (found, Some(Instant::now() + EVERY.max(begun.elapsed() * RESTS)));
                }
            });
            next.take_if(|_| looks.is_ok());
        }
        found.as_ref().map(|(schema, _)| schema.clone())
    }
}

/// None where that cannot be told now.
fn look(server: &MariaDb, to: u64, before: Option<Found>) -> Option<Found> {
    let datadir = DataDir::at(&server.data_dir);
    let definitions = || datadir.definitions().ok().filter(|_| !datadir.look().ddl_under_way());
    let files = definitions()?;
    if let Some((schema, _)) = before.filter(|(_, before)| *before == files) {
        return Some((Schema { to, ..schema }, files));
    }
    let mut connection = sql::connect_patiently(&server.socket, &server.admin_user).ok()?;
    let (version, print) = connection.query_first(PRINT).ok()??;
    // A table that is locked is left out, with a warning (ER_LOCK_WAIT_TIMEOUT, ER_WARN_I_S_SKIPPED_TABLE).
    let warnings: Vec<(String, u32, Vec<u8>)> = connection.query("SHOW WARNINGS").ok()?;
    let whole = warnings.iter().all(|(_, code, _)| ![1205, 1684].contains(code));
    let (_, from): (String, String) =
        connection.query_first("SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'").ok()??;
    (whole && definitions()? == files)
        .then_some((Schema { print, server: version, from: from.parse().ok()?, to }, files))
}
