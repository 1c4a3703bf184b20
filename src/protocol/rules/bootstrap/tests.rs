//! Table tests for the bootstrap proofs. Each row gives the observations, the expected proof or refusal, and a label.

mod named_members;

use galera::table_test::check_all_rows;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

use super::evidence::FenceCheck;
use super::first_deploy::prove_first_deploy;
use super::forced::suggest_forced_bootstrap;
use super::*;
use crate::fixtures::*;
use crate::state::{KnownMember, MemberState, MemberStateFields};
use crate::types::datadir::FileState;
use crate::types::observation::{
    Observation, PeerPortProbes, PeerStatus, PollResult, PortProbe, SqlProbe, SupervisorPhase, SupervisorPollResult,
};
use crate::types::position_status::{PositionStatus, UnknownPositionReason};

fn summarize(result: &Result<BootstrapProof, BootstrapRefused>) -> String {
    match result {
        Ok(proof) => format!("{:?} {}", proof.rule(), proof.member()),
        Err(refusal) => format!("{refusal:?}").split(['(', ' ']).next().unwrap_or_default().to_owned(),
    }
}

fn prove_fenced(peers: &[PeerStatus]) -> Result<BootstrapProof, BootstrapRefused> {
    find_automatic_proof(&BootstrapEvidence::new(&cluster_of_size(3), peers, FenceCheck::RequireFencedBy(OPERATION_ID)))
}

fn prove_unfenced(peers: &[PeerStatus]) -> Result<BootstrapProof, BootstrapRefused> {
    find_automatic_proof(&BootstrapEvidence::new(&cluster_of_size(3), peers, FenceCheck::AssumeFenced))
}

fn replace_peer(mut peers: Vec<PeerStatus>, n: usize, view: PeerStatus) -> Vec<PeerStatus> {
    peers[n] = view;
    peers
}

/// Returns a running non-primary member in a component that consists of `members`.
fn live_non_primary(n: u32, seqno: u64, members: &[u32]) -> Observation {
    let o = primary_member(n, seqno, members)
        .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized);
    o.with_phase(SupervisorPhase::Serving)
}

/// Returns a member whose `mariadbd` still runs after the cluster voted it inconsistent.
fn live_inconsistent(n: u32, seqno: u64) -> Observation {
    let o = down_with_upper_bound(n, seqno);
    let alive = primary_member(n, seqno, &[n]).with_phase(SupervisorPhase::Serving);
    alive
        .with_wsrep_state(WsrepClusterStatus::Disconnected, WsrepLocalState::Inconsistent)
        .with(|p| p.position_status = o.position_status)
}

/// Returns a peer whose agent sends an invalid response.
fn unusable_agent(n: u32) -> PeerStatus {
    PeerStatus { poll_result: PollResult::InvalidResponse("a TLS alert".into()), ..unreachable_peer(n) }
}

/// Returns a peer whose agent does not respond but whose Galera port is open.
fn galera_port_open(n: u32) -> PeerStatus {
    PeerStatus { galera_port: Some(PortProbe::Open), ..unreachable_peer(n) }
}

/// Returns the given member names with the instance IDs that the fixtures use.
fn members_named(names: &[&str]) -> Vec<KnownMember> {
    let known = |name: &&str| KnownMember {
        name: (*name).into(),
        instance_id: name.replace("mysql/", "id-"),
        ..KnownMember::from(&member(0))
    };
    names.iter().map(known).collect()
}

fn down_with_upper_bound(n: u32, seqno: u64) -> Observation {
    down_member(n, seqno).with_upper_bound_only()
}

