//! A MariaDB tool that runs as a child process, and the error that it logs.

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};

use anyhow::{Context, Result, ensure};

pub const NO_ERROR_LOGGED: &str = "no error was logged";

/// Maximum number of bytes read from the start of a tool's log. The cause of a failure is near the start.
const MAX_LOG_BYTES: u64 = 1 << 20;

/// A child process that is killed and reaped on drop.
pub struct KillOnDropChild(pub Child);

impl KillOnDropChild {
    pub fn spawn(command: &mut Command) -> Result<KillOnDropChild> {
        let child = command.spawn().with_context(|| format!("could not start {}", command.get_program().display()))?;
        Ok(KillOnDropChild(child))
    }

    /// Returns a counter that increases while the child process reads or writes.
    pub fn io_progress(&self) -> u64 {
        i32::try_from(self.0.id()).map_or(0, super::total_io_bytes)
    }
}

impl Drop for KillOnDropChild {
    fn drop(&mut self) {
        // `kill` sends no signal if the child has already been reaped.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Fails with the first line of the tool's log unless `status` is a success. For tools that log nothing but errors,
/// such as `mbstream` and `mariadb-dump`.
pub fn ensure_tool_succeeded(tool: &str, status: ExitStatus, log_path: &Path) -> Result<()> {
    ensure!(status.success(), "{tool} ended with {status}: {}", logged_tool_error(tool, log_path));
    Ok(())
}

/// Returns the first error in the log of a tool that logs nothing but errors.
pub fn logged_tool_error(tool: &str, log_path: &Path) -> String {
    first_tool_error(tool, &String::from_utf8_lossy(&read_log_start(log_path))).to_owned()
}

fn first_tool_error<'a>(tool: &str, log: &'a str) -> &'a str {
    let line = log.lines().map(str::trim).find(|line| !line.is_empty()).unwrap_or(NO_ERROR_LOGGED);
    line.split_once(&format!("{tool}: ")).map_or(line, |(_, message)| message)
}

/// Reads the start of a log. Ignores read errors, because an unreadable log must not hide the failure that is being
/// reported.
pub fn read_log_start(path: &Path) -> Vec<u8> {
    let mut log = Vec::new();
    let _ = File::open(path).and_then(|file| file.take(MAX_LOG_BYTES).read_to_end(&mut log));
    log
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The logs are from MariaDB 10.11.19.
    #[test]
    fn first_line_of_a_quiet_tool_is_the_cause() {
        let rows = [
            (
                "mbstream",
                "mbstream: Can't create/write to file './aria_log_control' (Errcode: 17 \"File exists\")\n\
                 [00] 2026-12-27 11:19:54 mbstream: failed to create file.\n",
                "Can't create/write to file './aria_log_control' (Errcode: 17 \"File exists\")",
            ),
            ("mariadb-dump", "mariadb-dump: Couldn't find table: \"nope\"\n", "Couldn't find table: \"nope\""),
            ("mariadb-dump", "", NO_ERROR_LOGGED),
        ];
        for (tool, log, cause) in rows {
            assert_eq!(first_tool_error(tool, log), cause);
        }
    }
}
