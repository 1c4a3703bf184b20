//! Runtime that operates `mariadbd` on a cluster member.
//!
//! The decisions are made by the pure rules and state machines in the `protocol` crate. This crate feeds them events
//! and executes the commands they return, using the file, process, SQL and HTTP access of the `host` crate.
//!
//! - [`supervisor`]: `galera-start`, which starts, watches and stops the local `mariadbd`.
//! - [`coordinator`]: bootstraps the cluster, for the bootstrap errand, an automatic bootstrap or a restore.
//! - [`bosh_hooks`]: drain and the other BOSH lifecycle hooks that stop the `mariadb` job.
//!
//! This code can modify a data directory, so it must stay small enough to review and does not depend on the
//! `diagnostics` crate. Incident reports are plugged in through [`coordinator::IncidentRecorder`].

pub mod bosh_hooks;
pub mod coordinator;
pub mod supervisor;
