//! Selects the members that may donate a state transfer to a joiner.
//!
//! An SST from a member with a missing table file succeeds and spreads the loss, so such a member is avoided if another
//! has all its tables. A member on a newer MariaDB series is not used as a donor, because data files cannot be
//! downgraded.
//!
//! A blocked member is not used either. Galera still takes it for Synced, but it sends nothing until it has applied all
//! earlier write sets. Galera ignores the list of donors if only an unlisted member can send an IST
//! (`group_find_ist_donor` in `gcs/src/gcs_group.cpp`), so a join does not start until a listed donor is Synced.

use std::fmt;

use galera::position::Position;
use galera::release_series::ReleaseSeries;
use galera::sst_log::SstRole;
use galera::wsrep::WsrepLocalState;

use super::data_rank::{DataRank, data_rank};
use super::health::write_impairment;
use crate::types::observation::{Observation, PeerStatus, SqlProbe};

/// Restriction on the donors of a state transfer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DonorSelection {
    /// Galera chooses the donor.
    Any,
    /// Try the listed donors first, in this order.
    Preferred(Vec<String>),
    /// Use only the listed donors, because some other member is blocked, is missing tables, differs from the
    /// majority or runs a newer MariaDB series.
    Only(Vec<String>),
    /// Every usable donor is missing tables. Holds each such member's name and its missing tables.
    AllMissingTables(Vec<(String, Vec<String>)>),
    /// Every suitable member that is Synced is blocked, so the joiner has to wait.
    AllBlocked(BlockedDonors),
}

/// The names of the members that cannot send a state transfer, each with the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockedDonors(Vec<(String, String)>);

impl fmt::Display for BlockedDonors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reasons: Vec<String> = self.0.iter().map(|(name, reason)| format!("{name}: {reason}")).collect();
        write!(f, "no member can be a donor: {}", reasons.join("; "))
    }
}

/// Returns why a running member could not send a state transfer, or `None` if it is not blocked. A statement that is
/// merely slow does not block a member. The text has no durations, because each new wait reason is logged.
pub fn donor_block_reason(observation: &Observation) -> Option<String> {
    observation.process.as_ref().filter(|process| !process.is_offline_run)?;
    if let Some(stall) = observation.write_stall.as_ref().filter(|stall| stall.is_blocked()) {
        return Some(format!("writes are stalled ({})", stall.cause.code()));
    }
    match write_impairment(observation) {
        Some(_) => Some("its disk takes no writes".into()),
        None if observation.monitoring.host.logdir_write_error.is_some() => {
            Some("its log directory takes no writes".into())
        }
        None if observation.is_donor_without_transfer() => Some("it is stuck in Donor/Desynced".into()),
        None => (observation.sql == SqlProbe::TimedOut).then(|| "mariadbd is not responding".into()),
    }
}

/// Splits the members of the primary component into those on a newer MariaDB series than the joiner, and the rest.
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

/// Returns the MariaDB series that the joiner must upgrade to if every possible donor runs a newer one.
pub fn series_required_by_donors(joiner_series: Option<ReleaseSeries>, peers: &[PeerStatus]) -> Option<ReleaseSeries> {
    let (newer, others) = partition_by_newer_series(joiner_series, peers);
    newer.iter().filter_map(|o| o.member.mariadb_series).min().filter(|_| others.is_empty())
}

/// Selects donors among the reachable members of the primary component.
pub fn select_donors(joiner_series: Option<ReleaseSeries>, peers: &[PeerStatus]) -> DonorSelection {
    let selection = restrict_to_best_rank(select_unblocked_donors(joiner_series, peers), joiner_series, peers);
    let donors = partition_by_newer_series(joiner_series, peers).1;
    let ordered = |mut names: Vec<String>| {
        names.sort_by_key(|name| donors.iter().find(|o| o.member.name == *name).map(|o| donor_drawbacks(o)));
        names
    };
    match selection {
        DonorSelection::Any if donors.iter().any(|o| donor_drawbacks(o).contains(&true)) => {
            DonorSelection::Preferred(ordered(donors.iter().map(|o| o.member.name.clone()).collect()))
        }
        DonorSelection::Preferred(names) => DonorSelection::Preferred(ordered(names)),
        DonorSelection::Only(names) => DonorSelection::Only(ordered(names)),
        other => other,
    }
}

