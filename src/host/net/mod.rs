//! Name resolution, ports, Unix sockets and certificates. The HTTP client is in [`crate::agent_api`].

pub mod cert_reload;
pub mod control_socket;
pub mod dns;
pub mod ports;
pub mod unix_connect;
