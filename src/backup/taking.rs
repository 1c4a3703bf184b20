//! Takes a backup: `mariadb-backup` streams the data of a running server, and nothing of it is written twice.
//!
//! For the seconds in which it blocks DDL and commits, the server desyncs itself, so that no other member waits. That
//! ends with the program's session, however the run ends. `wsrep_desync` would outlive a run that is killed.

use std::io::Read;
use std::process::{ChildStdout, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::job::Job;
use super::moving::{Running, while_it_moves, widen};
use super::own_log::{OwnLog, Stretch};
use super::sample::Sample;
use super::shelf::data_key;
use super::unpacking::completed;
use crate::cluster::backup::duty::{is_read, taker};
use crate::cluster::backup::kept::{Backup, Kept, surplus};
use crate::cluster::backup::line::{Point, end_of};
use crate::cluster::backup::protection::Task;
use crate::exit::Exit;
use crate::galera::backup_words;
use crate::galera::binlog::LOCAL_DOMAIN;
use crate::galera::moment::Moment;
use crate::host::datadir::DataDir;
use crate::host::sql::{self, Text};
use crate::host::store::Store;
use crate::host::{backups, clock, mariadbd, seed, stream};
use crate::say;
use crate::words::backup::Told;

/// Takes a backup if it is this member that is to. An errand runs on all instances, and all come to the same answer.
pub fn if_chosen(job: &Job) -> Result<Exit> {
    match taker(&job.look()) {
        Ok(chosen) if chosen == job.member.instance => here(job),
        Ok(other) => {
            say!("{}", Told::Another(other, Task::Take));
            Ok(Exit::Done)
        }
        Err(why) => {
            say!("{}", Told::NobodyTakes(&why));
            Ok(Exit::Refused)
        }
    }
}

/// Takes one from this member, and removes those that are too many then.
pub fn here(job: &Job) -> Result<Exit> {
    job.watched(Task::Take, || {
        let (began, me) = (Instant::now(), &job.member.instance);
        say!("{}", Told::Takes(me, &job.member.cluster.name, &job.shelf));
        remove_unfinished(job)?;
        let backup = take(job, format!("{}-{}", stamp(clock::now()), me.replace('/', "-")))?;
        job.shelf.finish(&backup)?;
        say!("{}", Told::Taken(&backup, began.elapsed()));
        if is_read(&job.look()) {
            return Ok(());
        }
        for Kept { backup, .. } in surplus(&job.shelf.stock()?.kept, job.config.keep, job.config.keep_for, clock::now())
        {
            job.shelf.remove(&backup.name)?;
            say!("{}", Told::Removed(&backup.name));
        }
        job.shelf.remove_unneeded_logs()
    })
}

fn stamp(time: Moment) -> String {
    format!("{}Z", time.to_string().replace(['-', ':'], "").replace(' ', "T"))
}

/// What this member left half done; and what others did so long ago that they are not at it any more.
fn remove_unfinished(job: &Job) -> Result<()> {
    let long_ago = stamp(clock::now().before(Duration::from_secs(7 * 24 * 3600)));
    let me = job.member.instance.replace('/', "-");
    let left = |name: &&String| {
        name.split_once('-').is_some_and(|(time, by)| time.len() == long_ago.len() && (by == me || *time < *long_ago))
    };
    job.shelf.stock()?.unfinished.iter().filter(left).try_for_each(|name| job.shelf.remove(name))
}

fn take(job: &Job, name: String) -> Result<Backup> {
    ensure!(job.shelf.stock()?.kept.iter().all(|it| it.backup.name != name), "{name} exists already");
    // No proof would miss these, and such backups would push out the whole ones.
    if let Some(table) = DataDir::at(&job.member.mariadb.data_dir).left_out_of_sst().first() {
        bail!("this member lacks table {table} since its last SST");
    }
    let (sample, log_from, marked) = asking(job, |_, server| {
        let from = OwnLog::of(server)?.and_then(|log| log.end());
        let before = sql::last_committed(server).context("the server tells no seqno")?;
        seed::leave_mark(server).context("commit a mark")?;
        Ok((Sample::before(server)?, from, before.saturating_add(1)))
    })?;
    let logged = mariadbd::error_log_length(&job.member);
    let (told, data_bytes, (stored_bytes, sha256)) = copy(job, &name)?;
    if backup_words::did_not_pause(&mariadbd::error_log_since(&job.member, logged)) {
        job.shelf.remove(&name)?;
        bail!("the server did not pause for the backup, so its position is not known");
    }
    let at = clock::now();
    asking(job, move |job, server| {
        // A causal read. It fails where this member was cut off or voted out meanwhile.
        seed::read_token(server).context("ask whether this member is still in the primary component")?;
        let settings = server.query_first("SELECT VERSION(), @@lower_case_table_names")?;
        let (version, lower_case_table_names) = settings.context("the server tells no version")?;
        let mut databases: Vec<String> = server.query_map("SHOW DATABASES", |Text(name)| name)?;
        databases.retain(|it| {
            !["information_schema", "mariadb_galera", "mysql", "performance_schema", "sys"].contains(&&**it)
        });
        let kept = job.shelf.stock()?.kept;
        let point = match log_from.zip(told.binlog) {
            Some((from, (file, length))) => {
                let line = continued(job, server, &kept)?.unwrap_or_else(|| name.clone());
                OwnLog::of(server)?.and_then(|log| point(&log.until(&file, length)?, &from, line))
            }
            None => None,
        };
        Ok(Backup {
            name,
            number: kept.last().map_or(1, |newest| newest.backup.number.saturating_add(1)),
            cluster: job.member.cluster.name.clone(),
            taken_from: job.member.instance.clone(),
            at,
            position: told.position.context("mariadb-backup told no position")?,
            noted: point.as_ref().map_or(marked, |point| point.mark.seqno),
            incarnation: Store::in_dir(&job.member.paths.state_dir).memory().incarnation,
            point,
            server: version,
            tool: env!("CARGO_PKG_VERSION").into(),
            lower_case_table_names,
            databases,
            sample: sample.unchanged(server),
            recipients: job.config.recipients.clone(),
            data_bytes,
            stored_bytes,
            sha256,
        })
    })
}

/// Asks the member's server, which may wait for a DDL or hang.
fn asking<T: Send + 'static>(job: &Job, ask: impl FnOnce(&Job, &mut Conn) -> Result<T> + Send + 'static) -> Result<T> {
    let (stall, job) = (job.member.timeouts.join_stall, job.clone());
    while_it_moves("the server", stall, || 0, move || ask(&job, &mut job.server()?))
}

