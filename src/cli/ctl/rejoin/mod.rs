//! `galera-ctl rejoin`: shows what abandoning this member's data would lose and lists the alternatives. Given an
//! operator's explicit decision, abandons the data so that the member rejoins by SST.

mod choices;
pub mod refusals;

use std::fmt::Display;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use clap::Args;
use diagnostics::backup_summary;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::mariadbd::last_run_log_markers;
use host::net::control_socket::send_request;
use host::observe;
use host::print_line;
use host::state::backup_status_file;
use protocol::exit_codes::ProgramExit;
use protocol::rules::join::{AbandonDataLoss, check_abandon_data, check_join, explain_full_disk};
use protocol::rules::missing_commits::holds_missing_commits;
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::shell_commands::ABANDON_DATA_COMMAND;
use protocol::types::control::{ControlReply, ControlRequest};
use protocol::types::observation::{HostStatus, Observation, PeerStatus};
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};
use supervisor::quarantine::measure_space_for_sst;
use terminal::wrap_indented;

use self::choices::{QuarantineDumpInstructions, RejoinChoices};
use self::refusals::RejoinRefused;
use super::LocalMemberArgs;

/// Interval between abandon requests while the supervisor is still stopping `mariadbd`.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Options of `galera-ctl rejoin`.
#[derive(Debug, Clone, Args)]
pub struct RejoinArgs {
    #[command(flatten)]
    member: LocalMemberArgs,
    /// Quarantine this member's data and rejoin by SST; commits that only this member has will not be in the cluster.
    /// If POSITION is given, refuse unless the member is at that position
    #[arg(long, value_name = "POSITION", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    abandon_data: Option<String>,
    /// With --abandon-data, permanently delete this member's data directory instead of keeping it under another name.
    /// Use this if the disk has no room for both the old data and the copy that the SST brings
    #[arg(long, requires = "abandon_data")]
    delete: bool,
}

impl RejoinArgs {
    pub fn is_change(&self) -> bool {
        self.abandon_data.is_some()
    }

    /// Prints what abandoning the data would lose, and abandons it if the operator has decided to.
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        self.member.ensure_is_local(&config.cluster, &config.instance)?;
        let mut observation = observe::observe_local_member(config)?;
        observation.monitoring.log_findings = last_run_log_markers(config);
        let data_id = local_data_id(&observation);
        if let Some(given) = self.abandon_data.as_ref().filter(|given| !given.is_empty() && **given != data_id) {
            return Ok(print_refusal(&RejoinRefused::PositionMismatch(&config.instance, &data_id, given)));
        }
        if observation.wsrep.as_ref().is_some_and(|w| w.is_primary()) {
            print_line!("{} is in the primary component; there is nothing to rejoin.", config.instance);
            if let Some(quarantine_dir) = observation.monitoring.quarantined_dirs.last() {
                print_line!("{}", salvage_instructions(config, quarantine_dir).render_with_heading());
            }
            return Ok(ProgramExit::Done);
        }
        if self.abandon_data.is_none()
            && let Some(explanation) = explain_full_disk(&observation.position_status, &observation.monitoring.host)
        {
            print_wrapped(&format!("{explanation}."));
            return Ok(ProgramExit::Done);
        }
        let others = AgentClient::poll_peers(config, false);
        let primaries = find_primary_components(others.iter().filter_map(|v| v.observation()));
        let all: Vec<&Observation> = others.iter().filter_map(PeerStatus::observation).chain([&observation]).collect();
        if holds_missing_commits(&observation, &all) {
            print_wrapped(&format!(
                "{} has acknowledged commits that the cluster is missing, and a rejoin would discard them. Follow the \
                 steps that `galera-ctl status` prints instead.",
                config.instance
            ));
            if self.abandon_data.is_none() {
                return Ok(ProgramExit::Done);
            }
        }
        let loss = match check_abandon_data(&observation, &primaries) {
            Ok(loss) => loss,
            Err(reason) => return Ok(print_refusal(&reason)),
        };
        if loss == AbandonDataLoss::NoData {
            print_line!("This member has no data and will join automatically.");
            return Ok(ProgramExit::Done);
        }
        if is_inconsistent(&observation) {
            print_wrapped(&describe_inconsistency(&config.instance, observation.inconsistent_table(&others)));
        } else {
            print_wrapped(&format!("Position of {}: {}.", config.instance, observation.position_status));
            print_wrapped(&format!("At stake: {loss}."));
        }
        if self.abandon_data.is_none() && can_join_automatically(&observation, &primaries) {
            print_wrapped(&if observation.monitoring.crashes.is_crash_loop() {
                format!(
                    "mariadbd crashes at every start. If its data is the cause, replace the data by SST: \
                     `{ABANDON_DATA_COMMAND}`"
                )
            } else {
                "This member will join automatically; no data needs to be abandoned.".to_owned()
            });
            return Ok(ProgramExit::Done);
        }
        // The backup repository may be on this VM's disk. Only the agent's observation includes the backup status, so
        // add it here.
        let host = HostStatus {
            has_backup_job: backup_status_file::is_backup_job_deployed(),
            backup_status: backup_status_file::read_backup_status(&config.paths.run_dir),
            ..HostStatus::default()
        };
        let mut local = observation.clone();
        local.monitoring.host = host;
        let local = PeerStatus::from_observation(config.self_and_peers()?.0, local);
        print_wrapped(&backup_summary::backup_summary_before_abandon(&[others.as_slice(), &[local]].concat()));
        let has_space = report_and_check_disk_space(config)?;
        if self.abandon_data.is_none() {
            print_choices(config, &data_id, &observation);
            return Ok(ProgramExit::Done);
        }
        if !has_space && !self.delete {
            return Ok(print_refusal(&RejoinRefused::NoSpaceToQuarantine(&data_id)));
        }
        abandon_data(config, &observation, !self.delete)
    }
}