// Covers: Q17, G1, G7, G11
#[test]
fn first_deploy_needs_the_bootstrap_instance_and_all_members_empty() {
    let first_bootstrap_pending = down_member(0, 3)
        .with_member_state(MemberStateFields::default().with(|s| s.bootstrap.first_deploy_pending = true).into());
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
            "the first bootstrap was interrupted",
        ),
        (
            1,
            empty_member(1),
            vec![reachable(empty_member(0)), reachable(empty_member(2))],
            "NotBootstrapInstance",
            "another member is the bootstrap instance",
        ),
        (
            0,
            empty_member(0),
            vec![reachable(empty_member(1)), unreachable_peer(2)],
            "Unreachable",
            "a timeout does not prove that a member is empty",
        ),
        (
            0,
            empty_member(0),
            vec![refusing_peer(1), refusing_peer(2)],
            "Unreachable",
            "members stopped by BOSH may have data",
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
            "a stale Empty status, with data on disk",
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

// Covers: G2, G10, G12, G13, H11, A1, A5, A9, B4, D3, T9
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
        (fenced([9, 10, 8]), "EveryMemberSeen mysql/1", "seqnos are compared numerically"),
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
                        .with(|o| o.member_state.last_view.last_to_leave_position = None)
                        .fenced(),
                ),
            ),
            "EveryMemberSeen mysql/1",
            "the flag never beats a seqno",
        ),
        (
            replace_peer(fenced([9, 10, 9]), 2, reachable(down_member(2, 9).safe_to_bootstrap().fenced())),
            "Diverged",
            "A9: a member is ahead of the last to leave",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with_member_state(with_durable_seqno(12)).fenced()),
            ),
            "PositionRegressed",
            "T9: a recorded position is beyond every disk",
        ),
        (
            replace_peer(
                fenced([9, 12, 9]),
                0,
                reachable(down_member(0, 9).with_member_state(with_durable_seqno(12)).fenced()),
            ),
            "EveryMemberSeen mysql/1",
            "T9: one disk lost commits that another member has",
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
            "PositionRegressed",
            "A1: an interrupted SST overwrote the most advanced member",
        ),
        (replace_peer(same.clone(), 1, unusable_agent(1)), "MayBeAlive", "D3: its agent answers in another protocol"),
        (
            replace_peer(
                same.clone(),
                2,
                reachable(
                    down_member(2, 9).with(|o| o.member_state.peers.known_members = members_named(&["x/9"])).fenced(),
                ),
            ),
            "Unreachable",
            "A5: a former member was deleted with its disk",
        ),
        (
            replace_peer(
                same.clone(),
                2,
                reachable(
                    down_member(2, 9)
                        .with(|o| {
                            (o.member_state.peers.known_members, o.member_state.peers.gracefully_departed) =
                                (members_named(&["x/9"]), vec!["x/9".into()])
                        })
                        .fenced(),
                ),
            ),
            "EveryMemberSeen mysql/0",
            "A5: the deleted member had left gracefully",
        ),
        (
            [0, 1]
                .map(|n| {
                    reachable(
                        down_member(n, 9)
                            .with(|o| o.member_state.peers.known_members = members_named(&["mysql/0", "mysql/1"]))
                            .fenced(),
                    )
                })
                .into_iter()
                .chain([reachable(empty_member(2).fenced())])
                .collect(),
            "EveryMemberSeen mysql/0",
            "a new instance that never joined has lost nothing",
        ),
        (
            [0, 1]
                .map(|n| {
                    down_member(n, 9)
                        .with(|o| o.member_state.peers.known_members = members_named(&["mysql/0", "mysql/1"]))
                })
                .map(|o| {
                    reachable(o.with(|o| o.member_state.peers.unrecorded_member_left = o.member.id == "id-1").fenced())
                })
                .into_iter()
                .chain([reachable(empty_member(2).fenced())])
                .collect(),
            "MayHaveLostData",
            "the empty instance may be an unrecorded member that left",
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
            "a tie: the newest epoch",
        ),
        (lost(&[1, 2]), "EveryMemberSeen mysql/1", "an empty member that was not in the last view"),
        (lost(&[0, 1, 2]), "MayHaveLostData", "an empty member that was in the last view"),
        (
            vec![
                reachable(
                    down_member(0, 9)
                        .with(|o| o.member_state.peers.known_members = members_named(&["mysql/1"]))
                        .fenced(),
                ),
                reachable(down_member(1, 9).with_member_state(MemberState::default()).fenced()),
                reachable(empty_member(2).fenced()),
            ],
            "MayHaveLostData",
            "an empty member may have been known only to a member that lost its state",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with(|o| o.position_status = datadir_replaced).fenced()),
            ),
            "MayHaveLostData",
            "a data directory was replaced with an old copy",
        ),
        (
            replace_peer(same.clone(), 0, reachable(empty_member(0).fenced())),
            "MayHaveLostData",
            "an empty member and no saved view",
        ),
        (
            replace_peer(
                same.clone(),
                0,
                reachable(empty_member(0).with_unknown_position(UnknownPositionReason::SstInterrupted).fenced()),
            ),
            "EveryMemberSeen mysql/1",
            "an SST joiner has nothing that the others lack",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_with_upper_bound(1, 9).fenced())),
            "EveryMemberSeen mysql/0",
            "a member crashed during DDL and is not ahead",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_with_upper_bound(1, 10).fenced())),
            "IneligibleMemberAhead",
            "a member crashed during DDL and may be ahead",
        ),
        (replace_peer(same.clone(), 1, unreachable_peer(1)), "Unreachable", "one is unreachable"),
        (
            replace_peer(same.clone(), 1, reachable(running(1, 9).fenced().with_phase(SupervisorPhase::Serving))),
            "Unreachable",
            "a serving member does not respond to SQL and may be primary",
        ),
        (
            [0, 1, 2].map(|n| reachable(down_member(n, 9 + u64::from(n)).safe_to_bootstrap().fenced())).to_vec(),
            "Diverged",
            "several members claim to have left last",
        ),
        (replace_peer(same.clone(), 1, refusing_peer(1)), "Unreachable", "one has no agent"),
        (replace_peer(same.clone(), 1, reachable(down_member(1, 9))), "NotFenced", "one is not fenced"),
        (replace_peer(same.clone(), 1, reachable(running(1, 9).fenced())), "Running", "one runs"),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1]).fenced_while_serving()),
                reachable(disconnected.fenced_while_serving()),
                reachable(down_member(2, 9).fenced()),
            ],
            "Running",
            "a Disconnected server must stop too",
        ),
        (
            replace_peer(same.clone(), 1, reachable(primary_member(1, 9, &[1]).fenced())),
            "PrimaryExists",
            "one is primary",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_member(1, 9).with_state_uuid(5).fenced())),
            "StateUuidMismatch",
            "one has another state UUID",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with_unknown_position(UnknownPositionReason::NoPosition).fenced()),
            ),
            "PositionUnknown",
            "one position is unknown",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_member(1, 9).with_member_state(torn).fenced())),
            "PositionUnknown",
            "one member state is unreadable",
        ),
        (
            replace_peer(same.clone(), 1, reachable(other_members(down_member(1, 9).fenced()))),
            "EveryMemberSeen mysql/0",
            "B4: one has an outdated member list during a deploy",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with(|o| o.member.expected_members.push("mysql/3".into())).fenced()),
            ),
            "Unreachable",
            "B4: one expects a member that is not configured here",
        ),
        (
            replace_peer(
                same.clone(),
                1,
                reachable(down_member(1, 9).with(|o| o.member.cluster_name = "other".into()).fenced()),
            ),
            "ClusterNameMismatch",
            "one has another cluster name",
        ),
        (
            replace_peer(same.clone(), 1, reachable(down_member(1, 9).without_supervisor())),
            "NoSupervisor",
            "one cannot be fenced",
        ),
        (same[..2].to_vec(), "Unreachable", "one is missing from the list"),
        ([0, 1, 2].map(|n| reachable(empty_member(n).fenced())).to_vec(), "NoData", "no member has data"),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(summarize(&prove_fenced(&peers)), expected, "{case}");
    });
}

