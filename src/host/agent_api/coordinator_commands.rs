//! Sends the coordinator's commands (stop, record intent, bootstrap, join) to fenced members.

use anyhow::Result;
use galera::uuid::Uuid;
use protocol::coordinator::MemberCommand;
use protocol::types::cluster_topology::Member;
use serde::Serialize;

use super::client::AgentClient;
use super::routes::{self, BootstrapIntentBody, StartBody, StopBody};

/// Sends a command to a member that is fenced by `operation_id`.
pub fn send_member_command(
    client: &AgentClient,
    operation_id: Uuid,
    member: &Member,
    command: &MemberCommand,
) -> Result<()> {
    fn post<B: Serialize>(client: &AgentClient, member: &Member, route: &str, body: &B) -> Result<()> {
        client.send_durable_command(member, route, body).map(drop)
    }
    match command {
        MemberCommand::Stop => post(client, member, routes::STOP, &StopBody { operation_id }),
        MemberCommand::RecordIntent(intent) => post(
            client,
            member,
            routes::BOOTSTRAP_INTENT,
            &BootstrapIntentBody { operation_id, intent: (*intent).clone() },
        ),
        MemberCommand::Bootstrap(request) => {
            post(client, member, routes::START, &StartBody::bootstrap(operation_id, (*request).clone()))
        }
        MemberCommand::Join => post(client, member, routes::START, &StartBody::join(operation_id)),
    }
}
