mod named_members;

use galera::table_test::check_all_rows;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

use super::evidence::FenceCheck;
use super::first_deploy::prove_first_deploy;
use super::forced::suggest_forced_bootstrap;
use super::*;
use crate::fixtures::*;
use crate::state::{MemberId, MemberState, MemberStateFields};
use crate::types::datadir::FileState;
use crate::types::observation::{
    Observation, PeerStatus, PollResult, PortProbe, SqlProbe, SupervisorPhase, SupervisorPoll,
};
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

fn summarize(result: &Result<BootstrapProof, BootstrapRefused>) -> String {
    match result {
        Ok(proof) => {
            let method = if proof.method() == BootstrapMethod::Promote { ", promoted" } else { "" };
            format!("{:?} {}{method}", proof.rule(), proof.member())
        }
        Err(refusal) => format!("{refusal:?}").split(['(', ' ']).next().unwrap_or_default().to_owned(),
    }
}

fn prove_fenced(peers: &[PeerStatus]) -> Result<BootstrapProof, BootstrapRefused> {
    find_proof(&BootstrapEvidence::new(&cluster_of_size(3), peers, FenceCheck::RequireFencedBy(OPERATION_ID)))
}

fn prove_unfenced(peers: &[PeerStatus]) -> Result<BootstrapProof, BootstrapRefused> {
    find_proof(&BootstrapEvidence::new(&cluster_of_size(3), peers, FenceCheck::AssumeFenced))
}

fn replace_peer(mut peers: Vec<PeerStatus>, n: usize, view: PeerStatus) -> Vec<PeerStatus> {
    peers[n] = view;
    peers
}

/// A live member without quorum, in a component of these.
fn live_non_primary(n: u32, seqno: u64, members: &[u32]) -> Observation {
    let o = primary_member(n, seqno, members)
        .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized);
    o.with_phase(SupervisorPhase::Serving)
}

/// The others voted it out, and its server runs on.
fn live_inconsistent(n: u32, seqno: u64) -> Observation {
    let o = down_with_upper_bound(n, seqno);
    let alive = primary_member(n, seqno, &[n]).with_phase(SupervisorPhase::Serving);
    alive
        .with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent)
        .with(|p| p.position_status = o.position_status)
}

/// Its agent answers, in a way that nobody here understands.
fn unusable_agent(n: u32) -> PeerStatus {
    PeerStatus { poll_result: PollResult::InvalidResponse("a TLS alert".into()), ..unreachable_peer(n) }
}

/// Its agent is silent, and its group port is open.
fn galera_port_open(n: u32) -> PeerStatus {
    PeerStatus { galera_port: Some(PortProbe::Open), ..unreachable_peer(n) }
}

/// Members of these names, with the ids that they have in all situations.
fn member_ids(names: &[&str]) -> Vec<MemberId> {
    names.iter().map(|name| MemberId { name: (*name).into(), instance_id: name.replace("mysql/", "id-") }).collect()
}

fn down_with_upper_bound(n: u32, seqno: u64) -> Observation {
    down_member(n, seqno).with_upper_bound_only()
}

// Covers: Q17, G1, G7, G11
#[test]
fn first_deploy_needs_the_bootstrap_instance_and_all_members_empty() {
    let first_bootstrap_pending = down_member(0, 3)
        .with_member_state(MemberStateFields { first_bootstrap_pending: true, ..MemberStateFields::default() }.into());
    let gone = empty_member(1).with_unknown_position(UnknownPositionReason::DatadirEmptied);
    let rows = [
        (
            0,
            empty_member(0),
            vec![reachable(empty_member(1)), reachable(empty_member(2))],
            "FirstDeploy mysql/0",
            "all are empty",
        ),
        (0, empty_member(0), vec![], "FirstDeploy mysql/0", "a single node"),
        (
            0,
            first_bootstrap_pending,
            vec![reachable(empty_member(1)), reachable(empty_member(2))],
            "FirstDeploy mysql/0",
            "the first bootstrap broke off",
        ),
        (
            1,
            empty_member(1),
            vec![reachable(empty_member(0)), reachable(empty_member(2))],
            "NotDesignated",
            "another is designated",
        ),
        (
            0,
            empty_member(0),
            vec![reachable(empty_member(1)), unreachable_peer(2)],
            "NotSeen",
            "a time-out says nothing",
        ),
        (
            0,
            empty_member(0),
            vec![refusing_peer(1), refusing_peer(2)],
            "NotSeen",
            "stopped by BOSH, with data or without: nobody knows",
        ),
        (
            0,
            empty_member(0),
            vec![reachable(down_member(1, 5)), reachable(empty_member(2))],
            "HasData",
            "a new disk on mysql/0 (peers: 6.1.1)",
        ),
        (0, empty_member(0), vec![reachable(gone), reachable(empty_member(2))], "HasData", "one lost its data"),
        (0, empty_member(0), vec![reachable(running(1, 5)), reachable(empty_member(2))], "Running", "one runs"),
        (
            0,
            empty_member(0),
            vec![reachable(down_member(1, 5).with(|o| o.position_status = PositionStatus::Empty))],
            "HasData",
            "its supervisor found it empty, and has not looked since data came",
        ),
        (
            0,
            empty_member(0),
            vec![reachable(primary_member(1, 5, &[1])), reachable(empty_member(2))],
            "PrimaryExists",
            "one is primary",
        ),
        (
            0,
            down_member(0, 5),
            vec![reachable(empty_member(1)), reachable(empty_member(2))],
            "HasData",
            "this member has data itself",
        ),
        (
            0,
            empty_member(0).with_unknown_position(UnknownPositionReason::DatadirEmptied),
            vec![reachable(empty_member(1))],
            "HasData",
            "this member lost its data",
        ),
    ];
    check_all_rows(rows, |(me, own, others, expected, case)| {
        assert_eq!(summarize(&prove_first_deploy(&member(me), &own, &others)), expected, "{case}");
    });
}