// Covers: H7, S4
#[test]
fn proof_holds_on_running_members_but_is_final_only_once_they_stopped() {
    let rows = [
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(live_non_primary(2, 9, &[2]))],
            "EveryMemberSeen mysql/2",
            "two are down, none ahead",
        ),
        (
            vec![reachable(down_member(0, 11)), reachable(down_member(1, 9)), reachable(live_non_primary(2, 9, &[2]))],
            "EveryMemberSeen mysql/0",
            "a stopped member is ahead",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1, 2])),
                reachable(live_non_primary(1, 10, &[0, 1, 2])),
                reachable(live_non_primary(2, 9, &[0, 1, 2])),
            ],
            "EveryMemberSeen mysql/1",
            "Galera could continue from a member that is behind",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0])),
                reachable(live_non_primary(1, 9, &[1])),
                reachable(live_non_primary(2, 9, &[2])),
            ],
            "EveryMemberSeen mysql/0",
            "each member is isolated, but its agent answers",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0])),
                reachable(live_non_primary(1, 9, &[1, 2])),
                reachable(live_non_primary(2, 9, &[1, 2])),
            ],
            "EveryMemberSeen mysql/0",
            "all have the same commits",
        ),
        (
            vec![
                reachable(live_non_primary(0, 10, &[0])),
                reachable(live_non_primary(1, 9, &[1, 2])),
                reachable(live_non_primary(2, 9, &[1, 2])),
            ],
            "EveryMemberSeen mysql/0",
            "the member that is cut off is ahead",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1])),
                reachable(live_non_primary(1, 9, &[0, 1])),
                unreachable_peer(2),
            ],
            "Unreachable",
            "the third may be primary elsewhere",
        ),
        (
            vec![reachable(live_non_primary(0, 9, &[0])), reachable(running(1, 9)), reachable(down_member(2, 9))],
            "EveryMemberSeen mysql/0",
            "one is just starting",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0])),
                reachable(live_inconsistent(1, 9)),
                reachable(down_member(2, 9)),
            ],
            "EveryMemberSeen mysql/0",
            "an inconsistent server is running but is in no component",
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
    assert_eq!(summarize(&prove_fenced(&fenced)), "Running", "the running member must stop first");
    let survivor = live_non_primary(2, 9, &[2]).fenced_while_serving();
    let fenced = [down_member(0, 9).fenced(), down_member(1, 9).fenced(), survivor].map(reachable);
    assert_eq!(summarize(&prove_fenced(&fenced)), "Running", "the chosen member must stop too");
}

