//! Situations that look alike, and what tells their findings apart.

use super::*;
use crate::cluster::hold::COMPATIBLE;
use crate::galera::log_lines::evidence;

pub(super) fn names(of: &[u32]) -> Vec<String> {
    of.iter().map(|n| member(*n).name).collect()
}

pub(super) fn altered(
    mut views: Vec<MemberView>,
    change: impl Fn(&mut crate::cluster::member::Member),
) -> Vec<MemberView> {
    views.iter_mut().for_each(|view| change(&mut view.member));
    views
}

pub(super) fn in_one_zone(views: Vec<MemberView>) -> Vec<MemberView> {
    altered(views, |m| m.az = Some("z1".into()))
}

/// The diagnosis of a cluster of just these members.
pub(super) fn diagnosed(views: &[MemberView]) -> Diagnosis {
    diagnose(&Cluster { members: views.iter().map(|v| v.member.clone()).collect(), ..cluster(0) }, views)
}

fn finds<const N: usize>(rows: [(Vec<MemberView>, ClusterFinding, &str); N]) {
    every(rows, |(views, expected, why)| assert_eq!(diagnosed(&views).finding, expected, "{why}"));
}

fn finds_of_third<const N: usize>(rows: [(Vec<MemberView>, MemberFinding, &str); N]) {
    every(rows, |(views, expected, why)| assert_eq!(diagnosed(&views).members[2].finding, expected, "{why}"));
}

pub(super) fn two_down_and(third: Observation) -> Vec<MemberView> {
    all([down(0, 9), down(1, 9), third])
}

#[test]
fn s11_a_zone_is_suspected_only_where_several_fell_silent_in_it() {
    let blind = |members, perhaps| ClusterFinding::Blind { members, perhaps };
    finds([
        (in_one_zone(vec![silent(0), silent(1)]), blind(2, Perhaps::OneZone), "two"),
        (in_one_zone(vec![silent(0)]), blind(1, Perhaps::Anything), "one"),
    ]);
}

#[test]
// A person who is told that something is under way waits.
fn only_what_leads_somewhere_is_called_under_way() {
    use ClusterFinding::{Bootstrapping, Held, OnTheWay, Unknown};
    let begun = |o: Observation, seconds| {
        two_down_and(o.with(|o| (o.process.as_mut().unwrap().new_cluster, o.process_seconds) = (true, Some(seconds))))
    };
    let started = |mode| {
        two_down_and(running(2, 9).with(|o| {
            if let SupervisorSight::Present(supervisor) = &mut o.supervisor {
                supervisor.child = Some(Child::new(9, mode, 1));
            }
        }))
    };
    let joined = primary(2, 9, &[2]).state(ClusterStatus::Primary, LocalState::Joined);
    let held = |order| two_down_and(down(2, 9).held().with(|o| o.hold_by(order)));
    finds([
        (begun(joined, 5), Bootstrapping("mysql/2".into()), "primary, and not Synced yet"),
        (begun(running(2, 9), 599), Bootstrapping("mysql/2".into()), "InnoDB may recover so long"),
        (begun(running(2, 9), 600), Unknown, "and no longer"),
        (held(ORDER), Held { compatible: false }, "an order of ours"),
        (held(COMPATIBLE), Held { compatible: true }, "one by the compatible routes"),
        (started(StartMode::RestoreView), OnTheWay(names(&[2])), "it restores its view"),
        (started(StartMode::Join), Unknown, "there is nothing to join, and its group port is closed"),
        (two_down_and(down(2, 9).phase(Phase::Recovering)), OnTheWay(names(&[2])), "it looks for its position"),
        (two_down_and(down(2, 9).unfound_after(1)), OnTheWay(names(&[2])), "it looks again in a moment"),
    ]);
}

#[test]
fn s2_who_is_at_fault_in_a_primary_component() {
    use ClusterFinding::WritesStalled;
    let paused = |third| all([three(0).wsrep(|w| w.flow_control_active = true), three(1), third]);
    let paces = three(2).wsrep(|w| w.flow_control_requested = true);
    let lacks = primary(0, 9, &[0]).of(1).with(|o| o.missing_tables = vec!["shop/t".into()]);
    let degraded = |size, members, n| ClusterFinding::Degraded { size, members, lags: false, unwell: names(&[n]) };
    finds([
        (paused(paces), WritesStalled(Stalled::WaitFor(names(&[2]))), "one asks for the pause"),
        (paused(down(2, 9)), WritesStalled(Stalled::Unclear), "nobody who runs admits to it"),
        (all([lacks]), degraded(1, 1, 0), "the only member is not the last one left"),
        (pair_and(relayed(down(2, 9), 0)), degraded(2, 3, 2), "down, whoever passes that on"),
    ]);
}

