//! Diagnoses a cluster from its members' observations: one code for the cluster, one per member, and advice.
//!
//! The cluster's diagnosis is the first matching rule in `cluster_rules::RULES`; anything else of note is a warning.
//! Whether a bootstrap, join or PC recovery is allowed is decided by [`protocol::rules`], never here.
//!
//! [`diagnose`] evaluates a single poll. If it sets `needs_second_poll`, poll again and call [`confirm_diagnosis`].
//!
//! | Module | Purpose |
//! |---|---|
//! | `codes` | Diagnosis and warning codes |
//! | `cluster_finding`, `member_finding`, `warning`, `evidence` | Findings and their messages |
//! | `cluster_snapshot` | Facts derived from all observations |
//! | `member_rules`, `cluster_rules`, `no_primary_rules` | Rules that choose the findings |
//! | `warning_rules`, `risk_rules`, `backup_rules` | Rules that raise warnings |
//! | `data_difference_rules` | Finding, warning and repair advice for members that differ |
//! | [`applier_deadlock`], `full_disk_advice` | Advice for writes that deadlocked appliers or full disks have stalled |
//! | `health_class` | Severity and exit code |
//! | [`advice`], `maintenance` | Operator advice, and how maintenance mode changes it |
//! | `condition_age`, `second_poll` | Age of a state, and confirmation by a second poll |
//! | `json` | JSON form of a diagnosis |

pub mod advice;
pub mod applier_deadlock;
mod backup_rules;
mod cluster_finding;
mod cluster_rules;
mod cluster_snapshot;
mod codes;
mod condition_age;
mod data_difference_rules;
mod evidence;
mod full_disk_advice;
mod health_class;
mod json;
mod maintenance;
mod member_finding;
mod member_rules;
mod no_primary_rules;
mod risk_rules;
mod second_poll;
#[cfg(test)]
mod tests;
mod warning;
mod warning_rules;

use std::fmt;

use protocol::format::group_by_key;
use protocol::terminal_text::wrap_indented;
use protocol::types::cluster_topology::{ClusterTopology, join_names};
use protocol::types::observation::PeerStatus;

pub use self::advice::OperatorAdvice;
pub use self::cluster_finding::{ClusterFinding, ClusterShutdownKind, NoAgentReachableCause, WriteStallCause};
use self::cluster_snapshot::ClusterSnapshot;
pub use self::codes::{ClusterCode, DiagnosisConfidence, MemberCode, WarningCode};
pub use self::data_difference_rules::{MemberDifferences, RepairDirection, RepairReason};
pub use self::evidence::{BrokenPeerLink, ClusterEvidence, MemberConfigMismatch, MemberEvidence};
pub use self::health_class::HealthClass;
pub use self::member_finding::{DiskFault, EvictedMemberNextStep, MemberFinding, SupervisorPresence};
pub use self::second_poll::{confirm_diagnosis, with_sustained_flow_control_marked};
pub use self::warning::{AbsentArbitrator, ClusterWarning};

/// Complete diagnosis of a cluster: its state, the evidence, operator advice, warnings and each member's state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnosis {
    pub code: ClusterCode,
    pub class: HealthClass,
    pub finding: ClusterFinding,
    /// Lower bound on how long the cluster has been in this state; `None` if unknown.
    pub age_secs: Option<u64>,
    pub advice: OperatorAdvice,
    pub evidence: Vec<ClusterEvidence>,
    pub confidence: DiagnosisConfidence,
    /// True if the state could be transient and should be confirmed by a second poll.
    pub needs_second_poll: bool,
    pub warnings: Vec<ClusterWarning>,
    /// One diagnosis per expected member, in configuration order.
    pub members: Vec<MemberDiagnosis>,
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render_headline_and_advice())?;
        self.member_and_warning_lines().iter().try_for_each(|note| write!(f, "\n{note}"))
    }
}

impl Diagnosis {
    fn render_headline(&self) -> String {
        let confidence = match self.confidence {
            DiagnosisConfidence::Certain => String::new(),
            other => format!(" ({other})"),
        };
        wrap_indented("", &format!("{}: {}{confidence}.", self.code, self.finding))
    }

    fn render_headline_and_advice(&self) -> String {
        let mut lines = vec![self.render_headline()];
        if self.code != ClusterCode::Healthy {
            lines.extend(self.advice.render_lines());
        }
        lines.join("\n")
    }

