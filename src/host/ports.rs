//! Ports: which have a listener here, and what a connect to a peer meets.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use rustix::net::sockopt::{Timeout, set_socket_linger, set_socket_timeout, set_tcp_quickack};
use rustix::net::{AddressFamily, SocketFlags, SocketType, connect, socket_with};

use super::resolving;
use crate::cluster::observation::PortAnswer;

/// The TCP ports of this VM that have a listener, from /proc/net.
pub fn listening() -> BTreeSet<u16> {
    ["/proc/net/tcp", "/proc/net/tcp6"]
        .iter()
        .filter_map(|table| fs::read_to_string(table).ok())
        .flat_map(|table| table.lines().skip(1).filter_map(listener).collect::<Vec<_>>())
        .collect()
}

fn listener(line: &str) -> Option<u16> {
    const LISTEN: &str = "0A";
    let mut fields = line.split_whitespace();
    let local = fields.nth(1)?;
    (fields.nth(1)? == LISTEN).then_some(())?;
    u16::from_str_radix(local.rsplit_once(':')?.1, 16).ok()
}

/// Tries a port, and its server does not notice.
pub fn knock(address: &str, port: u16, limit: Duration) -> PortAnswer {
    let Ok(target) = resolving::address_blocking(address, port, limit) else {
        return PortAnswer::Silent;
    };
    answer(unnoticed(target).and_then(|socket| {
        // Linux lets a connect take as long as a send may: see socket(7).
        set_socket_timeout(&socket, Timeout::Send, Some(limit))?;
        Ok(connect(&socket, &target)?)
    }))
}

/// The same, without a thread of its own.
pub async fn knock_async(address: &str, port: u16, limit: Duration) -> PortAnswer {
    let connect = async {
        let target = resolving::address(address, port, limit).await.map_err(std::io::Error::other)?;
        let socket = unnoticed(target)?;
        socket.set_nonblocking(true)?;
        tokio::net::TcpSocket::from_std_stream(socket).connect(target).await
    };
    match tokio::time::timeout(limit, connect).await {
        Ok(met) => answer(met),
        Err(_) => PortAnswer::Silent,
    }
}

/// A socket that holds back the last ACK of its handshake, and resets when it is closed, as HAProxy's checks do. So the
/// server accepts nothing. With TLS, Galera 26.4.27 logs each connection that it accepts and that says nothing.
fn unnoticed(target: SocketAddr) -> std::io::Result<TcpStream> {
    let family = if target.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let socket = socket_with(family, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    set_tcp_quickack(&socket, false)?;
    set_socket_linger(&socket, Some(Duration::ZERO))?;
    Ok(socket.into())
}

fn answer<T>(met: std::io::Result<T>) -> PortAnswer {
    match met {
        Ok(_) => PortAnswer::Open,
        // The VM answered, and nobody listens there. Everything else says nothing about the VM.
        Err(e) if e.kind() == ErrorKind::ConnectionRefused => PortAnswer::Refused,
        Err(_) => PortAnswer::Silent,
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn g11_a_refusal_is_told_from_silence() {
        let here = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = here.local_addr().unwrap().port();
        assert_eq!(knock("127.0.0.1", port, Duration::from_secs(1)), PortAnswer::Open);
        assert!(listening().contains(&port));
        // Nobody listens there. (A listener that is dropped may live on for a moment, in a child of another test.)
        assert_eq!(knock("127.77.77.77", port, Duration::from_secs(1)), PortAnswer::Refused);
        assert_eq!(knock("no such host.invalid", port, Duration::from_secs(1)), PortAnswer::Silent);
    }

    #[test]
    fn a_server_accepts_no_knock() {
        let here = TcpListener::bind("127.0.0.1:0").unwrap();
        here.set_nonblocking(true).unwrap();
        let (port, limit) = (here.local_addr().unwrap().port(), Duration::from_secs(1));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        for _ in 0..20 {
            assert_eq!(knock("127.0.0.1", port, limit), PortAnswer::Open);
            assert_eq!(runtime.block_on(knock_async("127.0.0.1", port, limit)), PortAnswer::Open);
        }
        // The ACK is held back for 200 ms only, and a busy machine may take longer now and then.
        assert!(here.incoming().map_while(Result::ok).count() < 10);
    }

    #[test]
    fn k5_listeners_by_the_kernels_table() {
        let line = "   0: 00000000:11D7 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1";
        assert_eq!(listener(line), Some(4567));
        assert_eq!(listener(&line.replace(" 0A ", " 01 ")), None);
    }
}
