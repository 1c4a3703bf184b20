//! Lists the local listening TCP ports, and probes the ports of other members.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use protocol::types::observation::PortProbe;
use rustix::net::sockopt::{Timeout, set_socket_linger, set_socket_timeout, set_tcp_quickack};
use rustix::net::{AddressFamily, SocketFlags, SocketType, connect, socket_with};

use super::dns;

/// Galera's default port for incremental state transfers.
pub const IST_PORT: u16 = 4568;

/// Returns the TCP ports that have a listener on this VM, from `/proc/net`.
pub fn listening_tcp_ports() -> BTreeSet<u16> {
    ["/proc/net/tcp", "/proc/net/tcp6"]
        .iter()
        .filter_map(|table| fs::read_to_string(table).ok())
        .flat_map(|table| table.lines().skip(1).filter_map(parse_listening_port).collect::<Vec<_>>())
        .collect()
}

fn parse_listening_port(line: &str) -> Option<u16> {
    const TCP_LISTEN_STATE: &str = "0A";
    let mut fields = line.split_whitespace();
    let local = fields.nth(1)?;
    (fields.nth(1)? == TCP_LISTEN_STATE).then_some(())?;
    u16::from_str_radix(local.rsplit_once(':')?.1, 16).ok()
}

/// Probes a TCP port with a half-open connection, which the listening server does not notice.
pub fn probe_port(address: &str, port: u16, timeout: Duration) -> PortProbe {
    let Ok(target) = dns::resolve_blocking(address, port, timeout) else {
        return PortProbe::NoResponse;
    };
    classify_connect_result(half_open_probe_socket(target).and_then(|socket| {
        // On Linux the send timeout also limits connect; see socket(7).
        set_socket_timeout(&socket, Timeout::Send, Some(timeout))?;
        Ok(connect(&socket, &target)?)
    }))
}

/// Probes a TCP port with a half-open connection. Async version of [`probe_port`].
pub async fn probe_port_async(address: &str, port: u16, timeout: Duration) -> PortProbe {
    let connect = async {
        let target = dns::resolve(address, port, timeout).await.map_err(std::io::Error::other)?;
        let socket = half_open_probe_socket(target)?;
        socket.set_nonblocking(true)?;
        tokio::net::TcpSocket::from_std_stream(socket).connect(target).await
    };
    match tokio::time::timeout(timeout, connect).await {
        Ok(result) => classify_connect_result(result),
        Err(_) => PortProbe::NoResponse,
    }
}

/// Creates a socket that delays the final handshake ACK and sends RST on close, like HAProxy's checks, so the server
/// never accepts the connection. With TLS, Galera 26.4.27 logs every accepted connection that sends nothing.
fn half_open_probe_socket(target: SocketAddr) -> std::io::Result<TcpStream> {
    let family = if target.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let socket = socket_with(family, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    set_tcp_quickack(&socket, false)?;
    set_socket_linger(&socket, Some(Duration::ZERO))?;
    Ok(socket.into())
}

fn classify_connect_result<T>(result: std::io::Result<T>) -> PortProbe {
    match result {
        Ok(_) => PortProbe::Open,
        // A refusal proves that the VM is up and has no listener. Other errors prove nothing about the VM.
        Err(e) if e.kind() == ErrorKind::ConnectionRefused => PortProbe::Refused,
        Err(_) => PortProbe::NoResponse,
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    // Covers: G11
    #[test]
    fn refused_connection_is_distinguished_from_timeout() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        assert_eq!(probe_port("127.0.0.1", port, Duration::from_secs(1)), PortProbe::Open);
        assert!(listening_tcp_ports().contains(&port));
        // Use an address without a listener. A dropped listener could briefly survive in another test's child process.
        assert_eq!(probe_port("127.77.77.77", port, Duration::from_secs(1)), PortProbe::Refused);
        assert_eq!(probe_port("no such host.invalid", port, Duration::from_secs(1)), PortProbe::NoResponse);
    }

    #[test]
    fn probe_is_never_accepted_by_server() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let (port, timeout) = (listener.local_addr().unwrap().port(), Duration::from_secs(1));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        for _ in 0..20 {
            assert_eq!(probe_port("127.0.0.1", port, timeout), PortProbe::Open);
            assert_eq!(runtime.block_on(probe_port_async("127.0.0.1", port, timeout)), PortProbe::Open);
        }
        // The ACK is delayed by only 200 ms, which a busy machine occasionally exceeds.
        assert!(listener.incoming().map_while(Result::ok).count() < 10);
    }

    // Covers: K5
    #[test]
    fn listening_ports_are_parsed_from_proc_net() {
        let line = "   0: 00000000:11D7 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1";
        assert_eq!(parse_listening_port(line), Some(4567));
        assert_eq!(parse_listening_port(&line.replace(" 0A ", " 01 ")), None);
    }
}
