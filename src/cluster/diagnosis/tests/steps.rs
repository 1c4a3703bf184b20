//! What a person is asked to do, as values.

use super::findings::{diagnosed, names, two_down_and};
use super::*;
use crate::cluster::diagnosis::advice::{Automatic, Never, Prevented, Step};
use crate::cluster::maintenance::Scope;

#[test]
fn each_step_is_asked_once_and_of_those_whom_it_helps() {
    let alone = || primary(0, 9, &[0]);
    let idle = || down(2, 9).without_supervisor();
    let code = MemberFinding::Down(Looked::After(String::new())).code();
    let of = |who: &[u32], idle| Step::Members { names: names(who), code, idle };
    let rows = [
        (all([alone(), down(1, 9), down(2, 9)]), vec![of(&[1, 2], false)], "the same of both"),
        (all([alone(), down(1, 9), idle()]), vec![of(&[1], false), of(&[2], true)], "only one must be started"),
        (
            all([alone().unexplained(), down(1, 9), down(2, 9)]),
            vec![Step::Start(names(&[0]))],
            "both wait for its record",
        ),
        (two_down_and(idle()), vec![Step::Start(names(&[2]))], "the errand would refuse without it"),
    ];
    every(rows, |(views, steps, why)| assert_eq!(diagnosed(&views).advice.first, steps, "{why}"));
}

#[test]
fn a_donor_is_waited_for_and_has_not_to_join() {
    let serves = |n| primary(n, 9, &[0, 1, 2]);
    let advice =
        diagnosed(&all([serves(0), serves(1), serves(2).state(ClusterStatus::Primary, LocalState::Donor)])).advice;
    assert_eq!(advice.automatic, Automatic::Usual(PrimaryNoUsableMember));
    assert_eq!(advice.first, [Step::Members { names: names(&[2]), code: MemberCode::Donor, idle: false }]);
}

#[test]
fn the_errand_is_advised_only_where_nothing_else_is_missing() {
    let advised = |code| advice::of(code).first == [Step::Errand(None)];
    assert_eq!([AllDownCrashed, SplitBrain, PartialKnowledge].map(advised), [true, false, false]);
}

#[test]
fn where_a_command_mends_a_member_it_is_given_for_that_member() {
    every([MemberCode::AheadOfCluster, MemberCode::TableMissing, MemberCode::MemberCrashLoop], |code| {
        let commands = Step::Members { names: names(&[2]), code, idle: false }.commands();
        assert!(!commands.is_empty() && commands.iter().all(|c| c.on.as_deref() == Some("mysql/2")), "{code:?}");
    });
}

#[test]
fn g10_a_proof_does_not_lift_what_is_forbidden_while_a_member_is_unseen() {
    let advice = diagnosed(&[seen(down(0, 9).safe()), seen(down(1, 8).stopped()), silent(2)]).advice;
    assert!(matches!(advice.automatic, Automatic::Begins(_)), "{advice:?}");
    assert_eq!(advice.never, Never::Usual(PartialKnowledge));
}

#[test]
fn h1_the_steps_after_ending_maintenance_are_those_without_it() {
    let saved = |n| down(n, 9).saved(view(n, 5, &[0, 1, 2]));
    every([[0, 1, 2].map(|n| down(n, 9)), [0, 1, 2].map(saved)], |of| {
        let without = diagnosed(&all(of.clone())).advice;
        let with = diagnosed(&all(of.map(Observation::maintained))).advice;
        let ending = vec![Step::EndMaintenance(vec![Scope::Cluster]), Step::ChooseInMaintenance];
        assert_eq!(with.first, [ending, without.first].concat());
        assert_eq!(with.prevented_by, Some(Prevented::Maintenance));
    });
}

#[test]
fn what_members_do_is_told_whichever_code_fits() {
    let lost_quorum = diagnosed(&[seen(non_primary(0, 9, 2)), seen(non_primary(1, 9, 2).view_for(1)), silent(2)]);
    assert!(matches!(lost_quorum.advice.automatic, Automatic::UnderWay(_)), "{lost_quorum:?}");
    let denies = running(2, 9).with(|o| (o.wsrep, o.sql) = (None, Sql::Denied)).without_supervisor();
    let unknown = diagnosed(&two_down_and(denies));
    assert!(
        matches!((unknown.code, &unknown.advice.prevented_by), (Unknown, Some(Prevented::NoProof(_)))),
        "{unknown:?}"
    );
}
