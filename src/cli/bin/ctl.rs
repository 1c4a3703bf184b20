//! `galera-ctl`: the operator's command-line tool. The subcommands are implemented in [`crate::ctl`].

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};
use host::config::{self, ConfigError, MemberConfig};
use host::program::command_line::{self, examples};
use host::program::startup_setup::{self, PathsToPrepare};
use protocol::exit_codes::ProgramExit;

use crate::arbitrator::config::ArbitratorConfig;
use crate::ctl::accept_data::AcceptDataArgs;
use crate::ctl::access::AccessSubcommand;
use crate::ctl::backup::BackupArgs;
use crate::ctl::bootstrap::BootstrapArgs;
use crate::ctl::check_data::CheckDataArgs;
use crate::ctl::command_log::{own_command_line, record_command};
use crate::ctl::dump::DumpArgs;
use crate::ctl::journal_events::EventsArgs;
use crate::ctl::kill::KillArgs;
use crate::ctl::maintenance::MaintenanceArgs;
use crate::ctl::read_only::ReadOnlySubcommand;
use crate::ctl::rejoin::RejoinArgs;
use crate::ctl::report::ReportArgs;
use crate::ctl::rolling::repair::RepairArgs;
use crate::ctl::rolling::restart::RollingRestartArgs;
use crate::ctl::rotation::MemberSubcommand;
use crate::ctl::runbook::RunbookArgs;
use crate::ctl::settings::SettingsArgs;
use crate::ctl::sql::SqlArgs;
use crate::ctl::status::{self, ClusterClientConfig, StatusArgs, StatusVerbosity};
use crate::ctl::switchover::SwitchoverArgs;
use crate::ctl::workload::WorkloadArgs;
use crate::ctl::{JsonArgs, local_status, upgrade_check, vm_checks};

const MEMBER_CONFIG: &str = "/var/vcap/jobs/mariadb/config/member.yml";
const ARBITRATOR_CONFIG: &str = "/var/vcap/jobs/arbitrator/config/galera-arbitrator.yml";

/// Inspect and manage a MariaDB Galera cluster
///
/// Run galera-ctl as root on the VM of any member. `status` and `diagnose` also work on an arbitrator. A MEMBER is
/// written as mysql/1, or as BOSH or Galera prints it: mysql/ID, mysql-1 or its address.
///
/// Exit codes: 0 done; 1 failed; 2 invalid arguments or configuration; 3 refused, nothing was changed.
#[derive(Parser)]
#[command(name = "galera-ctl", version, help_template = help_template(), after_help = examples(&[
    ("Check the cluster", "galera-ctl status"),
    ("Show the options and examples of a command", "galera-ctl backup restore --help"),
]))]
pub struct Args {
    /// Path to member.yml, if it is not the mariadb job's
    #[arg(long, value_name = "FILE", global = true, hide = true)]
    config: Option<PathBuf>,
    #[command(subcommand)]
    command: CtlSubcommand,
}

