//! I/O on the local VM and with other members' agents. The `protocol` crate makes the decisions; this crate gathers
//! their inputs and performs their effects.
//!
//! - Program setup: [`cli`], [`config`], [`daemon`], [`log`], [`prepare`], [`signals`].
//! - Persistent state: [`datadir`], [`state_store`], [`journal`], built on [`files`] and [`safe_path`].
//! - The MariaDB server: [`mariadbd`], [`offline_position`], [`processes`], [`sql`], [`seed`], [`upgrade`],
//!   [`sst_stream`].
//! - Monitoring: [`observe`], [`disk_probe`], [`write_stalls`] and the `*_monitor` modules.
//! - Communication: [`agent_api`] between VMs, [`control_socket`] to the local supervisor.

pub mod agent_api;
pub mod backup_status;
pub mod bosh_next_state;
pub mod cert_reload;
pub mod cli;
pub mod client_drain;
pub mod clock;
pub mod config;
pub mod control_socket;
pub mod daemon;
pub mod datadir;
pub mod disk_probe;
pub mod dns;
pub mod early_log;
pub mod files;
pub mod journal;
pub mod journal_monitor;
pub mod log;
pub mod manuals;
pub mod mariadbd;
pub mod memory_pressure;
pub mod observe;
pub mod offline_position;
pub mod open_files;
pub mod operator_hooks;
pub mod ports;
pub mod prepare;
pub mod processes;
pub mod random;
pub mod safe_path;
pub mod schema_monitor;
pub mod seed;
pub mod signals;
pub mod sql;
pub mod sst_stream;
pub mod state_store;
pub mod supervisor_poller;
pub mod unix_connect;
pub mod unsupported_tables;
pub mod upgrade;
pub mod write_rate_and_size_monitor;
pub mod write_stalls;
