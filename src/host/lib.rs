//! I/O on the local VM and with other members' agents. The `protocol` crate makes the decisions; this crate gathers
//! their inputs and performs their effects.
//!
//! - Program setup: [`child_command`], [`config`], [`daemon`], [`log`], [`startup_setup`], [`signals`],
//!   [`operator_output`], [`unconfigured_job`].
//! - Persistent state: [`datadir_and_galera_files`], [`state_store`], [`journal`], built on [`files`] and
//!   [`safe_path`].
//! - The MariaDB server: [`mariadbd`], [`offline_position`], [`processes`], [`sql`], [`seed_and_heartbeat`],
//!   [`admin_port`], [`processlist`], [`version_checks_and_upgrade`], [`sst_compress_and_repair`].
//! - Observing the local member: [`observe`], [`disk_usage`], [`out_of_rotation`].
//! - Communication: [`agent_api`] between VMs, [`control_socket`] to the local supervisor.

pub mod admin_port;
pub mod agent_api;
pub mod bosh_delete_intent;
pub mod cert_reload;
pub mod child_command;
pub mod clock;
pub mod config;
pub mod consistency_file;
pub mod control_socket;
pub mod daemon;
pub mod datadir_and_galera_files;
pub mod disk_usage;
pub mod dns;
pub mod eviction;
pub mod files;
pub mod journal;
pub mod log;
pub mod mariadbd;
pub mod observe;
pub mod offline_position;
pub mod open_file_limit;
pub mod operator_hooks;
pub mod operator_output;
pub mod out_of_rotation;
pub mod ports;
pub mod processes;
pub mod processlist;
pub mod random;
pub mod safe_path;
pub mod seed_and_heartbeat;
pub mod signals;
pub mod sql;
pub mod sst_compress_and_repair;
pub mod startup_failure_log;
pub mod startup_setup;
pub mod state_store;
pub mod unconfigured_job;
pub mod unix_connect;
pub mod version_checks_and_upgrade;
