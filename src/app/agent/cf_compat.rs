//! Routes compatible with Cloud Foundry's galera-agent, so that its bootstrap errand and proxy work with this release.
//!
//! The Cloud Foundry errand has no operation IDs, ignores state UUIDs, and picks a member by seqno alone. All of its
//! requests therefore run under one fixed operation ID, and a bootstrap is still refused without a proof.
//!
//! The errand also does not know that stopping a member fences it, and may exit halfway. The fence therefore has a
//! short lease that the client's requests renew. The errand calls one member at a time, so the agent that is serving a
//! stop or a bootstrap renews the fences of all members. A failed request releases all fences. Work that has started
//! runs to completion even if the client disconnects.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, FenceBody, StartBody, UnfenceBody};
use node::coordinator::{run_external_bootstrap, spawn_result_hooks};
use protocol::rules::health::monit_status;
use protocol::types::cluster_topology::Member;
use protocol::types::control::{ControlReply, ControlRequest};
use protocol::types::fence::{CF_COMPAT_OPERATION_ID, CF_COMPAT_OWNER, Fence};
use protocol::types::observation::{Observation, SupervisorPhase};
use serde_json::json;

use super::server::{AgentState, ObservationSnapshot, describe_supervisor_error};

/// Time for which a member stays fenced after the last request from the client that stopped it.
const FENCE_LEASE: Duration = Duration::from_secs(45);
/// Interval between fence renewals while a client is waiting for a response.
const FENCE_RENEW_INTERVAL: Duration = Duration::from_secs(10);
/// Timeout for `/stop_mysql`. Cloud Foundry's own agent times out after two minutes.
const STOP_TIMEOUT: Duration = Duration::from_secs(300);
/// Timeout for the `/start_mysql_*` routes, including any state transfer.
const START_TIMEOUT: Duration = Duration::from_secs(3600);
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Builds an error response as Cloud Foundry's agent does: status 500 with a plain-text body.
fn error_response(reason: impl Into<String>) -> Response {
    (StatusCode::INTERNAL_SERVER_ERROR, reason.into()).into_response()
}

pub(super) async fn handle_status(State(agent): State<Arc<AgentState>>) -> Response {
    let healthy = agent.health().healthy;
    let Some(wsrep) = agent.latest_snapshot().and_then(|s| s.observation.wsrep.clone()) else {
        return error_response(agent.health().state.code());
    };
    Json(json!({
        "wsrep_local_state": wsrep.local_state_number(),
        "wsrep_local_state_comment": wsrep.local_state_comment,
        // Galera reports u64::MAX if the node has no index.
        "wsrep_local_index": wsrep.local_index.unwrap_or(u64::MAX),
        "healthy": healthy,
        "maintenance": agent.is_in_maintenance(),
    }))
    .into_response()
}

pub(super) async fn handle_mysql_status(State(agent): State<Arc<AgentState>>) -> Response {
    let latest = agent.await_fresh_snapshot().await;
    renew_own_fence(&agent, latest.as_deref()).await;
    match latest {
        Some(snapshot) => monit_status(&snapshot.observation).into_response(),
        None => error_response("timed out reading this member's status"),
    }
}

pub(super) async fn handle_sequence_number(State(agent): State<Arc<AgentState>>) -> Response {
    let latest = agent.await_fresh_snapshot().await;
    renew_own_fence(&agent, latest.as_deref()).await;
    match latest {
        None => error_response("timed out reading this member's status"),
        Some(s) if s.observation.process.is_some() => {
            error_response("can't determine sequence number when database is running")
        }
        Some(s) => match s.observation.position_status.position() {
            Some(position) => position.seqno().to_string().into_response(),
            None => error_response(format!("Invalid sequence number: {}", s.observation.position_status)),
        },
    }
}

pub(super) async fn handle_stop_mysql(State(agent): State<Arc<AgentState>>) -> Response {
    let task_agent = Arc::clone(&agent);
    run_while_renewing_fences(&agent, async move {
        for request in [
            ControlRequest::Fence(cf_fence()),
            ControlRequest::Stop { operation_id: CF_COMPAT_OPERATION_ID, only_if_non_primary: false },
        ] {
            send_supervisor_request(&task_agent, request).await?;
        }
        poll_until(&task_agent, STOP_TIMEOUT, |observation| {
            let fenced = observation.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Fenced);
            (observation.process.is_none() && fenced).then_some(Ok(()))
        })
        .await?;
        Ok("stop successful".into())
    })
    .await
}

fn cf_fence() -> Fence {
    Fence {
        operation_id: CF_COMPAT_OPERATION_ID,
        owner: CF_COMPAT_OWNER.into(),
        is_coordinator: false,
        reason: "stopped by /stop_mysql; /start_mysql_join starts it".into(),
        ttl_secs: FENCE_LEASE.as_secs(),
        bootstrap_consumed: false,
        start_allowed: false,
    }
}

