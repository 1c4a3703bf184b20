//! Proves a backup: restores it beside the member's data, checks every table, and applies the logs that follow it.

use std::time::Instant;

use anyhow::{Context, Result, bail};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::job::Job;
use super::replaying::replay;
use super::sample::sum_of;
use super::scratch::Scratch;
use super::shelf::Damaged;
use super::source::{Source, choose};
use super::unpacking::unpack;
use crate::cluster::backup::duty::verifier;
use crate::cluster::backup::kept::{Backup, Found, Kept, Verified};
use crate::cluster::backup::protection::Task;
use crate::cluster::backup::replay::Target;
use crate::exit::Exit;
use crate::host::clock;
use crate::host::sql::Text;
use crate::say;
use crate::words::backup::Told;

/// Verifies the newest if it is this member that is to. An errand runs on all instances.
pub fn if_chosen(job: &Job) -> Result<Exit> {
    let bytes = job.shelf.stock()?.kept.last().map_or(0, |newest| newest.backup.data_bytes);
    match verifier(&job.look(), bytes).filter(|chosen| *chosen != job.member.instance) {
        Some(other) => {
            say!("{}", Told::Another(other, Task::Verify));
            Ok(Exit::Done)
        }
        None => here(job, None),
    }
}

/// Restores the backup of this name, or the newest, and keeps with it what was found.
pub fn here(job: &Job, name: Option<&str>) -> Result<Exit> {
    // Also one that is damaged: the errand must not pass by trying an older one.
    let newest = job.shelf.stock()?.kept.pop().map(|it| it.backup.name);
    let kept = choose(&job.shelf, name.or(newest.as_deref()), Target::Backup)?;
    job.watched(Task::Verify, || {
        say!("{}", Told::Verifies(&job.member.instance, &kept.backup.name));
        let verified = verify(job, &kept);
        if let Some(Damaged(why)) = verified.as_ref().err().and_then(anyhow::Error::downcast_ref) {
            record(job, &kept.backup, Found::Damaged { why: why.clone() })?;
        }
        verified
    })
}

fn record(job: &Job, backup: &Backup, found: Found) -> Result<()> {
    job.shelf.record(&backup.name, &Verified { at: clock::now(), on: job.member.instance.clone(), found })
}

fn verify(job: &Job, kept: &Kept) -> Result<()> {
    let (begun, backup) = (Instant::now(), kept.backup.clone());
    let data = unpack(job, &backup)?;
    let mut server = Scratch::on(job, &data)?;
    let seconds = begun.elapsed().as_secs() + 1;
    let tables = server.ask(move |server| check(server, &backup))?;
    record(job, &kept.backup, Found::Proven { tables, seconds })?;
    say!("{}", Told::Proven(&kept.backup, tables, seconds));
    if kept.backup.point.is_some() {
        job.failed(Task::Verify, String::new())?;
        let source = Source::read(&job.shelf, kept.clone(), Target::End, |_| ())?;
        server.stop()?;
        replay(job, &data, &source)?;
        say!("{}", Told::Replayed(&source.replay));
    }
    Ok(())
}

/// Has the server read each table with all of its indexes, as `mariadb-check` does. Returns how many there are.
fn check(server: &mut Conn, backup: &Backup) -> Result<usize> {
    // In hex, since not each name is UTF-8.
    let tables: Vec<String> = server
        .query(
            "SELECT HEX(CONCAT('CHECK TABLE `', REPLACE(TABLE_SCHEMA, '`', '``'), '`.`', REPLACE(TABLE_NAME, '`', '``'), \
             '`')) FROM information_schema.TABLES WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') \
             AND TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema')",
        )
        .context("list the tables")?;
    let mut wrong = Vec::new();
    for check in &tables {
        let statement = format!("EXECUTE IMMEDIATE _utf8mb4 X'{check}'");
        let rows: Vec<(Text, String, String, Text)> = server.query(statement).context("check a table")?;
        let errors = rows.into_iter().filter(|(_, _, kind, _)| kind.eq_ignore_ascii_case("error"));
        wrong.extend(errors.map(|(Text(table), _, _, Text(text))| format!("{table}: {text}")));
    }
    // Another version may sum in another way.
    let same_version = server
        .query_first::<String, _>("SELECT VERSION()")?
        .is_some_and(|version| version.split('-').next() == backup.server.split('-').next());
    for then in &backup.sample {
        let now = sum_of(server, &then.database, &then.table)?;
        if !now.is_some_and(|now| now.rows == then.rows && (now.checksum == then.checksum || !same_version)) {
            wrong.push(format!("{}.{} has other rows than the member had", then.database, then.table));
        }
    }
    if !wrong.is_empty() {
        wrong.truncate(5);
        bail!(Damaged(format!("{} has tables that are not whole: {}", backup.name, wrong.join("; "))));
    }
    Ok(tables.len())
}
