//! Galera's rule for the node whose position a new primary view continues from: `gcs_state_msg_get_quorum` in
//! `gcs/src/gcs_state_msg.cpp`. `quorum_traces` checks it against the logs of real clusters.
//!
//! The rule does not look for the highest seqno. After a loss of quorum it prefers the highest configuration number,
//! which counts primary views and starts again whenever all nodes of a component have restarted.

/// What a node reports in the state exchange that follows each primary view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateMessage {
    /// Whether the node comes from a primary component in which it was Joined, Synced or a donor.
    pub is_joined: bool,
    /// Whether the node had one of those states in the last primary component of its process.
    pub was_joined: bool,
    /// Whether the node comes from no primary component, and PC recovery or `pc.bootstrap` made the view primary.
    pub has_bootstrap_flag: bool,
    /// The configuration number of the process's last primary component; `None` if it has been in none.
    pub conf_id: Option<u32>,
    pub seqno: u64,
}

/// Returns the index of the node that the component continues from, or `None` if Galera fails to establish quorum.
pub fn select_representative(states: &[StateMessage]) -> Option<usize> {
    let nodes = || states.iter().enumerate();
    let inherited = nodes().filter(|(_, s)| s.is_joined).max_by_key(|(_, s)| (s.seqno, s.conf_id));
    let remerged = |is_candidate: fn(&StateMessage) -> bool| {
        nodes().filter(|(_, s)| is_candidate(s)).max_by_key(|(_, s)| (s.conf_id, s.seqno))
    };
    let representative =
        inherited.or_else(|| remerged(|s| s.was_joined)).or_else(|| remerged(|s| s.has_bootstrap_flag));
    representative.map(|(index, _)| index)
}
