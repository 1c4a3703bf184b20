//! Runtime that operates `mariadbd` on a cluster member.
//!
//! The decisions are made by the pure rules and state machines in the `protocol` crate. This crate feeds them events
//! and executes the commands they return, using the file, process, SQL and HTTP access of the `host` crate.
//!
//! - [`daemon`]: `galera-start`, which starts, watches and stops the local `mariadbd`.
//! - [`coordinator`]: bootstraps the cluster, for the bootstrap errand, an automatic bootstrap or a restore.
//! - [`bosh_hooks`]: drain and the other BOSH lifecycle hooks of the `mariadb` job.
//! - [`deploy_checks`]: what those hooks check before and after a start.
//! - [`writer_fence`]: keeps a former writer from rejoining while it accepts writes.
//!
//! Incident reports are plugged in through [`coordinator::IncidentRecorder`].

pub mod bosh_hooks;
pub mod coordinator;
pub mod daemon;
pub mod deploy_checks;
pub mod quarantine;
pub mod writer_fence;
