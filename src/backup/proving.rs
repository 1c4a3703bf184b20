//! Proves a backup: restores it beside the member's data, starts a server on it that nobody can reach, and checks every
//! table.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::config::BackupConfig;
use super::kept::{Proven, Shelf};
use super::moving::{Running, tied, while_it_moves};
use super::unpacking::{OPTIONS, room_for, unpack};
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::host::processes::{self, Handle};
use crate::host::sql;
use crate::words::backup::Told;
use crate::{log, say};

/// The folder in which that is done. It is gone afterwards; where this program was killed, the next run removes it.
struct Scratch(PathBuf);

impl Scratch {
    fn beside(data_dir: &Path) -> Result<Scratch> {
        let folder = data_dir.with_extension("proving");
        if folder.exists() {
            fs::remove_dir_all(&folder).with_context(|| format!("remove {}", folder.display()))?;
        }
        fs::create_dir(&folder).with_context(|| format!("make {}", folder.display()))?;
        Ok(Scratch(folder))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Restores the backup of this name, or the newest, and keeps with it that this can be done.
pub fn run(config: &BackupConfig, member: &MemberConfig, shelf: &Shelf, name: Option<&str>) -> Result<Exit> {
    let backup = shelf.find(name)?.backup;
    say!("{}", Told::Proves(&member.instance, &backup.name));
    let (begun, stall) = (Instant::now(), member.timeouts.recover_stall);
    let scratch = Scratch::beside(&member.mariadb.data_dir)?;
    room_for(&backup, &scratch.0)?;
    let data = scratch.0.join("data");
    unpack(config, shelf, &backup, &data, stall)?;
    let socket = scratch.0.join("s.sock");
    let server = Running(start(member, &data, &socket)?);
    let pid = i32::try_from(server.0.id()).context("process number")?;
    let (user, log_file) = (member.mariadb.admin_user.clone(), scratch.0.join("mariadb.err.log"));
    let (seconds, checked) = while_it_moves(
        "the check",
        stall,
        || processes::moved(pid),
        move || {
            while let Err(e) = sql::connect(&socket, &user) {
                if Handle::of(pid).is_none() {
                    let said = fs::read_to_string(&log_file).unwrap_or_default();
                    let why = said.lines().rfind(|line| line.contains("[ERROR]")).unwrap_or("it names no error");
                    bail!("no server runs on its data ({}): {why}", sql::in_words(e));
                }
                std::thread::sleep(std::time::Duration::from_millis(100));
            }
            let seconds = begun.elapsed().as_secs();
            let mut connection = sql::connect_patiently(&socket, &user).map_err(sql::in_words)?;
            Ok((seconds, check(&mut connection)?))
        },
    )?;
    drop(server);
    if !checked.wrong.is_empty() {
        say!("{}", Told::NotWhole(&backup.name, &checked.wrong));
        return Ok(Exit::Failed);
    }
    let proven = Proven { at: log::now(), on: member.instance.clone(), tables: checked.tables, seconds };
    shelf.prove(&backup, &proven)?;
    say!("{}", Told::Proven(&backup.name, backup.position, checked.tables, seconds));
    Ok(Exit::Done)
}

/// Nobody reaches it but by its socket, in a folder of our own; and it is in no group.
fn start(member: &MemberConfig, data: &Path, socket: &Path) -> Result<Child> {
    let said = socket.with_file_name("mariadb.err.log");
    tied(&member.mariadb.program)
        .arg(format!("--defaults-file={}", data.join(OPTIONS).display()))
        .arg(format!("--datadir={}", data.display()))
        .arg(format!("--socket={}", socket.display()))
        .arg(format!("--pid-file={}", socket.with_extension("pid").display()))
        .arg(format!("--log-error={}", said.display()))
        .args(["--skip-networking", "--wsrep-provider=none", "--wsrep-on=OFF", "--skip-log-bin", "--skip-slave-start"])
        .current_dir(data)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .with_context(|| format!("start {}", member.mariadb.program.display()))
}

struct Checked {
    tables: usize,
    wrong: Vec<String>,
}

/// Has the server read each table, with all of its indexes.
fn check(connection: &mut Conn) -> Result<Checked> {
    let tables: Vec<(String, String)> = connection
        .query(
            "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES WHERE TABLE_TYPE = 'BASE TABLE' \
             AND TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema')",
        )
        .context("list the tables")?;
    let mut wrong = Vec::new();
    for (schema, table) in &tables {
        let statement = format!("CHECK TABLE {}.{}", sql::identifier(schema), sql::identifier(table));
        let rows: Vec<(String, String, String, String)> = connection.query(statement).context("check a table")?;
        let errors = rows.into_iter().filter(|(_, _, kind, _)| kind.eq_ignore_ascii_case("error"));
        wrong.extend(errors.map(|(table, _, _, text)| format!("{table}: {text}")));
    }
    Ok(Checked { tables: tables.len(), wrong })
}
