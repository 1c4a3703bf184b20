//! Finds where an SQL statement starts, after the comments and settings that a client or the server put before it.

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
