//! HANDS: the only code that touches the VM. It fetches and does; what to do is decided in
//! [`crate::cluster`].

pub mod asking;
pub mod backups;
pub mod clock;
pub mod datadir;
pub mod detach;
pub mod disk_probe;
pub mod early;
pub mod files;
pub mod journal;
pub mod mariadbd;
pub mod next_state;
pub mod observe;
pub mod odd_tables;
pub mod open_files;
pub mod operator_hooks;
pub mod past_watch;
pub mod ports;
pub mod prepare;
pub mod processes;
pub mod ram;
pub mod random;
pub mod reaching;
pub mod renewal;
pub mod reserves_watch;
pub mod resolving;
pub mod resting;
pub mod schema_watch;
pub mod seed;
pub mod signals;
pub mod socket;
pub mod sql;
pub mod store;
pub mod stream;
pub mod upgrade;
pub mod write_stalls;
