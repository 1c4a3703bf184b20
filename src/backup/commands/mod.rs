//! The operator's commands that list, remove, dump, unpack and restore backups.

pub mod bbr;
pub mod dump;
pub mod inventory;
pub mod restore;
pub mod transactions;
pub mod unpack;
