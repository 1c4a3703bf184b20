//! The `galera-backup` executable.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use backup::cli;
use clap::CommandFactory;
use host::man_and_completions::write_man_pages_and_completions;
use protocol::exit_codes::ProgramExit;

const PROGRAM: &str = "galera-backup";

fn main() -> ExitCode {
    // The packaging script runs `galera-backup manuals DIR`, when no configuration exists yet.
    let args: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    if let [command, share] = args.as_slice()
        && command.as_os_str() == "manuals"
    {
        let written = write_man_pages_and_completions(share, PROGRAM, cli::Args::command());
        let written = written.with_context(|| format!("could not write {}", share.display()));
        return host::cli::print_error_and_get_exit_code(PROGRAM, written.map(|()| ProgramExit::Done));
    }
    cli::main()
}
