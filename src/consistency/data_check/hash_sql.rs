//! Builds the SQL statements that hash a table's rows.

use anyhow::{Result, ensure};
use host::sql::quote_identifier;
use sha2::{Digest, Sha256};

use super::TableName;
use super::api::{ChunkQuery, Key, KeyRange, KeyType, MAX_LISTED_ROWS, TableDescription};

/// Number of buckets into which a mismatching chunk is split.
const CHUNK_BUCKETS: u64 = 1024;

#[derive(Debug, Clone)]
pub(super) struct TableColumn {
    pub name: String,
    /// The type without its length, such as `varchar`.
    pub data_type: String,
    pub charset: Option<String>,
    pub collation: Option<String>,
    pub is_nullable: bool,
}

/// A unique index whose order can divide the table into chunks.
#[derive(Debug, Clone)]
pub(super) struct ChunkIndex {
    pub name: String,
    pub columns: Vec<(TableColumn, KeyType)>,
}

/// The compared columns of a table, and its key.
#[derive(Debug, Clone)]
pub(super) struct TableLayout {
    pub name: TableName,
    /// Whether readers take a table lock, as in MyISAM and Aria.
    pub has_table_locks: bool,
    pub columns: Vec<TableColumn>,
    pub index: Option<ChunkIndex>,
}

impl TableColumn {
    /// Returns the column's type as part of a key; `None` if it cannot bound a chunk. MariaDB cannot use an index for
    /// an inequality on `ENUM` or `SET`, and the text of a `FLOAT` is not exact.
    pub fn key_type(&self) -> Option<KeyType> {
        match self.data_type.as_str() {
            _ if self.is_nullable => None,
            "tinyint" | "smallint" | "mediumint" | "int" | "bigint" => Some(KeyType::Integer),
            "decimal" | "year" => Some(KeyType::Decimal),
            "date" | "time" | "datetime" | "timestamp" | "uuid" | "inet4" | "inet6" => Some(KeyType::Formatted),
            "char" | "varchar" | "binary" | "varbinary" => Some(KeyType::Bytes),
            _ => None,
        }
    }

    /// Builds the SQL expression for this column's part of the row hash: a number, or `N` for NULL. Hashing each value
    /// separately means that no value can contain the separator, that character sets need no conversion, and that the
    /// row stays below `max_allowed_packet`, above which `CONCAT_WS` returns NULL.
    fn hash_input(&self) -> String {
        let name = quote_identifier(&self.name);
        let number = match self.data_type.as_str() {
            _ if self.key_type() == Some(KeyType::Integer) => name,
            // The text of a FLOAT has only six digits.
            "float" | "double" => format!("CRC32(CAST({name} AS DOUBLE))"),
            _ => format!("CRC32({name})"),
        };
        if self.is_nullable { format!("IFNULL({number}, 'N')") } else { number }
    }

    /// Converts a key value from a request to a literal. Only characters that cannot end the literal are accepted.
    fn literal(&self, key_type: KeyType, value: &str) -> Result<String> {
        let (is_valid, literal) = match key_type {
            KeyType::Integer | KeyType::Decimal => {
                let digits = value.strip_prefix('-').unwrap_or(value).replacen('.', "", 1);
                (!digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit()), value.to_owned())
            }
            KeyType::Formatted => {
                (value.bytes().all(|b| b.is_ascii_hexdigit() || b"-:. ".contains(&b)), format!("'{value}'"))
            }
            // The introducer makes the comparison use the column's collation, and therefore the order of the index.
            KeyType::Bytes => (
                value.bytes().all(|b| b.is_ascii_hexdigit()),
                format!("_{} X'{value}'", self.charset.as_deref().unwrap_or("binary")),
            ),
        };
        ensure!(is_valid, "invalid value for key column {}", self.name);
        Ok(literal)
    }
}

