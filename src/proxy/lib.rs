//! `galera-proxy`: supervises HAProxy, and makes it send all clients to the writer, which the members choose.
//!
//! If `galera-proxy` dies, HAProxy keeps serving, but does not follow a change of the writer until the next
//! `galera-proxy` adopts it.
//!
//! - [`supervisor`]: the main loop. [`agent_watch`]: its source of news from the members.
//! - [`routing`], [`haproxy_state`]: its pure decisions.
//! - [`clients`]: its answer when an agent asks who the clients are.
//! - [`lifecycle`]: drain, reload and startup checks, run as separate invocations.
//! - [`haproxy`]: the HAProxy process and its admin socket.

pub mod agent_watch;
pub mod clients;
pub mod config;
pub mod haproxy;
pub mod haproxy_state;
pub mod lifecycle;
pub mod routing;
pub mod supervisor;
