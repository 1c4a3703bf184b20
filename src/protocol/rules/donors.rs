//! From whom may a joiner take its state? A full copy of a member that misses a table's file succeeds, and spreads the
//! loss; so such a member is no donor where another one is whole. Nor is a member of a later series: data does not go
//! back.

use galera::release_series::ReleaseSeries;

use crate::types::observation::{Observation, PeerStatus};

/// Who may give.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DonorSelection {
    /// Whoever Galera chooses.
    Any,
    /// These before all others, by the names that the group knows them by: of some other one it is not known that it is
    /// whole.
    Preferred(Vec<String>),
    /// These alone: another one misses tables, or is of a later series.
    Only(Vec<String>),
    /// All that could give miss tables; who, and which.
    AllMissingTables(Vec<(String, Vec<String>)>),
}

/// The members of the primary component that are of a later series than the joiner, and the others.
fn partition_by_newer_series(
    joiner_series: Option<ReleaseSeries>,
    peers: &[PeerStatus],
) -> (Vec<&Observation>, Vec<&Observation>) {
    let is_primary = |o: &&Observation| o.wsrep.as_ref().is_some_and(|w| w.is_primary());
    peers
        .iter()
        .filter_map(PeerStatus::observation)
        .filter(is_primary)
        .partition(|o| joiner_series.is_some() && o.member.mariadb_series > joiner_series)
}

/// The series that a joiner needs, where all that could give are of a later one.
pub fn required_newer_series(joiner_series: Option<ReleaseSeries>, peers: &[PeerStatus]) -> Option<ReleaseSeries> {
    let (newer, others) = partition_by_newer_series(joiner_series, peers);
    newer.iter().filter_map(|o| o.member.mariadb_series).min().filter(|_| others.is_empty())
}

/// By what is seen of the members of the primary component.
pub fn select_donors(joiner_series: Option<ReleaseSeries>, peers: &[PeerStatus]) -> DonorSelection {
    let (newer, candidates) = partition_by_newer_series(joiner_series, peers);
    let (incomplete, complete): (Vec<_>, Vec<_>) =
        candidates.iter().copied().partition(|o| !o.missing_tables.is_empty());
    // What its data looked like at rest is a hint, since a table of the system tablespace has no file either.
    let (suspect, verified): (Vec<_>, Vec<_>) = complete.iter().copied().partition(|o| has_tables_without_files(o));
    let members = candidates.iter().filter_map(|o| Some(o.wsrep.as_ref()?.data_member_count())).max();
    let some_unreachable = members.is_some_and(|members| candidates.len() < members as usize);
    let synced = |donors: &[&Observation]| donors.iter().any(|o| o.wsrep.as_ref().is_some_and(|w| w.is_synced()));
    let names = |donors: &[&Observation]| donors.iter().rev().map(|o| o.member.name.clone()).collect();
    match incomplete.as_slice() {
        // Galera is never left to choose then; it waits for a donor that is not Synced yet.
        _ if !newer.is_empty() => {
            DonorSelection::Only(names(if complete.is_empty() { &candidates } else { &complete }))
        }
        [] if (some_unreachable || !suspect.is_empty()) && synced(&verified) => {
            DonorSelection::Preferred(names(&verified))
        }
        [] => DonorSelection::Any,
        _ if synced(&complete) => DonorSelection::Only(names(&complete)),
        incomplete => {
            let donors = |o: &&Observation| (o.member.name.clone(), o.missing_tables.clone());
            DonorSelection::AllMissingTables(incomplete.iter().map(donors).collect())
        }
    }
}

fn has_tables_without_files(observation: &Observation) -> bool {
    observation.supervisor.status().is_some_and(|s| !s.tables_without_files.is_empty())
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

    use super::*;
    use crate::fixtures::*;
    use crate::types::observation::SupervisorPoll;

    // Covers: T14
    #[test]
    fn member_with_missing_tables_is_not_a_donor_if_another_is_complete() {
        let complete = |n| primary_member(n, 9, &[0, 1]);
        let missing_table = |n| complete(n).with(|o| o.missing_tables = vec!["ledger/entries".into()]);
        let joining = |n| complete(n).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joined);
        let only = |n: u32| DonorSelection::Only(vec![format!("mysql/{n}")]);
        let first = |indexes: &[u32]| DonorSelection::Preferred(indexes.iter().map(|n| format!("mysql/{n}")).collect());
        let missing_file = |n| {
            complete(n).with(|o| match &mut o.supervisor {
                SupervisorPoll::Present(s) => s.tables_without_files = vec!["ledger/entries".into()],
                _ => unreachable!("it has a supervisor"),
            })
        };
        let rows = [
            (vec![reachable(complete(0)), reachable(complete(1))], DonorSelection::Any, "all are whole"),
            (vec![reachable(missing_table(0)), reachable(complete(1))], only(1), "one is not"),
            (
                vec![reachable(missing_table(0)), reachable(down_member(1, 9))],
                DonorSelection::AllMissingTables(vec![("mysql/0".into(), vec!["ledger/entries".into()])]),
                "one",
            ),
            (
                vec![reachable(missing_table(0)), reachable(joining(1))],
                DonorSelection::AllMissingTables(vec![("mysql/0".into(), vec!["ledger/entries".into()])]),
                "the other one catches up",
            ),
            (vec![unreachable_peer(0), reachable(complete(1))], first(&[1]), "nothing is known of it"),
            (
                vec![reachable(missing_file(0)), reachable(complete(1))],
                first(&[1]),
                "its log may have scrolled away since it was started",
            ),
            (
                vec![reachable(missing_file(0)), reachable(missing_file(1))],
                DonorSelection::Any,
                "a table of the system tablespace, on both",
            ),
            (
                vec![reachable(complete(0).with_mariadb_11_8()), reachable(complete(1))],
                only(1),
                "data does not go back to an earlier series",
            ),
            (vec![reachable(complete(0).with_mariadb_11_8()), reachable(joining(1))], only(1), "it is waited for"),
            (
                vec![reachable(complete(0).with_mariadb_11_8()), reachable(missing_table(1))],
                only(1),
                "no other one can give",
            ),
            (
                vec![reachable(complete(0).with_mariadb_11_8()), reachable(missing_table(1)), reachable(complete(2))],
                only(2),
                "another one can",
            ),
        ];
        check_all_rows(rows, |(peers, expected, case)| {
            assert_eq!(select_donors(Some(ReleaseSeries::V10_11), &peers), expected, "{case}");
        });
        let mixed = [reachable(complete(0).with_mariadb_11_8()), reachable(complete(1))];
        check_all_rows([Some(ReleaseSeries::V11_8), None], |joiner_series| {
            assert_eq!(select_donors(joiner_series, &mixed), DonorSelection::Any)
        });
    }
}
