//! Rules for a member whose data differs from that of the others: which member a repair may copy, and when an SST must
//! keep the old data.

use super::data_rank::{DataRank, data_rank};
use super::donor_selection::donor_block_reason;
use crate::types::observation::{Observation, PeerStatus};

/// Reason why the member that an operator named cannot be the donor of a repair.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
#[displaydoc("{source} cannot be the source of the repair: {reason}")]
pub struct RepairSourceUnusable {
    pub source: String,
    reason: String,
}

/// Checks that `source` can send `own` an SST now, and returns the source's observation.
pub fn check_repair_source<'a>(
    own: &Observation,
    others: &'a [PeerStatus],
    source: &str,
) -> Result<&'a Observation, RepairSourceUnusable> {
    let unusable = |reason: &str| Err(RepairSourceUnusable { source: source.to_owned(), reason: reason.to_owned() });
    if source == own.member.name {
        return unusable("it is the member on this VM, whose data the repair replaces");
    }
    let Some(donor) = others.iter().find(|peer| peer.member.name == source).and_then(PeerStatus::observation) else {
        return unusable("its agent is not reachable");
    };
    if data_rank(donor) == DataRank::AccountsLost {
        unusable("it has lost its accounts")
    } else if !donor.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_primary() && wsrep.is_synced()) {
        unusable("it is not Synced in the primary component")
    } else if own.member.mariadb_series.is_some() && donor.member.mariadb_series > own.member.mariadb_series {
        unusable("it runs a newer MariaDB series")
    } else {
        donor_block_reason(donor).map_or(Ok(donor), |reason| unusable(&reason))
    }
}

/// Returns whether the data of `own` may differ from that of its donor, so that an SST must keep it.
///
/// Any known difference counts: a majority can be wrong, and a member that was down has not been compared.
pub fn may_differ(own: &Observation, others: &[PeerStatus]) -> bool {
    let mut statuses = others.iter().filter_map(PeerStatus::observation).chain([own]).map(|o| &o.consistency);
    statuses.any(|status| status.admin_account_missing || !status.differences.is_empty())
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::*;

    fn without_accounts(observation: Observation) -> Observation {
        observation.with(|o| o.consistency.admin_account_missing = true)
    }

    #[test]
    fn any_known_difference_makes_an_sst_keep_the_data() {
        let (own, donor) = (|| down_member(0, 5), || primary_of_three(1));
        let rows = [
            (own(), reachable(donor()), false),
            (own().differing(), unreachable_peer(1), true),
            (own(), reachable(donor().differing()), true),
            (own(), reachable(without_accounts(donor())), true),
        ];
        check_all_rows(rows, |(own, peer, expected)| assert_eq!(may_differ(&own, &[peer]), expected));
    }

    #[test]
    fn repair_source_is_another_synced_member_with_accounts() {
        let synced = || primary_member(1, 9, &[0, 1]);
        let rows = [
            (reachable(synced()), "mysql/1", ""),
            (reachable(synced()), "mysql/0", "it is the member on this VM, whose data the repair replaces"),
            (unreachable_peer(1), "mysql/1", "its agent is not reachable"),
            (reachable(down_member(1, 9)), "mysql/1", "it is not Synced in the primary component"),
            (reachable(donor_without_transfer(1, 9, &[0, 1])), "mysql/1", "it is not Synced in the primary component"),
            (reachable(synced().with_mariadb_11_8()), "mysql/1", "it runs a newer MariaDB series"),
            (reachable(without_accounts(synced())), "mysql/1", "it has lost its accounts"),
        ];
        check_all_rows(rows, |(peer, source, expected)| {
            let refusal = check_repair_source(&down_member(0, 9), &[peer], source).err();
            assert_eq!(refusal.map(|refusal| refusal.reason).unwrap_or_default(), expected);
        });
    }
}
