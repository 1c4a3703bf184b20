//! Suggests a forced bootstrap command to the operator when no proof exists, and states the data that it would lose.

use std::fmt;

use super::bootstrap::{
    BootstrapEvidence, BootstrapRefused, FenceCheck, ForcedBootstrap, MemberBlockerOrLoss, ProofNote, prove_forced,
    suggest_forced_bootstrap,
};
use crate::format::{capitalize_sentence, group_by_key};
use crate::operator_instruction::OperatorInstruction;
use crate::shell_commands::{BOOTSTRAP_COMMAND, ShellCommand};
use crate::types::cluster_topology::{ClusterTopology, join_names};
use crate::types::epoch::ExcludedMember;
use crate::types::observation::{Observation, PeerStatus};

/// Advice to the operator on forcing a bootstrap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ForcedBootstrapAdvice {
    /// No command is suggested until every running supervisor has waited this many seconds, because the other members
    /// may be about to start.
    Deferred(u64),
    /// Suggests forcing a bootstrap from a specific member.
    Force {
        /// The member to bootstrap, and the members whose data may be lost.
        force: ForcedBootstrap,
        /// The possible data loss for each excluded member.
        excluded: Vec<ExcludedMember>,
        notes: Vec<ProofNote>,
        /// True if maintenance mode is on, so the command needs `--during-maintenance`.
        in_maintenance: bool,
        /// True if no rule can determine which member has the right data, so the suggested member is only an example.
        is_arbitrary_choice: bool,
    },
}

impl ForcedBootstrapAdvice {
    /// Returns this advice with `--during-maintenance` added to its command.
    pub fn with_during_maintenance_flag(self) -> ForcedBootstrapAdvice {
        match self {
            ForcedBootstrapAdvice::Force { force, excluded, notes, is_arbitrary_choice, .. } => {
                ForcedBootstrapAdvice::Force { force, excluded, notes, is_arbitrary_choice, in_maintenance: true }
            }
            deferred @ ForcedBootstrapAdvice::Deferred(_) => deferred,
        }
    }
}

impl ForcedBootstrapAdvice {
    /// Returns the forced bootstrap command, or `None` while the advice is deferred.
    pub fn shell_command(&self) -> Option<ShellCommand> {
        match self {
            ForcedBootstrapAdvice::Deferred(_) => None,
            ForcedBootstrapAdvice::Force { force, in_maintenance, .. } => {
                let override_flag = if *in_maintenance { " --during-maintenance" } else { "" };
                Some(ShellCommand { member: None, command_line: format!("{BOOTSTRAP_COMMAND} {force}{override_flag}") })
            }
        }
    }
}

impl ForcedBootstrapAdvice {
    /// Formats the advice for the operator. If `needs_choice` is set, the suggested member is presented as an example
    /// only.
    pub fn to_instruction(&self, needs_choice: bool) -> OperatorInstruction {
        OperatorInstruction::new(capitalize_sentence(&self.describe(needs_choice)), self.shell_command().as_slice())
    }

    /// Formats the advice where no diagnosis says whether the operator has to choose the member.
    pub fn to_standalone_instruction(&self) -> OperatorInstruction {
        self.to_instruction(matches!(self, ForcedBootstrapAdvice::Force { is_arbitrary_choice: true, .. }))
    }

    fn describe(&self, needs_choice: bool) -> String {
        match self {
            ForcedBootstrapAdvice::Deferred(seconds) => format!(
                "not yet: members may still be starting. A forced bootstrap is suggested once all running members \
                 have waited {seconds} s"
            ),
            ForcedBootstrapAdvice::Force { force, excluded, notes, .. } => {
                let node = &force.node;
                let condition = match (needs_choice, force.accept_missing.is_empty()) {
                    (true, _) => format!("{node} is only an example: name the member that you chose. Then "),
                    (false, true) => String::new(),
                    (false, false) => "if the missing members or data cannot be recovered, ".into(),
                };
                let lost = match excluded.as_slice() {
                    [] if needs_choice => ". The cluster loses any data that only the other members have".into(),
                    [] => String::new(),
                    excluded => group_by_key(excluded.iter(), |l| l.possible_loss.clone())
                        .iter()
                        .map(|(members, data_loss)| describe_data_loss(members, data_loss))
                        .collect(),
                };
                let notes: String = notes.iter().map(|note| format!(". Note: {note}")).collect();
                format!("{condition}an operator may run this command, as root on the VM of any member{lost}{notes}")
            }
        }
    }
}

impl fmt::Display for ForcedBootstrapAdvice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_standalone_instruction().render_inline())
    }
}

/// Time that every running supervisor must have waited before a forced bootstrap is suggested. BOSH starts instances
/// one at a time and monit restarts crashed processes, so a stopped member may be about to start.
const STARTUP_GRACE_SECS: u64 = 60;

