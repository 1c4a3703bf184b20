//! `mariadb-galera manuals FOLDER`: generates man pages and shell completions from the same clap definitions as
//! `--help`. Run by packages/mariadb-galera/packaging.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::{CommandFactory, Parser};
use host::cli;
use host::man_and_completions::write_man_pages_and_completions;
use protocol::exit_codes::ProgramExit;

use super::{bootstrap, ctl};

#[derive(Parser)]
enum Args {
    /// Generate man pages and shell completions for galera-ctl and galera-bootstrap
    Manuals {
        /// Output directory, with the same layout as /usr/share
        folder: PathBuf,
    },
}

pub fn main() -> ExitCode {
    cli::run_main(env!("CARGO_PKG_NAME"), |Args::Manuals { folder }| {
        write_all_manuals(&folder).with_context(|| format!("could not write {}", folder.display()))
    })
}

fn write_all_manuals(share: &Path) -> Result<ProgramExit> {
    write_man_pages_and_completions(share, "galera-bootstrap", bootstrap::Args::command())?;
    write_man_pages_and_completions(share, "galera-ctl", ctl::Args::command())?;
    Ok(ProgramExit::Done)
}
