//! Reports the progress of a bootstrap: as a progress bar on a terminal, as plain lines otherwise, and always to a log.

use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io::{IsTerminal, Write, stdout};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use host::{log, print_line};
use protocol::terminal_text::wrap_indented;

/// Number of steps in the bootstrap's progress display.
pub(super) const STEP_COUNT: usize = STEP_NAMES.len();
const STEP_NAMES: [&str; 7] = [
    "polling all members",
    "fencing all reachable members",
    "stopping servers",
    "bootstrapping",
    "joining the others separately",
    "verifying",
    "done",
];

/// Returns the number and name of each step between `from` and `to`, exclusive.
fn skipped_steps(from: usize, to: usize) -> impl Iterator<Item = (usize, &'static str)> {
    (1..to).zip(STEP_NAMES).skip(from)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProgressOutput {
    /// A single-line progress bar that is redrawn in place.
    Terminal,
    /// One line on stdout per message.
    PlainLines,
    /// One event in the process's own log per message.
    Log,
}

/// Prints bootstrap progress for the operator, and appends it to `galera-bootstrap.log`.
pub(super) struct ProgressReporter {
    log_file: Option<File>,
    instance: String,
    output: ProgressOutput,
    step: usize,
    last_message: String,
}

impl ProgressReporter {
    /// Creates a reporter that writes only to the process's own log, for an automatic bootstrap.
    pub(super) fn log_only() -> ProgressReporter {
        ProgressReporter {
            log_file: None,
            instance: String::new(),
            output: ProgressOutput::Log,
            step: 0,
            last_message: String::new(),
        }
    }

    /// Creates a reporter for stdout and `galera-bootstrap.log`. If the log cannot be opened, warns and continues
    /// without it.
    pub(super) fn for_errand(log_dir: &Path, instance: &str) -> ProgressReporter {
        let path = log_dir.join("galera-bootstrap.log");
        let log = OpenOptions::new().create(true).append(true).mode(0o640).open(&path);
        let progress = ProgressReporter {
            output: if stdout().is_terminal() { ProgressOutput::Terminal } else { ProgressOutput::PlainLines },
            log_file: log.ok(),
            instance: instance.into(),
            step: 0,
            last_message: String::new(),
        };
        if progress.log_file.is_none() {
            eprintln!("warning: cannot write {}; continuing without it", path.display());
        }
        progress
    }

    /// Switches to `step` and reports `message`, unless that is already the current step. Steps in between are
    /// listed as skipped, so that the numbers have no gaps.
    pub(super) fn set_step(&mut self, step: usize, message: impl Display) {
        if self.output == ProgressOutput::PlainLines {
            for (skipped, name) in skipped_steps(self.step, step) {
                self.step = skipped;
                self.report(format!("{name}: skipped"));
            }
        }
        if step != self.step {
            self.step = step;
            self.report(message);
        }
    }

    /// Like [`Self::set_step`], but never goes back to an earlier step.
    pub(super) fn advance_to_step(&mut self, step: usize, message: impl Display) {
        if step > self.step {
            self.set_step(step, message);
        }
    }

    /// Reports progress within the current step. A message that repeats the previous one is dropped.
    pub(super) fn report(&mut self, message: impl Display) {
        let message = message.to_string();
        if self.last_message == message {
            return;
        }
        self.last_message.clone_from(&message);
        match self.output {
            ProgressOutput::Terminal => {
                let done = "#".repeat(self.step);
                let rest = ".".repeat(STEP_COUNT.saturating_sub(self.step));
                // Truncate the message: a line that wraps on an 80-column terminal cannot be redrawn.
                let shown: String = message.chars().take(60).collect();
                let _ = write!(stdout(), "\r\x1b[K[{done}{rest}] {shown}");
                let _ = stdout().flush();
            }
            ProgressOutput::PlainLines => {
                print_line!("{}", wrap_indented("", &format!("[{}/{STEP_COUNT}] {message}", self.step)))
            }
            ProgressOutput::Log => log::info("coordinator.step", &[("step", &self.step), ("message", &message)]),
        }
        self.append_to_log(&message);
    }

    /// Prints multi-line text, such as the member table, above the progress bar.
    pub(super) fn print_block(&self, table: &str) {
        match self.output {
            ProgressOutput::Terminal => print_over_bar(table),
            ProgressOutput::PlainLines => print_line!("{table}"),
            ProgressOutput::Log => {
                table.lines().for_each(|row| log::info("coordinator.member_status", &[("row", &row)]))
            }
        }
        self.append_to_log(table);
    }

    /// Prints the final message, wrapped for the screen and unwrapped in the log.
    pub(super) fn finish(&self, message: &str) {
        let shown = wrap_indented("", message);
        match self.output {
            ProgressOutput::Terminal => print_over_bar(&shown),
            ProgressOutput::PlainLines => print_line!("{shown}"),
            ProgressOutput::Log => log::info("coordinator.member_status", &[("row", &message)]),
        }
        self.append_to_log(message);
    }

    fn append_to_log(&self, message: &str) {
        if let Some(mut log) = self.log_file.as_ref() {
            for line in message.lines() {
                let _ = log.write_all(format!("{} {} {line}\n", log::now_rfc3339(), self.instance).as_bytes());
            }
        }
    }
}

fn print_over_bar(text: &str) {
    let _ = write!(stdout(), "\r\x1b[K");
    print_line!("{text}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_steps_fill_the_gap_and_a_restart_skips_none() {
        assert_eq!(skipped_steps(2, 4).collect::<Vec<_>>(), [(3, "stopping servers")]);
        assert_eq!(skipped_steps(4, 7).map(|(step, _)| step).collect::<Vec<_>>(), [5, 6]);
        assert_eq!(skipped_steps(1, 2).count() + skipped_steps(4, 1).count(), 0);
    }
}
