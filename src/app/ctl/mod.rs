//! What `galera-ctl` does for a person on a VM, and the errands that only run it.

pub mod events;
pub mod forecast;
pub mod local;
pub mod maintenance;
pub mod rejoin;
pub mod report;
pub mod rolling;
pub mod status;
pub mod switchover;
pub mod timeline;
pub mod upgrade_check;

use std::time::{Duration, SystemTime};

use clap::Args;
use galera::timestamp::Timestamp;
use host::cli::{parse_duration, parse_timestamp};

use ::report::member::DEFAULT_REPORT_WINDOW;

/// A window of time, as a person says it.
#[derive(Debug, Clone, Args)]
pub struct TimeWindowArgs {
    /// From when, in UTC: 2026-11-21T08:30 or 2026-11-21T08:30:15Z
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp)]
    from: Option<Timestamp>,
    /// Until when
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp)]
    to: Option<Timestamp>,
    /// In place of --from: so long before the end, such as 30m or 2h
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, conflicts_with = "from")]
    last: Option<Duration>,
}

impl TimeWindowArgs {
    /// From when, and until when; the last two hours where nothing is said. None where it ends before it begins.
    fn resolved_bounds(&self) -> Option<(Timestamp, Timestamp)> {
        let to = self.to.unwrap_or_else(|| Timestamp::from(SystemTime::now()));
        let from = self.from.unwrap_or_else(|| to.saturating_sub(self.last.unwrap_or(DEFAULT_REPORT_WINDOW)));
        (from <= to).then_some((from, to))
    }

    /// The same, and for so long back where nothing was said of that.
    fn with_default_duration(self, default: Duration) -> TimeWindowArgs {
        let last = self.last.or_else(|| self.from.is_none().then_some(default));
        TimeWindowArgs { last, ..self }
    }

    /// What was said, and nothing else.
    fn explicit_bounds(&self) -> (Option<Timestamp>, Option<Timestamp>) {
        let to = self.to.or_else(|| self.last.map(|_| Timestamp::from(SystemTime::now())));
        (self.from.or_else(|| Some(to?.saturating_sub(self.last?))), self.to)
    }
}
