//! The command line of `galera-ctl backup`.
//!
//! The `cli` crate includes this file, so it must not refer to the rest of this crate. `galera-ctl` parses the arguments
//! to give help, suggestions and completions, and then passes them to `galera-backup`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use galera::timestamp::Timestamp;
use galera::transaction_id::TransactionId;
use host::program::command_line::{examples, parse_timestamp};

/// Options that select, authenticate and decrypt the backups to read.
#[derive(Debug, Args)]
pub struct BackupSourceArgs {
    /// File with private keys from age-keygen, to decrypt backups; use /dev/stdin to keep the keys off this VM's disks
    #[arg(long, value_name = "FILE", global = true, display_order = 90)]
    pub identity: Option<PathBuf>,
    /// Read the backups of another deployment that uses the same storage
    #[arg(long, value_name = "DEPLOYMENT", global = true, display_order = 91)]
    pub from_deployment: Option<String>,
    /// Read the backups of a cluster with another name
    #[arg(long, value_name = "CLUSTER", global = true, display_order = 92)]
    pub from_cluster: Option<String>,
    /// File with the authentication keys of the backups to read, one per line
    #[arg(long, value_name = "FILE", global = true, display_order = 93)]
    pub authentication_key: Option<PathBuf>,
    /// Read backups whose authentication key is lost; forged files are then not detected
    #[arg(long, global = true, conflicts_with = "authentication_key", display_order = 94)]
    pub no_authentication: bool,
}

/// Subcommands of `galera-ctl backup`.
#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Take a full backup of this member
    #[command(after_help = examples(&[("Take a backup now", "galera-ctl backup take")]))]
    Take {
        /// Make this cluster the owner of a repository that belongs to another cluster name, for example after a rename
        #[arg(long)]
        claim_repository: bool,
        /// Confirm that this member has the correct data, although it differs from other members
        #[arg(long)]
        accept_differences: bool,
    },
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
        #[arg(value_parser = trim)]
        backup: Option<String>,
        /// Wait for the selected member's result if it is verifying too (used by the verify errand)
        #[arg(long, conflicts_with = "backup", hide = true)]
        errand: bool,
    },
    /// Restore the whole cluster to a backup or a point in time
    ///
    /// A restore discards every transaction after the recovery target, on all members. The default target is the end
    /// of the binlog archive. Without --confirm-data-loss, this command only prints the plan and the command that runs
    /// it.
    #[command(after_help = examples(&[
        ("Show the plan for a point in time", "galera-ctl backup restore --to-time 2026-11-21T14:00+01:00"),
        (
            "Restore to just before a mistaken transaction",
            "galera-ctl backup restore 20261121T030000Z-mysql-2 \\\n    \
             --before-transaction 1234.1 --stop-the-cluster \\\n    \
             --confirm-data-loss mariadb-galera",
        ),
    ]))]
    Restore(RestoreArgs),
    /// List the archived transactions with their IDs and changes
    ///
    /// Each line has the transaction's ID, time and GTID, and then the start of its DDL statement or the number of rows
    /// that it changed in each table. Column values are never shown.
    ///
    /// The list starts at a backup, by default the newest one. Use --since to list earlier transactions.
    #[command(after_help = examples(&[
        ("Find a DROP TABLE", "galera-ctl backup transactions --since 2026-11-21T13:00 | grep DROP"),
        ("Find a mistaken DELETE", "galera-ctl backup transactions --since 2026-11-20T00:00 --table shop.orders"),
    ]))]
    Transactions(TransactionsArgs),
    /// Print a database or some tables from a backup as SQL
    ///
    /// Without a recovery target, this dumps the backup that you name, or else the end of the binlog archive.
    #[command(after_help = examples(&[(
        "Get one table as it was before a mistaken transaction",
        "galera-ctl backup dump --database shop --table orders \\\n    --before-transaction 1234.1 > orders.sql",
    )]))]
    Dump(DumpArgs),
    /// Unpack a backup into a new data directory
    ///
    /// The directory is created next to this member's data directory. Use it, for example, to seed a replica.
    /// Without a recovery target, this unpacks the backup that you name, or else the end of the binlog archive.
    #[command(after_help = examples(&[("Unpack the newest backup and its binlogs", "galera-ctl backup unpack")]))]
    Unpack(RestorePointArgs),
    /// Delete a backup and any binlogs that no other backup needs
    ///
    /// The newest backup and the newest verified backup of each state UUID need --confirm-data-loss, and so does a backup
    /// that cannot be read.
    #[command(after_help = examples(&[("Delete one backup", "galera-ctl backup remove 20261121T030000Z-mysql-2")]))]
    Remove {
        /// Name of the backup
        #[arg(value_parser = trim)]
        backup: String,
        /// Confirm that the backup may be the last copy of its data; DEPLOYMENT is the BOSH deployment's name
        #[arg(long, value_name = "DEPLOYMENT")]
        confirm_data_loss: Option<String>,
    },
}

