//! Tests that maintenance mode adds warnings and changes the advice, but never changes the diagnosis code.

use protocol::types::maintenance::{MaintenanceRecord, MaintenanceScope};
use protocol::types::stall::{Removal, RemovalRefused, StallCause, WriteStall};

use super::*;

fn maintenance_warning_messages(peers: &[PeerStatus]) -> Vec<(WarningCode, String)> {
    let maintenance_codes =
        [WarningCode::Maintenance, WarningCode::MaintenanceExpired, WarningCode::Maintenance, WarningCode::Maintenance];
    let diagnosis = diagnose(&cluster_of_size(3), peers);
    diagnosis
        .warnings
        .iter()
        .filter(|w| maintenance_codes.contains(&w.code()))
        .map(|w| (w.code(), w.to_string()))
        .collect()
}

// Covers: H1, H5, H19
#[test]
fn maintenance_is_a_warning_and_does_not_change_the_code() {
    use crate::diagnosis::codes::WarningCode::*;
    let on = || maintenance_on_record(MaintenanceScope::Cluster, 1);
    let for_member_2 = || maintenance_on_record(MaintenanceScope::Member("mysql/2".into()), 1);
    let unfinished = |description: &str| {
        vec![protocol::types::maintenance::UnfinishedOperation {
            member: "mysql/2".into(),
            description: description.into(),
        }]
    };
    let forced = || MaintenanceRecord { unfinished: unfinished("it joins"), ..on() };
    let out = |n| primary_of_two(n).with_maintenance_records(&[forced()]);
    let everywhere = |n| primary_of_three(n).with_maintenance_records(&[on()]);
    let late = |n: u32| everywhere(n).with(|o| o.maintenance.read_at_unix_secs = 8200);
    let unreadable = primary_of_three(1).with(|o| o.maintenance.read_error = Some("torn".into()));
    let rows = [
        (all_reachable([primary_of_three(0), primary_of_three(1), primary_of_three(2)]), Healthy, vec![], "never set"),
        (
            all_reachable([0, 1, 2].map(everywhere)),
            Healthy,
            vec![(Maintenance, "of the whole cluster is on, by alice: a new switch")],
            "healthy cluster in maintenance",
        ),
        (
            all_reachable([0, 1, 2].map(|n| primary_of_three(n).with_maintenance_records(&[for_member_2()]))),
            Healthy,
            vec![(Maintenance, "maintenance of mysql/2 is on")],
            "one member (H2)",
        ),
        (
            all_reachable([0, 1, 2].map(|n| down_member(n, 9).in_maintenance())),
            NoQuorum,
            vec![(Maintenance, "is on")],
            "maintenance does not hide the diagnosis code",
        ),
        (
            all_reachable([0, 1, 2].map(late)),
            Healthy,
            vec![(Maintenance, "is on"), (MaintenanceExpired, "is past its planned end (now 1970-01-01T02:16:40Z)")],
            "past the planned end",
        ),
        (
            all_reachable([everywhere(0), everywhere(1), primary_of_three(2)]),
            Healthy,
            vec![
                (Maintenance, "is on"),
                (Maintenance, "(2 of 3 reachable members agree), but mysql/2 still reports off"),
            ],
            "one member missed the start of maintenance",
        ),
        (
            all_reachable([
                everywhere(0),
                primary_of_three(1).with_maintenance_records(&[maintenance_off_record(MaintenanceScope::Cluster, 2)]),
                primary_of_three(2),
            ]),
            Healthy,
            vec![(
                Maintenance,
                "is off according to the newest record (2 of 3 reachable members agree), but mysql/0 still reports on",
            )],
            "one member missed the end of maintenance",
        ),
        (
            all_reachable([primary_of_three(0), unreadable, primary_of_three(2)]),
            Healthy,
            vec![(
                Maintenance,
                "the maintenance state of mysql/1 is unreadable, so it depends on its peers' copies: torn",
            )],
            "fails closed",
        ),
        (
            vec![reachable(out(0)), reachable(out(1)), reachable(down_member(2, 9))],
            Degraded,
            vec![
                (Maintenance, "is on"),
                (Maintenance, "mysql/2 still reports off"),
                (Maintenance, "mysql/2: unhealthy since maintenance began; state at that time: it joins"),
            ],
            "forced on during a join, and the member is still unhealthy (M6)",
        ),
        (
            all_reachable([0, 1, 2].map(|n| primary_of_three(n).with_maintenance_records(&[forced()]))),
            Healthy,
            vec![(Maintenance, "is on")],
            "the interrupted member is healthy again",
        ),
        (
            vec![
                reachable(out(0)),
                reachable(out(1)),
                reachable(down_member(2, 9).with_maintenance_records(&[forced()]).fenced()),
            ],
            ClusterStarting,
            vec![(Maintenance, "is on"), (Maintenance, "mysql/2: fenced by bootstrap errand on mysql/0")],
            "the member's current operation is reported",
        ),
    ];
    check_all_rows(rows, |(peers, code, expected, description)| {
        assert_eq!(code, diagnose(&cluster_of_size(3), &peers).code, "{description}");
        let actual = maintenance_warning_messages(&peers);
        let fits = |((a, message), (b, fragment)): (&(WarningCode, String), &(WarningCode, &str))| {
            a == b && message.contains(fragment)
        };
        assert!(actual.len() == expected.len() && actual.iter().zip(&expected).all(fits), "{description}: {actual:?}");
    });
}

