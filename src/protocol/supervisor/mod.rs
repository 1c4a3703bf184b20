//! The supervisor's logic, without I/O.
//!
//! - [`transitions`]: the disk writes and `mariadbd` actions that each event causes, and their order.
//! - [`running`]: timers and watchdogs while `mariadbd` runs.
//! - [`stopped`]: timers and backoff while `mariadbd` is down.
//! - [`activity_text`]: the status messages that the supervisor publishes.

pub mod activity_text;
pub mod running;
pub mod stopped;
pub mod transitions;
