//! Records an operator's command in the journal of every member that answers, so that `galera-ctl events` shows it anywhere.

use std::time::Duration;

use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, AcceptedResponse, CommandBody};
use host::config::MemberConfig;
use host::program::operator::login_name;
use host::state::journal::Journal;

/// A lost member must not delay the command for long.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns this process's command line, quoted as for a shell.
pub fn own_command_line() -> String {
    let arguments: Vec<String> = std::env::args_os().skip(1).map(|it| it.to_string_lossy().into_owned()).collect();
    format!("galera-ctl {}", shlex::try_join(arguments.iter().map(String::as_str)).unwrap_or_default())
}

/// Never fails: the command may be the remedy for what keeps it from being recorded.
pub fn record_command(config: &MemberConfig, command: String) {
    let body = CommandBody { operator: login_name(), member: config.instance.clone(), command };
    let members = Vec::from_iter(&config.cluster.members);
    let client = AgentClient::new(&config.agents, TIMEOUT, config.mariadb.galera_port);
    let answers = client.post_to_all::<_, AcceptedResponse>(&members, routes::COMMANDS, &body).unwrap_or_default();
    let is_recorded_here = members.iter().zip(answers).any(|(it, answer)| it.name == config.instance && answer.is_ok());
    // Root must not write to a directory that another user can modify.
    if !is_recorded_here && !nix::unistd::Uid::effective().is_root() {
        agent::record_command(&Journal::for_agent(&config.paths.state_dir), &body);
    }
}