#[derive(Subcommand)]
enum CtlSubcommand {
    /// Show the health of the cluster and of each member
    ///
    /// DISK counts the file system's reserved blocks as used.
    ///
    /// Exit codes: 0 HEALTHY; 10 DEGRADED; 11 DOWN but recoverable; 12 DOWN and needs an operator; 13 UNKNOWN.
    #[command(after_help = examples(&[
        ("Check the cluster", "galera-ctl status"),
        ("Refresh every 2 seconds", "galera-ctl status --watch 2"),
    ]))]
    Status(StatusArgs),
    /// Explain the cluster's state in detail, with the evidence
    ///
    /// The exit codes are the same as those of `galera-ctl status`.
    #[command(after_help = examples(&[
        ("Find out why the cluster is unhealthy", "galera-ctl diagnose"),
        ("Save the diagnosis for a script", "galera-ctl diagnose --json > diagnosis.json"),
    ]))]
    Diagnose(StatusArgs),
    /// Print the on-call page, a runbook or another page of the guide
    #[command(after_help = examples(&[
        ("Read the on-call page", "galera-ctl runbook | less"),
        ("Look up a code", "galera-ctl runbook DiskFull"),
    ]))]
    Runbook(RunbookArgs),
    /// Show lock waits, transactions, statements and sizes
    ///
    /// Shows the writer unless you name a member. Each session has its client's address, also behind a proxy.
    #[command(after_help = examples(&[
        ("Find out why the database is slow", "galera-ctl workload"),
        ("Refresh every 2 seconds, like top", "galera-ctl workload --watch"),
    ]))]
    Workload(WorkloadArgs),
    /// End a session, or all sessions of a user
    ///
    /// The session can be on any member. Its open transaction is rolled back.
    #[command(after_help = examples(&[
        ("End the session that holds a lock", "galera-ctl kill 4711"),
        ("Disconnect an application", "galera-ctl kill --user shop"),
    ]))]
    Kill(KillArgs),
    /// Open an SQL session on the writer as the administrator
    ///
    /// The session ends when the writer changes. Without proxies, it is on this member.
    #[command(after_help = examples(&[
        ("Open an interactive session", "galera-ctl sql"),
        ("Run one statement in the database shop", "galera-ctl sql -e 'SHOW TABLES' shop"),
        ("List the sessions of this member", "galera-ctl sql --local -e 'SHOW PROCESSLIST'"),
    ]))]
    Sql(SqlArgs),
    /// Change a server variable on all members, without a restart
    ///
    /// An override also reaches members that are down or join later. It lasts until you unset it, or the manifest
    /// changes that option.
    #[command(after_help = examples(&[
        ("End statements after 30 seconds", "galera-ctl settings set max_statement_time 30"),
        ("List the overrides as YAML for the manifest", "galera-ctl settings"),
    ]))]
    Settings(SettingsArgs),
    /// Create, list or drop temporary accounts
    ///
    /// At the end of its lifetime, an account is dropped and its sessions are ended.
    #[command(subcommand, after_help = examples(&[
        ("Let dana read one database for a day", "galera-ctl access grant dana --database shop --for 1d"),
    ]))]
    Access(AccessSubcommand),
    /// Print a live database or some of its tables as SQL
    ///
    /// The dump is a consistent snapshot from a standby. It fails if the schema of its tables changes meanwhile.
    #[command(after_help = examples(&[("Dump one database", "galera-ctl dump --database shop > shop.sql")]))]
    Dump(DumpArgs),
    /// Make another member the writer
    ///
    /// Open transactions are given time to finish. Then the old writer ends all application sessions, and the new writer
    /// opens.
    #[command(after_help = examples(&[
        ("Make mysql/1 the writer", "galera-ctl switchover mysql/1"),
        ("Give running transactions a minute", "galera-ctl switchover mysql/1 --wait 1m"),
    ]))]
    Switchover(SwitchoverArgs),
    /// Restart MariaDB on one member, or on all members in turn
    ///
    /// Before a member is restarted, its clients are moved to another member. The writer is restarted last. The command
    /// stops if a member is unhealthy.
    #[command(after_help = examples(&[
        ("Restart all members", "galera-ctl restart"),
        ("Restart one member", "galera-ctl restart mysql/1"),
    ]))]
    Restart(RollingRestartArgs),
    /// Take this member out of client rotation, or put it back
    #[command(subcommand, after_help = examples(&[("Keep clients away from this member", "galera-ctl member out")]))]
    Member(MemberSubcommand),
    /// Stop or resume the applications' writes
    ///
    /// Reads continue. The mode lasts through failovers, restarts and deploys. It needs proxies.
    #[command(subcommand, after_help = examples(&[
        ("Stop writes for a cutover", "galera-ctl read-only on"),
        ("Resume them", "galera-ctl read-only off"),
    ]))]
    ReadOnly(ReadOnlySubcommand),
    /// Pause or resume automatic starts and recovery
    ///
    /// In maintenance mode, MariaDB is never started, restarted, recovered or bootstrapped automatically. Running
    /// servers keep running, and BOSH can still stop them.
    #[command(after_help = examples(&[
        ("Pause automatic recovery", "galera-ctl maintenance on --reason 'network change'"),
        ("Resume it", "galera-ctl maintenance off"),
    ]))]
    Maintenance(MaintenanceArgs),
    /// Take, list, verify and restore backups
    ///
    /// These commands need the backup job on this VM.
    #[command(after_help = examples(&[
        ("List the backups", "galera-ctl backup list"),
        ("Show the plan for a point-in-time restore", "galera-ctl backup restore --to-time 2026-11-21T14:00"),
    ]))]
    Backup(BackupArgs),
    /// Start a cluster that has no primary component
    ///
    /// Collects every member's position, bootstraps the most advanced member, and joins the others. Does nothing on a
    /// healthy cluster, and is safe to run again.
    ///
    /// If transactions could be lost, the command refuses and prints the arguments that force the bootstrap. A forced
    /// bootstrap exits with 0 if every member has joined, apart from excluded members that do not try to
    /// join. A member that stalls or crashes while joining makes the command fail.
    #[command(after_help = examples(&[
        ("Show what a bootstrap would do", "galera-ctl bootstrap --dry-run"),
        ("Start from mysql/0 after mysql/2 was lost", "galera-ctl bootstrap mysql/0 --accept-missing mysql/2"),
    ]))]
    Bootstrap(BootstrapArgs),
    /// Replace this member's data if it cannot join the cluster
    ///
    /// Without --abandon-data, the command only shows which data would be lost and what your options are.
    #[command(after_help = examples(&[
        ("Show the options", "galera-ctl rejoin"),
        ("Quarantine the data and rejoin by SST", "galera-ctl rejoin --abandon-data"),
    ]))]
    Rejoin(RejoinArgs),
    /// Replace this member's data with a copy of another member's
    ///
    /// Use this if the members' data differs. The old data is quarantined. Without --confirm-data-loss, the command
    /// only shows the known differences and the plan.
    #[command(after_help = examples(&[
        ("Show the plan", "galera-ctl repair --from mysql/0"),
        ("On mysql/1, copy the data of mysql/0", "galera-ctl repair --from mysql/0 --confirm-data-loss mysql/1"),
    ]))]
    Repair(RepairArgs),
    /// Continue without the data that only the backups have
    ///
    /// Use this if an empty cluster is meant to start empty although it has backups, or to end the PossibleDataLoss
    /// warning after disks were reverted. Without --confirm-data-loss, the command only shows what the cluster lacks.
    #[command(after_help = examples(&[
        ("Show what the cluster lacks", "galera-ctl accept-data"),
        ("Continue without it", "galera-ctl accept-data --confirm-data-loss mariadb-galera"),
    ]))]
    AcceptData(AcceptDataArgs),
    /// Compare the rows of all members
    ///
    /// The check runs while the cluster serves writes, and changes no data. Its result appears in `galera-ctl status`.
    ///
    /// Exit codes: 0 identical; 4 the members differ; 5 a table or a member could not be compared.
    #[command(after_help = examples(&[
        ("Check all tables", "galera-ctl check-data"),
        ("Check one table at full speed", "galera-ctl check-data --table shop.orders --rows-per-second 0"),
    ]))]
    CheckData(CheckDataArgs),
    /// Check whether the cluster can be upgraded to MariaDB 11.8
    ///
    /// The check is read-only. The exit code is 3 if something blocks the upgrade.
    #[command(after_help = examples(&[("Check before you deploy 11.8", "galera-ctl upgrade-check")]))]
    UpgradeCheck(JsonArgs),
    /// Show this member's event log
    #[command(after_help = examples(&[("Show the last two hours, then new events", "galera-ctl events --since 2h --follow")]))]
    Events(EventsArgs),
    /// Collect an incident report from all reachable members
    #[command(after_help = examples(&[
        ("Report on the last 30 minutes", "galera-ctl report --last 30m"),
        ("Report on an earlier incident", "galera-ctl report --from 2026-11-21T08:00 --to 2026-11-21T09:00"),
    ]))]
    Report(ReportArgs),
    /// Print this member's last seqno, or -1 if it is unknown
    #[command(after_help = examples(&[("Print the seqno", "galera-ctl seqno")]))]
    Seqno(JsonArgs),
    /// Print this member's state as one word
    ///
    /// The state is bootstrapping, running, initiating, locked or stopped, as printed by galera_check.
    #[command(after_help = examples(&[("Print the state", "galera-ctl state")]))]
    State(JsonArgs),
    /// Exit with 0 if this member can take clients (used by BOSH DNS)
    #[command(hide = true)]
    Healthy,
    /// Run check-data unless an earlier member does (used by the check-data errand)
    #[command(hide = true)]
    CheckDataErrand { errand_config: PathBuf },
}

