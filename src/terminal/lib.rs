//! Wraps, aligns and sanitizes text for an 80-column terminal.

use std::io::Write;

use tabwriter::TabWriter;
use textwrap::{Options, WordSplitter};

pub const TERMINAL_WIDTH: usize = 80;
const NO_BREAK_SPACE: &str = "\u{a0}";

/// Replaces control characters with spaces, except newlines and the color codes used in status output. This prevents
/// terminal escape injection through client-chosen database and table names, which also appear in logs.
pub fn sanitize_for_terminal(text: &str) -> String {
    const COLOR_CODES: [&str; 5] = ["\x1b[0m", "\x1b[1m", "\x1b[1;31m", "\x1b[1;32m", "\x1b[1;33m"];
    let is_color_code =
        |at: usize| text.get(at..).is_some_and(|rest| COLOR_CODES.iter().any(|code| rest.starts_with(code)));
    text.char_indices().map(|(at, c)| if c.is_control() && c != '\n' && !is_color_code(at) { ' ' } else { c }).collect()
}

/// Writes each control character as an escape such as `\n`, so that a client-chosen name stays on one line.
pub fn escape_control_characters(name: &str) -> String {
    name.chars().map(|c| if c.is_control() { c.escape_default().to_string() } else { c.to_string() }).collect()
}

/// Wraps `text` to [`TERMINAL_WIDTH`] columns after `indent`, with continuation lines indented by two more spaces.
/// Words and commands in backticks are never split, so that they can be copied.
pub fn wrap_indented(indent: &str, text: &str) -> String {
    wrap_with_hanging_indent(indent, indent.chars().count() + 2, text)
}

/// Wraps `text` to [`TERMINAL_WIDTH`] columns after `prefix`, aligning continuation lines with the start of the text.
pub fn wrap_after_prefix(prefix: &str, text: &str) -> String {
    wrap_with_hanging_indent(prefix, prefix.chars().count(), text)
}

fn wrap_with_hanging_indent(prefix: &str, indent: usize, text: &str) -> String {
    if text.trim().is_empty() {
        return prefix.to_owned();
    }
    // The only spaces left to break at are those between the pieces.
    let pieces: Vec<String> = split_unbreakable(text).iter().map(|piece| piece.join(NO_BREAK_SPACE)).collect();
    let indent = " ".repeat(indent);
    let options = Options::new(TERMINAL_WIDTH).break_words(false).word_splitter(WordSplitter::NoHyphenation);
    let lines = textwrap::fill(&pieces.join(" "), options.initial_indent(prefix).subsequent_indent(&indent));
    lines.replace(NO_BREAK_SPACE, " ")
}

/// Splits `text` into the pieces that wrapping must keep whole: words, and commands in backticks.
fn split_unbreakable(text: &str) -> Vec<Vec<&str>> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let mut rest = words.as_slice();
    let mut pieces = Vec::new();
    while let Some((first, others)) = rest.split_first() {
        let more = if first.starts_with('`') && !first.trim_start_matches('`').contains('`') {
            others.iter().position(|w| w.contains('`')).filter(|at| *at < MAX_QUOTED_WORDS).map_or(0, |at| at + 1)
        } else {
            0
        };
        let (piece, after) = rest.split_at(more + 1);
        pieces.push(piece.to_vec());
        rest = after;
    }
    pieces
}

/// The maximum number of words for text in backticks to count as a command. Longer text may be wrapped.
const MAX_QUOTED_WORDS: usize = 16;

