//! Compares the cluster's data with the backup storage, which is the only witness if all disks are lost or reverted.
//!
//! - **Lost disks** look like a first deploy. A cluster that has never taken clients therefore takes none until the
//!   storage is known to hold no other data, or an operator has restored a backup or accepted the empty cluster. Once it
//!   has taken clients, nothing in the storage stops it.
//! - **Reverted disks** leave the storage ahead of the cluster, but only until new commits reuse the seqnos. The finding
//!   is therefore recorded, and ends only with a restore or an operator's acceptance.

use galera::position::Position;
use galera::timestamp::Timestamp;
use galera::uuid::Uuid;

use crate::backup_status::member_status::{BackupTask, MemberBackupStatus};
use crate::backup_status::repository_contents::{RepositoryContents, StoredPosition};
use crate::types::epoch::EpochHistory;
use crate::types::lost_data::{LostDataRecord, RestoreWait};
use crate::types::observation::{Observation, PeerStatus};

#[derive(Debug, Clone, Copy)]
pub struct RestoreWaitFacts<'a> {
    pub state_uuid: Uuid,
    pub own: &'a Observation,
    /// A poll of all other members; `None` if there is none yet.
    pub others: Option<&'a [PeerStatus]>,
    pub has_had_writer: bool,
    /// Whether the cluster had tables when the agent first saw this state UUID.
    pub had_tables: bool,
    pub record: &'a LostDataRecord,
}

/// Returns whether the member may have to wait, going only by what is known without SQL.
pub fn may_await_restore(own: &Observation) -> bool {
    own.monitoring.host.has_backup_job
        && own.member_state.epoch_history_with_pending().last_backup_restore().is_none()
        && own.writer.as_ref().and_then(|writer| writer.term).unwrap_or_default() == 0
}

/// Returns why the member must take no clients. After `None`, the caller does not ask again for this state UUID.
pub fn decide_restore_wait(facts: &RestoreWaitFacts) -> Option<RestoreWait> {
    let others = || facts.others.into_iter().flatten();
    let takes_clients = |peer: &Observation| {
        let status = &peer.monitoring.lost_data;
        status.state_uuid == Some(facts.state_uuid) && status.restore_wait.is_none()
    };
    let is_in_use =
        facts.has_had_writer || facts.had_tables || others().filter_map(PeerStatus::observation).any(takes_clients);
    if is_in_use || facts.record.accepted_at.is_some() || !may_await_restore(facts.own) {
        return None;
    }
    let own = facts.own.monitoring.host.backup_status.as_deref();
    let mut statuses = vec![own];
    // One listing covers a shared repository.
    if own.is_some_and(|status| status.is_local_repository) {
        statuses.extend(others().map(|peer| peer.observation()?.monitoring.host.backup_status.as_deref()));
        statuses.extend(facts.others.is_none().then_some(None));
    }
    let listings = || statuses.iter().copied().map(|status| status?.contents.as_ref());
    let other_data = listings().flatten().flat_map(|contents| &contents.positions);
    let other_data = other_data.filter(|stored| stored.position.state_uuid() != facts.state_uuid);
    if let Some(newest) = other_data.max_by_key(|stored| (!stored.is_archive, stored.time)) {
        Some(RestoreWait::OtherData(newest.backup.clone()))
    } else if listings().flatten().any(|contents| contents.unidentified_count > 0) {
        Some(RestoreWait::UnidentifiedBackups)
    } else if listings().any(|contents| contents.is_none()) {
        let failure = statuses.iter().copied().flatten().find_map(describe_list_failure);
        Some(failure.map_or(RestoreWait::NotListed, RestoreWait::StorageFails))
    } else {
        None
    }
}

fn describe_list_failure(status: &MemberBackupStatus) -> Option<String> {
    status.failures.iter().find(|failure| failure.task == BackupTask::List).map(|failure| failure.reason.clone())
}