/// Returns clap's help layout with the commands in groups, for which clap has no setting.
fn help_template() -> String {
    const HEADINGS: [&str; 3] = ["Everyday commands", "Recovery commands", "Rarely used commands"];
    let [everyday, recovery, rare] = HEADINGS;
    let heading_of = |name: &str| match name {
        "status" | "runbook" | "workload" | "kill" | "sql" | "settings" | "access" | "dump" => everyday,
        "switchover" | "maintenance" | "backup" => everyday,
        "diagnose" | "bootstrap" | "rejoin" | "repair" | "accept-data" | "check-data" | "events" | "report" => recovery,
        _ => rare,
    };
    let all = CtlSubcommand::augment_subcommands(clap::Command::new("galera-ctl"));
    let groups = HEADINGS.map(|heading| {
        let commands = all.get_subcommands().filter(|c| !c.is_hide_set() && heading_of(c.get_name()) == heading);
        let rows = commands.map(|c| format!("  {:15}{}\n", c.get_name(), c.get_about().unwrap_or_default()));
        format!("{heading}:\n{}", rows.collect::<String>())
    });
    format!("{{about}}\n\nUsage: {{usage}}\n\n{}\nOptions:\n{{options}}{{after-help}}", groups.join("\n"))
}

pub fn main() -> ExitCode {
    command_line::run_main("galera-ctl", run)
}

