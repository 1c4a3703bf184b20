//! The `dump` command: writes a database or some tables from a backup to standard output as SQL.

mod strip_definers;

use std::fs::File;
use std::io::{BufReader, BufWriter, IsTerminal};
use std::os::fd::AsFd;
use std::process::Stdio;

use anyhow::{Context, Result};
use host::program::progress_meter::ProgressMeter;
use host::sql::unsupported_tables::find_non_innodb_tables;
use host::sql::{LossyUtf8Column, quote_literal};
use mysql::prelude::Queryable;
use protocol::backup_status::member_status::BackupTask;
use protocol::exit_codes::ProgramExit;
use protocol::types::unsupported_tables::TableCountWithExamples;

use crate::args::RestorePointArgs;
use crate::commands::unpack::{print_extract_source, unpack_and_replay_to_restore_point};
use crate::context::BackupContext;
use crate::io_guards::KillOnDropChild;
use crate::output::{format_non_innodb_warning, print_wrapped};
use crate::rebuild::restore_point::RestorePoint;
use crate::rebuild::scratch_server::ScratchServer;
use crate::rebuild::tool_errors::ensure_tool_succeeded;

/// The part of a backup to dump.
pub struct DumpSelection<'a> {
    pub database: &'a str,
    /// The tables to dump; empty for the whole database, including its routines and events.
    pub tables: &'a [String],
    /// Whether to include the old row versions of system-versioned tables.
    pub with_history: bool,
    pub with_triggers: bool,
}

impl DumpSelection<'_> {
    /// Returns the selected tables without the optional prefix `DATABASE.`. Any other dot is part of the table's name.
    fn table_names(&self) -> impl Iterator<Item = &str> {
        let prefix = format!("{}.", self.database);
        self.tables.iter().map(move |table| table.strip_prefix(&prefix).unwrap_or(table))
    }

    fn includes_table(&self, table: &str) -> bool {
        self.tables.is_empty() || self.table_names().any(|selected| selected == table)
    }

    /// Returns whether the dump may include `file`, which is `database/table` in the encoding of file names. That
    /// encoding replaces special characters with a sequence that starts with `@`.
    fn may_include_file(&self, file: &str) -> bool {
        file.split_once('/').is_some_and(|(database, table)| {
            (database == self.database || database.contains('@')) && (self.includes_table(table) || table.contains('@'))
        })
    }
}

/// Writes an SQL dump to standard output, and all messages to standard error.
pub fn dump_tables(context: &BackupContext, args: &RestorePointArgs, selection: &DumpSelection) -> Result<ProgramExit> {
    let output = reserve_stdout()?;
    let point = RestorePoint::from_args(&context.repository, args, Some(context.spool_dir()))?;
    context.run_exclusively(BackupTask::Restore, || {
        print_extract_source(context, &point, args);
        let data = unpack_and_replay_to_restore_point(context, &point)?;

        // The binlogs may have converted some of the backup's tables to InnoDB, and created others.
        let mut non_innodb = find_non_innodb_tables(&data.path).context("could not list the restored tables")?;
        non_innodb.extend_from_slice(&point.stored.manifest.non_innodb_tables);
        non_innodb.retain(|file| selection.may_include_file(file));
        if let Some(warning) = format_non_innodb_warning(&non_innodb) {
            print_wrapped(&format!("Warning: {warning}"));
        }

        let mut server = ScratchServer::start(context, &data)?;
        warn_about_versioned_tables(&mut server, selection)?;
        let replaced_definers = run_mariadb_dump(context, &mut server, selection, output)?;
        if replaced_definers > 0 {
            print_wrapped(&format!(
                "Note: the user who loads this dump becomes the definer of its triggers, views, routines and events \
                 ({replaced_definers} in total). They will run with that user's privileges."
            ));
        }
        Ok(ProgramExit::Done)
    })
}

/// Returns the only handle to standard output. Whatever this process or its children print afterwards goes to standard
/// error, so no message can end up in the dump.
fn reserve_stdout() -> Result<File> {
    let output = std::io::stdout().as_fd().try_clone_to_owned().context("could not duplicate standard output")?;
    nix::unistd::dup2_stdout(std::io::stderr()).context("could not redirect messages to standard error")?;
    Ok(output.into())
}

/// Prints a message that says whether the dump includes the history of the selected system-versioned tables, if any.
/// History is not dumped by default, because `secure_timestamp`, which `binlog.gtid_mode` sets, keeps the owner of a
/// database from loading it.
fn warn_about_versioned_tables(server: &mut ScratchServer, selection: &DumpSelection) -> Result<()> {
    let query = format!(
        "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = {} AND TABLE_TYPE = 'SYSTEM VERSIONED'",
        quote_literal(selection.database)
    );
    let mut tables = server.with_connection(|server| Ok(server.query_map(query, |LossyUtf8Column(name)| name)?))?;
    tables.retain(|table| selection.includes_table(table));
    if tables.is_empty() {
        return Ok(());
    }
    let tables = TableCountWithExamples::from_names(tables);
    print_wrapped(&if selection.with_history {
        format!(
            "Note: the dump includes the history of these system-versioned tables: {tables}. To load it into a cluster \
             that has binlog.gtid_mode set, a user needs the BINLOG REPLAY privilege."
        )
    } else {
        format!(
            "Warning: the dump has only the current rows of these system-versioned tables: {tables}. To include their \
             history, add --dump-history."
        )
    });
    Ok(())
}

/// Dumps `selection` to `output`. Returns the number of objects whose definer was replaced.
fn run_mariadb_dump(
    context: &BackupContext,
    server: &mut ScratchServer,
    selection: &DumpSelection,
    output: File,
) -> Result<usize> {
    let (log, log_path) = context.create_tool_log("mariadb-dump")?;
    let mut command = server.client_command("mariadb-dump");
    // Omit DROP TABLE so that loading the dump overwrites nothing, and LOCK TABLES because Galera does not support it.
    command.args(["--skip-add-drop-table", "--skip-add-locks", "--hex-blob"]);
    if selection.tables.is_empty() {
        command.args(["--routines", "--events"]);
    }
    if selection.with_history {
        command.arg("--dump-history");
    }
    if !selection.with_triggers {
        command.arg("--skip-triggers");
    }
    command.args(["--", selection.database]).args(selection.table_names()).stdout(Stdio::piped()).stderr(log);
    let mut dumper = KillOnDropChild::spawn(&mut command)?;
    let dump = dumper.0.stdout.take().context("could not capture the output of mariadb-dump")?;
    // A meter would garble a dump that is shown on the same terminal.
    let _meter = (!output.is_terminal()).then(|| ProgressMeter::for_activity("Writing the dump"));
    server.run_with_stall_and_disk_watchdog("the dump", move || {
        let replaced_definers = strip_definers::copy_as_loadable(BufReader::new(dump), BufWriter::new(output))
            .context("could not write the dump")?;
        ensure_tool_succeeded("mariadb-dump", dumper.0.wait()?, &log_path)?;
        Ok(replaced_definers)
    })
}
