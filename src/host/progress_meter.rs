//! Shows the progress of a long operation on stderr, so that stdout stays usable for dumps and JSON.

use std::io::{IsTerminal, Write, stderr};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use protocol::format::{format_approx_duration, format_bytes};
use protocol::terminal_text::TERMINAL_WIDTH;

const REDRAW_INTERVAL: Duration = Duration::from_millis(500);
/// Time between progress lines if stderr is not a terminal, as in an errand or a log.
const LINE_INTERVAL: Duration = Duration::from_secs(30);
const CLEAR_LINE: &str = "\r\x1b[K";

/// Prints an activity and its elapsed time until the meter is dropped. Drop the meter before printing anything else.
pub struct ProgressMeter {
    /// Dropping the sender stops the thread. `None` if the thread could not be started.
    running: Option<(Sender<()>, JoinHandle<()>)>,
}

impl ProgressMeter {
    /// Starts a meter that calls `describe` for each update.
    pub fn start(describe: impl Fn() -> String + Send + 'static) -> ProgressMeter {
        let is_terminal = stderr().is_terminal();
        let interval = if is_terminal { REDRAW_INTERVAL } else { LINE_INTERVAL };
        let ((stop, stopped), started_at) = (channel::<()>(), Instant::now());
        let thread = std::thread::Builder::new().name("progress".into()).spawn(move || {
            // Write errors are ignored: a closed terminal must not interrupt the operation.
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let _ = stderr().write_all(render_update(&describe(), started_at.elapsed(), is_terminal).as_bytes());
            }
            if is_terminal {
                let _ = stderr().write_all(CLEAR_LINE.as_bytes());
            }
        });
        ProgressMeter { running: thread.ok().map(|thread| (stop, thread)) }
    }

    /// Starts a meter for an activity whose amount of work is unknown.
    pub fn for_activity(activity: &'static str) -> ProgressMeter {
        ProgressMeter::start(move || activity.to_owned())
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

/// Describes a copy of which `done` bytes are finished. `total` may be an estimate.
pub fn describe_transfer(activity: &str, done: u64, total: u64) -> String {
    let percent = done.saturating_mul(100).checked_div(total).unwrap_or_default().min(100);
    format!("{activity}: {} of {}, {percent}%", format_bytes(done), format_bytes(total.max(done)))
}

fn render_update(activity: &str, elapsed: Duration, is_terminal: bool) -> String {
    let line = format!("{activity} ({})", format_approx_duration(elapsed.as_secs()));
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
        let elapsed = Duration::from_secs(3);
        assert_eq!(render_update("Unpacking", elapsed, true), "\r\x1b[KUnpacking (3 s)");
        assert_eq!(render_update("Unpacking", elapsed, false), "Unpacking (3 s)\n");
    }

    #[test]
    fn transfer_never_exceeds_its_estimate() {
        assert_eq!(describe_transfer("Copying", 5 << 20, 20 << 20), "Copying: 5 MiB of 20 MiB, 25%");
        assert_eq!(describe_transfer("Copying", 30 << 20, 20 << 20), "Copying: 30 MiB of 30 MiB, 100%");
        assert_eq!(describe_transfer("Copying", 0, 0), "Copying: 0 KiB of 0 KiB, 0%");
    }
}
