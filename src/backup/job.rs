//! Job `backup` on this VM: what it is told, its store, and that one run at a time does something.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use mysql::Conn;

use super::config::BackupConfig;
use super::moving::tied;
use super::place::{Bucket, Directory, Place};
use super::sealing::Keys;
use super::shelf::Shelf;
use crate::cluster::backup::protection::{Failure, Task};
use crate::cluster::observation::MemberView;
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::host::detach::Daemon;
use crate::host::files::{remove_durably, write_atomically};
use crate::host::{clock, sql};
use crate::peers::client::Client;
use crate::say;
use crate::words::backup::Told;

/// All that a run needs.
#[derive(Clone)]
pub struct Job {
    pub(super) config: BackupConfig,
    pub(super) member: MemberConfig,
    pub(super) shelf: Shelf,
}

impl Job {
    /// With the configured store, or with the folder of an `artifact` in its place.
    pub fn new(config: BackupConfig, member: MemberConfig, keys: Keys, artifact: Option<&Path>) -> Result<Job> {
        let (limit, beside) = (config.store_timeout, member.paths.state_dir.clone());
        let place: Arc<dyn Place> = match (artifact, &config.s3) {
            (Some(root), _) => Arc::new(Directory { root: root.to_owned(), disk: None, beside, limit }),
            (None, Some(s3)) => Arc::new(Bucket::new(s3, &config.deployment, limit)?),
            (None, None) => {
                let (root, disk) = (config.directory.join(&config.deployment), Some(config.mounted_at.clone()));
                Arc::new(Directory { root, disk, beside, limit })
            }
        };
        Ok(Job { config, member, shelf: Shelf::new(place, keys) })
    }

    /// Whether this is the last member of the configuration.
    pub(super) fn is_last(&self) -> bool {
        self.member.cluster.members.last().is_some_and(|last| last.name == self.member.instance)
    }

    /// All ask the same agents, the own one too.
    pub(super) fn look(&self) -> Vec<MemberView> {
        Client::of(&self.member).observe(&self.member.cluster.members.iter().collect::<Vec<_>>())
    }

    /// The member's server. A write waits there for a DDL, however long that takes.
    pub(super) fn server(&self) -> Result<Conn> {
        sql::connect_patiently(&self.member.mariadb.socket, &self.member.mariadb.admin_user).map_err(sql::in_words)
    }

    /// A program of the server's package.
    pub(super) fn program(&self, name: &str) -> Command {
        tied(&self.member.mariadb.program.with_file_name(name))
    }

    /// An empty log for a program. Not with the backup: that may lie where everything hangs.
    pub(super) fn log_for(&self, name: &str) -> Result<(File, PathBuf)> {
        let path = self.config.log_dir.join(format!("{name}.log"));
        let file = OpenOptions::new().create(true).append(true).mode(0o640).open(&path);
        let file = file.and_then(|file| file.set_len(0).map(|()| file));
        Ok((file.with_context(|| format!("make {}", path.display()))?, path))
    }

    fn lock(&self) -> Daemon {
        Daemon::named("run", &self.config.run_dir, &self.config.log_dir)
    }

    /// Does this as the only run on this VM.
    pub(super) fn alone(&self, task: Task, work: impl FnOnce() -> Result<Exit>) -> Result<Exit> {
        let Some(_only_one) = self.lock().only_one()? else {
            say!("{}", Told::Busy(self.at_work()));
            return Ok(Exit::Refused);
        };
        write_atomically(&self.config.run_dir.join("run.json"), &serde_json::to_vec(&task)?, 0o640)?;
        work()
    }

    /// The same, and `galera-ctl status` tells if it fails.
    pub(super) fn watched(&self, task: Task, work: impl FnOnce() -> Result<()>) -> Result<Exit> {
        self.alone(task, || {
            if self.failure(task).is_none() {
                self.failed(task, String::new())?;
            }
            match work() {
                Ok(()) => remove_durably(&self.failure_file(task)).map(|()| Exit::Done),
                Err(e) => self.failed(task, format!("{e:#}")).and(Err(e)),
            }
        })
    }

    /// Without a reason it is written beforehand: a run that is killed says nothing any more.
    pub(super) fn failed(&self, task: Task, why: String) -> Result<()> {
        let failure = Failure { task, at: clock::now(), why };
        write_atomically(&self.failure_file(task), &serde_json::to_vec(&failure)?, 0o640)
    }

    fn failure_file(&self, task: Task) -> PathBuf {
        self.config.run_dir.join(format!("{task:?}.failed").to_lowercase())
    }

    /// How the last run failed. One that has not said why is at work, or was killed.
    pub(super) fn failure(&self, task: Task) -> Option<Failure> {
        serde_json::from_slice(&fs::read(self.failure_file(task)).ok()?).ok()
    }

    pub(super) fn at_work(&self) -> Option<Task> {
        self.lock().running()?;
        serde_json::from_slice(&fs::read(self.config.run_dir.join("run.json")).ok()?).ok()
    }

    /// BOSH's pre-stop: the member stays while a backup is taken from it, for `stop_timeout` at most.
    pub fn let_finish(&self) -> Exit {
        let (begun, limit) = (Instant::now(), self.config.stop_timeout);
        let holds = || self.at_work().filter(|task| *task != Task::Verify);
        if let Some(task) = holds() {
            say!("{}", Told::StopWaits(task, limit));
        }
        while holds().is_some() && begun.elapsed() < limit {
            std::thread::sleep(Duration::from_millis(200));
        }
        Exit::Done
    }
}
