//! What a cluster rule returns when it matches.

use super::advice::OperatorAdvice;
use super::cluster_finding::ClusterFinding;
use super::codes::DiagnosisConfidence;
use super::evidence::ClusterEvidence;

/// Result of a cluster diagnosis rule that matched.
pub(super) struct ClusterRuleMatch {
    pub(super) finding: ClusterFinding,
    /// Advice specific to this situation; `None` selects the standard advice for the code.
    pub(super) advice: Option<OperatorAdvice>,
    pub(super) evidence: Vec<ClusterEvidence>,
    /// Confidence of this diagnosis; `None` selects the default, which depends on how many members are reachable.
    pub(super) confidence: Option<DiagnosisConfidence>,
}

impl ClusterRuleMatch {
    pub(super) fn new(finding: ClusterFinding, evidence: Vec<ClusterEvidence>) -> ClusterRuleMatch {
        ClusterRuleMatch { finding, advice: None, evidence, confidence: None }
    }

    pub(super) fn with_advice(self, advice: OperatorAdvice) -> ClusterRuleMatch {
        ClusterRuleMatch { advice: Some(advice), ..self }
    }
}
