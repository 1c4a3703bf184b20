//! What `galera-backup` is: backups of the cluster, the proof that they can be restored, and the way back to a moment.
//! The rules are in [`crate::cluster::backup`].
//!
//! | | |
//! |---|---|
//! | where it is all kept | `place`, [`sealing`], [`shelf`] |
//! | there | [`taking`] with `sample`; `shipping` with `own_log` and `events` |
//! | and back | [`source`], `unpacking`, `scratch`, `replaying`; for [`verifying`], [`salvaging`], [`going_back`] |
//! | who has it done | [`keeper`] under monit, [`bbr`], errands; one at a time by [`job`] |

pub mod bbr;
pub mod config;
mod events;
pub mod going_back;
pub mod job;
pub mod keeper;
pub mod listing;
mod moving;
mod own_log;
mod place;
mod replaying;
pub mod salvaging;
mod sample;
mod scratch;
pub mod sealing;
pub mod shelf;
mod shipping;
pub mod source;
pub mod taking;
mod unpacking;
pub mod verifying;
