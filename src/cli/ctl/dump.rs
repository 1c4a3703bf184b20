//! `galera-ctl dump`: writes a live database to standard output as SQL, from a standby.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::sync::mpsc::channel;

use ::dump::DumpSelection;
use ::dump::args::SelectionArgs;
use ::dump::event_status::EventStatuses;
use ::dump::output::{print_notes, reserve_stdout};
use ::dump::snapshot::{SCHEMA_CHANGED, begin_snapshot, end_session_when_aborted, end_snapshot};
use ::dump::stored_objects::{dump_commands, write_stored_objects};
use ::dump::tables::write_tables;
use anyhow::{Context, Result, bail};
use clap::Args;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::processes::child_command::external_command;
use host::program::command_line::find_member;
use host::sql::{self, to_readable_error};
use host::{print_line, refuse};
use mysql::Conn;
use protocol::exit_codes::ProgramExit;
use protocol::rules::data_rank::{DataRank, data_rank};
use protocol::types::cluster_topology::Member;
use protocol::types::observation::Observation;

use super::sql_socket::{SqlSocket, SqlTarget};

/// The errors of a session that DDL has aborted: a deadlock, an interrupted query, a changed or a missing table.
const ABORT_ERRORS: [u16; 4] = [1213, 1317, 1412, 1146];

/// Arguments of `galera-ctl dump`.
#[derive(Debug, Clone, Args)]
pub struct DumpArgs {
    #[command(flatten)]
    selection: SelectionArgs,
    /// Read from this member; defaults to a standby, or to the writer if no standby is Synced
    #[arg(long, value_name = "MEMBER")]
    member: Option<String>,
}

impl DumpArgs {
    /// Writes the dump to standard output, and all messages to standard error.
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        let (selection, mut output) = (self.selection.parse()?, BufWriter::with_capacity(1 << 16, reserve_stdout()?));
        let source = self.choose_source(config)?;
        print_line!("Dumping from {}.", source.name);
        let is_local = source.name == config.instance;
        let socket = SqlSocket::open(config, if is_local { SqlTarget::Local } else { SqlTarget::Member(source) })?;
        let connect = || {
            let connection = sql::connect_for_long_statements(&socket.path(), &config.mariadb.admin_user);
            connection.map_err(to_readable_error).context("could not connect to the server")
        };
        let (mut server, mut watcher, (running, finished)) = (connect()?, connect()?, channel());
        let session_id = server.connection_id().into();
        let watch = std::thread::spawn(move || end_session_when_aborted(&mut watcher, session_id, &finished));
        let result = write_dump(config, &socket, &mut server, &selection, &mut output);
        drop(running);
        let was_ended = matches!(watch.join(), Ok(Ok(true)));
        let Err(error) = result else { return Ok(ProgramExit::Done) };
        // Loading the file then fails too, instead of leaving a part of the data unnoticed.
        let _ = output.write_all(b"\n;\nSIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'this dump is incomplete';\n");
        let is_abort =
            matches!(error.downcast_ref(), Some(mysql::Error::MySqlError(it)) if ABORT_ERRORS.contains(&it.code));
        if was_ended || is_abort {
            bail!(SCHEMA_CHANGED);
        }
        let context = error.chain().take_while(|it| !it.is::<mysql::Error>()).map(|it| format!("{it}: "));
        match error.downcast_ref() {
            Some(mysql::Error::MySqlError(it)) => {
                bail!("{}error {}: {}", String::from_iter(context), it.code, it.message)
            }
            _ => Err(error),
        }
    }

    fn choose_source(&self, config: &MemberConfig) -> Result<Member> {
        if let Some(typed) = &self.member {
            return Ok(find_member(&config.cluster, typed)?.clone());
        }
        let peers = AgentClient::from_config(config).poll_cached_observations(&Vec::from_iter(&config.cluster.members));
        let is_usable = |it: &Observation| {
            it.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_synced()) && data_rank(it) == DataRank::Agrees
        };
        let usable =
            peers.iter().filter_map(|peer| Some((&peer.member, peer.observation().filter(|it| is_usable(it))?)));
        match usable.min_by_key(|(member, it)| (it.is_writer(), member.name != config.instance)) {
            Some((member, _)) => Ok(member.clone()),
            None => refuse!("no member is Synced and known to have the cluster's data. Choose one with --member"),
        }
    }
}

fn write_dump(
    config: &MemberConfig,
    socket: &SqlSocket,
    server: &mut Conn,
    selection: &DumpSelection,
    output: &mut BufWriter<File>,
) -> Result<()> {
    let objects = begin_snapshot(server, selection)?;
    write_tables(server, &objects, selection.with_history, output)?;
    let events = EventStatuses::read(server, selection)?;
    let log = tempfile::NamedTempFile::new_in(&config.paths.run_dir).context("could not create a log file")?;
    let mut commands = dump_commands(selection, &objects, || {
        let mut command = external_command(config.mariadb.install_program.with_file_name("mariadb-dump"));
        command.args(["--no-defaults", "--skip-ssl"]).arg(format!("--socket={}", socket.path().display()));
        command.arg(format!("--user={}", config.mariadb.admin_user)).stderr(log.reopen()?);
        Ok(command)
    })?;
    let replaced_definers =
        commands.iter_mut().map(|it| write_stored_objects(it, log.path(), &events, output)).sum::<Result<_>>()?;
    end_snapshot(server)?;
    output.flush().context("could not write the dump")?;
    print_notes(&objects, selection, &events, replaced_definers);
    Ok(())
}
