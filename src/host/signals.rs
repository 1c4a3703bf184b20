//! SIGTERM and SIGINT, by which monit, init and people ask a program to end.

use anyhow::{Context, Result};
use nix::sys::signal::{SigSet, Signal};

/// Blocks both in all threads that begin from now on, and tells of each; until `tell` says that nobody listens any
/// more.
pub fn catch(mut tell: impl FnMut() -> bool + Send + 'static) -> Result<()> {
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGTERM);
    signals.add(Signal::SIGINT);
    signals.thread_block().context("block signals")?;
    std::thread::Builder::new()
        .name("signals".into())
        .spawn(move || while signals.wait().is_ok() && tell() {})
        .context("start the thread that waits for signals")?;
    Ok(())
}
