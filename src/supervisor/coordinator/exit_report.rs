//! Converts the coordinator's outcome into an exit code and a message, and runs the hooks that report it.

use anyhow::Result;
use host::processes::operator_hooks::OperatorHookKind;
use protocol::coordinator::{
    AttemptOutcome, Coordinator, CoordinatorMode, CoordinatorOutcome, JoinFailure, MAX_ATTEMPTS, RetryCause,
};
use protocol::exit_codes::ProgramExit;
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::force_advice::advise_forced_bootstrap;
use protocol::timers::FENCE_LEASE;
use protocol::types::observation::{PeerStatus, PollResult};

use super::output::{self, MemberMessageFormatter};
use super::{BootstrapExitReport, CoordinatorRuntime};

impl CoordinatorRuntime {
    /// Runs `coordinator` until it has finished, and then the `post-bootstrap` and `on-failed` hooks. The members are
    /// unfenced by then, so a slow hook blocks nothing.
    pub(super) fn run_and_report(&mut self, coordinator: &mut Coordinator) -> Result<BootstrapExitReport> {
        let attempt = match self.run(coordinator)? {
            CoordinatorOutcome::Attempted(attempt) => attempt,
            outcome => return Ok(self.exit_report(coordinator, outcome)),
        };
        let mut report = self.attempt_report(coordinator, &attempt);
        if let AttemptOutcome::Bootstrapped(new_cluster) = &attempt {
            self.run_result_hooks(OperatorHookKind::PostBootstrap, Some(&new_cluster.proof), Some(&report.message));
        }
        // A supervisor runs the `on-failed` hooks itself, only once for a failure that repeats.
        if report.exit == ProgramExit::Failed && *coordinator.mode() != CoordinatorMode::Automatic {
            self.run_result_hooks(OperatorHookKind::OnFailed, None, Some(&report.message));
        }
        if !self.still_fenced.is_empty() {
            let (names, seconds) = (self.still_fenced.join(", "), FENCE_LEASE.as_secs());
            report.message += &format!(" Could not unfence {names}; the fence expires within {seconds} s.");
        }
        Ok(report)
    }

    /// Converts the outcome of a bootstrap run into an exit code and a message. Prints the table of members first if
    /// the message refers to their states.
    pub(super) fn exit_report(
        &mut self,
        coordinator: &Coordinator,
        outcome: CoordinatorOutcome,
    ) -> BootstrapExitReport {
        use CoordinatorOutcome::{AttemptsExhausted, NoProof, PrimaryExists, WouldBootstrap, WouldWait};
        if matches!(
            outcome,
            PrimaryExists { .. } | WouldWait(_) | WouldBootstrap(_) | NoProof(_) | AttemptsExhausted(_)
        ) {
            self.print_member_table();
        }
        let (peers, force) = (&self.latest_peers, coordinator.forced_bootstrap());
        match outcome {
            CoordinatorOutcome::Healthy(count) => BootstrapExitReport::done(format!(
                "No action: all {count} members are Synced in one primary component."
            )),
            CoordinatorOutcome::PrimaryExists { primary, unsynced } => {
                let unsynced: Vec<&PeerStatus> = peers.iter().filter(|p| unsynced.contains(&p.member.name)).collect();
                BootstrapExitReport::refused(output::primary_exists_message(&primary, &unsynced))
            }
            CoordinatorOutcome::WaitTimedOut(activity) => BootstrapExitReport::failed(format!(
                "Failed: the cluster did not settle within {} s. Still in progress: {activity}. Nothing was changed.",
                self.timeouts.stop.as_secs()
            )),
            CoordinatorOutcome::WouldWait(activity) => {
                BootstrapExitReport::done(format!("Would wait for an operation in progress: {activity}."))
            }
            CoordinatorOutcome::WouldBootstrap(proof) => {
                BootstrapExitReport::done(output::dry_run_message(&self.cluster.deployment, &proof))
            }
            CoordinatorOutcome::NoProof(refusal) => {
                let advice = advise_forced_bootstrap(&self.cluster, peers, &refusal).filter(|_| force.is_none());
                let stopped = force.is_none() && peers.iter().any(|p| p.poll_result == PollResult::ConnectionRefused);
                BootstrapExitReport::refused(output::no_proof_message(&refusal, advice.as_ref(), stopped))
            }
            CoordinatorOutcome::BlockedByMaintenance(reason) => {
                let maintenance =
                    ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
                BootstrapExitReport::refused(output::blocked_by_maintenance_message(&reason, &maintenance, force))
            }
            CoordinatorOutcome::OverrideFailed(reason) => {
                BootstrapExitReport::failed(output::failure_message(&reason, true))
            }
            CoordinatorOutcome::OtherCoordinator(other) => BootstrapExitReport::refused(format!(
                "Refused: {} is coordinating a bootstrap (operation {}). Nothing was changed.",
                other.owner, other.operation_id
            )),
            CoordinatorOutcome::Followed { owner, exit_code, message } => {
                let exit = [ProgramExit::Done, ProgramExit::Refused].into_iter().find(|exit| exit.code() == exit_code);
                let message = format!("{owner} finished: {message}");
                BootstrapExitReport { exit: exit.unwrap_or(ProgramExit::Failed), message, vetoed: false }
            }
            CoordinatorOutcome::AttemptsExhausted(cause) => BootstrapExitReport::failed(format!(
                "Failed: {}. That was attempt {MAX_ATTEMPTS} of {MAX_ATTEMPTS}. See mariadb.err.log and \
                 galera-start.log on the members for the cause. It is safe to run the bootstrap again.",
                self.retry_cause_message(&cause)
            )),
            CoordinatorOutcome::Attempted(attempt) => self.attempt_report(coordinator, &attempt),
            CoordinatorOutcome::JoinersAwaited => BootstrapExitReport::done("Done."),
        }
    }

