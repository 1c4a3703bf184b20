//! Takes a full backup by streaming the output of `mariadb-backup` to the repository, without a local copy.
//!
//! While `mariadb-backup` blocks DDL and commits, the server desyncs itself so that other members do not wait for it.
//! The desync ends with the tool's session, however the backup ends. Setting `wsrep_desync` instead would leave the
//! server desynced if the backup were killed.

pub(crate) mod server_wait_reporter;

use std::io::Read;
use std::process::{ChildStdout, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use galera::timestamp::Timestamp;
use host::clock;
use host::files::enlarge_pipe_buffer;
use host::mariadbd;
use host::mariadbd::datadir::DataDir;
use host::mariadbd::sst_stream::{self, TruncatedStream};
use host::observe::observe_local_member;
use host::processes::tool_process::KillOnDropChild;
use host::program::command_line;
use host::program::progress_meter::{ProgressMeter, WorkUnit};
use host::sql::unsupported_tables::find_non_innodb_tables;
use host::sql::{self, LossyUtf8Column, heartbeat};
use host::state::backup_status_file;
use host::state::state_store::StateStore;
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::backup_status::member_status::BackupTask;
use protocol::exit_codes::ProgramExit;
use protocol::format::{format_bytes, format_names};
use protocol::rules::data_rank::{DataRank, data_rank};
use protocol::rules::switchover::find_observation;
use protocol::shell_commands::BACKUP_COMMAND;

use crate::binlog::LOCAL_GTID_DOMAIN_ID;
use crate::binlog::local_files::{BinlogFilesSnapshot, BinlogRange};
use crate::context::BackupContext;
use crate::io_guards::run_with_stall_timeout;
use crate::output::{print_backup_removed, print_wrapped};
use crate::rebuild::mariabackup_log::{self, MariabackupSummary};
use crate::rebuild::prepared_datadir::{staging_bytes, wait_for_mariabackup};
use crate::rebuild::server_settings::query_server_settings;
use crate::repository::manifest::{BackupChainPosition, BackupManifest, BackupTrigger, StoredBackup};
use crate::repository::{UnauthenticatedBackup, data_object_key};
use crate::rules::binlog_chain::last_commit_in_chain;
use crate::rules::retention::{estimate_stored_bytes, expired_backups};
use crate::rules::task_assignment::{NoBackupSourceReason, is_restore_running, select_backup_source};
use crate::run_or_follow_task::run_or_follow_task;
use crate::tables::checksums::TableChecksumSample;
use crate::take::server_wait_reporter::ServerWaitReporter;

const CONFIRMATION: &str =
    "To back up such a member's version, run `galera-ctl backup take --accept-differences` on its VM";

/// Implements the `backup` errand. Succeeds only if this member or the selected backup source has taken a backup.
pub fn run_backup_errand(context: &BackupContext) -> Result<ProgramExit> {
    let peers = context.poll_members();
    match select_backup_source(&peers) {
        Ok(source) => run_or_follow_task(context, BackupTask::Take, &peers, source, || {
            create_backup_unless_differing(context, BackupTrigger::Operator)
        }),
        Err(reason) => {
            let reason = match reason {
                NoBackupSourceReason::NoPrimary => "there is no primary component".into(),
                NoBackupSourceReason::SplitBrain => "there are two primary components".into(),
                NoBackupSourceReason::MembersDiffer => {
                    format!("the data of every healthy member differs. {CONFIRMATION}")
                }
                NoBackupSourceReason::NoHealthyMember(members) => {
                    format!("no member of the primary component ({}) is healthy", format_names(&members))
                }
            };
            print_wrapped(&format!("Refused: {reason}. No backup was taken."));
            Ok(ProgramExit::Refused)
        }
    }
}

/// Like [`create_backup_and_prune`], but refuses if this member is known to differ.
pub fn create_backup_unless_differing(context: &BackupContext, trigger: BackupTrigger) -> Result<ProgramExit> {
    let name = &context.member.instance;
    // Only the agent knows the writer. While the agent is down, its last findings count.
    let own = match find_observation(name, &context.poll_members()) {
        Some(observation) => observation.clone(),
        None => observe_local_member(&context.member)?,
    };
    if data_rank(&own) == DataRank::Agrees {
        return create_backup_and_prune(context, trigger);
    }
    print_wrapped(&format!(
        "Refused: the data of {name} differs from that of other members; see `galera-ctl status`. {CONFIRMATION}. No \
         backup was taken."
    ));
    Ok(ProgramExit::Refused)
}

/// Takes a backup from this member, then deletes expired backups and binlogs unless a restore is running. A failure to
/// delete is only a warning.
pub fn create_backup_and_prune(context: &BackupContext, trigger: BackupTrigger) -> Result<ProgramExit> {
    context.run_and_record_failure(BackupTask::Take, || {
        let (started_at, local_name) = (Instant::now(), &context.member.instance);
        print_wrapped(&format!(
            "{local_name} is taking a backup of cluster {} into {}.",
            context.member.cluster.name, context.repository
        ));
        // Done first, because the new backup may need the space.
        let mut prune_errors = remove_unfinished_backups(context);
        let backup = take_backup(
            context,
            format!("{}-{}", format_name_timestamp(clock::now()), local_name.replace('/', "-")),
            trigger,
        )?;
        context.repository.write_manifest(&backup)?;
        print_wrapped(&format!(
            "Taken: {}, at position {}. {} of data, stored as {}, in {} s.",
            backup.name,
            backup.position,
            format_bytes(backup.data_bytes),
            format_bytes(backup.stored_bytes),
            started_at.elapsed().as_secs()
        ));
        if !is_restore_running(&context.poll_members()) {
            prune_errors.extend(remove_expired_backups(context));
            prune_errors.extend(context.repository.prune_binlogs().err());
        }
        report_prune_errors(context, &prune_errors)
    })
}

/// Prints each error as a warning, and records the first for `galera-ctl status`. Without errors, clears that record.
fn report_prune_errors(context: &BackupContext, errors: &[anyhow::Error]) -> Result<()> {
    for error in errors {
        command_line::print_error("warning", format!("{error:#}"));
    }
    // The scheduler reports such backups itself, and only until their key is added.
    let lasting: Vec<_> = errors.iter().filter(|error| !error.is::<UnauthenticatedBackup>()).collect();
    match &lasting[..] {
        [] => context.clear_failure(BackupTask::Prune),
        [only] => context.record_failure(BackupTask::Prune, format!("{only:#}")),
        [first, rest @ ..] => context.record_failure(BackupTask::Prune, format!("{first:#} (and {} more)", rest.len())),
    }
}

/// Deletes the backups that are past their retention. Returns an error for each one that remains.
fn remove_expired_backups(context: &BackupContext) -> Vec<anyhow::Error> {
    let inventory = match context.repository.inventory() {
        Ok(inventory) => inventory,
        Err(e) => return vec![e],
    };
    let remove = |StoredBackup { manifest, .. }: &StoredBackup| {
        context.repository.remove_backup(&manifest.name).inspect(|()| print_backup_removed(&manifest.name)).err()
    };
    // An unusable backup neither expires nor replaces another.
    let backups = inventory.backups_ignoring_unusable();
    let expired = expired_backups(backups, context.config.keep, context.config.keep_for, clock::now());
    expired.into_iter().filter_map(remove).collect()
}

/// Fails unless the repository has room for a new backup, once the backups past their retention are deleted.
fn ensure_room(context: &BackupContext) -> Result<()> {
    if describe_lack_of_room(context)?.is_none() {
        return Ok(());
    }
    // Backups expire with time, and when the operator shortens the retention to make room.
    if !is_restore_running(&context.poll_members()) {
        let mut errors = remove_expired_backups(context);
        errors.extend(context.repository.prune_binlogs().err());
        report_prune_errors(context, &errors)?;
    }
    let Some(shortage) = describe_lack_of_room(context)? else { return Ok(()) };
    bail!("{shortage}. Enlarge the disk, lower keep and keep_for, or delete a backup with `{BACKUP_COMMAND} remove`")
}

fn describe_lack_of_room(context: &BackupContext) -> Result<Option<String>> {
    let repository = &context.repository;
    let Some(space) = repository.space()? else { return Ok(None) };
    let inventory = repository.inventory_for_writing()?;
    let previous = inventory.backups_ignoring_unusable().last();
    let data_bytes = DataDir::new(&context.member.mariadb.data_dir).estimate_sst_size_bytes()?;
    let backup_bytes = estimate_stored_bytes(previous, data_bytes);
    // Backups that fill the data disk could be neither verified nor restored, and would take the server's space.
    let restore_bytes = match previous {
        Some(previous) if space.is_data_disk => staging_bytes(context, &previous.manifest)?,
        _ => 0,
    };
    if backup_bytes.saturating_add(restore_bytes) <= space.free_bytes {
        return Ok(None);
    }
    let restore = match restore_bytes {
        0 => String::new(),
        bytes => format!(" and must leave {} for a verification or restore", format_bytes(bytes)),
    };
    Ok(Some(format!(
        "the backup needs about {}{restore}, but {repository} has room for {}",
        format_bytes(backup_bytes),
        format_bytes(space.free_bytes)
    )))
}

fn format_name_timestamp(time: Timestamp) -> String {
    format!("{}Z", time.to_string().replace(['-', ':'], "").replace(' ', "T"))
}

/// Deletes this member's unfinished backups, and those of other members that were started more than seven days ago.
/// Returns an error for each one that remains.
fn remove_unfinished_backups(context: &BackupContext) -> Vec<anyhow::Error> {
    let cutoff = format_name_timestamp(clock::now().saturating_sub(Duration::from_secs(7 * 24 * 3600)));
    let local_name = context.member.instance.replace('/', "-");
    let is_abandoned = |name: &&String| {
        name.split_once('-')
            .is_some_and(|(time, member)| time.len() == cutoff.len() && (member == local_name || *time < *cutoff))
    };
    let remove = |name: &String| context.repository.remove_backup(name).err();
    match context.repository.inventory() {
        Ok(inventory) => inventory.unfinished.iter().filter(is_abandoned).filter_map(remove).collect(),
        Err(e) => vec![e],
    }
}

fn take_backup(context: &BackupContext, name: String, trigger: BackupTrigger) -> Result<BackupManifest> {
    ensure!(!context.repository.inventory_for_writing()?.has_manifest(&name), "{name} exists already");
    // Verification would not notice the missing tables, and such backups would displace the complete ones.
    if let Some(table) = DataDir::new(&context.member.mariadb.data_dir).tables_missing_from_sst().first() {
        bail!("table {table} has been missing on this member since its last SST");
    }
    let (sample, log_from, min_seqno) = query_with_timeout(context, |_, server| {
        let from = BinlogFilesSnapshot::from_server(server)?.and_then(|log| log.end_position());
        let before = sql::query_last_committed(server).context("the server reported no seqno")?;
        heartbeat::commit_marker_transaction(server).context("could not commit a marker transaction")?;
        Ok((TableChecksumSample::collect_before_backup(server)?, from, before.saturating_add(1)))
    })?;
    ensure_room(context)?;
    let error_log_offset = mariadbd::error_log_size_bytes(&context.member);
    let (tool_log, data_bytes, (stored_bytes, sha256)) = stream_backup(context, &name)?;
    if mariabackup_log::backup_ran_without_desync(&mariadbd::read_error_log_from(&context.member, error_log_offset)) {
        // If this fails, the next backup removes the data as an unfinished backup.
        let _ = context.repository.remove_backup(&name);
        bail!("the server did not pause for the backup, so its position is not known");
    }
    let finished_at = clock::now();
    query_with_timeout(context, move |context, server| {
        // This causal read fails if the member was partitioned or evicted as inconsistent during the backup.
        heartbeat::read_heartbeat_token(server)
            .context("could not check that this member is still in the primary component")?;
        let version = server.query_first("SELECT VERSION()")?.context("the server reported no version")?;
        let mut databases: Vec<String> = server.query_map("SHOW DATABASES", |LossyUtf8Column(name)| name)?;
        databases.retain(|entry| {
            !["information_schema", "mariadb_galera", "mysql", "performance_schema", "sys"].contains(&&**entry)
        });
        let inventory = context.repository.inventory()?;
        let chain_position = match log_from.zip(tool_log.binlog_coordinates) {
            Some((from, (file, length))) => {
                let backups = inventory.backups_ignoring_unusable();
                let chain = continuable_chain(context, server, backups)?.unwrap_or_else(|| name.clone());
                BinlogFilesSnapshot::from_server(server)?
                    .and_then(|log| find_chain_position(&log.truncated_at(&file, length)?, &from, chain))
            }
            None => None,
        };
        Ok(BackupManifest {
            name,
            sequence_number: inventory.next_sequence_number(finished_at),
            cluster: context.member.cluster.name.clone(),
            taken_from: context.member.instance.clone(),
            finished_at,
            trigger,
            position: tool_log.position.context("mariadb-backup reported no position")?,
            min_innodb_seqno: chain_position.as_ref().map_or(min_seqno, |point| point.last_commit.seqno),
            epoch_id: StateStore::in_dir(&context.member.paths.state_dir).load_member_state().data.epoch_id,
            chain_position,
            server_version: version,
            server_settings: query_server_settings(server)?,
            databases,
            non_innodb_tables: find_non_innodb_tables(&context.member.mariadb.data_dir)
                .context("could not list the tables that do not use InnoDB")?,
            table_checksums: sample.into_checksums_of_unchanged_tables(server),
            recipients: context.repository.access.encryption.recipient_names().to_vec(),
            data_bytes,
            stored_bytes,
            sha256,
        })
    })
}

/// Runs `query` on the local server with a timeout, because the server may wait for a DDL statement or hang.
fn query_with_timeout<T: Send + 'static>(
    context: &BackupContext,
    query: impl FnOnce(&BackupContext, &mut Conn) -> Result<T> + Send + 'static,
) -> Result<T> {
    let mut wait = ServerWaitReporter::new(context, "the server, which must accept writes during a backup");
    let (stall_timeout, context) = (context.config.stall_timeout, context.clone());
    run_with_stall_timeout(
        "the server",
        stall_timeout,
        || wait.on_progress(0),
        move || query(&context, &mut context.connect_to_server()?),
    )
}

