//! `galera-ctl rejoin`: shows what abandoning this member's data would lose and lists the alternatives. Given an
//! operator's explicit decision, abandons the data so that the member rejoins by SST.

mod choices;
pub mod refusals;

use std::fmt::Display;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use clap::Args;
use diagnostics::backup_summary;
use galera::log_markers::LogMarker;
use host::agent_api::client::AgentClient;
use host::config::{self, Config, MemberConfig};
use host::control_socket::{ControlReply, ControlRequest, send_request};
use host::datadir_and_galera_files::DataDir;
use host::mariadbd::last_run_log_markers;
use host::observe::{self, free_disk_bytes};
use host::{backup_status_file, print_line};
use protocol::exit_codes::ProgramExit;
use protocol::format;
use protocol::rules::join::{AbandonDataLoss, check_abandon_data, check_join};
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::shell_commands::ABANDON_DATA_COMMAND;
use protocol::terminal_text::wrap_indented;
use protocol::types::observation::{HostStatus, Observation, PeerStatus};
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};
use serde::Deserialize;

use self::choices::{QuarantineDumpInstructions, RejoinChoices};
use self::refusals::RejoinRefused;

/// Interval between abandon requests while the supervisor is still stopping `mariadbd`.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Options of `galera-ctl rejoin`.
#[derive(Debug, Clone, Args)]
pub struct RejoinArgs {
    /// Quarantine this member's data and rejoin by SST; commits that only this member has will not be in the cluster.
    /// If POSITION is given, refuse unless the member is at that position
    #[arg(long, value_name = "POSITION", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    abandon_data: Option<String>,
    /// With --abandon-data, permanently delete this member's data directory instead of keeping it under another name.
    /// Use this if the disk has no room for both the old data and the copy that the SST brings
    #[arg(long, requires = "abandon_data")]
    delete: bool,
    /// The rejoin errand's decision.yml, which names the instance and position to abandon; ignored with --abandon-data
    #[arg(long, value_name = "FILE")]
    decision: Option<PathBuf>,
}

/// The contents of the `rejoin` errand's `decision.yml`.
///
/// Errands take no arguments, and their properties stay in the manifest. The decision therefore names both the instance
/// and the position to abandon, so that it has no effect once that data is gone.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RejoinErrandConfig {
    #[serde(default)]
    instance: Option<String>,
    #[serde(default)]
    abandon_data: Option<String>,
    delete: bool,
}

impl Config for RejoinErrandConfig {
    fn validation_error(&self) -> Option<String> {
        (self.abandon_data.is_some() && self.instance.is_none())
            .then(|| "abandon_data: instance must also be set".into())
    }
}

/// The action that `galera-ctl rejoin` takes on this member.
#[derive(Debug, PartialEq, Eq)]
enum RejoinAction {
    /// Only print the operator's options.
    ShowChoices,
    Abandon {
        /// Delete the data instead of quarantining it.
        delete: bool,
    },
}