#[test]
fn emptied_members_cannot_rule_out_a_forced_bootstrap() {
    let two = |view_members: &[u32]| -> Vec<PeerStatus> {
        let known = |n: u32| {
            if view_members.contains(&n) {
                down_member_in_cluster(5, n, 9).with_saved_view(saved_view(n, 7, view_members)).caught_up_with_view()
            } else {
                empty_member(n).with_configured_cluster_size(5)
            }
        };
        (0..5).map(|n| reachable(known(n).fenced())).collect()
    };
    let rows = [
        (two(&[0, 1, 2]), "EveryMemberSeen mysql/0", "a majority has an epoch history"),
        (two(&[3, 4]), "MayHaveLostData", "the three empty members may have formed a cluster since"),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        let found = find_automatic_proof(&BootstrapEvidence::new(
            &cluster_of_size(5),
            &peers,
            FenceCheck::RequireFencedBy(OPERATION_ID),
        ));
        assert_eq!(summarize(&found), expected, "{case}");
    });
}

#[test]
fn sole_survivor_of_a_replacement_bootstraps_without_a_majority() {
    // mysql/0 once had the peers `known`. Each of `departed` left gracefully, and announced its deletion if `deleted`.
    let with_peers = |own: Observation, known: &[u32], departed: &[u32], deleted: bool| {
        reachable(own.with(|o| {
            o.member_state.peers.known_members = known_members(known);
            departed.iter().for_each(|n| o.member_state.record_peer_departure(&member(*n).name, deleted));
        }))
    };
    let stopped = || down_member(0, 9).safe_to_bootstrap();
    let crashed = |view: &[u32]| down_member(0, 9).with_saved_view(saved_view(0, 7, view)).caught_up_with_view();
    let replaced = |own| with_peers(own, &[0, 7, 8], &[7, 8], false);
    let deleted = |own| with_peers(own, &[0, 1, 2], &[1, 2], true);
    let rows = [
        ([replaced(stopped()), refusing_peer(1), refusing_peer(2)], "LastToLeave mysql/0", "new VMs, not started"),
        ([replaced(stopped()), reachable(empty_member(1)), refusing_peer(2)], "LastToLeave mysql/0", "one started"),
        ([replaced(crashed(&[0])), refusing_peer(1), refusing_peer(2)], "LastViewComplete mysql/0", "it crashed"),
        ([deleted(stopped()), unreachable_peer(1), unreachable_peer(2)], "LastToLeave mysql/0", "old configuration"),
        ([deleted(stopped()), galera_port_open(1), unreachable_peer(2)], "MayBeAlive", "the deletion was cancelled"),
        ([deleted(crashed(&[0, 5])), unreachable_peer(1), unreachable_peer(2)], "Unreachable", "a new member joined"),
        ([replaced(stopped()), unreachable_peer(1), refusing_peer(2)], "Unreachable", "a new VM does not respond"),
        (
            [with_peers(stopped(), &[0, 1, 2], &[1, 2], false), refusing_peer(1), refusing_peer(2)],
            "Unreachable",
            "the peers are only stopped",
        ),
        (
            [with_peers(stopped(), &[0, 7, 8], &[7], true), refusing_peer(1), refusing_peer(2)],
            "Unreachable",
            "a peer was removed without leaving",
        ),
    ];
    check_all_rows(rows, |(peers, expected, case)| assert_eq!(summarize(&prove_unfenced(&peers)), expected, "{case}"));
}

