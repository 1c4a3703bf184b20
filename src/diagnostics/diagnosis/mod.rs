//! What it all means: one code for the cluster, one for each member, and what to do. The sentences and the page are
//! made of these values in `words`.
//!
//! A cluster has exactly one diagnosis: the first of [`cluster_rules::RULES`] that fits. What else there is
//! to say becomes a warning. Whether something *may* be done is asked of the rules that answer that
//! ([`super::bootstrap`], [`super::join`], [`super::restore`]), and not answered here.
//!
//! [`diagnose`] is one look. Where that is not enough, it says so, and [`confirmed`] puts two together.
//!
//! | question | answered in |
//! |---|---|
//! | which codes are there? | [`codes`] |
//! | what may be found, with its evidence? | [`cluster_finding`], [`member_finding`], [`warning`], [`grounds`] |
//! | what do several observations show together? | [`facts`] |
//! | how is a member? | [`member_rules`] |
//! | how is the cluster? | [`cluster_rules`]; where nobody is primary, [`no_primary`] |
//! | what should be known besides? | [`warnings`]; what hurts at the next failure, [`fitness`] |
//! | how bad is it, as an exit code? | [`class`] |
//! | what to run, and what never? | [`advice`] |
//! | since when, and is one look enough? | [`since`], [`second_look`] |
//! | what does maintenance change about it? Nothing but the advice | [`maintained`] |

pub mod advice;
mod cluster_finding;
mod cluster_rules;
mod codes;
mod confirm;
mod context;
mod duration;
mod evidence;
mod health_class;
mod maintenance;
mod member_finding;
mod member_rules;
mod no_primary_rules;
mod risk_rules;
#[cfg(test)]
mod tests;
mod warning;
mod warning_rules;

use std::fmt;

use protocol::format::group_by_key;
use protocol::shell_commands::ShellCommand;
use protocol::text::wrap_indented;
use protocol::types::member::{ClusterTopology, join_names};
use protocol::types::observation::PeerStatus;
use serde::{Serialize, Serializer};

pub use self::advice::OperatorAdvice;
use self::advice::OperatorStep;
pub use self::cluster_finding::{ClusterFinding, ClusterShutdownKind, LikelyCause, WriteStallCause};
pub use self::codes::{ClusterCode, DiagnosisConfidence, MemberCode, WarningCode};
pub use self::confirm::{confirm_diagnosis, mark_flow_control_pauses};
use self::context::ClusterSnapshot;
pub use self::evidence::{BrokenPeerLink, ClusterEvidence, MemberConfigMismatch, MemberEvidence};
pub use self::health_class::HealthClass;
pub use self::member_finding::{DiskFault, EvictionOutcome, MemberFinding, MemberSupervision};
pub use self::warning::{AbsentArbitrator, ClusterWarning};

/// The diagnosis of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnosis {
    /// What it is: the finding's code.
    pub code: ClusterCode,
    /// How bad that is, and who can end it.
    pub class: HealthClass,
    /// The same, with its evidence.
    pub finding: ClusterFinding,
    /// For how many seconds at least it has been so, where anybody knows.
    pub age_secs: Option<u64>,
    /// What to do, what happens by itself, and what never to do.
    pub advice: OperatorAdvice,
    /// What it rests on.
    pub evidence: Vec<ClusterEvidence>,
    /// How sure it is (S15, S23).
    pub confidence: DiagnosisConfidence,
    /// Whether one look is not enough for this.
    pub needs_second_poll: bool,
    /// What should be known besides.
    pub warnings: Vec<ClusterWarning>,
    /// Each member, in the order of the configuration.
    pub members: Vec<MemberDiagnosis>,
}

impl Serialize for Diagnosis {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let warning = |w: &ClusterWarning| WarningJson { code: w.code(), message: w.to_string() };
        DiagnosisJson {
            code: self.code,
            class: self.class,
            message: self.finding.to_string(),
            duration_secs: self.age_secs,
            advice: advice_to_json(&self.advice),
            evidence: self.evidence.iter().map(ToString::to_string).collect(),
            confidence: self.confidence,
            needs_confirmation: self.needs_second_poll,
            warnings: self.warnings.iter().map(warning).collect(),
            members: self.members.iter().map(member_to_json).collect(),
        }
        .serialize(serializer)
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render_headline_and_advice())?;
        self.member_and_warning_lines().iter().try_for_each(|note| write!(f, "\n{note}"))
    }
}

impl Diagnosis {
    /// The same without advice.
    pub fn render_without_advice(&self) -> String {
        [vec![self.render_headline()], self.member_and_warning_lines()].concat().join("\n")
    }

    fn render_headline(&self) -> String {
        let confidence = match self.confidence {
            DiagnosisConfidence::Certain => String::new(),
            other => format!(" ({other})"),
        };
        wrap_indented("", &format!("{}: {}{confidence}.", self.code, self.finding))
    }

    /// What it is, and what to do.
    pub(crate) fn render_headline_and_advice(&self) -> String {
        let mut lines = vec![self.render_headline()];
        if self.code != ClusterCode::Healthy {
            lines.extend(self.advice.render_lines());
        }
        lines.join("\n")
    }

