//! The cluster from which a forecast begins.

use crate::cluster::member::Cluster;
use crate::cluster::observation::{MemberView, Observation};
use crate::cluster::primary::{Primaries, primaries};
use crate::galera::position::Position;

/// Each agent makes a forecast every ten seconds, and the pairs grow with the square.
const MOST: usize = 15;

/// Why nothing is forecast.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoForecast {
    /// There is not exactly one primary component, with a history: the failure has come already.
    NotServing,
    /// Galera counts other votes than those that are seen with all of their data.
    VotesUnknown,
    /// `pc.ignore_sb` or `pc.ignore_quorum` is on: both sides of a cut may take writes.
    QuorumIgnored,
    /// There are more members than this.
    MoreThan(usize),
}

/// One primary component, of which all votes are known.
pub(super) struct Today<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) views: &'a [MemberView],
    /// Its members, then its arbitrators.
    pub(super) voters: Vec<String>,
    /// Where it stands. Members were asked at different moments; a failure meets all at the same one.
    pub(super) position: Position,
}

impl<'a> Today<'a> {
    pub(super) fn of(cluster: &'a Cluster, views: &'a [MemberView]) -> Result<Today<'a>, NoForecast> {
        if cluster.members.len() > MOST {
            return Err(NoForecast::MoreThan(MOST));
        }
        let seen = || views.iter().filter_map(MemberView::seen);
        let Primaries::One(primary) = primaries(seen()) else { return Err(NoForecast::NotServing) };
        if seen().filter_map(|o| o.wsrep.as_ref()).any(|w| !w.quorum_ignored.is_empty()) {
            return Err(NoForecast::QuorumIgnored);
        }
        let position = primary.history.and_then(|it| Position::new(it, primary.seqno)).ok_or(NoForecast::NotServing)?;
        let whole = |o: &&Observation| o.wsrep.as_ref().is_some_and(|w| w.is_primary() && w.local_state.has_data());
        let votes = |name: &&String| seen().flat_map(|o| &o.arbitrators).any(|w| w.name == **name && w.votes());
        let arbitrators = cluster.arbitrators.iter().map(|a| &a.name).filter(votes);
        let voters: Vec<String> = seen().filter(whole).map(|o| &o.member.name).chain(arbitrators).cloned().collect();
        if primary.changing || voters.len() != primary.size as usize + primary.arbitrators as usize {
            return Err(NoForecast::VotesUnknown);
        }
        Ok(Today { cluster, views, voters, position })
    }

    /// The members that vote.
    pub(super) fn serving(&self) -> impl Iterator<Item = &Observation> {
        self.views.iter().filter_map(MemberView::seen).filter(|o| self.voters.contains(&o.member.name))
    }

    /// All members and arbitrators.
    pub(super) fn all(&self) -> Vec<String> {
        self.cluster.placed().map(|(name, _)| name.to_owned()).collect()
    }

    /// Those of them that do not vote.
    pub(super) fn out(&self) -> Vec<String> {
        self.all().into_iter().filter(|name| !self.voters.contains(name)).collect()
    }

    /// Whether these go on where all others fall silent at once: more than half of the votes (`have_quorum` in
    /// gcomm/src/pc_proto.cpp; the job refuses `pc.weight`), and data among them.
    pub(super) fn go_on(&self, side: &[String]) -> bool {
        let votes = self.voters.iter().filter(|name| side.contains(name)).count();
        2 * votes > self.voters.len() && self.serving().any(|o| side.contains(&o.member.name))
    }
}
