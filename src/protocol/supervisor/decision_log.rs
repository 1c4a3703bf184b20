//! Levels and short texts for the log lines about the supervisor's decisions.
//!
//! The supervisor's status can advise a forced bootstrap. A log line never does: it is read long after the advice was
//! valid.

use crate::log_event::LogLevel;
use crate::rules::start_decision::{NoPrimaryReason, NoPrimaryWaitDetails, StartDecision, WaitReason};
use crate::types::cluster_topology::join_names;
use crate::types::observation::PeerStatus;

/// Returns the level and the text with which `start.decided` logs a decision.
pub(super) fn summarize_decision(decision: &StartDecision) -> (LogLevel, String) {
    match decision {
        StartDecision::Wait(wait) => (wait_level(wait), format!("wait: {}", summarize_wait(wait))),
        StartDecision::RefuseJoin(_) => (LogLevel::Error, decision.to_string()),
        _ => (LogLevel::Info, decision.to_string()),
    }
}

/// Returns the log level for a wait: `Error` if only an operator can end it, and `Warn` if it may need an operator.
pub(super) fn wait_level(wait: &WaitReason) -> LogLevel {
    match wait {
        WaitReason::SplitBrain(_) | WaitReason::DonorsOnNewerSeries(_) | WaitReason::DonorDisksFull(_) => {
            LogLevel::Error
        }
        WaitReason::DonorsBlocked(_) | WaitReason::DonorsDiffer(_) | WaitReason::RepairSourceUnusable(_) => {
            LogLevel::Warn
        }
        WaitReason::NoPrimary(details) => match details.reason {
            NoPrimaryReason::NeedsOperator(..) => LogLevel::Error,
            NoPrimaryReason::NoProof(..) => LogLevel::Warn,
            NoPrimaryReason::PeerBootstraps(_) | NoPrimaryReason::Transient(_) => LogLevel::Info,
        },
        _ => LogLevel::Info,
    }
}

/// Describes a wait without the members' positions. Each member logs its own position on every line.
pub(super) fn summarize_wait(wait: &WaitReason) -> String {
    let WaitReason::NoPrimary(details) = wait else { return wait.to_string() };
    let NoPrimaryWaitDetails { reason, rejected_option, .. } = &**details;
    let reason = match reason {
        NoPrimaryReason::NoProof(refusal, _) => refusal.to_string(),
        other => other.to_string(),
    };
    match rejected_option {
        Some(rejected) => format!("{reason}; {rejected}"),
        None => reason,
    }
}

/// Returns the names of the unreachable peers, and of the reachable peers on which `mariadbd` is not running.
pub(super) fn unreachable_and_stopped_peers(peers: &[PeerStatus]) -> (String, String) {
    let names = |matches: fn(&PeerStatus) -> bool| {
        let names = join_names(peers.iter().filter(|peer| matches(peer)).map(|peer| peer.member.name.as_str()));
        if peers.iter().any(matches) { names } else { "none".to_owned() }
    };
    (names(|peer| peer.observation().is_none()), names(|peer| peer.observation().is_some_and(|o| o.process.is_none())))
}

#[cfg(test)]
mod tests {
    use crate::fixtures::{down_member, non_primary_member, reachable};
    use crate::rules::bootstrap::BootstrapRefused;
    use crate::types::position_status::PositionStatus;

    use super::*;

    #[test]
    fn wait_without_a_proof_is_a_short_warning() {
        let reason =
            NoPrimaryReason::NoProof(BootstrapRefused::ViewIncomplete, vec![("mysql/1".into(), PositionStatus::Empty)]);
        let details = NoPrimaryWaitDetails { position_status: PositionStatus::Empty, reason, rejected_option: None };
        assert_eq!(
            summarize_decision(&StartDecision::Wait(WaitReason::NoPrimary(Box::new(details)))),
            (LogLevel::Warn, "wait: not all members of the last primary view are reachable".to_owned())
        );
    }

    #[test]
    fn wait_is_an_error_only_if_it_needs_an_operator() {
        assert_eq!(wait_level(&WaitReason::DonorDisksFull(vec!["mysql/1".into()])), LogLevel::Error);
        assert_eq!(wait_level(&WaitReason::NoSyncedMember(vec!["mysql/1".into()])), LogLevel::Info);
    }

    #[test]
    fn stopped_peers_are_named() {
        let peers = [reachable(down_member(1, 7)), reachable(non_primary_member(2, 7, 1))];
        assert_eq!(unreachable_and_stopped_peers(&peers), ("none".to_owned(), "mysql/1".to_owned()));
    }
}
