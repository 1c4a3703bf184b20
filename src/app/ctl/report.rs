//! `galera-ctl report`: an incident report of all members that can be reached.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use galera::timestamp::Timestamp;
use host::agent_api::client::AgentClient;
use host::config::{Config, ConfigError, MemberConfig, load};
use host::say;
use protocol::exit::ProgramExit;
use protocol::types::member::Member;
use serde::Deserialize;

use super::TimeWindowArgs;
use report::member::{MAX_MEMBER_REPORT_BYTES, ReportScope, SecretMasker};
use report::output::ReportMessage;
use report::{IncidentReporter, UNPACKED_FILES, incident_dir};

/// How long a member may take for its part.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(60);

/// What is wanted.
#[derive(Debug, Clone, Args)]
pub struct ReportArgs {
    #[command(flatten)]
    window: TimeWindowArgs,
    /// Where to leave it; the last five are kept there
    #[arg(long, value_name = "FOLDER")]
    directory: Option<PathBuf>,
    /// The most that one member sends, in MiB; 64 if not given
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u64).range(1..=64))]
    largest: Option<u64>,
    /// What is collected where nothing else is said: the errand's report.yml
    #[arg(long, value_name = "FILE")]
    errand: Option<PathBuf>,
}

/// `report.yml`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ReportErrandConfig {
    /// So long before now.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    last: Duration,
    /// The most that one member sends, in MiB.
    largest_mib: u64,
}

impl Config for ReportErrandConfig {
    fn validation_error(&self) -> Option<String> {
        let fits = (1..=MAX_MEMBER_REPORT_BYTES >> 20).contains(&self.largest_mib);
        (!fits).then(|| {
            format!("largest_mib: expected 1 to {}, found {}", MAX_MEMBER_REPORT_BYTES >> 20, self.largest_mib)
        })
    }
}

impl ReportArgs {
    /// Collects it, and prints where it is, and the summary.
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        let (window, max_mib) = match &self.errand {
            None => (self.window.clone(), self.largest.unwrap_or(MAX_MEMBER_REPORT_BYTES >> 20)),
            Some(path) => {
                let errand: ReportErrandConfig = load(path)?;
                (self.window.clone().with_default_duration(errand.last), self.largest.unwrap_or(errand.largest_mib))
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
            scope: ReportScope { from, to: add_clock_skew_margin(to), max_bytes: max_mib << 20 },
            member_timeout: MEMBER_TIMEOUT,
            requested_by: ReportMessage::RequestedBy(&config.instance).to_string(),
            local_member: Some(config),
            masker: SecretMasker::from_secrets(config.agents.passwords()),
        };
        let parent = self.directory.clone().unwrap_or_else(|| config.paths.state_dir.join("reports"));
        let dir = incident_dir::create_report_dir(&parent)?;
        eprintln!("{}", ReportMessage::Collecting(members.len(), from, to));
        let collected = report.collect_into(&dir, client.poll_members(&members))?;
        let summary = report.write_analysis(&collected)?;
        let bundle = incident_dir::pack_bundle(&dir, &UNPACKED_FILES);
        let bundle =
            bundle.with_context(|| format!("pack the report; what was collected stays in {}", dir.display()))?;
        incident_dir::finalize_and_prune(&dir)?;
        say!("{}", ReportMessage::Done(&summary, &bundle, &dir));
        Ok(ProgramExit::Done)
    }
}

/// Clocks differ: what a member that is ahead writes now is part of it.
fn add_clock_skew_margin(to: Timestamp) -> Timestamp {
    Timestamp(to.0.saturating_add(60_000))
}
