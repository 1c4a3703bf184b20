//! Commands that install `galera-ctl` for operators. Packaging runs `mariadb-galera manuals`, and the jobs' `pre-start`
//! scripts run `mariadb-galera add-to-path`.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use clap::{Command, CommandFactory, Parser};
use host::files::safe_path::{self, SafeDirLookup};
use host::files::write_atomically;
use host::program::command_line;
use protocol::exit_codes::ProgramExit;

use super::ctl;
use crate::shell_help::write_man_pages_and_completions;

const CTL_PATH: &str = "/var/vcap/packages/mariadb-galera/bin/galera-ctl";
/// The `/etc/profile.d` script that loads the `galera-ctl` completions without the bash-completion package. Every login
/// shell reads this file, so it is POSIX sh.
const PROFILE_SCRIPT: &str = r#"# Written by the pre-start script of the mariadb-galera release.
if [ -n "${BASH_VERSION:-}" ] && [ -r /var/vcap/packages/mariadb-galera/share/bash-completion/completions/galera-ctl.bash ]; then
  . /var/vcap/packages/mariadb-galera/share/bash-completion/completions/galera-ctl.bash
fi
"#;

#[derive(Parser)]
enum Args {
    /// Generate man pages and shell completions for galera-ctl
    Manuals {
        /// Output directory, with the same layout as /usr/share
        folder: PathBuf,
    },
    /// Link galera-ctl into /usr/local/bin, and load its completions in login shells
    AddToPath,
}

pub fn main() -> ExitCode {
    command_line::run_main(env!("CARGO_PKG_NAME"), |args: Args| {
        match args {
            Args::Manuals { folder } => write_man_pages_and_completions(&folder, "galera-ctl", visible_ctl_command())
                .with_context(|| format!("could not write {}", folder.display()))?,
            // /usr/local/bin is also in the `secure_path` of sudo.
            Args::AddToPath => add_to_path(Path::new("/usr/local/bin"), Path::new("/etc/profile.d"))?,
        }
        Ok(ProgramExit::Done)
    })
}

/// Returns the command line of `galera-ctl` without its hidden subcommands, which clap would offer as completions.
fn visible_ctl_command() -> Command {
    let full = ctl::Args::command();
    Command::default()
        .version(env!("CARGO_PKG_VERSION"))
        .about(full.get_about().cloned().unwrap_or_default())
        .long_about(full.get_long_about().cloned().unwrap_or_default())
        .args(full.get_arguments().cloned())
        .subcommands(full.get_subcommands().filter(|command| !command.is_hide_set()).cloned())
}

/// Links `galera-ctl` into `bin_dir` and writes the profile script that loads its completions. Idempotent, and safe
/// when the `pre-start` scripts of several jobs run at once. Never replaces another file called `galera-ctl`.
fn add_to_path(bin_dir: &Path, profile_dir: &Path) -> Result<()> {
    ensure_only_root_can_write(bin_dir)?;
    let link = bin_dir.join("galera-ctl");
    match std::os::unix::fs::symlink(CTL_PATH, &link) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => ensure!(
            fs::read_link(&link).is_ok_and(|target| target == Path::new(CTL_PATH)),
            "{} exists and is not a link to {CTL_PATH}",
            link.display()
        ),
        created => created.with_context(|| format!("could not create {}", link.display()))?,
    }
    ensure_only_root_can_write(profile_dir)?;
    write_atomically(&profile_dir.join("galera-ctl.sh"), PROFILE_SCRIPT.as_bytes(), 0o644)
}

fn ensure_only_root_can_write(dir: &Path) -> Result<()> {
    let is_safe = match safe_path::open_dir_safely(dir, false)? {
        SafeDirLookup::Opened(opened) => safe_path::is_root_only_or_sticky_root_dir(&opened)?,
        SafeDirLookup::UntrustedAncestor => false,
    };
    ensure!(is_safe, "users other than root can modify {}, so galera-ctl is not installed there", dir.display());
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn link_is_created_once_and_only_in_a_safe_place() {
        let dir = tempfile::tempdir().unwrap();
        let (link, install) = (dir.path().join("galera-ctl"), || add_to_path(dir.path(), dir.path()));
        if !nix::unistd::Uid::effective().is_root() {
            // The directory then belongs to this user, so only the refusal can be checked.
            assert!(install().unwrap_err().to_string().contains("users other than root"));
            return assert!(!link.is_symlink());
        }
        install().and_then(|()| install()).unwrap();
        assert_eq!(fs::read_link(&link).unwrap(), Path::new(CTL_PATH));
        assert_eq!(fs::read_to_string(dir.path().join("galera-ctl.sh")).unwrap(), PROFILE_SCRIPT);

        fs::remove_file(&link).and_then(|()| fs::write(&link, "another program")).unwrap();
        assert!(install().unwrap_err().to_string().contains("is not a link"));

        fs::remove_file(&link).unwrap();
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o775)).unwrap();
        assert!(install().unwrap_err().to_string().contains("users other than root"));
        assert!(!link.is_symlink());
    }
}
