//! The connections of this proxy's clients: reports their addresses to a member's agent, and closes the idle ones.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::Result;
use host::agent_api::client::{block_on, http_client_builder};
use host::agent_api::routes::{ProxyClientsBody, WRITER_CLIENTS, WRITER_IDLE};

use super::config::{BackendMember, ProxyConfig};
use super::haproxy;

/// A pool tests a connection and starts a transaction within this time, but the server lists neither step as busy.
const QUIET_TIME: Duration = Duration::from_millis(25);
/// InnoDB refreshes its list of transactions only after it has not been read for 100 ms.
const ROUND_PAUSE: Duration = Duration::from_millis(150);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// An entry of HAProxy's `show sess`.
#[derive(Debug, Default, PartialEq, Eq)]
struct ClientConnection {
    /// HAProxy's name for it in commands.
    handle: String,
    source: String,
    /// The address that the member sees; empty until it is connected.
    local: String,
    server_name: String,
    /// The bytes in each direction.
    traffic: Vec<String>,
}

/// `client` is connected to HAProxy's relay for the member.
pub fn report_clients(config: &ProxyConfig, member: &BackendMember, client: &reqwest::Client) -> Result<()> {
    let connected = list_connections(config, "all")?.into_iter().filter(|it| it.server_name == member.server_name);
    let clients = connected.filter(|it| !it.local.is_empty()).map(|it| (it.local, it.source)).collect();
    let body = ProxyClientsBody { proxy: config.instance.clone(), clients };
    let request = client.post(format!("http://galera-agent{WRITER_CLIENTS}")).json(&body);
    block_on(async { request.send().await?.error_for_status() })??;
    Ok(())
}

/// Closes each connection once it is outside a transaction and quiet, which a pool hides from its application. Returns at
/// `deadline`, or when no connection is left.
pub fn close_when_idle(config: &ProxyConfig, deadline: Instant) -> Result<()> {
    while Instant::now() < deadline {
        let connections = list_connections(config, "all")?;
        if connections.is_empty() {
            break;
        }
        std::thread::sleep(QUIET_TIME);
        for member in &config.members {
            let mut own = connections.iter().filter(|it| it.server_name == member.server_name).peekable();
            // If the agent does not answer, the connections to its member get the whole time.
            let idle = own.peek().and_then(|_| fetch_idle_sessions(config, member).ok()).unwrap_or_default();
            for connection in own.filter(|it| idle.contains(&it.local)) {
                if list_connections(config, &connection.handle)?.contains(connection) {
                    haproxy::send_command(config, &format!("shutdown session {}", connection.handle))?;
                }
            }
        }
        std::thread::sleep(ROUND_PAUSE);
    }
    Ok(())
}

fn fetch_idle_sessions(config: &ProxyConfig, member: &BackendMember) -> Result<BTreeSet<String>> {
    let client = http_client_builder().unix_socket(config.relay_socket(member)).timeout(REQUEST_TIMEOUT).build()?;
    let request = client.get(format!("http://galera-agent{WRITER_IDLE}"));
    Ok(block_on(async { request.send().await?.error_for_status()?.json().await })??)
}

/// `selector` is a handle, or `all`.
fn list_connections(config: &ProxyConfig, selector: &str) -> Result<Vec<ClientConnection>> {
    Ok(parse_connections(&haproxy::send_command(config, &format!("show sess {selector}"))?))
}

/// Leaves out HAProxy's own sessions, which have no server or relay HTTP.
fn parse_connections(dump: &str) -> Vec<ClientConnection> {
    let mut connections = Vec::new();
    for line in dump.lines() {
        let field = |name: &str| line.split_whitespace().find_map(|word| word.strip_prefix(name)).unwrap_or_default();
        if let Some((handle, _)) = line.split_once(':').filter(|_| line.starts_with("0x")) {
            let (handle, source) = (handle.into(), field("source=").into());
            connections.push(ClientConnection { handle, source, ..ClientConnection::default() });
        }
        let Some(connection) = connections.last_mut() else { continue };
        match line.strip_prefix("  ").and_then(|rest| rest.split_once('=')) {
            Some(("backend", _)) => connection.local = field("addr=").into(),
            Some(("server", _)) => connection.server_name = field("server=").into(),
            Some(("req" | "res", _)) => connection.traffic.push(field("total=").trim_end_matches(')').into()),
            _ => {}
        }
    }
    connections.retain(|it| !["<NONE>", "agent"].contains(&it.server_name.as_str()));
    connections
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_connections_of_sql_clients_are_listed() {
        let session = |local: &str, server: &str| {
            format!(
                "0x55d1: [08/Jan/2027:19:50:00.123456] id=12 proto=tcpv4 source=10.9.0.1:51000\n  flags=0x4e, conn_retries=0\n  \
                 frontend=mariadb (id=2 mode=tcp), listener=? (id=1) addr=10.0.0.4:3306\n  \
                 backend=mariadb (id=5 mode=tcp){local}\n  server={server} (id=1) addr=10.0.0.1:3306\n  \
                 req=0x55d2 (f=0x840000 an=0x0 tofwd=-1 total=310)\n  res=0x55d3 (f=0x80040000 an=0x0 tofwd=-1 total=95)\n"
            )
        };
        let dump = session("", "<NONE>") + &session(" addr=10.0.0.4:40001", "mysql-1") + &session("", "agent");
        let expected = ClientConnection {
            handle: "0x55d1".into(),
            source: "10.9.0.1:51000".into(),
            local: "10.0.0.4:40001".into(),
            server_name: "mysql-1".into(),
            traffic: vec!["310".into(), "95".into()],
        };
        assert_eq!(parse_connections(&dump), [expected]);
    }
}
