//! The upgrade step: after a new version of the server, its system tables are changed to what it expects.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use super::datadir::DataDir;
use super::mariadbd::{Work, search_path, version, wait_while_it_works};
use super::processes;
use super::sql::{self, Logs, Looks};
use super::write_stalls::{Session, client_moves, held_up_applier};
use crate::cluster::upgrade::Obstacle;
use crate::config::MemberConfig;
use crate::galera::options::{Fate, complained_of, removed};
use crate::galera::series::Series;
use crate::log;
use crate::words::cannot::Cannot;
use crate::words::gloss::Gloss;

/// Pause between two looks at whether it has ended.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Pause between two looks at what its sessions are at, and whether an applier waits for a lock.
const SESSIONS_EVERY: Duration = Duration::from_secs(1);

/// How often it is run where it has to make way, and the pause before it is run again.
const TRIES: u32 = 20;
const PAUSE: Duration = Duration::from_secs(3);

/// The tables of `mysql` that are kept without a log (`transactional=0` in mysql_system_tables.sql): a power loss may
/// tear them, and nothing brings them back. The upgrade fails where one cannot be read, and makes those that are not
/// there. What is lost with them are texts of HELP, and statistics that ANALYZE collects again.
const WITHOUT_LOG: [&str; 7] =
    ["column_stats", "index_stats", "table_stats", "help_category", "help_keyword", "help_relation", "help_topic"];

/// How one run ended.
enum Ended {
    Done,
    /// Why.
    Failed(String),
    /// What the group applies waited for a lock meanwhile; in words.
    MadeWay(String),
}

/// Fails where the data was written by a later series than the server's, which would begin to change it before it finds
/// out.
pub fn is_no_downgrade(config: &MemberConfig) -> Result<()> {
    let Some(data) = DataDir::at(&config.mariadb.data_dir).series()? else { return Ok(()) };
    match Series::named_in(&version(config, Duration::from_secs(30))?) {
        Some(server) if server < data => bail!(Cannot::Downgrade { data, server }),
        _ => Ok(()),
    }
}

/// The text of `my.cnf`.
pub fn my_cnf(config: &MemberConfig) -> Result<String> {
    let path = &config.mariadb.defaults_file;
    fs::read_to_string(path).with_context(|| format!("read {}", path.display()))
}

/// Fails where 11.8 would end for an option. It opens the data first, and then there is no way back.
pub fn knows_its_options(config: &MemberConfig) -> Result<()> {
    if config.mariadb.series < Some(Series::V11_8) {
        return Ok(());
    }
    if let Some((option, fate)) = removed(&my_cnf(config)?).into_iter().find(|(_, fate)| *fate == Fate::Refused) {
        bail!(Obstacle::Removed(option, fate));
    }
    // Only before that step: without the data it knows no plugin that `INSTALL SONAME` has brought.
    if DataDir::at(&config.mariadb.data_dir).series()?.is_some_and(|data| data < Series::V11_8) {
        let (well, said) = options_tried(config).context("have mariadbd read its options")?;
        let option = complained_of(&said).map(str::to_owned);
        ensure!(well && option.is_none(), Obstacle::Rejected(option));
    }
    Ok(())
}

/// Whether the server ends well that only reads its options, in an empty directory, and what it says.
fn options_tried(config: &MemberConfig) -> Result<(bool, String)> {
    let empty = tempfile::tempdir_in(&config.paths.tmp_dir)?;
    let said = empty.path().join("said");
    let mut child = Command::new(&config.mariadb.program)
        .arg(format!("--defaults-file={}", config.mariadb.defaults_file.display()))
        .arg(format!("--datadir={}", empty.path().display()))
        .args(["--help", "--verbose"])
        .env("PATH", search_path(config))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(File::create(&said)?)
        .spawn()?;
    let status = wait_while_it_works(&mut child, "mariadbd --help", config.timeouts.recover_stall, &Work::default())?;
    Ok((status.success(), String::from_utf8_lossy(&fs::read(said)?).into_owned()))
}