/// Runs `work` to completion, even if the client disconnects. If it fails, releases the fences of all members that the
/// client stopped.
async fn run_to_completion(
    agent: &Arc<AgentState>,
    work: impl Future<Output = Result<String, String>> + Send + 'static,
) -> Response {
    let task_agent = Arc::clone(agent);
    let task = tokio::spawn(async move {
        let result = work.await;
        if result.is_err() {
            with_fenced_members(&task_agent, release_fences).await;
        }
        result
    });
    match task.await {
        Ok(Ok(text)) => text.into_response(),
        Ok(Err(reason)) => error_response(reason),
        Err(e) => error_response(e.to_string()),
    }
}

/// Like [`run_to_completion`], but renews the fences of all members that the client stopped while it is waiting.
async fn run_while_renewing_fences(
    agent: &Arc<AgentState>,
    work: impl Future<Output = Result<String, String>> + Send + 'static,
) -> Response {
    let mut work = std::pin::pin!(run_to_completion(agent, work));
    loop {
        match tokio::time::timeout(FENCE_RENEW_INTERVAL, &mut work).await {
            Ok(response) => return response,
            Err(_) => with_fenced_members(agent, renew_fences).await,
        }
    }
}

/// Extends this member's fence if a Cloud Foundry client holds it: a request shows that the client is still alive.
async fn renew_own_fence(agent: &AgentState, latest: Option<&ObservationSnapshot>) {
    if latest.is_some_and(|s| has_cf_fence(&s.observation)) {
        // The fence may have expired or been released since the snapshot. A renewal does not recreate it, and the
        // client finds out on its next request.
        let _ = agent.send_to_supervisor(ControlRequest::RenewFence(cf_fence())).await;
    }
}

fn has_cf_fence(observation: &Observation) -> bool {
    observation
        .supervisor
        .status()
        .and_then(|s| s.fence.as_ref())
        .is_some_and(|fence| fence.operation_id == CF_COMPAT_OPERATION_ID)
}

/// Runs `action` on all members that a Cloud Foundry client has fenced. Unreachable members are skipped; their fences
/// expire.
async fn with_fenced_members(agent: &AgentState, action: fn(&AgentClient, &[&Member])) {
    let config = agent.member_config.clone();
    let all = tokio::task::spawn_blocking(move || {
        let members: Vec<&Member> = config.cluster.members.iter().collect();
        let client = AgentClient::from_config(&config);
        let peers = client.poll_members(&members);
        let fenced: Vec<&Member> =
            peers.iter().filter(|v| v.observation().is_some_and(has_cf_fence)).map(|v| &v.member).collect();
        action(&client, &fenced);
    });
    let _ = all.await;
}

fn renew_fences(client: &AgentClient, fenced: &[&Member]) {
    let Fence { operation_id, owner, is_coordinator, reason, ttl_secs: lease_secs, .. } = cf_fence();
    let body = FenceBody { operation_id, owner, is_coordinator, reason, lease_secs, is_renewal: true };
    for member in fenced {
        let _ = client.send_command(member, routes::FENCE, &body);
    }
}

fn release_fences(client: &AgentClient, fenced: &[&Member]) {
    for member in fenced {
        let _ = client.send_command(
            member,
            routes::UNFENCE,
            &UnfenceBody { operation_id: CF_COMPAT_OPERATION_ID, outcome: None },
        );
    }
}

pub(super) async fn handle_start_join(State(agent): State<Arc<AgentState>>) -> Response {
    let task_agent = Arc::clone(&agent);
    let work = async move { unfence_and_join(&task_agent, "join cluster successful").await };
    // Let the other members' fences expire. Without a primary component, they would block the recovery that this
    // request is waiting for.
    run_to_completion(&agent, work).await
}

pub(super) async fn handle_start_single_node(State(agent): State<Arc<AgentState>>) -> Response {
    if agent.member_config.cluster.members.len() > 1 {
        return error_response(
            "refused: this deployment has several members, so starting a single node would create a second cluster",
        );
    }
    respond_to_bootstrap(agent, "single node start successful").await
}

pub(super) async fn handle_start_bootstrap(State(agent): State<Arc<AgentState>>) -> Response {
    respond_to_bootstrap(agent, "cluster bootstrap successful").await
}

async fn respond_to_bootstrap(agent: Arc<AgentState>, success: &'static str) -> Response {
    let task_agent = Arc::clone(&agent);
    run_while_renewing_fences(&agent, async move { run_bootstrap(&task_agent, success).await }).await
}

