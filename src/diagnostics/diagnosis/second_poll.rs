//! Confirms a diagnosis with a second poll, which filters out brief delays and pauses and shows whether replication is
//! advancing.

use std::sync::Arc;

use protocol::timers::SUSPECT_TIMEOUT;
use protocol::types::observation::{PeerStatus, PollResult};

use super::cluster_diagnosis::Diagnosis;
use super::cluster_finding::ClusterFinding;
use super::cluster_snapshot::ClusterSnapshot;
use super::codes::{ClusterCode, DiagnosisConfidence, MemberCode};
use super::evidence::ClusterEvidence;
use super::health_class::HealthClass;
use super::member_evidence::MemberEvidence;
use super::member_finding::MemberFinding;

/// Replication counts as stalled if flow control paused it for at least this percentage of the time between two polls.
const STALLED_PAUSE_PERCENT: u64 = 80;

/// Returns true if the diagnosis could be transient, such as a delayed member or a brief pause.
pub(super) fn needs_second_poll(snapshot: &ClusterSnapshot, finding: &ClusterFinding) -> bool {
    let view_age = snapshot.primary_members().filter_map(|(o, _)| o.supervisor.status()?.view_age_secs).min();
    let has_transient_member = snapshot.unhealthy_members().any(|member| match (member.code, &member.finding) {
        (_, MemberFinding::CausingFlowControl { .. } | MemberFinding::SqlHung) => true,
        (_, MemberFinding::AccessDenied | MemberFinding::AdminAccountMissing) => false,
        (MemberCode::SqlFailing, _) => true,
        (MemberCode::MemberLost | MemberCode::AgentUnreachable, _) => view_age < Some(SUSPECT_TIMEOUT.as_secs()),
        _ => false,
    });
    let is_transient = match finding.code() {
        ClusterCode::NoAgentReachable
        | ClusterCode::SplitBrain
        | ClusterCode::NoWriter
        | ClusterCode::WritesStalled
        | ClusterCode::ApplierDeadlock
        | ClusterCode::MembersUnreachable => true,
        ClusterCode::Healthy | ClusterCode::MembersDiffer => {
            // Between flow control pauses the receive queue stays near `gcs.fc_limit`, which defaults to 16.
            let has_queue = snapshot.primary_members().any(|(_, w)| w.local_recv_queue >= 10);
            has_queue || !snapshot.view_mismatch_evidence().is_empty()
        }
        _ => matches!(finding, ClusterFinding::AgentsUnreachable { .. } | ClusterFinding::Unknown),
    };
    is_transient || has_transient_member
}

/// Returns the second poll with `flow_control_active` set on all members if replication was paused for most of the
/// interval. Flow control lets a few writes through between pauses, so a single poll can miss the stall.
pub(super) fn with_sustained_flow_control_marked(
    before: &[PeerStatus],
    now: &[PeerStatus],
    interval_secs: u64,
) -> Vec<PeerStatus> {
    let is_mostly_paused = |evidence: &ClusterEvidence| {
        matches!(evidence, ClusterEvidence::ReplicationProgress { paused_percent, .. }
            if *paused_percent >= STALLED_PAUSE_PERCENT)
    };
    let mut peers = now.to_vec();
    if replication_progress(before, now, interval_secs).iter().any(is_mostly_paused) {
        for peer in &mut peers {
            if let PollResult::Ok(observation) = &mut peer.poll_result {
                Arc::make_mut(observation).wsrep.iter_mut().for_each(|wsrep| wsrep.flow_control_active = true);
            }
        }
    }
    peers
}

