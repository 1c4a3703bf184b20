//! `galera-ctl check-data-errand`: runs `galera-ctl check-data` on one of the instances that run the errand.

use std::os::unix::process::CommandExt;
use std::path::Path;

use anyhow::{Context, Result};
use host::config::{self, Config, MemberConfig};
use host::processes::child_command::own_program_command;
use protocol::exit_codes::ProgramExit;
use serde::Deserialize;

/// Settings of the check-data errand, read from `check-data.yml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ErrandConfig {
    databases: Vec<String>,
    tables: Vec<String>,
    rows_per_second: u64,
}

impl Config for ErrandConfig {
    /// Accepts any settings, because `galera-ctl check-data` validates the database and table names.
    fn validation_error(&self) -> Option<String> {
        None
    }
}

/// Replaces this process with `galera-ctl check-data`, unless another member runs the check.
pub(crate) fn run(member: &MemberConfig, member_path: &Path, errand_path: &Path) -> Result<ProgramExit> {
    let errand: ErrandConfig = config::load(errand_path)?;
    let runner = consistency::errand_election::elect_runner(member)?;
    if runner != member.instance {
        println!("{runner} runs the data check. See its output for the result.");
        return Ok(ProgramExit::Done);
    }
    let error = own_program_command("/proc/self/exe")
        .arg0("galera-ctl")
        .arg("--config")
        .arg(member_path)
        .arg("check-data")
        .args(errand.databases.iter().map(|name| format!("--database={name}")))
        .args(errand.tables.iter().map(|name| format!("--table={name}")))
        .arg(format!("--rows-per-second={}", errand.rows_per_second))
        .exec();
    Err(error).context("could not run galera-ctl check-data")
}
