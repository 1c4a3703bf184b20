//! Man pages and shell completions, generated at packaging time from the same definitions as `--help`.

use std::fs;
use std::path::Path;

use anyhow::Result;
use clap::Command;
use clap_complete::Shell;

/// Writes the man pages and the Bash and Zsh completions of `program` below `share`, laid out like `/usr/share`.
pub fn write_man_pages_and_completions(share: &Path, program: &'static str, command: Command) -> Result<()> {
    let create_dir = |subdir: &str| fs::create_dir_all(share.join(subdir)).map(|()| share.join(subdir));
    let mut command = command.name(program);
    clap_mangen::generate_to(command.clone(), create_dir("man/man1")?)?;
    for (shell, subdir) in [(Shell::Bash, "bash-completion/completions"), (Shell::Zsh, "zsh/site-functions")] {
        let path = clap_complete::generate_to(shell, &mut command, program, create_dir(subdir)?)?;
        // clap_complete 4.6 mistakes the hyphen in a program name for a subcommand separator in some places.
        fs::write(&path, fs::read_to_string(&path)?.replace("galera__subcmd__", "galera__"))?;
    }
    Ok(())
}
