//! The short, 80-column form of a diagnosis that `galera-ctl status` prints.

use protocol::member_table;
use protocol::terminal_text::{TERMINAL_WIDTH, wrap_indented};
use protocol::types::observation::PeerStatus;

use crate::backup_summary;
use crate::diagnosis::{ClusterWarning, Diagnosis};

/// Renders the member table and the diagnosis to fit a terminal of `rows` rows.
///
/// If space is short, warnings and member details are dropped from the end, then the table; the headline and advice
/// always remain. With `rows` set to `None` nothing is dropped, because a script may search the output for a warning.
pub fn render_status_summary(peers: &[PeerStatus], diagnosis: &Diagnosis, rows: Option<usize>) -> String {
    let table = member_table::render_member_table(peers);
    let hint = if diagnosis.needs_second_poll {
        "\nBased on a single poll. Run `galera-ctl diagnose` to confirm."
    } else {
        ""
    };
    let backups = backup_summary::render_backup_summary_and_restore_hint(peers, diagnosis.code)
        .map(|summary| format!("\n{}", wrap_indented("", &summary)))
        .unwrap_or_default();
    let full_text =
        format!("{table}\n{diagnosis}{backups}{}{hint}", certificate_expiry_line(peers, diagnosis).unwrap_or_default());
    // Leave the last row for the prompt.
    let fits = |text: &String| rows.is_none_or(|rows| terminal_row_count(text) < rows);
    if fits(&full_text) {
        return full_text;
    }
    let (headline, notes) = (diagnosis.render_headline_and_advice(), diagnosis.member_and_warning_lines());
    let page = |above: &str, shown: usize| {
        let note_lines: String = notes.iter().take(shown).map(|note| format!("\n{note}")).collect();
        let warnings = match diagnosis.warnings.len().min(notes.len() - shown) {
            0 => String::new(),
            1 => ", with 1 warning".into(),
            more => format!(", with {more} warnings"),
        };
        format!("{above}{headline}{note_lines}{hint}\nFull details{warnings}: galera-ctl diagnose")
    };
    let longest_fitting = |above: &str| (0..=notes.len()).rev().map(|shown| page(above, shown)).find(fits);
    longest_fitting(&format!("{table}\n")).or_else(|| longest_fitting("")).unwrap_or_else(|| page("", 0))
}

/// Returns a line about the next certificate to expire, unless a warning already covers it. Lets an operator confirm
/// that a renewed certificate was deployed.
fn certificate_expiry_line(peers: &[PeerStatus], diagnosis: &Diagnosis) -> Option<String> {
    let certificates = peers.iter().filter_map(|peer| peer.observation()?.host.next_expiring_certificate.as_ref());
    let first = certificates.min_by_key(|item| item.days_left)?;
    let warned = diagnosis.warnings.iter().any(|item| matches!(item, ClusterWarning::CertificateExpiring(..)));
    (!warned).then(|| format!("\n{}", wrap_indented("", &format!("Next certificate to expire: {first}."))))
}

/// Returns the number of terminal rows that `text` occupies, counting the wrapping of long lines.
fn terminal_row_count(text: &str) -> usize {
    text.lines().map(|line| line.chars().count().div_ceil(TERMINAL_WIDTH).max(1)).sum()
}

/// Returns the last line shown in `--watch` mode if the page is `lines` lines too long for the terminal.
pub fn watch_truncation_notice(lines: usize) -> String {
    format!("({lines} more lines: run without --watch to see them)")
}
