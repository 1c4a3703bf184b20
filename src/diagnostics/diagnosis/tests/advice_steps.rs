//! Tests of the operator advice as values, independent of its wording.

use protocol::operator_instruction::OperatorInstruction;
use protocol::rules::restore::InterruptedRestore;
use protocol::types::disk_usage::{DiskUsage, OldestTransaction};
use protocol::types::maintenance::MaintenanceScope;
use protocol::types::stall::{Removal, RemovalRefused, StallCause, WriteStall};

use super::findings::{diagnose_peers, member_names, two_down_and};
use super::*;
use crate::diagnosis::advice::{AutomaticAction, AutomationBlocker};
use crate::diagnosis::deadlock_step::DeadlockStep;
use crate::diagnosis::disk_space_remedy::DiskSpaceRemedy;
use crate::diagnosis::member_remedy::MemberRemedy;

fn step_for(indexes: &[u32], finding: MemberFinding) -> OperatorStep {
    OperatorStep::FixMembers { names: member_names(indexes), remedy: MemberRemedy::for_finding(&finding) }
}

#[test]
fn each_step_appears_once_and_names_the_affected_members() {
    let alone = || primary_member(0, 9, &[0]);
    let unsupervised = || down_member(2, 9).without_supervisor();
    let fix_step =
        |indexes: &[u32]| step_for(indexes, MemberFinding::MemberDown(SupervisorPresence::Supervised(String::new())));
    let rows = [
        (
            all_reachable([alone(), down_member(1, 9), down_member(2, 9)]),
            vec![fix_step(&[1, 2])],
            "two members share one step",
        ),
        (
            all_reachable([alone(), down_member(1, 9), unsupervised()]),
            vec![fix_step(&[1]), OperatorStep::StartJobs(member_names(&[2]))],
            "only the unsupervised member must be started",
        ),
        (
            all_reachable([alone(), down_member(1, 9).without_supervisor(), unsupervised()]),
            vec![OperatorStep::StartJobs(member_names(&[1, 2]))],
            "two unsupervised members share one step",
        ),
        (
            all_reachable([alone(), empty_member(1), unsupervised()]),
            vec![OperatorStep::StartJobs(member_names(&[2]))],
            "waiting is not a step while there is something to do",
        ),
        (
            all_reachable([alone().in_unrecorded_component(), down_member(1, 9), down_member(2, 9)]),
            vec![OperatorStep::StartJobs(member_names(&[0]))],
            "both members wait for mysql/0 to record its bootstrap",
        ),
        (
            two_down_and(unsupervised()),
            vec![OperatorStep::StartJobs(member_names(&[2]))],
            "the errand would refuse while a supervisor is not running",
        ),
    ];
    check_all_rows(rows, |(peers, steps, description)| {
        assert_eq!(diagnose_peers(&peers).advice.steps, steps, "{description}")
    });
}

#[test]
fn first_step_addresses_the_reason_for_a_refused_bootstrap() {
    let emptied = |n| empty_member(n).with_member_state(state_with_epochs(&[(1, 0)]));
    let not_recovered = down_member(2, 9).with_unknown_position(UnknownPositionReason::NotRecoveredYet);
    let rows = [
        (two_down_and(empty_member(2)), "bosh attach-disk mysql/2"),
        (all_reachable([0, 1, 2].map(emptied)), "galera-ctl runbook disaster-recovery"),
        (two_down_and(not_recovered), "mysql/2: see on its VM why its position is not known"),
    ];
    check_all_rows(rows, |(peers, expected)| {
        let advice = diagnose_peers(&peers).advice;
        assert!(advice.first_steps_text().contains(expected), "{advice}");
    });
}

#[test]
fn deadlock_advice_keeps_quorum_on_a_member_that_has_not_logged_the_conflict() {
    use DeadlockStep::{KillServer, RaiseWeight, ResetWeight};
    let mut peers = with_conflict(true);
    let conflict = peers[2].observation().unwrap().monitoring.log_findings.clone();
    peers[0] = reachable(primary_of_three(0).with(|o| o.monitoring.log_findings = conflict));
    let steps = [RaiseWeight("mysql/1".into()), KillServer("mysql/2".into()), ResetWeight("mysql/1".into())];
    assert_eq!(diagnose_peers(&peers).advice.steps, steps.map(OperatorStep::EndDeadlock));
}