#[test]
fn g1_a_first_deploy_lacks_its_designated_member_only_where_all_are_empty_and_at_rest() {
    let rows = [
        (seen(empty(2)), true, "all are"),
        (seen(down(2, 9)), false, "one has data"),
        (seen(empty(2).with(|o| o.process = running(2, 0).process)), false, "one runs"),
        (silent(2), false, "one is not seen"),
    ];
    every(rows, |(third, expected, why)| {
        let found = diagnosed(&altered(vec![seen(empty(0)), seen(empty(1)), third], |m| m.bootstrap = false));
        assert_eq!(found.finding == ClusterFinding::FirstDeploy(None), expected, "{why}");
        let asks =
            found.advice.first == [advice::Step::Designate] && found.advice.automatic == advice::Automatic::Nothing;
        assert_eq!(asks, expected, "{why}");
    });
}

#[test]
fn k1_g12_what_keeps_members_apart_where_nobody_is_primary() {
    use ClusterFinding::{LeftLast, Partitioned, Unknown, Wedged};
    let last = |n, seqno| down(n, seqno).safe().without_supervisor();
    let waiting = |third| all([wedged(0, 9, 3), wedged(1, 9, 3), third]);
    let no_log = || wedged(2, 9, 3).with(|o| o.log.clear());
    finds([
        (all([last(0, 8), last(1, 9), last(2, 9)]), LeftLast(names(&[1, 2])), "told before any job is started"),
        (waiting(away(no_log(), &[0])), Partitioned { members: 3, cut: true }, "only a link tells"),
        (waiting(no_log()), Wedged { members: 3 }, "nothing tells of a cut"),
        (waiting(away(wedged(2, 9, 3), &[0])), Wedged { members: 3 }, "Galera gets around the cut"),
        (waiting(running(2, 9).with(|o| o.sql = Sql::TimedOut)), Unknown, "one that hangs may be primary"),
    ]);
}

#[test]
fn s5_s8_any_sign_of_life_keeps_a_member_from_being_called_lost() {
    use MemberFinding::{AgentSilent, AgentUnusable, ReachedBy};
    let listens = MemberView { galera_port: Some(PortAnswer::Open), ..silent(2) };
    let agent_only = PeerPorts { name: "mysql/2".into(), agent: PortAnswer::Open, galera: PortAnswer::Refused };
    let witness = seen(pair(0).with(|o| o.peers.push(agent_only)));
    let by_name = |n| seen(three(n).wsrep(|w| w.incoming_addresses = "a:3306,b:3306,c:3306".into()));
    finds_of_third([
        (pair_and(unusable(2)), AgentUnusable, "its agent turns us away"),
        (pair_and(listens), AgentSilent { counted: false }, "its group port answers"),
        (vec![witness, seen(pair(1)), silent(2)], ReachedBy(names(&[0])), "a peer reaches one of its ports"),
        (vec![seen(primary(0, 9, &[0, 2])), silent(1), silent(2)], AgentSilent { counted: true }, "Galera lists it"),
        (vec![by_name(0), by_name(1), silent(2)], AgentSilent { counted: true }, "nobody else can be the third"),
    ]);
}

#[test]
fn s9_a_donor_is_called_locked_only_where_nobody_can_be_receiving() {
    use MemberFinding::{Gives, Locked};
    let donor = || three(2).state(ClusterStatus::Primary, LocalState::Donor);
    let sends = donor().with(|o| o.process.as_mut().unwrap().state_transfer = true);
    let joiner = three(1).state(ClusterStatus::Primary, LocalState::Joining);
    finds_of_third([
        (all([three(0), three(1), donor()]), Locked { queue: 0 }, "all others are Synced"),
        (all([three(0), three(1), sends]), Gives, "its script runs"),
        (all([three(0), joiner, donor()]), Gives, "one joins"),
        (vec![seen(three(0)), silent(1), seen(donor())], Gives, "one is not seen"),
    ]);
}

