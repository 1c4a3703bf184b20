//! Handles SIGTERM and SIGINT, the shutdown requests from monit, init and operators.

use anyhow::{Context, Result};
use nix::sys::signal::{SigSet, Signal};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

/// Calls `notify` on a background thread for each SIGTERM or SIGINT, until it returns `false`.
///
/// Uses a signal handler instead of blocking the signals. Child processes inherit blocked signals, and `garbd` does not
/// unblock them, so it would never leave the cluster on SIGTERM.
pub fn on_termination_signal(mut notify: impl FnMut() -> bool + Send + 'static) -> Result<()> {
    on_signals(move |_| notify())
}

/// Like [`on_termination_signal`], and passes the signal.
pub fn on_signals(mut notify: impl FnMut(Signal) -> bool + Send + 'static) -> Result<()> {
    let mut signals = Signals::new([SIGTERM, SIGINT]).context("could not install the signal handlers")?;
    // The parent process may have blocked these signals.
    SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT]).thread_unblock().context("could not unblock signals")?;
    std::thread::Builder::new()
        .name("signals".into())
        .spawn(move || signals.forever().filter_map(|number| Signal::try_from(number).ok()).all(&mut notify))
        .context("could not start the thread that waits for signals")?;
    Ok(())
}
