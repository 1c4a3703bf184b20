//! Computes a digest of each definition on the local member. Definitions that have a file are cached by its metadata.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{BufRead, BufReader, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result};
use host::config::MariaDbConfig;
use host::sql::view_guard::lock_base_table;
use host::sql::{LossyUtf8Column, quote_identifier, quote_literal};
use mysql::prelude::Queryable;
use mysql::{Conn, Row};
use sha2::{Digest, Sha256};

use super::rules::{ObjectVersion, Objects};
use crate::data_check::TableName;

const SYSTEM_DATABASES: [&str; 3] = ["mysql", "sys", "performance_schema"];
/// Number of files that a scan reads at full speed. After that it pauses as long as each read took.
const UNTHROTTLED_READS: usize = 200;
const ER_NO_SUCH_TABLE: u16 = 1146;
const ER_NO_SUCH_TABLE_IN_ENGINE: u16 = 1932;
/// MariaDB error codes that are temporary and say nothing about the table: no quorum, lock wait timeout, deadlock,
/// interrupted query and statement timeout.
const TRANSIENT_ERRORS: [u16; 5] = [1047, 1205, 1213, 1317, 1969];
/// Lines of view and trigger files that differ after normal replication, or depend on the member's upgrade history.
const IGNORED_KEYS: [&str; 6] = ["timestamp=", "created=", "mariadb-version=", "create-version=", "source=", "md5="];

/// Queries whose first column is the object, and whose other columns are part of its definition. The server
/// digests the columns whose size a client controls.
///
/// Grantors and timestamps are left out, because appliers record their own. So are events that drop themselves on the
/// member that runs them, and the harmless differences that data from 0.9.0 can have: the grants of the creator of a
/// routine or role, and a routine's comment and data access clause.
const ROW_QUERIES: [&str; 8] = [
    "SELECT CONCAT(LOWER(type), ' ', db, '.', name), is_deterministic, security_type, \
     SHA2(param_list, 256), SHA2(returns, 256), SHA2(body, 256), definer, sql_mode, aggregate \
     FROM mysql.proc WHERE db NOT IN ('mysql', 'sys')",
    "SELECT CONCAT('event ', db, '.', name), SHA2(body, 256), definer, interval_value, interval_field, on_completion, \
     comment FROM mysql.event WHERE on_completion = 'PRESERVE' OR (execute_at IS NULL AND ends IS NULL)",
    "SELECT {grantee}, d.* FROM mysql.db d",
    "SELECT {grantee}, Db, Table_name, Table_priv FROM mysql.tables_priv WHERE Table_priv <> ''",
    "SELECT {grantee}, Db, Table_name, Column_name, Column_priv FROM mysql.columns_priv",
    "SELECT {grantee}, Db, Routine_name, Routine_type, Proc_priv FROM mysql.procs_priv g \
     WHERE Proc_priv <> 'Execute,Alter Routine' AND NOT EXISTS (SELECT 1 FROM mysql.proc p WHERE p.db = g.Db \
     AND p.name = g.Routine_name AND BINARY p.definer = BINARY CONCAT(g.User, '@', g.Host))",
    "SELECT {grantee}, Proxied_host, Proxied_user, With_grant FROM mysql.proxies_priv WHERE Proxied_user <> ''",
    "SELECT {grantee}, Role FROM mysql.roles_mapping WHERE Admin_option = 'N'",
];
const GRANTEE: &str = "CONCAT('grants of ', QUOTE(User), IF(Host = '', '', CONCAT('@', QUOTE(Host))))";
/// Counts the statements that change accounts, routines and events. Those have no file to take a stamp from.
const DDL_COUNT_QUERY: &str = "SELECT CAST(SUM(VARIABLE_VALUE) AS UNSIGNED) FROM information_schema.GLOBAL_STATUS \
    WHERE VARIABLE_NAME RLIKE '^COM_(GRANT|REVOKE|DROP_DB|(CREATE|ALTER|DROP|RENAME)_(USER|ROLE|PROC|FUNC|EVENT|PACK))'";
