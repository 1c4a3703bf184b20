//! Fuzzes the messages of the agent API and the supervisor's control socket, and the rules that consume them.

#![no_main]

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::sync::Once;
use std::time::Duration;

use fuzz::{assert_json_round_trip, cluster, disk, lossy_text, mutate, split_input};
use host::agent_api::routes;
use host::net::control_socket;
use libfuzzer_sys::{Corpus, fuzz_mutator, fuzz_target};
use protocol::types::arbitrator::ArbitratorStatus;
use protocol::types::control::{ControlReply, ControlRequest};
use protocol::types::maintenance::LocalMaintenanceRecords;
use protocol::types::observation::Observation;
use report::member::ReportChunk;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

const KINDS: &[&str] = &[
    "request",
    "reply",
    "observation",
    "cluster",
    "cluster",
    "fence",
    "unfence",
    "start",
    "intent",
    "stop",
    "departed",
    "write_check",
    "maintenance",
    "override",
    "local_maintenance",
    "arbitrator",
    "chunk",
    "error",
    "socket",
];

fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    mutate::mutate(data, size, max_size, seed, KINDS)
});

fuzz_target!(|data: &[u8]| -> Corpus {
    let Some((kind, content)) = split_input(data) else { return Corpus::Reject };
    match kind {
        "request" => check_round_trip::<ControlRequest>(content),
        "reply" => check_round_trip::<ControlReply>(content),
        "observation" => check_observation(content),
        "cluster" => check_cluster(content),
        "fence" => check_round_trip::<routes::FenceBody>(content),
        "unfence" => check_unfence(content),
        "start" => check_round_trip::<routes::StartBody>(content),
        "intent" => check_round_trip::<routes::BootstrapIntentBody>(content),
        "stop" => check_round_trip::<routes::StopBody>(content),
        "departed" => check_round_trip::<routes::PeerDepartedBody>(content),
        "write_check" => check_round_trip::<routes::ReplicationCheckBody>(content),
        "maintenance" => check_maintenance(content),
        "override" => check_round_trip::<routes::MaintenanceOverrideBody>(content),
        "local_maintenance" => check_round_trip::<LocalMaintenanceRecords>(content),
        "arbitrator" => check_round_trip::<ArbitratorStatus>(content),
        "chunk" => check_round_trip::<ReportChunk>(content),
        "error" => check_round_trip::<routes::ErrorResponse>(content),
        "socket" => check_control_socket(content),
        _ => return Corpus::Reject,
    }
    Corpus::Keep
});

fn check_round_trip<T: Serialize + DeserializeOwned>(content: &[u8]) {
    if let Ok(message) = serde_json::from_slice::<T>(content) {
        assert_json_round_trip(&message);
    }
}

fn check_unfence(content: &[u8]) {
    if let Ok(body) = serde_json::from_slice::<routes::UnfenceBody>(content) {
        assert_eq!(body.to_stored_outcome().is_some(), body.outcome.is_some());
    }
}

/// Runs the validation that the agent applies to an operator's maintenance request.
fn check_maintenance(content: &[u8]) {
    let Ok(body) = serde_json::from_slice::<routes::MaintenanceUpdateBody>(content) else { return };
    for record in body.records.iter() {
        let _ = (record.validation_error(1_800_000_000), record.to_string(), record.owner());
    }
    let merged = body.records.clone().merged_with(&body.records);
    assert_eq!(merged, body.records);
    assert_json_round_trip(&body);
}

/// The input is one agent's response in a cluster of three.
fn check_observation(content: &[u8]) {
    let Ok(value) = serde_json::from_slice::<Value>(content) else { return };
    if let Ok(observation) = serde_json::from_value::<Observation>(value.clone()) {
        assert_json_round_trip(&observation);
        // An observation counts only if it comes from the member that was polled.
        let topology = cluster::topology(3);
        let peers = cluster::peer_statuses(&topology, &[value, Value::Null, Value::String("refused".into())]);
        assert_eq!(peers[0].observation().is_some(), observation.member.id == "id-0");
        cluster::run_all_rules(&topology, &peers);
    }
}

/// The input is a JSON array with the responses of up to five agents.
fn check_cluster(content: &[u8]) {
    let Ok(responses) = serde_json::from_slice::<Vec<Value>>(content) else { return };
    let responses = responses.get(..responses.len().min(5)).unwrap_or_default();
    let topology = cluster::topology(responses.len());
    cluster::run_all_rules(&topology, &cluster::peer_statuses(&topology, responses));
}

/// The control socket must refuse an invalid request and keep serving.
fn check_control_socket(content: &[u8]) {
    static SERVING: Once = Once::new();
    SERVING
        .call_once(|| control_socket::spawn_server(disk::scratch_dir(), |_| ControlReply::done("ok")).expect("listen"));
    let mut stream = UnixStream::connect(control_socket::socket_path(disk::scratch_dir())).expect("connect");
    stream.set_read_timeout(Some(Duration::from_secs(8))).expect("set a timeout");
    // The server may close the connection before it has read everything.
    let _ = stream.write_all(content);
    let _ = stream.shutdown(std::net::Shutdown::Write);
    let mut response = Vec::new();
    if let Err(e) = stream.read_to_end(&mut response) {
        assert_eq!(e.kind(), std::io::ErrorKind::ConnectionReset, "the control socket hangs");
    }
    if !response.is_empty() {
        let reply: ControlReply = serde_json::from_slice(&response).expect("parse the reply");
        let line = content.split(|b| *b == b'\n').next().unwrap_or_default();
        let is_valid = serde_json::from_str::<ControlRequest>(&lossy_text(line)).is_ok();
        assert!(is_valid || matches!(reply, ControlReply::Refused { .. }), "{reply:?}");
    }
    let next_reply =
        control_socket::send_request(disk::scratch_dir(), &ControlRequest::Status).expect("the socket still serves");
    assert_eq!(next_reply, ControlReply::done("ok"));
}