/// Wraps each line that exceeds [`TERMINAL_WIDTH`]. A table row continues under its second column, and any other line
/// at its own indentation.
pub fn wrap_long_lines(text: &str) -> String {
    let fold = |line: &str| {
        if line.chars().count() <= TERMINAL_WIDTH {
            return line.to_owned();
        }
        let indent = line.len() - line.trim_start().len();
        let (_, row) = line.split_at_checked(indent).unwrap_or(("", line));
        let column =
            row.split_once("  ").map(|(first, rest)| indent + first.len() + 2 + rest.len() - rest.trim_start().len());
        let (prefix, rest) = line.split_at_checked(column.unwrap_or(indent)).unwrap_or(("", line));
        wrap_after_prefix(prefix, rest)
    };
    let mut out: String = text.lines().map(fold).collect::<Vec<_>>().join("\n");
    if text.ends_with('\n') {
        out.push('\n');
    }
    out
}

/// Formats the closing message of a command that was refused and changed nothing, wrapped for a terminal.
pub fn refusal_message(reason: &impl std::fmt::Display) -> String {
    wrap_indented("", &format!("Refused: {reason}. Nothing was changed."))
}

/// Aligns the cells of `rows` in columns that are `gap` spaces apart. Returns one line per row. Every cell but the last
/// of a row is padded, so an empty last cell leaves trailing spaces.
pub fn align_columns(rows: &[impl AsRef<[String]>], gap: usize) -> Vec<String> {
    let mut table = TabWriter::new(Vec::new()).minwidth(0).padding(gap);
    for row in rows {
        // Writing to memory cannot fail.
        let _ = writeln!(
            table,
            "{}",
            Vec::from_iter(row.as_ref().iter().map(|cell| cell.replace(['\t', '\n'], " "))).join("\t")
        );
    }
    String::from_utf8_lossy(&table.into_inner().unwrap_or_default()).lines().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_sequences_are_removed_except_colors() {
        assert_eq!(
            sanitize_for_terminal("\x1b[1;31mDown\x1b[0m\na\x1b[2J\r\u{9b}b"),
            "\x1b[1;31mDown\x1b[0m\na [2J  b"
        );
    }

    #[test]
    fn no_line_is_wider_than_a_terminal() {
        let text = wrap_indented("  ", &"a word and another ".repeat(20));
        assert!(text.lines().all(|l| l.len() <= TERMINAL_WIDTH && l.starts_with("  ")), "{text}");
        assert_eq!(text.split_whitespace().count(), 80);
        let long = "x".repeat(100);
        assert!(wrap_indented("", &format!("a {long} b")).contains(&long));
    }

    #[test]
    fn prefix_is_kept_without_text() {
        assert_eq!(wrap_after_prefix("mysql/0  ", ""), "mysql/0  ");
    }

    #[test]
    fn quoted_command_is_never_wrapped() {
        let force =
            "`galera-ctl bootstrap mysql/1 --new-state-uuid --accept-missing mysql/0 --accept-missing mysql/2`.";
        for command in [force, "`monit start mariadb`"] {
            for before in 0..78 {
                let text = wrap_indented("  ", &format!("{} {command} Then more.", "x".repeat(before)));
                assert!(text.lines().any(|l| l.contains(command)), "{text}");
                assert!(text.lines().all(|l| l.len() <= TERMINAL_WIDTH || l.trim() == command), "{text}");
            }
        }
        let open = wrap_indented("", &format!("an ` that {}", "is not closed ".repeat(9)));
        assert!(open.lines().all(|l| l.len() <= TERMINAL_WIDTH), "{open}");
    }

    #[test]
    fn table_row_wraps_under_its_second_column() {
        let description = "a word and another ".repeat(9);
        let help = wrap_long_lines(&format!("Usage: it\n\n  diagnose  {description}\n          {description}\n"));
        assert!(help.lines().all(|l| l.len() <= TERMINAL_WIDTH), "{help}");
        assert!(help.starts_with("Usage: it\n\n  diagnose  a word"), "{help}");
        let indent_of = |l: &str| l.len() - l.trim_start().len();
        assert!(help.lines().skip(3).all(|l| indent_of(l) == 12 || indent_of(l) == 10), "{help}");
        assert!(help.ends_with('\n'), "{help}");
    }
}