const ANY_DDL_COUNT_QUERY: &str = "SELECT CAST(SUM(VARIABLE_VALUE) AS UNSIGNED) FROM information_schema.GLOBAL_STATUS \
    WHERE VARIABLE_NAME RLIKE '^COM_(ALTER|CREATE|DROP|RENAME|TRUNCATE|GRANT|REVOKE|OPTIMIZE)(?!_TEMPORARY)'";
/// Scans without DDL thus take half a percent of the time. They find what was changed in other ways.
const QUIET_TIME_PER_SCAN_TIME: u32 = 200;

/// Reads the local member's definitions, and caches the object that each definition file held when it was last read.
#[derive(Debug, Default)]
pub(super) struct Scanner {
    files: HashMap<PathBuf, (String, ObjectVersion)>,
    /// The last scan, if it found no changed file.
    quiet: Option<QuietScan>,
}

#[derive(Debug)]
struct QuietScan {
    /// The caller's context, and the number of DDL statements so far.
    key: (String, Option<u64>),
    valid_until: Instant,
    result: Scan,
}

#[derive(Debug, Clone)]
pub(super) struct Scan {
    pub objects: Arc<Objects>,
    /// The digest of all objects.
    pub total: String,
}

impl Scanner {
    /// Like [`Self::scan`], but repeats the last result while no DDL has started and `context` is the same. It does that
    /// for a multiple of the scan's duration, so that more tables cost an idle member no more.
    pub(super) fn scan_unless_quiet(
        &mut self,
        sql: &mut Conn,
        server: &MariaDbConfig,
        context: String,
    ) -> Result<Scan> {
        let key = (context, sql.query_first(ANY_DDL_COUNT_QUERY)?.flatten());
        if let Some(quiet) = self.quiet.as_ref().filter(|it| it.key == key && Instant::now() < it.valid_until) {
            return Ok(quiet.result.clone());
        }
        let started_at = Instant::now();
        let (result, changed_files) = self.scan(sql, server, &BTreeSet::new())?;
        let valid_until = Instant::now() + started_at.elapsed() * QUIET_TIME_PER_SCAN_TIME;
        self.quiet = (changed_files == 0).then(|| QuietScan { key, valid_until, result: result.clone() });
        Ok(result)
    }

    /// Returns all objects of the local member, and the number of files that were read. The objects in `uncached` are read
    /// even if their files are unchanged.
    pub(super) fn scan(
        &mut self,
        sql: &mut Conn,
        server: &MariaDbConfig,
        uncached: &BTreeSet<&str>,
    ) -> Result<(Scan, usize)> {
        self.quiet = None;
        sql.query_drop("SET time_zone = '+00:00', lock_wait_timeout = 0, wsrep_sync_wait = 0")?;
        let files = list_definition_files(&server.data_dir)?;
        self.files.retain(|path, (object, version)| {
            files.get(path) == Some(&version.stamp) && version.digest.is_some() && !uncached.contains(object.as_str())
        });
        let changed: Vec<_> = files.into_iter().filter(|(path, _)| !self.files.contains_key(path)).collect();
        let changed_files = changed.len();
        for (count, (path, stamp)) in changed.into_iter().enumerate() {
            let started_at = Instant::now();
            if let Some((object, version)) = read_definition(sql, &path, stamp)? {
                self.files.insert(path, (object, version));
            }
            if count >= UNTHROTTLED_READS {
                std::thread::sleep(started_at.elapsed());
            }
        }
        let mut objects = read_system_tables(sql, &server.admin_user)?;
        objects.extend(self.files.values().cloned());
        let digests: Vec<_> = objects.iter().map(|(name, version)| (name, &version.digest)).collect();
        let total = digest(&serde_json::to_vec(&digests)?);
        Ok((Scan { objects: Arc::new(objects), total }, changed_files))
    }
}

