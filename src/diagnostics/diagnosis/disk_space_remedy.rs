//! The ways to free space on a full persistent disk, for the files that use it.

use std::fmt;

use galera::timestamp::format_duration_ms;
use protocol::format::format_names;
use protocol::shell_commands::{BACKUP_COMMAND, SQL_CLIENT_COMMAND, ShellCommand};
use protocol::types::disk_usage::{DiskUsage, OldestTransaction};
use protocol::types::observation::Observation;

/// Lists the largest files that [`DiskUsage::other_bytes`] counts.
const LIST_OTHER_FILES_COMMAND: &str =
    "du -ahx --exclude={backups,mariadb/{data,galera},data.*ed-*} /var/vcap/store | sort -h | tail";

/// One way to get space on a full persistent disk. Variants list the members to which it applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DiskSpaceRemedy {
    PurgeBinlogs(Vec<String>),
    DeleteQuarantinedData(Vec<String>),
    RemoveBackups(Vec<String>),
    DeleteOtherFiles(Vec<String>),
    AwaitGcachePageRemoval(Vec<String>),
    RestartServer(Vec<String>),
    /// Frees nothing, but stops the growth of the undo logs.
    EndTransaction(String, OldestTransaction),
    EnlargeDisks,
}

impl DiskSpaceRemedy {
    pub(super) fn needs_running_server(&self) -> bool {
        matches!(self, Self::PurgeBinlogs(_) | Self::AwaitGcachePageRemoval(_) | Self::EndTransaction(..))
    }

    pub(super) fn shell_commands(&self) -> Vec<ShellCommand> {
        let runbook = |topic| vec![ShellCommand { member: None, command_line: format!("galera-ctl runbook {topic}") }];
        let (members, command_lines) = match self {
            DiskSpaceRemedy::PurgeBinlogs(members) => {
                // A member that has left the cluster rejects the statement otherwise.
                let purge = format!("{SQL_CLIENT_COMMAND} -e 'SET wsrep_on = OFF; PURGE BINARY LOGS BEFORE NOW()'");
                (members, vec![purge])
            }
            DiskSpaceRemedy::RestartServer(members) => (members, vec!["monit restart mariadb".to_owned()]),
            DiskSpaceRemedy::RemoveBackups(members) => (members, vec![format!("{BACKUP_COMMAND} list")]),
            DiskSpaceRemedy::DeleteOtherFiles(members) => (members, vec![LIST_OTHER_FILES_COMMAND.to_owned()]),
            // The command that deletes the data must not be pasted before its warning is read.
            DiskSpaceRemedy::DeleteQuarantinedData(_) => return runbook("DataQuarantined"),
            DiskSpaceRemedy::AwaitGcachePageRemoval(_) => return Vec::new(),
            DiskSpaceRemedy::EndTransaction(member, OldestTransaction { session_id, .. }) => {
                let command_line = format!("{SQL_CLIENT_COMMAND} -e 'SET wsrep_on = OFF; KILL {session_id}'");
                return vec![ShellCommand { member: Some(member.clone()), command_line }];
            }
            DiskSpaceRemedy::EnlargeDisks => return runbook("resize-disks"),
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
            DiskSpaceRemedy::RestartServer(members) => write!(
                f,
                "on {}, only a restart frees the space of temporary tables. A member that has left the cluster restarts \
                 automatically. Restart any other, one at a time",
                format_names(members)
            ),
            DiskSpaceRemedy::EndTransaction(member, OldestTransaction { session_id, age_secs }) => write!(
                f,
                "on {member}, the undo logs grow until the oldest transaction ends, which session {session_id} began {} \
                 ago. Ending it rolls it back, and frees no space",
                format_duration_ms(age_secs.saturating_mul(1000))
            ),
            DiskSpaceRemedy::EnlargeDisks => f.write_str("if no space can be freed, deploy larger persistent disks"),
        }
    }
}

/// Returns the ways to get space on the disks of the `full` members, starting with the one that frees the most.
/// Before them comes a transaction that would use up the space again.
/// Removing other files costs the database nothing, so it comes first whenever it frees enough.
pub(super) fn remedies_for(full: &[&Observation]) -> Vec<DiskSpaceRemedy> {
    let remedy = |build: fn(Vec<String>) -> DiskSpaceRemedy, freed_bytes: fn(&Observation, DiskUsage) -> u64| {
        let gains = full.iter().filter_map(|o| {
            let bytes = freed_bytes(o, o.monitoring.host.disk_usage?);
            (bytes >= min_useful_bytes(o)).then(|| (o.member.name.clone(), bytes))
        });
        let (members, bytes): (Vec<String>, Vec<u64>) = gains.unzip();
        Some((bytes.into_iter().max()?, build(members)))
    };
    let remedies = [
        // A little of the other space is the file system's own overhead.
        remedy(DiskSpaceRemedy::DeleteOtherFiles, |_, usage| usage.other_bytes.saturating_sub(usage.data_bytes / 50)),
        remedy(DiskSpaceRemedy::RestartServer, |_, usage| usage.bytes_freed_by_restart()),
        remedy(DiskSpaceRemedy::RemoveBackups, |_, usage| usage.backup_bytes),
        remedy(DiskSpaceRemedy::DeleteQuarantinedData, |_, usage| usage.quarantined_bytes),
        // Only a running server can purge its binary logs or delete its gcache pages.
        remedy(DiskSpaceRemedy::PurgeBinlogs, |o, usage| o.process.as_ref().map_or(0, |_| usage.binlog_bytes)),
        remedy(DiskSpaceRemedy::AwaitGcachePageRemoval, |o, usage| {
            o.process.as_ref().map_or(0, |_| usage.gcache_page_bytes)
        }),
    ];
    let mut remedies: Vec<_> = remedies.into_iter().flatten().collect();
    // The reserve takes 2 % of the disk.
    let enough_bytes = full.iter().map(|o| 3 * min_useful_bytes(o)).max().unwrap_or_default();
    remedies.sort_by_key(|(bytes, remedy)| {
        let is_harmless_and_enough = matches!(remedy, DiskSpaceRemedy::DeleteOtherFiles(_)) && *bytes >= enough_bytes;
        std::cmp::Reverse((is_harmless_and_enough, *bytes))
    });
    let to_stop_growth = full.iter().filter_map(|o| remedy_for_undo_logs(o));
    to_stop_growth
        .chain(remedies.into_iter().map(|(_, remedy)| remedy))
        .chain([DiskSpaceRemedy::EnlargeDisks])
        .collect()
}

fn remedy_for_undo_logs(member: &Observation) -> Option<DiskSpaceRemedy> {
    /// `ibdata1`, and the three undo tablespaces of MariaDB 11.8.
    const INITIAL_UNDO_BYTES: u64 = 42 << 20;
    const MIN_AGE_SECS: u64 = 30;
    let usage = member.monitoring.host.disk_usage?;
    let have_grown = usage.undo_bytes.saturating_sub(INITIAL_UNDO_BYTES) >= min_useful_bytes(member);
    let oldest = usage.oldest_transaction?;
    (have_grown && oldest.age_secs >= MIN_AGE_SECS)
        .then(|| DiskSpaceRemedy::EndTransaction(member.member.name.clone(), oldest))
}

/// Returns the least space worth freeing: 1 % of the disk, which a member needs on top of its reserve to count as
/// writable again.
fn min_useful_bytes(member: &Observation) -> u64 {
    (member.monitoring.host.total_bytes.unwrap_or_default() / 100).clamp(1 << 20, 2 << 30)
}