/// Returns what the repository has beyond `position`, of the things that were stored after the last acceptance.
///
/// That proves a loss if the member had applied all commits at `position`, and everything in `contents` existed by then.
/// The archive is ignored where an operator has given up its commits by forcing a bootstrap.
pub fn find_stored_ahead<'a>(
    contents: &'a RepositoryContents,
    position: Position,
    record: &LostDataRecord,
    epochs: &EpochHistory,
) -> impl Iterator<Item = &'a StoredPosition> {
    let is_given_up = move |stored: &StoredPosition| {
        let mut forced = epochs.epochs().iter().filter(|epoch| !epoch.excluded.is_empty());
        stored.is_archive
            && forced.any(|epoch| {
                epoch.state_uuid == position.state_uuid()
                    && epoch.start_seqno < stored.position.seqno()
                    && Timestamp::parse(&epoch.created_at) >= Some(stored.time)
            })
    };
    contents.positions.iter().rev().filter(move |stored| {
        stored.position.try_cmp(position).is_ok_and(|order| order.is_gt())
            && record.accepted_at < Some(stored.time)
            && !is_given_up(stored)
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use galera::table_test::check_all_rows;

    use super::RestoreWait::{NotListed, OtherData, StorageFails, UnidentifiedBackups};
    use super::*;
    use crate::backup_status::member_status::BackupTaskFailure;
    use crate::fixtures::{primary_of_three, reachable, unreachable_peer};
    use crate::types::epoch::{Epoch, RestoreRecord};

    fn uuid(number: u32) -> Uuid {
        format!("{number:08x}-0000-0000-0000-000000000000").parse().unwrap()
    }

    pub(crate) fn stored(state: u32, seqno: u64, secs: u64) -> StoredPosition {
        let position = Position::new(uuid(state), seqno).unwrap();
        StoredPosition { backup: format!("b{secs}"), is_archive: false, position, time: Timestamp(secs * 1000) }
    }

    fn listed(positions: &[StoredPosition], unidentified_count: usize) -> Option<MemberBackupStatus> {
        let contents = Some(RepositoryContents { positions: positions.to_vec(), unidentified_count });
        Some(MemberBackupStatus { contents, ..MemberBackupStatus::default() })
    }

    fn member(index: u32, status: Option<MemberBackupStatus>) -> Observation {
        primary_of_three(index).with(|o| {
            (o.monitoring.host.has_backup_job, o.monitoring.host.backup_status) = (true, status.map(Box::new));
        })
    }

    fn facts<'a>(own: &'a Observation, record: &'a LostDataRecord) -> RestoreWaitFacts<'a> {
        RestoreWaitFacts { state_uuid: uuid(1), own, others: None, has_had_writer: false, had_tables: false, record }
    }

    #[test]
    fn empty_cluster_waits_until_the_storage_is_known_to_hold_no_other_data() {
        let failure = BackupTaskFailure {
            task: BackupTask::List,
            failed_at: Timestamp(0),
            reason: "403".into(),
            last_success: None,
        };
        let rows = [
            (listed(&[], 0), None, "a first deploy"),
            (listed(&[stored(1, 5, 1)], 0), None, "its own backup"),
            (
                listed(&[stored(2, 5, 1), stored(3, 5, 2), stored(1, 5, 3)], 1),
                Some(OtherData("b2".into())),
                "lost disks",
            ),
            (listed(&[], 1), Some(UnidentifiedBackups), "the key is lost too"),
            (None, Some(NotListed), "the job is stopped"),
            (Some(MemberBackupStatus::default()), Some(NotListed), "the storage is slow"),
            (
                Some(MemberBackupStatus { failures: vec![failure], ..MemberBackupStatus::default() }),
                Some(StorageFails("403".into())),
                "the storage refuses",
            ),
        ];
        check_all_rows(rows, |(status, expected, case)| {
            assert_eq!(decide_restore_wait(&facts(&member(0, status), &LostDataRecord::default())), expected, "{case}");
        });
    }

    #[test]
    fn every_local_repository_must_be_listed() {
        let own = member(0, listed(&[], 0).map(|status| MemberBackupStatus { is_local_repository: true, ..status }));
        let rows = [
            (None, Some(NotListed)),
            (Some(vec![]), None),
            (Some(vec![unreachable_peer(1)]), Some(NotListed)),
            (Some(vec![reachable(member(1, listed(&[], 0)))]), None),
            (Some(vec![reachable(member(1, listed(&[stored(2, 5, 1)], 0)))]), Some(OtherData("b1".into()))),
        ];
        check_all_rows(rows, |(others, expected)| {
            let record = LostDataRecord::default();
            let facts = RestoreWaitFacts { others: others.as_deref(), ..facts(&own, &record) };
            assert_eq!(decide_restore_wait(&facts), expected);
        });
    }

    #[test]
    fn cluster_that_is_in_use_restored_or_accepted_does_not_wait() {
        let (own, record) = (member(0, listed(&[stored(2, 5, 1)], 1)), LostDataRecord::default());
        let waiting = facts(&own, &record);
        let accepted = LostDataRecord { accepted_at: Some(Timestamp(1)), ahead: None };
        let peer = |state| [reachable(member(1, None).with(|o| o.monitoring.lost_data.state_uuid = Some(uuid(state))))];
        let (serving, of_other_data) = (peer(1), peer(2));
        let restore =
            RestoreRecord { backup_name: "b".into(), discarded_positions: vec![], member_with_discarded_data: None };
        let restored = own.clone().with(|o| {
            let history = &mut o.member_state.epoch_history;
            *history =
                history.with_epoch(Epoch { restore: Some(restore), ..history.next_epoch(uuid(9), uuid(1), 0, "") });
        });
        let without_job = own.clone().with(|o| o.monitoring.host.has_backup_job = false);
        let rows = [
            (waiting, true),
            (RestoreWaitFacts { has_had_writer: true, ..waiting }, false),
            (RestoreWaitFacts { had_tables: true, ..waiting }, false),
            (RestoreWaitFacts { record: &accepted, ..waiting }, false),
            (RestoreWaitFacts { own: &restored, ..waiting }, false),
            (RestoreWaitFacts { own: &without_job, ..waiting }, false),
            (RestoreWaitFacts { others: Some(&serving), ..waiting }, false),
            (RestoreWaitFacts { others: Some(&of_other_data), ..waiting }, true),
        ];
        check_all_rows(rows, |(facts, waits)| assert_eq!(decide_restore_wait(&facts).is_some(), waits));
    }

    #[test]
    fn stored_transactions_beyond_the_cluster_count_unless_an_operator_gave_them_up() {
        let archive = StoredPosition { is_archive: true, ..stored(1, 51, 100) };
        let rows = [
            (stored(1, 50, 100), None, None, false, "the same seqno"),
            (stored(1, 51, 100), None, None, true, "a backup"),
            (archive.clone(), None, None, true, "the archive"),
            (stored(2, 51, 100), None, None, false, "another state UUID"),
            (stored(1, 51, 100), Some(101), None, false, "accepted since"),
            (stored(1, 51, 100), Some(99), None, true, "accepted before"),
            (archive.clone(), None, Some(101), false, "forced since"),
            (archive, None, Some(99), true, "forced before"),
        ];
        check_all_rows(rows, |(stored, accepted_secs, forced_secs, expected, case)| {
            let at = |secs: u64| Timestamp(secs * 1000);
            let record = LostDataRecord { accepted_at: accepted_secs.map(at), ahead: None };
            let none = EpochHistory::default();
            let epochs = forced_secs.map_or(none.clone(), |secs| {
                let (excluded, created_at) = (vec!["mysql/2".to_owned().into()], at(secs).to_rfc3339());
                none.with_epoch(Epoch { excluded, created_at, ..none.next_epoch(uuid(9), uuid(1), 40, "") })
            });
            let (contents, position) = (RepositoryContents::new(vec![stored], 0), Position::new(uuid(1), 50).unwrap());
            assert_eq!(find_stored_ahead(&contents, position, &record, &epochs).count() == 1, expected, "{case}");
        });
    }
}
