//! The `dump` command: writes a database or some tables from a backup to standard output as SQL.

use std::fs::File;
use std::io::{BufWriter, IsTerminal};

use anyhow::{Context, Result};
use dump::output::{print_notes, reserve_stdout};
use host::program::progress_meter::ProgressMeter;
use host::sql::unsupported_tables::find_non_innodb_tables;
use protocol::backup_status::member_status::BackupTask;
use protocol::exit_codes::ProgramExit;

use crate::args::DumpArgs;
use crate::commands::unpack::{print_extract_source, resolve_extract_source, unpack_and_replay_to_restore_point};
use crate::context::BackupContext;
use crate::output::{format_non_innodb_warning, print_wrapped};
use crate::rebuild::scratch_server::ScratchServer;
use dump::DumpSelection;
use dump::event_status::EventStatuses;
use dump::stored_objects::{dump_commands, write_stored_objects};
use dump::tables::{select_objects, write_tables};

/// Writes an SQL dump to standard output, and all messages to standard error.
pub fn dump_tables(context: &BackupContext, args: &DumpArgs) -> Result<ProgramExit> {
    let selection = args.selection.parse()?;
    let output = reserve_stdout()?;
    let point = resolve_extract_source(context, &args.target)?;
    context.run_exclusively(BackupTask::Restore, || {
        print_extract_source(context, &point);
        let data = unpack_and_replay_to_restore_point(context, &point)?;

        // The binlogs may have converted some of the backup's tables to InnoDB, and created others.
        let mut non_innodb = find_non_innodb_tables(&data.path).context("could not list the restored tables")?;
        non_innodb.extend_from_slice(&point.stored.manifest.non_innodb_tables);
        non_innodb.retain(|file| may_include_file(&selection, file));
        let mut server = ScratchServer::start(context, &data)?;
        let warning = server.with_connection(move |server| Ok(format_non_innodb_warning(&non_innodb, Some(server))))?;
        if let Some(warning) = warning {
            print_wrapped(&format!("Warning: {warning}"));
        }

        write_dump(context, &mut server, &selection, output)?;
        Ok(ProgramExit::Done)
    })
}

/// Returns whether the dump may include `file`, which is `database/table` in the encoding of file names. That encoding
/// replaces special characters with a sequence that starts with `@`.
fn may_include_file(selection: &DumpSelection, file: &str) -> bool {
    let Some((database, table)) = file.split_once('/') else { return false };
    let may_be = |file_name: &str, name: &str| file_name.eq_ignore_ascii_case(name) || file_name.contains('@');
    let mut readings = selection.tables.iter().flat_map(|argument| argument.readings());
    let may_be_selected = selection.tables.is_empty() || readings.any(|(_, name)| may_be(table, &name));
    may_be(database, &selection.database) && may_be_selected
}

fn write_dump(
    context: &BackupContext,
    server: &mut ScratchServer,
    selection: &DumpSelection,
    output: File,
) -> Result<()> {
    // A meter would garble a dump that is shown on the same terminal.
    let meter = (!output.is_terminal()).then(|| ProgressMeter::for_activity("Writing the dump"));
    let (selected, mut output) = (selection.clone(), BufWriter::new(output));
    let (objects, events, mut output) = server.with_connection(move |server| {
        let objects = select_objects(server, &selected).context("cannot dump from the data at this recovery target")?;
        write_tables(server, &objects, selected.with_history, &mut output)?;
        Ok((objects, EventStatuses::read(server, &selected)?, output))
    })?;
    let (log, log_path) = context.create_tool_log("mariadb-dump")?;
    let mut commands = dump_commands(selection, &objects, || {
        let mut command = server.client_command("mariadb-dump");
        command.stderr(log.try_clone()?);
        Ok(command)
    })?;
    let statuses = events.clone();
    let replaced_definers: usize = server.run_with_stall_and_disk_watchdog("the dump", move || {
        commands.iter_mut().map(|command| write_stored_objects(command, &log_path, &statuses, &mut output)).sum()
    })?;
    drop(meter);
    print_notes(&objects, selection, &events, replaced_definers);
    Ok(())
}
