//! I/O that `app`, `report` and `backup` share, and that the `node` crate does not need.
//!
//! See [`observer`] and [`backup_args`].

pub mod backup_args;
pub mod observer;
