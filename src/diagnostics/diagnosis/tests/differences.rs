//! Tests of the diagnosis and the advice for members that differ.

use galera::timestamp::Timestamp;
use protocol::types::consistency::{DataCheckSummary, Difference, DifferenceKind};
use protocol::types::maintenance::MaintenanceScope;
use protocol::types::unsupported_tables::{TableCountWithExamples, UnsupportedTables};

use super::findings::member_names;
use super::status_screen::{assert_golden_screen, deployed};
use super::*;
use crate::consistency_summary::{data_check_result, last_data_check, render_data_check_line};
use crate::maintenance_exit::check_maintenance_exit;

fn difference(object: &str, groups: &[&[u32]]) -> Difference {
    Difference {
        kind: DifferenceKind::Rows,
        object: object.into(),
        detail: "id 1000 to 1003".into(),
        groups: groups.iter().map(|group| member_names(group)).collect(),
        column_groups: Vec::new(),
        reference: None,
        detected_at: Timestamp(0),
    }
}

fn data_check(differing_tables: u64, incomplete_tables: u64) -> DataCheckSummary {
    DataCheckSummary {
        finished_at: Timestamp(1_699_999_000_000),
        duration_secs: 60,
        scope: None,
        checked_tables: 40,
        checked_rows: 1_000_000,
        differing_tables,
        incomplete_tables,
    }
}

/// Returns three Synced members that all report a difference in one table for each of `groupings`.
fn differing(groupings: &[&[&[u32]]]) -> [Observation; 3] {
    let tables = groupings.iter().zip(["table shop.orders", "table shop.items"]);
    let differences: Vec<Difference> = tables.map(|(groups, object)| difference(object, groups)).collect();
    [0, 1, 2].map(|n| {
        primary_of_three(n).with(|o| {
            o.consistency.differences = differences.clone();
            o.consistency.differences.iter_mut().for_each(|d| d.detected_at = Timestamp(n.into()));
            o.consistency.last_data_check = Some(data_check(groupings.len() as u64, 0));
        })
    })
}

fn without_account(index: u32) -> Observation {
    primary_of_three(index).with(|o| o.consistency.admin_account_missing = true)
}

#[test]
fn screens_of_members_that_differ() {
    let one_differs = || differing(&[&[&[0, 2], &[1]]]).map(deployed).to_vec();
    let lost = || [primary_of_three(0), without_account(1), without_account(2)].map(deployed).to_vec();
    assert_cluster_codes(vec![(one_differs(), "MembersDiffer", "the writer has other rows")]);
    assert_third_member(
        &diagnose(&cluster_of_size(3), &lost()),
        &lost(),
        "AdminAccountMissing",
        "a dump removed the accounts",
    );
    let rows = [
        (one_differs(), "members-differ", "the writer has other rows"),
        (differing(&[&[&[0], &[1], &[2]]]).map(deployed).to_vec(), "no-majority", "all members have other rows"),
        (
            members_with_difference(1, &column_difference(&[&[1, 2], &[0]], Some(0))).map(deployed).to_vec(),
            "other-columns",
            "the old writer missed a vote",
        ),
        (lost(), "accounts-lost", "a dump removed the accounts"),
    ];
    check_all_rows(rows, assert_golden_screen);
}

#[test]
fn repair_is_offered_from_every_side_that_has_the_accounts() {
    let denies = |n| primary_of_three(n).with(|o| (o.wsrep, o.sql) = (None, SqlProbe::AccessDenied));
    let all_pairs = vec![(1, 0), (2, 0), (0, 1), (2, 1), (0, 2), (1, 2)];
    let rows = [
        (differing(&[&[&[0, 2], &[1]]]), MembersDiffer, vec![(1, 0), (0, 1), (2, 1)]),
        (differing(&[&[&[0, 2], &[1]], &[&[0, 1], &[2]]]), MembersDiffer, all_pairs),
        ([primary_of_three(0), without_account(1), without_account(2)], MembersDiffer, vec![(1, 0), (2, 0)]),
        ([without_account(0), denies(1), primary_of_three(2)], Degraded, vec![(0, 2), (1, 2)]),
        ([0, 1, 2].map(without_account), MembersDiffer, vec![]),
    ];
    check_all_rows(rows, |(members, code, repairs)| {
        let diagnosis = diagnose(&cluster_of_size(3), &all_reachable(members));
        let commands = diagnosis.advice.steps.iter().flat_map(OperatorStep::shell_commands);
        let commands: Vec<String> =
            commands.filter_map(|c| Some(format!("{}: {}", c.member?, c.command_line))).collect();
        let expected = repairs.iter().map(|(on, from)| format!("mysql/{on}: galera-ctl repair --from mysql/{from}"));
        assert_eq!((diagnosis.code, diagnosis.class.exit_code(), commands), (code, 10, expected.collect()));
    });
}

