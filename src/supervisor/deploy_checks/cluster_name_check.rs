//! Refuses to start a member whose `cluster_name` differs from that of the running cluster.
//!
//! Galera rejects a member with another name, so a rolling deploy cannot rename a cluster. The rule compares configured
//! names, because the Galera group has a different one after each bootstrap. It uses no persistent state, so a
//! stopped cluster can be renamed, and a backup can be restored under any name.

use std::fmt;

use galera::wsrep::WsrepStatus;
use protocol::types::observation::{Observation, PeerStatus};

/// The refusal to start with a `cluster_name` that no member of the primary component has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterRenameRefused {
    configured_name: String,
    running_name: String,
    peer: String,
}

impl fmt::Display for ClusterRenameRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ClusterRenameRefused { configured_name, running_name, peer } = self;
        write!(
            f,
            "cluster_name is {configured_name:?}, but {peer} is running in the cluster {running_name:?}, which cannot \
             be renamed while it runs. Set cluster_name back to {running_name:?} and deploy again. To rename the \
             cluster, run `bosh stop`, deploy the new name, and run `bosh start`"
        )
    }
}

/// Refuses if some peers are in a primary component and none of them has the name `configured_name`.
pub fn check_cluster_name(configured_name: &str, others: &[PeerStatus]) -> Result<(), ClusterRenameRefused> {
    let is_primary = |peer: &&Observation| peer.wsrep.as_ref().is_some_and(WsrepStatus::is_primary);
    let primaries = || others.iter().filter_map(PeerStatus::observation).filter(is_primary);
    match primaries().next() {
        Some(peer) if primaries().all(|peer| peer.member.cluster_name != configured_name) => {
            Err(ClusterRenameRefused {
                configured_name: configured_name.to_owned(),
                running_name: peer.member.cluster_name.clone(),
                peer: peer.member.name.clone(),
            })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use protocol::fixtures::*;

    use super::*;

    #[test]
    fn cluster_name_may_change_only_while_no_peer_is_primary() {
        let primary = |index| primary_member(index, 9, &[1, 2]);
        let renamed = primary(2).with(|o| o.member.cluster_name = "new".into());
        let isolated = primary(1).with(|o| o.process.as_mut().unwrap().group_name = Some("galera~abc123".into()));
        let rows = [
            ("galera", vec![reachable(primary(1))], true, "an ordinary deploy"),
            ("new", vec![unreachable_peer(1), reachable(primary(2))], false, "a rolling rename"),
            ("new", vec![refusing_peer(1), reachable(down_member(2, 9))], true, "the cluster is stopped"),
            ("new", vec![], true, "a single member"),
            ("new", vec![reachable(primary(1)), reachable(renamed)], true, "a peer already has the name"),
            ("galera", vec![reachable(isolated)], true, "after a forced bootstrap"),
        ];
        check_all_rows(rows, |(name, others, is_allowed, case)| {
            assert_eq!(check_cluster_name(name, &others).is_ok(), is_allowed, "{case}");
        });
    }
}
