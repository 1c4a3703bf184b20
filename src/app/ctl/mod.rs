//! The subcommands of `galera-ctl`. Several BOSH errands are thin wrappers around them.
//!
//! - Inspect the cluster: [`status`] (also `diagnose`), [`forecast`], [`upgrade_check`].
//! - Inspect this member: [`local_status`] (`seqno`, `state`, `healthy`), [`events`].
//! - Investigate an incident: [`report`], [`timeline`].
//! - Change the cluster: [`maintenance`], [`rejoin`], [`switchover_and_rotation`] (`member`, `writer`), [`rolling`]
//!   (`restart`, `schema`).

pub mod events;
pub mod forecast;
pub mod local_status;
pub mod maintenance;
pub mod rejoin;
pub mod report;
pub mod rolling;
pub mod status;
pub mod switchover_and_rotation;
pub mod timeline;
pub mod upgrade_check;

use std::time::{Duration, SystemTime};

use clap::Args;
use galera::timestamp::Timestamp;
use host::cli::{parse_duration, parse_timestamp};

use ::report::member::DEFAULT_REPORT_WINDOW;

/// Command-line options that select a time window.
#[derive(Debug, Clone, Args)]
pub struct TimeWindowArgs {
    /// Start of the time window, in UTC: 2026-11-21T08:30 or 2026-11-21T08:30:15Z
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp)]
    from: Option<Timestamp>,
    /// End of the time window, in UTC; defaults to now
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp)]
    to: Option<Timestamp>,
    /// Length of the time window, such as 30m or 2h; an alternative to --from
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, conflicts_with = "from")]
    last: Option<Duration>,
}

impl TimeWindowArgs {
    /// Returns the start and end of the window, by default the last two hours. `None` if the start is after the end.
    fn resolved_bounds(&self) -> Option<(Timestamp, Timestamp)> {
        let to = self.to.unwrap_or_else(|| Timestamp::from(SystemTime::now()));
        let from = self.from.unwrap_or_else(|| to.saturating_sub(self.last.unwrap_or(DEFAULT_REPORT_WINDOW)));
        (from <= to).then_some((from, to))
    }

    /// Sets the window's length to `default` unless `--from` or `--last` was given.
    fn with_default_duration(self, default: Duration) -> TimeWindowArgs {
        let last = self.last.or_else(|| self.from.is_none().then_some(default));
        TimeWindowArgs { last, ..self }
    }

    /// Returns the start and end that the options specify, without defaults. `None` means unbounded.
    fn explicit_bounds(&self) -> (Option<Timestamp>, Option<Timestamp>) {
        let to = self.to.or_else(|| self.last.map(|_| Timestamp::from(SystemTime::now())));
        (self.from.or_else(|| Some(to?.saturating_sub(self.last?))), self.to)
    }
}
