//! Overrides of dynamic server variables, which apply to all members without a restart.
//!
//! An override is a row of the replicated table `mariadb_galera.settings`. One commit therefore changes it everywhere, and a
//! member that was down gets it with its state transfer. Each member sets its own variables from that table: the
//! supervisor when the server has started, and the agent when a row changes.
//!
//! The row has the value that the manifest had for the option. A member whose manifest has another value ignores the row,
//! and deletes it when it starts.

pub mod apply;
pub mod change;
mod manifest;
pub mod names;
pub mod store;
