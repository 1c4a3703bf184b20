//! What the log, the files and a live server are believed.

use super::*;
use crate::cluster::situation::{lineage, remembering, running, view};
use crate::galera::wsrep::tests::synced;

#[test]
fn only_the_life_that_was_started_from_here_tells_how_it_joined_and_ended() {
    let memory = remembers(Remembered { started: Some(ProcessMark { pid: 77, started: 1 }), ..Remembered::default() });
    let nothing = Trace::default();
    let rows = [
        (77, LogKind::StateComplete, Trace { joined: true, ..nothing }, "it got its state"),
        (76, LogKind::StateComplete, nothing, "an earlier life did"),
        (77, LogKind::Ended, Trace { ended: true, ..nothing }, "it ended in order"),
        (76, LogKind::Ended, nothing, "an earlier life did"),
        (76, LogKind::Inconsistent, Trace { voted_out: true, ..nothing }, "a vote counts, whoever started it"),
    ];
    every(rows, |(pid, says, expected, why)| {
        let process = Some(pid);
        assert_eq!(
            Trace::of(process, |kind| kind == says, &memory),
            Trace { process, ran_since: pid != 77, ..expected },
            "{why}"
        );
    });
}

#[test]
fn nothing_came_of_an_offered_view_unless_the_data_went_on() {
    let begins = remembers(Remembered { beginning: lineage(&[(1, 9)]).newest().cloned(), ..Remembered::default() });
    let rows = [
        (true, 9, &begins, true, "it stands where it was to begin"),
        (true, 12, &begins, false, "it has committed, and the newer view was lost with the power"),
        (false, 9, &begins, false, "Galera has written another view"),
        (true, 12, &Memory::default(), true, "it was to begin nothing"),
    ];
    every(rows, |(offered, seqno, memory, expected, why)| {
        let stands = Standing::At { position: at(seqno), from: Provenance::Recovered };
        assert_eq!(unentered(offered, &stands, memory), expected, "{why}");
    });
}

#[test]
// Two records of it would be two branches.
fn of_several_that_were_made_primary_by_hand_one_records_it() {
    let rows = [
        (0, true, true, "the representative"),
        (1, true, false, "the other one"),
        (0, false, false, "an ordinary view"),
    ];
    every(rows, |(me, bootstrap, expected, why)| {
        let saved = SavedView { bootstrap, ..view(me, 7, &[0, 1]).present().cloned().unwrap() };
        let disk = Disk { saved_view: File::Present(saved), ..disk(grastate(H, -1), Some(H)) };
        assert_eq!(begun_unseen(&disk, &remembering(&[(1, 0)]), &Trace::default()), expected, "{why}");
    });
}

#[test]
fn t2_what_was_begun_from_here_explains_no_later_process() {
    let ours = Some(crate::cluster::observation::ProcessMark { pid: 7, started: 1 });
    let rows = [
        (ours, true, true, "another process began alone"),
        (ours, false, false, "none did"),
        (None, true, false, "it may be ours: its number was not written down"),
    ];
    every(rows, |(started, began, expected, why)| {
        let mut memory = remembering(&[(1, 0)]);
        (memory.begun, memory.started) = (true, started);
        let trace = Trace { began, ..Trace::default() };
        assert_eq!(begun_unseen(&disk(grastate(H, -1), Some(H)), &memory, &trace), expected, "{why}");
    });
}

#[test]
fn a_beginning_that_is_accounted_for_is_nobodys_by_hand() {
    let mut memory = Memory::default();
    memory.account_for(Some(7));
    let traces = [7, 8].map(|process| Trace::of(Some(process), |kind| kind == LogKind::BegunAlone, &memory));
    assert_eq!(traces.map(|trace| (trace.first, trace.began)), [(true, false), (true, true)]);
}

