//! Text for a terminal of 80 columns.

/// How wide a terminal is, in columns.
pub const WIDTH: usize = 80;

/// The text without what commands a terminal, but for ends of lines and the colours of pages. Clients choose the names
/// of databases and tables, and logs repeat them.
pub fn harmless(text: &str) -> String {
    const COLOURS: [&str; 5] = ["\x1b[0m", "\x1b[1m", "\x1b[1;31m", "\x1b[1;32m", "\x1b[1;33m"];
    let colours = |at: usize| text.get(at..).is_some_and(|rest| COLOURS.iter().any(|colour| rest.starts_with(colour)));
    text.char_indices().map(|(at, c)| if c.is_control() && c != '\n' && !colours(at) { ' ' } else { c }).collect()
}

/// The text in lines of at most [`WIDTH`] columns; the lines after the first are indented further. A word or a
/// command that is longer than a line stays whole, so that it can be copied.
pub fn wrapped(indent: &str, text: &str) -> String {
    under(indent, indent.chars().count() + 2, text)
}

/// The same after `lead`, as in a table: the lines after the first begin where the text began.
pub fn beside(lead: &str, text: &str) -> String {
    under(lead, lead.chars().count(), text)
}

fn under(lead: &str, indent: usize, text: &str) -> String {
    let mut out = lead.to_owned();
    let (mut column, mut fresh) = (lead.chars().count(), true);
    for piece in pieces(text) {
        let wide = piece.chars().count();
        if !fresh && column + 1 + wide > WIDTH {
            out.push('\n');
            out.push_str(&" ".repeat(indent));
            (column, fresh) = (indent, true);
        }
        if !fresh {
            out.push(' ');
            column += 1;
        }
        out.push_str(&piece);
        (column, fresh) = (column + wide, false);
    }
    out
}

/// What is not broken: words, and what stands between backticks, as each command in a sentence does.
fn pieces(text: &str) -> Vec<String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let mut rest = words.as_slice();
    let mut pieces = Vec::new();
    while let Some((first, others)) = rest.split_first() {
        let more = if first.starts_with('`') && !first.trim_start_matches('`').contains('`') {
            others.iter().position(|w| w.contains('`')).filter(|at| *at < LONGEST_QUOTE).map_or(0, |at| at + 1)
        } else {
            0
        };
        let (piece, after) = rest.split_at(more + 1);
        pieces.push(piece.join(" "));
        rest = after;
    }
    pieces
}

/// Of more words than this, what stands between backticks is no command.
const LONGEST_QUOTE: usize = 16;

/// Each line that is wider than a terminal folded: a row of a table goes on under its second column, anything else
/// under its beginning.
pub fn folded(text: &str) -> String {
    let fold = |line: &str| {
        if line.chars().count() <= WIDTH {
            return line.to_owned();
        }
        let begins = line.len() - line.trim_start().len();
        let (_, row) = line.split_at_checked(begins).unwrap_or(("", line));
        let column =
            row.split_once("  ").map(|(first, rest)| begins + first.len() + 2 + rest.len() - rest.trim_start().len());
        let (lead, rest) = line.split_at_checked(column.unwrap_or(begins)).unwrap_or(("", line));
        beside(lead, rest)
    };
    let mut out: String = text.lines().map(fold).collect::<Vec<_>>().join("\n");
    if text.ends_with('\n') {
        out.push('\n');
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_commands_no_terminal() {
        assert_eq!(harmless("\x1b[1;31mDown\x1b[0m\na\x1b[2J\r\u{9b}b"), "\x1b[1;31mDown\x1b[0m\na [2J  b");
    }

    #[test]
    fn no_line_is_wider_than_a_terminal() {
        let text = wrapped("  ", &"a word and another ".repeat(20));
        assert!(text.lines().all(|l| l.len() <= WIDTH && l.starts_with("  ")), "{text}");
        assert_eq!(text.split_whitespace().count(), 80);
        let long = "x".repeat(100);
        assert!(wrapped("", &format!("a {long} b")).contains(&long));
    }

    #[test]
    fn a_command_is_copied_in_one_piece() {
        let force =
            "`/var/vcap/jobs/bootstrap/bin/run --node mysql/1 --accept-missing mysql/0 --accept-missing mysql/2`.";
        for whole in [force, "`monit start mariadb`"] {
            for before in 0..78 {
                let text = wrapped("  ", &format!("{} {whole} Then more.", "x".repeat(before)));
                assert!(text.lines().any(|l| l.contains(whole)), "{text}");
                assert!(text.lines().all(|l| l.len() <= WIDTH || l.trim() == whole), "{text}");
            }
        }
        let open = wrapped("", &format!("an ` that {}", "is not closed ".repeat(9)));
        assert!(open.lines().all(|l| l.len() <= WIDTH), "{open}");
    }

    #[test]
    fn a_table_goes_on_under_its_column() {
        let told = "a word and another ".repeat(9);
        let help = folded(&format!("Usage: it\n\n  diagnose  {told}\n          {told}\n"));
        assert!(help.lines().all(|l| l.len() <= WIDTH), "{help}");
        assert!(help.starts_with("Usage: it\n\n  diagnose  a word"), "{help}");
        let begin = |l: &str| l.len() - l.trim_start().len();
        assert!(help.lines().skip(3).all(|l| begin(l) == 12 || begin(l) == 10), "{help}");
        assert!(help.ends_with('\n'), "{help}");
    }
}
