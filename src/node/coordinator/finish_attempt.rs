//! Finishes a bootstrap attempt: builds the result, unfences the members and runs the operator's hooks.

use host::operator_hooks::OperatorHookKind;
use protocol::coordinator::{Coordinator, CoordinatorOutcome, FENCE_LEASE, JoinFailure};
use protocol::exit_codes::ProgramExit;
use protocol::member_table;
use protocol::rules::bootstrap::BootstrapRefused;

use super::output::{MemberMessageFormatter, failure_message};
use super::progress::STEP_COUNT;
use super::{AttemptOutcome, BootstrapExitReport, CoordinatorRuntime};

impl CoordinatorRuntime {
    /// Unfences the members and converts the coordinator's outcome. A final result is stored on the members, where the
    /// following runs of the errand read it.
    pub(super) fn unfence_and_finish_attempt(
        &mut self,
        coordinator: &Coordinator,
        outcome: CoordinatorOutcome,
    ) -> AttemptOutcome {
        let unfence = |runtime: &CoordinatorRuntime, report: Option<&BootstrapExitReport>| {
            runtime
                .fence_client(coordinator)
                .unfence_all(&runtime.members_at_indexes(coordinator.fence_requested_members()), report)
        };
        let (report, new_cluster) = match outcome {
            // A fence that cannot be released expires.
            CoordinatorOutcome::OtherCoordinator(other) => {
                unfence(self, None);
                return AttemptOutcome::OtherCoordinator(other);
            }
            // Store no result, so that the followers poll again just as this run does.
            CoordinatorOutcome::Retry(reason) => {
                unfence(self, None);
                return AttemptOutcome::Retry(self.member_formatter().retry_reason_message(&reason));
            }
            // A member came back after the others were fenced, and the errand's next attempt fences it too. A
            // supervisor has its own retry loop.
            CoordinatorOutcome::NoProof(
                refusal @ (BootstrapRefused::NotFenced(_) | BootstrapRefused::NoSupervisor(_)),
            ) if self.journal.is_none() => {
                unfence(self, None);
                return AttemptOutcome::Retry(refusal.to_string());
            }
            // The next poll shows whether the other members join that component.
            CoordinatorOutcome::AlreadyPrimary(members) => {
                unfence(self, None);
                return AttemptOutcome::AlreadyPrimary(format!("{} became primary meanwhile", members.join(", ")));
            }
            // The member may have gone down since the last poll, which the errand's next poll shows. A supervisor has
            // its own retry loop.
            CoordinatorOutcome::FenceFailed(member, reason) if self.journal.is_none() => {
                unfence(self, None);
                return AttemptOutcome::Retry(format!(
                    "{} cannot be fenced: {reason}",
                    self.member_formatter().member_name(member)
                ));
            }
            // Nothing was changed. Store no result, so that a follower can make its own attempt.
            CoordinatorOutcome::FenceFailed(..) | CoordinatorOutcome::FenceLost(_) => {
                unfence(self, None);
                return AttemptOutcome::Finished(self.failure_report(outcome));
            }
            CoordinatorOutcome::Bootstrapped(new_cluster) => {
                self.progress.advance_to_step(STEP_COUNT, "done");
                let text = self.member_formatter().success_message(&new_cluster);
                let is_excluded = |member: usize| {
                    let name = self.member_formatter().member_name(member);
                    self.force.as_ref().is_some_and(|force| force.accepts_loss_of(name))
                };
                let is_done = new_cluster
                    .join_failures
                    .iter()
                    .all(|(member, failure)| is_expected_absence(failure, is_excluded(*member)));
                (
                    if is_done { BootstrapExitReport::done(text) } else { BootstrapExitReport::failed(text) },
                    Some(new_cluster),
                )
            }
            other => (self.failure_report(other), None),
        };
        if report.exit != ProgramExit::Done {
            self.progress.print_block(&member_table::render_member_table(&self.poll_members()));
        }
        let mut still_fenced = unfence(self, Some(&report));
        still_fenced.retain(|name| {
            self.members_at_indexes(coordinator.fenced_members()).iter().any(|fenced| fenced.name == *name)
        });
        // The members are unfenced by now, so a slow hook blocks nothing.
        if let Some(new_cluster) = new_cluster {
            self.run_result_hooks(OperatorHookKind::PostBootstrap, Some(&new_cluster.proof), Some(&report.message));
        }
        // A supervisor runs the `on-failed` hooks itself, only once for a failure that repeats.
        if report.exit == ProgramExit::Failed && self.journal.is_none() {
            self.run_result_hooks(OperatorHookKind::OnFailed, None, Some(&report.message));
        }
        if still_fenced.is_empty() {
            return AttemptOutcome::Finished(report);
        }
        let message = format!(
            "{} Could not unfence {}; the fence expires within {} s.",
            report.message,
            still_fenced.join(", "),
            FENCE_LEASE.as_secs()
        );
        AttemptOutcome::Finished(BootstrapExitReport { message, ..report })
    }

    fn failure_report(&self, outcome: CoordinatorOutcome) -> BootstrapExitReport {
        match outcome {
            CoordinatorOutcome::NoProof(refusal) => {
                BootstrapExitReport::refused(format!("Refused: {refusal}. No data was changed."))
            }
            CoordinatorOutcome::Vetoed(text) => {
                BootstrapExitReport { vetoed: true, ..BootstrapExitReport::refused(text) }
            }
            CoordinatorOutcome::FenceLost(reason) => {
                BootstrapExitReport::refused(format!("Refused: while the hooks ran, {reason}. Nothing was changed."))
            }
            CoordinatorOutcome::FenceFailed(member, reason) => {
                let name = self.member_formatter().member_name(member);
                BootstrapExitReport::failed(format!("Failed: {name} cannot be fenced: {reason}. Nothing was changed."))
            }
            CoordinatorOutcome::Failed(failure) => {
                // Only the errand suggests another run. A supervisor retries automatically.
                BootstrapExitReport::failed(failure_message(
                    &self.member_formatter().failure_message(failure),
                    self.journal.is_none(),
                ))
            }
            // `unfence_and_finish_attempt` handles these outcomes itself.
            CoordinatorOutcome::OtherCoordinator(_)
            | CoordinatorOutcome::Retry(_)
            | CoordinatorOutcome::AlreadyPrimary(_)
            | CoordinatorOutcome::Bootstrapped(_) => BootstrapExitReport::failed(String::new()),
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
