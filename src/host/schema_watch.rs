//! Finds the [`Schema`] of this member, on a thread: there may be very many tables. The server is asked only when the
//! file of a definition has changed.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use mysql::prelude::Queryable;

use super::datadir::DataDir;
use super::{odd_tables, sql};
use crate::cluster::memory::DataPrint;
use crate::cluster::schema::Schema;
use crate::config::MariaDb;
use crate::log;

/// The shortest pause between two looks.
const EVERY: Duration = Duration::from_secs(10);
/// A pause is so many times as long as the shorter of the last two looks: one slow look may only have met a stall.
const RESTS: u32 = 50;
/// The longest pause.
const AT_LEAST_EVERY: Duration = Duration::from_secs(3600);
/// From InnoDB's own dictionary, which locks no table. Never from `information_schema.COLUMNS`: that prepares each
/// view, and runs a client's functions in it with the rights of whoever asks. The tables behind a full-text index have
/// numbers in their names that differ between members.
const PRINT: &str = "SET STATEMENT max_statement_time = 300 FOR \
    SELECT VERSION(), CONCAT(COUNT(*), '-', COALESCE(SUM(CRC32(CONCAT(name, ' ', parts))), 0)) FROM ( \
      SELECT MAX(name) AS name, SUM(part) AS parts FROM ( \
        SELECT TABLE_ID, NAME AS name, 0 AS part FROM information_schema.INNODB_SYS_TABLES \
        UNION ALL SELECT TABLE_ID, NULL, CRC32(CONCAT_WS(' ', NAME, POS, MTYPE, PRTYPE, LEN)) \
        FROM information_schema.INNODB_SYS_COLUMNS \
        UNION ALL SELECT TABLE_ID, NULL, CRC32(CONCAT_WS(' ', NAME, TYPE, N_FIELDS)) \
        FROM information_schema.INNODB_SYS_INDEXES \
      ) AS of_tables GROUP BY TABLE_ID \
    ) AS all_tables WHERE name LIKE '%/%' AND BINARY name NOT RLIKE '^(mysql|sys)/|/(FTS_[0-9a-f]{16}_|#sql)'";

/// A schema, and the files that it was found with.
type Found = (Schema, DataPrint);

/// Looks from time to time.
#[derive(Debug)]
pub struct SchemaWatch(Mutex<Known>);

#[derive(Debug)]
struct Known {
    found: Option<Found>,
    /// How long the last look took.
    took: Duration,
    /// When the next one begins; never while one is under way.
    next: Option<Instant>,
}

impl Default for SchemaWatch {
    fn default() -> SchemaWatch {
        SchemaWatch(Mutex::new(Known { found: None, took: Duration::ZERO, next: Some(Instant::now() + EVERY) }))
    }
}

impl SchemaWatch {
    /// What was last found, at once. The member is Synced, and has committed up to `seqno`.
    pub fn ask(self: &Arc<Self>, server: &MariaDb, seqno: u64) -> Option<Schema> {
        let mut known = self.0.lock().ok()?;
        let Known { found, next, .. } = &mut *known;
        if next.is_some_and(|next| Instant::now() >= next) {
            let (watch, server, before) = (Arc::clone(self), server.clone(), found.clone());
            let looks = std::thread::Builder::new().name("schema".into()).spawn(move || {
                let begun = Instant::now();
                let found = look(&server, seqno, before);
                if let Ok(mut known) = watch.0.lock() {
                    let took = begun.elapsed();
                    let pause = (took.min(known.took) * RESTS).clamp(EVERY, AT_LEAST_EVERY);
                    *known = Known { found, took, next: Some(Instant::now() + pause) };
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
    let (version, print) = connection
        .query_first(PRINT)
        .map_err(|e| log::warn("schema.not_read", &[("why", &sql::in_words(e))]))
        .ok()??;
    // Schemas are compared also without these.
    let odd = odd_tables::find(&mut connection, &server.data_dir)
        .map_err(|e| log::warn("schema.not_read", &[("why", &e)]))
        .unwrap_or_default();
    let from = sql::last_committed(&mut connection)?;
    (definitions()? == files).then_some((Schema { print, server: version, from, to, odd }, files))
}