/// Runs `mariadb-upgrade`, which ends at once where its mark in the data directory is of this version. Each member does
/// so for itself: it does not replicate what it changes, because others may still run the version before.
///
/// It makes way for what the group applies. Its `ALTER TABLE mysql.proc`, say, and another member's `DROP DATABASE`
/// wait for each other for ever: one has the lock of the table and wants the one of its definition, the other the other
/// way round; Galera aborts no session that has `wsrep_on=OFF`, and flow control then stops the writes of all members.
/// The server rolls the statement back once its client is gone, and what was done is not done again.
///
/// `steps` grows while it comes further; it is given up where it has not for as long as a start may stand still. How
/// long it takes in all is the size of the data's affair: it checks every table, and rewrites those that need it.
pub fn system_tables(config: &MemberConfig, steps: &AtomicU64) -> Result<()> {
    let begun = Instant::now();
    let mut reason = String::new();
    let (socket, user) = (&config.mariadb.socket, &config.mariadb.admin_user);
    // One that a supervisor left behind when it died would be beside ours, and nobody would look whether it makes way.
    if processes::end_with_socket(&config.mariadb.upgrade_program, socket) {
        log::warn("upgrade.ended_one_left_behind", &[("logs", &Gloss::LogsMayBeOff)]);
    }
    let logs = sql::logs(socket, user).map_err(sql::in_words).context("ask which logs the server writes")?;
    for tried in 1..=TRIES {
        match run(config, logs, steps)? {
            Ended::Done => {
                log::info("upgrade.done", &[("after_ms", &begun.elapsed().as_millis())]);
                return Ok(());
            }
            Ended::Failed(why) => {
                let torn = sql::unreadable(socket, user, &WITHOUT_LOG).map_err(sql::in_words).context(why.clone())?;
                if torn.is_empty() {
                    bail!("{why}");
                }
                log::warn("upgrade.torn_tables", &[("dropped", &torn.join(", ")), ("why", &why)]);
                sql::drop_here(socket, user, &torn).map_err(sql::in_words).context("drop what a power loss tore")?;
                reason = why;
            }
            Ended::MadeWay(waits) => {
                log::warn("upgrade.made_way", &[("tried", &tried), ("waits", &waits)]);
                reason = format!("it made way for what the group applies: {waits}");
                std::thread::sleep(PAUSE);
            }
        }
    }
    bail!("mariadb-upgrade was not done in {TRIES} tries; the last time {reason}")
}

fn run(config: &MemberConfig, logs: Logs, steps: &AtomicU64) -> Result<Ended> {
    let path = config.paths.log_dir.join("mariadb-upgrade.log");
    let output = open(&path)?;
    let mut child = Command::new(&config.mariadb.upgrade_program)
        .arg("--no-defaults")
        // Since 11.4 a client demands TLS also on the socket, and an operator may have switched it off.
        .arg("--skip-ssl")
        .arg(format!("--socket={}", config.mariadb.socket.display()))
        .arg(format!("--user={}", config.mariadb.admin_user))
        .env("PATH", search_path(config))
        .current_dir(&config.mariadb.data_dir)
        // It starts others, which do the work; they are ended with it.
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(output.try_clone().context("share a log")?)
        .stderr(output)
        .spawn()
        .with_context(|| format!("start {}", config.mariadb.upgrade_program.display()))?;
    let looks = Looks::default();
    let (mut looked, mut before): (Instant, Vec<Session>) = (Instant::now(), Vec::new());
    let mut moved = looked;
    loop {
        match child.try_wait().context("wait for mariadb-upgrade")? {
            Some(status) if status.success() => return Ok(Ended::Done),
            Some(status) => {
                let why = format!("mariadb-upgrade ended with {status}; {} tells why", path.display());
                return Ok(Ended::Failed(why));
            }
            None if moved.elapsed() >= config.timeouts.join_stall => {
                end(&mut child, config, logs);
                let seconds = moved.elapsed().as_secs();
                bail!("mariadb-upgrade came no further for {seconds} s; {} tells how far it came", path.display())
            }
            None if looked.elapsed() >= SESSIONS_EVERY => {
                // Without an answer nothing is known of them; the next look tells.
                let now = looks.sessions(&config.mariadb.socket, &config.mariadb.admin_user).unwrap_or_default();
                if let Some(waits) = held_up_applier(&before, &now) {
                    end(&mut child, config, logs);
                    return Ok(Ended::MadeWay(waits));
                }
                if client_moves(&before, &now, &config.mariadb.admin_user) {
                    steps.fetch_add(1, Ordering::Relaxed);
                    moved = Instant::now();
                }
                (looked, before) = (Instant::now(), now);
            }
            None => std::thread::sleep(LOOK_EVERY),
        }
    }
}

/// It switches the server's logs off while it alters their tables, and on again; whoever ends it in between does that.
fn end(child: &mut Child, config: &MemberConfig, logs: Logs) {
    if let Ok(pid) = i32::try_from(child.id()) {
        let _ = killpg(Pid::from_raw(pid), Signal::SIGKILL);
    }
    let _ = child.wait();
    if let Err(e) = sql::set_logs(&config.mariadb.socket, &config.mariadb.admin_user, logs) {
        log::warn("upgrade.logs_not_set_back", &[("logs", &format!("{logs:?}")), ("why", &sql::in_words(e))]);
    }
}

fn open(path: &std::path::Path) -> Result<File> {
    let file = OpenOptions::new().create(true).append(true).mode(0o640).open(path);
    file.with_context(|| format!("open {}", path.display()))
}
