//! The subcommands of `galera-ctl`. Several BOSH errands are thin wrappers around them.
//!
//! - Inspect the cluster: [`status`] (also `diagnose`), [`check_data`], [`upgrade_check`].
//! - Inspect this member: [`local_status`] (`seqno`, `state`, `healthy`), [`journal_events`].
//! - Investigate an incident: [`runbook`], [`report`].
//! - Change the cluster: [`bootstrap`], [`maintenance`], [`rejoin`], [`switchover`], [`rotation`]
//!   (`member`), [`rolling`] (`restart`, `repair`), [`accept_data`].
//! - Work with the database: [`workload`], [`kill`], [`settings`], [`access`], [`sql`], [`dump`].
//! - Run another program: [`backup`].

pub mod accept_data;
pub mod access;
pub mod backup;
pub mod bootstrap;
pub mod check_data;
pub mod check_data_errand;
pub mod command_log;
pub mod dump;
pub mod journal_events;
pub mod kill;
pub mod local_status;
pub mod maintenance;
pub mod read_only;
pub mod rejoin;
pub mod report;
pub mod rolling;
pub mod rotation;
pub mod runbook;
mod screen;
pub mod settings;
pub mod sql;
mod sql_socket;
pub mod status;
pub mod switchover;
mod synced_members;
pub mod upgrade_check;
pub mod vm_checks;
pub mod workload;

use std::time::{Duration, SystemTime};

use ::report::member::DEFAULT_REPORT_WINDOW;
use clap::Args;
use galera::timestamp::Timestamp;
use host::config::ConfigError;
use host::program::command_line::{find_member, parse_duration, parse_timestamp};
use protocol::types::cluster_topology::ClusterTopology;

/// The `--json` option of a command that has no other options.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct JsonArgs {
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
}

/// The `MEMBER` argument of a command that changes files on the local VM.
#[derive(Debug, Clone, Args)]
pub struct LocalMemberArgs {
    /// The member on this VM; if you name another member, the command fails and changes nothing
    member: Option<String>,
}

impl LocalMemberArgs {
    /// Fails if the operator named a member other than `local_name`.
    fn ensure_is_local(&self, cluster: &ClusterTopology, local_name: &str) -> Result<(), ConfigError> {
        let Some(typed) = &self.member else { return Ok(()) };
        let name = &find_member(cluster, typed)?.name;
        if name == local_name {
            return Ok(());
        }
        Err(ConfigError::new(format!(
            "this command acts only on the member on this VM, {local_name}. Run it on {name}: `bosh ssh {name}`"
        )))
    }
}

/// Command-line options that select a time window.
#[derive(Debug, Clone, Args)]
pub struct TimeWindowArgs {
    /// Start of the time window, such as 2026-11-21T08:30 (UTC) or 2026-11-21T10:30+02:00
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp)]
    from: Option<Timestamp>,
    /// End of the time window; defaults to now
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
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::cluster_of_size;

    use super::*;

    #[test]
    fn wrong_member_error_names_the_right_vm_or_lists_the_members() {
        let check = |name: &str| {
            let args = LocalMemberArgs { member: Some(name.to_owned()) };
            args.ensure_is_local(&cluster_of_size(2), "mysql/0").map_err(|error| error.to_string())
        };
        assert_eq!([check("mysql/0"), check("mysql-0")], [Ok(()), Ok(())]);
        assert!(check("mysql/1").unwrap_err().ends_with("`bosh ssh mysql/1`"));
        assert_eq!(check("mysql/7").unwrap_err(), "mysql/7 is not a member; members are mysql/0, mysql/1");
    }
}
