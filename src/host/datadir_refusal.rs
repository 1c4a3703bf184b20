//! Why a member does not touch its data, and what an operator does then.

use std::fmt;

use galera::release_series::ReleaseSeries;
use protocol::shell_commands::ABANDON_DATA_COMMAND;

/// What this VM cannot do.
#[derive(Debug, Clone)]
pub enum DatadirRefusal {
    /// Keep the data beside a copy of the cluster's.
    NoSpaceToQuarantine {
        /// Of the data, in bytes.
        data_bytes: u64,
        /// On its disk, in bytes.
        free_bytes: u64,
    },
    /// Run an earlier server on the data.
    Downgrade {
        /// What wrote the data.
        data_series: ReleaseSeries,
        /// What is installed.
        server_series: ReleaseSeries,
    },
}

impl fmt::Display for DatadirRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DatadirRefusal::NoSpaceToQuarantine { data_bytes, free_bytes } => write!(
                f,
                "this member's data is kept aside before a full copy (SST) replaces it, since it is not known that the \
                 cluster has all of it; it takes {} MiB, and {} MiB are free. Make room; or give it up without keeping \
                 it: `{ABANDON_DATA_COMMAND} --delete`",
                data_bytes >> 20,
                free_bytes >> 20
            ),
            DatadirRefusal::Downgrade { data_series, server_series } => write!(
                f,
                "the data was written by MariaDB {data_series}, and this server is MariaDB {server_series}. A downgrade would damage \
                 it. The data was not touched: deploy MariaDB {data_series} again"
            ),
        }
    }
}