/// Returns whether the grant tables lack the account with which the release logs in over the socket.
pub(super) fn is_admin_account_missing(sql: &mut Conn, admin_user: &str) -> Result<bool> {
    let user = quote_literal(admin_user);
    let query = format!("SELECT 1 FROM mysql.global_priv WHERE User = {user} AND Host <> '127.0.0.1'");
    // Every start recreates the administrator, so after a restart only the built-in accounts show the loss.
    let built_in = "SELECT 1 FROM mysql.global_priv WHERE User IN ('root', 'mariadb.sys')";
    Ok(query_system_table(sql, &query)?.is_empty() || query_system_table(sql, built_in)?.is_empty())
}

fn digest(content: &[u8]) -> String {
    base16ct::lower::encode_string(Sha256::digest(content).split_at(8).0)
}

/// Maps a file that concurrent DDL has removed to `None`.
fn if_exists<T>(result: std::io::Result<T>) -> std::io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Returns the path and stamp of each `.frm`, `.TRG` and `db.opt` file in the user databases. A missing `db.opt` is
/// listed too, because the directory alone defines a database.
fn list_definition_files(data_dir: &Path) -> std::io::Result<HashMap<PathBuf, u64>> {
    let mut files = HashMap::new();
    for database in fs::read_dir(data_dir)? {
        let (name, path) = database.map(|it| (it.file_name().to_string_lossy().into_owned(), it.path()))?;
        if SYSTEM_DATABASES.contains(&name.as_str()) || name.contains(['.', '#', '+']) || !path.is_dir() {
            continue;
        }
        files.insert(path.join("db.opt"), 0);
        for entry in if_exists(fs::read_dir(path))?.into_iter().flatten() {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_definition = name.ends_with(".frm") || name.ends_with(".TRG") || name == "db.opt";
            if is_definition
                && !name.starts_with('#')
                && let Some(stat) = if_exists(entry.metadata())?
            {
                let mut hasher = DefaultHasher::new();
                (stat.ino(), stat.len(), stat.ctime(), stat.ctime_nsec()).hash(&mut hasher);
                files.insert(entry.path(), hasher.finish());
            }
        }
    }
    Ok(files)
}

fn decode_file_name(sql: &mut Conn, name: Option<&std::ffi::OsStr>) -> Result<String> {
    let name = name.context("a definition file has no name")?.to_string_lossy();
    Ok(host::sql::unsupported_tables::decode_file_name(sql, &name)?)
}

/// Returns the object that a file defines and its version, or `None` if the file is gone.
///
/// Views are read from their files, because the server runs client-defined functions when it prepares a view.
fn read_definition(sql: &mut Conn, path: &Path, stamp: u64) -> Result<Option<(String, ObjectVersion)>> {
    let version = |digest| ObjectVersion { digest, columns: None, stamp };
    let database = decode_file_name(sql, path.parent().and_then(Path::file_name))?;
    if path.ends_with("db.opt") {
        return Ok(Some((format!("database {database}"), version(read_database_digest(sql, &database)?))));
    }
    let name = decode_file_name(sql, path.file_stem())?;
    let Some(mut file) = if_exists(fs::File::open(path))?.map(BufReader::new) else { return Ok(None) };
    let is_view = file.fill_buf()?.starts_with(b"TYPE=VIEW");
    let name = TableName { database, table: name };
    Ok(Some(match path.extension().and_then(|extension| extension.to_str()) {
        Some("TRG") => (format!("triggers on {name}"), version(Some(digest_text_file(file)?))),
        _ if is_view => (format!("view {name}"), version(Some(digest_text_file(file)?))),
        _ => {
            let statement = read_create_table(sql, &name.database, &name.table)?;
            let columns = statement.as_ref().map(|statement| digest(list_columns(statement).join("\n").as_bytes()));
            let digest = statement.map(|statement| digest(remove_harmless_parts(&statement).as_bytes()));
            (name.to_object(), ObjectVersion { digest, columns, stamp })
        }
    }))
}

