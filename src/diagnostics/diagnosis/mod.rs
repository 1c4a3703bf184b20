//! Diagnoses a cluster from its members' observations: one code for the cluster, one per member, and advice.
//!
//! The cluster's diagnosis is the first matching rule in `cluster_rules::RULES`; anything else of note is a warning.
//! Whether a bootstrap, join or PC recovery is allowed is decided by [`protocol::rules`], never here.
//!
//! [`diagnose`] evaluates a single poll. If it sets `needs_second_poll`, poll again and call [`diagnose_again`].
//!
//! | Module | Purpose |
//! |---|---|
//! | `codes`, `health_class` | Diagnosis and warning codes; verdict and exit code |
//! | `cluster_diagnosis`, `member_diagnosis`, `json` | The result, and its JSON form |
//! | `cluster_finding`, `member_finding`, `warning`, `member_differences` | Findings and their messages |
//! | `evidence`, `member_evidence` | The facts behind a finding |
//! | `cluster_snapshot` | Facts derived from all observations |
//! | `member_rules`, `cluster_rules`, `no_primary_rules`, `rule_match` | Rules that choose the findings |
//! | `data_difference_rules`, `applier_deadlock`, `stall_rules` | Rules for differing members and stalled writes |
//! | `restore_wait` | The rule and the advice for an empty cluster that takes no clients |
//! | `warning_rules`, `risk_rules`, `backup_rules` | Rules that raise warnings |
//! | [`advice`], `maintenance` | Operator advice, and how maintenance mode changes it |
//! | `member_remedy`, [`deadlock_step`], `disk_space_remedy`, `repair_direction` | Steps of that advice |
//! | `incident_start`, `second_poll` | Start of an incident, and confirmation by a second poll |

pub mod advice;
mod applier_deadlock;
mod backup_rules;
mod cluster_diagnosis;
mod cluster_finding;
mod cluster_rules;
mod cluster_snapshot;
pub(crate) mod codes;
mod data_difference_rules;
pub mod deadlock_step;
mod disk_space_remedy;
mod evidence;
mod health_class;
pub(crate) mod incident_start;
mod json;
mod maintenance;
mod member_diagnosis;
mod member_differences;
mod member_evidence;
mod member_finding;
mod member_remedy;
mod member_rules;
mod no_primary_rules;
mod repair_direction;
mod restore_wait;
mod risk_rules;
mod rule_match;
pub(crate) mod second_poll;
mod stall_rules;
#[cfg(test)]
mod tests;
mod warning;
mod warning_rules;
mod workload_rules;

use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::observation::PeerStatus;

pub use self::advice::OperatorAdvice;
pub use self::cluster_diagnosis::Diagnosis;
pub use self::cluster_finding::{ClusterFinding, ClusterShutdownKind, NoAgentReachableCause, WriteStallCause};
use self::cluster_snapshot::ClusterSnapshot;
pub use self::codes::{ClusterCode, DiagnosisConfidence, MemberCode, WarningCode};
pub use self::evidence::{BrokenPeerLink, ClusterEvidence, MemberConfigMismatch};
pub use self::health_class::{HealthClass, Verdict};
pub use self::member_diagnosis::{MemberDiagnosis, is_member_healthy};
pub use self::member_differences::MemberDifferences;
pub use self::member_evidence::MemberEvidence;
pub use self::member_finding::{DiskFault, EvictedMemberNextStep, MemberFinding, SupervisorPresence};
pub use self::repair_direction::{RepairDirection, RepairReason};
use self::second_poll::{confirm_diagnosis, with_sustained_flow_control_marked};
pub use self::warning::{AbsentArbitrator, ClusterWarning};

/// Diagnoses the cluster from one poll. `peers` holds the poll result of every expected member.
pub fn diagnose(cluster: &ClusterTopology, peers: &[PeerStatus]) -> Diagnosis {
    let mut snapshot = ClusterSnapshot::new(cluster, peers);
    let diagnose_members =
        |snapshot: &ClusterSnapshot| peers.iter().map(|peer| member_rules::diagnose_member(snapshot, peer)).collect();
    snapshot.member_diagnoses = diagnose_members(&snapshot);
    let matched = cluster_rules::first_matching_rule(&snapshot);
    let code = matched.finding.code();
    if matched.finding.is_divergence() {
        snapshot.has_diverged = true;
        snapshot.member_diagnoses = diagnose_members(&snapshot);
    }
    let advice = matched.advice.unwrap_or_else(|| advice::default_advice(&matched.finding));
    let advice = advice::adjust_advice_for_invalid_responses(&snapshot, advice);
    let advice = workload_rules::adjust_advice_for_blockers(&snapshot, code, advice);
    let advice = maintenance::adjust_advice_for_maintenance(&snapshot, code, advice, diagnose);
    let confidence = matched.confidence.unwrap_or_else(|| snapshot.confidence());
    Diagnosis {
        code,
        class: health_class::classify_health(&snapshot, &matched.finding, confidence, &advice),
        advice,
        evidence: matched.evidence,
        needs_second_poll: second_poll::needs_second_poll(&snapshot, &matched.finding),
        confidence,
        warnings: warning_rules::collect_warnings(&snapshot, &matched.finding),
        finding: matched.finding,
        members: snapshot.member_diagnoses,
    }
}

/// Diagnoses the cluster from `peers`, and confirms the result with an `earlier` poll, taken `interval_secs` before.
pub fn diagnose_again(
    cluster: &ClusterTopology,
    earlier: (&Diagnosis, &[PeerStatus]),
    peers: &[PeerStatus],
    interval_secs: u64,
) -> Diagnosis {
    let second = diagnose(cluster, &with_sustained_flow_control_marked(earlier.1, peers, interval_secs));
    confirm_diagnosis(earlier, second, peers, interval_secs)
}