    /// Returns one wrapped entry per group of unhealthy members with the same message, then one per warning.
    fn member_and_warning_lines(&self) -> Vec<String> {
        // While the cluster is down, each supervisor's status would only repeat the cluster diagnosis.
        let down = matches!(self.class, HealthClass::DownRecoverable | HealthClass::DownNeedsOperator);
        let describe = |member: &MemberDiagnosis| {
            let message = match &member.finding {
                MemberFinding::MemberDown(SupervisorPresence::Supervised(_)) if down => {
                    "mariadbd is down, galera-start is running".into()
                }
                _ => member.message(),
            };
            format!("{}: {message}", member.code)
        };
        let unhealthy =
            self.members.iter().filter(|m| self.code != ClusterCode::Healthy && m.code != MemberCode::MemberOk);
        let members = group_by_key(unhealthy, describe).into_iter().map(|(members, description)| {
            wrap_indented("  ", &format!("{}: {description}", join_names(members.iter().map(|m| m.name.as_str()))))
        });
        members.chain(self.warnings.iter().map(|w| wrap_indented("", &format!("warning {}: {w}", w.code())))).collect()
    }
}

/// Diagnosis of one member, with its supporting evidence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberDiagnosis {
    pub name: String,
    /// The member's diagnosis code. It is the finding's code, except that a healthy member reachable only through a
    /// peer gets `ObserverPartitioned`.
    pub code: MemberCode,
    pub finding: MemberFinding,
    /// Peer that relayed this member's observation; `None` if the member was polled directly.
    pub relayed_by: Option<String>,
    /// Lower bound on how long the member has been in this state; `None` if unknown.
    pub age_secs: Option<u64>,
    pub evidence: Vec<MemberEvidence>,
}

impl MemberDiagnosis {
    /// Returns the operator-facing message for the finding, noting if the observation was relayed by a peer.
    pub fn message(&self) -> String {
        match (&self.finding, &self.relayed_by) {
            (MemberFinding::MemberOk, Some(by)) => {
                format!(
                    "serving clients (relayed by {by}), but not reachable from this VM: this VM's network is at fault"
                )
            }
            (finding, Some(by)) => format!("{finding} (relayed by {by}; not reachable from this VM)"),
            (finding, None) => finding.to_string(),
        }
    }

    /// Returns the evidence that the finding's message does not already contain.
    pub fn additional_evidence(&self) -> impl Iterator<Item = &MemberEvidence> {
        self.evidence.iter().filter(|evidence| !self.finding.message_includes_evidence(evidence))
    }
}

/// Returns true if the member called `name` is diagnosed as `MemberOk`.
pub fn is_member_healthy(members: &[MemberDiagnosis], name: &str) -> bool {
    members.iter().any(|m| m.name == name && m.code == MemberCode::MemberOk)
}

/// Diagnoses the cluster from one poll. `peers` holds the poll result of every expected member.
pub fn diagnose(cluster: &ClusterTopology, peers: &[PeerStatus]) -> Diagnosis {
    let mut snapshot = ClusterSnapshot::new(cluster, peers);
    let diagnose_members =
        |snapshot: &ClusterSnapshot| peers.iter().map(|peer| member_rules::diagnose_member(snapshot, peer)).collect();
    snapshot.member_diagnoses = diagnose_members(&snapshot);
    let matched = cluster_rules::first_matching_rule(&snapshot);
    let code = matched.finding.code();
    if code == ClusterCode::DivergentHistories {
        snapshot.has_diverged = true;
        snapshot.member_diagnoses = diagnose_members(&snapshot);
    }
    let advice = matched.advice.unwrap_or_else(|| advice::default_advice(code));
    let advice = advice::adjust_advice_for_invalid_responses(&snapshot, advice);
    Diagnosis {
        code,
        class: health_class::classify_health(code, &snapshot),
        finding: matched.finding,
        age_secs: condition_age::cluster_condition_age_secs(&snapshot, code),
        advice: maintenance::adjust_advice_for_maintenance(&snapshot, code, advice),
        evidence: matched.evidence,
        needs_second_poll: condition_age::needs_second_poll(&snapshot, code, &snapshot.member_diagnoses),
        confidence: matched.confidence.unwrap_or_else(|| snapshot.confidence()),
        warnings: warning_rules::collect_warnings(&snapshot, code),
        members: snapshot.member_diagnoses,
    }
}
