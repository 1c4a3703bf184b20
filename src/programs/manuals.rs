//! `mariadb-galera manuals FOLDER`: run by packages/mariadb-galera/packaging. Made of what `--help` is made of, so they
//! cannot differ.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::{CommandFactory, Parser};
use clap_complete::Shell;
use mariadb_galera::cli;
use mariadb_galera::exit::Exit;

use super::{backup, bootstrap, ctl};

#[derive(Parser)]
enum Arguments {
    /// Write man pages and shell completions of the programs that people type
    Manuals {
        /// Laid out as /usr/share is
        folder: PathBuf,
    },
}

pub fn main() -> ExitCode {
    cli::main(env!("CARGO_PKG_NAME"), |Arguments::Manuals { folder }| {
        write(&folder).with_context(|| format!("write {}", folder.display()))
    })
}

fn write(share: &Path) -> Result<Exit> {
    let folder = |below: &str| fs::create_dir_all(share.join(below)).map(|()| share.join(below));
    for (name, command) in [
        ("galera-backup", backup::Arguments::command()),
        ("galera-bootstrap", bootstrap::Arguments::command()),
        ("galera-ctl", ctl::Arguments::command()),
    ] {
        let mut command = command.name(name);
        clap_mangen::generate_to(command.clone(), folder("man/man1")?)?;
        for (shell, below) in [(Shell::Bash, "bash-completion/completions"), (Shell::Zsh, "zsh/site-functions")] {
            let path = clap_complete::generate_to(shell, &mut command, name, folder(below)?)?;
            // clap_complete 4.6 takes the hyphen of a program's name for a subcommand, in half of the places.
            fs::write(&path, fs::read_to_string(&path)?.replace("galera__subcmd__", "galera__"))?;
        }
    }
    Ok(Exit::Done)
}
