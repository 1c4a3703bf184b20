//! `drain`: asks whether this member may leave, and stops `mariadbd` through `galera-start`, bounded.

use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use nix::sys::signal::Signal;

use super::gate::Gate;
use crate::cluster::leave::{Free, NotNow};
use crate::cluster::moves::one_steps_in;
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::host::datadir::DataDir;
use crate::host::detach::Daemon;
use crate::host::mariadbd::wait_gone;
use crate::host::next_state::NextState;
use crate::host::processes::{Handle, find_mariadbd};
use crate::host::socket::{Reply, Request, ask};
use crate::log;
use crate::peers::client::Client;
use crate::peers::handover;
use crate::words::drain::{Drain, Grastate};
use crate::words::failure::Failure;
use crate::words::hooks::{Told, refusal};
use crate::words::moves;

/// In the log directory; BOSH keeps nothing of what a drain says.
const LOG: &str = "drain.log";
/// What is kept back of the bound for making sure that everything is gone.
const RESERVE: Duration = Duration::from_secs(10);

/// Leaves, if the others can do without this member. `hook` is what BOSH's agent passes, for the log.
pub fn run(config: &MemberConfig, hook: &[String]) -> Result<Exit> {
    let begun = Instant::now();
    let environment: Vec<String> = std::env::vars()
        .filter(|(name, _)| name.starts_with("BOSH_"))
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    note(config, Drain::Begun(hook, &environment));
    let result = ask_and_leave(config);
    let seconds = begun.elapsed().as_secs_f64();
    match &result {
        Ok(Drained::Left(how)) => note(config, Drain::Done(seconds, how)),
        Ok(Drained::Refused(why)) => note(config, Drain::Refused(seconds, why)),
        Err(e) => note(config, Drain::Failed(seconds, e)),
    }
    result.map(|drained| match drained {
        Drained::Left(_) => Exit::Done,
        Drained::Refused(_) => Exit::Refused,
    })
}

/// How a drain ends, where it does not fail; in words.
enum Drained {
    Left(String),
    Refused(String),
}

/// `pre-stop` has asked already; much may have happened since, and older agents do not run it.
fn ask_and_leave(config: &MemberConfig) -> Result<Drained> {
    let mut gate = Gate::new(config, NextState::left(&config.paths).intent());
    let drained = match gate.wait(|what| note(config, what))? {
        Ok(Free::Others(_) | Free::Maintenance) if can_hand_over(config) => hand_over_and_leave(config, &mut gate),
        verdict => follow(config, verdict),
    };
    // Not before: until this member is seen to stop, others tell by it that it goes for good.
    NextState::forget(&config.paths);
    drained
}

fn follow(config: &MemberConfig, verdict: Result<Free, NotNow>) -> Result<Drained> {
    match verdict {
        Ok(free) => {
            note(config, Told::MayLeave(&free));
            // However long that took, there is time to leave.
            leave(config, Instant::now()).map(Drained::Left)
        }
        Err(no) => Ok(Drained::Refused(refusal(&config.instance, &no))),
    }
}

/// Whether this member is a proxy's writer, and another one can be.
fn can_hand_over(config: &MemberConfig) -> bool {
    handover::is_writer(config) && one_steps_in(&Client::ask_others(config, false))
}

/// It stands aside until it has stopped, so that no client comes back. A move that fails keeps no member from leaving.
fn hand_over_and_leave(config: &MemberConfig, gate: &mut Gate) -> Result<Drained> {
    let (client, me) = (Client::of(config), config.split()?.0);
    note(config, moves::Told::Moving(&me.name));
    let moved = handover::aside(&client, &[me], || {
        note(config, moves::Told::Moved(handover::let_go(&client, me, config.timeouts.leave_grace)?));
        // That took seconds, in which another member may have failed.
        Ok(gate.look()?.ok().map(|free| follow(config, Ok(free))))
    });
    match moved {
        Ok(Some(drained)) => return drained,
        // It does not stand aside while it waits: sessions that are left would write beside the new writer so long.
        Ok(None) => {}
        Err(e) => note(config, moves::Told::NotMoved(&e)),
    }
    follow(config, gate.wait(|what| note(config, what))?)
}

/// Through the supervisor; directly where there is none.
fn leave(config: &MemberConfig, begun: Instant) -> Result<String> {
    let bound = config.timeouts.drain;
    let for_stop = bound.saturating_sub(RESERVE);
    let daemon = Daemon::named("galera-start", &config.paths.run_dir, &config.paths.log_dir);
    let Some(supervisor) = daemon.running() else {
        return stop_orphan(config, for_stop);
    };
    let request = Request::Leave { within_seconds: for_stop.as_secs(), reason: "drain".into() };
    match ask(&config.paths.run_dir, &request) {
        Ok(Reply::Done { .. } | Reply::UnderWay { .. }) => {}
        Ok(Reply::Status(_)) => bail!("{}", Failure::OddReply(&"status")),
        // Its socket may be gone while the process is ending, or it is busy; a signal asks for the same, and waits.
        Ok(Reply::Refused { why }) => by_signal(config, supervisor, &why)?,
        Err(e) => by_signal(config, supervisor, &format!("{e:#}"))?,
    }
    while supervisor.lives() {
        if begun.elapsed() > bound {
            bail!("{}", Failure::SupervisorStays(supervisor.pid, bound));
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    match find_mariadbd(&config.mariadb.defaults_file) {
        None => Ok(Drain::Ended(standing(config)).to_string()),
        Some(_) => stop_orphan(config, for_stop.saturating_sub(begun.elapsed())),
    }
}

fn by_signal(config: &MemberConfig, supervisor: Handle, why: &str) -> Result<()> {
    note(config, Drain::BySignal(why));
    supervisor.signal(Signal::SIGTERM)
}

/// Stops a `mariadbd` that has no supervisor: SIGTERM, and SIGKILL at the bound.
fn stop_orphan(config: &MemberConfig, bound: Duration) -> Result<String> {
    let Some((handle, _)) = find_mariadbd(&config.mariadb.defaults_file) else {
        return Ok(Drain::NothingRuns(standing(config)).to_string());
    };
    handle.signal(Signal::SIGTERM)?;
    if wait_gone(handle, bound).is_err() {
        note(config, Drain::Killed(&handle.pid));
        handle.signal_group(Signal::SIGKILL)?;
        wait_gone(handle, RESERVE)?;
    }
    Ok(Drain::OrphanEnded(&handle.pid, standing(config)).to_string())
}

fn standing(config: &MemberConfig) -> Grastate {
    let state = DataDir::at(&config.mariadb.data_dir).look().grastate;
    match state.present().and_then(|g| g.clean_position()) {
        Some(position) => Grastate::Clean(position),
        None => Grastate::Unclean,
    }
}

/// One line in drain.log, and on stderr, which BOSH's agent keeps in its own log only.
fn note(config: &MemberConfig, what: impl Display) {
    let line = format!("{} {} {what}\n", log::now(), config.instance);
    eprint!("{line}");
    let path = config.paths.log_dir.join(LOG);
    let written = OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o640)
        .open(&path)
        .and_then(|mut file| file.write_all(line.as_bytes()))
        .with_context(|| format!("write {}", path.display()));
    if let Err(e) = written {
        eprintln!("{e:#}");
    }
}
