//! `galera-drain`: BOSH's drain hook.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use host::config::{self, MemberConfig};
use host::prepare::{self, RequiredPaths};
use host::{cli, early_log, log};
use node::bosh_hooks::drain;
use protocol::exit::ProgramExit;

/// Leaves the cluster, if the others can do without this member: stops mariadbd through galera-start, and waits until
/// it is really gone.
///
/// Prints 0 on stdout, and nothing else, when that is done. To refuse or to fail it prints nothing on
/// stdout and ends with another code: BOSH's agent does not look at the code beside an integer. Why is
/// in drain.log.
///
/// Exit codes: 0 done; 1 failed; 2 wrong arguments or configuration, nothing was changed; 3 refused, nothing
/// was changed.
#[derive(Parser)]
#[command(version)]
struct Args {
    /// This member's configuration, member.yml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Its log, where what fails before the configuration is known is told too; BOSH keeps nothing of what is said
    #[arg(long, value_name = "FILE")]
    log: Option<PathBuf>,
    /// What BOSH's agent passes: job_shutdown or job_changed, hash_..., updated packages
    #[arg(value_name = "HOOK_ARGUMENT")]
    hook_args: Vec<String>,
}

pub fn main() -> ExitCode {
    let arguments = match cli::parse_args::<Args>() {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    let config = load_config_and_drop_root(&arguments);
    if let (Err(error), Some(log)) = (&config, &arguments.log) {
        early_log::log_startup_failure("galera-drain", log, &format!("{error:#}"));
    }
    let result = config.and_then(|config| drain::run_drain(&config, &arguments.hook_args));
    if let Ok(ProgramExit::Done) = result {
        // Last, and only on success: an integer on stdout means success to BOSH, whatever the exit code.
        println!("0");
    }
    cli::report_exit("galera-drain", result)
}

fn load_config_and_drop_root(arguments: &Args) -> Result<MemberConfig> {
    let config: MemberConfig = config::load(&arguments.config)?;
    log::set_instance(&config.instance);
    // The local administrator is known by the user that asks over the socket; its log lies in a folder of that user's.
    let required_paths =
        RequiredPaths { directories: vec![&config.paths.log_dir, &config.paths.run_dir], ..RequiredPaths::default() };
    prepare::prepare_and_drop_privileges(&config.mariadb.user, &[required_paths])?;
    Ok(config)
}