#[test]
fn caution_names_the_worst_mistake_in_the_situation() {
    let beside = |third| all_reachable([primary_of_three(0), primary_of_three(1), third]);
    let denies = primary_of_three(2).with(|o| (o.wsrep, o.sql) = (None, SqlProbe::AccessDenied));
    let stall = WriteStall { stalled_secs: 20, cause: StallCause::GlobalReadLock, removal: Removal::Pending };
    let full = down_member(2, 9).with(|o| o.monitoring.host.free_bytes = Some(0));
    let rows = [
        (beside(denies), "Do not restart or replace a member that still has the accounts"),
        (beside(primary_of_three(2).with(|o| o.write_stall = Some(stall))), "Do not bootstrap"),
        (two_primaries_and(reachable(full.clone())), "Do not delete files"),
        (all_reachable([primary_member(0, 9, &[0]), down_member(1, 9), full]), "Do not stop the last member"),
    ];
    check_all_rows(rows, |(peers, expected)| {
        let advice = diagnose_peers(&peers).advice;
        assert!(advice.caution_text().starts_with(expected), "{advice}");
    });
}

#[test]
fn waiting_is_not_advised_for_a_member_without_a_supervisor() {
    let advice = diagnose_peers(&two_primaries_and(reachable(empty_member(2).without_supervisor()))).advice;
    assert!(advice.first_steps_text().ends_with("`monit start mariadb`"), "{advice}");
}

#[test]
fn operator_ends_a_lock_only_if_the_member_cannot_leave() {
    let rows = [(Removal::Refused(RemovalRefused::Disabled), true), (Removal::Pending, false), (Removal::Done, false)];
    check_all_rows(rows, |(removal, needs_operator)| {
        let stall = WriteStall { stalled_secs: 20, cause: StallCause::GlobalReadLock, removal };
        let blocked = primary_of_three(2).with(|o| o.write_stall = Some(stall));
        let advice = diagnose_peers(&all_reachable([primary_of_three(0), primary_of_three(1), blocked])).advice;
        assert_eq!(advice.first_steps_text().contains("KILL"), needs_operator);
    });
}

#[test]
fn full_disk_advice_fits_the_files_that_use_the_space() {
    use DiskSpaceRemedy::*;
    let serves = |n| primary_member(n, 9, &[0, 1, 2]);
    let full = |n, usage| {
        serves(n).with(|o| (o.monitoring.host.free_bytes, o.monitoring.host.disk_usage) = (Some(0), Some(usage)))
    };
    let data = DiskUsage { data_bytes: 1 << 30, ..DiskUsage::default() };
    let binlogs = DiskUsage { binlog_bytes: 1 << 30, ..data };
    let leftovers = DiskUsage { quarantined_bytes: 1 << 30, backup_bytes: 1 << 30, gcache_page_bytes: 1 << 30, ..data };
    let third = || member_names(&[2]);
    let [report, update] = [3600, 1].map(|age_secs| OldestTransaction { session_id: 7, age_secs });
    let undo = |undo_bytes, oldest| full(2, DiskUsage { undo_bytes, oldest_transaction: Some(oldest), ..data });
    let rows = [
        ([serves(0), serves(1), undo(9 << 30, report)], vec![EndTransaction("mysql/2".into(), report), EnlargeDisks]),
        ([serves(0), serves(1), undo(9 << 30, update)], vec![EnlargeDisks]),
        ([serves(0), serves(1), undo(12 << 20, report)], vec![EnlargeDisks]),
        ([0, 1, 2].map(|n| full(n, binlogs)), vec![PurgeBinlogs(member_names(&[0, 1, 2])), EnlargeDisks]),
        ([0, 1, 2].map(|n| full(n, data)), vec![EnlargeDisks]),
        (
            [serves(0), serves(1), full(2, leftovers)],
            vec![RemoveBackups(third()), DeleteQuarantinedData(third()), AwaitGcachePageRemoval(third()), EnlargeDisks],
        ),
    ];
    check_all_rows(rows, |(members, remedies)| {
        let expected: Vec<OperatorStep> = remedies.into_iter().map(OperatorStep::FreeDiskSpace).collect();
        assert_eq!(diagnose_peers(&all_reachable(members)).advice.steps, expected);
    });
}

