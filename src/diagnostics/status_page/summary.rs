//! A diagnosis in short, on 80 columns: what `galera-ctl status` says.

use protocol::member_table;
use protocol::text::{TERMINAL_WIDTH, wrap_indented};
use protocol::types::observation::PeerStatus;

use crate::backup_summary;
use crate::diagnosis::{ClusterWarning, Diagnosis};

/// The table and the diagnosis. On a screen of so many `rows`, members and warnings give way from the end, then the
/// table; the verdict and the advice never do. Where there is no screen, nothing is left out: a script may look for a
/// warning.
pub fn render_status_summary(peers: &[PeerStatus], diagnosis: &Diagnosis, rows: Option<usize>) -> String {
    let table = member_table::render_member_table(peers);
    let hint = if diagnosis.needs_second_poll {
        "\nOne look is not enough for this: galera-ctl diagnose takes two."
    } else {
        ""
    };
    let backups = backup_summary::render_backup_summary(peers, diagnosis.code)
        .map(|summary| format!("\n{}", wrap_indented("", &summary)))
        .unwrap_or_default();
    let full_text =
        format!("{table}\n{diagnosis}{backups}{}{hint}", certificate_expiry_line(peers, diagnosis).unwrap_or_default());
    // The last row is the prompt's.
    let fits = |text: &String| rows.is_none_or(|rows| terminal_row_count(text) < rows);
    if fits(&full_text) {
        return full_text;
    }
    let (verdict, notes) = (diagnosis.render_headline_and_advice(), diagnosis.member_and_warning_lines());
    let page = |above: &str, shown: usize| {
        let note_lines: String = notes.iter().take(shown).map(|note| format!("\n{note}")).collect();
        let warnings = match diagnosis.warnings.len().min(notes.len() - shown) {
            0 => String::new(),
            1 => ", with 1 warning".into(),
            more => format!(", with {more} warnings"),
        };
        format!("{above}{verdict}{note_lines}{hint}\nThe rest{warnings}: galera-ctl diagnose")
    };
    let longest_fitting = |above: &str| (0..=notes.len()).rev().map(|shown| page(above, shown)).find(fits);
    longest_fitting(&format!("{table}\n")).or_else(|| longest_fitting("")).unwrap_or_else(|| page("", 0))
}

/// The days that are left, where no warning tells them: so a person sees that a renewal was deployed.
fn certificate_expiry_line(peers: &[PeerStatus], diagnosis: &Diagnosis) -> Option<String> {
    let certificates = peers.iter().filter_map(|peer| peer.observation()?.host.next_expiring_certificate.as_ref());
    let first = certificates.min_by_key(|item| item.days_left)?;
    let warned = diagnosis.warnings.iter().any(|item| matches!(item, ClusterWarning::CertificateExpiring(..)));
    (!warned).then(|| format!("\n{}", wrap_indented("", &format!("First certificate to end: {first}."))))
}

/// The rows that a text takes: the terminal folds a command that is wider than it.
fn terminal_row_count(text: &str) -> usize {
    text.lines().map(|line| line.chars().count().div_ceil(TERMINAL_WIDTH).max(1)).sum()
}

/// The last line of a watched page that is too long for the terminal.
pub fn truncation_notice(lines: usize) -> String {
    format!("({lines} lines more: look without --watch)")
}
