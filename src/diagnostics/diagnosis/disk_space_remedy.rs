//! The ways to free space on a full persistent disk, for the files that use it.

use std::fmt;

use protocol::format::format_names;
use protocol::shell_commands::{BACKUP_COMMAND, SQL_CLIENT_COMMAND, ShellCommand};
use protocol::types::disk_usage::DiskUsage;
use protocol::types::observation::Observation;

/// Shell command that deletes quarantined and abandoned data directories. Runs as `vcap`, which owns the directories
/// and could otherwise make root follow a symlink.
const DELETE_QUARANTINED_COMMAND: &str =
    "runuser -u vcap -- rm -rf /var/vcap/store/mariadb/data.{quarantined,abandoned}-*";

/// One way to get space on a full persistent disk. Variants list the members to which it applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DiskSpaceRemedy {
    PurgeBinlogs(Vec<String>),
    DeleteQuarantinedData(Vec<String>),
    RemoveBackups(Vec<String>),
    DeleteOtherFiles(Vec<String>),
    AwaitGcachePageRemoval(Vec<String>),
    EnlargeDisks,
}

impl DiskSpaceRemedy {
    pub(super) fn shell_commands(&self) -> Vec<ShellCommand> {
        let (members, command_lines) = match self {
            DiskSpaceRemedy::PurgeBinlogs(members) => {
                // A member that has left the cluster rejects the statement otherwise.
                let purge = format!("{SQL_CLIENT_COMMAND} -e 'SET wsrep_on = OFF; PURGE BINARY LOGS BEFORE NOW()'");
                (members, vec![purge])
            }
            DiskSpaceRemedy::DeleteQuarantinedData(members) => (members, vec![DELETE_QUARANTINED_COMMAND.to_owned()]),
            DiskSpaceRemedy::RemoveBackups(members) => (members, vec![format!("{BACKUP_COMMAND} list")]),
            DiskSpaceRemedy::DeleteOtherFiles(members) => (members, vec!["du -sh /var/vcap/store/*".to_owned()]),
            DiskSpaceRemedy::AwaitGcachePageRemoval(_) | DiskSpaceRemedy::EnlargeDisks => {
                return Vec::new();
            }
        };
        members
            .iter()
            .flat_map(|name| {
                command_lines.iter().map(|line| ShellCommand { member: Some(name.clone()), command_line: line.clone() })
            })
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
            DiskSpaceRemedy::DeleteOtherFiles(members) => {
                write!(f, "on {}, find and remove large files that do not belong to MariaDB", format_names(members))
            }
            DiskSpaceRemedy::AwaitGcachePageRemoval(members) => write!(
                f,
                "on {}, Galera deletes its gcache pages once the large transaction or state transfer has ended",
                format_names(members)
            ),
            DiskSpaceRemedy::EnlargeDisks => f.write_str("deploy larger persistent disks"),
        }
    }
}

/// Returns the ways to get space on the disks of the `full` members.
pub(super) fn remedies_for(full: &[&Observation]) -> Vec<DiskSpaceRemedy> {
    /// Minimum space that a kind of file must use before its removal is suggested. Less is not worth an operator's
    /// time.
    const MIN_BYTES: u64 = 1 << 20;
    let members_where = |applies: fn(&Observation, DiskUsage) -> bool| {
        let users = full.iter().filter(|o| o.host.disk_usage.is_some_and(|usage| applies(o, usage)));
        Some(users.map(|o| o.member.name.clone()).collect::<Vec<String>>()).filter(|names| !names.is_empty())
    };
    let remedies = [
        // Only a running server can purge its binary logs or delete its gcache pages.
        members_where(|o, usage| o.process.is_some() && usage.binlog_bytes >= MIN_BYTES)
            .map(DiskSpaceRemedy::PurgeBinlogs),
        members_where(|_, usage| usage.quarantined_bytes >= MIN_BYTES).map(DiskSpaceRemedy::DeleteQuarantinedData),
        members_where(|_, usage| usage.backup_bytes >= MIN_BYTES).map(DiskSpaceRemedy::RemoveBackups),
        // A little of the other space is the file system's own overhead.
        members_where(|_, usage| usage.other_bytes >= MIN_BYTES.max(usage.data_bytes / 10))
            .map(DiskSpaceRemedy::DeleteOtherFiles),
        members_where(|o, usage| o.process.is_some() && usage.gcache_page_bytes >= MIN_BYTES)
            .map(DiskSpaceRemedy::AwaitGcachePageRemoval),
    ];
    remedies.into_iter().flatten().chain([DiskSpaceRemedy::EnlargeDisks]).collect()
}
