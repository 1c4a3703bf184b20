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
use galera::binlog::LOCAL_GTID_DOMAIN_ID;
use galera::mariabackup_log::{self, MariabackupSummary};
use galera::timestamp::Timestamp;
use host::datadir::DataDir;
use host::sql::{self, LossyText};
use host::sst_stream::{self, TruncatedStream};
use host::state_store::StateStore;
use host::{backup_status, clock, mariadbd, say, seed};
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::backup::binlog_chain::{ChainPosition, chain_end};
use protocol::backup::manifest::{BackupManifest, StoredBackup, expired_backups};
use protocol::backup::status::BackupTask;
use protocol::exit::ProgramExit;

use crate::checksums::ChecksumSample;
use crate::context::BackupContext;
use crate::local_binlog::{BinlogRange, LocalBinlog};
use crate::output::BackupMessage;
use crate::prepare::wait_for_mariabackup;
use crate::repository::data_key;
use crate::rules::assignment::{is_restore_running, select_backup_source};
use crate::stall_watchdog::{KillOnDropChild, enlarge_pipe_buffer, run_with_stall_timeout};

/// Takes a backup if it is this member that is to. An errand runs on all instances, and all come to the same answer.
pub fn create_backup_if_assigned(context: &BackupContext) -> Result<ProgramExit> {
    match select_backup_source(&context.poll_members()) {
        Ok(chosen) if chosen == context.member.instance => create_backup_locally(context),
        Ok(other) => {
            say!("{}", BackupMessage::AssignedToOtherMember(other, BackupTask::Take));
            Ok(ProgramExit::Done)
        }
        Err(reason) => {
            say!("{}", BackupMessage::NoEligibleMember(&reason));
            Ok(ProgramExit::Refused)
        }
    }
}

/// Takes one from this member, and removes those that are too many then.
pub fn create_backup_locally(context: &BackupContext) -> Result<ProgramExit> {
    context.run_and_record_failure(BackupTask::Take, || {
        let (started_at, local_name) = (Instant::now(), &context.member.instance);
        say!("{}", BackupMessage::BackupStarted(local_name, &context.member.cluster.name, &context.repository));
        remove_unfinished_backups(context)?;
        let backup =
            take_backup(context, format!("{}-{}", format_name_timestamp(clock::now()), local_name.replace('/', "-")))?;
        context.repository.write_manifest(&backup)?;
        say!("{}", BackupMessage::BackupCompleted(&backup, started_at.elapsed()));
        if is_restore_running(&context.poll_members()) {
            return Ok(());
        }
        for StoredBackup { manifest, .. } in expired_backups(
            &context.repository.inventory()?.backups,
            context.config.keep,
            context.config.keep_for,
            clock::now(),
        ) {
            context.repository.remove_backup(&manifest.name)?;
            say!("{}", BackupMessage::BackupRemoved(&manifest.name));
        }
        context.repository.prune_binlogs()
    })
}

fn format_name_timestamp(time: Timestamp) -> String {
    format!("{}Z", time.to_string().replace(['-', ':'], "").replace(' ', "T"))
}

/// What this member left half done; and what others did so long ago that they are not at it any more.
fn remove_unfinished_backups(context: &BackupContext) -> Result<()> {
    let cutoff = format_name_timestamp(clock::now().saturating_sub(Duration::from_secs(7 * 24 * 3600)));
    let local_name = context.member.instance.replace('/', "-");
    let is_abandoned = |name: &&String| {
        name.split_once('-')
            .is_some_and(|(time, member)| time.len() == cutoff.len() && (member == local_name || *time < *cutoff))
    };
    context
        .repository
        .inventory()?
        .unfinished
        .iter()
        .filter(is_abandoned)
        .try_for_each(|name| context.repository.remove_backup(name))
}

