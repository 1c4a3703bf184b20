//! Sends the coordinator's commands (stop, record intent, bootstrap, join) to fenced members.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use galera::uuid::Uuid;
use protocol::coordinator::{BootstrapAction, BootstrapSequence, MemberCommand};
use protocol::rules::bootstrap::BootstrapProof;
use protocol::supervisor::transitions::EpochStamp;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use protocol::types::observation::PeerStatus;
use serde::Serialize;

use super::client::AgentClient;
use super::routes::{self, BootstrapIntentBody, StartBody, StopBody};
use crate::log;
use crate::random::random_uuid;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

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
        MemberCommand::Stop => {
            post(client, member, routes::STOP, &StopBody { operation_id, only_if_non_primary: false })
        }
        MemberCommand::StopIfNonPrimary => {
            post(client, member, routes::STOP, &StopBody { operation_id, only_if_non_primary: true })
        }
        MemberCommand::RecordIntent(intent) => post(
            client,
            member,
            routes::BOOTSTRAP_INTENT,
            &BootstrapIntentBody { operation_id, intent: (*intent).clone() },
        ),
        MemberCommand::Bootstrap(method, request) => {
            post(client, member, routes::START, &StartBody::bootstrap(operation_id, *method, (*request).clone()))
        }
        MemberCommand::Join => post(client, member, routes::START, &StartBody::join(operation_id)),
    }
}

/// Bootstraps the cluster from the member that `proof` names.
///
/// `fenced` holds the indexes into `cluster.members` of the members fenced by this operation. `peers` is
/// the poll on which the proof was evaluated.
pub fn run_bootstrap_sequence(
    client: &AgentClient,
    cluster: &ClusterTopology,
    operation_id: Uuid,
    proof: &BootstrapProof,
    fenced: &[usize],
    peers: &[PeerStatus],
) -> Result<()> {
    let (started_at, stamp) = (Instant::now(), EpochStamp { epoch_id: random_uuid()?, created_at: log::now_rfc3339() });
    let member_at = |i: usize| cluster.members.get(i).context("no such member");
    let mut sequence = BootstrapSequence::from_proof(proof, fenced, peers, cluster, stamp, None)
        .context("the bootstrap proof does not name a fenced member")?;
    loop {
        sequence = match sequence.next_action() {
            BootstrapAction::Send(i, command) => {
                send_member_command(client, operation_id, member_at(i)?, &command)?;
                match sequence.on_command_sent(started_at.elapsed()) {
                    Some(sequence) => sequence,
                    None => return Ok(()),
                }
            }
            BootstrapAction::Poll(others) => {
                let others = others.iter().map(|i| member_at(*i)).collect::<Result<Vec<&Member>>>()?;
                let peers = client.poll_members(&others);
                match sequence.on_poll(cluster, &peers, started_at.elapsed()) {
                    Ok(sequence) => sequence,
                    Err(other) => {
                        bail!(
                            "{} has not recorded the bootstrap intent, so no bootstrap was started",
                            member_at(other)?.name
                        )
                    }
                }
            }
        };
        if !sequence.awaited_members().is_empty() {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