// Covers: G2, G10, G12, G13, H11, A5, A9, D3, T9
#[test]
fn every_member_seen_picks_the_most_advanced_member() {
    let fenced = |seqnos: [u64; 3]| [0, 1, 2].map(|n| reachable(down_member(n, seqnos[n as usize]).fenced())).to_vec();
    let same = fenced([9, 9, 9]);
    let other_members = |mut o: Observation| {
        o.member.expected_members.pop();
        o
    };
    let in_view = |n, members: &[u32]| {
        down_member(n, 9).with_saved_view(saved_view(n, 6, members)).caught_up_with_view().fenced()
    };
    let lost = |members: &[u32]| {
        vec![reachable(empty_member(0).fenced()), reachable(in_view(1, members)), reachable(in_view(2, members))]
    };
    let datadir_replaced = PositionStatus::Unknown {
        reason: UnknownPositionReason::DatadirReplaced,
        detail: String::new(),
        upper_bound: Some(position_at(5)),
    };
    let disconnected = live_non_primary(1, 9, &[0, 1])
        .with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Initialized);
    let torn = MemberState::unreadable("torn".into());
    let with_durable_seqno = |seqno| {
        let mut state = state_with_epochs(&[(1, 0)]);
        state.set_durable_position(position_at(seqno));
        state
    };
    let rows = [
        (fenced([9, 10, 8]), "EveryMemberSeen mysql/1", "numbers are compared, not texts: 10 is more than 9"),
        (same.clone(), "EveryMemberSeen mysql/0", "a tie: the lowest index"),
        (
            replace_peer(same.clone(), 1, reachable(down_member(1, 9).stopped_cleanly().fenced())),
            "EveryMemberSeen mysql/1",
            "a tie: a clean stop",
        ),
        (
            replace_peer(same.clone(), 2, reachable(down_member(2, 9).safe_to_bootstrap().fenced())),
            "EveryMemberSeen mysql/2",
            "a tie: safe_to_bootstrap",
        ),
        (
            replace_peer(
                fenced([9, 10, 9]),
                2,
                reachable(
                    down_member(2, 9)
                        .safe_to_bootstrap()
                        .with(|o| o.member_state.last_to_leave_position = None)
                        .fenced(),
                ),
            ),
            "EveryMemberSeen mysql/1",
            "the flag never beats a seqno",
        ),
        (
            replace_peer(fenced([9, 10, 9]), 2, reachable(down_member(2, 9).safe_to_bootstrap().fenced())),
            "Diverged",
            "A9: nobody can be beyond the one that was alone in the last component",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with_member_state(with_durable_seqno(12)).fenced()),
            ),
            "FellBack",
            "T9: one had more than any disk has now",
        ),
        (
            replace_peer(
                fenced([9, 12, 9]),
                0,
                reachable(down_member(0, 9).with_member_state(with_durable_seqno(12)).fenced()),
            ),
            "EveryMemberSeen mysql/1",
            "T9: its disk lost some, and another one has it all",
        ),
        (
            replace_peer(
                fenced([9, 9, 9]),
                0,
                reachable(
                    down_member(0, 9)
                        .with_member_state(with_durable_seqno(12))
                        .with_unknown_position(UnknownPositionReason::SstInterrupted)
                        .fenced(),
                ),
            ),
            "FellBack",
            "A1: a full copy over what it had broke off, and nobody else has that much",
        ),
        (replace_peer(same.clone(), 1, unusable_agent(1)), "MayBeAlive", "D3: its agent answers in another protocol"),
        (
            replace_peer(
                same.clone(),
                2,
                reachable(
                    down_member(2, 9).with(|o| o.member_state.last_known_members = member_ids(&["x/9"])).fenced(),
                ),
            ),
            "NotSeen",
            "A5: one was part of the cluster, and was deleted with its disk",
        ),
        (
            replace_peer(
                same.clone(),
                2,
                reachable(
                    down_member(2, 9)
                        .with(|o| {
                            (o.member_state.last_known_members, o.member_state.gracefully_departed_members) =
                                (member_ids(&["x/9"]), vec!["x/9".into()])
                        })
                        .fenced(),
                ),
            ),
            "EveryMemberSeen mysql/0",
            "A5: it had left in order",
        ),
        (
            [0, 1]
                .map(|n| {
                    reachable(
                        down_member(n, 9)
                            .with(|o| o.member_state.last_known_members = member_ids(&["mysql/0", "mysql/1"]))
                            .fenced(),
                    )
                })
                .into_iter()
                .chain([reachable(empty_member(2).fenced())])
                .collect(),
            "EveryMemberSeen mysql/0",
            "a new instance that nobody was ever together with has lost nothing",
        ),
        (
            [0, 1]
                .map(|n| {
                    down_member(n, 9).with(|o| o.member_state.last_known_members = member_ids(&["mysql/0", "mysql/1"]))
                })
                .map(|o| reachable(o.with(|o| o.member_state.unrecorded_member_left = o.member.id == "id-1").fenced()))
                .into_iter()
                .chain([reachable(empty_member(2).fenced())])
                .collect(),
            "MayHaveLostData",
            "unless it may be the stranger that one of them has lost",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with_saved_view(saved_view(1, 5, &[1])).fenced()),
            ),
            "EveryMemberSeen mysql/1",
            "a tie: the newest view",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with_member_state(state_with_epochs(&[(1, 0), (2, 9)])).fenced()),
            ),
            "EveryMemberSeen mysql/1",
            "a tie: the newest incarnation",
        ),
        (lost(&[1, 2]), "EveryMemberSeen mysql/1", "an empty one that was not in the last view"),
        (lost(&[0, 1, 2]), "MayHaveLostData", "an empty one that was in the last view"),
        (
            vec![
                reachable(
                    down_member(0, 9).with(|o| o.member_state.last_known_members = member_ids(&["mysql/1"])).fenced(),
                ),
                reachable(down_member(1, 9).with_member_state(MemberState::default()).fenced()),
                reachable(empty_member(2).fenced()),
            ],
            "MayHaveLostData",
            "an empty one may have been together with one that has forgotten it",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with(|o| o.position_status = datadir_replaced).fenced()),
            ),
            "MayHaveLostData",
            "an old copy was put in the place of what one had",
        ),
        (
            replace_peer(same.clone(), 0, reachable(empty_member(0).fenced())),
            "MayHaveLostData",
            "an empty one, and no view tells",
        ),
        (
            replace_peer(
                same.clone(),
                0,
                reachable(empty_member(0).with_unknown_position(UnknownPositionReason::SstInterrupted).fenced()),
            ),
            "EveryMemberSeen mysql/1",
            "one was receiving its state: it has nothing that others lack",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_with_upper_bound(1, 9).fenced())),
            "EveryMemberSeen mysql/0",
            "a crash in a DDL, and nothing beyond the others",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_with_upper_bound(1, 10).fenced())),
            "AheadOfChoice",
            "a crash in a DDL, and it may be ahead",
        ),
        (replace_peer(same.clone(), 1, unreachable_peer(1)), "NotSeen", "one is not seen"),
        (
            replace_peer(same.clone(), 1, reachable(running(1, 9).fenced().with_phase(SupervisorPhase::Serving))),
            "NotSeen",
            "one served, and its SQL is silent: it may be primary",
        ),
        (
            [0, 1, 2].map(|n| reachable(down_member(n, 9 + u64::from(n)).safe_to_bootstrap().fenced())).to_vec(),
            "Diverged",
            "more than one was alone in a last primary component",
        ),
        (replace_peer(same.clone(), 1, refusing_peer(1)), "NotSeen", "one has no agent"),
        (replace_peer(same.clone(), 1, reachable(down_member(1, 9))), "NotHeld", "one is not held"),
        (replace_peer(same.clone(), 1, reachable(running(1, 9).fenced())), "Running", "one runs"),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1]).fenced_while_serving()),
                reachable(disconnected.fenced_while_serving()),
                reachable(down_member(2, 9).fenced()),
            ],
            "Running",
            "nobody is promoted beside one that runs and does not wait for a quorum",
        ),
        (
            replace_peer(same.clone(), 1, reachable(primary_member(1, 9, &[1]).fenced())),
            "PrimaryExists",
            "one is primary",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_member(1, 9).with_state_uuid(5).fenced())),
            "DifferentHistories",
            "one has another history",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with_unknown_position(UnknownPositionReason::NoPosition).fenced()),
            ),
            "PositionUnknown",
            "one is not known",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_member(1, 9).with_member_state(torn).fenced())),
            "PositionUnknown",
            "the memory of one is torn",
        ),
        (
            replace_peer(same.clone(), 1, reachable(other_members(down_member(1, 9).fenced()))),
            "EveryMemberSeen mysql/0",
            "B4: one does not know of all that are seen yet: a deploy is under way",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with(|o| o.member.expected_members.push("mysql/3".into())).fenced()),
            ),
            "NotSeen",
            "B4: one expects another member, which nobody has seen",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with(|o| o.member.cluster_name = "other".into()).fenced()),
            ),
            "MembershipDiffers",
            "one is of another cluster",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_member(1, 9).without_supervisor())),
            "NoSupervisor",
            "one cannot be held",
        ),
        (same[..2].to_vec(), "NotSeen", "one is missing from the list"),
        ([0, 1, 2].map(|n| reachable(empty_member(n).fenced())).to_vec(), "NoData", "nobody has data"),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(summarize(&prove_fenced(&peers)), expected, "{case}");
    });
}

