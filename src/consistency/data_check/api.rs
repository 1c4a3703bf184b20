//! The messages between the coordinator of a data check and the agents. Requests name tables and key values. They never
//! contain SQL.

use std::time::Duration;

use galera::uuid::Uuid;
pub use host::agent_api::routes::DATA_CHECK_READ as READ_ROUTE;
use protocol::types::consistency::{DataCheckSummary, Difference};
use serde::{Deserialize, Serialize};

use super::TableName;

/// Agent route that stores the results of a data check on the member.
pub const RESULT_ROUTE: &str = "/v1/data-check/result";

/// Maximum number of rows in the response to [`ChunkQuery::RowsInBuckets`].
pub(super) const MAX_LISTED_ROWS: usize = 2000;

/// The values of a row's key columns. Strings are in hexadecimal, so that they need no character set conversion.
pub type Key = Vec<String>;

/// A range of keys. `None` leaves that end open.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRange {
    pub after: Option<Key>,
    pub up_to: Option<Key>,
}

/// The body of a request to [`READ_ROUTE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReadBody {
    /// The BOSH instance ID of the addressed member. BOSH can give a deleted instance's address to another one.
    pub instance_id: String,
    /// The caller's release. Another release may compute other checksums for the same rows, so its agent refuses.
    pub release: String,
    pub read: Read,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Read {
    /// Only checks that the member is in a primary component, and whether it lags.
    Probe,
    ListTables,
    DescribeTable {
        table: TableName,
    },
    /// Reads whole tables, in order. Stops after the table with which it has read `max_rows` rows, or after a second.
    SmallTables {
        tables: Vec<TableName>,
        max_rows: u64,
    },
    /// Runs a query on one chunk of a table. Fails if the table no longer has the layout with this digest.
    Chunk {
        table: TableName,
        layout_digest: String,
        query: ChunkQuery,
    },
    /// Reads a table without a usable key until `up_to_rows` rows have been read in total. The first request with a
    /// `scan_id` sets `is_first`, and opens the snapshot.
    Scan {
        table: TableName,
        layout_digest: String,
        scan_id: Uuid,
        is_first: bool,
        up_to_rows: u64,
    },
}

/// A query on a table that has a usable key.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChunkQuery {
    /// Finds the `rows`-th key after `after`.
    Boundary {
        after: Option<Key>,
        rows: u64,
    },
    /// Computes one checksum for all rows in the range, and returns it as a single bucket.
    Checksum {
        range: KeyRange,
    },
    /// Computes a checksum for each bucket of the range. Rows are assigned to buckets by the hash of their key.
    Buckets {
        range: KeyRange,
    },
    RowsInBuckets {
        range: KeyRange,
        buckets: Vec<u64>,
    },
    RowsByKey {
        keys: Vec<Key>,
    },
}

/// The response from [`READ_ROUTE`]. Each read fills only the fields that it concerns.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ReadResponse {
    /// Whether the member is under flow control or has a long receive queue.
    pub is_lagging: bool,
    pub tables: Vec<ListedTable>,
    pub known_differences: Vec<Difference>,
    /// The table's layout digest and key columns; `None` if the table does not exist.
    pub description: Option<TableDescription>,
    /// `None` for a table that is too large, or that cannot be read.
    pub small_tables: Vec<Option<SmallTable>>,
    /// The key at which the requested chunk ends; `None` if the table ends before the boundary.
    pub boundary: Option<Key>,
    pub buckets: Vec<(u64, Checksum)>,
    pub row_hashes: Vec<(Key, u64)>,
    /// The time of a chunk's query alone, without connecting and waiting for the appliers.
    pub query_time: Duration,
    pub scanned_rows: u64,
    pub is_scan_finished: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ListedTable {
    pub name: TableName,
    pub engine: String,
    pub estimated_rows: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableDescription {
    /// A hash of the columns and the key.
    pub layout_digest: String,
    /// The name and type of each key column. Empty if the table has no usable key.
    pub key_columns: Vec<(String, KeyType)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmallTable {
    pub layout_digest: String,
    pub checksum: Checksum,
}

/// How the value of a key column is written in a [`Key`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyType {
    Integer,
    Decimal,
    /// A date, time, UUID or IP address, as text.
    Formatted,
    /// A character or binary string, in hexadecimal.
    Bytes,
}

/// The number of rows and the sum of their hashes. With XOR instead of a sum, duplicate rows would cancel out.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checksum {
    pub rows: u64,
    pub sum: u64,
}

/// The body of a request to [`RESULT_ROUTE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ResultBody {
    pub instance_id: String,
    pub comparison: Option<TableComparison>,
    pub summary: Option<DataCheckSummary>,
}

/// A finished comparison of one table's rows.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TableComparison {
    pub table: TableName,
    /// The compared members, grouped by identical rows. A single group means that no row differs.
    pub groups: Vec<Vec<String>>,
    pub detail: String,
}
