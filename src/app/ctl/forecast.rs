//! `galera-ctl forecast`: polls all members once and predicts the effect of each kind of failure.

use std::io::{Write, stdout};

use anyhow::{Context, Result};
use clap::Args;
use diagnostics::forecast::forecast_failures;
use diagnostics::forecast::render::{render_forecast_json, render_forecast_page};
use host::agent_api::client::AgentClient;
use protocol::exit_codes::ProgramExit;
use protocol::terminal_text::wrap_indented;
use protocol::types::cluster_topology::Member;

use super::galera_ctl_yml::ClusterClientConfig;

/// Options of `galera-ctl forecast`.
#[derive(Debug, Clone, Args)]
pub struct ForecastArgs {
    /// Print one JSON document with every failure case, as described in docs/src/explanation/forecast.md
    #[arg(long)]
    json: bool,
}

impl ForecastArgs {
    /// Prints the forecast, or returns `Refused` if none can be made. A predicted outage is not an error, because every
    /// cluster has some failure that stops it.
    pub fn run(&self, config: &ClusterClientConfig) -> Result<ProgramExit> {
        let members: Vec<&Member> = config.cluster.members.iter().collect();
        let peers = AgentClient::new(&config.agents, config.agent_timeout, config.galera_port)
            .poll_members_with_relay_fallback(&members);
        let result = forecast_failures(&config.cluster, &peers);
        let text = match &result {
            _ if self.json => format!("{:#}", render_forecast_json(&config.cluster.name, &result)),
            Ok(result) => render_forecast_page(&config.cluster.name, result),
            Err(refusal) => wrap_indented("", &refusal.to_string()),
        };
        writeln!(stdout(), "{text}").context("could not write to stdout")?;
        Ok(if result.is_ok() { ProgramExit::Done } else { ProgramExit::Refused })
    }
}
