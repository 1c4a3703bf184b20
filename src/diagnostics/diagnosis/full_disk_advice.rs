//! Advice for writes that are stalled by full persistent disks: the ways to free space, for the files that use it.

use std::fmt;

use protocol::format::format_names;
use protocol::shell_commands::{BACKUP_COMMAND, SQL_CLIENT_COMMAND, ShellCommand};
use protocol::types::disk_usage::DiskUsage;
use protocol::types::observation::Observation;

use super::advice::{AutomaticAction, OperatorAdvice, OperatorStep, ProhibitedAction};

/// Runs as `vcap`, which owns the directories and could otherwise make root follow a symlink.
const DELETE_QUARANTINED_COMMAND: &str =
    "runuser -u vcap -- rm -rf /var/vcap/store/mariadb/data.{quarantined,abandoned}-*";

/// One way to get space on a full persistent disk. Variants list the members to which it applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DiskSpaceRemedy {
    PurgeBinlogs(Vec<String>),
    DeleteQuarantinedData(Vec<String>),
    RemoveBackups(Vec<String>),
    AwaitGcachePageRemoval(Vec<String>),
    EnlargeDisks,
    StopMember(String),
}

impl DiskSpaceRemedy {
    pub(super) fn shell_commands(&self) -> Vec<ShellCommand> {
        let (members, command_line) = match self {
            DiskSpaceRemedy::PurgeBinlogs(members) => {
                (members, format!("{SQL_CLIENT_COMMAND} -e 'PURGE BINARY LOGS BEFORE NOW()'"))
            }
            DiskSpaceRemedy::DeleteQuarantinedData(members) => (members, DELETE_QUARANTINED_COMMAND.to_owned()),
            DiskSpaceRemedy::RemoveBackups(members) => (members, format!("{BACKUP_COMMAND} list")),
            DiskSpaceRemedy::AwaitGcachePageRemoval(_)
            | DiskSpaceRemedy::EnlargeDisks
            | DiskSpaceRemedy::StopMember(_) => {
                return Vec::new();
            }
        };
        members
            .iter()
            .map(|name| ShellCommand { member: Some(name.clone()), command_line: command_line.clone() })
            .collect()
    }
}

impl fmt::Display for DiskSpaceRemedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DiskSpaceRemedy::PurgeBinlogs(members) => write!(
                f,
                "purge the binary logs on {}. Replicas and the binlog archive lose what they have not read yet",
                format_names(members)
            ),
            DiskSpaceRemedy::DeleteQuarantinedData(members) => write!(
                f,
                "the quarantined data on {} may hold the only copy of some commits. Copy what you need, then delete it",
                format_names(members)
            ),
            DiskSpaceRemedy::RemoveBackups(members) => {
                write!(f, "remove old backups on {}: list them, then run `remove NAME`", format_names(members))
            }
            DiskSpaceRemedy::AwaitGcachePageRemoval(members) => write!(
                f,
                "on {}, Galera deletes its gcache pages once the large transaction or state transfer has ended",
                format_names(members)
            ),
            DiskSpaceRemedy::EnlargeDisks => f.write_str(
                "deploy larger persistent disks. That works even if all disks are full; see \
                 docs/src/troubleshooting/disk-full.md",
            ),
            DiskSpaceRemedy::StopMember(member) => write!(f, "to resume writes at once, stop {member}"),
        }
    }
}

/// Builds the advice for the `full` members of a primary component, in which `members_with_space` others remain.
pub(super) fn full_disk_advice(full: &[&Observation], members_with_space: usize) -> OperatorAdvice {
    /// Smaller amounts are not worth an operator's time.
    const MIN_BYTES: u64 = 1 << 20;
    let members_using = |bytes: fn(DiskUsage) -> u64| {
        let users = full.iter().filter(|o| o.host.disk_usage.is_some_and(|usage| bytes(usage) >= MIN_BYTES));
        Some(users.map(|o| o.member.name.clone()).collect::<Vec<String>>()).filter(|names| !names.is_empty())
    };
    let remedies = [
        members_using(|usage| usage.binlog_bytes).map(DiskSpaceRemedy::PurgeBinlogs),
        members_using(|usage| usage.quarantined_bytes).map(DiskSpaceRemedy::DeleteQuarantinedData),
        members_using(|usage| usage.backup_bytes).map(DiskSpaceRemedy::RemoveBackups),
        members_using(|usage| usage.gcache_page_bytes).map(DiskSpaceRemedy::AwaitGcachePageRemoval),
    ];
    let stop = match full {
        [only] if members_with_space >= 2 => Some(DiskSpaceRemedy::StopMember(only.member.name.clone())),
        _ => None,
    };
    let remedies = remedies.into_iter().flatten().chain([DiskSpaceRemedy::EnlargeDisks]).chain(stop);
    OperatorAdvice {
        automatic_action: AutomaticAction::ResumeWithDiskSpace,
        blocked_by: None,
        steps: remedies.map(OperatorStep::FreeDiskSpace).collect(),
        last_resort: None,
        prohibition: ProhibitedAction::DeleteDataFiles,
    }
}
