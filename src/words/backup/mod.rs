//! Taking, verifying and listing backups.

pub mod protection;
pub mod restore;

use std::fmt::{self, Display};
use std::path::Path;
use std::time::Duration;

use super::{names, size};
use crate::cluster::backup::duty::NobodyTakes;
use crate::cluster::backup::kept::{Backup, Found, Kept, Verified};
use crate::cluster::backup::protection::Task;
use crate::cluster::backup::replay::{Replay, Unreached};
use crate::galera::binlog::{Gtid, Mark, Transaction};
use crate::galera::moment::Moment;
use crate::galera::uuid::Uuid;
use crate::text::{beside, wrapped};

/// The program, as a person calls it.
pub const RUN: &str = "/var/vcap/jobs/backup/bin/run";

/// What `galera-backup` does, and what came of it.
pub enum Told<'a> {
    /// It is for this other member to do it.
    Another(&'a str, Task),
    /// No member can take a backup.
    NobodyTakes(&'a NobodyTakes),
    /// This member begins a backup of that cluster, into that store.
    Takes(&'a str, &'a str, &'a dyn Display),
    /// The backup, and how long it took.
    Taken(&'a Backup, Duration),
    /// This backup is gone.
    Removed(&'a str),
    /// This member begins to verify that backup.
    Verifies(&'a str, &'a str),
    /// The backup, its tables, and the seconds that its restore took.
    Proven(&'a Backup, usize, u64),
    /// These logs could be applied to it.
    Replayed(&'a Replay),
    /// So many backups are in that store.
    Stock(usize, &'a dyn Display),
    /// This folder is no whole backup.
    Unreadable(&'a str),
    /// The transactions after this backup are listed.
    Follows(&'a str),
    /// The listed logs end then, and later ones follow that backup.
    LogsEnd(Moment, Option<&'a str>),
    /// A GTID may follow either of these backups.
    TwoHistories(&'a str, &'a str),
    /// Data is taken out of this backup and these logs.
    Reads(&'a Backup, &'a Replay),
    /// A data directory lies there, and ends with this transaction.
    Unpacked(&'a Path, Option<Gtid>),
    /// Another run has the lock.
    Busy(Option<Task>),
    /// BOSH waits for a run, for so long at most.
    StopWaits(Task, Duration),
}

impl Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Another(name, task) => format!("{name} is to {task}. Nothing is done here."),
            Self::NobodyTakes(why) => format!("Refused: {}. No backup was taken.", nobody(why)),
            Self::Takes(name, cluster, store) => format!("{name} takes a backup of cluster {cluster} into {store}."),
            Self::Taken(Backup { name, position, data_bytes, stored_bytes, .. }, time) => format!(
                "Taken: {name}, with all up to {position}. {} of data take {}. It took {} s.",
                size(*data_bytes),
                size(*stored_bytes),
                time.as_secs()
            ),
            Self::Removed(name) => format!("Removed: {name}."),
            Self::Verifies(name, backup) => format!("{name} restores {backup} beside its data, and checks it."),
            Self::Proven(Backup { name, sample, .. }, tables, seconds) => format!(
                "Proven: {name} was restored in {seconds} s. All its {tables} tables are whole. Tables compared with \
                 the member's: {}.",
                sample.len()
            ),
            Self::Replayed(Replay { last: None, .. }) => "No logs follow it yet.".into(),
            Self::Replayed(Replay { last: Some(last), applied, .. }) => {
                format!("Its logs were applied: {applied} transactions, up to {}.", moment(last))
            }
            Self::Stock(count, store) => format!("Backups in {store}: {count}. Times are in UTC."),
            Self::Unreadable(name) => format!(
                "{name} lacks its data, or its backup.json cannot be read. No logs are removed while it is there: \
                 `{RUN} remove {name}`"
            ),
            Self::Follows(backup) => format!("Transactions after backup {backup}. Times are in UTC."),
            Self::LogsEnd(time, None) => format!("These logs end at {time}. Nothing later is shipped yet."),
            Self::LogsEnd(time, Some(next)) => format!(
                "These logs end at {time}. A restore or a gap came then. For later ones: `{RUN} transactions {next}`"
            ),
            Self::TwoHistories(one, other) => format!(
                "name the backup. {one} and {other} are of two histories, and each may have a transaction with this \
                 GTID"
            ),
            Self::Reads(backup, replay) => format!("Read from {}. The cluster is not changed.", source(backup, replay)),
            Self::Unpacked(folder, gtid) => {
                let replica = gtid.map(|at| format!(" A replica goes on with: `SET GLOBAL gtid_slave_pos = '{at}'`"));
                format!(
                    "Unpacked: {} is a data directory. Move it away.{}",
                    folder.display(),
                    replica.unwrap_or_default()
                )
            }
            Self::Busy(task) => {
                let what = task.map(|task| format!(", to {task}")).unwrap_or_default();
                format!("Refused: another run is at work on this VM{what}. Nothing was changed.")
            }
            Self::StopWaits(task, limit) => {
                format!("A run is at work here, to {task}. The stop waits for {} s at most.", limit.as_secs())
            }
        };
        f.write_str(&wrapped("", &text))
    }
}

impl Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Task::Take => "take the backup",
            Task::Verify => "verify the backup",
            Task::Restore => "restore a backup",
            Task::List => "list the backups",
        })
    }
}

impl Display for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}  {:<15}  {}", self.time, self.gtid.to_string(), self.subject)
    }
}

impl Display for Unreached {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoLogs => f.write_str("no binary logs follow this backup. It can be restored only as it is"),
            Self::InBackup(gtid, time) => {
                write!(f, "this backup is too new: it has all up to GTID {gtid} of {time} UTC")
            }
            Self::BeyondLogs(gtid, time) => {
                write!(
                    f,
                    "its logs do not reach that: they end with GTID {gtid} of {time} UTC. To go that far: `--to-end`"
                )
            }
            Self::Gap(gtid, time) => write!(
                f,
                "a file of its logs is missing in the store, after GTID {gtid} of {time} UTC. To go that far: \
                 `--to-gtid {gtid}`"
            ),
            Self::OtherBranch => f.write_str("the logs do not go on from this backup. Try the backup before it"),
        }
    }
}

