//! SIGTERM and SIGINT, by which monit, init and people ask a program to end.

use anyhow::{Context, Result};
use nix::sys::signal::{SigSet, Signal};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

/// Tells of each; until `tell` says that nobody listens any more.
///
/// By a handler. Signals that are blocked stay so in each program that is started, and `garbd` does not unblock them:
/// it would never leave its group when it is asked to.
pub fn on_termination_signal(mut notify: impl FnMut() -> bool + Send + 'static) -> Result<()> {
    let mut signals = Signals::new([SIGTERM, SIGINT]).context("catch signals")?;
    // Whoever started this program may have blocked them.
    SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT]).thread_unblock().context("unblock signals")?;
    std::thread::Builder::new()
        .name("signals".into())
        .spawn(move || signals.forever().all(|_| notify()))
        .context("start the thread that waits for signals")?;
    Ok(())
}
