//! Takes an observation of this VM's member. Fetches only; every part is bounded.

use std::path::Path;

use anyhow::Result;

use super::asking::NO_ANSWER;
use super::clock::{self, boot, boot_id, seconds_since_epoch};
use super::datadir::DataDir;
use super::journal::Journal;
use super::next_state::NextState;
use super::processes::find_mariadbd;
use super::socket::{Reply, Request, ask};
use super::sql;
use super::store::Store;
use crate::cluster::member::Member;
use crate::cluster::observation::{Deaths, Host, Identity, Observation, Ports, Process, Sql, SupervisorSight};
use crate::cluster::past::Past;
use crate::cluster::reserves::Reserves;
use crate::cluster::standing::standing;
use crate::config::MemberConfig;
use crate::galera::wsrep::Wsrep;
use crate::log;

/// Who we are.
pub fn identity(config: &MemberConfig, me: &Member) -> Identity {
    Identity {
        name: me.name.clone(),
        id: me.id.clone(),
        az: me.az.clone(),
        cluster: config.cluster.name.clone(),
        expects: config.cluster.members.iter().map(|m| m.name.clone()).collect(),
        version: env!("CARGO_PKG_VERSION").into(),
        boot_id: boot_id(),
        auto_recovery: Some(config.auto_recovery),
        series: config.mariadb.series,
    }
}

/// What can be seen without asking anybody: files, processes, memory. `supervisor` and `sql` are what
/// was learned already.
pub fn at_hand(
    config: &MemberConfig,
    me: &Member,
    supervisor: SupervisorSight,
    sql: (Sql, Option<Wsrep>),
) -> Observation {
    let datadir = DataDir::at(&config.mariadb.data_dir);
    let disk = datadir.look();
    let store = Store::in_dir(&config.paths.state_dir);
    let memory = store.memory();
    let process = find_mariadbd(&config.mariadb.defaults_file).map(|(_, process)| process);
    let (sql, wsrep) = sql;
    let resting = supervisor.present().map(|s| &s.position);
    let position = standing(process.as_ref(), wsrep.as_ref(), &disk, &memory, resting, boot());
    Observation {
        member: identity(config, me),
        at: log::now(),
        supervisor,
        process_seconds: process.as_ref().and_then(age),
        process,
        deaths: Deaths::default(),
        log: Vec::new(),
        ports: Ports::default(),
        sql,
        stalled: None,
        held_down: false,
        missing_tables: Vec::new(),
        schema: None,
        kept_aside: datadir.kept_aside().iter().map(|path| path.display().to_string()).collect(),
        wsrep,
        disk,
        host: Host::default(),
        reserves: Reserves::default(),
        past: Past::default(),
        peers: Vec::new(),
        arbitrators: Vec::new(),
        memory,
        maintenance: store.maintenance(seconds_since_epoch(), &config.cluster),
        going_for_good: NextState::left(&config.paths).intent().instance_deleted,
        out: super::clients::is_out(&config.paths.state_dir),
        position,
        applied_all: false,
    }
}

/// The same of this VM's member, with everything asked now. For programs that run beside supervisor and agent.
pub fn own(config: &MemberConfig) -> Result<Observation> {
    let me = config.split()?.0;
    let answers = sql::look(&config.mariadb.socket, &config.mariadb.admin_user);
    let deaths = Journal::in_dir(&config.paths.state_dir).deaths(clock::now()).0;
    Ok(Observation { deaths, ..at_hand(config, me, supervisor(config), answers) })
}

/// For how many seconds a process has run.
fn age(process: &Process) -> Option<u64> {
    /// The unit of start times in /proc, the same on all machines that we know.
    const TICKS_PER_SECOND: u64 = 100;
    let uptime = std::fs::read_to_string("/proc/uptime").ok()?;
    let since_boot: u64 = uptime.split(['.', ' ']).next()?.parse().ok()?;
    Some(since_boot.saturating_sub(process.started / TICKS_PER_SECOND))
}

/// How many bytes are free on the file system of this directory.
pub fn free_bytes(dir: &Path) -> Option<u64> {
    let space = nix::sys::statvfs::statvfs(dir).ok()?;
    Some(space.blocks_available().saturating_mul(space.fragment_size()))
}

/// What `galera-start` says.
pub fn supervisor(config: &MemberConfig) -> SupervisorSight {
    said_in(&config.paths.run_dir).unwrap_or_else(|| SupervisorSight::Absent { why: NO_ANSWER.into() })
}

/// None where it runs and gives no answer in time.
pub fn said_in(run_dir: &Path) -> Option<SupervisorSight> {
    use std::io::ErrorKind::{TimedOut, WouldBlock};
    match ask(run_dir, &Request::Status) {
        Ok(Reply::Status(status)) => Some(SupervisorSight::Present(status)),
        Ok(other) => Some(SupervisorSight::Absent { why: format!("unexpected answer {other:?}") }),
        Err(e) => {
            let late = e.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind);
            (!matches!(late, Some(TimedOut | WouldBlock))).then(|| SupervisorSight::Absent { why: absence(&e) })
        }
    }
}

/// No socket, or one that nobody listens on, is what a supervisor leaves that has ended.
fn absence(error: &anyhow::Error) -> String {
    use std::io::ErrorKind::{ConnectionRefused, NotFound};
    match error.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind) {
        Some(NotFound | ConnectionRefused) => {
            "nor does galera-start; unless monit starts it: monit start mariadb".into()
        }
        _ => format!("galera-start does not answer: {}", error.root_cause()),
    }
}
