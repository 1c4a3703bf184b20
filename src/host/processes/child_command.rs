//! Defines the environment of every child process.
//!
//! The inherited environment depends on the caller: monit, the BOSH agent, BBR or an operator's shell. For example, the
//! BOSH agent gives hooks and errands a `TMPDIR` in which only root can write, and our programs run as `vcap`.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The `PATH` of a stemcell.
const SYSTEM_PATH: [&str; 4] = ["/usr/sbin", "/usr/bin", "/sbin", "/bin"];
/// The BOSH package with `socat`, which the SST script looks up in `PATH`.
const SOCAT_DIR: &str = "/var/vcap/packages/socat/bin";

/// Builds a command whose environment contains only the system's `PATH`.
///
/// The program therefore uses the C locale, and `/tmp` unless an option names another directory for temporary files.
pub fn external_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("PATH", SYSTEM_PATH.join(":"));
    command
}

/// Builds a command for `mariadbd` or a MariaDB tool that starts other programs. Its environment contains only `PATH`,
/// which includes the SST script and its tools.
pub fn mariadb_command(program: &Path) -> Command {
    let directories: Vec<OsString> = mariadb_search_path(program).into_iter().map(PathBuf::into_os_string).collect();
    let mut command = external_command(program);
    command.env("PATH", directories.join(OsStr::new(":")));
    command
}

/// Returns the directories in which the MariaDB program `program` finds SST scripts and their tools, in search order.
fn mariadb_search_path(program: &Path) -> Vec<PathBuf> {
    let own_dir = program.parent().filter(|dir| dir.is_absolute()).map(Path::to_path_buf);
    own_dir.into_iter().chain([SOCAT_DIR].into_iter().chain(SYSTEM_PATH).map(PathBuf::from)).collect()
}

/// Builds a command that runs another program of this release with the current environment. The environment is that
/// program's input, as if the caller had started it directly.
pub fn own_program_command(program: impl AsRef<OsStr>) -> Command {
    Command::new(program)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn child_inherits_no_variable() {
        let environment = |mut command: Command| String::from_utf8(command.output().unwrap().stdout).unwrap();
        assert_eq!(environment(external_command("env")), "PATH=/usr/sbin:/usr/bin:/sbin:/bin\n");
        assert_eq!(
            environment(mariadb_command(Path::new("/usr/bin/env"))),
            "PATH=/usr/bin:/var/vcap/packages/socat/bin:/usr/sbin:/usr/bin:/sbin:/bin\n"
        );
    }
}
