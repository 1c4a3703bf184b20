//! Output that can refresh itself, as with `--watch`.

use std::io::{IsTerminal, Write, stdout};

use anyhow::{Context, Result};
use diagnostics::status_page::status_screen;
use terminal::sanitize_for_terminal;

pub(super) fn parse_watch_interval(text: &str) -> Result<u64, String> {
    let seconds = text.trim().parse().ok().or_else(|| Some(humantime::parse_duration(text).ok()?.as_secs()));
    seconds.filter(|seconds| (1..=3600).contains(seconds)).ok_or_else(|| "expected 1 to 3600 seconds".into())
}

/// Returns the rows and the columns of the terminal on stdout.
pub(super) fn terminal_size() -> Option<(usize, usize)> {
    let size = rustix::termios::tcgetwinsize(stdout()).ok().filter(|size| size.ws_row > 0)?;
    Some((size.ws_row.into(), size.ws_col.into()))
}

/// Prints `text`. A `refresh` replaces the previous one on a terminal, and follows it after an empty line elsewhere.
pub(super) fn print_screen(text: &str, refresh: bool) -> Result<()> {
    let (text, rows) = (sanitize_for_terminal(text), terminal_size().map_or(0, |(rows, _)| rows));
    let shown = match refresh {
        // Redraw in place: move the cursor home, clear the rest of each line, then clear everything below.
        true if stdout().is_terminal() => {
            format!("\x1b[H{}\x1b[K\n\x1b[J", truncate_to_terminal(&text, rows).replace('\n', "\x1b[K\n"))
        }
        true => format!("{text}\n\n"),
        false => format!("{text}\n"),
    };
    let mut out = stdout().lock();
    out.write_all(shown.as_bytes()).and_then(|()| out.flush()).context("could not write to stdout")
}

/// Truncates `text` to a terminal with `rows` rows, so that the most important lines at the top do not scroll away.
fn truncate_to_terminal(text: &str, rows: usize) -> String {
    // Leave one row for the cursor.
    let (available_rows, total_rows) = (rows.saturating_sub(1), text.lines().count());
    if available_rows < 2 || total_rows <= available_rows {
        return text.to_owned();
    }
    let shown: Vec<&str> = text.lines().take(available_rows - 1).collect();
    format!("{}\n{}", shown.join("\n"), status_screen::watch_truncation_notice(total_rows + 1 - available_rows))
}

#[cfg(test)]
mod tests {
    use super::truncate_to_terminal;

    #[test]
    fn watched_page_is_truncated_to_the_terminal() {
        let page = (1..=30).map(|n| n.to_string()).collect::<Vec<_>>().join("\n");
        for (rows, last) in [(24, "(8 more lines: run without --watch to see them)"), (31, "30"), (0, "30"), (2, "30")]
        {
            let shown = truncate_to_terminal(&page, rows);
            assert!(shown.starts_with("1\n2") && shown.lines().last() == Some(last), "{rows}: {shown}");
            assert!(rows < 3 || shown.lines().count() < rows, "{rows}: {shown}");
        }
    }
}