/// Returns an expression that hashes the columns. CRC32 is linear, so values that are swapped between rows would often
/// leave the sum unchanged. The outer CRC32 hashes the decimal text of the inner one, which is not linear.
fn hash_expression<'a>(columns: impl Iterator<Item = &'a TableColumn>) -> String {
    let inputs: String = columns.map(|column| format!(", {}", column.hash_input())).collect();
    format!("CRC32(CRC32(CONCAT_WS(',', ''{inputs})))")
}

impl ChunkIndex {
    fn join_columns(&self, format: impl Fn(String, KeyType) -> String) -> String {
        let parts = self.columns.iter().map(|(column, key_type)| format(quote_identifier(&column.name), *key_type));
        parts.collect::<Vec<_>>().join(", ")
    }

    /// Returns each key column's quoted name with its literal.
    fn literals(&self, key: &Key) -> Result<Vec<(String, String)>> {
        ensure!(key.len() == self.columns.len(), "expected {} key values, found {}", self.columns.len(), key.len());
        let pairs = self.columns.iter().zip(key);
        pairs
            .map(|((column, kind), value)| Ok((quote_identifier(&column.name), column.literal(*kind, value)?)))
            .collect()
    }

    /// Builds the SQL condition that compares a row's key with `key`. It compares column by column, because MariaDB
    /// cannot use an index for `(a, b) > (1, 2)`.
    fn compare(&self, key: &Key, operator: &str, last_operator: &str) -> Result<String> {
        Ok(self.literals(key)?.iter().rev().fold(String::new(), |rest, (name, value)| match rest.as_str() {
            "" => format!("{name} {last_operator} {value}"),
            _ => format!("({name} {operator} {value} OR {name} = {value} AND {rest})"),
        }))
    }

    fn range_condition(&self, range: &KeyRange) -> Result<String> {
        let lower = range.after.as_ref().map_or(Ok("TRUE".into()), |key| self.compare(key, ">", ">"))?;
        let upper = range.up_to.as_ref().map_or(Ok("TRUE".into()), |key| self.compare(key, "<", "<="))?;
        Ok(format!("{lower} AND {upper}"))
    }

    fn keys_condition(&self, keys: &[Key]) -> Result<String> {
        let mut alternatives = vec!["FALSE".to_owned()];
        for key in keys {
            let terms: Vec<_> = self.literals(key)?.iter().map(|(name, value)| format!("{name} = {value}")).collect();
            alternatives.push(terms.join(" AND "));
        }
        Ok(alternatives.join(" OR "))
    }
}

// Every statement has an index hint. MariaDB rejects index hints on views, so a table that has just been replaced with
// a view cannot make the administrator run the view's functions.
impl TableLayout {
    pub fn describe(&self) -> TableDescription {
        let key = self.index.iter().flat_map(|index| &index.columns);
        let key_columns: Vec<_> = key.map(|(column, key_type)| (column.name.clone(), *key_type)).collect();
        let columns: Vec<_> =
            self.columns.iter().map(|c| (&c.name, &c.data_type, &c.collation, c.is_nullable)).collect();
        let digest = Sha256::digest(serde_json::json!([columns, key_columns]).to_string());
        TableDescription { layout_digest: base16ct::lower::encode_string(&digest), key_columns }
    }

    /// Returns the statement that streams the hash of every row.
    pub fn scan_statement(&self) -> String {
        // A buffered result releases the table lock before the throttled transfer starts.
        let buffering = if self.has_table_locks { "SQL_BUFFER_RESULT " } else { "" };
        format!("SELECT {buffering}{} FROM {} USE INDEX ()", hash_expression(self.columns.iter()), self.name.to_sql())
    }

    /// Returns the statement for the checksum of any `limit` rows.
    pub fn limited_checksum_statement(&self, limit: u64) -> String {
        let (hash, table) = (hash_expression(self.columns.iter()), self.name.to_sql());
        format!(
            "SELECT COUNT(*), IFNULL(SUM(hash), 0) FROM (SELECT {hash} AS hash FROM {table} USE INDEX () LIMIT {limit}) AS t"
        )
    }

