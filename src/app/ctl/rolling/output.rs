//! What is said of a rolling restart, and of a schema change.

use std::fmt;
use std::time::Duration;

use protocol::format::format_names;
use protocol::rules::health::HealthState;
use protocol::rules::rolling_precheck::RollingWorkRefused;
use protocol::rules::switchover::SwitchoverRefused;

/// Why a member is held.
pub const ROLLING_FENCE_REASON: &str = "planned work on one member";

/// A line of planned work.
#[derive(Debug, Clone, Copy)]
pub enum RollingMessage<'a> {
    /// Who holds: the program on this instance.
    FenceOwner(&'a str),
    /// These are restarted, in this order.
    RestartOrder(&'a [String]),
    /// This member is being stopped.
    Stopping(&'a str),
    /// It did not stop in time.
    StopTimedOut(&'a str),
    /// What is waited for.
    Waiting(&'a RollingWorkRefused),
    /// It died on its way up.
    Crashed(&'a str),
    /// This member is well again.
    SyncedAgain(&'a str),
    /// The work ends at this member, and these were not touched.
    RestartAborted(&'a str, &'a [String]),
    /// All were restarted.
    AllRestarted,
    /// The statement is none for RSU.
    StatementNotRsuSafe,
    /// The statement names no database.
    DatabaseNotNamed,
    /// The operator has not said that the change is compatible.
    CompatibilityNotConfirmed,
    /// Sessions are left, so the statement is not run.
    SessionsStillActive,
    /// The statement runs on this member.
    RunningStatement(&'a str),
    /// It has waited so long for its table, and the try of this number follows.
    TableLocked(Duration, u32),
    /// That was so in each of so many tries.
    TableLockRetriesExhausted(u32),
    /// It has failed on this member.
    SchemaChangeFailed(&'a str),
    /// It has ended well on this member.
    SchemaChanged(&'a str),
    /// These need it too, or have had it.
    RemainingMembers(&'a [String]),
}

impl fmt::Display for RollingMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RollingMessage::FenceOwner(instance) => write!(f, "galera-ctl on {instance}"),
            RollingMessage::RestartOrder(members) => write!(f, "The order of the restart: {}.", format_names(members)),
            RollingMessage::Stopping(name) => write!(f, "{name} is being stopped."),
            RollingMessage::StopTimedOut(name) => write!(f, "{name} did not stop in time. Read galera-start.log there"),
            // Each server does for a moment, and the cluster has one.
            RollingMessage::Waiting(RollingWorkRefused::SwitchoverRefused(SwitchoverRefused::Unhealthy(
                name,
                HealthState::WaitingForPrimary,
            ))) => {
                write!(f, "Waiting: {name} has started, and has not joined the others yet.")
            }
            RollingMessage::Waiting(reason) => write!(f, "Waiting: {reason}."),
            RollingMessage::Crashed(name) => write!(f, "mariadbd died on {name}. Read mariadb.err.log there"),
            RollingMessage::SyncedAgain(name) => write!(f, "{name} is Synced again."),
            RollingMessage::RestartAborted(name, []) => write!(f, "the restart ends at {name}, the last member"),
            RollingMessage::RestartAborted(name, remaining) => {
                write!(f, "the restart ends at {name} (not touched: {})", format_names(remaining))
            }
            RollingMessage::AllRestarted => f.write_str("All members were restarted."),
            RollingMessage::StatementNotRsuSafe => f.write_str(
                "the statement must be one ALTER TABLE, CREATE INDEX or DROP INDEX, without PARTITION, RENAME, \
                 TABLESPACE, UNIQUE, PRIMARY and CHECK: members would get different rows",
            ),
            RollingMessage::DatabaseNotNamed => f.write_str("the statement must name its table as DATABASE.TABLE"),
            RollingMessage::CompatibilityNotConfirmed => f.write_str(
                "members will have different tables for a while. A member that cannot apply a row is voted out. \
                 A new index that is not unique is safe. So is a new last column with a default, while no client \
                 uses it. If rows of the old and the new table fit each other, add --compatible",
            ),
            RollingMessage::SessionsStillActive => f.write_str(
                "the table is not changed: those sessions would hang meanwhile. Run this again, or give a longer \
                 --wait",
            ),
            RollingMessage::RunningStatement(name) => {
                write!(f, "The statement runs on {name}. SHOW PROCESSLIST shows how far it is.")
            }
            RollingMessage::TableLocked(wait, next) => write!(
                f,
                "Another session has held the table for {} s. The table is not changed yet. Try {next} follows.",
                wait.as_secs()
            ),
            RollingMessage::TableLockRetriesExhausted(tries) => write!(
                f,
                "the table is not changed: another session held it in each of {tries} tries. \
                 information_schema.INNODB_TRX on this member lists open transactions. Let them end, keep clients \
                 away from this member, and run this again"
            ),
            RollingMessage::SchemaChangeFailed(name) => write!(
                f,
                "the change did not end well on {name}, where SHOW CREATE TABLE tells whether it has the change already"
            ),
            RollingMessage::SchemaChanged(name) => write!(f, "The table is changed on {name}."),
            RollingMessage::RemainingMembers(remaining) => {
                write!(f, "The other members need the same command, once each: {}.", format_names(remaining))
            }
        }
    }
}
