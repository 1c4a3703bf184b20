//! Rules for a member whose data differs from that of the others: which member a repair may copy, and when a join must
//! quarantine the data first.

use galera::position::Position;
use galera::wsrep::WsrepStatus;

use super::data_rank::{DataRank, data_rank};
use super::donor_selection::donor_block_reason;
use super::join::JoinAllowed;
use crate::types::observation::{Observation, PeerStatus};

/// The safety margin for an IST: the oldest 1/n of a donor's cached write sets do not count as available. The donor may
/// overwrite that part of its gcache between the poll and the joiner's request.
const GCACHE_MARGIN_DIVISOR: u64 = 10;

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

/// Changes an allowed join to quarantine the data first if the member's copy may be the only correct one and an SST
/// could overwrite it.
///
/// An IST keeps the data and an SST overwrites it, and Galera chooses between them after `mariadbd` has started. So the
/// data is quarantined unless every member of the primary component can send an IST.
pub fn protect_differing_data(allowed: JoinAllowed, own: &Observation, others: &[PeerStatus]) -> JoinAllowed {
    let JoinAllowed::Behind { position } = allowed else { return allowed };
    let donors = || {
        let observations = others.iter().filter_map(PeerStatus::observation);
        observations.filter_map(|o| Some((o, o.wsrep.as_ref().filter(|wsrep| wsrep.is_primary())?)))
    };
    // A member that was down when the others lost their accounts has no record of that difference.
    let may_be_only_copy =
        data_rank(own) != DataRank::Agrees || donors().all(|(donor, _)| data_rank(donor) == DataRank::AccountsLost);
    if may_be_only_copy && !donors().all(|(_, wsrep)| can_send_ist(wsrep, position)) {
        JoinAllowed::DiffersWithoutIst { position }
    } else {
        allowed
    }
}

/// Returns whether the donor's gcache holds every write set after `position`, with a margin.
fn can_send_ist(donor: &WsrepStatus, position: Position) -> bool {
    let Some(newest) = donor.position().map(|position| position.seqno()) else { return false };
    let oldest = donor.local_cached_downto.unwrap_or(newest.saturating_add(1));
    oldest.saturating_add(newest.saturating_sub(oldest) / GCACHE_MARGIN_DIVISOR) <= position.seqno().saturating_add(1)
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::timestamp::Timestamp;

    use super::*;
    use crate::fixtures::*;
    use crate::types::consistency::{Difference, DifferenceKind};

    fn without_accounts(observation: Observation) -> Observation {
        observation.with(|o| o.consistency.admin_account_missing = true)
    }

    #[test]
    fn differing_data_is_quarantined_unless_every_donor_can_send_an_ist() {
        let agrees = || down_member(0, 500);
        let difference = Difference {
            kind: DifferenceKind::Rows,
            object: "table shop.log".into(),
            detail: String::new(),
            groups: vec![vec!["mysql/1".into(), "mysql/2".into()], vec!["mysql/0".into()]],
            detected_at: Timestamp::from(std::time::UNIX_EPOCH),
        };
        let differs = || agrees().with(|o| o.consistency.differences = vec![difference.clone()]);
        let donor = |n, oldest| primary_member(n, 1000, &[1, 2]).with_wsrep(|w| w.local_cached_downto = oldest);
        let donors = |first, second| [donor(1, first), donor(2, second)];
        let rows = [
            (differs(), donors(Some(1), Some(400)), false, "both can send an IST"),
            (differs(), donors(Some(1), Some(600)), true, "one donor needs an SST"),
            (differs(), donors(Some(1), Some(490)), true, "the write sets are about to be overwritten"),
            (differs(), donors(Some(1), None), true, "an empty gcache"),
            (without_accounts(agrees()), donors(Some(600), Some(600)), true, "has lost its accounts"),
            (agrees(), donors(Some(600), Some(600)), false, "no difference is known"),
            (agrees(), donors(Some(600), Some(600)).map(without_accounts), true, "has the only accounts"),
        ];
        check_all_rows(rows, |(own, donors, quarantined, case)| {
            let behind = JoinAllowed::Behind { position: own.position_status.position().unwrap() };
            let allowed = protect_differing_data(behind, &own, &donors.map(reachable));
            assert_eq!(!allowed.cluster_has_all_data(), quarantined, "{case}");
        });
    }

    #[test]
    fn repair_source_is_another_synced_member_with_accounts() {
        let synced = || primary_member(1, 9, &[0, 1]);
        let rows = [
            (reachable(synced()), "mysql/1", ""),
            (reachable(synced()), "mysql/0", "it is the member on this VM, whose data the repair replaces"),
            (unreachable_peer(1), "mysql/1", "its agent is not reachable"),
            (reachable(down_member(1, 9)), "mysql/1", "it is not Synced in the primary component"),
            (reachable(without_accounts(synced())), "mysql/1", "it has lost its accounts"),
        ];
        check_all_rows(rows, |(peer, source, expected)| {
            let refusal = check_repair_source(&down_member(0, 9), &[peer], source).err();
            assert_eq!(refusal.map(|refusal| refusal.reason).unwrap_or_default(), expected);
        });
    }
}
