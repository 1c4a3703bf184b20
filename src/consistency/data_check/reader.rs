//! The agent's side of a data check: runs the requested reads on the local server.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use host::config::MariaDbConfig;
use host::sql::view_guard::lock_base_table;
use host::sql::{self, LossyUtf8Column, quote_literal, to_readable_error};
use mysql::prelude::Queryable;
use mysql::{Conn, Row};

use super::api::{Checksum, ChunkQuery, ListedTable, Read, ReadResponse, SmallTable};
use super::hash_sql::{ChunkIndex, TableColumn, TableLayout};
use super::{COMPARED_ENGINES, SYSTEM_DATABASES, TableName, keyless_scan, small_tables};
use crate::store::ConsistencyStore;

/// Timeout of the SQL connection for an ordinary read. It is longer than the `max_statement_time` of a chunk.
const READ_TIMEOUT: Duration = Duration::from_secs(8);
/// Timeout of the SQL connection for listing the tables. It is long, because the server opens each table.
const LIST_TIMEOUT: Duration = Duration::from_secs(100);
/// Time after which a request for small tables starts no further table.
const SMALL_TABLES_TIME: Duration = Duration::from_secs(1);
/// Length of the receive queue, in write sets, above which a member counts as lagging.
const MAX_RECEIVE_QUEUE: u64 = 100;
/// The `SET` statement that prepares a session for data check reads.
const SESSION_SETTINGS: &str = "SET SESSION wsrep_sync_wait = 1, max_statement_time = 6, lock_wait_timeout = 5, \
    time_zone = '+00:00', system_versioning_asof = DEFAULT";

/// Runs one read of a data check on the local server. Blocks for at most a few seconds, except when it lists the
/// tables.
pub fn run_read(server: &MariaDbConfig, store: &ConsistencyStore, read: &Read) -> Result<ReadResponse> {
    run_read_with_raw_errors(server, store, read)
        .map_err(|error| error.downcast().map_or_else(|e| e, to_readable_error))
}

fn run_read_with_raw_errors(server: &MariaDbConfig, store: &ConsistencyStore, read: &Read) -> Result<ReadResponse> {
    let timeout = match read {
        Read::ListTables => LIST_TIMEOUT,
        Read::Scan { is_first: true, .. } => keyless_scan::STALL_TIMEOUT,
        _ => READ_TIMEOUT,
    };
    let mut connection = sql::connect_with_timeout(&server.socket, &server.admin_user, timeout)?;
    let is_lagging = probe_replication(&mut connection)?;
    let response = match read {
        Read::Probe => ReadResponse::default(),
        Read::ListTables => {
            start_causal_read(&mut connection)?;
            let (tables, known_differences) = (list_tables(&mut connection)?, store.record().differences);
            ReadResponse { tables, known_differences, ..ReadResponse::default() }
        }
        Read::DescribeTable { table } => {
            start_causal_read(&mut connection)?;
            let description = query_layout(&mut connection, table)?.map(|layout| layout.describe());
            ReadResponse { description, ..ReadResponse::default() }
        }
        Read::SmallTables { tables, max_rows } => ReadResponse {
            small_tables: read_small_tables(&mut connection, tables, *max_rows)?,
            ..ReadResponse::default()
        },
        Read::Chunk { table, layout_digest, query } => {
            let layout = open_table(&mut connection, table, layout_digest)?;
            let started_at = Instant::now();
            let rows = connection.query(layout.chunk_statement(query)?)?;
            ReadResponse { query_time: started_at.elapsed(), ..parse_chunk_rows(query, rows)? }
        }
        Read::Scan { table, layout_digest, scan_id, is_first, up_to_rows } => {
            if *is_first {
                let layout = open_table(&mut connection, table, layout_digest)?;
                keyless_scan::start_scan(*scan_id, server, connection, layout.scan_statement())?;
            }
            keyless_scan::advance_scan(*scan_id, *up_to_rows)?
        }
    };
    Ok(ReadResponse { is_lagging, ..response })
}

