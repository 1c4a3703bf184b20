//! The command line of `galera-ctl backup`.
//!
//! `galera-ctl` parses it to give help, suggestions and completions, and then passes the same arguments to
//! `galera-backup`. That executable is in a separate BOSH package, so the definitions are shared here.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use galera::binlog::Gtid;
use galera::timestamp::Timestamp;

use crate::cli::{examples, parse_timestamp};

/// Options that select and decrypt the backups to read.
#[derive(Debug, Args)]
pub struct BackupSourceArgs {
    /// File with private keys from age-keygen, to decrypt backups; use /dev/stdin to keep the keys off this VM's disks
    #[arg(long, value_name = "FILE", global = true, display_order = 90)]
    pub identity: Option<PathBuf>,
    /// Read the backups of another deployment that uses the same storage
    #[arg(long, value_name = "DEPLOYMENT", global = true, display_order = 91)]
    pub from_deployment: Option<String>,
}

/// Subcommands of `galera-ctl backup`.
#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Take a full backup of this member
    #[command(after_help = examples(&[("Take a backup now", "galera-ctl backup take")]))]
    Take,
    /// List the backups, newest first
    #[command(after_help = examples(&[
        ("List this deployment's backups", "galera-ctl backup list"),
        ("List the backups of a lost deployment", "galera-ctl backup list --from-deployment old-db"),
    ]))]
    List {
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// Test a backup without changing the cluster
    ///
    /// Restores the backup into a staging directory, checks every table, and applies the archived binlogs.
    #[command(after_help = examples(&[("Verify the newest backup", "galera-ctl backup verify")]))]
    Verify {
        /// Name of the backup; defaults to the newest
        backup: Option<String>,
        /// Wait for the selected member's result if it is verifying too (used by the verify errand)
        #[arg(long, conflicts_with = "backup", hide = true)]
        errand: bool,
    },
    /// Restore the whole cluster to a backup or a point in time
    ///
    /// A restore discards every transaction after the recovery target, on all members. Without --confirm-data-loss,
    /// this command only prints the plan and the command that runs it.
    #[command(after_help = examples(&[
        ("Show the plan for a point in time", "galera-ctl backup restore --to-time 2026-11-21T14:00+01:00"),
        (
            "Restore to just before a mistaken transaction",
            "galera-ctl backup restore 20261121T030000Z-mysql-2 --before-gtid 0-1-42 \\\n    \
             --stop-the-cluster --confirm-data-loss galera",
        ),
    ]))]
    Restore(RestoreArgs),
    /// List the archived transactions with their times and GTIDs
    #[command(after_help = examples(&[
        ("Find a DROP TABLE", "galera-ctl backup transactions --since 2026-11-21T13:00 | grep DROP"),
    ]))]
    Transactions {
        /// List the transactions after this backup; defaults to the newest suitable backup
        backup: Option<String>,
        /// List only transactions from this time on, in UTC or with an offset such as +02:00
        #[arg(long, value_name = "TIME", value_parser = parse_timestamp)]
        since: Option<Timestamp>,
        /// Print one JSON object per transaction
        #[arg(long)]
        json: bool,
    },
    /// Print a database or some tables from a backup as SQL
    #[command(after_help = examples(&[(
        "Get one table as it was before a mistaken transaction",
        "galera-ctl backup dump --database shop --table orders \\\n    --before-gtid 0-1-42 > orders.sql",
    )]))]
    Dump {
        #[command(flatten)]
        target: RestorePointArgs,
        /// Database to dump
        #[arg(long, value_name = "NAME")]
        database: String,
        /// Dump only this table; may be repeated
        #[arg(long, value_name = "NAME")]
        table: Vec<String>,
    },
    /// Unpack a backup into a new data directory
    ///
    /// The directory is created next to this member's data directory. Use it, for example, to seed a replica.
    #[command(after_help = examples(&[("Unpack the newest backup and its binlogs", "galera-ctl backup unpack --to-end")]))]
    Unpack(RestorePointArgs),
    /// Delete a backup and any binlogs that no other backup needs
    #[command(after_help = examples(&[("Delete one backup", "galera-ctl backup remove 20261121T030000Z-mysql-2")]))]
    Remove {
        /// Name of the backup
        backup: String,
    },
}

/// Arguments that select a backup and a recovery target.
#[derive(Debug, Clone, Default, Args)]
pub struct RestorePointArgs {
    /// Name of the backup; defaults to the newest one that can reach the recovery target
    pub backup: Option<String>,
    /// Apply binlogs up to and including this second, in UTC or with an offset such as +02:00
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp, group = "target")]
    pub to_time: Option<Timestamp>,
    /// Apply binlogs up to and including this transaction
    #[arg(long, value_name = "GTID", group = "target")]
    pub to_gtid: Option<Gtid>,
    /// Apply binlogs up to, but not including, this transaction
    #[arg(long, value_name = "GTID", group = "target")]
    pub before_gtid: Option<Gtid>,
    /// Apply all archived binlogs
    #[arg(long, group = "target")]
    pub to_end: bool,
}

/// Arguments of `galera-ctl backup restore`: the restore point and the operator's confirmations.
#[derive(Debug, Clone, Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    pub restore_point: RestorePointArgs,
    /// Confirm that all transactions after the recovery target will be discarded; CLUSTER is the cluster's name
    #[arg(long, value_name = "CLUSTER", requires = "backup")]
    pub confirm_data_loss: Option<String>,
    /// Allow the restore to stop members that are serving clients
    #[arg(long)]
    pub stop_the_cluster: bool,
    /// Restore without this unreachable or removed member; repeat for each one
    #[arg(long, value_name = "MEMBER")]
    pub accept_missing: Vec<String>,
}