impl RejoinArgs {
    /// Prints what abandoning the data would lose, and abandons it if the operator has decided to.
    pub fn run(&self, config: &MemberConfig) -> Result<ProgramExit> {
        let observation = observe::observe_local_member(config)?;
        let data_id = local_data_id(&observation);
        let action = match (&self.abandon_data, &self.decision) {
            (Some(given), _) if given.is_empty() || *given == data_id => RejoinAction::Abandon { delete: self.delete },
            (Some(given), _) => {
                let name = &config.instance;
                return Ok(print_refusal(&RejoinRefused::PositionMismatch(name, &data_id, given)));
            }
            (None, None) => RejoinAction::ShowChoices,
            (None, Some(file)) => match action_from_errand_config(
                &config::load(file)?,
                &config.instance,
                &observation.member.id,
                &data_id,
            ) {
                Ok(action) => action,
                Err(reason) => return Ok(print_refusal(&reason)),
            },
        };
        let from_errand = self.decision.is_some() && self.abandon_data.is_none();
        if observation.wsrep.as_ref().is_some_and(|w| w.is_primary()) {
            print_line!("{} is in the primary component; there is nothing to rejoin.", config.instance);
            if let Some(quarantine_dir) = observation.quarantined_dirs.last() {
                print_line!("{}", salvage_instructions(config, quarantine_dir).render_with_heading());
            }
            return Ok(ProgramExit::Done);
        }
        let others = AgentClient::poll_peers(config, false);
        let primaries = find_primary_components(others.iter().filter_map(|v| v.observation()));
        let loss = match check_abandon_data(&observation, &primaries) {
            Ok(loss) => loss,
            // The errand runs on every instance, so this is not a failure unless the decision names this one.
            Err(reason) if from_errand && action == RejoinAction::ShowChoices => {
                print_wrapped(&format!("{} cannot rejoin now: {reason}.", config.instance));
                return Ok(ProgramExit::Done);
            }
            Err(reason) => return Ok(print_refusal(&reason)),
        };
        print_wrapped(&format!("Position of {}: {}.", config.instance, observation.position_status));
        if loss == AbandonDataLoss::NoData {
            print_line!("This member has no data and will join automatically.");
            return Ok(ProgramExit::Done);
        }
        print_wrapped(&format!("At stake: {loss}."));
        if action == RejoinAction::ShowChoices && can_join_automatically(&observation, &primaries) {
            print_wrapped(&if observation.crashes.is_crash_loop() {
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
            backup_status: backup_status_file::read_backup_status(&config.paths.run_dir),
            ..HostStatus::default()
        };
        let local =
            PeerStatus::from_observation(config.self_and_peers()?.0, Observation { host, ..observation.clone() });
        print_wrapped(&backup_summary::backup_summary_before_abandon(&[others.as_slice(), &[local]].concat()));
        let has_space = report_and_check_disk_space(config)?;
        match action {
            RejoinAction::ShowChoices => {
                print_choices(config, from_errand, &data_id, &observation);
                Ok(ProgramExit::Done)
            }
            RejoinAction::Abandon { delete: true } if from_errand && data_id == UNKNOWN_DATA_ID => {
                Ok(print_refusal(&RejoinRefused::UnidentifiedData(&data_id)))
            }
            RejoinAction::Abandon { delete } if !has_space && !delete => {
                Ok(print_refusal(&RejoinRefused::NoSpaceToQuarantine(&data_id, from_errand)))
            }
            RejoinAction::Abandon { delete } => abandon_data(config, &observation, !delete),
        }
    }
}

/// The data ID of a member for which neither a position nor a last primary view is known.
const UNKNOWN_DATA_ID: &str = "unknown";

/// Returns the ID by which an operator names the data to abandon: the member's position.
///
/// If the position is unknown, the ID uses the member's gcomm UUID in its last primary view. That UUID changes when the
/// member rejoins, so a decision left in the manifest never matches later data.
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

fn can_join_automatically(observation: &Observation, primaries: &PrimaryComponents) -> bool {
    matches!(primaries, PrimaryComponents::One(primary) if check_join(&observation.position_status, &observation.member_state, primary).is_ok())
}

/// Returns the action that the errand's decision implies for this instance. Fails if the decision names this instance
/// but a different position.
fn action_from_errand_config(
    decision: &RejoinErrandConfig,
    name: &str,
    id: &str,
    data_id: &str,
) -> Result<RejoinAction, String> {
    let is_this_instance = decision.instance.as_ref().is_some_and(|given| given == name || given == id);
    match &decision.abandon_data {
        Some(given) if is_this_instance && given == data_id => Ok(RejoinAction::Abandon { delete: decision.delete }),
        Some(given) if is_this_instance => Err(RejoinRefused::StaleDecision(name, data_id, given).to_string()),
        Some(_) | None => Ok(RejoinAction::ShowChoices),
    }
}

/// Prints the data size and the free space. Returns whether an SST fits next to the quarantined data.
fn report_and_check_disk_space(config: &MemberConfig) -> Result<bool> {
    let (size, free) = (
        DataDir::new(&config.mariadb.data_dir).size_bytes()?,
        free_disk_bytes(&config.paths.state_dir).unwrap_or_default(),
    );
    print_line!("This member's data takes {} MiB; {} MiB are free for the SST.", size >> 20, free >> 20);
    // Assume that the SST is about as large as the local data, plus 10%.
    Ok(free > size + size / 10)
}

fn print_choices(config: &MemberConfig, from_errand: bool, data_id: &str, observation: &Observation) {
    let quarantine_dir = config.mariadb.data_dir.with_extension("abandoned-TIME").display().to_string();
    let inconsistent = is_inconsistent(observation);
    let applied_failed_writeset =
        inconsistent && last_run_log_markers(config).iter().any(LogMarker::is_voted_out_for_successful_write);
    let (cluster, local_name) = (&config.cluster, config.instance.as_str());
    print_line!(
        "{}",
        RejoinChoices {
            cluster,
            local_member: local_name,
            data_id,
            from_errand,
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
                print_wrapped(&format!("Abandoned: {message}. The member is joining now; see galera-start.log."));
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
    print_line!("{}", format::refusal_message(reason));
    ProgramExit::Refused
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    // Covers: Q11
    #[test]
    fn errand_decision_applies_only_to_the_named_instance_and_position() {
        let decision = |instance: Option<&str>, position: Option<&str>| RejoinErrandConfig {
            instance: instance.map(str::to_owned),
            abandon_data: position.map(str::to_owned),
            delete: false,
        };
        let abandoned = Some(RejoinAction::Abandon { delete: false });
        let rows = [
            (decision(None, None), Some(RejoinAction::ShowChoices), "no decision"),
            (decision(Some("mysql/2"), None), Some(RejoinAction::ShowChoices), "instance without a position"),
            (decision(Some("mysql/1"), Some("u:9")), Some(RejoinAction::ShowChoices), "decision for another instance"),
            (decision(Some("mysql/2"), Some("u:9")), abandoned, "this instance at its current position"),
            (decision(Some("id-2"), Some("u:8")), None, "stale position is refused"),
        ];
        check_all_rows(rows, |(given, expected, case)| {
            assert_eq!(action_from_errand_config(&given, "mysql/2", "id-2", "u:9").ok(), expected, "{case}");
        });
        assert!(decision(None, Some("u:9")).validation_error().is_some());
    }
}
