//! The `galera-backup` program: full backups, binlog archiving, verification and point-in-time restore.
//! The decisions are in [`rules`].
//!
//! | Area | Modules |
//! |---|---|
//! | Entry points | [`cli`] with [`args`], [`daemon`] (monit), `run_or_follow_task` (errands) |
//! | Tasks | [`take`], [`verify`], and the other [`commands`] |
//! | What the tasks build on | [`rebuild`], [`repository`], `storage`, [`binlog`], `tables` |
//! | Support | [`config`], [`context`], [`output`], `task_lock`, `sandbox`, `io_guards` |

pub mod args;
pub mod binlog;
pub mod cli;
pub mod commands;
pub mod config;
pub mod context;
pub mod daemon;
mod io_guards;
pub mod output;
pub mod rebuild;
pub mod repository;
pub mod rules;
mod run_or_follow_task;
mod sandbox;
mod storage;
mod tables;
pub mod take;
mod task_lock;
pub mod verify;