/// The line of the newest backup, if this member's log goes on from its end without a gap.
fn continued(job: &Job, server: &mut Conn, kept: &[Kept]) -> Result<Option<String>> {
    let said = backups::told(&job.member.paths.run_dir).unwrap_or_default();
    let newest = kept
        .last()
        .filter(|newest| !said.shipping.is_altered_since(&newest.backup))
        .and_then(|newest| newest.backup.point.as_ref());
    let Some(Point { line, .. }) = newest.filter(|_| job.config.ship_logs) else { return Ok(None) };
    let end = end_of(line, kept, &job.shelf.segments(Some(line))?);
    // What another member has shipped is applied here first.
    seed::read_token(server)?;
    let goes_on = |(log, end): (OwnLog, _)| log.find(end, None).is_some_and(|at| log.walk(&at, |_, _| true).is_none());
    Ok(OwnLog::of(server)?.zip(end).is_some_and(goes_on).then(|| line.clone()))
}

/// Where this log ends. A backup is worth having also where that cannot be told.
fn point(log: &OwnLog, from: &Stretch, line: String) -> Option<Point> {
    let (mut mark, mut beyond, mut gtid, mut time) = (None, 0, None, Moment(0));
    log.each(from, |it, _, _| {
        if it.gtid.domain == LOCAL_DOMAIN {
            return true;
        }
        beyond = if it.seqno.is_some() { 0 } else { beyond + 1 };
        (mark, gtid, time) = (it.mark().or(mark), Some(it.gtid), time.max(it.time));
        true
    })
    .ok()?;
    Some(Point { line, mark: mark?, beyond, gtid: gtid?, time })
}

/// Returns what the program told, how many bytes came, how many were stored, and their sum.
fn copy(job: &Job, name: &str) -> Result<(backup_words::Told, u64, (u64, String))> {
    let (member, (log, said)) = (&job.member, job.log_for("mariadb-backup")?);
    let expected = DataDir::at(&member.mariadb.data_dir).size()?;
    // Where this gives up, the program is killed: while that holds its lock, the server applies nothing.
    let mut child = Running::start(
        job.program("mariadb-backup")
            .arg(format!("--defaults-file={}", member.mariadb.defaults_file.display()))
            .args(["--backup", "--stream=mbstream", "--galera-info"])
            // Where it would write to; with a stream nothing is.
            .arg(format!("--target-dir={}", member.paths.tmp_dir.display()))
            .arg(format!("--user={}", member.mariadb.admin_user))
            .arg(format!("--socket={}", member.mariadb.socket.display()))
            .stdout(Stdio::piped())
            .stderr(log),
    )?;
    let from = child.0.stdout.take().context("its output")?;
    widen(&from);
    let came = Arc::new(AtomicU64::new(0));
    let paced = Paced { from, came: Arc::clone(&came), limit: job.config.speed_limit, due: Instant::now() };
    let shelf = job.shelf.clone();
    let key = data_key(name, shelf.keys.seal());
    let store = move || shelf.store(&key, expected, |into| stream::mend(paced, into));
    let stored = while_it_moves("the backup", member.timeouts.join_stall, || came.load(Ordering::Relaxed), store);
    if stored.as_ref().is_err_and(|e| e.is::<stream::BrokeOff>()) {
        // It has ended, and says why.
        completed(job, &mut child, &said)?;
    }
    let stored = stored?;
    let told = completed(job, &mut child, &said).inspect_err(|_| drop(job.shelf.remove(name)))?;
    Ok((told, came.load(Ordering::Relaxed), stored))
}

/// What `mariadb-backup` sends, counted, and no quicker than it may.
struct Paced {
    from: ChildStdout,
    came: Arc<AtomicU64>,
    /// MiB a second; 0 is none.
    limit: u32,
    /// When what has come so far was due.
    due: Instant,
}

impl Read for Paced {
    fn read(&mut self, into: &mut [u8]) -> std::io::Result<usize> {
        std::thread::sleep(self.due.saturating_duration_since(Instant::now()));
        let begun = Instant::now();
        let read = self.from.read(into)?;
        self.came.fetch_add(read as u64, Ordering::Relaxed);
        let mib = read as f64 / f64::from(1 << 20);
        self.due = begun + Duration::from_secs_f64(mib).checked_div(self.limit).unwrap_or_default();
        Ok(read)
    }
}