fn take_backup(context: &BackupContext, name: String) -> Result<BackupManifest> {
    ensure!(
        context.repository.inventory()?.backups.iter().all(|entry| entry.manifest.name != name),
        "{name} exists already"
    );
    // No proof would miss these, and such backups would push out the whole ones.
    if let Some(table) = DataDir::new(&context.member.mariadb.data_dir).tables_missing_from_sst().first() {
        bail!("this member lacks table {table} since its last SST");
    }
    let (sample, log_from, min_seqno) = query_with_timeout(context, |_, server| {
        let from = LocalBinlog::from_server(server)?.and_then(|log| log.end_position());
        let before = sql::query_last_committed(server).context("the server tells no seqno")?;
        seed::commit_marker_transaction(server).context("commit a mark")?;
        Ok((ChecksumSample::collect_before_backup(server)?, from, before.saturating_add(1)))
    })?;
    let error_log_offset = mariadbd::error_log_size_bytes(&context.member);
    let (tool_log, data_bytes, (stored_bytes, sha256)) = stream_backup(context, &name)?;
    if mariabackup_log::skipped_desync(&mariadbd::read_error_log_from(&context.member, error_log_offset)) {
        context.repository.remove_backup(&name)?;
        bail!("the server did not pause for the backup, so its position is not known");
    }
    let finished_at = clock::now();
    query_with_timeout(context, move |context, server| {
        // A causal read. It fails where this member was cut off or voted out meanwhile.
        seed::read_heartbeat_token(server).context("ask whether this member is still in the primary component")?;
        let settings = server.query_first("SELECT VERSION(), @@lower_case_table_names")?;
        let (version, lower_case_table_names) = settings.context("the server tells no version")?;
        let mut databases: Vec<String> = server.query_map("SHOW DATABASES", |LossyText(name)| name)?;
        databases.retain(|entry| {
            !["information_schema", "mariadb_galera", "mysql", "performance_schema", "sys"].contains(&&**entry)
        });
        let backups = context.repository.inventory()?.backups;
        let chain_position = match log_from.zip(tool_log.binlog_coordinates) {
            Some((from, (file, length))) => {
                let chain = continuable_chain(context, server, &backups)?.unwrap_or_else(|| name.clone());
                LocalBinlog::from_server(server)?
                    .and_then(|log| find_chain_position(&log.truncated_at(&file, length)?, &from, chain))
            }
            None => None,
        };
        Ok(BackupManifest {
            name,
            sequence_number: backups.last().map_or(1, |newest| newest.manifest.sequence_number.saturating_add(1)),
            cluster: context.member.cluster.name.clone(),
            taken_from: context.member.instance.clone(),
            finished_at,
            position: tool_log.position.context("mariadb-backup told no position")?,
            min_innodb_seqno: chain_position.as_ref().map_or(min_seqno, |point| point.last_commit.seqno),
            epoch_id: StateStore::in_dir(&context.member.paths.state_dir).load_member_state().own_epoch_id,
            chain_position,
            server_version: version,
            tool_version: env!("CARGO_PKG_VERSION").into(),
            lower_case_table_names,
            databases,
            table_checksums: sample.into_unchanged(server),
            recipients: context.config.recipients.clone(),
            data_bytes,
            stored_bytes,
            sha256,
        })
    })
}

/// Asks the member's server, which may wait for a DDL or hang.
fn query_with_timeout<T: Send + 'static>(
    context: &BackupContext,
    query: impl FnOnce(&BackupContext, &mut Conn) -> Result<T> + Send + 'static,
) -> Result<T> {
    let (stall_timeout, context) = (context.member.timeouts.join_stall, context.clone());
    run_with_stall_timeout(
        "the server",
        stall_timeout,
        || 0,
        move || query(&context, &mut context.connect_to_server()?),
    )
}

/// The line of the newest backup, if this member's log goes on from its end without a gap.
fn continuable_chain(context: &BackupContext, server: &mut Conn, backups: &[StoredBackup]) -> Result<Option<String>> {
    let status = backup_status::read_backup_status(&context.member.paths.run_dir).unwrap_or_default();
    let newest = backups
        .last()
        .filter(|newest| !status.archive_state.has_schema_change_since(&newest.manifest))
        .and_then(|newest| newest.manifest.chain_position.as_ref());
    let Some(ChainPosition { chain, .. }) = newest.filter(|_| context.config.archive_binlogs) else { return Ok(None) };
    let end = chain_end(chain, backups, &context.repository.list_segments(Some(chain))?);
    // What another member has shipped is applied here first.
    seed::read_heartbeat_token(server)?;
    let is_continuous = |(log, end): (LocalBinlog, _)| {
        log.find_commit(end, None).is_some_and(|at| log.scan_until_break(&at, |_, _| true).is_none())
    };
    Ok(LocalBinlog::from_server(server)?.zip(end).is_some_and(is_continuous).then(|| chain.clone()))
}

