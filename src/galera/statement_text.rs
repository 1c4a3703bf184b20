//! Finds where an SQL statement starts, after the comments and settings that a client or the server put before it.
//! Also hides a statement's values.

/// Removes leading comments, the openings of executable comments, and `SET STATEMENT ... FOR`.
pub fn strip_prefixes(text: &str) -> &str {
    let mut text = text.trim_start();
    while let Some(rest) = strip_prefix(text) {
        text = rest.trim_start();
    }
    text
}

fn strip_prefix(text: &str) -> Option<&str> {
    if let Some(executable) = text.strip_prefix("/*!").or(text.strip_prefix("/*M!")) {
        return Some(executable.trim_start_matches(|c: char| c.is_ascii_digit()));
    }
    // The end of an executable comment that was empty, or held only a prefix.
    text.strip_prefix("*/").or_else(|| strip_settings(text)).or_else(|| strip_enclosed(text, &COMMENT_DELIMITERS))
}

/// Removes `SET STATEMENT ... FOR`. Returns `None` if `text` does not start with all of that.
fn strip_settings(text: &str) -> Option<&str> {
    let mut words = text.split_whitespace();
    let has_settings = ["SET", "STATEMENT"].iter().all(|it| words.next().is_some_and(|w| w.eq_ignore_ascii_case(it)));
    if has_settings { strip_through_for(text) } else { None }
}

const COMMENT_DELIMITERS: [(&str, &str); 3] = [("/*", "*/"), ("--", "\n"), ("#", "\n")];
const QUOTE_DELIMITERS: [(&str, &str); 3] = [("'", "'"), ("\"", "\""), ("`", "`")];

/// Removes the comment or quotation with which `text` starts. Returns `None` if there is none, or it does not end.
fn strip_enclosed<'a>(text: &'a str, delimiters: &[(&str, &str)]) -> Option<&'a str> {
    delimiters.iter().find_map(|(start, end)| Some(text.strip_prefix(start)?.split_once(end)?.1))
}

/// Removes everything up to the end of the first `FOR` that is outside comments and quotations.
fn strip_through_for(mut text: &str) -> Option<&str> {
    let is_word_char = |c: char| c.is_alphanumeric() || c == '_';
    loop {
        let (word, rest) = text.split_at(text.find(|c| !is_word_char(c))?);
        if word.eq_ignore_ascii_case("FOR") {
            return Some(rest);
        }
        let enclosed = strip_enclosed(rest, &COMMENT_DELIMITERS).or_else(|| strip_enclosed(rest, &QUOTE_DELIMITERS));
        text = enclosed.or_else(|| rest.strip_prefix(|_| true))?;
    }
}

/// Returns the statement on one line, with `?` for each string and number, and without its comments.
///
/// Text in double quotes counts as a string. The result ends early at a backslash before a quote, because only the
/// session's `sql_mode` tells whether the string ends there.
pub fn mask_values(statement: &str) -> String {
    let is_word_char = |c: char| c.is_alphanumeric() || matches!(c, '_' | '$');
    let (mut masked, mut text) = (String::new(), statement.trim());
    while let Some(first) = text.chars().next() {
        let length_of = |is_part: &dyn Fn(char) -> bool| text.find(|c| !is_part(c)).unwrap_or(text.len());
        let through = |skipped: usize, end: &str| {
            text.get(skipped..).and_then(|it| it.find(end)).map_or(text.len(), |at| skipped + at + end.len())
        };
        let is_line_comment =
            first == '#' || text.strip_prefix("--").is_some_and(|rest| rest.starts_with(|c: char| c <= ' '));
        let (length, replacement) = match first {
            '\'' | '"' => {
                let length = through(1, first.encode_utf8(&mut [0; 4]));
                let content = text.get(..length - 1).unwrap_or_default();
                if (content.len() - content.trim_end_matches('\\').len()) % 2 == 1 {
                    return masked + "? ...";
                }
                // A doubled quote continues the string.
                (length, Some(if masked.ends_with('?') { "" } else { "?" }))
            }
            '`' => (through(1, "`"), None),
            '/' if text.starts_with("/*!") || text.starts_with("/*M!") => {
                (text.len() - strip_prefix(text).unwrap_or_default().len(), Some("/*!"))
            }
            '/' if text.starts_with("/*") => (through(2, "*/"), Some(" ")),
            _ if is_line_comment => (through(1, "\n"), Some(" ")),
            _ if first.is_whitespace() => (length_of(&char::is_whitespace), Some(" ")),
            _ if first.is_ascii_digit() => (length_of(&|c| is_word_char(c) || c == '.'), Some("?")),
            _ if is_word_char(first) => (length_of(&is_word_char), None),
            _ => (first.len_utf8(), None),
        };
        let (token, rest) = text.split_at_checked(length).unwrap_or((text, ""));
        if replacement != Some(" ") || !(masked.is_empty() || masked.ends_with(' ')) {
            masked.push_str(replacement.unwrap_or(token));
        }
        text = rest;
    }
    masked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_value_is_left_in_a_masked_statement() {
        for (statement, masked) in [
            (
                "UPDATE t1 SET a = 'it''s',\n  b = -1.5e3 WHERE `c 2` = \"x\"",
                "UPDATE t1 SET a = ?, b = -? WHERE `c 2` = ?",
            ),
            ("/* for dana */ SELECT x'41', 0x42 -- it's\n, 3--4 # secret", "SELECT x?, ? , ?--? "),
            ("/*!50000 SET @a = 'b' */", "/*! SET @a = ? */"),
            (r"SELECT 'a\\', 'b\', 'secret'", "SELECT ?, ? ..."),
            ("INSERT INTO größe VALUES ('cut off é", "INSERT INTO größe VALUES (?"),
            ("SELECT '", "SELECT ?"),
        ] {
            assert_eq!(mask_values(statement), masked);
        }
    }

    proptest::proptest! {
        #[test]
        fn arbitrary_text_is_masked_without_a_panic(text in "[a1é'\"`\\\\/*!#\\- \n]{0,24}") {
            mask_values(&text);
        }
    }
}
