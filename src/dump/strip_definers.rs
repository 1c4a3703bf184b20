//! Makes the output of `mariadb-dump` loadable by a user who owns only the target database.
//!
//! Only an administrator may name another account as the definer of a trigger, view, routine or event, and
//! `mariadb-dump` has no option to omit definers. Statements are recognized by the start of their line.

use std::io::{self, BufRead, Read, Write};

use crate::event_status::EventStatuses;

/// Maximum number of bytes inspected at the start of a dump line. It exceeds any statement header.
const MAX_HEADER_BYTES: u64 = 4096;
/// Starts of the lines that define a trigger, an event or a view.
const DEFINITION_PREFIXES: [&[u8]; 4] = [
    b"/*!50003 CREATE*/ /*!50017 DEFINER=",
    b"/*!50106 CREATE*/ /*!50117 DEFINER=",
    b"/*!50013 DEFINER=",
    // A view whose definer is a role.
    b"/*!50001 CREATE ALGORITHM=",
];
/// Start of the dump line that defines a stored routine. A routine's body can have such lines too, so it counts only
/// after [`DELIMITER_LINE`].
const ROUTINE_PREFIX: &[u8] = b"CREATE DEFINER=";
const DELIMITER_LINE: &[u8] = b"DELIMITER ;;\n";
const DEFINER_KEYWORD: &[u8] = b"DEFINER=";
const ALTER_DATABASE_PREFIX: &[u8] = b"ALTER DATABASE ";

/// Copies a dump, and makes the user who loads it the definer of all objects. Returns the number of those objects.
pub(super) fn copy_as_loadable(
    mut dump: impl BufRead,
    mut output: impl Write,
    events: &EventStatuses,
) -> io::Result<usize> {
    let mut replaced_definers = 0;
    let mut is_line_start = true;
    let mut follows_delimiter = false;
    let mut chunk = Vec::new();
    while dump.by_ref().take(MAX_HEADER_BYTES).read_until(b'\n', &mut chunk)? > 0 {
        if is_line_start && let Some(line) = replace_definer(&chunk, follows_delimiter) {
            replaced_definers += 1;
            output.write_all(&events.replace_status(&line).unwrap_or(line))?;
        } else if is_line_start && let Some(line) = remove_database_name(&chunk) {
            output.write_all(&line)?;
        } else {
            output.write_all(&chunk)?;
        }
        follows_delimiter = is_line_start && chunk == DELIMITER_LINE;
        is_line_start = chunk.ends_with(b"\n");
        chunk.clear();
    }
    output.flush()?;
    Ok(replaced_definers)
}

/// Returns `line` with `CURRENT_USER` as the definer, or `None` if the line does not name a definer.
fn replace_definer(line: &[u8], follows_delimiter: bool) -> Option<Vec<u8>> {
    let is_definition = DEFINITION_PREFIXES.iter().any(|prefix| line.starts_with(prefix))
        || (follows_delimiter && line.starts_with(ROUTINE_PREFIX));
    if !is_definition {
        return None;
    }
    let keyword_at = line.windows(DEFINER_KEYWORD.len()).position(|window| window == DEFINER_KEYWORD)?;
    let (header, account) = line.split_at_checked(keyword_at + DEFINER_KEYWORD.len())?;
    let after_user = skip_quoted_name(account)?;
    // A role has no host.
    let rest = after_user.strip_prefix(b"@").map_or(Some(after_user), skip_quoted_name)?;
    Some([header, b"CURRENT_USER", rest].concat())
}

/// Makes an `ALTER DATABASE` apply to the target database instead of the dumped one. `mariadb-dump` writes that
/// statement around an object that was created before the database's character set changed.
fn remove_database_name(line: &[u8]) -> Option<Vec<u8>> {
    let rest = skip_quoted_name(line.strip_prefix(ALTER_DATABASE_PREFIX)?)?.strip_prefix(b" ")?;
    // mariadb-dump puts a space before the delimiter, which tells its statements from those in a routine's body.
    let is_generated = rest.starts_with(b"CHARACTER SET ") && (rest.ends_with(b" ;\n") || rest.ends_with(b" ;;\n"));
    is_generated.then(|| [ALTER_DATABASE_PREFIX, rest].concat())
}

/// Returns the text after the quoted name with which `text` starts. In `ANSI_QUOTES` mode the quote is `"`.
pub(super) fn skip_quoted_name(text: &[u8]) -> Option<&[u8]> {
    let quote = *text.first().filter(|first| b"`\"".contains(first))?;
    let mut rest = text;
    // A quote within the name is doubled, which looks like a second quoted part.
    while let Some(inside) = rest.strip_prefix(&[quote]) {
        rest = inside.get(inside.iter().position(|byte| *byte == quote)? + 1..)?;
    }
    Some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(dump: &str) -> (String, usize) {
        let mut output = Vec::new();
        let replaced = copy_as_loadable(dump.as_bytes(), &mut output, &EventStatuses::default()).unwrap();
        (String::from_utf8(output).unwrap(), replaced)
    }

    /// The statements are from `mariadb-dump` 10.11.19.
    #[test]
    fn definer_of_each_kind_of_object_is_replaced() {
        let statements = [
            "/*!50003 CREATE*/ /*!50017 DEFINER=ACCOUNT*/ /*!50003 TRIGGER t BEFORE INSERT ON a FOR EACH ROW DO 1\n",
            "/*!50106 CREATE*/ /*!50117 DEFINER=ACCOUNT*/ /*!50106 EVENT `ev` ON SCHEDULE EVERY 1 DAY DO DO 1\n",
            "/*!50001 CREATE ALGORITHM=UNDEFINED */\n/*!50013 DEFINER=ACCOUNT SQL SECURITY DEFINER */\n",
            "/*!50001 CREATE ALGORITHM=UNDEFINED DEFINER=ACCOUNT SQL SECURITY INVOKER VIEW `v` AS select 1 AS `1` */;\n",
            "DELIMITER ;;\nCREATE DEFINER=ACCOUNT FUNCTION `f`() RETURNS int(11)\nRETURN 1\n;;\n",
        ];
        for statement in statements {
            for account in ["`root`@`localhost`", "`a``b c`@`%`", "\"root\"@\"localhost\"", "`role`", "``@`%`"] {
                let expected = statement.replace("ACCOUNT", "CURRENT_USER");
                assert_eq!(copy(&statement.replace("ACCOUNT", account)), (expected, 1));
            }
        }
    }

    #[test]
    fn rows_and_routine_bodies_are_unchanged() {
        let header = "/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */";
        let up_to_chunk_end = "x".repeat(usize::try_from(MAX_HEADER_BYTES).unwrap() - "(1,'".len());
        let dumps = [
            format!("INSERT INTO `t` VALUES\n(1,'{header}'),\n(2,'\\n{header}');\n"),
            format!("(1,'{up_to_chunk_end}{header}');\n"),
            "BEGIN\nCREATE DEFINER=`root`@`localhost` VIEW v AS SELECT 1;\nEND\n".to_owned(),
        ];
        for dump in dumps {
            assert_eq!(copy(&dump), (dump.clone(), 0));
        }
    }

    #[test]
    fn character_set_is_changed_in_the_target_database() {
        for delimiter in [";", ";;"] {
            let options = format!("CHARACTER SET latin1 COLLATE latin1_swedish_ci {delimiter}\n");
            assert_eq!(copy(&format!("ALTER DATABASE `shop` {options}")), (format!("ALTER DATABASE {options}"), 0));
        }
    }
}
