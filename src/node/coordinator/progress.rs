//! Telling what is going on: a bar on a terminal, plain lines otherwise, and everything in the log.

use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io::{IsTerminal, Write, stdout};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use host::{log, say};
use protocol::text::wrap_indented;

use super::output::BootstrapProgressMessage;

/// How many steps a recovery has.
pub(super) const STEP_COUNT: usize = 7;

/// How it is told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProgressOutput {
    /// A bar that is written over.
    Terminal,
    /// A line each.
    PlainLines,
    /// A line each in the program's own log.
    Log,
}

/// Tells a person and the log.
pub(super) struct ProgressReporter {
    log_file: Option<File>,
    instance: String,
    output: ProgressOutput,
    step: usize,
    last_message: String,
}

impl ProgressReporter {
    /// Tells the program's own log only, for a recovery that no person watches.
    pub(super) fn log_only() -> ProgressReporter {
        ProgressReporter {
            log_file: None,
            instance: String::new(),
            output: ProgressOutput::Log,
            step: 0,
            last_message: String::new(),
        }
    }

    /// Begins to tell. A log that cannot be written is told, and stops nothing.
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
            eprintln!("{}", BootstrapProgressMessage::LogNotWritable(&path));
        }
        progress
    }

    /// Begins a step, where it is not under way.
    pub(super) fn set_step(&mut self, step: usize, message: BootstrapProgressMessage) {
        if step != self.step {
            self.step = step;
            self.report(message);
        }
    }

    /// Begins a step, where it is not under way, nor over.
    pub(super) fn advance_to_step(&mut self, step: usize, message: BootstrapProgressMessage) {
        if step > self.step {
            self.set_step(step, message);
        }
    }

    /// Tells what is going on within a step; the same again is not told again.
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
                // One line that is written over; cut so that an 80-column terminal does not wrap it.
                let shown: String = message.chars().take(60).collect();
                let _ = write!(stdout(), "\r\x1b[K[{done}{rest}] {shown}");
                let _ = stdout().flush();
            }
            ProgressOutput::PlainLines => {
                say!("{}", wrap_indented("", &format!("[{}/{STEP_COUNT}] {message}", self.step)))
            }
            ProgressOutput::Log => log::info("recovery.step", &[("step", &self.step), ("what", &message)]),
        }
        self.append_to_log(&message);
    }

    /// Shows a table, above the bar.
    pub(super) fn print_block(&self, table: &str) {
        match self.output {
            ProgressOutput::Terminal => print_over_bar(table),
            ProgressOutput::PlainLines => say!("{table}"),
            ProgressOutput::Log => table.lines().for_each(|row| log::info("recovery.seen", &[("row", &row)])),
        }
        self.append_to_log(table);
    }

    /// Tells the end; in the log it is one line.
    pub(super) fn finish(&self, message: &str) {
        let shown = wrap_indented("", message);
        match self.output {
            ProgressOutput::Terminal => print_over_bar(&shown),
            ProgressOutput::PlainLines => say!("{shown}"),
            ProgressOutput::Log => log::info("recovery.seen", &[("row", &message)]),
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
    say!("{text}");
}
