//! The remedy for each member finding.

use protocol::rules::join::JoinRefused;
use protocol::shell_commands::{REJOIN_COMMAND, ShellCommand};
use protocol::types::stall::{Removal, StallCause, WriteStall, WriterFault};

use super::member_finding::MemberFinding;

const ERROR_LOG_COMMAND: &str = "tail -n 50 /var/vcap/sys/log/mariadb/mariadb.err.log";
const SUPERVISOR_LOG_COMMAND: &str = "tail /var/vcap/sys/log/mariadb/galera-start.log";
const PROCESSLIST_COMMAND: &str = "galera-ctl sql --local -e 'SHOW PROCESSLIST'";

/// What an operator does about one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberRemedy {
    pub(super) text: &'static str,
    command: Option<&'static str>,
}

impl MemberRemedy {
    pub(super) const WAIT: MemberRemedy = MemberRemedy { text: "wait, then check again", command: None };
    pub(super) const READ_SUPERVISOR_LOG: MemberRemedy =
        MemberRemedy { text: "see on its VM why its position is not known", command: Some(SUPERVISOR_LOG_COMMAND) };

    pub(super) fn for_finding(finding: &MemberFinding) -> MemberRemedy {
        use MemberFinding as F;
        let run = |text, command| MemberRemedy { text, command: Some(command) };
        let check = |text| MemberRemedy { text, command: None };
        match finding {
            F::MemberLost(_) | F::AgentUnreachableNoPeerToAsk => run(
                "repair the network if its VM still exists. If the VM is gone, run this and choose \"Recreate VM without \
                 waiting\", which reattaches its disk if that still exists",
                "bosh cck",
            ),
            F::AgentUnreachableBadResponse | F::AgentUnreachableServerUp { .. } | F::AgentUnreachableJobsStopped => {
                run(
                    "check that port 9200 is open, and restart its agent, which does not affect MariaDB. On its VM, run",
                    "monit restart galera-agent",
                )
            }
            F::ReleaseNotUnderstood(_) => run(
                "only consecutive releases run together, so deploy the one that the others run",
                "galera-ctl runbook update-release",
            ),
            F::ObserverPartitioned(_) => check("check the network of this VM"),
            F::IdentityMismatch(_) | F::AgentUnreachableNameUnresolved => check("check DNS and the member addresses"),
            F::AgentUnreachableCertificateExpired => {
                run("replace the certificates", "galera-ctl runbook rotate-certificates")
            }
            F::StuckAtStartup { .. }
            | F::MinorityPartitioned
            | F::NonPrimary
            | F::Flapping(_)
            | F::WritesStalled(WriteStall { cause: StallCause::Flapping, .. }) => {
                check("repair the network to this member, port 4567")
            }
            F::WritesStalled(WriteStall { cause: StallCause::Handover(WriterFault::Unreached), .. }) => {
                check("check its firewall, and whether its connection tracking table is full")
            }
            F::DiskFull(..) => {
                run("free space or repair the storage. On its VM, run", "df -h && df -i && dmesg | tail")
            }
            F::TableMissing(_) => {
                run("no Synced member has all tables. Restore them from a backup", "galera-ctl runbook one-table")
            }
            F::AheadOfCluster(_)
            | F::UnknownPosition(_)
            | F::UnknownPositionRecoveryFailing(_)
            | F::JoinRefused(
                JoinRefused::AheadOfCluster { .. }
                | JoinRefused::StateUuidMismatch { .. }
                | JoinRefused::UnknownPosition(_),
            ) => run("decide what to do with its data. List the options on its VM", REJOIN_COMMAND),
            F::Inconsistent { .. } => {
                run("this member may be the one with the correct data. List the options on its VM", REJOIN_COMMAND)
            }
            F::InconsistentAfterFailedDdl { obstacle: Some(_), .. } => {
                run("make room for its quarantine, and it rejoins", "galera-ctl runbook Inconsistent")
            }
            F::InconsistentAfterFailedDdl { obstacle: None, .. }
            | F::InconsistentLikeAllReachable { .. }
            | F::JoinRefused(JoinRefused::NotAppliedYet { .. }) => MemberRemedy::WAIT,
            F::DonorsDiffer(_) => run(
                "bring back the member that has the correct data. If it is lost, or if a running member has the \
                 correct data, confirm the donor. On the waiting member's VM, run",
                "galera-ctl repair --from MEMBER",
            ),
            F::MemberDown(_) | F::JoinRefused(_) => {
                run("if it does not start, see on its VM what it is waiting for", SUPERVISOR_LOG_COMMAND)
            }
            F::MemberCrashLoop { .. } => run(
                "fix the cause, and it starts again. If its data is the cause, `galera-ctl rejoin --abandon-data` \
                 replaces the data by SST. To find the cause, run on its VM",
                ERROR_LOG_COMMAND,
            ),
            F::SstStuckFailed { .. }
            | F::SstStuckOwnError(..)
            | F::SstStuckNoProgress(_)
            | F::SqlFailingError(_)
            | F::SqlFailingNoWsrepStatus
            | F::SqlFailingUnexpectedState(_)
            | F::SqlFailingNotReady
            | F::SqlHung
            | F::LoginsHang(_)
            | F::Evicted(_)
            | F::Disconnected => run("find the cause. On its VM, run", ERROR_LOG_COMMAND),
            F::WritesStalled(WriteStall {
                cause: StallCause::Lock(_) | StallCause::GlobalReadLock,
                removal: Removal::Refused(_),
                ..
            }) => run("end the session that holds the lock with KILL. To find it, run on its VM", PROCESSLIST_COMMAND),
            F::WritesStalled(WriteStall { cause: StallCause::Unknown, removal: Removal::Refused(_), .. }) => {
                run("check its disk, and look for long statements. On its VM, run", PROCESSLIST_COMMAND)
            }
            F::CausingFlowControl { .. } => run(
                "if two other members are Synced, stopping it with `bosh stop` restores their speed. To find the cause, \
                 check its disk, and look for long statements on its VM",
                PROCESSLIST_COMMAND,
            ),
            F::JoiningIst { stall: Some(_), .. } => run(
                "if port 4568 was blocked, open it. The donor does not try again, so then run on its VM",
                "monit restart mariadb",
            ),
            F::DonorReadLocked { .. } => run(
                "unless a backup is running, find the session that holds the lock. On its VM, run",
                PROCESSLIST_COMMAND,
            ),
            F::TooManyConnections { .. } => {
                run("find and stop the client that holds the connections", "galera-ctl runbook TooManyConnections")
            }
            F::AccessDenied | F::AdminAccountMissing => {
                run("no Synced member has the administrator account. Recreate it", "galera-ctl runbook SqlFailing")
            }
            F::ClusterNameMismatch => check("check that its cluster_name matches the deployment's"),
            F::TlsFailure(_) => check("check its certificates, those of its peers, and the CAs that each side trusts"),
            F::ManuallyDesynced => run(
                "unless a backup is running, run on its VM",
                "galera-ctl sql --local -e 'SET GLOBAL wsrep_desync = OFF'",
            ),
            F::RejectingQueries => run(
                "unless the setting is still needed, run on its VM",
                "galera-ctl sql --local -e 'SET GLOBAL wsrep_reject_queries = NONE'",
            ),
            F::SessionsCannotWrite(_) => check("undo the settings"),
            F::ReadOnly => run(
                "unless the setting is still needed, run on its VM",
                "galera-ctl sql --local -e 'SET GLOBAL read_only = OFF'",
            ),
            F::WsrepDisabled => run(
                "if clients wrote to it meanwhile, stop it and copy its data. Otherwise run on its VM",
                "galera-ctl sql --local -e 'SET GLOBAL wsrep_on = ON'",
            ),
            F::MemberOk
            | F::Leaving
            | F::Fenced(_)
            | F::NoData
            | F::GvwstateUnreadable(_)
            | F::StaleMemberNeedsSst(_)
            | F::StaleMemberBehind(_)
            | F::StaleMemberOlderView
            | F::StartingPositionRecovery
            | F::StartingRollback(_)
            | F::StartingSqlNotOpen { .. }
            | F::SstReceiving { .. }
            | F::JoiningIst { .. }
            | F::JoiningStateRequested
            | F::JoiningCatchingUp
            | F::JoiningAfterDonorFailure(_)
            | F::Donor
            | F::DonorStuck(_)
            | F::DonorStuckWithoutTransfer
            | F::WritesStalled(_) => MemberRemedy::WAIT,
        }
    }

    pub(super) fn shell_commands(self, members: &[String]) -> Vec<ShellCommand> {
        let Some(command) = self.command else { return Vec::new() };
        let on = |member| ShellCommand { member, command_line: command.to_owned() };
        let runs_anywhere = command.starts_with("bosh ") || command.starts_with("galera-ctl runbook");
        if runs_anywhere { vec![on(None)] } else { members.iter().cloned().map(Some).map(on).collect() }
    }
}