// Covers: H1
#[test]
fn advice_in_maintenance_has_no_automatic_action() {
    let known = |n| down_member(n, 9).with_member_state(state_with_epochs(&[(1, 0)]));
    let without = diagnose(&cluster_of_size(3), &all_reachable([0, 1, 2].map(known)));
    let with = diagnose(&cluster_of_size(3), &all_reachable([0, 1, 2].map(|n| known(n).in_maintenance())));
    assert!(
        with.advice.automatic_action_text() == "nothing" && with.advice.steps.ends_with(&without.advice.steps),
        "{}",
        with.advice
    );
}

// Covers: H1
#[test]
fn advice_in_maintenance_names_commands_that_work_during_it() {
    let on = |scope: MaintenanceScope| maintenance_on_record(scope, 1);
    let member = || MaintenanceScope::Member("mysql/2".into());
    let with_primary = |scope: MaintenanceScope| {
        let running = |n| primary_of_two(n).with_maintenance_records(&[on(scope.clone())]);
        vec![
            reachable(running(0)),
            reachable(running(1)),
            reachable(down_member(2, 9).with_maintenance_records(&[on(scope.clone())])),
        ]
    };
    let unreadable = |n| primary_of_two(n).with(|o| o.maintenance.read_error = Some("torn".into()));
    let run = |args: &str| format!("galera-ctl maintenance {args}");
    let bootstrap_command = "galera-ctl bootstrap MEMBER --during-maintenance".to_owned();
    let rows = [
        (
            with_primary(MaintenanceScope::Cluster),
            vec![run("off"), run("start mysql/2")],
            "with a primary component, the member can be started by override",
        ),
        (with_primary(member()), vec![run("off mysql/2"), run("start mysql/2")], "maintenance of one member"),
        (
            vec![
                reachable(unreadable(0)),
                reachable(unreadable(1)),
                reachable(with_maintenance_read_error(down_member(2, 9))),
            ],
            vec![run("off"), run("start mysql/2")],
            "unreadable",
        ),
        (
            all_reachable([0, 1, 2].map(|n| down_member(n, 9).in_maintenance())),
            vec![run("off"), bootstrap_command],
            "no member is primary",
        ),
    ];
    check_all_rows(rows, |(peers, named, description)| {
        let steps = diagnose(&cluster_of_size(3), &peers).advice.steps;
        let ours = steps.iter().take(2).flat_map(OperatorStep::shell_commands);
        assert_eq!(ours.map(|command| command.command_line).collect::<Vec<_>>(), named, "{description}: {steps:?}");
    });
}

#[test]
fn maintenance_does_not_change_advice_that_involves_no_recovery() {
    let cause = StallCause::LongStatement("ALTER TABLE is still running".into());
    let altering = WriteStall { stalled_secs: 40, cause, removal: Removal::Refused(RemovalRefused::Progressing) };
    check_all_rows([None, Some(altering)], |stall| {
        let members = [0, 1, 2].map(|n| primary_of_three(n).with(|o| o.write_stall = stall.clone()));
        let advice = |members: [Observation; 3]| diagnose(&cluster_of_size(3), &all_reachable(members)).advice;
        assert_eq!(advice(members.clone().map(Observation::in_maintenance)), advice(members));
    });
}
