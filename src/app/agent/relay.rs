//! One hop: an observer that does not reach a member may ask another one for its word, so that "it is not
//! reached from here" and "nobody reaches it" differ (S5, S7). Never further than one hop.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::response::Response;
use host::agent_api::client::AgentClient;
use host::agent_api::error_messages::AgentErrorMessage;
use host::agent_api::responses::{error_response, json_response};
use host::agent_api::routes::relay_query;
use protocol::types::observation::PeerStatus;

use super::server::AgentState;

/// Less than whoever asks has left, after it found out that it does not reach the member itself.
const RELAY_TIMEOUT: Duration = Duration::from_millis(1500);

pub(super) async fn handle_relay(State(agent): State<Arc<AgentState>>, RawQuery(query): RawQuery) -> Response {
    let config = &agent.member_config;
    let requested = query.unwrap_or_default();
    let others = config.cluster.members.iter().filter(|m| m.name != config.instance);
    let Some(member) = others.into_iter().find(|m| relay_query(&m.id) == requested) else {
        return error_response(StatusCode::BAD_REQUEST, "expected ?member= with the instance id of another member");
    };
    // Not a fresh one: whoever asks has spent most of its time-out on asking directly.
    let poll_result = AgentClient::new(&config.agents, RELAY_TIMEOUT, config.mariadb.galera_port)
        .fetch_cached_observation(member)
        .await;
    let peer = PeerStatus::from_poll_result(member, poll_result);
    match (peer.observation(), peer.unreachable_reason()) {
        (Some(observation), _) => json_response(observation),
        (None, reason) => error_response(
            StatusCode::SERVICE_UNAVAILABLE,
            AgentErrorMessage::RelayFailed(&member.name, &config.instance, &reason.unwrap_or_default()),
        ),
    }
}