#[test]
fn other_files_come_first_only_if_removing_them_frees_enough() {
    use DiskSpaceRemedy::*;
    let (purge, delete) = (|| PurgeBinlogs(member_names(&[2])), || DeleteOtherFiles(member_names(&[2])));
    // Each row has the MiB of data, binary logs and other files on a disk of 100 GiB.
    let rows = [
        ([48_000, 48_000, 6000], vec![delete(), purge(), EnlargeDisks], "they free more than 3 % of the disk"),
        ([48_000, 51_000, 3000], vec![purge(), delete(), EnlargeDisks], "they free only 2 %"),
        ([99_000, 1500, 1500], vec![purge(), EnlargeDisks], "the other space is file system overhead"),
    ];
    check_all_rows(rows, |(mib, remedies, description): ([u64; 3], Vec<_>, _)| {
        let [data_bytes, binlog_bytes, other_bytes] = mib.map(|mib| mib << 20);
        let full = primary_of_three(2).with(|o| {
            (o.monitoring.host.total_bytes, o.monitoring.host.free_bytes) = (Some(100 << 30), Some(0));
            o.monitoring.host.disk_usage =
                Some(DiskUsage { data_bytes, binlog_bytes, other_bytes, ..DiskUsage::default() });
        });
        let steps = diagnose_peers(&all_reachable([primary_of_three(0), primary_of_three(1), full])).advice.steps;
        assert_eq!(steps, remedies.into_iter().map(OperatorStep::FreeDiskSpace).collect::<Vec<_>>(), "{description}");
    });
}

#[test]
fn donor_is_not_advised_to_rejoin() {
    let serves = |n| primary_member(n, 9, &[0, 1, 2]);
    let advice = diagnose_peers(&all_reachable([
        serves(0),
        serves(1),
        serves(2).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor),
    ]))
    .advice;
    assert!(advice.automatic_action_text().starts_with("a donor returns to Synced"));
    assert_eq!(advice.steps, [step_for(&[2], MemberFinding::DonorReadLocked { recv_queue: 0 })]);
}

#[test]
fn errand_is_advised_on_a_reachable_instance() {
    let advice = diagnose_peers(&[
        unreachable_peer(0),
        reachable(down_member(1, 9).safe_to_bootstrap()),
        reachable(down_member(2, 8).stopped_cleanly()),
    ])
    .advice;
    assert!(advice.first_steps_text().ends_with("`bosh run-errand bootstrap --instance mysql/1`"), "{advice}");
}

#[test]
fn running_agent_with_other_settings_is_not_advised_to_start() {
    let fix = |indexes: &[u32]| OperatorStep::FixAgentSettings(member_names(indexes));
    let down = || reachable(down_member(0, 9));
    let rows = [
        (two_primaries_and(unauthorized_agent(2)), vec![fix(&[2])], "the cluster is serving"),
        (vec![down(), unauthorized_agent(1), unauthorized_agent(2)], vec![fix(&[1, 2])], "the cluster is down"),
        (
            vec![down(), unauthorized_agent(1), unreachable_peer(2)],
            vec![fix(&[1]), step_for(&[2], MemberFinding::MemberLost(Vec::new()))],
            "another member's VM is gone",
        ),
    ];
    check_all_rows(rows, |(peers, steps, description)| {
        assert_eq!(diagnose_peers(&peers).advice.steps, steps, "{description}")
    });
}

#[test]
fn fix_commands_target_the_affected_member() {
    check_all_rows([MemberFinding::AheadOfCluster(String::new()), MemberFinding::ReadOnly], |finding| {
        let commands = step_for(&[2], finding).shell_commands();
        assert!(
            !commands.is_empty() && commands.iter().all(|c| c.member.as_deref() == Some("mysql/2")),
            "{commands:?}"
        );
    });
}

