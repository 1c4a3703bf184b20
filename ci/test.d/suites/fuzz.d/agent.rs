//! Runs an agent in this process on a loopback port, with a fake supervisor and no database.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use agent::config::AgentConfig;
use agent::server;
use host::config::MemberConfig;
use host::net::control_socket;
use protocol::types::control::{ControlReply, ControlRequest};
use serde_json::json;

use crate::disk;

/// Basic authentication for user `fuzz` with `PASSWORD`.
const AUTH_HEADER: &str = "authorization: Basic ZnV6ejpuby1pbnB1dC1ndWVzc2VzLXRoaXM=";
const PASSWORD: &str = "no-input-guesses-this";
/// If a response takes longer than this, the agent is waiting for the rest of the request.
const READ_TIMEOUT: Duration = Duration::from_millis(300);
/// Upper bound on the lifetime of an unauthenticated connection. The agent's own timeout is 10 s.
pub const MAX_CONNECTION_TIME: Duration = Duration::from_secs(13);

static SUPERVISOR_COMMANDS: AtomicUsize = AtomicUsize::new(0);

/// Returns the number of control requests, other than status queries, that the fake supervisor has received.
pub fn supervisor_command_count() -> usize {
    SUPERVISOR_COMMANDS.load(Ordering::SeqCst)
}

/// Returns the agent's address. The first call starts the agent.
pub fn address() -> SocketAddr {
    static ADDRESS: OnceLock<SocketAddr> = OnceLock::new();
    *ADDRESS.get_or_init(|| {
        let address = TcpListener::bind("127.0.0.1:0").and_then(|l| l.local_addr()).expect("find an unused port");
        let handler = |request: ControlRequest| {
            if request != ControlRequest::Status {
                SUPERVISOR_COMMANDS.fetch_add(1, Ordering::SeqCst);
                return ControlReply::done("ok");
            }
            ControlReply::refused("the fake supervisor has no status")
        };
        control_socket::spawn_server(disk::scratch_dir(), handler).expect("start the fake supervisor");
        let (agent, member) = build_configs(address.port());
        std::thread::spawn(move || server::serve(&agent, member, Vec::new()).expect("run the agent"));
        let started = Instant::now();
        while TcpStream::connect(address).is_err() {
            assert!(started.elapsed() < Duration::from_secs(10), "the agent did not start listening");
            std::thread::sleep(Duration::from_millis(20));
        }
        address
    })
}

fn build_configs(port: u16) -> (AgentConfig, MemberConfig) {
    let dir = disk::scratch_dir();
    let agent = json!({
        "member": "/none", "listen": { "address": "127.0.0.1", "port": port }, "username": "fuzz",
        "password": PASSWORD, "available_when_read_only": true, "run_dir": dir,
        "log_dir": dir, "private_files": [], "user": "root",
    });
    (serde_json::from_value(agent).expect("parse the agent configuration"), disk::member_config(port, PASSWORD))
}

/// Connects to the agent and sends `bytes`. With `close_write`, shuts down the write side afterwards.
pub fn send(bytes: &[u8], close_write: bool) -> TcpStream {
    let mut stream = TcpStream::connect(address()).expect("connect");
    stream.set_read_timeout(Some(READ_TIMEOUT)).expect("set a timeout");
    stream.set_write_timeout(Some(MAX_CONNECTION_TIME)).expect("set a timeout");
    // The agent may close the connection before it has read everything.
    let _ = stream.write_all(bytes);
    if close_write {
        let _ = stream.shutdown(Shutdown::Write);
    }
    stream
}

/// Reads until the agent closes the connection. Shuts down the write side if the agent waits for more input.
pub fn read_response(mut stream: TcpStream) -> Vec<u8> {
    let (mut response, mut buffer, started) = (Vec::new(), [0; 4096], Instant::now());
    loop {
        match stream.read(&mut buffer) {
            Ok(0) => return response,
            Ok(count) => response.extend_from_slice(&buffer[..count]),
            Err(e) if matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                let _ = stream.shutdown(Shutdown::Write);
                assert!(started.elapsed() < MAX_CONNECTION_TIME, "the agent kept a connection open past its timeout");
            }
            // The connection is reset if the agent closes it with unread input.
            Err(_) => return response,
        }
    }
}

/// Builds an HTTP/1.1 request from a method and path, header lines, an empty line and a body. Adds `content-length`.
pub fn build_request(text: &[u8], authenticated: bool) -> Vec<u8> {
    let (head, body) = match text.windows(2).position(|pair| pair == b"\n\n") {
        Some(at) => (&text[..at], &text[at + 2..]),
        None => (text, &b""[..]),
    };
    let mut lines = head.split(|b| *b == b'\n');
    let mut request = lines.next().unwrap_or_default().to_owned();
    request.extend_from_slice(b" HTTP/1.1\r\nhost: x\r\n");
    for line in lines {
        request.extend_from_slice(line);
        request.extend_from_slice(b"\r\n");
    }
    if !body.is_empty() {
        request.extend_from_slice(format!("content-length: {}\r\n", body.len()).as_bytes());
    }
    if authenticated {
        request.extend_from_slice(format!("{AUTH_HEADER}\r\nconnection: close\r\n").as_bytes());
    }
    request.extend_from_slice(b"\r\n");
    request.extend_from_slice(body);
    request
}

/// Returns the status code of an HTTP response, or `None` if the bytes are not one.
pub fn status_code(response: &[u8]) -> Option<u16> {
    let rest = response.strip_prefix(b"HTTP/1.1 ").or_else(|| response.strip_prefix(b"HTTP/1.0 "))?;
    std::str::from_utf8(rest.get(..3)?).ok()?.parse().ok()
}