#[test]
fn why_a_member_does_not_come_up() {
    use MemberFinding::{DiskFull, Down, FindingPosition, LooksInVain, TlsFailure, Wedged};
    const FAILED: &str = "WSREP: Handshake failed: certificate verify failed";
    let shook = |group| two_down_and(wedged(2, 9, group).with(|o| o.log.extend(evidence(FAILED))));
    let looks = |times| running(2, 9).unfound_after(times).with(|o| o.process.as_mut().unwrap().recovering = true);
    let torn =
        down(2, 9).unknown(Why::NoPosition).without_supervisor().with(|o| o.memory.damaged = Some("torn".into()));
    let free = |bytes| two_down_and(down(2, 9).with(|o| o.host.free_bytes = Some(bytes)));
    finds_of_third([
        (shook(1), TlsFailure(FAILED.into()), "it is alone since"),
        (shook(2), Wedged { group: Some(2), stale_view: false }, "it found a peer after all"),
        (two_down_and(looks(1)), FindingPosition, "it tries again"),
        (two_down_and(looks(9)), LooksInVain(looks(9).position), "and again"),
        (two_down_and(torn), Down(Looked::AfterByNobody("not there".into())), "no verdict before somebody looked"),
        (free((32 << 20) - 1), DiskFull(DiskFault::Full((32 << 20) - 1)), "as good as nothing is free"),
        (free(32 << 20), Down(Looked::After("waits".into())), "just enough is"),
    ]);
}

#[test]
fn a_joiner_that_finds_no_group_is_not_waited_for() {
    use MemberFinding::{DiesAtStart, Down, OpeningSql, TlsFailure};
    const BEGUN: &str = "[Note] Starting MariaDB 10.11.19 as process 7";
    const REFUSED: &str = "[Warning] WSREP: read_handler(): tlsv1 alert unknown ca";
    const FOUND: &str = "[Note] WSREP: New COMPONENT: primary = yes, bootstrap = no, my_idx = 0, memb_num = 3";
    let of = |member: Observation, deaths, log: &[&str]| {
        pair_and(seen(member.with(|o| (o.deaths.in_a_row, o.log) = (deaths, evidence(&log.join("\n")))))).to_vec()
    };
    let starts = || running(2, 9).with(|o| o.process_seconds = Some(5));
    finds_of_third([
        (of(starts(), 0, &[BEGUN, REFUSED]), TlsFailure(REFUSED.into()), "its certificate is refused"),
        (of(starts(), 3, &[BEGUN, REFUSED]), TlsFailure(REFUSED.into()), "at each start"),
        (of(down(2, 9), 1, &[BEGUN, REFUSED]), TlsFailure(REFUSED.into()), "and between two"),
        (of(down(2, 9), 0, &[BEGUN, REFUSED]), Down(Looked::After("waits".into())), "it was stopped since"),
        (of(down(2, 9), 1, &[REFUSED]), Down(Looked::After("waits".into())), "it served for long, and crashed"),
        (of(starts(), 3, &[BEGUN, REFUSED, FOUND]), OpeningSql { joins: true }, "another peer let it in"),
        (of(starts(), 2, &[BEGUN]), OpeningSql { joins: true }, "two deaths may be an accident"),
        (of(starts(), 3, &[BEGUN]), DiesAtStart { times: 3, last_end: None }, "it has no TLS, and its peers have"),
    ]);
}

#[test]
fn the_evidence_names_who_is_unwell_or_unseen() {
    let unwell = diagnosed(&pair_and(seen(down(2, 9))));
    assert_eq!(unwell.evidence, [Ground::Unwell(Box::new(unwell.members[2].clone()))]);
    let unseen = diagnosed(&[seen(three(0)), seen(three(1)), silent(2)]);
    assert_eq!(unseen.evidence, [Ground::Unseen("mysql/2".into(), silent(2).why_unseen().unwrap())]);
}

#[test]
fn the_age_of_the_view_is_told_only_of_what_began_with_it() {
    let rows = [
        ([pair(0), pair(1), down(2, 9)], Some(40), "one fell out of it"),
        ([three(0), three(1), down(2, 9)], None, "Galera has not noticed yet"),
        ([three(0), three(1), three(2).wsrep(|w| w.read_only = true)], None, "a variable was set at some time"),
    ];
    every(rows, |(of, since, why)| {
        assert_eq!(diagnosed(&all(of.map(|o| o.view_for(40)))).since_seconds, since, "{why}");
    });
}

#[test]
fn s10_a_second_look_tells_what_a_member_was_only_where_that_changed() {
    let (before, now) = (pair_and(unusable(2)), all([three(0), three(1), three(2)]));
    let found = confirmed((&diagnosed(&before), &before), diagnosed(&now), &now, 5);
    let told: Vec<_> = found.members.into_iter().map(|m| m.evidence).collect();
    assert_eq!(told, [vec![], vec![], vec![MemberGround::Earlier(5, Box::new(MemberFinding::AgentUnusable))]]);
}