// Covers: H7, S4
#[test]
fn running_member_is_promoted_in_place_unless_another_is_ahead() {
    let rows = [
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(live_non_primary(2, 9, &[2]))],
            "EveryMemberSeen mysql/2, promoted",
            "two are down, none ahead",
        ),
        (
            vec![reachable(down_member(0, 11)), reachable(down_member(1, 9)), reachable(live_non_primary(2, 9, &[2]))],
            "EveryMemberSeen mysql/0",
            "one that is down is ahead of the living: Galera itself would overwrite it",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1, 2])),
                reachable(live_non_primary(1, 10, &[0, 1, 2])),
                reachable(live_non_primary(2, 9, &[0, 1, 2])),
            ],
            "EveryMemberSeen mysql/1, promoted",
            "all live in one component: the most advanced",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0])),
                reachable(live_non_primary(1, 9, &[1])),
                reachable(live_non_primary(2, 9, &[2])),
            ],
            "Apart",
            "1/1/1: nothing is done while the network is cut",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1])),
                reachable(live_non_primary(1, 9, &[0, 1])),
                unreachable_peer(2),
            ],
            "NotSeen",
            "the third may be primary elsewhere",
        ),
        (
            vec![reachable(live_non_primary(0, 9, &[0])), reachable(running(1, 9)), reachable(down_member(2, 9))],
            "Apart",
            "one is just starting",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0])),
                reachable(live_inconsistent(1, 9)),
                reachable(down_member(2, 9)),
            ],
            "EveryMemberSeen mysql/0, promoted",
            "what was voted out runs on, and is in no component",
        ),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(summarize(&prove_unfenced(&peers)), expected, "{case}");
    });
    let fenced = vec![
        reachable(down_member(0, 11).fenced()),
        reachable(down_member(1, 9).fenced()),
        reachable(live_non_primary(2, 9, &[2]).fenced_while_serving()),
    ];
    assert_eq!(summarize(&prove_fenced(&fenced)), "Running", "the living is stopped before the other begins");
    let fenced = vec![
        reachable(down_member(0, 9).fenced()),
        reachable(live_inconsistent(1, 9).fenced_while_serving()),
        reachable(live_non_primary(2, 9, &[2]).fenced_while_serving()),
    ];
    assert_eq!(summarize(&prove_fenced(&fenced)), "EveryMemberSeen mysql/2, promoted", "nor is it stopped for that");
    // A person goes on from the one that was voted out, beside a survivor: both end first, and it is not promoted.
    let with_inconsistent =
        [reachable(live_non_primary(0, 9, &[0])), reachable(live_inconsistent(1, 12)), reachable(down_member(2, 9))];
    let chosen = ForcedBootstrap { node: "mysql/1".into(), ..ForcedBootstrap::default() };
    let forced = prove_forced(
        &BootstrapEvidence::new(&cluster_of_size(3), &with_inconsistent, FenceCheck::AssumeFenced),
        &chosen,
    );
    assert!(forced.as_ref().is_ok_and(|proof| proof.method() == BootstrapMethod::Bootstrap), "{forced:?}");
    let fenced = vec![
        reachable(down_member(0, 9).fenced()),
        reachable(down_member(1, 9).fenced()),
        reachable(live_non_primary(2, 9, &[2]).fenced_while_serving()),
    ];
    assert_eq!(
        summarize(&prove_fenced(&fenced)),
        "EveryMemberSeen mysql/2, promoted",
        "and needs not be, where it is the one"
    );
}

