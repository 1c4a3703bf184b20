//! The diagnosis of one member.

use protocol::supervisor::activity_text::ServerActivity;
use protocol::types::observation::StartMode;

use super::codes::MemberCode;
use super::member_evidence::MemberEvidence;
use super::member_finding::{MemberFinding, SupervisorPresence};

/// Diagnosis of one member, with its supporting evidence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberDiagnosis {
    pub name: String,
    /// The member's diagnosis code. It is the finding's code, except that a healthy member reachable only through a
    /// peer gets `NetworkFault`.
    pub code: MemberCode,
    pub finding: MemberFinding,
    /// Peer that relayed this member's observation; `None` if the member was polled directly.
    pub relayed_by: Option<String>,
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

impl MemberFinding {
    /// Returns true if the finding's message already contains this evidence, so that it need not be listed again.
    fn message_includes_evidence(&self, evidence: &MemberEvidence) -> bool {
        match (self, evidence) {
            (
                MemberFinding::MemberDown(SupervisorPresence::Supervised(detail)),
                MemberEvidence::SupervisorDetail(same),
            ) => detail == same,
            (MemberFinding::InconsistentAfterFailedDdl { obstacle, .. }, MemberEvidence::SupervisorDetail(detail)) => {
                obstacle.is_some() || *detail == ServerActivity::Inconsistent.to_string()
            }
            (
                MemberFinding::Inconsistent { .. } | MemberFinding::InconsistentLikeAllReachable { .. },
                MemberEvidence::SupervisorDetail(detail),
            ) => *detail == ServerActivity::Inconsistent.to_string(),
            (MemberFinding::StartingSqlNotOpen { .. }, MemberEvidence::SupervisorDetail(detail)) => {
                *detail == ServerActivity::Starting(StartMode::Join).to_string()
            }
            (MemberFinding::IdentityMismatch(reason), MemberEvidence::Unreachable(same)) => reason == same,
            (
                MemberFinding::TlsFailure(line) | MemberFinding::AheadOfCluster(line),
                MemberEvidence::ErrorLogLine(same, _),
            ) => line == same,
            (MemberFinding::MemberCrashLoop { last_exit: Some(end), .. }, MemberEvidence::LastExit(same)) => {
                end == same
            }
            (MemberFinding::MemberLost(by), MemberEvidence::UnreachableFrom(same)) => by == same,
            (
                MemberFinding::AgentUnreachableJobsStopped,
                MemberEvidence::Unreachable(_) | MemberEvidence::GaleraPortProbe(_),
            ) => true,
            (
                MemberFinding::AgentUnreachableServerUp { in_primary_component: true },
                MemberEvidence::InPrimaryComponent,
            ) => true,
            (
                MemberFinding::AgentUnreachableServerUp { in_primary_component: false },
                MemberEvidence::GaleraPortProbe(_),
            ) => true,
            _ => false,
        }
    }
}
