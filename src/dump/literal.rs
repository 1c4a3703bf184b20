//! Turns the value of a column into an SQL literal from which a server stores the same bytes.

/// How the values of a column are selected and written. The session must return results without converting them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ValueFormat {
    /// A number that the server prints exactly.
    Number,
    /// `FLOAT` or `DOUBLE`. The server prints six digits of a `FLOAT`, and only `D` decimals of a `DOUBLE(M,D)`.
    FloatingPoint,
    /// `BIT`, `ENUM` or `SET`, as the stored number. Labels can be ambiguous, and the invalid `ENUM` value has none.
    Bits,
    /// `YEAR(2)`, which prints no century.
    ShortYear,
    /// UTF-8 text, or a type that is printed as ASCII, such as a date or a UUID.
    Text,
    /// A binary string, or text in a character set that agrees with UTF-8 only on ASCII.
    ExtendedAscii,
    /// A spatial or vector value, or text in another character set, whose conversion to UTF-8 can lose bytes.
    Bytes,
}

impl ValueFormat {
    /// Returns the format for the `COLUMN_TYPE` and `CHARACTER_SET_NAME` of `information_schema.COLUMNS`; `None` if the
    /// type is unknown.
    pub fn of_column(column_type: &str, character_set: Option<&str>) -> Option<ValueFormat> {
        Some(match column_type.split(['(', ' ']).next()? {
            "year" if column_type.starts_with("year(2)") => ValueFormat::ShortYear,
            "tinyint" | "smallint" | "mediumint" | "int" | "bigint" | "decimal" | "year" => ValueFormat::Number,
            "float" | "double" => ValueFormat::FloatingPoint,
            "bit" | "enum" | "set" => ValueFormat::Bits,
            "date" | "time" | "datetime" | "timestamp" | "uuid" | "inet4" | "inet6" => ValueFormat::Text,
            "char" | "varchar" | "tinytext" | "text" | "mediumtext" | "longtext" => ValueFormat::of_text(character_set),
            "binary" | "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob" => ValueFormat::ExtendedAscii,
            "vector" | "geometry" | "point" | "linestring" | "polygon" | "multipoint" | "multilinestring"
            | "multipolygon" | "geometrycollection" => ValueFormat::Bytes,
            _ => return None,
        })
    }

    pub fn of_text(character_set: Option<&str>) -> ValueFormat {
        match character_set {
            Some("utf8mb4" | "utf8mb3" | "utf8") => ValueFormat::Text,
            Some("ascii" | "latin1" | "latin2" | "cp1250" | "cp1251") => ValueFormat::ExtendedAscii,
            _ => ValueFormat::Bytes,
        }
    }

    /// Returns the expression that selects the value of `column` for [`Self::write`].
    pub fn select_expression(self, column: &str) -> String {
        match self {
            // The server prints a negative zero as 0. It stores one if a negative number is too small for a FLOAT.
            ValueFormat::FloatingPoint => {
                format!("IF({column} = 0 AND ATAN2({column}, -1) < 0, '-1e-60', CONCAT(CAST({column} AS DOUBLE)))")
            }
            ValueFormat::Bits => format!("CAST({column} AS UNSIGNED)"),
            ValueFormat::ShortYear => format!("YEAR({column})"),
            _ => column.to_owned(),
        }
    }

    /// Appends the literal for `value` to `sql`. The literal has no line break.
    pub fn write(self, value: &[u8], sql: &mut Vec<u8>) {
        match self {
            ValueFormat::Text => write_quoted(value, sql),
            ValueFormat::ExtendedAscii if value.is_ascii() => write_quoted(value, sql),
            ValueFormat::ExtendedAscii | ValueFormat::Bytes => write_hex(value, sql),
            _ => sql.extend_from_slice(value),
        }
    }
}

fn write_quoted(value: &[u8], sql: &mut Vec<u8>) {
    let escape = |byte: &u8| match byte {
        0 => Some(b'0'),
        b'\n' => Some(b'n'),
        b'\r' => Some(b'r'),
        0x1a => Some(b'Z'),
        b'\\' | b'\'' => Some(*byte),
        _ => None,
    };
    sql.push(b'\'');
    for piece in value.split_inclusive(|byte| escape(byte).is_some()) {
        sql.extend_from_slice(piece);
        if let Some(letter) = piece.last().and_then(escape) {
            sql.pop();
            sql.extend([b'\\', letter]);
        }
    }
    sql.push(b'\'');
}

fn write_hex(value: &[u8], sql: &mut Vec<u8>) {
    sql.extend_from_slice(b"X'");
    sql.extend_from_slice(base16ct::upper::encode_string(value).as_bytes());
    sql.push(b'\'');
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn literal_is_text_only_if_no_conversion_can_change_it() {
        let rows: [(_, _, &[u8], _); _] = [
            ("varchar(9)", Some("utf8mb4"), "é'\\\0\r\n\x1a".as_bytes(), Some(r"'é\'\\\0\r\n\Z'")),
            ("text /*M!100301 COMPRESSED*/", Some("latin1"), b"a", Some("'a'")),
            ("char(1)", Some("latin1"), b"\xe9", Some("X'E9'")),
            ("char(1)", Some("ucs2"), b"\0a", Some("X'0061'")),
            ("vector(1)", None, b"\0\0\x80?", Some("X'0000803F'")),
            ("blob", None, b"a\0", Some(r"'a\0'")),
            ("blob", None, b"a\xff", Some("X'61FF'")),
            ("int(5) unsigned zerofill", None, b"00007", Some("00007")),
            ("xmltype", Some("utf8mb4"), b"", None),
        ];
        check_all_rows(rows, |(column_type, character_set, value, expected)| {
            let literal = ValueFormat::of_column(column_type, character_set).map(|format| {
                let mut sql = Vec::new();
                format.write(value, &mut sql);
                String::from_utf8(sql).unwrap()
            });
            assert_eq!(literal.as_deref(), expected);
        });
    }
}
