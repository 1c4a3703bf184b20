//! What every program needs around its work: arguments, privileges, signals, output, and running under monit.

pub mod command_line;
pub mod daemon;
pub mod member_argument;
pub mod open_file_limit;
pub mod operator;
pub mod operator_output;
pub mod progress_meter;
pub mod refusal;
pub mod signals;
pub mod startup_failure_log;
pub mod startup_setup;
pub mod unconfigured_job;
pub mod watchdog;
