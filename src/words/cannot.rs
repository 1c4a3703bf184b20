//! Why a member does not touch its data, and what an operator does then.

use std::fmt;

use super::commands::GIVE_UP;
use crate::galera::series::Series;

/// What this VM cannot do.
#[derive(Debug, Clone)]
pub enum Cannot {
    /// Keep the data beside a copy of the cluster's.
    KeepAside {
        /// Of the data, in bytes.
        size: u64,
        /// On its disk, in bytes.
        free: u64,
    },
    /// Run an earlier server on the data.
    Downgrade {
        /// What wrote the data.
        data: Series,
        /// What is installed.
        server: Series,
    },
}

impl fmt::Display for Cannot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cannot::KeepAside { size, free } => write!(
                f,
                "this member's data is kept aside before a full copy (SST) replaces it, since it is not known that the \
                 cluster has all of it; it takes {} MiB, and {} MiB are free. Make room; or give it up without keeping \
                 it: `{GIVE_UP} --delete`",
                size >> 20,
                free >> 20
            ),
            Cannot::Downgrade { data, server } => write!(
                f,
                "the data was written by MariaDB {data}, and this server is MariaDB {server}. A downgrade would damage \
                 it. The data was not touched: deploy MariaDB {data} again"
            ),
        }
    }
}