#[test]
fn emptied_members_cannot_rule_out_a_forced_bootstrap() {
    let two = |view_members: &[u32]| -> Vec<PeerStatus> {
        let known = |n: u32| {
            if view_members.contains(&n) {
                down_member_in_cluster(5, n, 9).with_saved_view(saved_view(n, 7, view_members)).caught_up_with_view()
            } else {
                empty_member(n).with_expected_members(5)
            }
        };
        (0..5).map(|n| reachable(known(n).fenced())).collect()
    };
    let rows = [
        (two(&[0, 1, 2]), "EveryMemberSeen mysql/0", "most of them remember what there was"),
        (two(&[3, 4]), "MayHaveLostData", "the other three may have been the cluster since"),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        let found =
            find_proof(&BootstrapEvidence::new(&cluster_of_size(5), &peers, FenceCheck::RequireFencedBy(OPERATION_ID)));
        assert_eq!(summarize(&found), expected, "{case}");
    });
}

// Covers: G10, A3, D3
#[test]
fn last_to_leave_bootstraps_automatically() {
    let newer_epoch = state_with_epochs(&[(1, 0), (2, 9)]);
    let superseded = down_member(2, 9).safe_to_bootstrap().with(|o| o.member_state.diverged = true);
    let sole = || down_member(2, 9).safe_to_bootstrap().with(|o| o.member_state.always_single_node = true);
    let crashed_safe = {
        let mut o = down_member(2, 9).safe_to_bootstrap();
        o.position_status = down_member(2, 9).position_status;
        o
    };
    let rows = [
        (
            vec![reachable(down_member(0, 7)), unreachable_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "LastToLeave mysql/2",
            "a majority is seen",
        ),
        (
            vec![refusing_peer(0), refusing_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "NotSeen",
            "A3: where nothing runs nobody remembers whether a person began from there since",
        ),
        (
            vec![reachable(down_member(0, 7)), unusable_agent(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "MayBeAlive",
            "D3: an agent that answers in whatever way is a member that lives",
        ),
        (
            vec![reachable(down_member(0, 7)), galera_port_open(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "MayBeAlive",
            "A3: its group port is open, and only its agent is silent",
        ),
        (
            vec![unreachable_peer(0), unreachable_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "NotSeen",
            "no majority: the others may be primary by force",
        ),
        (
            vec![unreachable_peer(0), reachable(down_member(1, 9)), reachable(down_member(2, 9))],
            "NotSeen",
            "G10: the old one comes first, and left nobody behind",
        ),
        (
            vec![reachable(down_member(0, 12)), unreachable_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "NotSeen",
            "somebody is ahead of the flag",
        ),
        (
            vec![
                reachable(down_with_upper_bound(0, 12)),
                unreachable_peer(1),
                reachable(down_member(2, 9).safe_to_bootstrap()),
            ],
            "NotSeen",
            "somebody may be ahead of the flag",
        ),
        (
            vec![
                reachable(down_member(0, 9).safe_to_bootstrap()),
                unreachable_peer(1),
                reachable(down_member(2, 9).safe_to_bootstrap()),
            ],
            "NotSeen",
            "two flags: one of them lies",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_member_state(newer_epoch)),
                unreachable_peer(1),
                reachable(down_member(2, 9).safe_to_bootstrap()),
            ],
            "NotSeen",
            "somebody knows of a later incarnation",
        ),
        (
            vec![reachable(down_member(0, 7)), unreachable_peer(1), reachable(superseded)],
            "NotSeen",
            "it saw a cluster that went on without it",
        ),
        (
            vec![reachable(down_member(0, 7)), unreachable_peer(1), reachable(crashed_safe)],
            "NotSeen",
            "a flag without a clean stop is none",
        ),
        (
            vec![
                reachable(down_member(0, 7)),
                unreachable_peer(1),
                reachable(down_member(2, 9).safe_to_bootstrap().with(|o| o.member_state.last_to_leave_position = None)),
            ],
            "NotSeen",
            "nobody saw it leave alone: a person wrote the flag",
        ),
        (
            vec![reachable(empty_member(0)), unreachable_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "NotSeen",
            "A3: an empty disk would not know of a bootstrap that a person forced on the third",
        ),
        (
            vec![refusing_peer(0), reachable(empty_member(1)), reachable(sole())],
            "LastToLeave mysql/2",
            "it was the whole cluster, which grows: nobody else has ever had what it has",
        ),
        (
            vec![
                refusing_peer(0),
                reachable(down_member(1, 7).with_member_state(MemberState::default())),
                reachable(sole()),
            ],
            "NotSeen",
            "one has data, so it is not new",
        ),
        (
            vec![refusing_peer(0), unreachable_peer(1), reachable(sole())],
            "NotSeen",
            "one does not answer, and may serve by a person's word",
        ),
        (
            vec![
                reachable(live_non_primary(0, 7, &[0])),
                unreachable_peer(1),
                reachable(down_member(2, 9).safe_to_bootstrap()),
            ],
            "LastToLeave mysql/2",
            "a live one that is behind",
        ),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(summarize(&prove_unfenced(&peers)), expected, "{case}");
    });
}

// Covers: K12, A3, A4
#[test]
fn last_view_complete_does_not_need_members_outside_the_view() {
    let in_view = |n, seqno| down_member(n, seqno).with_saved_view(saved_view(n, 7, &[0, 1]));
    let caught_up = |n, seqno| in_view(n, seqno).caught_up_with_view();
    let without_gvwstate = |n, seqno| {
        down_member(n, seqno).with(|o| o.member_state.last_primary_view = saved_view(n, 7, &[0, 1]).content().cloned())
    };
    let left = |n, seqno| {
        let mut o = without_gvwstate(n, seqno);
        o.member_state.left_gracefully = true;
        o
    };
    let moved_on = |n| down_member(n, 9).with_saved_view(saved_view(n, 3, &[1, 2]));
    let newer = |n, seqno| {
        let mut o = caught_up(n, seqno);
        o.member_state = state_with_epochs(&[(1, 0), (2, 9)]);
        o
    };
    let rows = [
        (
            vec![reachable(caught_up(0, 9)), reachable(caught_up(1, 10)), unreachable_peer(2)],
            "LastViewComplete mysql/1",
            "the third was cut off before",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(without_gvwstate(1, 10)), unreachable_peer(2)],
            "LastViewComplete mysql/1",
            "one lost the file, and remembers the view",
        ),
        (
            vec![reachable(in_view(0, 9)), reachable(in_view(1, 10)), unreachable_peer(2)],
            "NotCaughtUp",
            "the third may have committed what they had only in memory when the power went",
        ),
        (
            vec![reachable(in_view(0, 9)), reachable(caught_up(1, 10)), unreachable_peer(2)],
            "LastViewComplete mysql/1",
            "it is enough that one has all",
        ),
        (
            vec![
                reachable(caught_up(0, 12).with(|o| o.position_status = down_member(0, 9).position_status)),
                reachable(in_view(1, 10)),
                unreachable_peer(2),
            ],
            "NotCaughtUp",
            "it had all, and what was not on disk is gone",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(left(1, 10)), unreachable_peer(2)],
            "NotSeen",
            "one left gracefully: the other went on alone, maybe with the third",
        ),
        (
            vec![
                reachable(caught_up(0, 9).with(|o| o.member_state.diverged = true)),
                reachable(caught_up(1, 10)),
                unreachable_peer(2),
            ],
            "NotSeen",
            "one of the view saw a cluster that went on without it",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(down_member(1, 10)), unreachable_peer(2)],
            "NotSeen",
            "one knows no view",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(moved_on(1)), unreachable_peer(2)],
            "NotSeen",
            "one was in another view since, with the third",
        ),
        (
            vec![reachable(caught_up(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            "NotSeen",
            "one of the view is missing",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_saved_view(saved_view(0, 7, &[0]))),
                unreachable_peer(1),
                unreachable_peer(2),
            ],
            "NotSeen",
            "alone: no majority",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(caught_up(1, 10)), reachable(down_member(2, 12))],
            "EveryMemberSeen mysql/2",
            "all are seen, and the maximum is elsewhere",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(
                    empty_member(1)
                        .with_member_state(without_gvwstate(1, 9).member_state)
                        .with_unknown_position(UnknownPositionReason::DatadirEmptied),
                ),
                unreachable_peer(2),
            ],
            "NotSeen",
            "one of the view lost its data",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(caught_up(1, 10)), galera_port_open(2)],
            "MayBeAlive",
            "A3: the third listens, and only its agent is silent",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_saved_view(saved_view(0, 8, &[0])).caught_up_with_view()),
                unreachable_peer(1),
                reachable(empty_member(2)),
            ],
            "NotSeen",
            "A3: an empty disk is no witness that nobody else went on",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(caught_up(1, 10).with_member_state(state_with_epochs(&[(1, 0), (2, 9)]))),
                unreachable_peer(2),
            ],
            "NotSeen",
            "A4: the view is of an older incarnation",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(caught_up(1, 10)),
                reachable(down_member(2, 10).with_saved_view(saved_view(1, 7, &[0, 1]))),
            ],
            "EveryMemberSeen mysql/1",
            "a copied disk claims a place in the view, and all are seen",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(down_member(1, 9).with_saved_view(saved_view(0, 7, &[0, 1])).caught_up_with_view()),
                unreachable_peer(2),
            ],
            "NotSeen",
            "two claim one place in the view",
        ),
        (
            vec![reachable(newer(0, 9)), reachable(caught_up(1, 10)), unreachable_peer(2)],
            "NotSeen",
            "one was not part of the newest incarnation",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(live_non_primary(1, 9, &[1]).with_saved_view(saved_view(1, 7, &[0, 1]))),
                unreachable_peer(2),
            ],
            "LastViewComplete mysql/1, promoted",
            "the survivor of two",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(down_with_upper_bound(1, 10).with_saved_view(saved_view(1, 7, &[0, 1]))),
                unreachable_peer(2),
            ],
            "NotSeen",
            "one of them may be ahead, and cannot be gone on from",
        ),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(summarize(&prove_unfenced(&peers)), expected, "{case}");
    });
}