/// Returns the binlog chain of the newest backup if this member's binlog continues it without a gap. `None` means that
/// the new backup starts a new chain.
fn continuable_chain(context: &BackupContext, server: &mut Conn, backups: &[StoredBackup]) -> Result<Option<String>> {
    let status = backup_status_file::read_backup_status(&context.member.paths.run_dir).unwrap_or_default();
    let newest = backups
        .last()
        .filter(|newest| !status.archive_state.awaits_backup_after_schema_change(&newest.manifest.name))
        .and_then(|newest| newest.manifest.chain_position.as_ref());
    let Some(BackupChainPosition { chain, .. }) = newest.filter(|_| context.config.archive_binlogs) else {
        return Ok(None);
    };
    let end = last_commit_in_chain(chain, backups, &context.repository.list_segments(Some(chain))?);
    // Wait until this member has applied everything that another member may have archived.
    heartbeat::read_heartbeat_token(server)?;
    let is_continuous = |(log, end): (BinlogFilesSnapshot, _)| {
        log.find_commit(end, None).is_some_and(|at| log.scan_until_chain_break(&at, |_, _| true).is_none())
    };
    Ok(BinlogFilesSnapshot::from_server(server)?.zip(end).is_some_and(is_continuous).then(|| chain.clone()))
}

