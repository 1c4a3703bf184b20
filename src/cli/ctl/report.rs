//! `galera-ctl report`: collects an incident report from all reachable members.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use agent::observer::MemberObserver;
use anyhow::{Context, Result};
use clap::Args;
use galera::timestamp::Timestamp;
use host::agent_api::client::AgentClient;
use host::config::{Config, ConfigError, MemberConfig, load};
use host::print_line;
use protocol::exit_codes::ProgramExit;
use protocol::types::cluster_topology::Member;
use report::member::{MAX_MEMBER_REPORT_BYTES, ReportWindowAndLimit, SecretMasker};
use report::{IncidentReporter, LocalMember, UNPACKED_FILES, incident_dir};
use serde::Deserialize;
use serde_json::json;

use super::TimeWindowArgs;

/// Timeout for downloading one member's part of the report.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(60);
/// The directory whose contents `bosh logs` downloads.
const BOSH_LOGS_DIR: &str = "/var/vcap/sys/log";

/// Options of `galera-ctl report`.
#[derive(Debug, Clone, Args)]
pub struct ReportArgs {
    #[command(flatten)]
    window: TimeWindowArgs,
    /// Directory in which to save the report; only the newest five reports are kept
    #[arg(long, value_name = "DIR")]
    directory: Option<PathBuf>,
    /// Maximum amount of data to collect per member, in MiB; defaults to 64
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u64).range(1..=64))]
    max_mib: Option<u64>,
    /// Include the slow query logs and the audit logs, whose statements can contain personal data
    #[arg(long)]
    statement_logs: bool,
    /// The report errand's report.yml, which supplies defaults for --last and --max-mib
    #[arg(long, value_name = "FILE", hide = true)]
    errand: Option<PathBuf>,
    /// Print the summary and the report's location as one JSON document
    #[arg(long)]
    json: bool,
}

/// The contents of the report errand's `report.yml`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ReportErrandConfig {
    /// Length of the report's time window, which ends now.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    last: Duration,
    /// Maximum amount of data to collect per member.
    max_mib: u64,
}

impl Config for ReportErrandConfig {
    fn validation_error(&self) -> Option<String> {
        let fits = (1..=MAX_MEMBER_REPORT_BYTES >> 20).contains(&self.max_mib);
        (!fits).then(|| format!("max_mib: expected 1 to {}, found {}", MAX_MEMBER_REPORT_BYTES >> 20, self.max_mib))
    }
}

impl ReportArgs {
    /// Collects the report, then prints its summary and location.
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        let (window, max_mib) = match &self.errand {
            None => (self.window.clone(), self.max_mib.unwrap_or(MAX_MEMBER_REPORT_BYTES >> 20)),
            Some(path) => {
                let errand: ReportErrandConfig = load(path)?;
                (self.window.clone().with_default_duration(errand.last), self.max_mib.unwrap_or(errand.max_mib))
            }
        };
        let Some((from, to)) = window.resolved_bounds() else {
            return Err(ConfigError::new("--from is after --to").into());
        };
        let members: Vec<&Member> = config.cluster.members.iter().collect();
        let client = AgentClient::from_config(config);
        let observe = |config: &MemberConfig| Some(MemberObserver::from_config(config.clone()).ok()?.observe());
        let report = IncidentReporter {
            cluster: &config.cluster,
            client: &client,
            scope: ReportWindowAndLimit {
                from,
                to: add_clock_skew_margin(to),
                max_bytes: max_mib << 20,
                with_statement_logs: self.statement_logs,
            },
            member_timeout: MEMBER_TIMEOUT,
            requested_by: format!("galera-ctl report on {}", config.instance),
            local_member: Some(LocalMember { config, observe }),
            masker: SecretMasker::from_secrets(config.agents.passwords()),
        };
        // `bosh logs` fetches the log directory.
        let (log_dir, state_dir) = (&config.paths.log_dir, &config.paths.state_dir);
        let parent = self.directory.clone().unwrap_or_else(|| log_dir.join("reports"));
        let with_hint = |error| suggest_other_directory(error, &parent, state_dir);
        let dir = incident_dir::create_report_dir(&parent).map_err(with_hint)?;
        eprintln!("Collecting from {} members, {from} to {to} UTC ...", members.len());
        let collected = report.collect_into(&dir, client.poll_members(&members)).map_err(with_hint)?;
        let analysis = report.write_analysis(&collected).map_err(with_hint)?;
        let bundle = incident_dir::pack_bundle_and_delete_originals(&dir, &UNPACKED_FILES);
        let bundle = bundle
            .with_context(|| format!("could not pack the report; the collected files remain in {}", dir.display()))?;
        incident_dir::restrict_access_and_prune_old_reports(&dir)?;
        if self.json {
            let output = json!({ "summary": analysis.json, "directory": dir, "bundle": bundle });
            print_line!("{}", serde_json::to_string_pretty(&output)?);
        } else {
            print_line!("{}\n\n{}", analysis.text.trim_end(), describe_location(&dir, &config.instance));
        }
        Ok(ProgramExit::Done)
    }
}

/// Lists the files of the report in `dir`, and the command that downloads them if `bosh logs` can reach them.
fn describe_location(dir: &Path, instance: &str) -> String {
    let files =
        ["timeline.html", "report.txt", "bundle.tar.gz"].map(|name| format!("\n  {}", dir.join(name).display()));
    let download = dir
        .strip_prefix(BOSH_LOGS_DIR)
        .map(|relative| format!("\nTo download it:\n  bosh logs {instance} --only '{}/*'", relative.display()));
    format!("The report is saved in:{}{}", files.concat(), download.unwrap_or_default())
}

/// Adds a hint to `error` if it was caused by a full disk.
fn suggest_other_directory(error: anyhow::Error, parent: &Path, state_dir: &Path) -> anyhow::Error {
    let is_full = |cause: &io::Error| cause.kind() == io::ErrorKind::StorageFull;
    if !error.chain().any(|cause| cause.downcast_ref().is_some_and(is_full)) {
        return error;
    }
    let example = if parent.starts_with(state_dir) {
        String::new()
    } else {
        format!(", for example --directory {}", state_dir.join("reports").display())
    };
    anyhow::anyhow!("could not save the report: {error:#}. Use --directory to save it on another disk{example}")
}

/// Extends the window's end by a minute, to include the newest log lines of a member whose clock is ahead.
fn add_clock_skew_margin(to: Timestamp) -> Timestamp {
    Timestamp(to.0.saturating_add(60_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn download_command_is_shown_only_if_bosh_logs_reaches_the_report() {
        let text = describe_location(Path::new("/var/vcap/sys/log/mariadb/reports/x"), "mysql/1");
        assert!(text.ends_with("bosh logs mysql/1 --only 'mariadb/reports/x/*'"), "{text}");
        assert!(!describe_location(Path::new("/var/vcap/store/x"), "mysql/1").contains("bosh logs"));
    }

    #[test]
    fn full_disk_suggests_another_directory() {
        let message = |kind: io::ErrorKind| {
            let error = anyhow::Error::from(io::Error::from(kind)).context("could not write");
            suggest_other_directory(error, Path::new("/log/reports"), Path::new("/store")).to_string()
        };
        assert!(message(io::ErrorKind::StorageFull).ends_with("for example --directory /store/reports"));
        assert_eq!(message(io::ErrorKind::PermissionDenied), "could not write");
    }
}
