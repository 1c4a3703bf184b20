//! `galera-ctl status` and `diagnose`: poll all members, poll again if the diagnosis needs confirmation, and print the
//! result.

use std::collections::VecDeque;
use std::io::{IsTerminal, stdout};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result};
use clap::Args;
use diagnostics::diagnosis::{ClusterCode, Diagnosis, Verdict, diagnose, diagnose_again};
use diagnostics::status_page::overview::ClusterOverview;
use diagnostics::status_page::{ColorMode, DiagnoseJsonDocument, StatusPage, status_screen};
use host::agent_api::client::AgentClient;
use host::config::{AgentClientConfig, MemberConfig};
use protocol::exit_codes::ProgramExit;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use protocol::types::observation::PeerStatus;

use super::screen::{parse_watch_interval, print_screen, terminal_size};

/// Delay before the confirming poll. With a longer `evs.suspect_timeout` than the default, that poll can precede the
/// view change.
const CONFIRMATION_DELAY: Duration = Duration::from_secs(5);

/// Options of `galera-ctl status` and `diagnose`.
#[derive(Debug, Clone, Args)]
pub struct StatusArgs {
    /// Print one JSON document; with --watch, one line per refresh
    #[arg(long)]
    json: bool,
    /// Refresh the output at this interval (default 5 seconds) until interrupted
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "5",
        value_parser = parse_watch_interval)]
    watch: Option<u64>,
    /// Poll the members only once, even if the diagnosis needs a second poll for confirmation
    #[arg(long)]
    once: bool,
}

/// Selects between the short output of `status` and the full output of `diagnose`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StatusVerbosity {
    Summary,
    Full,
}

/// The member list and connection settings needed to poll a cluster's agents.
#[derive(Debug, Clone)]
pub struct ClusterClientConfig {
    pub cluster: ClusterTopology,
    pub agents: AgentClientConfig,
    pub agent_timeout: Duration,
    pub galera_port: u16,
    /// Name of the member or arbitrator that does the polling.
    pub local_name: String,
}

impl From<&MemberConfig> for ClusterClientConfig {
    fn from(config: &MemberConfig) -> ClusterClientConfig {
        ClusterClientConfig {
            cluster: config.cluster.clone(),
            agents: config.agents.clone(),
            agent_timeout: config.timeouts.agent,
            galera_port: config.mariadb.galera_port,
            local_name: config.instance.clone(),
        }
    }
}

struct DiagnosedPoll {
    polled_at: SystemTime,
    started_at: Instant,
    peers: Vec<PeerStatus>,
    diagnosis: Diagnosis,
}

/// Polls the members and prints the diagnosis. The exit code reflects the diagnosis's health class.
pub fn run_status(config: &ClusterClientConfig, args: &StatusArgs, verbosity: StatusVerbosity) -> Result<ProgramExit> {
    let client = AgentClient::new(&config.agents, config.agent_timeout, config.galera_port);
    let mut poll = poll_and_diagnose(config, &client);
    // `status` should be quick, so it polls again only if that could change the verdict.
    let may_confirm = verbosity == StatusVerbosity::Full
        || match poll.diagnosis.code {
            ClusterCode::Healthy | ClusterCode::MembersDiffer | ClusterCode::NoWriter => true,
            ClusterCode::WritesStalled => poll.diagnosis.class.verdict() != Verdict::Down,
            _ => false,
        };
    if may_confirm && !args.once && args.watch.is_none() && poll.diagnosis.needs_second_poll {
        std::thread::sleep(CONFIRMATION_DELAY.saturating_sub(poll.started_at.elapsed()));
        poll = poll_and_confirm(config, &client, &poll);
    }
    print_status(config, args, verbosity, &poll)?;
    let Some(interval_secs) = args.watch else { return Ok(ProgramExit::ChildStatus(poll.diagnosis.class.exit_code())) };
    let mut earlier = VecDeque::new();
    loop {
        std::thread::sleep(Duration::from_secs(interval_secs).saturating_sub(poll.started_at.elapsed()));
        // Compare with the latest poll that is old enough, so that a short interval gives the same verdict.
        earlier.push_back(poll);
        while earlier.get(1).is_some_and(|next| next.started_at.elapsed() >= CONFIRMATION_DELAY) {
            earlier.pop_front();
        }
        poll = earlier
            .front()
            .map_or_else(|| poll_and_diagnose(config, &client), |old| poll_and_confirm(config, &client, old));
        print_status(config, args, verbosity, &poll)?;
    }
}

fn poll_and_diagnose(config: &ClusterClientConfig, client: &AgentClient) -> DiagnosedPoll {
    let members: Vec<&Member> = config.cluster.members.iter().collect();
    let (polled_at, started_at) = (SystemTime::now(), Instant::now());
    let peers = client.poll_members_with_relay_fallback(&members);
    let diagnosis = diagnose(&config.cluster, &peers);
    DiagnosedPoll { polled_at, started_at, peers, diagnosis }
}

fn poll_and_confirm(config: &ClusterClientConfig, client: &AgentClient, previous: &DiagnosedPoll) -> DiagnosedPoll {
    let current = poll_and_diagnose(config, client);
    let elapsed = current.started_at.duration_since(previous.started_at);
    if elapsed + Duration::from_millis(100) < CONFIRMATION_DELAY {
        return current;
    }
    let diagnosis =
        diagnose_again(&config.cluster, (&previous.diagnosis, &previous.peers), &current.peers, elapsed.as_secs());
    DiagnosedPoll { diagnosis, ..current }
}

fn print_status(
    config: &ClusterClientConfig,
    args: &StatusArgs,
    verbosity: StatusVerbosity,
    poll: &DiagnosedPoll,
) -> Result<()> {
    let DiagnosedPoll { polled_at, peers, diagnosis, .. } = poll;
    let page = StatusPage {
        cluster: &config.cluster,
        observer: &config.local_name,
        observed_at: *polled_at,
        diagnosis,
        peers,
    };
    let terminal = stdout().is_terminal();
    let color = if terminal { color_mode_from_env() } else { ColorMode::Plain };
    let text = if args.json {
        match args.watch {
            // One line per poll, so that consumers can split the stream.
            Some(_) => serde_json::to_string(&DiagnoseJsonDocument::from_page(&page)),
            None => serde_json::to_string_pretty(&DiagnoseJsonDocument::from_page(&page)),
        }
        .context("could not write JSON")?
    } else if verbosity == StatusVerbosity::Summary {
        status_screen::render_status_screen(&ClusterOverview::new(&page), terminal_size().map(|(rows, _)| rows), color)
    } else {
        page.render(color)
    };
    print_screen(&text, args.watch.is_some() && !args.json)
}

fn color_mode_from_env() -> ColorMode {
    let set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    if set("NO_COLOR") || dumb { ColorMode::Plain } else { ColorMode::Ansi }
}
