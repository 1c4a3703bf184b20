#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_macros))]
pub mod backup_summary;
pub mod diagnosis;
pub mod forecast;
pub mod maintenance_exit;
pub mod status_page;
pub mod timeline;
