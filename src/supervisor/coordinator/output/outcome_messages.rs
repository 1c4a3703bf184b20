//! Formats the coordinator's outcomes, which identify members by index, as messages with member names and statuses.

use protocol::coordinator::{BootstrapFailure, BootstrapRetryReason, BootstrappedCluster, JoinFailure, JoinStall};
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::observation::PeerStatus;

/// Formats coordinator outcomes for the operator, replacing member indexes with names and current activities.
pub struct MemberMessageFormatter<'a> {
    pub cluster: &'a ClusterTopology,
    /// Most recently polled status of each member.
    pub peers: &'a [PeerStatus],
}

impl<'a> MemberMessageFormatter<'a> {
    pub fn failure_message(&self, failure: BootstrapFailure) -> String {
        match failure {
            BootstrapFailure::WriteCheckFailed(reason) => reason,
            BootstrapFailure::StopTimedOut(elapsed, members, refused) => {
                let up: Vec<String> =
                    members.iter().map(|member| self.activity_by_index(*member)).chain(refused).collect();
                let seconds = elapsed.as_secs();
                format!("no progress for {seconds} s in stopping members and recovering positions: {}", up.join("; "))
            }
            BootstrapFailure::IntentNotPersisted(member) => {
                format!(
                    "{} did not persist the bootstrap intent, so nothing was bootstrapped",
                    self.member_name(member)
                )
            }
            BootstrapFailure::UnusableProof => "the bootstrap proof names a member that is not fenced".into(),
            BootstrapFailure::StartStalled(member, reason) => {
                format!(
                    "{} did not become Synced: {}: {}",
                    self.member_name(member),
                    stall_message(reason),
                    self.activity_by_index(member)
                )
            }
            BootstrapFailure::NoSinglePrimary => {
                "after the bootstrap there is not exactly one primary component".into()
            }
            BootstrapFailure::StateUuidMismatch => "after the bootstrap the members have different state UUIDs".into(),
            BootstrapFailure::NotAllSynced(synced, total) => {
                format!("after the bootstrap {synced} of {total} members are Synced")
            }
        }
    }

    /// Formats the final message of a successful bootstrap, including any members that did not join. `is_as_asked`
    /// is true if the operator excluded all of those.
    pub fn success_message(&self, new_cluster: &BootstrappedCluster, is_as_asked: bool) -> String {
        let proof = &new_cluster.proof;
        let position = proof.position().map_or("a new state UUID".to_owned(), |p| p.to_string());
        let notes: String = proof.notes().iter().map(|n| format!(" Note: {n}.")).collect();
        let excluded: String = proof.excluded_members().iter().map(|l| format!(" Excluded: {l}.")).collect();
        let summary = format!("{} was bootstrapped at {position}", proof.member());
        let size = self.cluster.members.len() - new_cluster.join_failures.len();
        if new_cluster.join_failures.is_empty() {
            return format!(
                "Recovered: {summary}, and all {size} members are Synced in one primary component; a write was seen on \
                 each.{notes}{excluded}"
            );
        }
        let unjoined =
            new_cluster.join_failures.iter().map(|(member, reason)| self.not_joined_message(*member, reason));
        let result = if is_as_asked { "Recovered" } else { "Recovered in part" };
        format!(
            "{result}: {summary}, and {size} members are Synced. Not joined: {}.{notes}{excluded}",
            unjoined.collect::<Vec<_>>().join("; ")
        )
    }

    fn not_joined_message(&self, member: usize, reason: &JoinFailure) -> String {
        match reason {
            JoinFailure::Unreachable => self.activity_by_index(member),
            JoinFailure::Refused(reason) => format!("{}: {reason}", self.member_name(member)),
            JoinFailure::Excluded => {
                format!(
                    "{}: not part of the bootstrap; its galera-start decides whether to join ({})",
                    self.member_name(member),
                    self.activity_by_index(member)
                )
            }
            JoinFailure::RepeatedCrashes(times) => {
                format!(
                    "{}: mariadbd crashed on each of its last {times} starts; still retrying",
                    self.member_name(member)
                )
            }
            JoinFailure::Stalled(reason) => {
                format!("{}: {}: {}", self.member_name(member), stall_message(*reason), self.activity_by_index(member))
            }
        }
    }

    /// Formats the reason why a bootstrap attempt has to be repeated.
    pub fn retry_reason_message(&self, retry_reason: &BootstrapRetryReason) -> String {
        match retry_reason {
            BootstrapRetryReason::CommandFailed(reason) => reason.clone(),
            BootstrapRetryReason::PrimaryLost(elapsed) => format!(
                "no member has been primary for {} s: the primary component was lost while members were joining",
                elapsed.as_secs()
            ),
            BootstrapRetryReason::ServerExited(member) => {
                format!("mariadbd exited on {}, the member being bootstrapped", self.member_name(*member))
            }
        }
    }

    /// Returns the name of the member at index `member` of the configured member list.
    pub fn member_name(&self, member: usize) -> &'a str {
        self.cluster.members.get(member).map_or("a member", |m| m.name.as_str())
    }

    /// Returns "name: activity" from the member's last polled status, or just the name if it was never polled.
    fn activity_by_index(&self, member: usize) -> String {
        let name = self.member_name(member);
        self.peers
            .iter()
            .find(|peer| peer.member.name == name)
            .map_or_else(|| name.to_owned(), describe_member_activity)
    }
}

fn stall_message(stall: JoinStall) -> String {
    let starts_suffix = stall.excessive_starts.map_or(String::new(), |starts| format!(", started {starts} times"));
    format!("no progress for {} s{starts_suffix}", stall.duration.as_secs())
}

/// Formats a member's name and current activity, or the reason why it is unreachable.
pub fn describe_member_activity(peer: &PeerStatus) -> String {
    let activity = match peer.observation() {
        None => peer.unreachable_reason().unwrap_or_default(),
        Some(observation) => match (&observation.wsrep, observation.supervisor.status()) {
            (_, Some(supervisor)) => supervisor.detail.clone(),
            (Some(wsrep), None) => format!("{}, without a supervisor", wsrep.local_state_comment),
            (None, None) => "galera-start is not running".into(),
        },
    };
    format!("{}: {activity}", peer.member.name)
}