// Covers: G10, A3, D3
#[test]
fn last_to_leave_bootstraps_automatically() {
    let newer_epoch = state_with_epochs(&[(1, 0), (2, 9)]);
    let superseded = down_member(2, 9).safe_to_bootstrap().with(|o| o.member_state.mark_diverged(None));
    let sole = || down_member(2, 9).safe_to_bootstrap().with(|o| o.member_state.peers.is_sole_member = true);
    let crashed_safe = {
        let mut o = down_member(2, 9).safe_to_bootstrap();
        o.position_status = down_member(2, 9).position_status;
        o
    };
    let rows = [
        (
            vec![reachable(down_member(0, 7)), unreachable_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "LastToLeave mysql/2",
            "a majority is reachable",
        ),
        (
            vec![refusing_peer(0), refusing_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "Unreachable",
            "A3: stopped VMs cannot rule out a forced bootstrap",
        ),
        (
            vec![reachable(down_member(0, 7)), unusable_agent(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "MayBeAlive",
            "D3: any response from an agent is a sign of life",
        ),
        (
            vec![reachable(down_member(0, 7)), galera_port_open(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "MayBeAlive",
            "A3: the Galera port is open although the agent is silent",
        ),
        (
            vec![unreachable_peer(0), unreachable_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "Unreachable",
            "no majority: the others may be primary by force",
        ),
        (
            vec![unreachable_peer(0), reachable(down_member(1, 9)), reachable(down_member(2, 9))],
            "Unreachable",
            "G10: no reachable member was the last to leave",
        ),
        (
            vec![reachable(down_member(0, 12)), unreachable_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "Unreachable",
            "another member is ahead of the flagged one",
        ),
        (
            vec![
                reachable(down_with_upper_bound(0, 12)),
                unreachable_peer(1),
                reachable(down_member(2, 9).safe_to_bootstrap()),
            ],
            "Unreachable",
            "another member may be ahead of the flagged one",
        ),
        (
            vec![
                reachable(down_member(0, 9).safe_to_bootstrap()),
                unreachable_peer(1),
                reachable(down_member(2, 9).safe_to_bootstrap()),
            ],
            "Unreachable",
            "two flags: one must be wrong",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_member_state(newer_epoch)),
                unreachable_peer(1),
                reachable(down_member(2, 9).safe_to_bootstrap()),
            ],
            "Unreachable",
            "another member knows a later epoch",
        ),
        (
            vec![reachable(down_member(0, 7)), unreachable_peer(1), reachable(superseded)],
            "Unreachable",
            "the flagged member has diverged",
        ),
        (
            vec![reachable(down_member(0, 7)), unreachable_peer(1), reachable(crashed_safe)],
            "Unreachable",
            "the flag is ignored without a clean shutdown",
        ),
        (
            vec![
                reachable(down_member(0, 7)),
                unreachable_peer(1),
                reachable(
                    down_member(2, 9)
                        .safe_to_bootstrap()
                        .with(|o| o.member_state.last_view.last_to_leave_position = None),
                ),
            ],
            "Unreachable",
            "the flag was set manually",
        ),
        (
            vec![reachable(empty_member(0)), unreachable_peer(1), reachable(down_member(2, 9).safe_to_bootstrap())],
            "Unreachable",
            "A3: an empty disk would not know of a bootstrap forced on the unreachable member",
        ),
        (
            vec![refusing_peer(0), reachable(empty_member(1)), reachable(sole())],
            "LastToLeave mysql/2",
            "a single-node cluster scales out",
        ),
        (
            vec![
                refusing_peer(0),
                reachable(down_member(1, 7).with_member_state(MemberState::default())),
                reachable(sole()),
            ],
            "Unreachable",
            "one has data, so it is not new",
        ),
        (
            vec![refusing_peer(0), unreachable_peer(1), reachable(sole())],
            "Unreachable",
            "an unreachable member may have been bootstrapped manually",
        ),
        (
            vec![
                reachable(live_non_primary(0, 7, &[0])),
                unreachable_peer(1),
                reachable(down_member(2, 9).safe_to_bootstrap()),
            ],
            "LastToLeave mysql/2",
            "a running member is behind",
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
        down_member(n, seqno).with(|o| o.member_state.last_view.view = saved_view(n, 7, &[0, 1]).content().cloned())
    };
    let left = |n, seqno| {
        let mut o = without_gvwstate(n, seqno);
        o.member_state.last_view.left_gracefully = true;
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
            "one lost gvwstate.dat but has the view in its member state",
        ),
        (
            vec![reachable(in_view(0, 9)), reachable(in_view(1, 10)), unreachable_peer(2)],
            "NotCaughtUp",
            "the third may have commits that the others lost in a power failure",
        ),
        (
            vec![reachable(in_view(0, 9)), reachable(caught_up(1, 10)), unreachable_peer(2)],
            "LastViewComplete mysql/1",
            "one caught-up member is enough",
        ),
        (
            vec![
                reachable(caught_up(0, 12).with(|o| o.position_status = down_member(0, 9).position_status)),
                reachable(in_view(1, 10)),
                unreachable_peer(2),
            ],
            "NotCaughtUp",
            "the caught-up member lost unsynced commits",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(left(1, 10)), unreachable_peer(2)],
            "Unreachable",
            "one left gracefully: a later view exists and may include the third",
        ),
        (
            vec![
                reachable(caught_up(0, 9).with(|o| o.member_state.mark_diverged(None))),
                reachable(caught_up(1, 10)),
                unreachable_peer(2),
            ],
            "Unreachable",
            "a view member has diverged",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(down_member(1, 10)), unreachable_peer(2)],
            "Unreachable",
            "one knows no view",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(moved_on(1)), unreachable_peer(2)],
            "Unreachable",
            "one was in another view since, with the third",
        ),
        (
            vec![reachable(caught_up(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            "Unreachable",
            "a view member is unreachable",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_saved_view(saved_view(0, 7, &[0]))),
                unreachable_peer(1),
                unreachable_peer(2),
            ],
            "Unreachable",
            "alone: no majority",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(caught_up(1, 10)), reachable(down_member(2, 12))],
            "EveryMemberSeen mysql/2",
            "all are reachable, and the most advanced is outside the view",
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
            "Unreachable",
            "a view member lost its data",
        ),
        (
            vec![reachable(caught_up(0, 9)), reachable(caught_up(1, 10)), galera_port_open(2)],
            "MayBeAlive",
            "A3: the Galera port of the third is open",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_saved_view(saved_view(0, 8, &[0])).caught_up_with_view()),
                unreachable_peer(1),
                reachable(empty_member(2)),
            ],
            "Unreachable",
            "A3: an empty member does not count towards the majority",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(caught_up(1, 10).with_member_state(state_with_epochs(&[(1, 0), (2, 9)]))),
                unreachable_peer(2),
            ],
            "Unreachable",
            "A4: the view is from an older epoch",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(caught_up(1, 10)),
                reachable(down_member(2, 10).with_saved_view(saved_view(1, 7, &[0, 1]))),
            ],
            "EveryMemberSeen mysql/1",
            "a copied disk claims a place in the view, and all are reachable",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(down_member(1, 9).with_saved_view(saved_view(0, 7, &[0, 1])).caught_up_with_view()),
                unreachable_peer(2),
            ],
            "Unreachable",
            "two claim one place in the view",
        ),
        (
            vec![reachable(newer(0, 9)), reachable(caught_up(1, 10)), unreachable_peer(2)],
            "Unreachable",
            "one was not part of the newest epoch",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(live_non_primary(1, 9, &[1]).with_saved_view(saved_view(1, 7, &[0, 1]))),
                unreachable_peer(2),
            ],
            "LastViewComplete mysql/1",
            "the survivor of two",
        ),
        (
            vec![
                reachable(caught_up(0, 9)),
                reachable(down_with_upper_bound(1, 10).with_saved_view(saved_view(1, 7, &[0, 1]))),
                unreachable_peer(2),
            ],
            "Unreachable",
            "a view member with only an upper bound may be ahead",
        ),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(summarize(&prove_unfenced(&peers)), expected, "{case}");
    });
}

