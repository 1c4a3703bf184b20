//! Renders a [`ClusterOverview`] as the 80-column screen that `galera-ctl status` prints.

use protocol::format::group_by_key;
use protocol::types::cluster_topology::join_names;
use terminal::{TERMINAL_WIDTH, wrap_after_prefix, wrap_indented};

use super::ColorMode;
use super::overview::{ClusterOverview, MemberRow, NextStep, has_quorum};
use crate::diagnosis::{ClusterCode, Verdict};

/// Ways to shorten the screen, in the order in which they are tried. Each includes the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Shortening {
    None,
    /// Warnings are listed by code only.
    WarningCodes,
    /// Blank lines and secondary facts are omitted.
    Dense,
    /// Each member's detail is cut to one line.
    OneLineDetails,
    /// The caution and this many of the last steps are omitted.
    WithoutSteps(usize),
}

/// Renders the screen to fit a terminal of `rows` rows. The deployment, the verdict, the member table, the first step,
/// the pointer to the dry run and the runbook always remain.
///
/// With `rows` set to `None` nothing is omitted, because a script may search the output for a warning.
pub fn render_status_screen(overview: &ClusterOverview, rows: Option<usize>, color: ColorMode) -> String {
    let render = |shortening, color| Screen { overview, shortening, color }.render();
    // Leave the last row for the prompt.
    let fits = |shortening| rows.is_none_or(|rows| terminal_row_count(&render(shortening, ColorMode::Plain)) < rows);
    let max_omitted = overview.next_steps.len().saturating_sub(1);
    let mut shortenings = [Shortening::None, Shortening::WarningCodes, Shortening::Dense, Shortening::OneLineDetails]
        .into_iter()
        .chain((0..=max_omitted).map(Shortening::WithoutSteps));
    render(shortenings.find(|shortening| fits(*shortening)).unwrap_or(Shortening::WithoutSteps(max_omitted)), color)
}

/// Renders the verdict and runbook lines with which `galera-ctl diagnose` ends.
pub(super) fn render_verdict_and_runbook(overview: &ClusterOverview, color: ColorMode) -> String {
    let screen = Screen { overview, shortening: Shortening::None, color };
    std::iter::once(screen.verdict_line()).chain(screen.runbook_line()).collect::<Vec<_>>().join("\n")
}

struct Screen<'a> {
    overview: &'a ClusterOverview,
    shortening: Shortening,
    color: ColorMode,
}

