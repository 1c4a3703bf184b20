//! The files outside the data directory in which a member's programs keep state and pass it to each other.

pub mod backup_status_file;
pub mod bosh_delete_intent;
pub mod consistency_file;
pub mod journal;
pub mod migrations;
pub mod out_of_rotation;
pub mod server_marker;
pub mod state_file;
pub mod state_store;
pub mod unarchived_purge;