// Covers: Q11, G14, A1, A4, A5, A10, B4, D3, T1, T4, T10, S8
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
    let inconsistent = |n, seqno| with_upper_bound(n, UnknownPositionReason::Inconsistent, seqno);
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
            "one is lost permanently",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), unreachable_peer(2)],
            force(0, &[]),
            "LossNotAccepted",
            "the unreachable member must be accepted",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), unreachable_peer(2)],
            force(0, &[2, 7]),
            "CannotForce",
            "an unknown name is probably a typo",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 11)), unreachable_peer(2)],
            force(0, &[2]),
            "LossNotAccepted",
            "another one is ahead",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 11)), unreachable_peer(2)],
            force(0, &[1, 2]),
            "Forced mysql/0",
            "the member that is ahead is accepted too",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(down_member(2, 9))],
            force(1, &[]),
            "Forced mysql/1",
            "nothing can be lost",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 11)), reachable(down_member(2, 9))],
            force(1, &[0]),
            "EveryMemberSeen mysql/1",
            "an automatic proof takes precedence",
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
            "LossNotAccepted",
            "all crashed in a DDL, and another one is ahead",
        ),
        (fork(), force(0, &[2]), "Forced mysql/0", "a fork: the extra commits stay on their member"),
        (fork(), force(0, &[]), "LossNotAccepted", "a fork: the extra commits must be accepted"),
        (fork(), force(2, &[0, 1]), "Forced mysql/2", "a fork: the abandoned branch is chosen"),
        (
            vec![
                reachable(down_member(0, 9)),
                reachable(down_member(1, 9).with_state_uuid(5)),
                reachable(down_member(2, 9)),
            ],
            force(0, &[1]),
            "Forced mysql/0",
            "another state UUID",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            force(2, &[1]),
            "CannotForce",
            "the chosen member is unreachable",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            force(0, &[0, 1, 2]),
            "CannotForce",
            "the chosen member is also excluded",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1])),
                reachable(live_non_primary(1, 9, &[0, 1])),
                reachable(down_member(2, 9)),
            ],
            force(1, &[]),
            "Forced mysql/1",
            "the chosen member is running and none is excluded",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0, 1])),
                reachable(live_non_primary(1, 9, &[0, 1])),
                unreachable_peer(2),
            ],
            force(1, &[2]),
            "Forced mysql/1",
            "the chosen member is running and the third is excluded",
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
            "the chosen member is empty",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(empty_member(2))],
            force(0, &[]),
            "LossNotAccepted",
            "a lost disk",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(empty_member(2))],
            force(0, &[2]),
            "Forced mysql/0",
            "the lost disk is accepted",
        ),
        (
            vec![unreachable_peer(0), reachable(down_member(1, 30)), reachable(join_interrupted(2, 37))],
            force(1, &[0]),
            "LossNotAccepted",
            "A1: the third had an interrupted join and may have the only copy",
        ),
        (
            vec![unreachable_peer(0), unreachable_peer(1), reachable(join_interrupted(2, 37))],
            force(2, &[0, 1]),
            "Forced mysql/2",
            "A1: the sole survivor",
        ),
        (
            vec![unreachable_peer(0), unreachable_peer(1), reachable(inconsistent(2, 40))],
            force(2, &[0, 1]),
            "Forced mysql/2",
            "T4: the member voted inconsistent has the correct data",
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
            "LossNotAccepted",
            "A4: a view from an older epoch does not cover a disk lost in the latest",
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
            "T1: the excluded member is in position recovery",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(hung(2))],
            force(0, &[2]),
            "Forced mysql/0",
            "B4: the excluded member hangs",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), reachable(hung(2))],
            force(0, &[]),
            "LossNotAccepted",
            "a hung member must be accepted",
        ),
        (
            vec![reachable(torn(0)), reachable(torn(1)), reachable(torn(2))],
            force(0, &[1, 2]),
            "Forced mysql/0",
            "B4: all member states are unreadable",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unusable_agent(2)],
            force(0, &[1, 2]),
            "MayBeAlive",
            "D3: the excluded member's agent responds",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), galera_port_open(2)],
            ForcedBootstrap { accept_alive: vec!["mysql/2".into()], ..force(0, &[1]) },
            "Forced mysql/0",
            "D3: the operator passed --accept-alive",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
                unreachable_peer(1),
                unreachable_peer(2),
            ],
            force(0, &[1, 2]),
            "CannotForce",
            "B4: a restored backup has no position",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
                unreachable_peer(1),
                unreachable_peer(2),
            ],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "Forced mysql/0",
            "B4: a restored backup gets a new state UUID",
        ),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "CannotForce",
            "no new state UUID for data with a position",
        ),
        (
            vec![reachable(gone(0)), reachable(gone(1)), unreachable_peer(2)],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "Forced mysql/0",
            "every disk is lost: an empty cluster, with each loss accepted",
        ),
        (
            vec![reachable(gone(0)), reachable(down_member(1, 9)), unreachable_peer(2)],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "CannotForce",
            "no empty cluster while a member has data",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::SstInterrupted)),
                unreachable_peer(1),
                unreachable_peer(2),
            ],
            ForcedBootstrap { new_state_uuid: true, ..force(0, &[1, 2]) },
            "CannotForce",
            "an incomplete SST is not a database",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0])),
                reachable(live_non_primary(1, 9, &[1])),
                reachable(down_member(2, 9)),
            ],
            force(1, &[]),
            "Forced mysql/1",
            "two run in separate components: all are stopped",
        ),
        (
            vec![
                reachable(down_member(0, 9)),
                reachable(down_member(1, 9).with(|o| o.member_state.peers.known_members = members_named(&["x/9"]))),
                unreachable_peer(2),
            ],
            force(0, &[2]),
            "LossNotAccepted",
            "A5: an instance that was deleted must be named too",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(primary_member(1, 9, &[1])), unreachable_peer(2)],
            force(0, &[1, 2]),
            "PrimaryExists",
            "a primary component cannot be overridden",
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
    assert_eq!(suggested, force(0, &[2]), "the fewest members are excluded");
    let proof = prove_forced(&evidence, &suggested).unwrap();
    assert!(proof.to_string().contains("its last 3 transactions"), "{proof}");
    // A10: the loss includes commits beyond the chosen position, not only those excluded by an earlier bootstrap.
    let peers = [
        reachable(down_member(0, 34)),
        reachable(down_member(1, 60).with_member_state(state_with_epochs(&[(1, 0), (2, 50)]))),
        unreachable_peer(2),
    ];
    let message = prove_forced(&BootstrapEvidence::new(&three, &peers, FenceCheck::AssumeFenced), &force(0, &[]))
        .unwrap_err()
        .to_string();
    assert!(message.contains("its last 26 transactions"), "{message}");
    // Each of these states has a suggested command line. Among equal choices, the most advanced member wins.
    for (peers, expected) in [
        (
            vec![reachable(down_member(0, 40)), reachable(down_member(1, 41)), unreachable_peer(2)],
            "mysql/1 --accept-missing mysql/2",
        ),
        // The interrupted joiner may have acknowledged more commits than the others. The proof warns of torn files.
        (
            vec![reachable(down_member(0, 40)), reachable(join_interrupted(1, 41)), unreachable_peer(2)],
            "mysql/1 --accept-missing mysql/2",
        ),
        (
            vec![
                reachable(down_member(0, 40)),
                reachable(with_upper_bound(1, UnknownPositionReason::SstNotSynced, 41)),
                unreachable_peer(2),
            ],
            "mysql/1 --accept-missing mysql/2",
        ),
        (
            vec![reachable(gone(0)), reachable(join_interrupted(1, 41)), unreachable_peer(2)],
            "mysql/1 --accept-missing mysql/0 --accept-missing mysql/2",
        ),
        (
            vec![reachable(down_member(0, 40).with_state_uuid(5)), reachable(down_member(1, 41)), unreachable_peer(2)],
            "mysql/1 --accept-missing mysql/0 --accept-missing mysql/2",
        ),
        (
            vec![reachable(gone(0)), reachable(gone(1)), reachable(gone(2))],
            "mysql/0 --new-state-uuid --accept-missing mysql/1 --accept-missing mysql/2",
        ),
        (
            vec![
                reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
                reachable(empty_member(1)),
                unreachable_peer(2),
            ],
            "mysql/0 --new-state-uuid --accept-missing mysql/1 --accept-missing mysql/2",
        ),
        (
            vec![
                reachable(live_non_primary(0, 9, &[0])),
                reachable(live_non_primary(1, 9, &[1])),
                reachable(down_member(2, 9)),
            ],
            "mysql/0",
        ),
    ] {
        let suggested = suggest_forced_bootstrap(&BootstrapEvidence::new(&three, &peers, FenceCheck::AssumeFenced));
        assert_eq!(suggested.map(|force| force.to_string()).as_deref(), Some(expected));
    }
    // S8: never suggest abandoning the only copy while its agent or its position may become available shortly.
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
}