impl Screen<'_> {
    fn render(&self) -> String {
        let has_primary = has_quorum(self.overview.verdict, self.overview.code);
        let members =
            if has_primary { [self.service_table(), self.member_notes()] } else { [self.outage_table(), Vec::new()] };
        let blocks =
            [self.header()].into_iter().chain(members).chain([self.differences(), self.steps(), self.footer()]);
        let blocks: Vec<String> = blocks.filter(|lines| !lines.is_empty()).map(|lines| lines.join("\n")).collect();
        blocks.join(if self.is_dense() { "\n" } else { "\n\n" })
    }

    fn is_dense(&self) -> bool {
        self.shortening >= Shortening::Dense
    }

    fn header(&self) -> Vec<String> {
        let ClusterOverview { cluster, deployment, version, release, writer_note, backups, .. } = self.overview;
        let version = version.as_ref().map_or(String::new(), |version| format!(" (MariaDB {version})"));
        let release = release.as_ref().map_or(String::new(), |release| format!(", release {release}"));
        let secondary = |label, text: &str| (!self.is_dense()).then(|| labeled_line(label, text));
        // Other incidents need the room.
        let shows_data_check = matches!(self.overview.code, ClusterCode::Healthy | ClusterCode::MembersDiffer);
        let lines = [
            secondary("Cluster:", &format!("{cluster} in {deployment}{version}{release}")),
            Some(self.verdict_line()),
            writer_note.as_ref().and_then(|note| secondary("Writer:", note)),
            secondary("Backups:", backups),
            shows_data_check.then(|| secondary("Checked:", &self.overview.data_check)).flatten(),
        ];
        lines.into_iter().flatten().collect()
    }

    fn verdict_line(&self) -> String {
        let ClusterOverview { verdict, since, summary, failures_tolerated, .. } = self.overview;
        let since = since.as_ref().map_or(String::new(), |since| format!(" since {since}"));
        let tolerance = match failures_tolerated {
            None => String::new(),
            Some(0) => "; tolerates no failure".into(),
            Some(1) => "; tolerates 1 failure".into(),
            Some(count) => format!("; tolerates {count} failures"),
        };
        let (word, summary) = (verdict.to_string(), summary.trim_end_matches('.'));
        // A dense screen has no other line that names the deployment.
        let place = if self.is_dense() { format!(" in {}", self.overview.deployment) } else { String::new() };
        let line = labeled_line("Status:", &format!("{word}{since}{place}. {summary}{tolerance}."));
        line.replacen(&word, &self.color.style_by_verdict(*verdict, &word), 1)
    }

    fn runbook_line(&self) -> Option<String> {
        self.overview.runbook.as_ref().map(|code| labeled_line("Runbook:", &format!("galera-ctl runbook {code}")))
    }

    fn column(&self, heading: &'static str, cell: impl Fn(&MemberRow) -> Option<String>) -> Column {
        let cells = self.overview.members.iter().map(|row| cell(row).unwrap_or_else(|| "-".into()));
        Column { heading, cells: cells.collect() }
    }

    /// Renders the member table for a cluster with quorum. Columns are dropped if they do not fit, the address first.
    fn service_table(&self) -> Vec<String> {
        let number = |value: Option<u64>| value.map(|value| value.to_string());
        let mut columns = vec![
            self.column("MEMBER", |row| Some(row.name.clone())),
            self.column("ADDRESS", |row| Some(row.address.clone()).filter(|address| !address.is_empty())),
            self.column("AZ", |row| row.az.clone()),
            self.column("ROLE", |row| row.role.map(|role| role.to_string())),
            self.column("STATE", |row| Some(row.state.clone())),
            self.column("SEQNO", |row| number(row.seqno)),
            self.column("LAG", |row| number(row.lag)),
            self.column("CONNECTIONS", |row| number(row.connections)),
            self.column("DISK", |row| row.disk_used_percent.map(|percent| format!("{percent}%"))),
        ];
        for optional in ["ADDRESS", "AZ", "CONNECTIONS"] {
            if table_width(&columns) > TERMINAL_WIDTH {
                columns.retain(|column| column.heading != optional);
            }
        }
        self.align(&columns)
    }

    /// Renders the member table for a cluster without quorum, in which the detail replaces the columns about clients.
    fn outage_table(&self) -> Vec<String> {
        let columns = [
            self.column("MEMBER", |row| Some(row.name.clone())),
            self.column("STATE", |row| Some(row.state.clone())),
            self.column("SEQNO", |row| Some(row.seqno.map_or("?".into(), |seqno| seqno.to_string()))),
        ];
        let indent = " ".repeat(table_width(&columns) + COLUMN_GAP.len());
        let details = self.overview.members.iter().map(|row| {
            let wrapped = self.cut_if_required(wrap_after_prefix(&indent, row.detail.as_deref().unwrap_or("-")));
            wrapped.trim_start().to_owned()
        });
        let details = std::iter::once(self.color.style_heading("DETAIL")).chain(details);
        self.align(&columns).iter().zip(details).map(|(row, detail)| format!("{row}{COLUMN_GAP}{detail}")).collect()
    }

    /// Lays out `columns` as an aligned table: the heading and one line per member, with the states in color.
    fn align(&self, columns: &[Column]) -> Vec<String> {
        let heading: Vec<String> = columns.iter().map(|column| column.pad(column.heading)).collect();
        let rows = self.overview.members.iter().enumerate().map(|(index, member)| {
            let cell = |column: &Column| {
                let text = column.pad(column.cells.get(index).map_or("", String::as_str));
                if column.heading == "STATE" { self.color.style_by_verdict(member.severity(), &text) } else { text }
            };
            columns.iter().map(cell).collect::<Vec<_>>().join(COLUMN_GAP)
        });
        std::iter::once(self.color.style_heading(&heading.join(COLUMN_GAP))).chain(rows).collect()
    }

    /// Returns one note per group of members with the same detail.
    fn member_notes(&self) -> Vec<String> {
        let groups = group_by_key(self.overview.members.iter(), |row| row.code.zip(row.detail.clone()));
        let notes = groups.into_iter().filter_map(|(rows, key)| {
            let ((code, detail), names) = (key?, join_names(rows.iter().map(|row| row.name.as_str())));
            Some(self.cut_if_required(wrap_indented("", &format!("{names}: {code}: {detail}"))))
        });
        notes.collect()
    }

    /// Renders the first few data differences if the diagnosis is `MembersDiffer`. Otherwise a warning reports them.
    fn differences(&self) -> Vec<String> {
        let ClusterOverview { code, differences, difference_count, .. } = self.overview;
        if *code != ClusterCode::MembersDiffer {
            return Vec::new();
        }
        let shown = differences.iter().take(if self.shortening >= Shortening::OneLineDetails { 1 } else { 3 });
        let mut lines: Vec<String> = shown.map(|text| labeled_line("Differs:", text)).collect();
        let omitted = difference_count.saturating_sub(lines.len());
        lines.extend((omitted > 0).then(|| labeled_line("", &format!("... and {omitted} more"))));
        lines
    }

    fn cut_if_required(&self, wrapped: String) -> String {
        const ELLIPSIS: &str = "...";
        match wrapped.split_once('\n') {
            Some((first, _)) if self.shortening >= Shortening::OneLineDetails => {
                first.chars().take(TERMINAL_WIDTH - ELLIPSIS.len()).chain(ELLIPSIS.chars()).collect()
            }
            _ => wrapped,
        }
    }

    fn steps(&self) -> Vec<String> {
        let ClusterOverview { automatic_recovery, next_steps, .. } = self.overview;
        let omitted = if let Shortening::WithoutSteps(count) = self.shortening { count } else { 0 };
        let shown = next_steps.iter().take(next_steps.len().saturating_sub(omitted)).zip(1..);
        let mut lines: Vec<String> = automatic_recovery.iter().map(|text| wrap_after_prefix("", text)).collect();
        lines.extend(shown.flat_map(|(step, number): (_, u32)| self.instruction(&format!("  {number}. "), step)));
        lines.extend((omitted > 0).then(|| format!("     ... and {omitted} more: galera-ctl diagnose")));
        lines
    }

    /// Renders one operator step: its text after `prefix`, then each command on its own line so that it can be copied.
    fn instruction(&self, prefix: &str, step: &NextStep) -> Vec<String> {
        let end = if step.command.is_some() { ':' } else { '.' };
        let indent = " ".repeat(prefix.len() + 2);
        let commands = step.command.iter().flat_map(|command| command.lines());
        let commands = commands.map(|command| format!("{indent}{}", self.color.style_heading(command)));
        std::iter::once(wrap_after_prefix(prefix, &format!("{}{end}", step.text))).chain(commands).collect()
    }

    fn footer(&self) -> Vec<String> {
        let ClusterOverview { dry_run, caution, warnings, next_certificate_expiry, unconfirmed, .. } = self.overview;
        let mut lines: Vec<String> = dry_run.iter().flat_map(|step| self.instruction("", step)).collect();
        let caution = caution.as_ref().filter(|_| self.shortening <= Shortening::OneLineDetails);
        lines.extend(caution.map(|caution| labeled_line("Caution:", caution)));
        if self.shortening == Shortening::None {
            lines.extend(warnings.iter().map(|w| wrap_indented("", &format!("warning {}: {}", w.code, w.message))));
            if self.overview.verdict == Verdict::Healthy {
                lines.extend(self.overview.sizes.iter().map(|sizes| wrap_indented("", sizes)));
            }
            let expiry = next_certificate_expiry.iter();
            lines.extend(expiry.map(|expiry| wrap_indented("", &format!("Next certificate to expire: {expiry}."))));
        } else if !warnings.is_empty() {
            let codes = group_by_key(warnings.iter(), |warning| warning.code);
            let codes: Vec<String> = codes.iter().map(|(_, code)| code.to_string()).collect();
            lines.push(labeled_line("Warnings:", &format!("{} (see `galera-ctl diagnose`)", codes.join(", "))));
        }
        if *unconfirmed && self.shortening <= Shortening::OneLineDetails {
            lines.push("Based on a single poll. Run `galera-ctl diagnose` to confirm.".into());
        }
        lines.extend(self.runbook_line());
        lines
    }
}

