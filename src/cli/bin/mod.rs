//! Entry points of the programs in the `mariadb-galera` executable. Module `x` holds the command line and `main` of
//! `galera-x`; [`ctl_shell_setup`] has the setup helpers. Doc comments on the clap types are the `--help` text.

pub mod agent;
pub mod arbitrator;
pub mod bootstrap;
pub mod ctl;
pub mod ctl_shell_setup;
pub mod drain;
pub mod hook;
pub mod proxy;
pub mod smoke;
pub mod start;
pub mod stream;