#[test]
fn data_that_was_put_there_is_believed_only_as_it_was_left() {
    let rows = [
        (13, Some(13), false, "moved away and back"),
        (9, Some(13), true, "a copy of another day"),
        (-1, None, true, "after a crash nothing tells"),
    ];
    every(rows, |(claims, ended, doubted, why)| {
        let memory = remembers(Remembered { ended_at: ended.map(at), ..Remembered::default() });
        let found =
            at_rest(&disk(grastate(H, claims), Some(H)), &memory, &Trace { put_there: true, ..Trace::default() });
        assert_eq!(found == AtRest::MustRecover(Doubt::PutThere), doubted, "{why}: {found:?}");
    });
}

#[test]
fn a_disk_that_has_less_than_the_member_had_is_noticed() {
    let rows = [
        (grastate(H, -1), 12, Some(12), "it remembers more"),
        (grastate(H, 13), 9, Some(13), "Galera's file claims more"),
        (grastate(H, 9), 9, None, "all is there"),
        (grastate(H, 5), 5, None, "more is there"),
        (grastate(OTHER, 13), 9, None, "numbers of another history say nothing"),
    ];
    every(rows, |(claims, remembered, had, why)| {
        let stands = Standing::At { position: at(9), from: Provenance::Recovered };
        let expected = had.map(|had| FellBack { had: at(had), found: at(9) });
        assert_eq!(fell_back(&stands, &claims, &remembers(known_as_of(remembered))), expected, "{why}");
    });
}

#[test]
fn before_anybody_has_looked_the_file_is_believed_unless_a_copy_may_be_torn() {
    let copied = remembers(Remembered { copied: Some(Uuid::from_u128(1)), ..Remembered::default() });
    every([(1, Some(at(13)), "the boot of the copy"), (2, None, "another boot")], |(boot, expected, why)| {
        let found = standing(None, None, &disk(grastate(H, 13), Some(H)), &copied, None, Some(Uuid::from_u128(boot)));
        assert_eq!(found.position(), expected, "{why}");
    });
}

#[test]
fn where_a_live_server_stands() {
    let live = || synced(&H.to_string(), 12);
    let lost = || Wsrep { last_committed: None, local_state_comment: "Initialized".into(), ..live() };
    let voted = |wsrep| Wsrep { local_state: LocalState::Inconsistent, ..wsrep };
    let bound = |seqno| Standing::unknown(Unknown::VotedOut, Detail::VotedOut(None)).within(Some(at(seqno)));
    let nowhere = |detail| Standing::unknown(Unknown::NoPosition, detail);
    let rows = [
        (live(), Standing::At { position: at(12), from: Provenance::LiveSql }, "where it says"),
        (voted(live()), bound(12), "voted out: nothing begins there by itself"),
        (voted(lost()), bound(9), "voted out, and only the memory tells"),
        (lost(), nowhere(Detail::ServerSays("Initialized")), "it knows no position"),
        (Wsrep { on: false, ..lost() }, nowhere(Detail::Outside), "it runs without Galera"),
    ];
    let (process, memory) = (running(0, 5).process, remembers(known_as_of(9)));
    every(rows, |(wsrep, expected, why)| {
        let found = standing(process.as_ref(), Some(&wsrep), &disk(grastate(H, -1), Some(H)), &memory, None, None);
        assert_eq!(found, expected, "{why}");
    });
}

#[test]
fn a_remembered_incremental_transfer_says_nothing_of_a_later_life() {
    let mut memory = remembers(joins(Some(9)));
    memory.runs(crate::cluster::observation::ProcessMark { pid: 7, started: 1 });
    memory.catches_up();
    let rows = [
        (Some(7), Doubt::JoinBroke, "only that has touched the data"),
        (None, Doubt::JoinBroke, "the log went with its VM"),
        (Some(8), Doubt::JoinUncertain, "somebody started it since, and a full copy may have come"),
    ];
    every(rows, |(last, doubt, why)| {
        let found = at_rest(&disk(grastate(Uuid::NIL, -1), Some(H)), &memory, &Trace::of(last, |_| false, &memory));
        assert_eq!(found, AtRest::MustRecover(doubt), "{why}");
    });
}