fn run(arguments: Args) -> Result<ProgramExit> {
    match (&arguments.command, &arguments.config) {
        (CtlSubcommand::Backup(_), Some(_)) => {
            return Err(ConfigError::new("--config does not apply to `galera-ctl backup`").into());
        }
        (CtlSubcommand::Backup(args), None) => {
            // `galera-backup` replaces this process, and reports a configuration that cannot be read.
            if args.is_change()
                && let Ok(config) = config::load(Path::new(MEMBER_CONFIG))
            {
                record_command(&config, own_command_line());
            }
            return args.run();
        }
        (CtlSubcommand::Runbook(args), _) => return args.run(),
        (CtlSubcommand::Status(args), None) if vm_checks::is_arbitrator_vm() => {
            return run_status_on_arbitrator(args, StatusVerbosity::Summary);
        }
        (CtlSubcommand::Diagnose(args), None) if vm_checks::is_arbitrator_vm() => {
            return run_status_on_arbitrator(args, StatusVerbosity::Full);
        }
        (_, None) => vm_checks::ensure_member_vm().and_then(|()| vm_checks::ensure_privileged())?,
        (_, Some(_)) => {}
    }
    let config_path = arguments.config.as_deref().unwrap_or(Path::new(MEMBER_CONFIG));
    let config: MemberConfig = config::load(config_path)?;
    // Some network file systems have no permissions.
    if let CtlSubcommand::Dump(_) = arguments.command
        && let Err(error) = dump::output::restrict_output_file()
    {
        command_line::print_error("warning", format!("{error:#}"));
    }
    // The admin account uses unix_socket authentication, and no subcommand needs root.
    switch_to_user(&config.mariadb.user, config_path)?;
    std::thread::scope(|scope| {
        if let Some(command) = describe_if_recorded(&arguments.command) {
            scope.spawn(|| record_command(&config, command));
        }
        run_on_member(arguments.command, config.clone(), config_path)
    })
}