/// Returns the members among which `selection` lets Galera choose, if all of them differ and a joiner at `position`
/// needs an SST. An IST is harmless, because it passes on write sets as they were replicated.
pub fn find_only_differing_donors(
    selection: &DonorSelection,
    position: Option<Position>,
    peers: &[PeerStatus],
) -> Option<Vec<String>> {
    let mut donors = partition_by_newer_series(None, peers).1;
    donors.retain(|o| !matches!(selection, DonorSelection::Only(names) if !names.contains(&o.member.name)));
    donors.retain(|o| o.wsrep.as_ref().is_some_and(|wsrep| wsrep.local_state != WsrepLocalState::Joining));
    let can_send_ist = |donor: &&Observation| {
        donor.wsrep.as_ref().zip(position).is_some_and(|(wsrep, position)| {
            let is_cached = wsrep.local_cached_downto.is_some_and(|oldest| oldest <= position.seqno() + 1);
            is_cached || wsrep.last_committed == Some(position.seqno())
        })
    };
    let is_harmless = donors.iter().any(|o| data_rank(o) == DataRank::Agrees) || donors.iter().all(can_send_ist);
    (!is_harmless).then(|| donors.iter().map(|o| o.member.name.clone()).collect())
}

/// Returns the reasons to try another donor first, the weightiest first: the member caused its last transfer to fail,
/// that transfer failed at all, or it is the writer, whose commits an SST delays.
fn donor_drawbacks(donor: &Observation) -> [bool; 3] {
    let failure = donor.monitoring.sst_failure.as_ref().filter(|failure| failure.role == SstRole::Donor);
    [failure.is_some_and(|failure| failure.error.is_some()), failure.is_some(), donor.is_writer()]
}

/// Narrows `selection` to the best [`DataRank`] that has a usable donor, if some member has a worse one. The joiner waits
/// for a better donor that is busy, because an SST from a differing member would spread the difference.
fn restrict_to_best_rank(
    selection: DonorSelection,
    joiner_series: Option<ReleaseSeries>,
    peers: &[PeerStatus],
) -> DonorSelection {
    let mut donors = partition_by_newer_series(joiner_series, peers).1;
    let position = |names: &[String], o: &Observation| names.iter().position(|name| *name == o.member.name);
    match &selection {
        DonorSelection::AllBlocked(_) | DonorSelection::AllMissingTables(_) => return selection,
        DonorSelection::Any => {}
        DonorSelection::Preferred(names) | DonorSelection::Only(names) => {
            let is_exclusive = matches!(selection, DonorSelection::Only(_));
            donors.retain(|o| !is_exclusive || position(names, o).is_some());
            donors.sort_by_key(|o| position(names, o).unwrap_or(usize::MAX));
        }
    }
    let reachable = || peers.iter().filter_map(PeerStatus::observation);
    // While no listed donor is Synced, Galera could take an IST from a blocked member.
    let can_wait = reachable().all(|o| donor_block_reason(o).is_none());
    let is_usable = |o: &Observation| {
        o.wsrep.as_ref().is_some_and(|w| {
            w.is_synced() || can_wait && matches!(w.local_state, WsrepLocalState::Donor | WsrepLocalState::Joined)
        })
    };
    // A member that denies the agent's login has no wsrep status, but Galera can still choose it.
    let rank = |o: &Observation| if o.sql == SqlProbe::AccessDenied { DataRank::AccountsLost } else { data_rank(o) };
    match donors.iter().filter(|o| is_usable(o)).map(|o| rank(o)).min() {
        Some(best) if reachable().any(|o| rank(o) > best) => {
            DonorSelection::Only(donors.iter().filter(|o| rank(o) <= best).map(|o| o.member.name.clone()).collect())
        }
        _ => selection,
    }
}

/// Selects donors by their MariaDB series and tables, and leaves out those that cannot send a state transfer now.
fn select_unblocked_donors(joiner_series: Option<ReleaseSeries>, peers: &[PeerStatus]) -> DonorSelection {
    let selection = select_donors_by_data(joiner_series, peers);
    let reachable = || peers.iter().filter_map(PeerStatus::observation);
    let blocked: Vec<_> = reachable().filter_map(|o| Some((o.member.name.clone(), donor_block_reason(o)?))).collect();
    if blocked.is_empty() {
        return selection;
    }
    let mut donors: Vec<&Observation> = partition_by_newer_series(joiner_series, peers).1;
    donors.retain(|o| donor_block_reason(o).is_none());
    match &selection {
        DonorSelection::Only(names) => donors.retain(|o| names.contains(&o.member.name)),
        DonorSelection::Preferred(names) => donors.sort_by_key(|o| !names.contains(&o.member.name)),
        _ => {}
    }
    if donors.iter().any(|o| o.wsrep.as_ref().is_some_and(|w| w.is_synced())) {
        DonorSelection::Only(donors.iter().map(|o| o.member.name.clone()).collect())
    } else {
        DonorSelection::AllBlocked(BlockedDonors(blocked))
    }
}