fn nobody(why: &NobodyTakes) -> String {
    match why {
        NobodyTakes::NoPrimary => "there is no primary component".into(),
        NobodyTakes::SplitBrain => "there are two primary components".into(),
        NobodyTakes::NobodyWhole(members) => {
            format!("no member of the primary component ({}) serves without a fault", names(members))
        }
    }
}

fn moment(of: &Transaction) -> String {
    format!("GTID {} of {} UTC", of.gtid, of.time)
}

fn source(backup: &Backup, replay: &Replay) -> String {
    let logs = replay.last.as_ref().map(|last| format!(", and logs up to {}", moment(last))).unwrap_or_default();
    format!("backup {} at {}{logs}", backup.name, backup.position)
}

fn labelled(label: &str, text: &str) -> String {
    beside(&format!("  {label:<10} "), text)
}

/// What is known of a backup, a line each.
fn facts(Kept { backup, verified }: &Kept) -> [String; 5] {
    const NAMED: usize = 8;
    let sealed = if backup.recipients.is_empty() { "not encrypted" } else { "encrypted" };
    let databases = match backup.databases.split_at_checked(NAMED) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ if backup.databases.is_empty() => "NONE: it is of an empty cluster".into(),
        _ => backup.databases.join(", "),
    };
    let proven = match verified {
        None => "not yet".into(),
        Some(Verified { at, on, found: Found::Proven { seconds, .. } }) => format!("{at} on {on}, in {seconds} s"),
        Some(Verified { found: Found::Damaged { why }, .. }) => format!("no, it is DAMAGED: {why}"),
    };
    [
        labelled("Taken", &format!("{} from {}; {}, {sealed}", backup.at, backup.taken_from, size(backup.data_bytes))),
        labelled("Server", &backup.server),
        labelled("Position", &backup.position.to_string()),
        labelled("Databases", &databases),
        labelled("Proven", &proven),
    ]
}

/// A backup in the list, with the last commit of the logs that follow it. `present` are the cluster's histories.
pub fn row(kept: &Kept, reach: Option<Mark>, present: &[Uuid]) -> String {
    let logs = reach.map_or("none follow it".into(), |last| format!("up to {}, seqno {}", last.time, last.seqno));
    let history = match present {
        [] => "no member tells the cluster's",
        _ if present.contains(&kept.backup.position.history()) => "the one that the cluster has now",
        _ => "ANOTHER one than the cluster has now",
    };
    [kept.backup.name.clone(), facts(kept).join("\n"), labelled("History", history), labelled("Logs", &logs)].join("\n")
}