#[test]
fn pasted_step_stops_at_the_first_failed_command() {
    let restore = InterruptedRestore {
        member: "mysql/2".into(),
        backup: "backup".into(),
        peer_with_all_commits: Some("mysql/0".into()),
    };
    let names = member_names(&[2]);
    let rows = [
        (
            OperatorStep::StopStaleMembers(names),
            vec![
                "cd /var/vcap/store/mariadb/data &&",
                "runuser -u vcap -- mv -T gvwstate.dat gvwstate.dat.old &&",
                "pkill -KILL -x mariadbd",
            ],
        ),
        (
            OperatorStep::UndoRestore(restore),
            vec!["galera-ctl bootstrap mysql/0 --accept-missing mysql/2 &&", "galera-ctl rejoin --abandon-data"],
        ),
    ];
    check_all_rows(rows, |(step, expected)| {
        let instruction = OperatorInstruction::new(String::new(), &step.shell_commands());
        assert_eq!(instruction.command_lines().collect::<Vec<_>>(), expected);
    });
}

// Covers: G10
#[test]
fn proof_keeps_prohibition_while_a_member_is_unreachable() {
    let advice = diagnose_peers(&[
        reachable(down_member(0, 9).safe_to_bootstrap()),
        reachable(down_member(1, 8).stopped_cleanly()),
        unreachable_peer(2),
    ])
    .advice;
    assert!(matches!(advice.automatic_action, AutomaticAction::Bootstrap(_)), "{advice:?}");
    assert!(advice.caution_text().starts_with("Bootstrap only with"));
}

#[test]
fn proof_keeps_prohibition_to_restart_a_minority() {
    let minority = non_primary_member(1, 8, 1).with_phase(SupervisorPhase::Serving).with_view_age(60);
    let advice = diagnose_peers(&[
        reachable(down_member(0, 9).safe_to_bootstrap()),
        reachable(minority.with_saved_view(saved_view(1, 5, &[0, 1, 2]))),
        unreachable_peer(2),
    ])
    .advice;
    assert!(matches!(advice.automatic_action, AutomaticAction::Bootstrap(_)), "{advice:?}");
    assert!(advice.caution_text().contains("Do not restart a running member"), "{advice}");
}

// Covers: H1
#[test]
fn steps_after_ending_maintenance_equal_those_without_maintenance() {
    let saved = |n| down_member(n, 9).with_saved_view(saved_view(n, 5, &[0, 1, 2]));
    check_all_rows([[0, 1, 2].map(|n| down_member(n, 9)), [0, 1, 2].map(saved)], |observations| {
        let without = diagnose_peers(&all_reachable(observations.clone())).advice;
        let with = diagnose_peers(&all_reachable(observations.map(Observation::in_maintenance))).advice;
        let ending = vec![
            OperatorStep::EndMaintenance(vec![MaintenanceScope::Cluster]),
            OperatorStep::BootstrapDuringMaintenance,
        ];
        assert_eq!(with.steps, [ending, without.steps].concat());
        assert_eq!(with.blocked_by, Some(AutomationBlocker::Maintenance));
    });
}

#[test]
fn automatic_action_is_reported_for_any_code() {
    let lost_quorum = diagnose_peers(&[
        reachable(non_primary_member(0, 9, 2)),
        reachable(non_primary_member(1, 9, 2).with_view_age(1)),
        unreachable_peer(2),
    ]);
    assert!(matches!(lost_quorum.advice.automatic_action, AutomaticAction::RecoveryInProgress(_)), "{lost_quorum:?}");
    let denies = running(2, 9).with(|o| (o.wsrep, o.sql) = (None, SqlProbe::AccessDenied)).without_supervisor();
    let unknown = diagnose_peers(&two_down_and(denies));
    assert!(
        matches!(
            (&unknown.finding, &unknown.advice.blocked_by),
            (ClusterFinding::Unknown, Some(AutomationBlocker::BootstrapRefused(_)))
        ),
        "{unknown:?}"
    );
}