/// Digests a view or trigger file in pieces, because a client controls the length of its lines.
fn digest_text_file(mut file: impl BufRead) -> std::io::Result<String> {
    const PIECE_BYTES: u64 = 64 << 10;
    let (mut hasher, mut piece, mut starts_line, mut is_ignored) = (Sha256::new(), Vec::new(), true, false);
    while file.by_ref().take(PIECE_BYTES).read_until(b'\n', &mut piece)? > 0 {
        if starts_line {
            is_ignored = IGNORED_KEYS.iter().any(|key| piece.starts_with(key.as_bytes()));
        }
        if !is_ignored {
            // The servers of 0.9.0 replicated the default SQL SECURITY (2) as an explicit DEFINER (1).
            hasher.update(if piece == b"suid=2\n" { b"suid=1\n" } else { piece.as_slice() });
        }
        starts_line = piece.ends_with(b"\n");
        piece.clear();
    }
    Ok(digest(&hasher.finalize()))
}

/// Digests the options that are in effect for a database. Returns `None` if the database is gone.
///
/// MariaDB does not fsync `db.opt`, so a power loss can leave it empty or missing. The server then uses its default
/// collation, which is a difference only if the database had other options.
fn read_database_digest(sql: &mut Conn, database: &str) -> Result<Option<String>> {
    let query = format!(
        "SELECT DEFAULT_COLLATION_NAME, SCHEMA_COMMENT FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = {}",
        quote_literal(database)
    );
    Ok(query_system_table(sql, &query)?.first().map(|options| digest(&options.join(&0))))
}