/// Returns whether the member lags. Fails unless it replicates, because its data would be stale.
fn probe_replication(connection: &mut Conn) -> Result<bool> {
    let statement = "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_status', 'wsrep_ready', \
        'wsrep_flow_control_active', 'wsrep_local_recv_queue')";
    let status: BTreeMap<String, String> = sql::query_name_value_pairs(connection, statement)?.into_iter().collect();
    let value = |name: &str| status.get(name).map_or("", String::as_str);
    let is_primary = value("wsrep_cluster_status") == "Primary" && value("wsrep_ready") == "ON";
    ensure!(is_primary, "the member is not ready in a primary component");
    ensure!(connection.query_first("SELECT @@wsrep_on")? == Some(true), "wsrep_on is OFF");
    let queue: u64 = value("wsrep_local_recv_queue").parse().unwrap_or_default();
    Ok(value("wsrep_flow_control_active") == "true" || queue > MAX_RECEIVE_QUEUE)
}

/// Starts a transaction that sees everything that the cluster has committed so far.
fn start_causal_read(connection: &mut Conn) -> mysql::Result<()> {
    connection.query_drop(SESSION_SETTINGS)?;
    connection.query_drop("START TRANSACTION READ ONLY")
}

fn open_table(connection: &mut Conn, table: &TableName, layout_digest: &str) -> Result<TableLayout> {
    start_causal_read(connection)?;
    let layout = query_layout(connection, table)?.filter(|layout| layout.describe().layout_digest == layout_digest);
    layout.context("the table was altered or dropped during the check")
}

fn read_small_tables(connection: &mut Conn, tables: &[TableName], max_rows: u64) -> Result<Vec<Option<SmallTable>>> {
    start_causal_read(connection)?;
    connection.query_drop("SET SESSION wsrep_sync_wait = 0, max_statement_time = 1, lock_wait_timeout = 1")?;
    let (started_at, limit) = (Instant::now(), max_rows.min(small_tables::MAX_ROWS));
    let (mut results, mut total_rows) = (Vec::new(), 0);
    for table in tables {
        // This also releases the lock on the previous table.
        connection.query_drop("START TRANSACTION READ ONLY")?;
        let read = query_layout(connection, table).ok().flatten().and_then(|layout| {
            let (rows, sum) = connection.query_first(layout.limited_checksum_statement(limit + 1)).ok()??;
            Some(SmallTable { layout_digest: layout.describe().layout_digest, checksum: Checksum { rows, sum } })
        });
        total_rows += read.as_ref().map_or(0, |it| it.checksum.rows);
        results.push(read.filter(|it| it.checksum.rows <= limit));
        if total_rows >= max_rows || started_at.elapsed() > SMALL_TABLES_TIME {
            break;
        }
    }
    Ok(results)
}

fn list_tables(connection: &mut Conn) -> mysql::Result<Vec<ListedTable>> {
    // Only an estimate: partitioned tables, other engines and names with special characters are missing.
    let statement = "SELECT database_name, table_name, n_rows FROM mysql.innodb_table_stats";
    let estimates = connection.query_map(statement, |(LossyUtf8Column(database), LossyUtf8Column(table), rows)| {
        (TableName { database, table }, rows)
    });
    let estimates: BTreeMap<TableName, u64> = estimates.unwrap_or_default().into_iter().collect();
    // Selecting TABLE_ROWS would open every view. See `table_lock`.
    let statement = format!(
        "SET STATEMENT max_statement_time = 90 FOR \
         SELECT TABLE_SCHEMA, TABLE_NAME, ENGINE FROM information_schema.TABLES \
         WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND BINARY TABLE_SCHEMA NOT IN ('{}')",
        SYSTEM_DATABASES.join("', '")
    );
    type TableRow = (LossyUtf8Column, LossyUtf8Column, Option<String>);
    connection.query_map(statement, |(database, table, engine): TableRow| {
        let name = TableName { database: database.0, table: table.0 };
        let estimated_rows = estimates.get(&name).copied().unwrap_or_default();
        ListedTable { name, engine: engine.unwrap_or_default(), estimated_rows }
    })
}

