//! Applies shipped logs to unpacked data: a scratch server reads them as its relay log.
//!
//! Not by `mariadb-binlog | mariadb`. That client splits a statement at text which the server took for a comment, so
//! whoever may create a table could have it run anything as the administrator. And it ends at a `DROP` of two tables of
//! which one was not there.

use std::fs::{self, File};
use std::io::{BufWriter, Seek, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use mysql::prelude::Queryable;
use mysql::{Conn, Row};

use super::events::Events;
use super::job::Job;
use super::moving::leaves_room;
use super::scratch::Scratch;
use super::shelf::key_of;
use super::source::Source;
use super::unpacking::Unpacked;
use crate::galera::binlog::{Gtid, MAGIC, Part};
use crate::host::sql::quoted;

/// So many bytes of logs lie on the disk at a time, and one segment more.
const BATCH: u64 = 512 << 20;
/// A folder in the data directory. No database has one of such a name.
const FOLDER: &str = "#relay";
const RELAY: &str = "relay.000001";

/// Any transaction that fails ends it. No server runs on the data before, and none after.
pub(super) fn replay(job: &Job, data: &Unpacked, source: &Source) -> Result<()> {
    let (wanted, mut passed) = (source.replay.skipped..source.replay.skipped + source.replay.applied, 0);
    let goes = |part: &Part, passed| match part {
        Part::First | Part::Within | Part::Last(_) => wanted.contains(&passed),
        other => *other == Part::Format,
    };
    let (folder, mut segments, mut applied) = (data.folder.join(FOLDER), source.segments.iter().peekable(), None);
    while segments.peek().is_some() {
        fs::create_dir(&folder).with_context(|| format!("make {}", folder.display()))?;
        let (mut into, mut last) = (BufWriter::new(File::create(folder.join(RELAY))?), None);
        into.write_all(&MAGIC)?;
        while into.stream_position()? < BATCH
            && let Some(segment) = segments.next()
        {
            leaves_room(&folder)?;
            job.shelf.fetch(&key_of(segment), None, |from| {
                let mut events = Events::of(from)?;
                while let Some(part) = events.pass(&mut into, |part| goes(part, passed))? {
                    if let Part::Last(it) = part {
                        last = wanted.contains(&passed).then_some(it.gtid).or(last);
                        passed += 1;
                    }
                }
                Ok(())
            })?;
        }
        into.flush()?;
        last.map(|last| apply(job, data, &folder, last)).transpose()?;
        applied = last.or(applied);
        fs::remove_dir_all(&folder).with_context(|| format!("remove {}", folder.display()))?;
    }
    ensure!(applied == source.replay.last.as_ref().map(|it| it.gtid), "the logs have changed since they were read");
    Ok(())
}

fn apply(job: &Job, data: &Unpacked, folder: &Path, last: Gtid) -> Result<()> {
    let at = folder.display();
    fs::write(folder.join("relay.index"), format!("{at}/{RELAY}\n"))?;
    let options = [
        &format!("--relay-log={at}/relay"),
        &format!("--relay-log-info-file={at}/relay.info"),
        &format!("--master-info-file={at}/master.info"),
        // It would pass over events of its own number.
        "--server-id=4294967295",
    ];
    let mut server = Scratch::with(job, data, &options)?;
    server.ask(move |server| follow(server, last))?;
    server.stop()
}

fn follow(server: &mut Conn, last: Gtid) -> Result<()> {
    let reached =
        |server: &mut Conn| server.query_first::<String, _>("SELECT @@gtid_slave_pos").map(Option::unwrap_or_default);
    let before = reached(server)?;
    // Only the thread that applies is started: nobody is connected to.
    let log = format!("RELAY_LOG_FILE = {}, RELAY_LOG_POS = {}", quoted(RELAY), MAGIC.len());
    server.query_drop(format!("CHANGE MASTER TO MASTER_HOST = 'nobody.invalid', MASTER_USE_GTID = no, {log}"))?;
    server.query_drop("START SLAVE SQL_THREAD")?;
    loop {
        let status: Row = server.query_first("SHOW SLAVE STATUS")?.context("the server applies nothing")?;
        let field = |name: &str| status.get_opt::<String, _>(name).and_then(Result::ok).unwrap_or_default();
        // By its number: its text may have a client's data.
        let (error, at) = (field("Last_SQL_Errno"), reached(server)?);
        ensure!(
            field("Slave_SQL_Running") == "Yes",
            "the logs cannot be applied after GTID '{at}': MariaDB's error {error}"
        );
        if field("Slave_SQL_Running_State").contains("has read all relay log") {
            ensure!(at.split(',').any(|it| it == last.to_string()), "the logs end with {last}, and '{at}' was applied");
            break;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    let tidy = ["STOP SLAVE", "RESET SLAVE ALL", &format!("SET GLOBAL gtid_slave_pos = {}", quoted(&before))];
    Ok(tidy.into_iter().try_for_each(|statement| server.query_drop(statement))?)
}