/// Returns the second poll's diagnosis, with its confidence and evidence updated by comparison with the first poll,
/// taken `interval_secs` earlier.
pub(crate) fn confirm_diagnosis(
    first: (&Diagnosis, &[PeerStatus]),
    second: Diagnosis,
    peers: &[PeerStatus],
    interval_secs: u64,
) -> Diagnosis {
    let mut diagnosis = second;
    let (before, before_peers) = first;
    if before.code == diagnosis.code {
        diagnosis.evidence.push(ClusterEvidence::ConfirmedBySecondPoll(interval_secs));
        // These were unconfirmed only because they had been seen in a single poll.
        let has_no_writer = matches!(
            diagnosis.finding,
            ClusterFinding::PrimaryWithoutWriter(_)
                | ClusterFinding::OnlyDifferingCandidates(_)
                | ClusterFinding::WriterUnreached(_)
        );
        if diagnosis.code == ClusterCode::WritesStalled || has_no_writer {
            diagnosis.confidence = DiagnosisConfidence::Certain;
        }
    } else {
        diagnosis.evidence.push(ClusterEvidence::PreviousFinding(interval_secs, before.finding.clone()));
        if diagnosis.confidence == DiagnosisConfidence::Certain {
            diagnosis.confidence = DiagnosisConfidence::Unconfirmed;
        }
    }
    for now in &mut diagnosis.members {
        if let Some(previous) = before.members.iter().find(|m| m.name == now.name && m.code != now.code) {
            now.evidence.push(MemberEvidence::PreviousFinding(interval_secs, Box::new(previous.finding.clone())));
        }
    }
    let progress = replication_progress(before_peers, peers, interval_secs);
    // One poll cannot tell flow control that slows writes from flow control that blocks them.
    let has_commits =
        progress.iter().any(|it| matches!(it, ClusterEvidence::ReplicationProgress { transactions: 1.., .. }));
    let is_lasting_stall = [before.code, diagnosis.code] == [ClusterCode::WritesStalled; 2];
    if is_lasting_stall && !has_commits && diagnosis.class == HealthClass::Degraded {
        diagnosis.class = HealthClass::of_blocked_writes(&diagnosis.advice);
    }
    diagnosis.evidence.extend(progress);
    diagnosis.needs_second_poll = false;
    diagnosis
}

/// Reports, for each primary member, the transactions applied and the share of time paused between two polls.
fn replication_progress(before: &[PeerStatus], now: &[PeerStatus], interval_secs: u64) -> Vec<ClusterEvidence> {
    let pairs = before.iter().zip(now).filter_map(|(b, n)| Some((&n.member.name, b.observation()?, n.observation()?)));
    let evidence = pairs.filter_map(|(name, before, now)| {
        let (old, new) = (before.wsrep.as_ref()?, now.wsrep.as_ref().filter(|w| w.is_primary())?);
        let transactions = new.last_committed?.checked_sub(old.last_committed?)?;
        let paused = new.flow_control_paused_ns?.checked_sub(old.flow_control_paused_ns?)?;
        // The interval is rounded down to whole seconds, so the quotient can exceed 100.
        let paused_percent = (paused / (interval_secs.max(1) * 10_000_000)).min(100);
        Some(ClusterEvidence::ReplicationProgress { member: name.clone(), transactions, interval_secs, paused_percent })
    });
    evidence.collect()
}

#[cfg(test)]
mod tests {
    use galera::wsrep::WsrepStatus;
    use protocol::fixtures::*;

    use super::*;
    use crate::diagnosis::diagnose;

    // Covers: S10
    #[test]
    fn poll_between_flow_control_pauses_is_not_healthy() {
        let poll = |queue: u64, ms: u64| {
            let set =
                |w: &mut WsrepStatus| (w.local_recv_queue, w.flow_control_paused_ns) = (queue, Some(ms * 1_000_000));
            [0, 1, 2].map(|n| reachable(primary_member(n, 9, &[0, 1, 2]).with_wsrep(set)))
        };
        assert_eq!(
            [9, 10].map(|queue| diagnose(&cluster_of_size(3), &poll(queue, 0)).needs_second_poll),
            [false, true]
        );
        let codes = [3900, 4000].map(|ms| {
            diagnose(&cluster_of_size(3), &with_sustained_flow_control_marked(&poll(0, 0), &poll(10, ms), 5)).code
        });
        assert_eq!(codes, [ClusterCode::Healthy, ClusterCode::WritesStalled]);
    }
}