/// Selects donors by their MariaDB series and their tables.
fn select_donors_by_data(joiner_series: Option<ReleaseSeries>, peers: &[PeerStatus]) -> DonorSelection {
    let (newer, candidates) = partition_by_newer_series(joiner_series, peers);
    let (incomplete, complete): (Vec<_>, Vec<_>) =
        candidates.iter().copied().partition(|o| !o.missing_tables.is_empty());
    // A table without a file is only a hint, because tables in the system tablespace have none either.
    let (suspect, verified): (Vec<_>, Vec<_>) = complete.iter().copied().partition(|o| has_tables_without_files(o));
    let members = candidates.iter().filter_map(|o| Some(o.wsrep.as_ref()?.data_member_count())).max();
    let some_unreachable = members.is_some_and(|members| candidates.len() < members as usize);
    let synced = |donors: &[&Observation]| donors.iter().any(|o| o.wsrep.as_ref().is_some_and(|w| w.is_synced()));
    let names = |donors: &[&Observation]| donors.iter().rev().map(|o| o.member.name.clone()).collect();
    match incomplete.as_slice() {
        // Never let Galera choose here. It waits for a listed donor that is not Synced yet.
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
    use crate::types::observation::SupervisorPollResult;
    use crate::types::stall::{StallCause, WriteStall};
    use crate::types::writer::{WriterPhase, WriterStatus};

    #[test]
    fn differing_member_sends_an_ist_but_no_sst() {
        let member = |n| primary_member(n, 9, &[0, 1]).with_wsrep(|wsrep| wsrep.local_cached_downto = Some(7));
        let rows = [
            (true, None, true, "the joiner is empty"),
            (true, Some(5), true, "the gcache lacks a commit"),
            (true, Some(6), false, "the gcache has all that the joiner lacks"),
            (false, None, false, "the other donor agrees"),
        ];
        check_all_rows(rows, |(does_second_differ, seqno, must_wait, case)| {
            let second = if does_second_differ { member(1).differing() } else { member(1) };
            let peers = [reachable(member(0).differing()), reachable(second)];
            let donors = find_only_differing_donors(&select_donors(None, &peers), seqno.map(position_at), &peers);
            assert_eq!(donors.is_some(), must_wait, "{case}");
        });
    }

    #[test]
    fn writer_donates_only_after_the_standby_has_failed() {
        let open = WriterStatus { phase: WriterPhase::Open, ..WriterStatus::default() };
        let failure = galera::sst_log::SstFailure { role: SstRole::Donor, logged_at: String::new(), error: None };
        check_all_rows(
            [(None, ["mysql/1", "mysql/0"]), (Some(failure), ["mysql/0", "mysql/1"])],
            |(failure, order)| {
                let writer = primary_member(0, 9, &[0, 1]).with(|o| o.writer = Some(open.clone()));
                let standby = primary_member(1, 9, &[0, 1]).with(|o| o.monitoring.sst_failure = failure);
                let expected = DonorSelection::Preferred(order.map(str::to_owned).to_vec());
                assert_eq!(select_donors(None, &[reachable(writer), reachable(standby)]), expected);
            },
        );
    }

    #[test]
    fn blocked_member_is_never_a_donor() {
        let synced = |n| primary_member(n, 9, &[0, 1, 2]);
        let stalled = |running_statement: Option<&str>| {
            let cause = running_statement.map_or(StallCause::RowLock, |s| StallCause::LongStatement(s.into()));
            synced(0).with(|o| o.write_stall = Some(WriteStall { cause, ..WriteStall::default() }))
        };
        let disk_fault = |o: &mut Observation| {
            (o.monitoring.host.datadir_write_error, o.monitoring.host.datadir_write_error_secs) =
                (Some("disk full".into()), 30)
        };
        let busy = synced(1).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
        let missing_table = synced(1).with(|o| o.missing_tables = vec!["ledger/entries".into()]);
        let only = r#"Only(["mysql/1"])"#;
        let rows = [
            (stalled(None), synced(1), only, "waits for a lock"),
            (stalled(Some("ALTER TABLE")), synced(1), "Preferred", "runs a long statement"),
            (synced(0).with(disk_fault), synced(1), only, "full disk"),
            (
                synced(0).with(|o| o.monitoring.host.logdir_write_error = Some("full".into())),
                synced(1),
                only,
                "cannot log",
            ),
            (running(0, 9).with(|o| o.sql = SqlProbe::TimedOut), synced(1), only, "hung"),
            (donor_without_transfer(0, 9, &[0, 1, 2]), synced(1), only, "stuck donor"),
            (down_member(0, 9).with(disk_fault), synced(1), "Preferred", "is not in the group"),
            (stalled(None), synced(1).with(disk_fault), "AllBlocked", "both are blocked"),
            (stalled(None), busy, "AllBlocked", "Galera would take an IST from the blocked member"),
            (stalled(None), missing_table, "AllBlocked", "the other would spread the loss of a table"),
        ];
        check_all_rows(rows, |(first, second, expected, case)| {
            let selection = format!("{:?}", select_donors(None, &[reachable(first), reachable(second)]));
            assert!(selection.starts_with(expected), "{case}: {selection}");
        });
    }

    #[test]
    fn differing_member_is_a_donor_only_if_no_better_one_exists() {
        let synced = |n| primary_member(n, 9, &[0, 1]);
        let differing = |n| synced(n).differing();
        let in_state = |state| synced(1).with_wsrep_state(WsrepClusterStatus::Primary, state);
        let denied = |n| running(n, 9).with(|o| o.sql = SqlProbe::AccessDenied);
        let only = r#"Only(["mysql/1"])"#;
        let rows = [
            (differing(0), synced(1), only, "a better donor exists"),
            (differing(0), in_state(WsrepLocalState::Joined), only, "the better donor is catching up"),
            (differing(0), in_state(WsrepLocalState::Joining), "Any", "the other has no data yet"),
            (differing(0), differing(1), "Any", "there is no majority"),
            (differing(0), down_member(1, 9), "Preferred", "the better member is down"),
            (synced(0).with(|o| o.consistency.admin_account_missing = true), differing(1), only, "lost accounts"),
            (denied(0), differing(1), only, "denies the login"),
            (denied(0), denied(1), "Any", "all deny the login"),
        ];
        check_all_rows(rows, |(first, second, expected, case)| {
            let selection = format!("{:?}", select_donors(None, &[reachable(first), reachable(second)]));
            assert!(selection.starts_with(expected), "{case}: {selection}");
        });
    }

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
                SupervisorPollResult::Present(s) => s.tables_without_files = vec!["ledger/entries".into()],
                _ => unreachable!("the fixture has a supervisor"),
            })
        };
        let rows = [
            (vec![reachable(complete(0)), reachable(complete(1))], DonorSelection::Any, "all are complete"),
            (vec![reachable(missing_table(0)), reachable(complete(1))], only(1), "one is missing a table"),
            (
                vec![reachable(missing_table(0)), reachable(down_member(1, 9))],
                DonorSelection::AllMissingTables(vec![("mysql/0".into(), vec!["ledger/entries".into()])]),
                "the only donor is missing a table",
            ),
            (
                vec![reachable(missing_table(0)), reachable(joining(1))],
                DonorSelection::AllMissingTables(vec![("mysql/0".into(), vec!["ledger/entries".into()])]),
                "the complete member is still catching up",
            ),
            (vec![unreachable_peer(0), reachable(complete(1))], first(&[1]), "one member is unreachable"),
            (
                vec![reachable(missing_file(0)), reachable(complete(1))],
                first(&[1]),
                "a table has no file, and the log may have been rotated since startup",
            ),
            (
                vec![reachable(missing_file(0)), reachable(missing_file(1))],
                DonorSelection::Any,
                "a table in the system tablespace on both members",
            ),
            (
                vec![reachable(complete(0).with_mariadb_11_8()), reachable(complete(1))],
                only(1),
                "data cannot be downgraded",
            ),
            (
                vec![reachable(complete(0).with_mariadb_11_8()), reachable(joining(1))],
                only(1),
                "the compatible donor is not Synced yet",
            ),
            (
                vec![reachable(complete(0).with_mariadb_11_8()), reachable(missing_table(1))],
                only(1),
                "the only compatible donor is missing a table",
            ),
            (
                vec![reachable(complete(0).with_mariadb_11_8()), reachable(missing_table(1)), reachable(complete(2))],
                only(2),
                "a compatible and complete donor exists",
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

    #[test]
    fn one_restriction_of_the_donors_does_not_undo_another() {
        let missing_table = primary_of_three(1).with(|o| o.missing_tables = vec!["ledger/entries".into()]);
        let suspect = primary_of_three(1).with(|o| {
            let SupervisorPollResult::Present(supervisor) = &mut o.supervisor else { unreachable!() };
            supervisor.tables_without_files = vec!["ledger/entries".into()];
        });
        let stalled = primary_of_three(0).with(|o| o.write_stall = Some(WriteStall::default()));
        let rows = [
            (primary_of_three(0).differing(), missing_table, vec!["mysql/2"]),
            (stalled, suspect, vec!["mysql/2", "mysql/1"]),
        ];
        check_all_rows(rows, |(first, second, expected)| {
            let selection = select_donors(None, &[first, second, primary_of_three(2)].map(reachable));
            assert_eq!(selection, DonorSelection::Only(expected.into_iter().map(str::to_owned).collect()));
        });
    }
}
