//! Tests for the actions that maintenance mode allows and blocks.

use galera::table_test::check_all_rows;

use super::*;
use crate::fixtures::*;
use crate::rules::start_decision::{NonPrimaryDecision, StartDecision, decide_start, decide_without_primary};
use crate::types::auto_recovery_property::AutoRecovery;
use crate::types::observation::SupervisorPhase;

// Covers: H1, H2, H11, H18, Q21
#[test]
fn maintenance_blocks_automatic_actions_but_not_the_operator() {
    use super::ActionInitiator::Automatic;
    use super::ActionInitiator::Operator;
    use super::MaintenanceGatedAction::*;
    let off = || vec![down_member(0, 9), down_member(1, 9)];
    let cluster_wide = || vec![down_member(0, 9).in_maintenance(), down_member(1, 9)];
    let for_member = |n| {
        vec![
            down_member(0, 9).with_maintenance_records(&[maintenance_on_record(member_maintenance_scope(n), 1)]),
            down_member(1, 9),
        ]
    };
    let torn = || vec![with_maintenance_read_error(down_member(0, 9)), down_member(1, 9)];
    let torn_peer = || vec![down_member(0, 9), with_maintenance_read_error(down_member(1, 9))];
    let all_torn = || [0, 1].map(|n| with_maintenance_read_error(down_member(n, 9))).to_vec();
    let torn_in_maintenance =
        || vec![with_maintenance_read_error(down_member(0, 9)), down_member(1, 9).in_maintenance()];
    let ended = || {
        vec![
            down_member(0, 9).in_maintenance(),
            down_member(1, 9).with_maintenance_records(&[maintenance_off_record(MaintenanceScope::Cluster, 2)]),
        ]
    };
    let rows = [
        (off(), Start, Automatic, true, "no maintenance"),
        (off(), Bootstrap, Automatic, true, "no maintenance"),
        (cluster_wide(), Start, Automatic, false, "Q21: monit restarts the supervisor"),
        (cluster_wide(), Start, Operator, true, "the operator named the member"),
        (cluster_wide(), AbortStart, Automatic, false, "a running mariadbd is never killed"),
        (cluster_wide(), AbortStart, Operator, true, "a start that the operator allowed may be retried"),
        (cluster_wide(), AcceptCommand, Automatic, false, "an errand without --during-maintenance"),
        (cluster_wide(), AcceptCommand, Operator, true, "an errand with --during-maintenance"),
        (cluster_wide(), Bootstrap, Automatic, false, "H1: no automatic recovery"),
        (cluster_wide(), Bootstrap, Operator, true, "the errand, with a member named"),
        (for_member(0), Start, Automatic, false, "H2: this member"),
        (for_member(1), Start, Automatic, true, "H2: another member"),
        (for_member(1), AcceptCommand, Automatic, true, "another member"),
        (for_member(1), Bootstrap, Automatic, false, "a bootstrap fences all reachable members"),
        (for_member(2), Bootstrap, Automatic, true, "an unreachable member would not be fenced"),
        (torn_peer(), Start, Automatic, true, "a peer's disk has failed"),
        (torn_peer(), Bootstrap, Automatic, true, "a peer's disk has failed"),
        (torn(), Start, Automatic, true, "a peer has a copy of the records"),
        (torn(), Bootstrap, Automatic, true, "a peer has a copy of the records"),
        (torn_in_maintenance(), Start, Automatic, false, "that copy is obeyed"),
        (all_torn(), Start, Automatic, false, "no copy can be read"),
        (all_torn(), Bootstrap, Automatic, false, "no copy can be read"),
        (all_torn(), AcceptCommand, Automatic, true, "the coordinator has checked the copies"),
        (all_torn(), AbortStart, Automatic, true, "a stuck member would block the others"),
        (ended(), Start, Automatic, true, "a peer has a newer off record"),
        (ended(), Bootstrap, Automatic, true, "a peer has a newer off record"),
    ];
    check_all_rows(rows, |(observations, action, initiator, allowed, case)| {
        let maintenance = ClusterMaintenance::from_observations(observations.iter());
        assert_eq!(
            check_maintenance_allows_action(action, initiator, "mysql/0", &maintenance).is_ok(),
            allowed,
            "{case}: {action:?} {initiator:?}"
        );
    });
}

