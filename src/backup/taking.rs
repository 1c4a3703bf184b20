//! Takes a backup: `mariadb-backup` streams the data of a running server, and nothing of it is written twice.

use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use mysql::prelude::Queryable;

use super::config::BackupConfig;
use super::kept::{Backup, DATA, Shelf, Unfinished};
use super::moving::{Counted, Running, tied, while_it_moves};
use crate::cluster::backup::taker;
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::galera::backup_words::told;
use crate::galera::position::Position;
use crate::host::datadir::DataDir;
use crate::host::store::Store;
use crate::host::{observe, sql};
use crate::peers::client::Client;
use crate::words::backup::Told;
use crate::{log, say};

/// How hard the data is compressed: this keeps up with most disks.
const LEVEL: i32 = 3;
/// So much is read at once.
const CHUNK: usize = 256 * 1024;

/// Takes a backup if it is this member that is to. An errand runs on all instances, and all come to the same answer.
pub fn run(config: &BackupConfig, member: &MemberConfig, shelf: &Shelf) -> Result<Exit> {
    // All ask the same agents, the own one too.
    let views = Client::of(member).observe(&member.cluster.members.iter().collect::<Vec<_>>());
    match taker(&member.cluster, &views) {
        Ok(other) if other.name != member.instance => {
            say!("{}", Told::AnotherTakes(&other.name));
            return Ok(Exit::Done);
        }
        Ok(_) => {}
        Err(why) => {
            say!("{}", Told::NobodyTakes(&why));
            return Ok(Exit::Refused);
        }
    }
    let began = Instant::now();
    say!("{}", Told::Takes(&member.instance, &member.cluster.name));
    let unfinished = shelf.begin(&member.instance)?;
    let mut connection = sql::connect(&member.mariadb.socket, &member.mariadb.admin_user).map_err(sql::in_words)?;
    let server: Option<String> = connection.query_first("SELECT VERSION()").map_err(sql::in_words)?;
    drop(connection);
    let (data_bytes, stored_bytes, sha256, position) = copy(config, member, &unfinished)?;
    let backup = Backup {
        name: unfinished.name.clone(),
        cluster: member.cluster.name.clone(),
        taken_from: member.instance.clone(),
        at: log::now(),
        position,
        incarnation: Store::in_dir(&member.paths.state_dir).memory().incarnation,
        server: server.unwrap_or_default(),
        data_bytes,
        stored_bytes,
        sha256,
    };
    unfinished.finish(&backup)?;
    say!("{}", Told::Taken(&backup.name, position, data_bytes, stored_bytes, began.elapsed()));
    let gone = shelf.thin_out(config.keep)?;
    if !gone.is_empty() {
        say!("{}", Told::Removed(config.keep, &gone));
    }
    Ok(Exit::Done)
}

/// Returns how many bytes came, how many were stored, their sum, and where the data stands.
fn copy(config: &BackupConfig, member: &MemberConfig, unfinished: &Unfinished) -> Result<(u64, u64, String, Position)> {
    // Not with the backup: that may lie where everything hangs.
    let said = config.log_dir.join("mariadb-backup.log");
    let path = unfinished.file(DATA);
    // It has all that the database has.
    let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path);
    let file = file.with_context(|| format!("make {}", path.display()))?;
    // So much stays free where it is written to: that may be the disk of the data.
    let reserve = DataDir::at(&member.mariadb.data_dir).size()? / 10;
    let mut child = Running(start(config, member, &said)?);
    let stream = child.0.stdout.take().context("its output")?;
    let moved = Arc::new(AtomicU64::new(0));
    let counts = Arc::clone(&moved);
    let copied = while_it_moves(
        "the backup",
        member.timeouts.join_stall,
        || moved.load(Ordering::Relaxed),
        move || compress(stream, file, counts, || observe::free_bytes(&path).is_none_or(|free| free > reserve)),
    );
    // Where this gives up, the program is killed: while that holds the server's lock for backups, the server applies
    // nothing.
    let (data_bytes, stored_bytes, sha256) = copied?;
    let status = child.0.wait().context("wait for mariadb-backup")?;
    let output = std::fs::read(&said).with_context(|| format!("read {}", said.display()))?;
    let told = told(&String::from_utf8_lossy(&output));
    if !status.success() || !told.completed {
        let why = told.error.unwrap_or_else(|| "it names no error".into());
        bail!("mariadb-backup ended with {status}: {why}; see {}", said.display());
    }
    Ok((data_bytes, stored_bytes, sha256, told.position.context("mariadb-backup told no position")?))
}

fn start(config: &BackupConfig, member: &MemberConfig, said: &Path) -> Result<Child> {
    let log = OpenOptions::new().create(true).truncate(true).write(true).mode(0o640).open(said);
    tied(&config.program)
        .arg(format!("--defaults-file={}", member.mariadb.defaults_file.display()))
        .args(["--backup", "--stream=mbstream", "--galera-info"])
        // Where it would write to; with a stream nothing is.
        .arg(format!("--target-dir={}", member.paths.tmp_dir.display()))
        .arg(format!("--user={}", member.mariadb.admin_user))
        .arg(format!("--socket={}", member.mariadb.socket.display()))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(log.with_context(|| format!("make {}", said.display()))?)
        .spawn()
        .with_context(|| format!("start {}", config.program.display()))
}

/// Returns how many bytes came, how many were stored, and their sum.
fn compress(
    mut from: impl Read,
    into: File,
    moved: Arc<AtomicU64>,
    has_room: impl Fn() -> bool,
) -> Result<(u64, u64, String)> {
    let mut encoder = zstd::Encoder::new(Counted::new(into, moved), LEVEL).context("prepare to compress")?;
    let (mut chunk, mut came) = (vec![0; CHUNK], 0_u64);
    loop {
        let read = from.read(&mut chunk).context("read what mariadb-backup sends")?;
        let Some(bytes) = chunk.get(..read).filter(|bytes| !bytes.is_empty()) else { break };
        ensure!(has_room(), "the disk that it is written to is nearly full");
        encoder.write_all(bytes).context("write the backup")?;
        came += read as u64;
    }
    let (file, stored, sum) = encoder.finish().context("write the backup")?.end();
    file.sync_all().context("write the backup to disk")?;
    Ok((came, stored, sum))
}
