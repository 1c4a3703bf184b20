//! Where a dump and its messages go.

use std::fs::{File, Permissions};
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;

use anyhow::{Context, Result};
use host::print_line;
use host::sql::table_argument::format_name;
use protocol::types::unsupported_tables::TableCountWithExamples;
use terminal::wrap_indented;

use crate::DumpSelection;
use crate::event_status::EventStatuses;
use crate::tables::{DumpedObject, ObjectKind};

/// Makes the file to which standard output is redirected private to its owner. The shell has created it as root, so this
/// must run before root is dropped.
pub fn restrict_output_file() -> Result<()> {
    let output = File::from(std::io::stdout().as_fd().try_clone_to_owned()?);
    if output.metadata()?.is_file() {
        output.set_permissions(Permissions::from_mode(0o600)).context("could not make the dump's file private")?;
    }
    Ok(())
}

/// Returns the only handle to standard output. Whatever this process or its children print afterwards goes to standard
/// error, so no message can end up in the dump.
pub fn reserve_stdout() -> Result<File> {
    let output = std::io::stdout().as_fd().try_clone_to_owned().context("could not duplicate standard output")?;
    nix::unistd::dup2_stdout(std::io::stderr()).context("could not redirect messages to standard error")?;
    Ok(output.into())
}

/// Says what the user who loads a finished dump must know.
pub fn print_notes(
    objects: &[DumpedObject],
    selection: &DumpSelection,
    events: &EventStatuses,
    replaced_definers: usize,
) {
    let note = |text: String| print_line!("{}", wrap_indented("", &format!("Note: {text}")));
    let versioned = objects.iter().filter(|object| object.kind == ObjectKind::VersionedTable);
    let tables = TableCountWithExamples::from_names(versioned.map(|object| format_name(&object.name)).collect());
    match (tables.count, selection.with_history) {
        (0, _) => {}
        (_, true) => note(format!(
            "the dump includes the history of these system-versioned tables: {tables}. The user who loads it needs the \
             BINLOG REPLAY privilege. To dump only the current rows, add --skip-history."
        )),
        (_, false) => note(format!("the dump has only the current rows of these system-versioned tables: {tables}.")),
    }
    let unrecorded = TableCountWithExamples::from_names(events.unrecorded().map(format_name).collect());
    if unrecorded.count > 0 {
        note(format!("these events do not run in the cluster, and are dumped as disabled: {unrecorded}."));
    }
    if replaced_definers > 0 {
        note(format!(
            "the user who loads this dump becomes the definer of its triggers, views, routines and events \
             ({replaced_definers} in total). They will run with that user's privileges."
        ));
    }
}