/// Where this log ends. A backup is worth having also where that cannot be told.
fn find_chain_position(log: &LocalBinlog, from: &BinlogRange, chain: String) -> Option<ChainPosition> {
    let (mut mark, mut unmarked_count, mut gtid, mut time) = (None, 0, None, Timestamp(0));
    log.for_each_transaction(from, |transaction, _, _| {
        if transaction.gtid.domain_id == LOCAL_GTID_DOMAIN_ID {
            return true;
        }
        unmarked_count = if transaction.seqno.is_some() { 0 } else { unmarked_count + 1 };
        (mark, gtid, time) = (transaction.commit_id().or(mark), Some(transaction.gtid), time.max(transaction.time));
        true
    })
    .ok()?;
    Some(ChainPosition { chain, last_commit: mark?, transactions_after_commit: unmarked_count, last_gtid: gtid?, time })
}

/// Returns what the program told, how many bytes came, how many were stored, and their sum.
fn stream_backup(context: &BackupContext, name: &str) -> Result<(MariabackupSummary, u64, (u64, String))> {
    let (member, (log, log_path)) = (&context.member, context.create_tool_log("mariadb-backup")?);
    let expected = DataDir::new(&member.mariadb.data_dir).size_bytes()?;
    // Where this gives up, the program is killed: while that holds its lock, the server applies nothing.
    let mut child = KillOnDropChild::spawn(
        context
            .mariadb_tool_command("mariadb-backup")
            .arg(format!("--defaults-file={}", member.mariadb.defaults_file.display()))
            .args(["--backup", "--stream=mbstream", "--galera-info"])
            // Where it would write to; with a stream nothing is.
            .arg(format!("--target-dir={}", member.paths.tmp_dir.display()))
            .arg(format!("--user={}", member.mariadb.admin_user))
            .arg(format!("--socket={}", member.mariadb.socket.display()))
            .stdout(Stdio::piped())
            .stderr(log),
    )?;
    let source = child.0.stdout.take().context("its output")?;
    enlarge_pipe_buffer(&source);
    let bytes_read = Arc::new(AtomicU64::new(0));
    let throttled = ThrottledReader {
        source,
        bytes_read: Arc::clone(&bytes_read),
        limit_mib_per_sec: context.config.speed_limit,
        next_read_at: Instant::now(),
    };
    let repository = context.repository.clone();
    let key = data_key(name, repository.keys.is_encryption_enabled());
    let store = move || {
        repository.write_object(&key, expected, |writer| sst_stream::repair_dropped_databases(throttled, writer))
    };
    let stored =
        run_with_stall_timeout("the backup", member.timeouts.join_stall, || bytes_read.load(Ordering::Relaxed), store);
    if stored.as_ref().is_err_and(|e| e.is::<TruncatedStream>()) {
        // It has ended, and says why.
        wait_for_mariabackup(context, &mut child, &log_path)?;
    }
    let stored = stored?;
    let tool_log = wait_for_mariabackup(context, &mut child, &log_path)
        .inspect_err(|_| drop(context.repository.remove_backup(name)))?;
    Ok((tool_log, bytes_read.load(Ordering::Relaxed), stored))
}

/// What `mariadb-backup` sends, counted, and no quicker than it may.
struct ThrottledReader {
    source: ChildStdout,
    bytes_read: Arc<AtomicU64>,
    /// MiB a second; 0 is none.
    limit_mib_per_sec: u32,
    /// When what has come so far was due.
    next_read_at: Instant,
}

impl Read for ThrottledReader {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        std::thread::sleep(self.next_read_at.saturating_duration_since(Instant::now()));
        let started_at = Instant::now();
        let read = self.source.read(buffer)?;
        self.bytes_read.fetch_add(read as u64, Ordering::Relaxed);
        let mib = read as f64 / f64::from(1 << 20);
        self.next_read_at =
            started_at + Duration::from_secs_f64(mib).checked_div(self.limit_mib_per_sec).unwrap_or_default();
        Ok(read)
    }
}
