//! How a recovery ended, and whom that is told to.

use host::operator_hooks::OperatorHookKind;
use protocol::coordinator::{Coordinator, CoordinatorOutcome};
use protocol::exit::ProgramExit;
use protocol::member_table;
use protocol::rules::bootstrap::BootstrapRefused;

use super::output::{AttemptAbortReason, BootstrapProgressMessage, BootstrapResultMessage, MemberMessageFormatter};
use super::progress::STEP_COUNT;
use super::{AttemptOutcome, BootstrapExitReport, CoordinatorRuntime};

impl CoordinatorRuntime {
    /// Releases the members, and tells those who follow how it ended.
    pub(super) fn finish_attempt(&mut self, coordinator: &Coordinator, outcome: CoordinatorOutcome) -> AttemptOutcome {
        let unfence = |runtime: &CoordinatorRuntime, report: Option<&BootstrapExitReport>| {
            runtime
                .fence_client(coordinator)
                .unfence_all(&runtime.members_at(coordinator.fence_requested_members()), report)
        };
        let (report, new_cluster) = match outcome {
            // What cannot be given back ends by itself.
            CoordinatorOutcome::OtherCoordinator(other) => {
                unfence(self, None);
                return AttemptOutcome::OtherCoordinator(other);
            }
            // Followers hear of no result, and look anew as this run does.
            CoordinatorOutcome::Retry(reason) => {
                unfence(self, None);
                return AttemptOutcome::Retry(self.member_formatter().retry_reason_message(&reason));
            }
            // It came back since the others were held: the next attempt holds it too. A member that leads by itself
            // tries again.
            CoordinatorOutcome::NoProof(
                refusal @ (BootstrapRefused::NotFenced(_) | BootstrapRefused::NoSupervisor(_)),
            ) if self.journal.is_none() => {
                unfence(self, None);
                return AttemptOutcome::Retry(refusal.to_string());
            }
            // Whether the others join that is looked at anew.
            CoordinatorOutcome::AlreadyPrimary(members) => {
                unfence(self, None);
                return AttemptOutcome::AlreadyPrimary(
                    AttemptAbortReason::PrimaryFormedMeanwhile(&members).to_string(),
                );
            }
            // It may have gone since it was looked at: the next look shows that. A member that leads by itself tries
            // again.
            CoordinatorOutcome::FenceFailed(member, reason) if self.journal.is_none() => {
                unfence(self, None);
                return AttemptOutcome::Retry(
                    AttemptAbortReason::FenceFailed(self.member_formatter().member_name(member), &reason).to_string(),
                );
            }
            // Nothing was changed: whoever follows may have more luck.
            CoordinatorOutcome::FenceFailed(..) | CoordinatorOutcome::FenceLost(_) => {
                unfence(self, None);
                return AttemptOutcome::Finished(self.failure_report(outcome));
            }
            CoordinatorOutcome::Bootstrapped(new_cluster) => {
                self.progress.advance_to_step(STEP_COUNT, BootstrapProgressMessage::Done);
                let text = self.member_formatter().success_message(&new_cluster);
                (
                    if new_cluster.join_failures.is_empty() {
                        BootstrapExitReport::done(text)
                    } else {
                        BootstrapExitReport::failed(text)
                    },
                    Some(new_cluster),
                )
            }
            other => (self.failure_report(other), None),
        };
        if report.exit != ProgramExit::Done {
            self.progress.print_block(&member_table::render_member_table(&self.poll_members()));
        }
        let mut still_fenced = unfence(self, Some(&report));
        still_fenced
            .retain(|name| self.members_at(coordinator.fenced_members()).iter().any(|fenced| fenced.name == *name));
        // Nobody is held any more, so a hook may take its time.
        if let Some(new_cluster) = new_cluster {
            self.notify_hooks(OperatorHookKind::PostBootstrap, Some(&new_cluster.proof), Some(&report.message));
        }
        // A member that fails in the same way again and again tells it once, and sees to that itself.
        if report.exit == ProgramExit::Failed && self.journal.is_none() {
            self.notify_hooks(OperatorHookKind::OnFailed, None, Some(&report.message));
        }
        if still_fenced.is_empty() {
            return AttemptOutcome::Finished(report);
        }
        let message = BootstrapResultMessage::UnfenceFailed(&report.message, &still_fenced).to_string();
        AttemptOutcome::Finished(BootstrapExitReport { message, ..report })
    }

    fn failure_report(&self, outcome: CoordinatorOutcome) -> BootstrapExitReport {
        match outcome {
            CoordinatorOutcome::NoProof(refusal) => {
                BootstrapExitReport::refused(BootstrapResultMessage::ProofLost(&refusal))
            }
            CoordinatorOutcome::Vetoed(text) => {
                BootstrapExitReport { vetoed: true, ..BootstrapExitReport::refused(text) }
            }
            CoordinatorOutcome::FenceLost(reason) => {
                BootstrapExitReport::refused(BootstrapResultMessage::FenceLost(&reason))
            }
            CoordinatorOutcome::FenceFailed(member, reason) => {
                let name = self.member_formatter().member_name(member);
                BootstrapExitReport::failed(BootstrapResultMessage::FenceFailed(name, &reason))
            }
            CoordinatorOutcome::Failed(failure) => {
                // A member that leads by itself tries again without being asked.
                BootstrapExitReport::failed(BootstrapResultMessage::Failed(
                    &self.member_formatter().failure_message(failure),
                    self.journal.is_none(),
                ))
            }
            // These are told elsewhere.
            CoordinatorOutcome::OtherCoordinator(_)
            | CoordinatorOutcome::Retry(_)
            | CoordinatorOutcome::AlreadyPrimary(_)
            | CoordinatorOutcome::Bootstrapped(_) => BootstrapExitReport::failed(String::new()),
        }
    }

    /// The members as they were last seen, to be told of.
    pub(super) fn member_formatter(&self) -> MemberMessageFormatter<'_> {
        MemberMessageFormatter { cluster: &self.cluster, peers: &self.latest_peers }
    }
}
