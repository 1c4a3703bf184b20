//! The handlers of the agent's routes.

pub mod cf_status;
pub mod commands;
pub mod daily_work;
pub mod dashboard;
pub mod data_check;
pub mod definition_digests;
pub mod eviction;
pub mod guide;
pub mod incident_report;
pub mod maintenance;
pub mod metrics;
pub mod observation;
pub mod relay;
pub mod sql_tunnel;
pub mod workload_page;
pub mod writer;
