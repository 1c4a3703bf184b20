//! What an observation says of its member, before any decision.

use super::*;
use crate::cluster::situation::*;
use crate::rows::every;

#[test]
fn data_is_unlooked_only_while_nobody_is_there_to_look() {
    let rows = [
        (down(0, 9).unknown(Unknown::NotLookedYet).without_supervisor(), true, "nobody looks"),
        (down(0, 9).unknown(Unknown::NotLookedYet), false, "its supervisor is about to"),
        (down(0, 9).without_supervisor(), false, "its position is known"),
    ];
    every(rows, |(of, expected, why)| assert_eq!(of.unlooked(), expected, "{why}"));
}

#[test]
// Whoever waits as long as this grows would wait for ever.
fn looking_for_a_position_in_vain_is_no_progress() {
    let did = |mut of: Observation, work| {
        if let SupervisorSight::Present(supervisor) = &mut of.supervisor {
            supervisor.looked = work;
        }
        seen(of)
    };
    let all = |times| looked(&[did(down(0, 9), 5), did(down(1, 9).unfound_after(times), 20), silent(2)]);
    assert_eq!([all(LOOKED_FOR_SOON), all(LOOKED_FOR_SOON + 1)], [25, 5]);
}

#[test]
fn a_server_comes_up_until_it_opens_sql_and_lives_from_then_on() {
    let rows = [
        (down(0, 9).phase(Phase::Starting), false, false, "it has ended"),
        (running(0, 9), true, false, "SQL is closed"),
        (primary(0, 9, &[0]).phase(Phase::Serving), false, true, "it serves"),
        (
            running(0, 9).phase(Phase::Serving).with(|o| o.sql = Sql::TimedOut),
            false,
            true,
            "it hangs, and may be primary",
        ),
    ];
    every(rows, |(of, comes_up, lives, why)| assert_eq!((of.comes_up(), of.lives()), (comes_up, lives), "{why}"));
}

#[test]
fn two_deaths_in_a_row_may_be_an_accident() {
    assert_eq!([2, 3].map(|in_a_row| Deaths { in_a_row, ..Deaths::default() }.recur()), [false, true]);
}

#[test]
fn a_server_that_turns_us_away_is_open() {
    assert!([Sql::Open { milliseconds: 1 }, Sql::Denied, Sql::TooManyConnections].iter().all(Sql::is_open));
    assert!(![Sql::TimedOut, down(0, 9).sql].iter().any(Sql::is_open));
}

#[test]
fn a_ddl_shows_as_a_state_file_without_a_history() {
    let in_ddl = down(0, 9).with(|o| {
        if let File::Present(grastate) = &mut o.disk.grastate {
            grastate.uuid = Uuid::NIL;
        }
    });
    assert_eq!([in_ddl, down(0, 9), empty(0)].map(|o| o.disk.ddl_under_way()), [true, false, false]);
}

#[test]
fn the_certificate_that_ends_first_is_told_with_its_whole_days() {
    let (ca, server) = ("ca".to_owned(), "server".to_owned());
    every([(0, 10), (1, 9), (864_000, 0), (864_001, -1)], |(now, days_left)| {
        let first = Certificate::first([(&ca, &9_000_000), (&server, &864_000)], now);
        assert_eq!(first, Some(Certificate { property: server.clone(), days_left }));
    });
}

#[test]
fn s18_an_answer_counts_only_from_the_instance_that_was_asked() {
    assert!(matches!(identified(&member(0), down(0, 9)), Sight::Seen(_)));
    let namesake = down(0, 9).with(|o| o.member.id = "another".into());
    assert!(matches!(identified(&member(0), namesake), Sight::Another(_)));
}
