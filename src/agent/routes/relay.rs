//! `GET /v1/relay`: fetches another member's observation for a client that cannot reach that member directly. This
//! distinguishes a partitioned client from a member that is down. Requests are relayed for one hop only.

use std::sync::Arc;

use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::Response;
use host::agent_api::client::AgentClient;
use host::agent_api::routes::relay_query;
use protocol::timers::RELAY_TIMEOUT;
use protocol::types::observation::PeerStatus;

use crate::http::responses::{error_response, json_response};
use crate::state::AgentState;

pub(crate) async fn handle_relay(State(agent): State<Arc<AgentState>>, RawQuery(query): RawQuery) -> Response {
    let config = &agent.member_config;
    let requested = query.unwrap_or_default();
    let others = config.cluster.members.iter().filter(|m| m.name != config.instance);
    let Some(member) = others.into_iter().find(|m| relay_query(&m.id) == requested) else {
        return error_response(StatusCode::BAD_REQUEST, "expected ?member= with the instance id of another member");
    };
    // Ask for the cached observation: the client has already spent most of its timeout on the direct attempt.
    let poll_result = AgentClient::new(&config.agents, RELAY_TIMEOUT, config.mariadb.galera_port)
        .fetch_cached_observation(member)
        .await;
    let peer = PeerStatus::from_poll_result(member, poll_result);
    match (peer.observation(), peer.unreachable_reason()) {
        (Some(observation), _) => json_response(observation),
        (None, reason) => error_response(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("{} is not reachable from {} either: {}", member.name, config.instance, reason.unwrap_or_default()),
        ),
    }
}
