//! Tells the operator why a backup is waiting for the local server.

use std::time::{Duration, Instant};

use diagnostics::diagnosis::{Diagnosis, HealthClass, MemberCode, diagnose};
use host::program::progress_meter::print_above_meter;

use crate::context::BackupContext;

/// Time without progress after which a wait is explained, and between checks for a new reason.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Prints the cluster's diagnosis when work stops progressing, and again whenever that diagnosis changes.
pub(crate) struct ServerWaitReporter<'a> {
    context: &'a BackupContext,
    /// What the backup is waiting for, such as "the server to commit a write".
    awaited: &'static str,
    last_progress: u64,
    next_check_at: Instant,
    /// The members' diagnosis codes in the last printed message. The text cannot be compared, because it contains
    /// durations.
    reported_codes: Option<Vec<MemberCode>>,
}

impl<'a> ServerWaitReporter<'a> {
    pub(crate) fn new(context: &'a BackupContext, awaited: &'static str) -> ServerWaitReporter<'a> {
        let next_check_at = Instant::now() + CHECK_INTERVAL;
        ServerWaitReporter { context, awaited, last_progress: 0, next_check_at, reported_codes: None }
    }

    /// Records a progress counter's value, and prints the reason for the wait if the counter has stalled. Returns
    /// `progress` unchanged, for use with `run_with_stall_timeout`.
    pub(crate) fn on_progress(&mut self, progress: u64) -> u64 {
        if progress == self.last_progress && Instant::now() < self.next_check_at {
            return progress;
        }
        if progress == self.last_progress {
            self.report_new_reason();
        }
        self.last_progress = progress;
        self.next_check_at = Instant::now() + CHECK_INTERVAL;
        progress
    }

    fn report_new_reason(&mut self) {
        let diagnosis = diagnose(&self.context.member.cluster, &self.context.poll_members());
        let codes = Some(diagnosis.members.iter().map(|member| member.code).collect());
        if codes != self.reported_codes {
            self.reported_codes = codes;
            print_above_meter(&format!(
                "Waiting for {}. {} The backup fails after {} s without progress.",
                self.awaited,
                describe_problems(&diagnosis),
                self.context.config.stall_timeout.as_secs()
            ));
        }
    }
}

fn describe_problems(diagnosis: &Diagnosis) -> String {
    if diagnosis.class == HealthClass::Healthy {
        return "The members report no problem so far.".into();
    }
    let members = diagnosis.members.iter().filter(|member| member.code != MemberCode::MemberOk);
    let findings: String = members.map(|member| format!(" {}: {}.", member.name, member.finding)).collect();
    format!("Cluster status: {}.{findings} For advice, run `galera-ctl status`.", diagnosis.finding)
}