/// Returns the chain position at the end of `log`, scanning from `from`. Returns `None` instead of an error, because a
/// backup is useful even without a binlog position.
fn find_chain_position(log: &BinlogFilesSnapshot, from: &BinlogRange, chain: String) -> Option<BackupChainPosition> {
    let (mut commit, mut without_seqno, mut gtid, mut time) = (None, 0, None, Timestamp(0));
    log.for_each_transaction(from, |transaction, _, _| {
        if transaction.gtid.domain_id == LOCAL_GTID_DOMAIN_ID {
            return true;
        }
        without_seqno = if transaction.seqno.is_some() { 0 } else { without_seqno + 1 };
        (commit, gtid, time) = (transaction.commit_id().or(commit), Some(transaction.gtid), time.max(transaction.time));
        true
    })
    .ok()?;
    Some(BackupChainPosition {
        chain,
        last_commit: commit?,
        transactions_after_commit: without_seqno,
        last_gtid: gtid?,
        time,
    })
}

/// Streams `mariadb-backup` into the repository. Returns the summary from the tool's log, the bytes read, and the size
/// and SHA-256 of the stored object.
fn stream_backup(context: &BackupContext, name: &str) -> Result<(MariabackupSummary, u64, (u64, String))> {
    let (member, (log, log_path)) = (&context.member, context.create_tool_log("mariadb-backup")?);
    let expected = DataDir::new(&member.mariadb.data_dir).size_bytes()?;
    let mut command = context.mariadb_tool_command("mariadb-backup");
    match sql::usable_admin_option_file(&member.mariadb.socket) {
        Some(file) => command.arg(format!("--defaults-file={}", file.display())),
        None => command
            .arg(format!("--defaults-file={}", member.mariadb.defaults_file.display()))
            .arg(format!("--user={}", member.mariadb.admin_user))
            .arg(format!("--socket={}", member.mariadb.socket.display())),
    };
    // Kill mariadb-backup on any early return: while it holds the backup lock, the server cannot apply write sets.
    let mut child = KillOnDropChild::spawn(
        command
            .args(["--backup", "--stream=mbstream", "--galera-info"])
            // Nothing is written to the target directory when streaming.
            .arg(format!("--target-dir={}", member.paths.tmp_dir.display()))
            .stdout(Stdio::piped())
            .stderr(log),
    )?;
    let source = child.0.stdout.take().context("could not capture the output of mariadb-backup")?;
    enlarge_pipe_buffer(&source);
    let bytes_read = Arc::new(AtomicU64::new(0));
    let throttled = ThrottledReader {
        source,
        bytes_read: Arc::clone(&bytes_read),
        limit_mib_per_sec: context.config.speed_limit,
        next_read_at: Instant::now(),
    };
    // Like an SST, a backup leaves out the gcache, the binlogs and most of the redo log.
    let to_copy = DataDir::new(&member.mariadb.data_dir).estimate_sst_size_bytes()?;
    let _meter = ProgressMeter::with_estimate("Copying", WorkUnit::Bytes, &bytes_read, to_copy);
    let repository = context.repository.clone();
    let key = data_object_key(name, repository.access.encryption.is_encryption_enabled());
    let store =
        move || repository.write_object(&key, expected, |writer| sst_stream::repair_mbstream(throttled, writer));
    let mut wait = ServerWaitReporter::new(context, "mariadb-backup or the backup storage");
    let stored = run_with_stall_timeout(
        "the backup",
        context.config.stall_timeout,
        || wait.on_progress(bytes_read.load(Ordering::Relaxed)),
        store,
    );
    if stored.as_ref().is_err_and(|e| e.is::<TruncatedStream>()) {
        // mariadb-backup exited early. Prefer the error from its log.
        wait_for_mariabackup(context, &mut child, &log_path)?;
    }
    let stored = stored?;
    let tool_log = wait_for_mariabackup(context, &mut child, &log_path)
        .inspect_err(|_| drop(context.repository.remove_backup(name)))?;
    Ok((tool_log, bytes_read.load(Ordering::Relaxed), stored))
}

/// Reader for the output of `mariadb-backup` that counts bytes and enforces the speed limit.
struct ThrottledReader {
    source: ChildStdout,
    bytes_read: Arc<AtomicU64>,
    /// Speed limit; 0 means unlimited.
    limit_mib_per_sec: u32,
    /// Earliest time of the next read that keeps within the speed limit.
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