fn is_within_startup_grace(peers: &[PeerStatus], refusal: &BootstrapRefused) -> bool {
    let about_to_start =
        matches!(refusal, BootstrapRefused::NoSupervisor(_)) || peers.iter().any(PeerStatus::all_ports_refused);
    // A member stuck retrying position recovery counts as having waited, although each retry resets its phase timer.
    let waited = |o: &Observation| {
        let seconds = o.supervisor.status()?.phase_elapsed_secs;
        Some(seconds >= STARTUP_GRACE_SECS || o.is_position_recovery_stuck())
    };
    let mut all = peers.iter().filter_map(PeerStatus::observation).filter_map(waited).peekable();
    about_to_start && (all.peek().is_none() || !all.all(|waited| waited))
}

/// Suggests a forced bootstrap for a cluster whose automatic bootstrap was refused. Returns `None` if forcing is not
/// possible or not needed.
pub fn advise_forced_bootstrap(
    cluster: &ClusterTopology,
    peers: &[PeerStatus],
    refusal: &BootstrapRefused,
) -> Option<ForcedBootstrapAdvice> {
    let cannot_force = matches!(
        refusal,
        BootstrapRefused::SplitBrain(_)
            | BootstrapRefused::PrimaryExists(_)
            | BootstrapRefused::ClusterNameMismatch(_)
            | BootstrapRefused::MayBeAlive(_)
    );
    // Empty disks without any epoch history mean a first deploy, which BOSH's bootstrap instance handles.
    let knows_cluster =
        peers.iter().filter_map(PeerStatus::observation).any(|o| o.member_state.has_reliable_epoch_history());
    if cannot_force || (*refusal == BootstrapRefused::NoData && !knows_cluster) {
        return None;
    }
    let evidence = BootstrapEvidence::new(cluster, peers, FenceCheck::AssumeFenced);
    let force = suggest_forced_bootstrap(&evidence)?;
    if is_within_startup_grace(peers, refusal) {
        return Some(ForcedBootstrapAdvice::Deferred(STARTUP_GRACE_SECS));
    }
    let proof = prove_forced(&evidence, &force).ok()?;
    Some(ForcedBootstrapAdvice::Force {
        force,
        excluded: proof.excluded_members().to_vec(),
        notes: proof.notes().to_vec(),
        in_maintenance: false,
        is_arbitrary_choice: matches!(refusal, BootstrapRefused::Diverged(_) | BootstrapRefused::StateUuidMismatch(_)),
    })
}