/// The data ID of a member for which neither a position nor a last primary view is known.
const UNKNOWN_DATA_ID: &str = "unknown";

/// Returns the ID by which an operator names the data to abandon: the member's position.
///
/// If the position is unknown, the ID uses the member's gcomm UUID in its last primary view. That UUID changes when the
/// member rejoins, so a command that is repeated by mistake never matches later data.
fn local_data_id(observation: &Observation) -> String {
    match (observation.position_status.position(), observation.last_primary_view()) {
        (Some(position), _) => position.to_string(),
        (None, Some(view)) => format!("{UNKNOWN_DATA_ID}-since-{}", view.my_uuid),
        (None, None) => UNKNOWN_DATA_ID.to_owned(),
    }
}

/// Returns whether this member lost an inconsistency vote. The vote does not show which side has the correct data.
fn is_inconsistent(observation: &Observation) -> bool {
    matches!(&observation.position_status, PositionStatus::Unknown { reason: UnknownPositionReason::Inconsistent, .. })
        || observation.is_inconsistent()
}

fn describe_inconsistency(member: &str, table: Option<String>) -> String {
    let table = table.map_or(String::new(), |table| format!(" The difference was found in table {table}."));
    format!(
        "{member} was removed from the cluster because its data is inconsistent.{table} It may hold rows that no other \
         member has."
    )
}

fn can_join_automatically(observation: &Observation, primaries: &PrimaryComponents) -> bool {
    matches!(primaries, PrimaryComponents::One(primary) if check_join(&observation.position_status, &observation.member_state, primary).is_ok())
}

/// Prints the data size and the free space. Returns whether an SST fits next to the quarantined data.
pub(super) fn report_and_check_disk_space(config: &MemberConfig) -> Result<bool> {
    let (needed, free) = measure_space_for_sst(config)?;
    print_line!("The SST needs about {} MiB; {} MiB are free.", needed >> 20, free >> 20);
    Ok(free > needed)
}

fn print_choices(config: &MemberConfig, data_id: &str, observation: &Observation) {
    let quarantine_dir = config.mariadb.data_dir.with_extension("abandoned-TIME").display().to_string();
    let inconsistent = is_inconsistent(observation);
    let applied_failed_writeset = inconsistent && observation.has_write_that_failed_on_peers();
    let (cluster, local_name) = (&config.cluster, config.instance.as_str());
    print_line!(
        "{}",
        RejoinChoices {
            cluster,
            local_member: local_name,
            data_id,
            inconsistent,
            applied_failed_writeset,
            salvage: salvage_instructions(config, &quarantine_dir)
        }
    );
}

fn salvage_instructions<'a>(config: &'a MemberConfig, quarantine_dir: &'a str) -> QuarantineDumpInstructions<'a> {
    QuarantineDumpInstructions { mariadbd_path: &config.mariadb.program, user: &config.mariadb.user, quarantine_dir }
}

fn abandon_data(config: &MemberConfig, observation: &Observation, quarantine: bool) -> Result<ProgramExit> {
    let deadline = Instant::now() + config.timeouts.stop + config.timeouts.wsrep_recover_stall;
    let (mut expected_position, mut stop_announced) = (observation.position_status.upper_bound(), false);
    loop {
        match send_request(&config.paths.run_dir, &ControlRequest::AbandonData { expected_position, quarantine })? {
            ControlReply::Done { message } => {
                print_wrapped(&format!(
                    "Abandoned: {message}. The member is joining now; see `galera-ctl status --watch`."
                ));
                return Ok(ProgramExit::Done);
            }
            ControlReply::Refused { reason } => {
                // Stopping mariadbd can reveal a more precise position. The operator abandoned all of the data, so
                // retry with the new position.
                let found = if stop_announced {
                    observe::observe_local_member(config)?.position_status.upper_bound()
                } else {
                    None
                };
                if found.is_none() || found == expected_position {
                    return Ok(print_refusal(&reason));
                }
                expected_position = found;
            }
            ControlReply::InProgress { message } if Instant::now() >= deadline => {
                bail!("timed out waiting for mariadbd to stop: {message}")
            }
            ControlReply::InProgress { .. } => {
                if !stop_announced {
                    print_wrapped(&"Stopping mariadbd first; it is not part of the cluster.");
                    stop_announced = true;
                }
                std::thread::sleep(POLL_INTERVAL);
            }
            other => bail!("unexpected reply from galera-start: {other:?}"),
        }
    }
}

fn print_wrapped(message: &impl ToString) {
    print_line!("{}", wrap_indented("", &message.to_string()));
}

fn print_refusal(reason: &impl Display) -> ProgramExit {
    print_line!("{}", terminal::refusal_message(reason));
    ProgramExit::Refused
}
