//! Identifiers of the transactions in a binlog, as backup manifests and the backup status record them.

use std::fmt::{self, Display};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::timestamp::Timestamp;

/// A MariaDB global transaction ID, written as `domain-server-sequence`, for example `0-1-42`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, displaydoc::Display)]
#[displaydoc("{domain_id}-{server_id}-{sequence}")]
pub struct Gtid {
    pub domain_id: u32,
    pub server_id: u32,
    /// Sequence number within the GTID domain. This is not the Galera seqno.
    pub sequence: u64,
}

impl FromStr for Gtid {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Gtid, Self::Err> {
        let parse = || {
            let (domain, rest) = text.split_once('-')?;
            let (server, sequence) = rest.split_once('-')?;
            Some(Gtid {
                domain_id: domain.parse().ok()?,
                server_id: server.parse().ok()?,
                sequence: sequence.parse().ok()?,
            })
        };
        parse().ok_or("expected a GTID such as 0-1-42")
    }
}

/// Identifies a transaction within one binlog chain. IDs are ordered as the transactions are.
///
/// `1234` is the commit with that Galera seqno. The binlog records no seqno for DDL, so `1234.2` is the second
/// transaction without a seqno after that commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TransactionId {
    pub seqno: u64,
    /// The transaction's place among those without a seqno (DDL) after commit `seqno`; 0 for the commit itself.
    pub index: u32,
}

impl From<BinlogCommitId> for TransactionId {
    fn from(commit: BinlogCommitId) -> TransactionId {
        TransactionId { seqno: commit.seqno, index: 0 }
    }
}

impl Display for TransactionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.index {
            0 => f.pad(&self.seqno.to_string()),
            index => f.pad(&format!("{}.{index}", self.seqno)),
        }
    }
}

impl FromStr for TransactionId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<TransactionId, Self::Err> {
        let text = text.trim();
        let (seqno, index) = text.split_once('.').unwrap_or((text, "0"));
        match (seqno.parse(), index.parse()) {
            (Ok(seqno), Ok(index)) => Ok(TransactionId { seqno, index }),
            _ => {
                Err("expected an ID such as 1234 or 1234.2, from the first column of `galera-ctl backup transactions`")
            }
        }
    }
}

/// Identifies a commit in the binlog of any member. A forced bootstrap reuses seqnos and GTIDs, so the ID includes the
/// time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BinlogCommitId {
    pub seqno: u64,
    /// Start time of the transaction's last statement, with one-second resolution.
    pub time: Timestamp,
}
