//! Entry points of the programs in the `mariadb-galera` executable. Module `x` holds the command line and `main` of
//! `galera-x`; [`install`] has the setup helpers. Doc comments on the clap types are the `--help` text.

pub mod agent;
pub mod arbitrator;
pub mod bootstrap;
pub mod ctl;
pub mod drain;
pub mod hook;
pub mod install;
pub mod proxy;
pub mod smoke;
pub mod start;
pub mod stream;
