//! Runs a MariaDB Galera cluster under BOSH: start, join, drain, recovery.
//!
//! The folders are roles, and each uses only those above it (`tree.rs` holds that):
//!
//! - [`text`], [`exit`]: what is said to a terminal, and how a program ends.
//! - [`galera`]: FACTS. What Galera writes and says. Pure.
//! - [`cluster`]: JUDGEMENT. What we conclude and decide. Pure.
//! - [`words`]: WORDS. What an operator reads of what was judged. Pure.
//! - [`timeline`]: what happened, when, on which member, from logs and journals. Pure.
//! - [`log`], [`trust`], [`config`]: logs, what root may believe, and what the YAML files say.
//! - [`host`]: HANDS. Files, processes, SQL of this VM.
//! - [`cli`]: what the command lines of all programs share.
//! - [`peers`]: what VMs say to each other.
//! - [`report`]: an incident report: what every member has to tell.
//! - [`recovery`]: carries out [`cluster::recovery`] on all members, for the errand and for a member that leads.
//! - [`supervisor`]: what `galera-start` is: owns `mariadbd`.
//! - [`arbitrator`]: the same for `garbd`.
//! - [`agent`]: what `galera-agent` is: says how the member is, and passes orders on.
//! - [`proxy`], [`smoke`], [`hooks`], [`ctl`], [`backup`]: one folder for each further program.

pub mod agent;
pub mod arbitrator;
pub mod backup;
pub mod cli;
pub mod cluster;
pub mod config;
pub mod ctl;
pub mod exit;
pub mod galera;
pub mod hooks;
pub mod host;
pub mod log;
pub mod peers;
pub mod proxy;
pub mod recovery;
pub mod report;
#[cfg(test)]
mod rows;
pub mod smoke;
pub mod supervisor;
pub mod text;
pub mod timeline;
#[cfg(test)]
mod tree;
pub mod trust;
pub mod words;
