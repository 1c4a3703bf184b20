//! Tests of restores and recovery windows whose binlogs pass the start of a later epoch.

use protocol::backup_status::recovery_window::WindowBreak;
use protocol::state::MemberStateFields;
use protocol::types::epoch::Epoch;

use super::*;
use crate::rules::abandoned_branch::AbandonedBranch;
use crate::rules::coverage::BackupCoverage;

#[test]
fn commits_since_a_fork_count_as_discarded() {
    use DiscardedData::{Nothing, SeqnoRange};
    let first = epoch_history(&[(1, 0)]);
    let ordinary = |start_seqno, created_at: Timestamp| Epoch {
        created_at: created_at.to_rfc3339(),
        ..first.next_epoch(Uuid::from_u128(2), STATE_UUID, start_seqno, "mysql/1")
    };
    let forced = |start_seqno, created_at| Epoch {
        excluded: vec!["mysql/2".to_owned().into()],
        ..ordinary(start_seqno, created_at)
    };
    let branch = |is_certain| Some(AbandonedBranch { diverged_at: 10, is_certain });
    // The backup is at seqno 5, the binlogs end at seqno 20 and second 20, and the member is at seqno 13.
    let rows = [
        ("the archiver was lost", forced(10, time(30)), branch(true), SeqnoRange(11, 13)),
        ("a crash lost archived commits", ordinary(10, time(30)), branch(true), SeqnoRange(11, 13)),
        ("the excluded member may have kept running", forced(10, time(15)), branch(false), SeqnoRange(11, 13)),
        ("the chain continues", ordinary(10, time(15)), None, Nothing),
        ("the chain continues within a second", ordinary(10, Timestamp(20_900)), None, Nothing),
        ("the bootstrap kept every replayed commit", forced(20, time(30)), None, Nothing),
        ("the backup is from that epoch", forced(2, time(2)), None, Nothing),
        ("another state UUID", Epoch { state_uuid: Uuid::from_u128(5), ..forced(10, time(30)) }, None, Nothing),
    ];
    check_all_rows(rows, |(case, epoch, expected, discarded)| {
        let epoch_id = Some(if epoch.start_seqno < 5 { epoch.id } else { Uuid::from_u128(1) });
        let backup = BackupManifest { epoch_id, ..manifest(5) };
        let (epochs, replayed) = (first.with_epoch(epoch), Some(commit_id(20)));
        assert_eq!(AbandonedBranch::find(&epochs, &backup, replayed), expected, "{case}");

        let backups = [StoredBackup { manifest: backup, verification: None }];
        let window = BackupCoverage::new(&backups, &[segment((5, 20))]).with_epochs(&epochs).window.unwrap();
        let window_break = (expected == branch(true)).then_some(WindowBreak::AbandonedBranch { diverged_at: 10 });
        assert_eq!(window.breaks, Vec::from_iter(window_break), "{case}");

        let state = MemberStateFields { epoch_history: epochs, ..MemberStateFields::default() };
        let peer = reachable(down_member(0, 13).with_member_state(state.into()));
        assert_eq!(data_discarded_by_restore(&peer, &backups[0].manifest, replayed), discarded, "{case}");
    });
}