const COLUMN_GAP: &str = "  ";

/// A column of the member table, with one cell per member.
struct Column {
    heading: &'static str,
    cells: Vec<String>,
}

impl Column {
    fn width(&self) -> usize {
        self.cells.iter().map(|cell| cell.chars().count()).fold(self.heading.len(), usize::max)
    }

    /// Pads `text` to the column's width. Numbers are aligned to the right.
    fn pad(&self, text: &str) -> String {
        let width = self.width();
        let is_numeric = matches!(self.heading, "SEQNO" | "LAG" | "CONNECTIONS" | "DISK");
        if is_numeric { format!("{text:>width$}") } else { format!("{text:width$}") }
    }
}

fn table_width(columns: &[Column]) -> usize {
    columns.iter().map(Column::width).sum::<usize>() + COLUMN_GAP.len() * columns.len().saturating_sub(1)
}

fn labeled_line(label: &str, text: &str) -> String {
    wrap_after_prefix(&format!("{label:10}"), text)
}

/// Returns the number of terminal rows that `text` occupies, counting the wrapping of long lines.
fn terminal_row_count(text: &str) -> usize {
    text.lines().map(|line| line.chars().count().div_ceil(TERMINAL_WIDTH).max(1)).sum()
}

/// Returns the last line shown in `--watch` mode if the page is `lines` lines too long for the terminal.
pub fn watch_truncation_notice(lines: usize) -> String {
    format!("({lines} more lines: run without --watch to see them)")
}
