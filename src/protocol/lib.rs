//! The rules and state machines that operate a MariaDB Galera cluster.
//!
//! This crate is pure: it has no access to clocks, files, the network or processes, which `clippy.toml` enforces.
//! Callers pass in observations and the current time, and execute the commands that they get back:
//!
//! ```text
//! observe (I/O) -> member observations -> rules (pure) -> commands -> execute (I/O) -> observe again
//! ```
//!
//! The `supervisor` crate runs this code against real servers, and the `model` crate model-checks the same code.
//!
//! # Safety
//!
//! The main guarantee is that no committed data is discarded unless an operator names the member and confirms it.
//! Galera cannot distinguish a member that is merely behind from one that diverged at an earlier bootstrap, so each
//! member persists an *epoch history* with one entry per bootstrap. Three decisions build on it, each made in one
//! place:
//!
//! - [`rules::bootstrap`]: a member is bootstrapped only with a *proof* that no other member is primary or ahead.
//! - [`rules::join`]: a member refuses to join if it has commits that the cluster lacks.
//! - [`rules::leave`]: a member refuses to leave if that would cost quorum or the last copy of the data.
//!
//! A proof must stay true until it is used. The [`coordinator`] therefore *fences* the reachable members first, which
//! stops their supervisors from starting `mariadbd` on their own. To review the bootstrap protocol, read
//! [`rules::bootstrap`] and then [`coordinator`].
//!
//! # Modules
//!
//! | Module | Contents |
//! |---|---|
//! | [`types`] | Shared data types: observations, positions, epochs, fences, maintenance records |
//! | [`state`] | The state that each member persists outside its data directory |
//! | [`rules`] | Decision functions: bootstrap, join, leave, start mode, PC recovery, health, switchover and others |
//! | [`supervisor`] | State machine of the process that starts, watches and stops one `mariadbd` |
//! | [`coordinator`] | State machine that fences the members, bootstraps the cluster and joins the rest |
//! | [`maintenance`] | Maintenance mode, which suspends automatic actions |
//! | [`timers`] | The timers that depend on each other, and their relations |
//! | [`backup_status`] | What members publish about their backups |
//! | [`compatibility`] | How files and messages from another release are read |
//! | [`exit_codes`], [`log_event`] | Process exit codes and log events |
//! | [`mod@format`] | Sizes, durations and names in messages |
//! | [`operator_instruction`], [`shell_commands`] | Instructions and commands suggested to the operator |
//! | `fixtures`, `arbitrary`, `frozen_samples` | Test fixtures, proptest strategies and format checks (feature `testing`) |
#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_macros))]

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
pub mod backup_status;
pub mod compatibility;
pub mod coordinator;
pub mod exit_codes;
#[cfg(any(test, feature = "testing"))]
pub mod fixtures;
pub mod format;
#[cfg(feature = "testing")]
pub mod frozen_samples;
pub mod log_event;
pub mod maintenance;
pub mod operator_instruction;
pub mod rules;
pub mod shell_commands;
pub mod state;
pub mod supervisor;
pub mod timers;
pub mod types;
