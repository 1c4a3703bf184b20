//! `galera-proxy`: supervises HAProxy, which sends all clients to one member (the writer) and fails over if that member
//! is unhealthy.
//!
//! HAProxy health-checks the members and shares the writer with the other proxies through a stick table.
//! `galera-proxy` chooses the writer, admits clients once it has caught up, persists it, and disconnects clients that
//! remain on a former writer. If `galera-proxy` dies, HAProxy keeps serving but cannot fail over until the next
//! `galera-proxy` adopts it.
//!
//! - [`supervisor`]: the main loop.
//! - [`writer_selector`], [`haproxy_state`]: its pure decisions. [`catch_up`]: the check that they rely on.
//! - [`lifecycle`]: drain, reload and startup checks, run as separate invocations.
//! - [`haproxy`]: the HAProxy process and its admin socket.
//! - [`peer_acl`]: the list of other proxies that may connect to HAProxy's peers port.

pub mod catch_up;
pub mod config;
pub mod haproxy;
pub mod haproxy_state;
pub mod lifecycle;
pub mod peer_acl;
pub mod supervisor;
pub mod writer_selector;