async fn run_bootstrap(agent: &AgentState, success: &str) -> Result<String, String> {
    let config = agent.member_config.clone();
    let task = tokio::task::spawn_blocking(move || run_external_bootstrap(&config));
    let (proof, requested) = task.await.map_err(|e| e.to_string())??;
    let outcome = match requested {
        Ok(()) if proof.member() == agent.member_config.instance => await_synced_and_unfence(agent, success).await,
        Ok(()) => join_while_fenced(agent, success).await,
        Err(reason) => Err(reason),
    };
    spawn_result_hooks(&agent.member_config, &proof, &outcome);
    outcome
}

/// Requests a join, releases the fence, and waits until this member is Synced.
///
/// The fence is released before waiting. If there is no primary component, a fenced member would block any other
/// recovery for as long as the client keeps waiting.
async fn unfence_and_join(agent: &AgentState, success: &str) -> Result<String, String> {
    let snapshot = agent.await_fresh_snapshot().await.ok_or("timed out reading this member's status")?;
    if has_cf_fence(&snapshot.observation) {
        request_join(agent).await?;
        send_supervisor_request(agent, ControlRequest::Unfence { operation_id: CF_COMPAT_OPERATION_ID, outcome: None })
            .await?;
    }
    poll_until(agent, START_TIMEOUT, startup_result).await?;
    Ok(success.into())
}

/// Joins a member that is being bootstrapped by the same operation, and keeps the fence until this member is Synced.
async fn join_while_fenced(agent: &AgentState, success: &str) -> Result<String, String> {
    request_join(agent).await?;
    await_synced_and_unfence(agent, success).await
}

async fn request_join(agent: &AgentState) -> Result<(), String> {
    let StartBody { operation_id, mode, bootstrap } = StartBody::join(CF_COMPAT_OPERATION_ID);
    send_supervisor_request(agent, ControlRequest::Start { operation_id, mode, bootstrap }).await
}

async fn await_synced_and_unfence(agent: &AgentState, success: &str) -> Result<String, String> {
    poll_until(agent, START_TIMEOUT, startup_result).await?;
    send_supervisor_request(agent, ControlRequest::Unfence { operation_id: CF_COMPAT_OPERATION_ID, outcome: None })
        .await?;
    Ok(success.into())
}

/// Returns `Some(Ok)` once a starting member is Synced, `Some(Err)` if it cannot get there, and `None` while it is
/// still starting.
fn startup_result(observation: &Observation) -> Option<Result<(), String>> {
    match (&observation.wsrep, observation.supervisor.status()) {
        (Some(wsrep), _) if wsrep.is_synced() => Some(Ok(())),
        (_, None) => Some(Err("job failed during startup".to_owned())),
        (_, Some(supervisor)) => supervisor.join_refusal.as_ref().map(|reason| Err(format!("refused: {reason}"))),
    }
}

async fn send_supervisor_request(agent: &AgentState, request: ControlRequest) -> Result<(), String> {
    match agent.send_to_supervisor(request).await {
        Ok(ControlReply::Refused { reason }) => Err(reason),
        Ok(_) => Ok(()),
        Err(e) => Err(describe_supervisor_error(&e)),
    }
}

/// Polls the local observation until `condition` returns a result or `timeout` expires.
async fn poll_until(
    agent: &AgentState,
    timeout: Duration,
    condition: impl Fn(&Observation) -> Option<Result<(), String>>,
) -> Result<(), String> {
    let started_at = Instant::now();
    let mut detail = String::from("no status from galera-start");
    while started_at.elapsed() < timeout {
        if let Some(snapshot) = agent.await_fresh_snapshot().await {
            if let Some(result) = condition(&snapshot.observation) {
                return result;
            }
            if let Some(supervisor) = snapshot.observation.supervisor.status() {
                detail.clone_from(&supervisor.detail);
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Err(format!("timed out after {} s: {detail}", timeout.as_secs()))
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::{down_member, primary_member};
    use protocol::types::observation::SupervisorPollResult;

    use super::*;

    // Covers: D4
    #[test]
    fn join_refusal_is_returned_immediately() {
        let waits = down_member(0, 9);
        assert_eq!(startup_result(&waits), None);
        let refuses = waits.clone().with(|o| {
            if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                s.join_refusal = Some("AheadOfCluster: 3 transactions".into());
            }
        });
        assert_eq!(startup_result(&refuses), Some(Err("refused: AheadOfCluster: 3 transactions".into())));
        assert!(matches!(startup_result(&waits.without_supervisor()), Some(Err(_))));
        assert_eq!(startup_result(&primary_member(0, 9, &[0, 1, 2])), Some(Ok(())));
    }

    // Covers: D2
    #[test]
    fn fence_of_a_vanished_client_expires_quickly() {
        assert!(FENCE_LEASE >= 3 * FENCE_RENEW_INTERVAL && FENCE_LEASE <= Duration::from_secs(60));
        assert_eq!(cf_fence().ttl_secs, FENCE_LEASE.as_secs());
    }
}