// Covers: Q11, G14, A1, A4, A5, A10, B4, D3, T1, T4, T10
#[test]
fn forced_bootstrap_needs_every_potential_loss_accepted() {
    let force = |node: u32, accept: &[u32]| ForcedBootstrap {
        node: format!("mysql/{node}"),
        accept_missing: accept.iter().map(|n| format!("mysql/{n}")).collect(),
        ..ForcedBootstrap::default()
    };
    let ahead = |n, seqno| {
        let mut o = down_member(n, seqno);
        o.member_state = state_with_epochs(&[(1, 0)]);
        o
    };
    let two = |n, seqno| down_member(n, seqno).with_member_state(state_with_epochs(&[(1, 0), (2, 34)]));
    let with_upper_bound = |n, case, seqno| {
        down_member(n, seqno).with(|o| {
            o.position_status =
                PositionStatus::Unknown { reason: case, detail: String::new(), upper_bound: Some(position_at(seqno)) }
        })
    };
    let join_interrupted = |n, seqno| with_upper_bound(n, UnknownPositionReason::JoinInterrupted, seqno);
    let voted_out = |n, seqno| with_upper_bound(n, UnknownPositionReason::Inconsistent, seqno);
    let torn = |n| down_member(n, 9).with_member_state(MemberState::unreadable("torn".into()));
    let gone = |n| {
        empty_member(n)
            .with_member_state(state_with_epochs(&[(1, 0)]))
            .with_unknown_position(UnknownPositionReason::DatadirEmptied)
    };
    let hung = |n| running(n, 9).with_phase(SupervisorPhase::Serving).with(|o| o.sql = SqlProbe::TimedOut);
    let in_second_epoch = |n, seqno| down_member(n, seqno).with_member_state(state_with_epochs(&[(1, 0), (2, 34)]));
    let fork = || vec![reachable(in_second_epoch(0, 36)), reachable(in_second_epoch(1, 36)), reachable(ahead(2, 37))];
    let rows = [
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), unreachable_peer(2)],
            force(0, &[2]),
            "Forced mysql/0",
            "one is lost for good",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), unreachable_peer(2)],
            force(0, &[]),
            "MustAccept",
            "and must be named",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), unreachable_peer(2)],
            force(0, &[2, 7]),
            "CannotForce",
            "newcomer: a name that is nobody's was meant for somebody",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 11)), unreachable_peer(2)],
            force(0, &[2]),
            "MustAccept",
            "another one is ahead",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 11)), unreachable_peer(2)],
            force(0, &[1, 2]),
            "Forced mysql/0",
            "and may be named too",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(down_member(2, 9))],
            force(1, &[]),
            "Forced mysql/1",
            "nothing is at stake",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 11)), reachable(down_member(2, 9))],
            force(1, &[0]),
            "EveryMemberSeen mysql/1",
            "what is proven needs no force",
        ),
        (
            vec![
                reachable(down_with_upper_bound(0, 9)),
                reachable(down_with_upper_bound(1, 9)),
                reachable(down_with_upper_bound(2, 9)),
            ],
            force(0, &[]),
            "Forced mysql/0",
            "all crashed in a DDL",
        ),
        (
            vec![
                reachable(down_with_upper_bound(0, 8)),
                reachable(down_with_upper_bound(1, 9)),
                reachable(down_with_upper_bound(2, 9)),
            ],
            force(0, &[]),
            "MustAccept",
            "all crashed in a DDL, and another one is ahead",
        ),
        (fork(), force(0, &[2]), "Forced mysql/0", "a fork: the tail stays on its member"),
        (fork(), force(0, &[]), "MustAccept", "a fork: the tail must be named"),
        (fork(), force(2, &[0, 1]), "Forced mysql/2", "a fork: back to the one that was left"),
        (
            vec![
                reachable(down_member(0, 9)),
                reachable(down_member(1, 9).with_state_uuid(5)),
                reachable(down_member(2, 9)),
            ],
            force(0, &[1]),
            "Forced mysql/0",
            "another history",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            force(2, &[1]),
            "CannotForce",
            "what is not seen cannot be gone on from",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            force(0, &[0, 1, 2]),
            "CannotForce",
            "neither one nor the other",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1])),
                reachable(live_non_primary(1, 9, &[0, 1])),
                reachable(down_member(2, 9)),
            ],
            force(1, &[]),
            "Forced mysql/1, promoted",
            "it lives, and nobody is left out",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1])),
                reachable(live_non_primary(1, 9, &[0, 1])),
                unreachable_peer(2),
            ],
            force(1, &[2]),
            "Forced mysql/1",
            "promoted in place, it would merge the one that is left out",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            force(7, &[]),
            "CannotForce",
            "no such member",
        ),
        (
            vec![reachable(empty_member(0)), unreachable_peer(1), unreachable_peer(2)],
            force(0, &[1, 2]),
            "CannotForce",
            "no data, nothing to go on from",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(empty_member(2))],
            force(0, &[]),
            "MustAccept",
            "a lost disk",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(empty_member(2))],
            force(0, &[2]),
            "Forced mysql/0",
            "and it is named",
        ),
        (
            vec![unreachable_peer(0), reachable(down_member(1, 30)), reachable(join_interrupted(2, 37))],
            force(1, &[0]),
            "MustAccept",
            "A1: a join of the third broke off, and it may have the only copy",
        ),
        (
            vec![unreachable_peer(0), unreachable_peer(1), reachable(join_interrupted(2, 37))],
            force(2, &[0, 1]),
            "Forced mysql/2",
            "A1: the sole survivor",
        ),
        (
            vec![unreachable_peer(0), unreachable_peer(1), reachable(voted_out(2, 40))],
            force(2, &[0, 1]),
            "Forced mysql/2",
            "T4: the others voted out the one that was right",
        ),
        (
            vec![
                reachable(
                    two(0, 34)
                        .with_saved_view(saved_view(0, 8, &[0]))
                        .caught_up_with_view()
                        .with_member_state(state_with_epochs(&[(1, 0)])),
                ),
                reachable(two(1, 48)),
                reachable(empty_member(2)),
            ],
            force(1, &[]),
            "MustAccept",
            "A4: a view of an older incarnation tells nothing of a disk that was lost in the newest",
        ),
        (
            vec![
                reachable(down_member(0, 9)),
                reachable(down_member(1, 9)),
                reachable(down_member(2, 9).without_supervisor()),
            ],
            force(0, &[2]),
            "Forced mysql/0",
            "B4, T10: no supervisor runs there",
        ),
        (
            vec![
                reachable(down_member(0, 9)),
                reachable(down_member(1, 9)),
                reachable(
                    down_member(2, 9)
                        .with_unknown_position(UnknownPositionReason::NotRecoveredYet)
                        .with_phase(SupervisorPhase::RecoveringPosition),
                ),
            ],
            force(0, &[2]),
            "Forced mysql/0",
            "T1: it still finds its position",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(hung(2))],
            force(0, &[2]),
            "Forced mysql/0",
            "B4: it hangs",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(hung(2))],
            force(0, &[]),
            "MustAccept",
            "and must be named",
        ),
        (
            vec![reachable(torn(0)), reachable(torn(1)), reachable(torn(2))],
            force(0, &[1, 2]),
            "Forced mysql/0",
            "B4: no memory can be read",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unusable_agent(2)],
            force(0, &[1, 2]),
            "MayBeAlive",
            "D3: it answers",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), galera_port_open(2)],
            ForcedBootstrap { accept_alive: vec!["mysql/2".into()], ..force(0, &[1]) },
            "Forced mysql/0",
            "D3: and that person knows what it is",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
                unreachable_peer(1),
                unreachable_peer(2),
            ],
            force(0, &[1, 2]),
            "CannotForce",
            "B4: what a backup restored has no position",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
                unreachable_peer(1),
                unreachable_peer(2),
            ],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "Forced mysql/0",
            "B4: and a new history may begin with it",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "CannotForce",
            "what has a position goes on from it",
        ),
        (
            vec![reachable(gone(0)), reachable(gone(1)), unreachable_peer(2)],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "Forced mysql/0",
            "every disk is lost: it begins empty, and each is named",
        ),
        (
            vec![reachable(gone(0)), reachable(down_member(1, 9)), unreachable_peer(2)],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "CannotForce",
            "never empty where somebody has data",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::SstInterrupted)),
                unreachable_peer(1),
                unreachable_peer(2),
            ],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "CannotForce",
            "half of a copy is no database",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0])),
                reachable(live_non_primary(1, 9, &[1])),
                reachable(down_member(2, 9)),
            ],
            force(1, &[]),
            "Forced mysql/1",
            "two live apart: all are stopped",
        ),
        (
            vec![
                reachable(down_member(0, 9)),
                reachable(down_member(1, 9).with(|o| o.member_state.last_known_members = member_ids(&["x/9"]))),
                unreachable_peer(2),
            ],
            force(0, &[2]),
            "MustAccept",
            "A5: an instance that was deleted must be named too",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(primary_member(1, 9, &[1])), unreachable_peer(2)],
            force(0, &[1, 2]),
            "PrimaryExists",
            "never beside a primary",
        ),
    ];
    check_all_rows(rows, |(peers, force, expected, case)| {
        let found =
            prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &peers, FenceCheck::AssumeFenced), &force);
        assert_eq!(summarize(&found), expected, "{case}");
    });
    let peers = fork();
    let three = cluster_of_size(3);
    let evidence = BootstrapEvidence::new(&three, &peers, FenceCheck::AssumeFenced);
    let suggested = suggest_forced_bootstrap(&evidence).unwrap();
    assert_eq!(suggested, force(0, &[2]), "the least is left out");
    let proof = prove_forced(&evidence, &suggested).unwrap();
    assert!(proof.to_string().contains("its last 3 transactions"), "{proof}");
    // A10: what is beyond the chosen one counts, not only what an earlier bootstrap left out.
    let peers = [
        reachable(down_member(0, 34)),
        reachable(down_member(1, 60).with_member_state(state_with_epochs(&[(1, 0), (2, 50)]))),
        unreachable_peer(2),
    ];
    let message = prove_forced(&BootstrapEvidence::new(&three, &peers, FenceCheck::AssumeFenced), &force(0, &[]))
        .unwrap_err()
        .to_string();
    assert!(message.contains("its last 26 transactions"), "{message}");
    // Every state of the disks has a way out, in the words that a person types; of equal ones the furthest.
    for (peers, expected) in [
        (
            vec![reachable(down_member(0, 40)), reachable(down_member(1, 41)), unreachable_peer(2)],
            "--node mysql/1 --accept-missing mysql/2",
        ),
        // It may have acknowledged more than the others have; what may be torn is said where it is carried out.
        (
            vec![reachable(down_member(0, 40)), reachable(join_interrupted(1, 41)), unreachable_peer(2)],
            "--node mysql/1 --accept-missing mysql/2",
        ),
        (
            vec![
                reachable(down_member(0, 40)),
                reachable(with_upper_bound(1, UnknownPositionReason::SstNotSynced, 41)),
                unreachable_peer(2),
            ],
            "--node mysql/1 --accept-missing mysql/2",
        ),
        (
            vec![reachable(gone(0)), reachable(join_interrupted(1, 41)), unreachable_peer(2)],
            "--node mysql/1 --accept-missing mysql/0 --accept-missing mysql/2",
        ),
        (
            vec![reachable(down_member(0, 40).with_state_uuid(5)), reachable(down_member(1, 41)), unreachable_peer(2)],
            "--node mysql/1 --accept-missing mysql/0 --accept-missing mysql/2",
        ),
        (
            vec![reachable(gone(0)), reachable(gone(1)), reachable(gone(2))],
            "--node mysql/0 --new-history --accept-missing mysql/1 --accept-missing mysql/2",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
                reachable(empty_member(1)),
                unreachable_peer(2),
            ],
            "--node mysql/0 --new-history --accept-missing mysql/1 --accept-missing mysql/2",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0])),
                reachable(live_non_primary(1, 9, &[1])),
                reachable(down_member(2, 9)),
            ],
            "--node mysql/0",
        ),
    ] {
        let suggested = suggest_forced_bootstrap(&BootstrapEvidence::new(&three, &peers, FenceCheck::AssumeFenced));
        assert_eq!(suggested.map(|force| force.to_string()).as_deref(), Some(expected));
    }
    // S8: but none that parts from the only copy, while its agent or its position may be there in a moment.
    let failed = || reachable(down_member(1, 9).with_unknown_position(UnknownPositionReason::RecoveryFailed));
    for peers in [
        [reachable(gone(0)), refusing_peer(1), reachable(gone(2))],
        [reachable(empty_member(0)), failed(), reachable(empty_member(2))],
    ] {
        let evidence = BootstrapEvidence::new(&three, &peers, FenceCheck::AssumeFenced);
        assert_eq!(suggest_forced_bootstrap(&evidence).map(|force| force.to_string()), None);
    }
    let torn = [reachable(down_member(0, 40)), reachable(join_interrupted(1, 41)), unreachable_peer(2)];
    let proof =
        prove_forced(&BootstrapEvidence::new(&three, &torn, FenceCheck::AssumeFenced), &force(1, &[2])).unwrap();
    assert!(proof.notes().contains(&ProofNote::DataMayBeTorn), "{proof}");
    // Whoever lives and leaves somebody out is begun anew, in a group of its own; never promoted in place.
    let alone = [reachable(live_non_primary(0, 9, &[0])), reachable(down_member(1, 11)), unreachable_peer(2)];
    let proof =
        prove_forced(&BootstrapEvidence::new(&three, &alone, FenceCheck::AssumeFenced), &force(0, &[1, 2])).unwrap();
    assert_eq!(proof.method(), BootstrapMethod::Bootstrap);
}

