//! Reads and changes the replicated [`LostDataRecord`]. Its table exists only once there is something to record.

use anyhow::{Context, Result, ensure};
use galera::timestamp::Timestamp;
use galera::uuid::Uuid;
use host::config::MemberConfig;
use host::sql::{self, quote_literal, to_readable_error};
use mysql::Conn;
use mysql::prelude::{FromRow, Queryable};
use protocol::types::lost_data::LostDataRecord;

use super::STATEMENT_TIMEOUT;

const ER_NO_SUCH_TABLE: u16 = 1146;

/// Records that the operator accepts the cluster's current data, whatever the backup storage has had until now.
pub fn accept_data(config: &MemberConfig) -> Result<()> {
    let server = &config.mariadb;
    let mut connection = sql::connect_long_lived(&server.socket, &server.admin_user, STATEMENT_TIMEOUT)
        .map_err(to_readable_error)
        .with_context(|| format!("could not connect to mariadbd on {}", config.instance))?;
    let (wsrep, _) = sql::query_wsrep_status(&mut connection).map_err(to_readable_error)?;
    let state_uuid = wsrep.and_then(|wsrep| wsrep.cluster_state_uuid).context("this member is in no cluster")?;
    let now = host::clock::now();
    let row = format!("(state_uuid, ahead, accepted_at) VALUES ('{state_uuid}', NULL, {})", now.0);
    write(&mut connection, &format!("REPLACE INTO mariadb_galera.lost_data {row}"))
}

pub(super) fn read_record(connection: &mut Conn, state_uuid: Uuid) -> Result<LostDataRecord> {
    let query = format!("SELECT ahead, accepted_at FROM mariadb_galera.lost_data WHERE state_uuid = '{state_uuid}'");
    let (ahead, accepted_at): (_, Option<u64>) = query_if_exists(connection, &query)?.unwrap_or_default();
    Ok(LostDataRecord { ahead, accepted_at: accepted_at.map(Timestamp) })
}

pub(super) fn has_had_writer(connection: &mut Conn) -> Result<bool> {
    Ok(query_if_exists::<u64>(connection, "SELECT term FROM mariadb_galera.writer")?.is_some())
}

/// Records what is `ahead` of the cluster, unless an operator has accepted the data since `read` was read.
pub(super) fn record_ahead(connection: &mut Conn, state_uuid: Uuid, ahead: &str, read: &LostDataRecord) -> Result<()> {
    let (ahead, accepted_at) = (quote_literal(ahead), read.accepted_at.map_or(0, |time| time.0));
    let statement = format!(
        "INSERT INTO mariadb_galera.lost_data (state_uuid, ahead) VALUES ('{state_uuid}', {ahead}) \
         ON DUPLICATE KEY UPDATE ahead = IF(IFNULL(accepted_at, 0) = {accepted_at}, IFNULL(ahead, {ahead}), ahead)"
    );
    write(connection, &statement)
}

fn write(connection: &mut Conn, statement: &str) -> Result<()> {
    let is_replicated = connection.query_first("SELECT @@wsrep_on").map_err(to_readable_error)? == Some(true);
    ensure!(is_replicated, "wsrep_on is OFF on this member");
    let statements = [
        "CREATE DATABASE IF NOT EXISTS mariadb_galera",
        "CREATE TABLE IF NOT EXISTS mariadb_galera.lost_data (state_uuid CHAR(36) PRIMARY KEY, ahead TEXT, \
         accepted_at BIGINT UNSIGNED) ENGINE=InnoDB",
        statement,
    ];
    statements.into_iter().try_for_each(|statement| connection.query_drop(statement)).map_err(to_readable_error)
}

fn query_if_exists<T: FromRow>(connection: &mut Conn, query: &str) -> Result<Option<T>> {
    match connection.query_first_opt(query) {
        Err(mysql::Error::MySqlError(error)) if error.code == ER_NO_SUCH_TABLE => Ok(None),
        result => Ok(result.map_err(to_readable_error)?.transpose()?),
    }
}
