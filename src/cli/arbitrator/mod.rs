//! `galera-arbitrator`: a quorum vote without data. The [`supervisor`] polls the members and starts or stops `garbd` as
//! [`protocol::rules::arbitrator`] decides. `garbd` wraps the process and its log, and [`api`] reports its status over
//! HTTP(S).

pub mod api;
pub mod config;
mod garbd;
pub mod supervisor;
