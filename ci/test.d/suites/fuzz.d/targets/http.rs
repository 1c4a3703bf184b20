//! Fuzzes the agent's HTTP server. It must not panic or hang, must keep serving, and must not act on an unauthenticated
//! request.

#![no_main]

use std::collections::VecDeque;
use std::io::Read;
use std::net::TcpStream;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use fuzz::{agent, mutate, split_input};
use libfuzzer_sys::{Corpus, fuzz_mutator, fuzz_target};

/// `raw` sends the bytes unchanged, and `idle` then keeps the connection open. The other two kinds build a request
/// without and with credentials. Repeating a kind makes it more likely.
const KINDS: &[&str] = &["raw", "idle", "anonymous", "anonymous", "authenticated", "authenticated", "authenticated"];
/// Must be below the limit of 16 connections that the agent allows per address.
const MAX_IDLE_CONNECTIONS: usize = 6;
/// Routes that would wait minutes for the missing database.
const SLOW_ROUTES: &[&str] = &["_mysql", "/v1/report"];

static IDLE_CONNECTIONS: Mutex<VecDeque<(Instant, TcpStream)>> = Mutex::new(VecDeque::new());

fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    mutate::mutate(data, size, max_size, seed, KINDS)
});

fuzz_target!(|data: &[u8]| -> Corpus {
    let Some((kind, content)) = split_input(data) else { return Corpus::Reject };
    match kind {
        "raw" => check_rejected(content, true),
        "idle" => check_idle_timeout(content),
        "anonymous" => check_rejected(&agent::build_request(content, false), false),
        "authenticated" => {
            let first = content.split(|b| *b == b'\n').next().unwrap_or_default();
            if SLOW_ROUTES.iter().any(|route| String::from_utf8_lossy(first).contains(route)) {
                return Corpus::Reject;
            }
            check_authenticated(content);
        }
        _ => return Corpus::Reject,
    }
    let health = request_health();
    let status = health.as_deref().ok().and_then(agent::status_code);
    assert!(matches!(status, Some(200 | 503)), "the agent stopped serving: {status:?}, {:?}", health.err());
    Corpus::Keep
});

/// Keeps the write side open, because the agent drops a request whose client has closed it. On a busy machine,
/// `agent::read_response` would close it before the answer.
fn request_health() -> std::io::Result<Vec<u8>> {
    let mut stream = agent::send(&agent::build_request(b"GET /\nconnection: close", false), false);
    stream.set_read_timeout(Some(agent::MAX_CONNECTION_TIME))?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response)?;
    Ok(response)
}

/// Without a database the member is unhealthy, so no unauthenticated request may return 2xx.
fn check_rejected(bytes: &[u8], close_write: bool) {
    let before = agent::supervisor_command_count();
    let response = agent::read_response(agent::send(bytes, close_write));
    let status = agent::status_code(&response);
    assert!(response.is_empty() || status.is_some(), "not an HTTP response: {}", String::from_utf8_lossy(&response));
    assert!(!status.is_some_and(|s| (200..300).contains(&s)), "an unauthenticated request returned {status:?}");
    assert_eq!(before, agent::supervisor_command_count(), "an unauthenticated request reached the supervisor");
}

/// Checks that the agent closes a connection that stays open without sending more data.
fn check_idle_timeout(bytes: &[u8]) {
    let mut connections = IDLE_CONNECTIONS.lock().unwrap_or_else(PoisonError::into_inner);
    if connections.front().is_some_and(|(since, _)| since.elapsed() > agent::MAX_CONNECTION_TIME)
        && let Some((_, stream)) = connections.pop_front()
    {
        let _ = stream.set_nonblocking(true);
        let mut response = Vec::new();
        let read = (&stream).read_to_end(&mut response);
        let is_open = read.is_err_and(|e| e.kind() == std::io::ErrorKind::WouldBlock);
        assert!(!is_open, "an idle connection outlived its timeout");
    }
    if connections.len() < MAX_IDLE_CONNECTIONS {
        connections.push_back((Instant::now(), agent::send(bytes, false)));
    }
}

/// Checks that an authenticated request gets a valid response, or none.
fn check_authenticated(content: &[u8]) {
    let started = Instant::now();
    let response = agent::read_response(agent::send(&agent::build_request(content, true), false));
    assert!(
        response.is_empty() || agent::status_code(&response).is_some(),
        "not an HTTP response: {}",
        String::from_utf8_lossy(&response)
    );
    // If the read timed out, the handler may still be running. Let it finish before the next input.
    if started.elapsed() > Duration::from_millis(250) {
        std::thread::sleep(Duration::from_millis(50));
    }
}
