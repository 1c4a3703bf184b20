//! The arbitrator: a vote without data. `galera-arbitrator` looks at the members, decides by
//! [`crate::cluster::arbitration`], and runs `garbd` or ends it.

pub mod api;
pub mod config;
mod garbd;
pub mod status_message;
pub mod supervisor;
