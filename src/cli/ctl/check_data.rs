//! `galera-ctl check-data`: compares the rows of all members.

use std::io::{IsTerminal, Write, stderr};
use std::num::NonZeroU64;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use consistency::data_check::{
    CheckOptions, CheckReport, CheckResult, CheckTrigger, DEFAULT_ROWS_PER_SECOND, Progress, TableOutcome, TableReport,
    resolve_scope, run_data_check,
};
use host::config::MemberConfig;
use host::print_line;
use protocol::exit_codes::ProgramExit;
use protocol::format::{format_approx_duration, format_names};
use serde::Serialize;
use terminal::{escape_control_characters, sanitize_for_terminal, wrap_indented};

const EXIT_DIFFERENT: u8 = 4;
const EXIT_INCOMPLETE: u8 = 5;

#[derive(Debug, Clone, Args)]
pub struct CheckDataArgs {
    /// Check only this database; can be repeated
    #[arg(long = "database", value_name = "DB")]
    databases: Vec<String>,
    /// Check only this table; can be repeated
    #[arg(long = "table", value_name = "DB.TABLE")]
    tables: Vec<String>,
    /// Maximum number of rows to check per second; 0 means unlimited
    #[arg(long, value_name = "N", default_value_t = DEFAULT_ROWS_PER_SECOND)]
    rows_per_second: u64,
    /// Print one JSON document
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct JsonReport<'a> {
    result: CheckResult,
    #[serde(flatten)]
    report: &'a CheckReport,
}

impl CheckDataArgs {
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let (databases, tables) = resolve_scope(config, &self.databases, &self.tables)?;
        let options = CheckOptions {
            databases,
            tables,
            rows_per_second: NonZeroU64::new(self.rows_per_second),
            trigger: CheckTrigger::Operator,
        };
        let interval = Duration::from_secs(if stderr().is_terminal() { 2 } else { 30 });
        let mut next_line_at = Duration::from_secs(2);
        let report = run_data_check(config, &options, &mut |progress| {
            if progress.elapsed >= next_line_at {
                next_line_at = progress.elapsed + interval;
                let _ = writeln!(stderr(), "{}", escape_control_characters(&render_progress(progress)));
            }
        })?;
        if self.json {
            print_line!("{}", serde_json::to_string_pretty(&JsonReport { result: report.result(), report: &report })?);
        } else {
            print_line!("{}", sanitize_for_terminal(&render_report(&report)));
        }
        Ok(match report.result() {
            CheckResult::Identical => ProgramExit::Done,
            CheckResult::Different => ProgramExit::ChildStatus(EXIT_DIFFERENT),
            CheckResult::Incomplete => ProgramExit::ChildStatus(EXIT_INCOMPLETE),
        })
    }
}

fn render_progress(progress: &Progress) -> String {
    let Progress { finished_tables, total_tables, checked_rows, estimated_rows, .. } = progress;
    let rate = (*checked_rows as f64 / progress.elapsed.as_secs_f64()) as u64;
    let outlook = match estimated_rows.saturating_sub(*checked_rows).checked_div(rate) {
        _ if progress.is_paused => ", paused while a member lags".to_owned(),
        Some(secs @ 1..) => format!(", about {} left", format_approx_duration(secs)),
        _ => String::new(),
    };
    let table = progress.checkpoint.table.as_ref().map(ToString::to_string).unwrap_or_default();
    format!("{finished_tables}/{total_tables} tables, {checked_rows} rows, {rate} rows/s{outlook}: {table}")
}

fn render_groups(groups: &[Vec<String>]) -> String {
    let groups: Vec<String> = groups.iter().map(|group| format!("[{}]", group.join(", "))).collect();
    format!("\n             members that agree: {}", groups.join(" "))
}

fn render_table(table: &TableReport) -> String {
    let (label, detail) = match &table.outcome {
        TableOutcome::Identical => ("identical", format_count(table.rows, "row")),
        TableOutcome::RowsDiffer { groups, detail, sample_keys } => {
            let keys: String =
                sample_keys.iter().map(|key| format!("\n             {}", escape_control_characters(key))).collect();
            ("DIFFERENT", format!("{}{}{keys}", escape_control_characters(detail), render_groups(groups)))
        }
        TableOutcome::DefinitionDiffers { groups } => {
            ("DIFFERENT", format!("the definition differs or is missing; rows not compared{}", render_groups(groups)))
        }
        TableOutcome::Incomplete { reason } => ("INCOMPLETE", escape_control_characters(reason)),
        TableOutcome::Skipped { reason } => ("skipped", reason.clone()),
        TableOutcome::Dropped => ("skipped", "the table was dropped".to_owned()),
    };
    format!("{label:<10} {}: {detail}", escape_control_characters(&table.name.to_string()))
}

fn format_count(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn render_report(report: &CheckReport) -> String {
    let mut lines: Vec<String> = report.tables.iter().map(render_table).collect();
    lines.extend(report.definition_differences.iter().map(|difference| {
        let summary = escape_control_characters(&format!("{}: {}", difference.object, difference.detail));
        format!("DIFFERENT  {summary}{}", render_groups(&difference.groups))
    }));
    lines.extend(report.absent_members.iter().map(|failure| format!("Not compared: {}", failure.reason)));
    lines.extend(report.store_failures.iter().map(|failure| format!("Result not stored: {}", failure.reason)));
    let summary = &report.summary;
    let totals = format!(
        "Checked {} and {} on {} in {}.",
        format_count(summary.checked_tables, "table"),
        format_count(summary.checked_rows, "row"),
        format_names(&report.members),
        format_approx_duration(summary.duration_secs)
    );
    let conclusion = match report.result() {
        CheckResult::Identical if report.members.len() == 1 => "The cluster has one member, so nothing can differ.",
        CheckResult::Identical => "The checked tables are identical.",
        CheckResult::Different => "The members differ. Run `galera-ctl status` for the repair steps.",
        CheckResult::Incomplete => "The check is incomplete. Fix the cause shown above, and run the check again.",
    };
    lines.extend([String::new(), wrap_indented("", &totals), conclusion.to_owned()]);
    lines.join("\n")
}
