//! Finds and stops a BOSH job's processes when its configuration cannot be loaded.
//!
//! BOSH stops a job with the files of the previous deploy. If the stop depended on them, one invalid value would block
//! the deploy that corrects it. The stop programs and hooks therefore fall back to BOSH's fixed directory layout.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;

use super::daemon::Daemon;
use super::{startup_failure_log, startup_setup};
use crate::config::ConfigError;

const BOSH_ROOT: &str = "/var/vcap";
/// Unix user of every job's processes.
const BOSH_USER: &str = "vcap";

/// A BOSH job whose configuration is missing, unreadable or invalid.
#[derive(Debug)]
pub struct UnconfiguredJob {
    name: String,
    pub error: ConfigError,
}

impl UnconfiguredJob {
    /// Identifies the job that `config_file` belongs to, writes `error` to `log`, and drops root privileges, because
    /// the lock files that name the processes are in a directory that `vcap` can modify.
    ///
    /// Fails with `error` if the file is not part of a BOSH job. Only the file could then locate the processes.
    pub fn enter(config_file: &Path, log: Option<&Path>, error: ConfigError) -> Result<UnconfiguredJob> {
        let Some(name) = find_job_name(config_file) else { return Err(error.into()) };
        startup_failure_log::log_unusable_config(log, &error.to_string());
        startup_setup::drop_privileges(BOSH_USER)?;
        Ok(UnconfiguredJob { name: name.to_owned(), error })
    }

    /// Stops the job's daemon `program` gracefully, if it is running. Fails after `timeout`.
    pub fn stop_daemon(&self, program: &'static str, timeout: Duration) -> Result<()> {
        self.daemon(program).stop(timeout)
    }

    pub fn daemon(&self, program: &'static str) -> Daemon {
        Daemon::new(program, &self.dir_in("sys/run"), &self.dir_in("sys/log"))
    }

    pub fn config_file(&self, name: &str) -> PathBuf {
        self.dir_in("jobs").join("config").join(name)
    }

    /// Returns the job's directory on the persistent disk.
    pub fn store_dir(&self) -> PathBuf {
        self.dir_in("store")
    }

    fn dir_in(&self, parent: &str) -> PathBuf {
        Path::new(BOSH_ROOT).join(parent).join(&self.name)
    }
}

fn find_job_name(config_file: &Path) -> Option<&str> {
    let (name, rest) = config_file.strip_prefix(BOSH_ROOT).ok()?.to_str()?.strip_prefix("jobs/")?.split_once('/')?;
    rest.starts_with("config/").then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_of_a_bosh_job_identifies_the_job() {
        for (file, job) in [
            ("/var/vcap/jobs/mariadb/config/member.yml", Some("mariadb")),
            ("/var/vcap/jobs/mariadb/member.yml", None),
            ("/etc/galera-agent.yml", None),
        ] {
            assert_eq!(find_job_name(Path::new(file)), job, "{file}");
        }
    }
}
