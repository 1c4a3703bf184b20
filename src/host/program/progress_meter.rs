//! Shows the progress of a long operation on stderr, so that stdout stays usable for dumps and JSON.

use std::io::{IsTerminal, Write, stderr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use protocol::format::{format_approx_duration, format_bytes};
use terminal::{TERMINAL_WIDTH, sanitize_for_terminal, wrap_indented};

use super::operator_output::LINE_INTERVAL;

const REDRAW_INTERVAL: Duration = Duration::from_millis(500);
/// Time before the meter first estimates the remaining time. The speed of the first seconds says little about the rest.
const MIN_ELAPSED_FOR_ESTIMATE: Duration = Duration::from_secs(3);
const CLEAR_LINE: &str = "\r\x1b[K";

/// The unit in which a meter counts work.
#[derive(Debug, Clone, Copy)]
pub enum WorkUnit {
    Bytes,
    /// Work is counted in items with this plural name, such as "transactions".
    Items(&'static str),
}

/// Prints the progress of an activity until the meter is dropped. Until then, print only with [`print_above_meter`].
pub struct ProgressMeter {
    /// The thread that prints the progress, and a sender that stops it when dropped. `None` if the thread could not be
    /// started.
    running: Option<(Sender<()>, JoinHandle<()>)>,
}

impl ProgressMeter {
    /// Starts a meter that calls `describe` with the elapsed time for each update.
    fn start_timed(describe: impl Fn(Duration) -> String + Send + 'static) -> ProgressMeter {
        let is_terminal = stderr().is_terminal();
        let interval = if is_terminal { REDRAW_INTERVAL } else { LINE_INTERVAL };
        let ((stop, stopped), started_at) = (channel::<()>(), Instant::now());
        let thread = std::thread::Builder::new().name("progress".into()).spawn(move || {
            // Write errors are ignored: a closed terminal must not interrupt the operation.
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let _ = stderr().write_all(render_update(&describe(started_at.elapsed()), is_terminal).as_bytes());
            }
            if is_terminal {
                let _ = stderr().write_all(CLEAR_LINE.as_bytes());
            }
        });
        ProgressMeter { running: thread.ok().map(|thread| (stop, thread)) }
    }

    /// Starts a meter that shows the text from `describe` and the elapsed time.
    pub fn start(describe: impl Fn() -> String + Send + 'static) -> ProgressMeter {
        ProgressMeter::start_timed(move |elapsed| with_elapsed_time(&describe(), elapsed))
    }

    /// Starts a meter for an activity whose amount of work is unknown.
    pub fn for_activity(activity: &'static str) -> ProgressMeter {
        ProgressMeter::start(move || activity.to_owned())
    }

    /// Starts a meter that estimates the remaining time. The caller advances `done` from 0 towards `total`, which may
    /// itself be an estimate.
    pub fn with_estimate(activity: &'static str, unit: WorkUnit, done: &Arc<AtomicU64>, total: u64) -> ProgressMeter {
        let done = Arc::clone(done);
        ProgressMeter::start_timed(move |elapsed| {
            describe_work(activity, unit, done.load(Ordering::Relaxed), total, elapsed)
        })
    }
}

impl Drop for ProgressMeter {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

/// Prints a wrapped message to stderr. If a meter is running, it continues on the next line.
pub fn print_above_meter(message: &str) {
    let clear = if stderr().is_terminal() { CLEAR_LINE } else { "" };
    let text = format!("{clear}{}\n", sanitize_for_terminal(&wrap_indented("", message)));
    let _ = stderr().write_all(text.as_bytes());
}

fn with_elapsed_time(activity: &str, elapsed: Duration) -> String {
    format!("{activity} ({})", format_approx_duration(elapsed.as_secs()))
}

/// Describes work of which `done` units are finished. The estimate assumes that the average speed so far continues.
fn describe_work(activity: &str, unit: WorkUnit, done: u64, total: u64, elapsed: Duration) -> String {
    let total = total.max(done);
    let amounts = match unit {
        WorkUnit::Bytes => format!("{} of {}", format_bytes(done), format_bytes(total)),
        WorkUnit::Items(name) => format!("{done} of {total} {name}"),
    };
    let percent = done.saturating_mul(100).checked_div(total).unwrap_or_default();
    let progress = format!("{activity}: {amounts}, {percent}%");
    if done == 0 || done == total || elapsed < MIN_ELAPSED_FOR_ESTIMATE {
        return with_elapsed_time(&progress, elapsed);
    }
    let remaining_secs = elapsed.as_secs_f64() * (total - done) as f64 / done as f64;
    format!("{progress}, about {} left", format_approx_duration(remaining_secs.ceil() as u64))
}

fn render_update(line: &str, is_terminal: bool) -> String {
    if is_terminal {
        // A line that wraps cannot be redrawn.
        format!("{CLEAR_LINE}{}", line.chars().take(TERMINAL_WIDTH - 1).collect::<String>())
    } else {
        format!("{line}\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_terminal_gets_escape_codes() {
        assert_eq!(render_update("Unpacking", true), "\r\x1b[KUnpacking");
        assert_eq!(render_update("Unpacking", false), "Unpacking\n");
    }

    #[test]
    fn remaining_time_is_shown_only_while_it_can_be_estimated() {
        let rows = [
            (WorkUnit::Bytes, 5 << 20, 20 << 20, 60, "Copying: 5 MiB of 20 MiB, 25%, about 3 min left"),
            (WorkUnit::Items("rows"), 90, 100, 45, "Copying: 90 of 100 rows, 90%, about 5 s left"),
            (WorkUnit::Bytes, 5 << 20, 20 << 20, 1, "Copying: 5 MiB of 20 MiB, 25% (1 s)"),
            (WorkUnit::Bytes, 0, 20 << 20, 60, "Copying: 0 KiB of 20 MiB, 0% (60 s)"),
            (WorkUnit::Bytes, 30 << 20, 20 << 20, 60, "Copying: 30 MiB of 30 MiB, 100% (60 s)"),
            (WorkUnit::Bytes, 0, 0, 60, "Copying: 0 KiB of 0 KiB, 0% (60 s)"),
        ];
        for (unit, done, total, secs, expected) in rows {
            assert_eq!(describe_work("Copying", unit, done, total, Duration::from_secs(secs)), expected);
        }
    }
}
