//! Takes something out of a backup, and leaves the cluster alone.

use anyhow::{Result, ensure};

use super::job::Job;
use super::moving::Running;
use super::replaying::replay;
use super::scratch::Scratch;
use super::source::{Source, Wanted};
use super::unpacking::{Unpacked, unpack};
use crate::cluster::backup::protection::Task;
use crate::exit::Exit;
use crate::host::files::{rename_durably, sync_disk_of};
use crate::say;
use crate::words::backup::Told;

/// The data as it was at that moment, with no server on it.
pub(super) fn data_of(job: &Job, source: &Source) -> Result<Unpacked> {
    let data = unpack(job, &source.kept.backup)?;
    replay(job, &data, source)?;
    Ok(data)
}

/// Writes these tables of a database as SQL to standard output; all of it where none are named.
pub fn dump(job: &Job, wanted: &Wanted, database: &str, tables: &[String]) -> Result<Exit> {
    let source = wanted.source(&job.shelf)?;
    job.alone(Task::Restore, || {
        let data = data_of(job, &source)?;
        eprintln!("{}", Told::Reads(&source.kept.backup, &source.replay));
        let mut server = Scratch::on(job, &data)?;
        let whole: &[&str] = if tables.is_empty() { &["--routines", "--events"] } else { &[] };
        let mut dumper = server.client("mariadb-dump");
        // Whoever loads it overwrites no table. And Galera has no LOCK TABLES.
        dumper.args(["--skip-add-drop-table", "--skip-add-locks", "--hex-blob"]).args(whole);
        let mut dumper = Running::start(dumper.args(["--", database]).args(tables))?;
        let status = server.while_it_works("the dump", move || Ok(dumper.0.wait()?))?;
        ensure!(status.success(), "mariadb-dump ended with {status}");
        Ok(Exit::Done)
    })
}

/// Leaves a data directory beside the member's, for a replica or any other server.
pub fn unpack_beside(job: &Job, wanted: &Wanted) -> Result<Exit> {
    let (source, into) = (wanted.source(&job.shelf)?, job.member.mariadb.data_dir.with_extension("unpacked"));
    ensure!(!into.exists(), "{} exists already", into.display());
    job.alone(Task::Restore, || {
        let data = data_of(job, &source)?;
        eprintln!("{}", Told::Reads(&source.kept.backup, &source.replay));
        sync_disk_of(&data.folder)?;
        rename_durably(&data.folder, &into)?;
        let gtid =
            source.replay.last.as_ref().map(|it| it.gtid).or(source.kept.backup.point.as_ref().map(|it| it.gtid));
        say!("{}", Told::Unpacked(&into, gtid));
        Ok(Exit::Done)
    })
}