/// Arguments of `galera-ctl backup dump`.
#[derive(Debug, Clone, Args)]
pub struct DumpArgs {
    #[command(flatten)]
    pub target: RestorePointArgs,
    #[command(flatten)]
    pub selection: dump::args::SelectionArgs,
}

/// Arguments of `galera-ctl backup transactions`.
#[derive(Debug, Clone, Args)]
pub struct TransactionsArgs {
    /// List the transactions after this backup; defaults to the newest suitable backup
    #[arg(value_parser = trim)]
    pub backup: Option<String>,
    /// List only transactions from this time on, in UTC or with an offset such as +02:00
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp)]
    pub since: Option<Timestamp>,
    /// List only transactions up to and including this second
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp)]
    pub until: Option<Timestamp>,
    /// List only transactions that may change this table, given as TABLE or DATABASE.TABLE, with or without backticks
    #[arg(long, value_name = "NAME")]
    pub table: Option<String>,
    /// Print one JSON object per transaction
    #[arg(long)]
    pub json: bool,
}

/// Arguments that select a backup and a recovery target.
#[derive(Debug, Clone, Default, Args)]
pub struct RestorePointArgs {
    /// Name of the backup; defaults to the newest one that can reach the recovery target
    #[arg(value_parser = trim)]
    pub backup: Option<String>,
    /// Apply binlogs up to and including this second, in UTC or with an offset such as +02:00
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp, group = "target")]
    pub to_time: Option<Timestamp>,
    /// Apply binlogs up to and including this transaction; `galera-ctl backup transactions` lists the IDs
    #[arg(long, value_name = "ID", group = "target")]
    pub to_transaction: Option<TransactionId>,
    /// Apply binlogs up to, but not including, this transaction
    #[arg(long, value_name = "ID", group = "target")]
    pub before_transaction: Option<TransactionId>,
    /// Apply all archived binlogs
    #[arg(long, group = "target")]
    pub to_end: bool,
    /// Apply no binlogs, so that the data ends with the backup
    #[arg(long, group = "target", conflicts_with = "skip_transaction")]
    pub no_binlogs: bool,
    /// Leave out this transaction on the way to the recovery target; may be repeated
    #[arg(long, value_name = "ID")]
    pub skip_transaction: Vec<TransactionId>,
}

/// Arguments of `galera-ctl backup restore`: the restore point and the operator's confirmations.
#[derive(Debug, Clone, Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    pub restore_point: RestorePointArgs,
    /// Confirm that all transactions after the recovery target will be discarded; DEPLOYMENT is the BOSH deployment's name
    #[arg(long, value_name = "DEPLOYMENT", requires = "backup")]
    pub confirm_data_loss: Option<String>,
    /// Allow the restore to stop members that are serving clients
    #[arg(long)]
    pub stop_the_cluster: bool,
    /// Restore without this unreachable or removed member; repeat for each one
    #[arg(long, value_name = "MEMBER")]
    pub accept_missing: Vec<String>,
    /// Print the plan as one JSON document
    #[arg(long, conflicts_with = "confirm_data_loss")]
    pub json: bool,
}

/// Removes the spaces and line ends that come with a copied name.
fn trim(text: &str) -> Result<String, std::convert::Infallible> {
    Ok(text.trim().to_owned())
}
