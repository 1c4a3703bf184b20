//! Lets `mariadbd` and Galera check their options in `pre-start`, without touching the data or the network.
//!
//! In a real start, the server reports an unknown option only after it has joined the cluster and opened the data.

use std::fs::{self, File};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use galera::server_errors::error_messages;
use host::config::MemberConfig;
use host::mariadbd::start_marks::SUPERVISED_ARGUMENT;
use host::mariadbd::{CancellableJobProgress, wait_with_stall_timeout};
use host::processes::child_command::mariadb_command;

use super::existing_data_check::ensure_names_are_lower_case;
use super::rejected_options::{find_provider_options, find_rejected_provider_option, find_rejected_server_option};

const DRY_RUN_STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The file in the scratch directory that receives the stdout of a dry run.
const STDOUT_FILE: &str = "stdout";

/// Fails if `my.cnf` has an unknown option, an invalid value, or a value that does not fit the data. The error names
/// the option and its property.
pub fn ensure_options_accepted(config: &MemberConfig) -> Result<()> {
    let my_cnf = read_my_cnf(config)?;
    // The run directory is a tmpfs, so the check also works if the disks are full.
    let scratch = tempfile::tempdir_in(&config.paths.run_dir).context("could not create a temporary directory")?;
    let (status, output) = dry_run(config, scratch.path(), &my_cnf, &["--help", "--verbose"])?;
    if let Some(rejected) = find_rejected_server_option(&my_cnf, &output) {
        bail!("{rejected}");
    }
    if !status.success() {
        let Some(reason) = error_messages(&output).next() else {
            // For example, the dynamic loader lacks a library.
            let last_line = output.lines().last().unwrap_or("no output");
            bail!("could not run mariadbd ({status}): {last_line}. Check that the packages match the stemcell");
        };
        bail!("mariadbd rejects my.cnf: {reason}. Check the property additional_my_cnf, and deploy again");
    }
    // The server's own list of values covers every spelling of the option.
    let values = fs::read(scratch.path().join(STDOUT_FILE)).context("could not read the output of mariadbd")?;
    if String::from_utf8_lossy(&values).lines().any(|line| line.split_whitespace().eq(["lower-case-table-names", "1"]))
    {
        ensure_names_are_lower_case(&config.mariadb.data_dir)?;
    }
    // `--help` does not load Galera. This run does, and then fails on the address before it opens a port or InnoDB.
    let scratch_gcache = format!("gcache.size=1M;gcache.dir={};gcache.name=galera.cache", scratch.path().display());
    let options: Vec<&str> = find_provider_options(&my_cnf).into_iter().chain([scratch_gcache.as_str()]).collect();
    let my_cnf = format!("{my_cnf}\n[mysqld]\nwsrep_provider_options = \"{}\"\n", options.join(";"));
    let arguments = ["--wsrep-cluster-address=none://", "--wsrep-notify-cmd=", "--skip-log-error", "--skip-log-bin"];
    match find_rejected_provider_option(&dry_run(config, scratch.path(), &my_cnf, &arguments)?.1) {
        Some(rejected) => bail!("{rejected}"),
        None => Ok(()),
    }
}

/// Runs `mariadbd` with `scratch_dir` as its data directory, and returns its exit status and stderr. It reads a copy of
/// `my.cnf`, so that no supervisor or agent mistakes the process for this member's server.
fn dry_run(
    config: &MemberConfig,
    scratch_dir: &Path,
    my_cnf: &str,
    arguments: &[&str],
) -> Result<(ExitStatus, String)> {
    let (defaults_file, stderr_path) = (scratch_dir.join("dry-run.cnf"), scratch_dir.join("stderr"));
    let run = || -> Result<(ExitStatus, String)> {
        fs::write(&defaults_file, my_cnf)?;
        let mut child = mariadb_command(&config.mariadb.program)
            .arg(format!("--defaults-file={}", defaults_file.display()))
            .arg(format!("--datadir={}", scratch_dir.display()))
            .arg(SUPERVISED_ARGUMENT)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(File::create(scratch_dir.join(STDOUT_FILE))?)
            .stderr(File::create(&stderr_path)?)
            .spawn()?;
        let progress = CancellableJobProgress::default();
        let status = wait_with_stall_timeout(&mut child, "mariadbd", DRY_RUN_STALL_TIMEOUT, &progress)?;
        Ok((status, String::from_utf8_lossy_owned(fs::read(&stderr_path)?)))
    };
    run().context("could not check the options in my.cnf")
}

pub fn read_my_cnf(config: &MemberConfig) -> Result<String> {
    let path = &config.mariadb.defaults_file;
    fs::read_to_string(path).with_context(|| format!("could not read {}", path.display()))
}