    /// Builds the SQL for a query on one chunk of the table, such as its boundary or checksum. Fails if the table has
    /// no usable key, or if a key value is malformed.
    pub fn chunk_statement(&self, query: &ChunkQuery) -> Result<String> {
        let Some(index) = &self.index else { anyhow::bail!("table {} has no usable key", self.name) };
        let from = format!("FROM {} FORCE INDEX ({})", self.name.to_sql(), quote_identifier(&index.name));
        let hash = hash_expression(self.columns.iter());
        let bucket = format!("{} % {CHUNK_BUCKETS}", hash_expression(index.columns.iter().map(|(column, _)| column)));
        let key = index.join_columns(|name, key_type| match key_type {
            KeyType::Integer | KeyType::Decimal => format!("{name} + 0"),
            KeyType::Formatted => format!("CAST({name} AS CHAR)"),
            KeyType::Bytes => format!("HEX({name})"),
        });
        Ok(match query {
            ChunkQuery::Boundary { after, rows } => {
                let condition = index.range_condition(&KeyRange { after: after.clone(), up_to: None })?;
                let (order, offset) = (index.join_columns(|name, _| name), rows.saturating_sub(1));
                format!("SELECT {key} {from} WHERE {condition} ORDER BY {order} LIMIT {offset}, 1")
            }
            ChunkQuery::Checksum { range } => {
                format!("SELECT 0, COUNT(*), IFNULL(SUM({hash}), 0) {from} WHERE {}", index.range_condition(range)?)
            }
            ChunkQuery::Buckets { range } => {
                format!(
                    "SELECT {bucket}, COUNT(*), SUM({hash}) {from} WHERE {} GROUP BY 1",
                    index.range_condition(range)?
                )
            }
            ChunkQuery::RowsInBuckets { range, buckets } => {
                let list: String = buckets.iter().map(|number| format!(", {number}")).collect();
                let condition = format!("{} AND {bucket} IN (-1{list})", index.range_condition(range)?);
                format!("SELECT {key}, {hash} {from} WHERE {condition} LIMIT {MAX_LISTED_ROWS}")
            }
            ChunkQuery::RowsByKey { keys } => {
                format!("SELECT {key}, {hash} {from} WHERE {} LIMIT {MAX_LISTED_ROWS}", index.keys_condition(keys)?)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(name: &str, data_type: &str) -> TableColumn {
        let charset = (data_type == "varchar").then(|| "latin1".into());
        TableColumn { name: name.into(), data_type: data_type.into(), charset, collation: None, is_nullable: false }
    }

    #[test]
    fn composite_range_is_compared_column_by_column() {
        let columns = vec![(column("a", "int"), KeyType::Integer), (column("b", "varchar"), KeyType::Bytes)];
        let key = |a: &str, b: &str| Some(vec![a.to_owned(), b.to_owned()]);
        let range = KeyRange { after: key("-1", "41"), up_to: key("7", "") };
        assert_eq!(
            ChunkIndex { name: "PRIMARY".into(), columns }.range_condition(&range).unwrap(),
            "(`a` > -1 OR `a` = -1 AND `b` > _latin1 X'41') AND (`a` < 7 OR `a` = 7 AND `b` <= _latin1 X'')"
        );
    }

    #[test]
    fn key_values_cannot_inject_sql() {
        for data_type in ["int", "decimal", "datetime", "varchar"] {
            let column = column("a", data_type);
            for value in ["1 OR f()", "1' OR '1", "1\\", "1/*"] {
                assert!(column.literal(column.key_type().unwrap(), value).is_err(), "{data_type} {value}");
            }
        }
        assert!(column("a", "int").literal(KeyType::Integer, "--1").is_err());
    }
}
