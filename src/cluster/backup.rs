//! Who takes the cluster's backup? All that ask find the same member, so that one does.

use super::health::hindrance_begins;
use super::member::{Cluster, Member};
use super::observation::{MemberView, Observation};
use super::primary::{Primaries, primaries};
use crate::galera::wsrep::LocalState;

/// Why nobody takes a backup now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NobodyTakes {
    /// There is no primary component: what a member has may not be what the cluster has committed.
    NoPrimary,
    /// There are two.
    SplitBrain,
    /// None of these members of it serves without hindrance.
    NobodyWhole(Vec<String>),
}

/// The last member of the configuration that serves, and whose disks take writes. Proxies send clients to the first
/// that is fit, so this one is missed least. While it takes the backup it is a donor, then it catches up, and is still
/// the one for whoever asks later.
pub fn taker<'a>(cluster: &'a Cluster, views: &[MemberView]) -> Result<&'a Member, NobodyTakes> {
    let primary = match primaries(views.iter().filter_map(MemberView::seen)) {
        Primaries::One(primary) => primary,
        Primaries::None => return Err(NobodyTakes::NoPrimary),
        Primaries::Split(_) => return Err(NobodyTakes::SplitBrain),
    };
    let has_all = |o: &Observation| {
        let state = o.wsrep.as_ref().filter(|wsrep| wsrep.is_primary()).map(|wsrep| wsrep.local_state);
        matches!(state, Some(LocalState::Synced | LocalState::Donor | LocalState::Joined)) && !hindrance_begins(o)
    };
    let seen = |member: &Member| views.iter().find(|view| view.member.name == member.name).and_then(MemberView::seen);
    let whole = |member: &&Member| seen(member).is_some_and(has_all);
    cluster.members.iter().rfind(whole).ok_or(NobodyTakes::NobodyWhole(primary.members))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::{self, *};
    use crate::galera::wsrep::ClusterStatus;
    use crate::rows::every;

    #[test]
    fn the_last_that_is_whole_takes_it() {
        let synced = |n| primary(n, 9, &[0, 1, 2]);
        let gives = |n| synced(n).state(ClusterStatus::Primary, LocalState::Donor);
        let full = |n| synced(n).with(|o: &mut Observation| o.host.tmp_fault = Some("/tmp: full".into()));
        let all = || vec!["mysql/0".to_owned(), "mysql/1".to_owned(), "mysql/2".to_owned()];
        let rows = [
            (vec![synced(0), synced(1), synced(2)], Ok("mysql/2"), "all are"),
            (vec![synced(0), synced(1), gives(2)], Ok("mysql/2"), "it is at it, or gives its state"),
            (vec![synced(0), full(1), down(2, 9)], Ok("mysql/0"), "a disk is full, and one is down"),
            (vec![full(0), full(1), full(2)], Err(NobodyTakes::NobodyWhole(all())), "all disks are full"),
            (vec![down(0, 9), down(1, 9), down(2, 9)], Err(NobodyTakes::NoPrimary), "nobody is primary"),
        ];
        every(rows, |(seen, expected, why)| {
            let (cluster, views): (_, Vec<MemberView>) = (cluster(3), seen.into_iter().map(situation::seen).collect());
            let found = taker(&cluster, &views).map(|member| member.name.as_str());
            assert_eq!(found, expected, "{why}");
        });
    }
}
