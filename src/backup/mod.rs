//! What `galera-backup` is: full backups of the cluster, the proof that they can be restored, and the way back to one.
//!
//! A backup is a folder with the stream of `mariadb-backup`, compressed, and what is known of it. It gets its name when
//! all of it is on disk, so what has a name is whole.

pub mod config;
pub mod going_back;
pub mod kept;
pub mod moving;
pub mod proving;
pub mod taking;
pub mod unpacking;
