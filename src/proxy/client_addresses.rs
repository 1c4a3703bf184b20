//! Tells a member's agent which client is behind each of this proxy's connections to that member.

use std::collections::BTreeMap;

use anyhow::Result;
use host::agent_api::client::block_on;
use host::agent_api::routes::{ProxyClientsBody, WRITER_CLIENTS};

use super::config::{BackendMember, ProxyConfig};
use super::haproxy;

/// `client` is connected to HAProxy's relay for the member.
pub fn report_clients(config: &ProxyConfig, member: &BackendMember, client: &reqwest::Client) -> Result<()> {
    let clients = parse_clients(&haproxy::send_command(config, "show sess all")?, &member.server_name);
    let body = ProxyClientsBody { proxy: config.instance.clone(), clients };
    let request = client.post(format!("http://galera-agent{WRITER_CLIENTS}")).json(&body);
    block_on(async { request.send().await?.error_for_status() })??;
    Ok(())
}

/// Returns the source of each session with `server_name`, by the local address of its connection to that server.
fn parse_clients(sessions: &str, server_name: &str) -> BTreeMap<String, String> {
    let (mut clients, mut source, mut local) = (BTreeMap::new(), None, None);
    for line in sessions.lines() {
        let field = |name: &str| line.split_whitespace().find_map(|word| word.strip_prefix(name));
        if line.starts_with("0x") {
            (source, local) = (field("source="), None);
        } else if line.starts_with("  backend=") {
            local = field("addr=");
        } else if line.starts_with("  server=") && field("server=") == Some(server_name) {
            clients.extend(local.zip(source).map(|(local, source)| (local.to_owned(), source.to_owned())));
        }
    }
    clients
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_connections_to_the_member_are_reported() {
        let session = |client: &str, local: &str, server: &str| {
            format!(
                "0x55d1: [08/Jan/2027:19:50:00.123456] id=12 proto=tcpv4 source={client}\n  flags=0x4e, conn_retries=0\n  \
                 frontend=mariadb (id=2 mode=tcp), listener=? (id=1) addr=10.0.0.4:3306\n  \
                 backend=mariadb (id=5 mode=tcp){local}\n  server={server} (id=1) addr=10.0.0.1:3306\n"
            )
        };
        let dump = [
            session("10.9.0.1:51000", " addr=10.0.0.4:40001", "mysql-1"),
            session("10.9.0.2:52000", " addr=10.0.0.4:40002", "mysql-10"),
            session("10.9.0.3:53000", "", "mysql-1"),
        ];
        assert_eq!(
            parse_clients(&dump.concat(), "mysql-1"),
            [("10.0.0.4:40001".into(), "10.9.0.1:51000".into())].into()
        );
    }
}
