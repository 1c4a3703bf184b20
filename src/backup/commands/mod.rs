//! The operator's commands that list, remove, unpack and restore backups.

pub mod bbr;
pub mod inventory;
pub mod restore;
pub mod transactions;
pub mod unpack;