/// Reads a table's columns and key from `information_schema`. Returns `None` if there is no such table. A view or a
/// sequence is not a table.
fn query_layout(connection: &mut Conn, name: &TableName) -> Result<Option<TableLayout>> {
    // The mysql database contains password hashes.
    ensure!(!SYSTEM_DATABASES.contains(&name.database.to_lowercase().as_str()), "system databases are not compared");
    let filter =
        format!("TABLE_SCHEMA = {} AND TABLE_NAME = {}", quote_literal(&name.database), quote_literal(&name.table));
    let statement = format!(
        "SELECT IFNULL(ENGINE, 'its engine is unknown') FROM information_schema.TABLES \
         WHERE {filter} AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED')"
    );
    let Some(LossyUtf8Column(engine)) = connection.query_first(statement)? else { return Ok(None) };
    ensure!(COMPARED_ENGINES.contains(&engine.as_str()), "the table cannot be read: {engine}");
    lock_base_table(connection, &name.database, &name.table)?;

    // Virtual columns are not stored. Each member sets the period of a system-versioned row from its own clock.
    let statement = format!(
        "SELECT COLUMN_NAME, DATA_TYPE, CHARACTER_SET_NAME, COLLATION_NAME, IS_NULLABLE = 'YES' \
         FROM information_schema.COLUMNS WHERE {filter} AND EXTRA NOT LIKE '%VIRTUAL%' \
         AND IFNULL(GENERATION_EXPRESSION, '') NOT IN ('ROW START', 'ROW END') ORDER BY ORDINAL_POSITION"
    );
    let columns =
        connection.query_map(statement, |(LossyUtf8Column(name), data_type, charset, collation, is_nullable)| {
            TableColumn { name, data_type, charset, collation, is_nullable }
        })?;
    ensure!(!columns.is_empty(), "the table was altered or dropped during the check");

    let statement = format!(
        "SELECT INDEX_NAME, COLUMN_NAME, \
         IFNULL(INDEX_TYPE = 'BTREE' AND SUB_PART IS NULL AND COLLATION = 'A' AND IGNORED = 'NO', 0) \
         FROM information_schema.STATISTICS WHERE {filter} AND NON_UNIQUE = 0 \
         ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX"
    );
    let parts: Vec<(LossyUtf8Column, LossyUtf8Column, bool)> = connection.query(statement)?;
    let index = parts.chunk_by(|a, b| a.0.0 == b.0.0).find_map(|parts| {
        let key_columns = parts.iter().map(|(_, name, is_ordered)| {
            let column = columns.iter().find(|column| *is_ordered && column.name == name.0)?;
            Some((column.clone(), column.key_type()?))
        });
        Some(ChunkIndex { name: parts.first()?.0.0.clone(), columns: key_columns.collect::<Option<_>>()? })
    });
    Ok(Some(TableLayout { name: name.clone(), has_table_locks: engine != "InnoDB", columns, index }))
}

fn parse_chunk_rows(query: &ChunkQuery, rows: Vec<Row>) -> Result<ReadResponse> {
    let mut response = ReadResponse::default();
    for row in rows {
        let values = (0..row.len()).map(|at| row.get_opt::<String, _>(at)?.ok());
        let mut values: Vec<String> = values.collect::<Option<_>>().context("the server returned NULL for a hash")?;
        let mut pop_number = || values.pop().unwrap_or_default().parse::<u64>();
        match query {
            ChunkQuery::Boundary { .. } => response.boundary = Some(values),
            ChunkQuery::Checksum { .. } | ChunkQuery::Buckets { .. } => {
                let (sum, rows, bucket) = (pop_number()?, pop_number()?, pop_number()?);
                response.buckets.push((bucket, Checksum { rows, sum }));
            }
            ChunkQuery::RowsInBuckets { .. } | ChunkQuery::RowsByKey { .. } => {
                let hash = pop_number()?;
                response.row_hashes.push((values, hash));
            }
        }
    }
    Ok(response)
}