/// Returns `None` if the table cannot be read, and a placeholder if it has no data file.
fn read_create_table(sql: &mut Conn, database: &str, table: &str) -> Result<Option<String>> {
    let query = format!("SHOW CREATE TABLE {}.{}", quote_identifier(database), quote_identifier(table));
    sql.query_drop("START TRANSACTION READ ONLY")?;
    let result = lock_base_table(sql, database, table).and_then(|()| sql.query_first::<Row, _>(query));
    sql.query_drop("ROLLBACK")?;
    match result {
        Ok(row) => Ok(row.and_then(|row| row.get_opt::<LossyUtf8Column, _>(1)?.ok()).map(|statement| statement.0)),
        Err(mysql::Error::MySqlError(e)) if !TRANSIENT_ERRORS.contains(&e.code) => {
            Ok((e.code == ER_NO_SUCH_TABLE_IN_ENGINE).then(|| "no data".to_owned()))
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the name and type of each column in the output of `SHOW CREATE TABLE`.
fn list_columns(statement: &str) -> Vec<&str> {
    const ATTRIBUTES: [&str; 7] =
        [" NOT NULL", " NULL", " DEFAULT ", " GENERATED ", " INVISIBLE", " COMMENT ", " CHECK "];
    let columns = statement.lines().filter(|line| line.starts_with("  `")).map(|line| line.trim_end_matches(','));
    let without_attributes = columns.map(|line| {
        let end = ATTRIBUTES.iter().filter_map(|attribute| line.find(attribute)).min();
        end.and_then(|end| line.get(..end)).unwrap_or(line)
    });
    without_attributes.collect()
}

/// Removes from a `CREATE TABLE` statement what can differ between members without affecting rows.
///
/// In a table that 0.9.0 created, a nullable column can have `DEFAULT NULL` on the appliers only, and the writer alone can
/// have the session's `innodb_compression_default`.
fn remove_harmless_parts(statement: &str) -> String {
    remove_auto_increment(statement).replace(" DEFAULT NULL", "").replace(" `PAGE_COMPRESSED`='ON'", "")
}

/// Removes the `AUTO_INCREMENT` counter from the table options, which follow the line with the closing parenthesis.
fn remove_auto_increment(statement: &str) -> String {
    let Some((columns, options)) = statement.split_once("\n) ") else { return statement.to_owned() };
    let Some((before, after)) = options.split_once(" AUTO_INCREMENT=") else { return statement.to_owned() };
    format!("{columns}\n) {before}{}", after.trim_start_matches(|c: char| c.is_ascii_digit()))
}

/// Runs a query on a system table, and returns the rows as bytes. A missing table has no rows: an interrupted load of a
/// dump can leave it dropped.
fn query_system_table(sql: &mut Conn, query: &str) -> Result<Vec<Vec<Vec<u8>>>> {
    let to_bytes = |row: Row| (0..row.len()).map(|n| row.get_opt(n).and_then(Result::ok).unwrap_or_default()).collect();
    match sql.query_map(query, to_bytes) {
        Err(mysql::Error::MySqlError(e)) if e.code == ER_NO_SUCH_TABLE => Ok(Vec::new()),
        rows => Ok(rows?),
    }
}

/// Reads routines, events, accounts, roles and grants.
fn read_system_tables(sql: &mut Conn, admin_user: &str) -> Result<Objects> {
    let stamp = sql.query_first::<Option<u64>, _>(DDL_COUNT_QUERY)?.flatten().unwrap_or_default();
    let mut parts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut add = |object: &[u8], part| parts.entry(String::from_utf8_lossy(object).into()).or_default().insert(part);
    for query in ROW_QUERIES {
        for row in query_system_table(sql, &query.replace("{grantee}", GRANTEE))? {
            if let Some((object, columns)) = row.split_first() {
                add(object, digest(&columns.join(&0)));
            }
        }
    }
    // Each member has its own password for the administrative port.
    let accounts = format!(
        "SELECT IF(Host = '', CONCAT('role ', QUOTE(User)), CONCAT('account ', QUOTE(User), '@', QUOTE(Host))), Priv \
         FROM mysql.global_priv WHERE NOT (User = {} AND Host = '127.0.0.1')",
        quote_literal(admin_user)
    );
    for row in query_system_table(sql, &accounts)? {
        if let [object, attributes] = row.as_slice() {
            add(object, digest_account(attributes));
        }
    }
    let version = |parts: BTreeSet<String>| ObjectVersion {
        digest: Some(digest(parts.into_iter().collect::<String>().as_bytes())),
        columns: None,
        stamp,
    };
    Ok(parts.into_iter().map(|(object, parts)| (object, version(parts))).collect())
}

/// Digests `global_priv.Priv`. The credentials contribute only 16 bits, so a digest cannot confirm a guessed password.
fn digest_account(json: &[u8]) -> String {
    let mut attributes: BTreeMap<String, serde_json::Value> = serde_json::from_slice(json).unwrap_or_default();
    attributes.retain(|key, _| key != "password_last_changed" && key != "version_id");
    let credentials = ["authentication_string", "auth_or"].map(|key| attributes.remove(key));
    let credentials: String = digest(format!("{credentials:?}").as_bytes()).chars().take(4).collect();
    digest(format!("{attributes:?}{credentials}").as_bytes())
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn columns_are_listed_without_attributes_and_keys() {
        let statement = "CREATE TABLE `t` (\n  `id` int(10) unsigned NOT NULL AUTO_INCREMENT,\n  `at` timestamp NULL DEFAULT \
                         NULL,\n  `note` text CHARACTER SET latin1 COMMENT 'NOT NULL',\n  `n` int(11),\n  PRIMARY KEY (`id`)\n)";
        let expected =
            ["  `id` int(10) unsigned", "  `at` timestamp", "  `note` text CHARACTER SET latin1", "  `n` int(11)"];
        assert_eq!(list_columns(statement), expected);
    }

    #[test]
    fn tables_are_equal_unless_their_rows_can_differ() {
        let table = |column: &str, options: &str| {
            remove_harmless_parts(&format!("CREATE TABLE `t` (\n  `n` int(11){column}\n) ENGINE=InnoDB{options}"))
        };
        let rows = [
            (" DEFAULT NULL", "", true),
            ("", " AUTO_INCREMENT=7", true),
            ("", " `PAGE_COMPRESSED`='ON'", true),
            (" NOT NULL", "", false),
            (" DEFAULT 0", "", false),
            ("", " DEFAULT CHARSET=latin1", false),
        ];
        check_all_rows(rows, |(column, options, is_equal)| {
            assert_eq!(table(column, options) == table("", ""), is_equal, "{column}{options}");
        });
    }
}