// An excluded member may be about to complete PC recovery, which would create a second cluster.
// Covers: A3
#[test]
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
        (reachable(running(0, 11)), force(&others), "MayBeAlive", "it could not be fenced"),
        (reachable(running(0, 11)), alive, "Forced mysql/2", "the operator passed --accept-alive"),
        (fenced(down_member(0, 11)), force(&others), "Forced mysql/2", "it was fenced and stopped"),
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

// Covers: Q12, Q13
#[test]
fn exactly_half_is_not_a_majority() {
    let pair = cluster_of_size(2);
    let rows = [
        (unreachable_peer(1), "Unreachable", "the other member may be running"),
        (galera_port_open(1), "MayBeAlive", "mariadbd listens there"),
        (refusing_peer(1), "Unreachable", "a stopped VM cannot report its epoch history"),
    ];
    check_all_rows(rows, |(other, expected, case)| {
        let two = [reachable(down_member_in_cluster(2, 0, 9).safe_to_bootstrap()), other];
        assert_eq!(
            summarize(&find_automatic_proof(&BootstrapEvidence::new(&pair, &two, FenceCheck::AssumeFenced))),
            expected,
            "{case}"
        );
    });
    let scaling_out = [
        reachable(
            down_member_in_cluster(2, 0, 9).safe_to_bootstrap().with(|o| o.member_state.peers.is_sole_member = true),
        ),
        refusing_peer(1),
    ];
    assert_eq!(
        summarize(&find_automatic_proof(&BootstrapEvidence::new(&pair, &scaling_out, FenceCheck::AssumeFenced))),
        "LastToLeave mysql/0",
        "a single-node cluster scales out"
    );
    let single = cluster_of_size(1);
    let one = [reachable(down_member_in_cluster(1, 0, 9).with_saved_view(FileState::Absent))];
    assert_eq!(
        summarize(&find_automatic_proof(&BootstrapEvidence::new(&single, &one, FenceCheck::AssumeFenced))),
        "EveryMemberSeen mysql/0"
    );
}