/// Returns the text for the journal if the command can change something, or copies data.
fn describe_if_recorded(command: &CtlSubcommand) -> Option<String> {
    use CtlSubcommand as C;
    let is_recorded = match command {
        C::Sql(args) => return Some(args.describe()),
        C::Settings(args) => return args.describe_change(),
        C::Kill(_) | C::Dump(_) | C::Switchover(_) | C::Restart(_) | C::Member(_) | C::ReadOnly(_) => true,
        C::Access(command) => !matches!(command, AccessSubcommand::List(_)),
        C::Maintenance(args) => args.is_change(),
        C::Backup(args) => args.is_change(),
        C::Bootstrap(args) => args.is_change(),
        C::Rejoin(args) => args.is_change(),
        C::Repair(args) => args.is_change(),
        C::AcceptData(args) => args.is_change(),
        C::Status(_) | C::Diagnose(_) | C::Runbook(_) | C::Workload(_) | C::CheckData(_) | C::UpgradeCheck(_) => false,
        C::Events(_) | C::Report(_) | C::Seqno(_) | C::State(_) | C::Healthy | C::CheckDataErrand { .. } => false,
    };
    is_recorded.then(own_command_line)
}

fn run_on_member(command: CtlSubcommand, config: MemberConfig, config_path: &Path) -> Result<ProgramExit> {
    match command {
        CtlSubcommand::Workload(args) => args.run(&config),
        CtlSubcommand::Kill(args) => args.run(&config),
        CtlSubcommand::Settings(args) => args.run(&config),
        CtlSubcommand::Access(args) => args.run(&config),
        CtlSubcommand::Dump(args) => args.run(&config),
        CtlSubcommand::Status(args) => status::run_status(&(&config).into(), &args, StatusVerbosity::Summary),
        CtlSubcommand::Diagnose(args) => status::run_status(&(&config).into(), &args, StatusVerbosity::Full),
        CtlSubcommand::Sql(args) => args.run(&config),
        CtlSubcommand::Bootstrap(args) => args.run_on_member(config),
        CtlSubcommand::Maintenance(maintenance) => maintenance.run(&config),
        CtlSubcommand::Member(args) => args.run(&config),
        CtlSubcommand::ReadOnly(args) => args.run(&config),
        CtlSubcommand::Switchover(args) => args.run(&config),
        CtlSubcommand::Restart(args) => args.run(&config),
        CtlSubcommand::Seqno(format) => local_status::print_seqno(&config, format.json),
        CtlSubcommand::State(format) => local_status::print_galera_check_state(&config, format.json),
        CtlSubcommand::CheckDataErrand { errand_config } => {
            crate::ctl::check_data_errand::run(&config, config_path, &errand_config)
        }
        CtlSubcommand::Healthy => local_status::print_local_health(&config),
        CtlSubcommand::UpgradeCheck(format) => upgrade_check::run_upgrade_check(&config, format.json),
        CtlSubcommand::Rejoin(rejoin) => rejoin.run(&config),
        CtlSubcommand::Repair(args) => args.run(&config),
        CtlSubcommand::AcceptData(args) => args.run(&config),
        CtlSubcommand::CheckData(args) => args.run(&config),
        CtlSubcommand::Report(args) => args.run(&config),
        CtlSubcommand::Events(args) => args.run(&config),
        CtlSubcommand::Backup(args) => args.run(),
        CtlSubcommand::Runbook(args) => args.run(),
    }
}

fn run_status_on_arbitrator(args: &StatusArgs, verbosity: StatusVerbosity) -> Result<ProgramExit> {
    vm_checks::ensure_privileged()?;
    let path = Path::new(ARBITRATOR_CONFIG);
    let config: ArbitratorConfig = config::load(path)?;
    switch_to_user(&config.user, path)?;
    let client_config = ClusterClientConfig {
        cluster: config.cluster,
        agents: config.agents,
        agent_timeout: config.agent_timeout,
        galera_port: config.garbd.galera_port,
        local_name: config.instance,
    };
    status::run_status(&client_config, args, verbosity)
}

fn switch_to_user(user: &str, config_path: &Path) -> Result<()> {
    let paths = PathsToPrepare { root_owned_config_files: vec![config_path], ..PathsToPrepare::default() };
    startup_setup::prepare_and_drop_privileges(user, &[paths])
}