#[test]
// A3: what is left out may be about to restore its view, and would be a second cluster then.
// Covers: A3
fn forced_bootstrap_is_refused_while_an_unfenced_member_starts() {
    let force = |accepted: &[&str]| ForcedBootstrap {
        node: "mysql/2".into(),
        accept_missing: accepted.iter().map(|name| (*name).into()).collect(),
        ..ForcedBootstrap::default()
    };
    let others = ["mysql/0", "mysql/1"];
    let fenced = |o: Observation| reachable(o.fenced().with(|o| o.set_fence_operation_id(OPERATION_ID)));
    let alive = ForcedBootstrap { accept_alive: others.map(String::from).to_vec(), ..force(&[]) };
    let rows = [
        (reachable(running(0, 11)), force(&others), "MayBeAlive", "it could not be held"),
        (reachable(running(0, 11)), alive, "Forced mysql/2", "that person knows"),
        (fenced(down_member(0, 11)), force(&others), "Forced mysql/2", "it was held, and stopped"),
    ];
    check_all_rows(rows, |(excluded, force, expected, case)| {
        let peers = [excluded, fenced(down_member(1, 11)), fenced(down_member(2, 9))];
        let found = prove_forced(
            &BootstrapEvidence::new(&cluster_of_size(3), &peers, FenceCheck::RequireFencedBy(OPERATION_ID)),
            &force,
        );
        assert_eq!(summarize(&found), expected, "{case}");
    });
}

