//! Backups, and the binary logs that go on from them.
//!
//! | question | answered in |
//! |---|---|
//! | what is a backup, and which may be removed? | [`kept`] |
//! | which logs follow a backup without a gap? | [`line`] |
//! | which transactions of these does a restore apply? | [`replay`] |
//! | may the cluster go back, and what does that discard? | [`going_back`] |
//! | who takes, verifies, ships, and when? | [`duty`] |
//! | how well is the cluster protected? | [`protection`] |

pub mod binlog_chain;
pub mod manifest;
pub mod protection;
pub mod restore_rules;
pub mod status;