// Covers: H1, H2, Q21
#[test]
fn members_do_not_start_automatically_and_report_the_deferred_action() {
    let known = |n, seqno| down_member(n, seqno).with_member_state(state_with_epochs(&[(1, 0)]));
    let saved = |n| known(n, 9).with_saved_view(saved_view(n, 6, &[0, 1, 2]));
    let on_0 = |o: Observation| o.with_maintenance_records(&[maintenance_on_record(member_maintenance_scope(0), 1)]);
    let rows = [
        (
            down_member(0, 9).in_maintenance(),
            vec![reachable(primary_member(1, 9, &[1, 2])), reachable(primary_member(2, 9, &[1, 2]))],
            "wait: maintenance of the whole cluster is on, by alice: a new switch",
            "a crashed member",
        ),
        (
            down_member(0, 9).in_maintenance(),
            vec![reachable(primary_member(1, 9, &[1, 2])), reachable(primary_member(2, 9, &[1, 2]))],
            "nothing is started or recovered automatically; otherwise: join mysql/1, mysql/2",
            "the deferred action is reported",
        ),
        (
            down_member(0, 9),
            vec![reachable(primary_member(1, 9, &[1, 2])), reachable(primary_member(2, 9, &[1, 2]).in_maintenance())],
            "maintenance of the whole cluster is on",
            "the member was down when maintenance was turned on",
        ),
        (
            down_member(0, 9).in_maintenance(),
            vec![
                reachable(
                    primary_member(1, 9, &[1])
                        .with_maintenance_records(&[maintenance_off_record(MaintenanceScope::Cluster, 2)]),
                ),
                unreachable_peer(2),
            ],
            "join mysql/1",
            "the member was down when maintenance was turned off",
        ),
        (
            down_member(0, 9).in_maintenance().with_maintenance_override_and_cooldown(Some("bosh"), 0),
            vec![reachable(primary_member(1, 9, &[1])), unreachable_peer(2)],
            "join mysql/1",
            "the member has an override",
        ),
        (
            down_member(0, 9).with_maintenance_override_and_cooldown(None, 2),
            vec![reachable(primary_member(1, 9, &[1])), unreachable_peer(2)],
            "automatic recovery resumes after 2 more checks; otherwise: join",
            "M10: maintenance has just ended",
        ),
        (
            on_0(down_member(0, 9)),
            vec![reachable(primary_member(1, 9, &[1])), unreachable_peer(2)],
            "maintenance of mysql/0 is on",
            "maintenance of this member only",
        ),
        (
            saved(0).in_maintenance(),
            vec![reachable(saved(1)), reachable(saved(2))],
            "otherwise: PC recovery",
            "power loss",
        ),
        (
            saved(1).with_maintenance_records(&[maintenance_on_record(member_maintenance_scope(0), 1)]),
            vec![reachable(saved(0)), reachable(saved(2))],
            "mysql/0, mysql/1, mysql/2 are in PC recovery",
            "PC recovery needs the member that is in maintenance",
        ),
        (
            known(0, 10).in_maintenance(),
            vec![reachable(known(1, 9)), reachable(known(2, 9))],
            "otherwise: bootstrap: EveryMemberSeen",
            "power loss, most advanced member",
        ),
        (
            known(1, 9).in_maintenance().with_maintenance_override_and_cooldown(Some("bosh"), 0),
            vec![reachable(known(0, 8)), reachable(known(2, 8))],
            "otherwise: mysql/1 would bootstrap",
            "an override allows a start but not a bootstrap",
        ),
        (
            known(1, 10).with_maintenance_records(&[maintenance_on_record(member_maintenance_scope(0), 1)]),
            vec![reachable(known(0, 8)), reachable(known(2, 8))],
            "maintenance of mysql/0 is on",
            "a bootstrap would fence the member in maintenance",
        ),
        (
            empty_member(0).in_maintenance(),
            vec![reachable(empty_member(1)), reachable(empty_member(2))],
            "otherwise: bootstrap: FirstDeploy",
            "a first deploy is blocked too",
        ),
        (
            down_member(0, 12).in_maintenance(),
            vec![reachable(primary_member(1, 9, &[1]).with_all_applied()), unreachable_peer(2)],
            "refuse to join: AheadOfCluster",
            "a join refusal is reported unchanged",
        ),
        (
            with_maintenance_read_error(down_member(0, 9)),
            vec![reachable(with_maintenance_read_error(primary_member(1, 9, &[1]))), unreachable_peer(2)],
            "maintenance state of mysql/0 cannot be read (torn)",
            "no copy can be read",
        ),
    ];
    check_all_rows(rows, |(own, others, expected, case)| {
        let me = member(own.member.name.trim_start_matches("mysql/").parse().unwrap());
        let found = decide_start(&cluster_of_size(3), AutoRecovery::Provable, &me, &own, &others);
        assert!(found.to_string().contains(expected), "{case}: {found}");
        let waits = matches!(found, StartDecision::Wait(_) | StartDecision::RefuseJoin(_));
        assert_eq!(waits, !expected.starts_with("join"), "{case}: {found}");
    });
}

// Covers: H1
#[test]
fn non_primary_member_is_not_bootstrapped_during_maintenance() {
    let alone = || non_primary_member(2, 9, 1).with_phase(SupervisorPhase::Serving).with_view_age(60);
    let others = || vec![reachable(down_member(0, 9)), reachable(down_member(1, 9))];
    let found = |own: Observation| {
        decide_without_primary(&cluster_of_size(3), AutoRecovery::Provable, &member(2), &own, &others())
    };
    assert!(!matches!(found(alone().in_maintenance()), NonPrimaryDecision::Bootstrap(_)));
    let NonPrimaryDecision::Wait(wait) =
        found(alone().with_member_state(state_with_epochs(&[(1, 0)])).in_maintenance())
    else {
        panic!()
    };
    let message = wait.to_string();
    assert!(
        message.contains("maintenance of the whole cluster") && message.contains("otherwise: mysql/2 would bootstrap"),
        "{message}"
    );
    assert!(matches!(found(alone().with_member_state(state_with_epochs(&[(1, 0)]))), NonPrimaryDecision::Bootstrap(_)));
}

// Covers: H1
#[test]
fn local_record_applies_when_no_peer_is_polled() {
    let maintenance = ClusterMaintenance::from_member("mysql/0", &down_member(0, 9).in_maintenance().maintenance);
    assert!(
        check_maintenance_allows_action(
            MaintenanceGatedAction::Start,
            ActionInitiator::Automatic,
            "mysql/0",
            &maintenance
        )
        .is_err()
    );
}