// Covers: H13
#[test]
fn diverged_members_are_never_bootstrapped_automatically() {
    let in_second_epoch =
        |n, seqno| reachable(down_member(n, seqno).with_member_state(state_with_epochs(&[(1, 0), (2, 34)])).fenced());
    let peers = |third: u64| {
        vec![
            in_second_epoch(0, 36),
            in_second_epoch(1, 35),
            reachable(down_member(2, third).with_member_state(state_with_epochs(&[(1, 0)])).fenced()),
        ]
    };
    assert_eq!(summarize(&prove_fenced(&peers(34))), "EveryMemberSeen mysql/0");
    let diverged = prove_fenced(&peers(37)).unwrap_err().to_string();
    assert!(diverged.contains("mysql/2") && diverged.contains("3 transactions"), "{diverged}");
}

// Covers: H12
#[test]
fn split_brain_is_detected_despite_equal_state_uuids() {
    let peers =
        [reachable(primary_member(0, 9, &[0])), reachable(primary_member(1, 9, &[1])), reachable(down_member(2, 9))];
    assert_eq!(summarize(&prove_unfenced(&peers)), "SplitBrain");
    let one = [
        reachable(primary_member(0, 9, &[0, 1])),
        reachable(primary_member(1, 9, &[0, 1])),
        reachable(down_member(2, 9)),
    ];
    assert_eq!(summarize(&prove_unfenced(&one)), "PrimaryExists");
}

