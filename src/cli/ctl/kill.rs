//! `galera-ctl kill`: ends a session, or those of a user, on whichever member they are.

use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use host::agent_api::client::{AgentClient, describe_error};
use host::agent_api::routes;
use host::config::MemberConfig;
use host::program::command_line::find_member;
use host::{print_line, refuse};
use protocol::exit_codes::ProgramExit;
use protocol::types::cluster_topology::Member;
use terminal::escape_control_characters;
use workload::kill::{KillState, SelectedSession, SessionSelector, SessionsRequest};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(11);

/// Arguments of `galera-ctl kill`.
#[derive(Debug, Clone, Args)]
pub struct KillArgs {
    /// The session's ID, as `galera-ctl workload` shows it
    #[arg(required_unless_present = "user", value_parser = |text: &str| text.trim().parse::<u64>())]
    id: Option<u64>,
    /// End all sessions of this user
    #[arg(long, value_name = "NAME", conflicts_with = "id")]
    user: Option<String>,
    /// Look only on this member; needed if several members have a session with the ID
    #[arg(long, value_name = "MEMBER")]
    member: Option<String>,
}

impl KillArgs {
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        let mut members = match &self.member {
            Some(typed) => vec![find_member(&config.cluster, typed)?],
            None => config.cluster.members.iter().collect(),
        };
        let select = match (self.id, &self.user) {
            (Some(id), _) => {
                members = vec![find_member_with_session(config, &members, id)?];
                SessionSelector::Id(id)
            }
            (None, user) => SessionSelector::User(user.as_deref().unwrap_or_default().trim().to_owned()),
        };
        let ended = request_sessions(config, &members, SessionsRequest { select, end: true })?;
        if ended.is_empty() {
            print_line!("No member that answers has such a session.");
        }
        Ok(report_ended(&ended))
    }
}

/// Prints what became of the sessions. Fails if one is still running.
pub(super) fn report_ended(sessions: &[(&Member, SelectedSession)]) -> ProgramExit {
    for (member, session) in sessions {
        let name = format!("Session {} of {} on {}", session.id, escape_control_characters(&session.user), member.name);
        match session.state {
            KillState::Ended => print_line!("{name} has ended."),
            KillState::Ending => {
                print_line!("{name} is rolling back, or finishing a schema change. It ends after that.")
            }
            KillState::Running => print_line!("{name} cannot be ended while it commits or changes the schema."),
        }
    }
    let is_running = sessions.iter().any(|(_, session)| session.state == KillState::Running);
    if is_running { ProgramExit::Failed } else { ProgramExit::Done }
}

/// Each member numbers its own sessions. The release's own count only if no application has the ID.
fn find_member_with_session<'a>(config: &MemberConfig, members: &[&'a Member], id: u64) -> Result<&'a Member> {
    let mut found = request_sessions(config, members, SessionsRequest { select: SessionSelector::Id(id), end: false })?;
    if found.iter().any(|(_, session)| !session.is_administrator) {
        found.retain(|(_, session)| !session.is_administrator);
    }
    match found.as_slice() {
        [] => refuse!("no member that answers has a client's session {id}"),
        [(member, _)] => Ok(member),
        several => {
            let places =
                several.iter().map(|(member, it)| format!("{} (user {})", member.name, it.user.escape_debug()));
            refuse!("there is a session {id} on {}. Choose one with --member", Vec::from_iter(places).join(" and on "))
        }
    }
}

/// Names each member that does not answer, and fails if none does.
pub(super) fn request_sessions<'a>(
    config: &MemberConfig,
    members: &[&'a Member],
    request: SessionsRequest,
) -> Result<Vec<(&'a Member, SelectedSession)>> {
    let client = AgentClient::new(&config.agents, REQUEST_TIMEOUT, config.mariadb.galera_port);
    let (mut sessions, mut has_answer) = (Vec::new(), false);
    for (member, answer) in members.iter().zip(client.post_to_all::<_, Vec<_>>(members, routes::SESSIONS, &request)?) {
        match answer {
            Ok(found) => {
                has_answer = true;
                sessions.extend(found.into_iter().map(|session| (*member, session)));
            }
            Err(error) => print_line!("Skipped {}: {}", member.name, describe_error(&error)),
        }
    }
    if !has_answer {
        bail!("no member answered. On the member's VM, use KILL in `galera-ctl sql --local`");
    }
    Ok(sessions)
}
