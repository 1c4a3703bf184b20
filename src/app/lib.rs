//! The programs that run on the VMs of a mariadb-galera deployment. All are built into one executable,
//! `mariadb-galera`; only `galera-backup` is separate.
//!
//! This is the top layer of the workspace: command lines, HTTP servers and operator commands. The decision rules are in
//! `protocol`, `operations` and `diagnostics`, the supervisor and the bootstrap coordinator in `node`, and shared I/O
//! in `host` and `tooling`.
//!
//! - [`bin`]: argument parsing and `main` of each program. Start here to follow what a program does.
//! - [`agent`]: `galera-agent`, the HTTP(S) API for member status, health checks, metrics and commands.
//! - [`ctl`]: the subcommands of the operator tool `galera-ctl`.
//! - [`proxy`]: `galera-proxy`, which supervises HAProxy and keeps all clients on a single writer.
//! - [`arbitrator`]: `galera-arbitrator`, which supervises `garbd`.
//! - [`metrics`]: the definitions and the text format of the Prometheus metrics.
//! - [`smoke`]: `galera-smoke`, the smoke test errand.
//! - [`http`]: the HTTP(S) server of the agent and the arbitrator.
//! - [`shell_help`]: man pages and shell completions.
//! - [`option_check`], [`post_start`], [`post_deploy`]: the BOSH hooks around a start. The hooks that stop a member are
//!   in `node::bosh_hooks`.

pub mod agent;
pub mod arbitrator;
pub mod bin;
pub mod ctl;
pub mod http;
pub mod metrics;
pub mod option_check;
pub mod post_deploy;
pub mod post_start;
pub mod proxy;
pub mod shell_help;
pub mod smoke;