    /// Converts the outcome of a bootstrap attempt that is not retried into an exit code and a message.
    pub(super) fn attempt_report(&self, coordinator: &Coordinator, outcome: &AttemptOutcome) -> BootstrapExitReport {
        let formatter = self.member_formatter();
        // Only an operator is advised to run the bootstrap again. A supervisor retries automatically.
        let is_operator = matches!(coordinator.mode(), CoordinatorMode::Operator { .. });
        let failed = |reason: String| BootstrapExitReport::failed(output::failure_message(&reason, is_operator));
        match outcome {
            AttemptOutcome::Bootstrapped(new_cluster) => {
                let is_excluded = |member: usize| {
                    coordinator
                        .forced_bootstrap()
                        .is_some_and(|force| force.accepts_loss_of(formatter.member_name(member)))
                };
                let mut failures = new_cluster.join_failures.iter();
                // An automatic recovery has succeeded once there is a primary component. The others join it on their own.
                let is_done = *coordinator.mode() == CoordinatorMode::Automatic
                    || failures.all(|(member, failure)| is_expected_absence(failure, is_excluded(*member)));
                let text = formatter.success_message(new_cluster, is_done);
                if is_done { BootstrapExitReport::done(text) } else { BootstrapExitReport::failed(text) }
            }
            AttemptOutcome::AlreadyPrimary(members) => BootstrapExitReport::done(format!(
                "No action: {} became primary meanwhile; the other members join it.",
                members.join(", ")
            )),
            AttemptOutcome::OtherCoordinator(other) => {
                BootstrapExitReport::refused(format!("{} is coordinating the bootstrap", other.owner))
            }
            AttemptOutcome::NoProof(refusal) => {
                BootstrapExitReport::refused(format!("Refused: {refusal}. No data was changed."))
            }
            AttemptOutcome::Vetoed(text) => BootstrapExitReport { vetoed: true, ..BootstrapExitReport::refused(text) },
            AttemptOutcome::FenceLost(reason) => {
                BootstrapExitReport::refused(format!("Refused: while the hooks ran, {reason}. Nothing was changed."))
            }
            AttemptOutcome::FenceFailed(member, reason) => {
                let name = formatter.member_name(*member);
                BootstrapExitReport::failed(format!("Failed: {name} cannot be fenced: {reason}. Nothing was changed."))
            }
            AttemptOutcome::Failed(failure) => failed(formatter.failure_message(failure.clone())),
            AttemptOutcome::Retry(reason) => failed(formatter.retry_reason_message(reason)),
        }
    }

    pub(super) fn retry_cause_message(&self, cause: &RetryCause) -> String {
        match cause {
            RetryCause::Interrupted(reason) => self.member_formatter().retry_reason_message(reason),
            RetryCause::MemberNotFenced(refusal) => refusal.to_string(),
            RetryCause::FenceFailed(member, reason) => {
                format!("{} cannot be fenced: {reason}", self.member_formatter().member_name(*member))
            }
            RetryCause::AlreadyPrimary(members) => format!("{} became primary meanwhile", members.join(", ")),
            RetryCause::CoordinatorGone(owner) => format!("coordinator {owner} is gone and left no result"),
        }
    }

    /// Returns a formatter that describes members by their most recently polled status.
    pub(super) fn member_formatter(&self) -> MemberMessageFormatter<'_> {
        MemberMessageFormatter { cluster: &self.cluster, peers: &self.latest_peers }
    }
}

/// Returns true if a member's absence from the new cluster is what the operator asked for. A member that tried to join
/// and stalled or crashed is a failure, even if the operator excluded its data.
fn is_expected_absence(failure: &JoinFailure, is_excluded: bool) -> bool {
    match failure {
        JoinFailure::Unreachable | JoinFailure::Excluded | JoinFailure::Refused(_) => is_excluded,
        JoinFailure::Stalled(_) | JoinFailure::RepeatedCrashes(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use protocol::coordinator::JoinStall;

    use super::*;

    #[test]
    fn excluded_member_that_stalls_or_crashes_fails_the_bootstrap() {
        for failure in [JoinFailure::Unreachable, JoinFailure::Excluded, JoinFailure::Refused("ahead".into())] {
            assert!(is_expected_absence(&failure, true) && !is_expected_absence(&failure, false), "{failure:?}");
        }
        let stall = JoinStall { duration: std::time::Duration::from_secs(30), excessive_starts: None };
        for failure in [JoinFailure::Stalled(stall), JoinFailure::RepeatedCrashes(3)] {
            assert!(!is_expected_absence(&failure, true), "{failure:?}");
        }
    }
}