fn describe_data_loss(members: &[&ExcludedMember], data_loss: &str) -> String {
    let names = join_names(members.iter().map(|l| l.member.as_str()));
    let adds_nothing = data_loss == MemberBlockerOrLoss::CommitsUnknownUnreachable.to_string();
    let detail = if adds_nothing { String::new() } else { format!(" ({data_loss})") };
    format!(". Transactions that exist only on {names} will be lost{detail}")
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::*;
    use crate::rules::start_decision::{StartDecision, decide_start};
    use crate::types::auto_recovery_property::AutoRecovery;
    use crate::types::observation::{PortProbe, SupervisorPollResult};
    use crate::types::position_status::{PositionStatus, UnknownPositionReason};

    /// Returns the wait message of `mysql/1`, followed by the advice on forcing a bootstrap.
    fn wait_message(own: &Observation, others: &[PeerStatus]) -> String {
        let StartDecision::Wait(wait) =
            decide_start(&cluster_of_size(3), AutoRecovery::Provable, &member(1), own, others)
        else {
            panic!()
        };
        let peers: Vec<PeerStatus> = others.iter().cloned().chain([reachable(own.clone())]).collect();
        let advice = advise_forced_bootstrap(&cluster_of_size(3), &peers, wait.bootstrap_refusal().unwrap());
        format!("{wait}. {}", advice.map_or(String::new(), |advice| advice.to_string()))
    }

    // Covers: D8
    #[test]
    fn force_is_not_advised_while_bosh_is_starting_members() {
        let waiting_for = |seconds| {
            down_member(1, 9).with(|o| {
                if let SupervisorPollResult::Present(s) = &mut o.supervisor {
                    s.phase_elapsed_secs = seconds;
                }
            })
        };
        let idle = |n| PeerStatus { galera_port: Some(PortProbe::Refused), ..refusing_peer(n) };
        let rows = [
            (5, idle(2), false, "the VM is up and BOSH is about to start the member"),
            (60, idle(2), true, "the member was not started in time"),
            (5, unreachable_peer(2), true, "the VM is gone"),
        ];
        check_all_rows(rows, |(seconds, other, expected, case)| {
            let others = [reachable(down_member(0, 8)), other];
            let actual = wait_message(&waiting_for(seconds), &others);
            assert_eq!(actual.contains("--accept-missing"), expected, "{case}: {actual}");
        });
        let other_state_uuid = |o: Observation| reachable(o.with_state_uuid(5));
        let rows = [
            (
                vec![
                    reachable(waiting_for(60).without_supervisor()),
                    other_state_uuid(down_member(2, 9).without_supervisor()),
                ],
                false,
                "all were killed",
            ),
            (
                vec![reachable(waiting_for(5)), other_state_uuid(down_member(2, 9).without_supervisor())],
                false,
                "one supervisor has just restarted",
            ),
            (
                vec![reachable(waiting_for(60)), other_state_uuid(down_member(2, 9).without_supervisor())],
                true,
                "the other member was not started",
            ),
            (
                vec![
                    reachable(waiting_for(60)),
                    reachable(waiting_for(5).with_position_recovery_failures(1)),
                    other_state_uuid(down_member(2, 9).without_supervisor()),
                ],
                false,
                "position recovery is about to be retried",
            ),
            (
                vec![
                    reachable(waiting_for(60)),
                    reachable(waiting_for(5).with_position_recovery_failures(9)),
                    other_state_uuid(down_member(2, 9).without_supervisor()),
                ],
                true,
                "position recovery keeps failing every 30 s",
            ),
        ];
        check_all_rows(rows, |(peers, expected, case)| {
            let refusal = BootstrapRefused::NoSupervisor(vec!["mysql/2".into()]);
            let actual = advise_forced_bootstrap(&cluster_of_size(2), &peers, &refusal);
            assert_eq!(matches!(actual, Some(ForcedBootstrapAdvice::Force { .. })), expected, "{case}");
        });
    }

    #[test]
    fn force_advice_states_the_data_loss() {
        let torn = down_member(1, 9).with_upper_bound_only().with(|o| {
            let upper_bound = o.position_status.upper_bound();
            o.position_status = PositionStatus::Unknown {
                reason: UnknownPositionReason::SstNotSynced,
                detail: "not on disk yet".into(),
                upper_bound,
            };
        });
        let rows = [
            (
                vec![reachable(down_member(0, 8)), reachable(down_member(1, 9)), unreachable_peer(2)],
                "Transactions that exist only on mysql/2 will be lost",
                "unreachable member",
            ),
            (
                vec![reachable(down_member(0, 8)), unreachable_peer(1), unreachable_peer(2)],
                "split-brain risk: mysql/1, mysql/2 could form a second cluster. Do not start them until they can \
                 reach mysql/0",
                "unreachable majority",
            ),
            (
                vec![reachable(torn), unreachable_peer(0), unreachable_peer(2)],
                "Note: an SST may have left torn files",
                "SST not synced to disk",
            ),
        ];
        check_all_rows(rows, |(peers, expected, case)| {
            let actual =
                advise_forced_bootstrap(&cluster_of_size(3), &peers, &BootstrapRefused::NoData).unwrap().to_string();
            assert!(actual.contains(expected), "{case}: {actual}");
        });
    }

    #[test]
    fn wait_message_names_missing_members_and_force_command() {
        let others = [reachable(down_member(0, 8)), unreachable_peer(2)];
        let actual = wait_message(&down_member(1, 9), &others);
        for fragment in [
            "this member is at",
            "MembersUnreachable: mysql/2 (its agent does not answer",
            "; reachable: mysql/0",
            "galera-ctl bootstrap mysql/1 --accept-missing mysql/2",
        ] {
            assert!(actual.contains(fragment), "{fragment}: {actual}");
        }
    }

    #[test]
    fn force_is_not_advised_on_first_deploy() {
        let emptied = empty_member(0)
            .with_member_state(state_with_epochs(&[(1, 0)]))
            .with_unknown_position(UnknownPositionReason::DatadirEmptied);
        let rows = [(empty_member(0), false, "first deploy"), (emptied, true, "a cluster existed before")];
        check_all_rows(rows, |(first, advised, case)| {
            let peers = [first, empty_member(1), empty_member(2)].map(reachable);
            assert_eq!(
                advise_forced_bootstrap(&cluster_of_size(3), &peers, &BootstrapRefused::NoData).is_some(),
                advised,
                "{case}"
            );
        });
    }

    #[test]
    fn loss_is_mentioned_without_excluded_members_only_if_the_operator_must_choose() {
        let advice = ForcedBootstrapAdvice::Force {
            force: ForcedBootstrap::default(),
            excluded: Vec::new(),
            notes: Vec::new(),
            in_maintenance: false,
            is_arbitrary_choice: false,
        };
        assert_eq!([true, false].map(|needs_choice| advice.describe(needs_choice).contains("loses")), [true, false]);
    }
}
