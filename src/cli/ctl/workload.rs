//! `galera-ctl workload`: shows what the writer, or another member, is working on.

use std::time::{Duration, Instant};

use ::workload::report::{MAX_LIMIT, Workload, WorkloadRequest};
use ::workload::sections::Section;
use anyhow::{Context, Result, anyhow};
use clap::Args;
use galera::timestamp::Timestamp;
use host::agent_api::client::{AgentClient, describe_error};
use host::agent_api::routes;
use host::agent_api::switchover::find_writer;
use host::config::MemberConfig;
use host::program::command_line::find_member;
use protocol::exit_codes::ProgramExit;
use protocol::types::cluster_topology::Member;
use terminal::align_columns;

use super::screen::{parse_watch_interval, print_screen, terminal_size};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(11);

/// Arguments of `galera-ctl workload`.
#[derive(Debug, Clone, Args)]
pub struct WorkloadArgs {
    /// The member to show; defaults to the writer, or to this member if there is none
    member: Option<String>,
    /// Show statements with their values, which can be personal data or passwords
    #[arg(long)]
    values: bool,
    /// Show this many entries in each list
    #[arg(long, value_name = "COUNT", default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=i64::from(MAX_LIMIT)))]
    limit: u16,
    /// Refresh the output at this interval (default 2 seconds) until interrupted
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "2", value_parser = parse_watch_interval)]
    watch: Option<u64>,
    /// Print one JSON document; with --watch, one line per refresh
    #[arg(long)]
    json: bool,
}

impl WorkloadArgs {
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        let named = self.member.as_ref().map(|typed| find_member(&config.cluster, typed)).transpose()?;
        let Some(interval) = self.watch else {
            print_screen(&self.fetch_and_render(config, named)?, false)?;
            return Ok(ProgramExit::Done);
        };
        loop {
            let started_at = Instant::now();
            // The next refresh can find a new writer.
            let text = self.fetch_and_render(config, named).unwrap_or_else(|error| {
                if self.json {
                    serde_json::json!({ "error": format!("{error:#}") }).to_string()
                } else {
                    format!("{error:#}")
                }
            });
            print_screen(&text, !self.json)?;
            std::thread::sleep(Duration::from_secs(interval).saturating_sub(started_at.elapsed()));
        }
    }

    fn fetch_and_render(&self, config: &MemberConfig, named: Option<&Member>) -> Result<String> {
        let member = named.or_else(|| find_writer(config)).unwrap_or(config.self_and_peers()?.0);
        let request = WorkloadRequest { with_values: self.values, limit: self.limit };
        let workload: Workload = AgentClient::from_config(config)
            .post_with_timeout(member, routes::WORKLOAD, &request, REQUEST_TIMEOUT)
            .map_err(|error| anyhow!(describe_error(&error)))
            .with_context(|| format!("could not get the workload of {}", member.name))?;
        Ok(match (self.json, self.watch) {
            (true, Some(_)) => serde_json::to_string(&workload)?,
            (true, None) => serde_json::to_string_pretty(&workload)?,
            (false, _) => render(config, &workload),
        })
    }
}

fn render(config: &MemberConfig, workload: &Workload) -> String {
    let role = match (workload.is_writer, config.single_writer) {
        (true, _) => ", the writer,",
        (false, true) => ", which is not the writer,",
        (false, false) => "",
    };
    let at = Timestamp::parse(&workload.sampled_at).map(|at| at.time_of_day()).unwrap_or_default();
    let mut lines = vec![format!("Workload of {}{role} in {} at {at} UTC", workload.member, config.cluster.deployment)];
    lines.extend(workload.sections().iter().flat_map(render_section));
    // A pipe gets whole statements.
    let width = terminal_size().map_or(usize::MAX, |(_, columns)| columns.max(terminal::TERMINAL_WIDTH));
    Vec::from_iter(lines.iter().map(|line| line.trim_end().chars().take(width).collect::<String>())).join("\n")
}

fn render_section(section: &Section) -> Vec<String> {
    if section.rows.is_empty() {
        return vec![String::new(), format!("{}: none", section.title)];
    }
    let mut table = vec![Vec::from_iter(section.columns.iter().map(|column| column.to_uppercase()))];
    table.extend(section.rows.iter().cloned());
    let mut lines = vec![String::new(), section.title.clone()];
    lines.extend(align_columns(&table, 2).iter().map(|row| format!("  {row}")));
    lines.extend(section.command.iter().map(|command| format!("  To end it: {command}")));
    lines
}
