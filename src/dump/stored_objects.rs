//! Dumps triggers, routines, events and views with `mariadb-dump`. They follow the rows, which must fire no trigger.

use std::io::{BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use host::processes::tool_process::{KillOnDropChild, ensure_tool_succeeded};

use super::event_status::EventStatuses;
use super::tables::{DumpedObject, ObjectKind};
use super::{DumpSelection, strip_definers};

/// Returns the runs of `mariadb-dump` that dump everything in `selection` except its tables and sequences.
/// `new_command` returns the program with the options that connect it to the server.
pub fn dump_commands(
    selection: &DumpSelection,
    objects: &[DumpedObject],
    new_command: impl Fn() -> Result<Command>,
) -> Result<Vec<Command>> {
    let command = |options: &[&str], names: &[&str]| {
        let mut command = new_command()?;
        command.args([
            "--no-data",
            "--no-tablespaces",
            "--skip-lock-tables",
            "--skip-add-drop-table",
            "--skip-comments",
        ]);
        command.args(options);
        command.args(["--", &selection.database]).args(names);
        Ok(command)
    };
    let names_of = |kinds: &[ObjectKind]| -> Vec<&str> {
        objects.iter().filter(|object| kinds.contains(&object.kind)).map(|object| object.name.as_str()).collect()
    };
    let (tables, views) = (names_of(&[ObjectKind::Table, ObjectKind::VersionedTable]), names_of(&[ObjectKind::View]));
    let triggers = if selection.with_triggers { "--triggers" } else { "--skip-triggers" };
    let mut commands = Vec::new();
    if selection.tables.is_empty() {
        commands.push(command(&["--no-create-info", triggers, "--routines", "--events"], &[]));
    } else if selection.with_triggers && !tables.is_empty() {
        commands.push(command(&["--no-create-info", triggers], &tables));
    }
    // `--no-create-info` leaves out views too.
    if !views.is_empty() {
        commands.push(command(&["--skip-triggers"], &views));
    }
    commands.into_iter().collect()
}

/// Runs one of [`dump_commands`], whose standard error is the file `log`. Returns the number of objects whose definer
/// was replaced.
pub fn write_stored_objects(
    command: &mut Command,
    log: &Path,
    events: &EventStatuses,
    output: &mut impl Write,
) -> Result<usize> {
    let mut dumper = KillOnDropChild::spawn(command.stdout(Stdio::piped()))?;
    let dump = dumper.0.stdout.take().context("could not capture the output of mariadb-dump")?;
    let replaced_definers =
        strip_definers::copy_as_loadable(BufReader::new(dump), output, events).context("could not write the dump")?;
    ensure_tool_succeeded("mariadb-dump", dumper.0.wait()?, log)?;
    Ok(replaced_definers)
}