#[test]
fn q12_q13_exactly_half_is_no_majority() {
    let pair = cluster_of_size(2);
    let rows = [
        (unreachable_peer(1), "NotSeen", "the other may be there"),
        (galera_port_open(1), "MayBeAlive", "mariadbd listens there"),
        (refusing_peer(1), "NotSeen", "nothing runs there, and nobody remembers what did"),
    ];
    check_all_rows(rows, |(other, expected, case)| {
        let two = [reachable(down_member_in_cluster(2, 0, 9).safe_to_bootstrap()), other];
        assert_eq!(
            summarize(&find_proof(&BootstrapEvidence::new(&pair, &two, FenceCheck::AssumeFenced))),
            expected,
            "{case}"
        );
    });
    let scaling_out = [
        reachable(
            down_member_in_cluster(2, 0, 9).safe_to_bootstrap().with(|o| o.member_state.always_single_node = true),
        ),
        refusing_peer(1),
    ];
    assert_eq!(
        summarize(&find_proof(&BootstrapEvidence::new(&pair, &scaling_out, FenceCheck::AssumeFenced))),
        "LastToLeave mysql/0",
        "it was all there was"
    );
    let single = cluster_of_size(1);
    let one = [reachable(down_member_in_cluster(1, 0, 9).with_saved_view(FileState::Absent))];
    assert_eq!(
        summarize(&find_proof(&BootstrapEvidence::new(&single, &one, FenceCheck::AssumeFenced))),
        "EveryMemberSeen mysql/0"
    );
}

// Covers: T14
#[test]
fn member_with_missing_table_loses_a_position_tie() {
    let with_missing_table = |o: Observation| {
        o.with(|o| {
            if let SupervisorPoll::Present(supervisor) = &mut o.supervisor {
                supervisor.tables_without_files = vec!["ledger/entries".into()];
            }
        })
    };
    let rows = [
        ([down_member(0, 9), down_member(1, 9), down_member(2, 9)], "mysql/0", "the lowest index"),
        (
            [with_missing_table(down_member(0, 9)), down_member(1, 9), down_member(2, 9)],
            "mysql/1",
            "it has no entries to lose",
        ),
        (
            [with_missing_table(down_member(0, 9)), down_member(1, 8), down_member(2, 8)],
            "mysql/0",
            "it alone has the last transaction",
        ),
        (
            [
                with_missing_table(down_member(0, 9)),
                with_missing_table(down_member(1, 9)),
                with_missing_table(down_member(2, 9)),
            ],
            "mysql/0",
            "all lack it: in the system tablespace",
        ),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        let chosen = prove_unfenced(&peers.map(reachable)).map(|proof| proof.member().to_owned());
        assert_eq!(chosen.as_deref().ok(), Some(expected), "{case}: {chosen:?}");
    });
}

#[test]
fn last_view_proves_nothing_about_members_outside_it() {
    let caught_up =
        |n, place| down_member_in_cluster(5, n, 9).with_saved_view(saved_view(place, 7, &[0, 1])).caught_up_with_view();
    let newer_epoch = down_member_in_cluster(5, 2, 9).with_member_state(state_with_epochs(&[(1, 0), (2, 9)]));
    let rows = [
        (down_member_in_cluster(5, 2, 8), "LastViewComplete mysql/0", "the third had left before"),
        (down_member_in_cluster(5, 2, 12), "NotSeen", "the third is further, and so may those be that are not seen"),
        (caught_up(2, 1), "NotSeen", "a copied disk: nobody knows which of the two was in the view"),
        (newer_epoch, "NotSeen", "the third knows an incarnation that came after the view"),
    ];
    check_all_rows(rows, |(third, expected, case)| {
        let peers = [
            reachable(caught_up(0, 0)),
            reachable(caught_up(1, 1)),
            reachable(third),
            unreachable_peer(3),
            unreachable_peer(4),
        ];
        assert_eq!(
            summarize(&find_proof(&BootstrapEvidence::new(&cluster_of_size(5), &peers, FenceCheck::AssumeFenced))),
            expected,
            "{case}"
        );
    });
}