#[test]
fn steps_fit_the_kind_of_difference_and_spare_the_writer() {
    use DifferenceKind::{Definition, Rows, SuspectRows};
    let check = "galera-ctl check-data";
    // The writer, mysql/1, is on the side of mysql/2.
    let (from_2, from_0) = ("galera-ctl repair --from mysql/2", "galera-ctl repair --from mysql/0");
    let rows = [
        (Rows, "table shop.orders", 0, vec![check, from_2, from_0], "rows differ"),
        (Rows, "table shop.myisam", 0, vec!["galera-ctl runbook UnsafeTables"], "the rows are not replicated"),
        (SuspectRows, "table shop.orders", 0, vec![check], "the rows have not been compared yet"),
        (Definition, "view shop.totals", 0, vec![check, "galera-ctl sql", from_2, from_0], "a view has no rows"),
        (Definition, "view shop.totals", 1, vec![check, from_2, from_0], "an omitted difference may be a table"),
    ];
    check_all_rows(rows, |(kind, object, omitted, expected, description)| {
        let member = |n| {
            primary_of_three(n).with(|o| {
                o.consistency.differences = vec![Difference { kind, ..difference(object, &[&[1, 2], &[0]]) }];
                o.consistency.omitted_differences = omitted;
                o.monitoring.unsupported_tables = Some(UnsupportedTables {
                    not_innodb: TableCountWithExamples::from_names(vec!["shop/myisam".into()]),
                    without_pk: TableCountWithExamples::from_names(Vec::new()),
                });
            })
        };
        let steps = diagnose(&cluster_of_size(3), &[0, 1, 2].map(member).map(deployed)).advice.steps;
        let commands: Vec<String> = steps.iter().map(|step| step.shell_commands().remove(0).command_line).collect();
        assert_eq!(commands, expected, "{description}");
    });
}

#[test]
fn rows_are_not_repaired_while_unnamed_tables_are_not_innodb() {
    check_all_rows([(DifferenceKind::Rows, true), (DifferenceKind::Definition, false)], |(kind, is_warned)| {
        let member = |n| {
            primary_of_three(n).with(|o| {
                o.consistency.differences = vec![Difference { kind, ..difference("table shop.d", &[&[1, 2], &[0]]) }];
                let not_innodb = TableCountWithExamples { count: 4, first_names: vec!["shop/a".into()] };
                o.monitoring.unsupported_tables =
                    Some(UnsupportedTables { not_innodb, ..UnsupportedTables::default() });
            })
        };
        let advice = diagnose(&cluster_of_size(3), &[0, 1, 2].map(member).map(deployed)).advice;
        assert_eq!(format!("{:?}", advice.prohibition).contains("Do not repair yet"), is_warned);
    });
}

#[test]
fn half_of_the_compared_members_is_not_a_majority() {
    let finding = diagnose(&cluster_of_size(3), &all_reachable(differing(&[&[&[0], &[1]]]))).finding;
    assert!(matches!(finding, ClusterFinding::MembersDiffer(MemberDifferences { majority: None, .. })), "{finding:?}");
}

#[test]
fn difference_is_only_a_warning_beside_another_problem() {
    let rows = [
        ([0, 1, 2].map(|n| primary_of_three(n).with_wsrep(|w| w.read_only = n == 2)), "one member is read-only"),
        ([0, 1, 2].map(|n| primary_member(n, 9, &[0, 1, 2, 3])), "a fourth member has joined"),
    ];
    check_all_rows(rows, |(members, description)| {
        let diagnosis = diagnose(&cluster_of_size(3), &all_reachable(members.map(Observation::differing)));
        let is_warned = diagnosis.warnings.iter().any(|w| w.code() == WarningCode::MembersDiffer);
        assert_eq!((diagnosis.code, is_warned), (Degraded, true), "{description}");
    });
}

#[test]
fn difference_that_one_member_reports_is_a_warning_while_a_member_is_down() {
    let knows = primary_of_two(1).with(|o| {
        o.consistency.differences = vec![difference("table shop.\x1b[2J", &[&[0, 1], &[2]])];
        o.consistency.omitted_differences = 6;
    });
    let diagnosis = diagnose(&cluster_of_size(3), &all_reachable([primary_of_two(0), knows, down_member(2, 9)]));
    let warning = diagnosis.warnings.iter().find(|w| w.code() == WarningCode::MembersDiffer).unwrap().to_string();
    assert_eq!(diagnosis.code, Degraded);
    assert!(warning.contains("7 differences") && warning.contains("table shop.?[2J"), "{warning}");
}

#[test]
fn difference_does_not_keep_maintenance_mode_on() {
    let diagnosis = diagnose(&cluster_of_size(3), &all_reachable(differing(&[&[&[0, 2], &[1]]])));
    assert!(check_maintenance_exit(&MaintenanceScope::Cluster, &diagnosis, &[]).is_ok());
}

#[test]
fn newest_data_check_is_shown_with_its_scope_and_incomplete_tables() {
    let newest =
        DataCheckSummary { finished_at: Timestamp(1_700_000_000_000), scope: Some("shop".into()), ..data_check(0, 2) };
    let checked = |n, check| primary_of_three(n).with(|o| o.consistency.last_data_check = Some(check));
    let peers = all_reachable([checked(0, data_check(1, 0)), checked(1, newest), primary_of_three(2)]);
    assert_eq!(
        render_data_check_line(last_data_check(&peers)),
        "2023-11-14 22:13:20 UTC, no difference in 40 tables; 2 not fully compared; limited to shop"
    );
    let results =
        [(0, 0), (0, 1), (1, 1)].map(|(differing, incomplete)| data_check_result(&data_check(differing, incomplete)));
    assert_eq!(results, ["identical", "incomplete", "different"]);
}
