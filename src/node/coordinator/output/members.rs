//! What became of the members in a recovery.

use protocol::coordinator::{
    BootstrapFailure, BootstrapRetryReason, JoinFailure, JoinStall, JointBootstrapFailure, NewCluster,
};
use protocol::rules::bootstrap::BootstrapMethod;
use protocol::types::member::ClusterTopology;
use protocol::types::observation::PeerStatus;

/// Gives names to members, which a recovery knows by their places.
pub struct MemberMessageFormatter<'a> {
    /// Who they are.
    pub cluster: &'a ClusterTopology,
    /// The latest that was seen of each.
    pub peers: &'a [PeerStatus],
}

impl<'a> MemberMessageFormatter<'a> {
    /// Why a step failed.
    pub fn failure_message(&self, failure: BootstrapFailure) -> String {
        match failure {
            BootstrapFailure::WriteCheckFailed(reason) => reason,
            BootstrapFailure::StopTimedOut(elapsed, members, refused) => {
                let up: Vec<String> =
                    members.iter().map(|member| self.activity_by_index(*member)).chain(refused).collect();
                let seconds = elapsed.as_secs();
                format!("not down with their positions found, and no further for {seconds} s: {}", up.join("; "))
            }
            BootstrapFailure::IntentNotPersisted(member) => {
                format!("{} has not written down what is to begin, so that nothing does", self.member_name(member))
            }
            BootstrapFailure::UnusableProof => "the proof names a member that is not held".into(),
            BootstrapFailure::StartStalled(member, reason) => {
                format!(
                    "waited for {} to be Synced: {}: {}",
                    self.member_name(member),
                    stall_message(reason),
                    self.activity_by_index(member)
                )
            }
            BootstrapFailure::NoSinglePrimary => "after the recovery there is not exactly one primary component".into(),
            BootstrapFailure::StateUuidMismatch => "after the recovery the members do not agree on one history".into(),
            BootstrapFailure::NotAllSynced(synced, failure) => {
                format!("after the recovery {synced} of {failure} members are Synced")
            }
        }
    }

    /// The last sentence of a recovery that came about.
    pub fn success_message(&self, new_cluster: &NewCluster) -> String {
        let proof = &new_cluster.proof;
        let position = proof.position().map_or("the beginning of a new history".to_owned(), |p| p.to_string());
        let notes: String = proof.notes().iter().map(|n| format!(" Note: {n}.")).collect();
        let excluded: String = proof.excluded_members().iter().map(|l| format!(" Left out: {l}.")).collect();
        let method = match proof.method() {
            BootstrapMethod::Bootstrap => "was bootstrapped",
            BootstrapMethod::Promote => "was promoted in place",
        };
        let summary = format!("{} {method} at {position}", proof.member());
        let size = self.cluster.members.len() - new_cluster.join_failures.len();
        if new_cluster.join_failures.is_empty() {
            return format!(
                "Recovered: {summary}, and all {size} members are Synced in one primary component; a write was seen on \
                 each.{notes}{excluded}"
            );
        }
        let unjoined =
            new_cluster.join_failures.iter().map(|(member, reason)| self.not_joined_message(*member, reason));
        format!(
            "Recovered in part: {summary}, and {size} members are Synced. Not joined: {}.{notes}{excluded}",
            unjoined.collect::<Vec<_>>().join("; ")
        )
    }

    fn not_joined_message(&self, member: usize, reason: &JoinFailure) -> String {
        match reason {
            JoinFailure::Unreachable => self.activity_by_index(member),
            JoinFailure::Refused(reason) => format!("{}: {reason}", self.member_name(member)),
            JoinFailure::Excluded => {
                format!(
                    "{}: an operator left it out; its galera-start decides ({})",
                    self.member_name(member),
                    self.activity_by_index(member)
                )
            }
            JoinFailure::RepeatedCrashes(times) => {
                format!(
                    "{}: its mariadbd died at each of its last {times} starts; it keeps trying",
                    self.member_name(member)
                )
            }
            JoinFailure::Stalled(reason) => {
                format!("{}: {}: {}", self.member_name(member), stall_message(*reason), self.activity_by_index(member))
            }
        }
    }

    /// What a recovery made, or found, and is no more.
    pub fn retry_reason_message(&self, retry_reason: &BootstrapRetryReason) -> String {
        match retry_reason {
            BootstrapRetryReason::CommandFailed(reason) => reason.clone(),
            BootstrapRetryReason::PrimaryLost(elapsed) => format!(
                "for {} s no member has been primary: the component fell while others joined it",
                elapsed.as_secs()
            ),
            BootstrapRetryReason::JointBootstrapFailed(reason) => self.joint_failure_message(reason),
            BootstrapRetryReason::ServerExited(member) => {
                format!("{} was to begin, and its mariadbd has ended", self.member_name(*member))
            }
            BootstrapRetryReason::PromotionTimedOut(member, elapsed) => {
                format!("{} was not primary {} s after it was promoted", self.member_name(*member), elapsed.as_secs())
            }
        }
    }

    /// Why members did not begin together.
    pub fn joint_failure_message(&self, reason: &JointBootstrapFailure) -> String {
        match reason {
            JointBootstrapFailure::CommandFailed(reason) => {
                format!("the members that were to begin together do not: {reason}")
            }
            JointBootstrapFailure::ViewNotFormed(elapsed) => format!(
                "{} s after their start the members that were to begin together had not found each other",
                elapsed.as_secs()
            ),
            JointBootstrapFailure::BootstrapMemberStopped => {
                "the member that was to begin was stopped in the moment in which the others found it".into()
            }
        }
    }

    /// The name of the member at this place.
    pub fn member_name(&self, member: usize) -> &'a str {
        self.cluster.members.get(member).map_or("a member", |m| m.name.as_str())
    }

    /// What a member was last seen to do, with its name.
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

/// What a member is doing, with its name.
pub fn describe_member_activity(peer: &PeerStatus) -> String {
    let activity = match peer.observation() {
        None => peer.unreachable_reason().unwrap_or_default(),
        Some(observation) => match (&observation.wsrep, observation.supervisor.status()) {
            (_, Some(supervisor)) => supervisor.detail.clone(),
            (Some(wsrep), None) => format!("{}, without a supervisor", wsrep.local_state_comment),
            (None, None) => "galera-start does not run".into(),
        },
    };
    format!("{}: {activity}", peer.member.name)
}