// Covers: T14
#[test]
fn member_with_missing_table_loses_a_position_tie() {
    let with_missing_table = |o: Observation| {
        o.with(|o| {
            if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
                supervisor.tables_without_files = vec!["ledger/entries".into()];
            }
        })
    };
    let rows = [
        ([down_member(0, 9), down_member(1, 9), down_member(2, 9)], "mysql/0", "the lowest index"),
        (
            [with_missing_table(down_member(0, 9)), down_member(1, 9), down_member(2, 9)],
            "mysql/1",
            "an equally advanced member still has the table",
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
            "all lack the file, as for a table in the system tablespace",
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
        (down_member_in_cluster(5, 2, 8), "LastViewComplete mysql/0", "the third left earlier"),
        (down_member_in_cluster(5, 2, 12), "Unreachable", "the third is ahead, so unreachable members may be too"),
        (caught_up(2, 1), "Unreachable", "a copied disk: two members claim one place in the view"),
        (newer_epoch, "Unreachable", "the third knows an epoch later than the view"),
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
            summarize(&find_automatic_proof(&BootstrapEvidence::new(
                &cluster_of_size(5),
                &peers,
                FenceCheck::AssumeFenced
            ))),
            expected,
            "{case}"
        );
    });
}

#[test]
fn member_whose_galera_traffic_is_blocked_loses_a_position_tie() {
    use PortProbe::{NoResponse, Open};
    let rows = [(Open, NoResponse, "mysql/1"), (Open, Open, "mysql/0"), (NoResponse, NoResponse, "mysql/0")];
    check_all_rows(rows, |(agent, galera, expected)| {
        let probes = PeerPortProbes { name: "mysql/2".into(), agent, galera };
        let first = down_member(0, 9).with(|o| o.monitoring.peer_ports = vec![probes]);
        let proof = prove_unfenced(&[first, down_member(1, 9), down_member(2, 9)].map(reachable)).unwrap();
        assert_eq!(proof.member(), expected);
    });
}

#[test]
fn server_that_turns_away_the_agent_may_be_serving() {
    check_all_rows([SqlProbe::TooManyConnections, SqlProbe::AccessDenied], |sql| {
        let peers = [down_member(0, 9), down_member(1, 9), running(2, 9).with(|o| o.sql = sql)].map(reachable);
        assert_eq!(summarize(&prove_unfenced(&peers)), "MayBeAlive");
    });
}
