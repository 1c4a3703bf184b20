//! Checks that the members hold the same data. This crate never touches a data
//! directory, and the rules see only its result, a [`protocol::types::consistency::ConsistencyStatus`].
//!
//! - [`definitions`]: continuously compares tables, views, triggers, routines, events, accounts and grants.
//! - [`data_check`]: compares rows, on request and on a schedule.
//! - [`schedule`], [`errand_election`]: decide when and on which member a data check runs.
//! - [`store`]: persists the differences.

mod altered_tables;
pub mod data_check;
pub mod definitions;
pub mod errand_election;
pub mod schedule;
pub mod store;