    /// The unhealthy members, then the warnings.
    pub(crate) fn member_and_warning_lines(&self) -> Vec<String> {
        // Where no member is primary, all wait for what was just said of the cluster.
        let down = matches!(self.class, HealthClass::DownRecoverable | HealthClass::DownNeedsOperator);
        let describe = |member: &MemberDiagnosis| {
            let message = match &member.finding {
                MemberFinding::MemberDown(MemberSupervision::Supervised(_)) if down => {
                    "its mariadbd is down, and galera-start runs".into()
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

/// The diagnosis of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberDiagnosis {
    /// The member.
    pub name: String,
    /// What it is: the finding's code, but that of our network where it is well and not reached from here.
    pub code: MemberCode,
    /// The same, with its evidence.
    pub finding: MemberFinding,
    /// Who passed its word on, where it is not reached from here.
    pub relayed_by: Option<String>,
    /// For how many seconds at least it has been so, where anybody knows.
    pub age_secs: Option<u64>,
    /// What it rests on.
    pub evidence: Vec<MemberEvidence>,
}

impl MemberDiagnosis {
    /// What is found of it, in a sentence.
    pub fn message(&self) -> String {
        match (&self.finding, &self.relayed_by) {
            (MemberFinding::MemberOk, Some(by)) => {
                format!("it serves, as it told {by}; it is not reached from here: the network here is at fault")
            }
            (finding, Some(by)) => format!("{finding} (told to {by}; it is not reached from here)"),
            (finding, None) => finding.to_string(),
        }
    }

    /// What it rests on, without what the sentence says already.
    pub fn additional_evidence(&self) -> impl Iterator<Item = &MemberEvidence> {
        self.evidence.iter().filter(|evidence| !self.finding.already_states(evidence))
    }
}

/// Whether nothing is wrong with the one of these that has this name.
pub fn is_member_healthy(members: &[MemberDiagnosis], name: &str) -> bool {
    members.iter().any(|m| m.name == name && m.code == MemberCode::MemberOk)
}

/// Concludes from what was seen of every expected member.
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
    Diagnosis {
        code,
        class: health_class::classify_health(code, &snapshot),
        finding: matched.finding,
        age_secs: duration::cluster_state_age_secs(&snapshot, code),
        advice: maintenance::adjust_advice_for_maintenance(
            &snapshot,
            code,
            matched.advice.unwrap_or_else(|| advice::default_advice(code)),
        ),
        evidence: matched.evidence,
        needs_second_poll: duration::needs_second_poll(&snapshot, code, &snapshot.member_diagnoses),
        confidence: matched.confidence.unwrap_or_else(|| snapshot.confidence()),
        warnings: warning_rules::collect_warnings(&snapshot, code),
        members: snapshot.member_diagnoses,
    }
}

#[derive(Serialize)]
struct DiagnosisJson {
    code: ClusterCode,
    class: HealthClass,
    message: String,
    duration_secs: Option<u64>,
    advice: AdviceJson,
    evidence: Vec<String>,
    confidence: DiagnosisConfidence,
    needs_confirmation: bool,
    warnings: Vec<WarningJson>,
    members: Vec<MemberDiagnosisJson>,
}

#[derive(Serialize)]
struct AdviceJson {
    first_steps: String,
    automatic: String,
    prevented_by: Option<String>,
    last_resort: Option<String>,
    commands: Vec<CommandJson>,
    never: &'static str,
}

#[derive(Serialize)]
struct CommandJson {
    member: Option<String>,
    command: String,
    last_resort: bool,
}

#[derive(Serialize)]
struct WarningJson {
    code: WarningCode,
    message: String,
}

#[derive(Serialize)]
struct MemberDiagnosisJson {
    name: String,
    code: MemberCode,
    message: String,
    duration_secs: Option<u64>,
    evidence: Vec<String>,
}

fn member_to_json(member: &MemberDiagnosis) -> MemberDiagnosisJson {
    MemberDiagnosisJson {
        name: member.name.clone(),
        code: member.code,
        message: member.message(),
        duration_secs: member.age_secs,
        evidence: member.additional_evidence().map(ToString::to_string).collect(),
    }
}

fn advice_to_json(advice: &OperatorAdvice) -> AdviceJson {
    let to_json = |ShellCommand { member, command_line: command }: ShellCommand, last_resort: bool| CommandJson {
        member,
        command,
        last_resort,
    };
    let first = advice.steps.iter().flat_map(OperatorStep::shell_commands).map(|command| to_json(command, false));
    let last = advice.last_resort.iter().filter_map(|last| Some(to_json(last.shell_command()?, true)));
    AdviceJson {
        first_steps: advice.first_steps_text(),
        automatic: advice.automatic_action_text(),
        prevented_by: advice.blocked_by.as_ref().map(ToString::to_string),
        last_resort: advice.last_resort_text(),
        commands: first.chain(last).collect(),
        never: advice.forbidden_action_text(),
    }
}
