//! The checks that stop a deploy before it does harm, or hold it until a member is ready.
//!
//! - Before a start: [`cluster_name_check`], [`release_check`], [`existing_data_check`], and [`option_check`] with
//!   [`rejected_options`].
//! - Before a MariaDB upgrade: [`upgrade_check`], [`removed_options`], [`versioned_tables_check`].
//! - After a start: [`readiness`], [`option_values`].

pub mod cluster_name_check;
pub mod existing_data_check;
pub mod group_name_check;
pub mod option_check;
pub mod option_values;
pub mod readiness;
pub mod rejected_options;
pub mod release_check;
pub mod removed_options;
pub mod upgrade_check;
pub mod versioned_tables_check;
