//! The current state of the cluster, to which the forecast applies each failure.

use std::fmt;

use galera::position::Position;
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::observation::{Observation, PeerStatus};

/// Largest cluster that gets a forecast. Every agent computes one every ten seconds, and the number of two-VM failures
/// grows quadratically.
const MAX_FORECAST_MEMBERS: usize = 15;

/// Reason why no failure forecast can be made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ForecastUnavailable {
    /// There is not exactly one primary component with a valid state UUID, so the cluster has already failed.
    NoSinglePrimary,
    /// Galera's cluster size does not match the reachable members with complete data plus the voting arbitrators.
    VotesUnknown,
    /// `pc.ignore_sb` or `pc.ignore_quorum` is enabled, so both sides of a partition could accept writes.
    QuorumIgnored,
    /// The cluster is too large to forecast. Holds the maximum number of members.
    TooManyMembers(usize),
}

impl fmt::Display for ForecastUnavailable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ForecastUnavailable::NoSinglePrimary => {
                f.write_str("No forecast: the cluster is down, split or not reachable now. Run `galera-ctl diagnose`.")
            }
            ForecastUnavailable::VotesUnknown => f.write_str(
                "No forecast: the voting members are unknown. A member is joining or leaving, an agent is not \
                 responding, or this configuration lacks an arbitrator. Run `galera-ctl status`, and try again.",
            ),
            ForecastUnavailable::QuorumIgnored => f.write_str(
                "No forecast: a member ignores the quorum. A network failure may split the cluster, and lose commits. \
                 Run `galera-ctl diagnose`.",
            ),
            ForecastUnavailable::TooManyMembers(max_members) => {
                write!(f, "No forecast: the cluster has more than {max_members} members.")
            }
        }
    }
}

/// Starting point of a forecast: a single primary component whose voters are all known.
pub(super) struct ForecastBaseline<'a> {
    pub(super) cluster: &'a ClusterTopology,
    pub(super) peers: &'a [PeerStatus],
    /// Names of the voting members, followed by the voting arbitrators.
    pub(super) voters: Vec<String>,
    /// The cluster's highest position. Used for all members, because they were polled at different times but would fail
    /// at the same time.
    pub(super) position: Position,
}

impl<'a> ForecastBaseline<'a> {
    pub(super) fn from_peers(
        cluster: &'a ClusterTopology,
        peers: &'a [PeerStatus],
    ) -> Result<ForecastBaseline<'a>, ForecastUnavailable> {
        if cluster.members.len() > MAX_FORECAST_MEMBERS {
            return Err(ForecastUnavailable::TooManyMembers(MAX_FORECAST_MEMBERS));
        }
        let observations = || peers.iter().filter_map(PeerStatus::observation);
        let PrimaryComponents::One(primary) = find_primary_components(observations()) else {
            return Err(ForecastUnavailable::NoSinglePrimary);
        };
        if observations().filter_map(|o| o.wsrep.as_ref()).any(|w| !w.quorum_override_options.is_empty()) {
            return Err(ForecastUnavailable::QuorumIgnored);
        }
        let position = primary
            .state_uuid
            .and_then(|state_uuid| Position::new(state_uuid, primary.max_seqno))
            .ok_or(ForecastUnavailable::NoSinglePrimary)?;
        let has_data =
            |o: &&Observation| o.wsrep.as_ref().is_some_and(|w| w.is_primary() && w.local_state.has_complete_state());
        let votes =
            |name: &&String| observations().flat_map(|o| &o.arbitrators).any(|w| w.name == **name && w.is_voting());
        let arbitrators = cluster.arbitrators.iter().map(|a| &a.name).filter(votes);
        let voters: Vec<String> =
            observations().filter(has_data).map(|o| &o.member.name).chain(arbitrators).cloned().collect();
        if primary.is_view_changing
            || voters.len() != primary.data_member_count as usize + primary.arbitrator_count as usize
        {
            return Err(ForecastUnavailable::VotesUnknown);
        }
        Ok(ForecastBaseline { cluster, peers, voters, position })
    }

    pub(super) fn voting_members(&self) -> impl Iterator<Item = &Observation> {
        self.peers.iter().filter_map(PeerStatus::observation).filter(|o| self.voters.contains(&o.member.name))
    }

    /// Returns the names of all configured members and arbitrators.
    pub(super) fn instance_names(&self) -> Vec<String> {
        self.cluster.member_and_arbitrator_azs().map(|(name, _)| name.to_owned()).collect()
    }

    pub(super) fn non_voters(&self) -> Vec<String> {
        self.instance_names().into_iter().filter(|name| !self.voters.contains(name)).collect()
    }

    /// Returns true if `partition` stays primary when all other instances fail at once. It needs a data member and more
    /// than half of the votes (`have_quorum` in gcomm/src/pc_proto.cpp; the job rejects `pc.weight`).
    pub(super) fn keeps_quorum(&self, partition: &[String]) -> bool {
        let votes = self.voters.iter().filter(|name| partition.contains(name)).count();
        2 * votes > self.voters.len() && self.voting_members().any(|o| partition.contains(&o.member.name))
    }
}
