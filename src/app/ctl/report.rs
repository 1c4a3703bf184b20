//! `galera-ctl report`: collects an incident report from all reachable members.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use galera::timestamp::Timestamp;
use host::agent_api::client::AgentClient;
use host::config::{Config, ConfigError, MemberConfig, load};
use host::print_line;
use protocol::exit_codes::ProgramExit;
use protocol::types::cluster_topology::Member;
use serde::Deserialize;

use super::TimeWindowArgs;
use report::member::{MAX_MEMBER_REPORT_BYTES, ReportWindowAndLimit, SecretMasker};
use report::{IncidentReporter, UNPACKED_FILES, incident_dir};

/// Timeout for downloading one member's part of the report.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(60);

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
        let report = IncidentReporter {
            cluster: &config.cluster,
            client: &client,
            scope: ReportWindowAndLimit { from, to: add_clock_skew_margin(to), max_bytes: max_mib << 20 },
            member_timeout: MEMBER_TIMEOUT,
            requested_by: format!("galera-ctl report on {}", config.instance),
            local_member: Some(config),
            masker: SecretMasker::from_secrets(config.agents.passwords()),
        };
        let parent = self.directory.clone().unwrap_or_else(|| config.paths.state_dir.join("reports"));
        let dir = incident_dir::create_report_dir(&parent)?;
        eprintln!("collecting from {} members, {from} to {to} UTC ...", members.len());
        let collected = report.collect_into(&dir, client.poll_members(&members))?;
        let summary = report.write_analysis(&collected)?;
        let bundle = incident_dir::pack_bundle_and_delete_originals(&dir, &UNPACKED_FILES);
        let bundle = bundle
            .with_context(|| format!("could not pack the report; the collected files remain in {}", dir.display()))?;
        incident_dir::restrict_access_and_prune_old_reports(&dir)?;
        if self.json {
            let (bundle, html) = (bundle.to_string_lossy(), dir.join("timeline.html"));
            let document = serde_json::json!({ "summary": summary, "report": bundle, "html": html.to_string_lossy() });
            print_line!("{document:#}");
            return Ok(ProgramExit::Done);
        }
        print_line!("{summary}\nFull report:\n  {}\nTimeline:\n  {}/timeline.html", bundle.display(), dir.display());
        Ok(ProgramExit::Done)
    }
}

/// Extends the window's end by a minute, to include the newest log lines of a member whose clock is ahead.
fn add_clock_skew_margin(to: Timestamp) -> Timestamp {
    Timestamp(to.0.saturating_add(60_000))
}
