//! `rejoin`: what giving this member's data up would lose, the other choices, and the decision (Q11).

mod choices;
pub mod output;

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
use host::datadir::DataDir;
use host::mariadbd::last_run_markers;
use host::observe::{self, free_disk_bytes};
use host::{backup_status, say};
use node::operation_error::OperationError;
use protocol::exit::ProgramExit;
use protocol::format;
use protocol::rules::join::{DataLoss, check_abandon, check_join};
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::text::wrap_indented;
use protocol::types::observation::{HostStatus, Observation, PeerStatus};
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};
use serde::Deserialize;

use self::choices::{RejoinChoices, SalvageInstructions};
use self::output::{RejoinMessage, RejoinRefused};

/// Pause between two questions whether `mariadbd` has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The decision of a person, or none.
#[derive(Debug, Clone, Args)]
pub struct RejoinArgs {
    /// The decision: this member's data is moved aside, and whatever only it has is not in the cluster. With a
    /// position, only where that is what it has
    #[arg(long, value_name = "POSITION", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    abandon_data: Option<String>,
    /// Delete the data instead of keeping it aside, where there is no room for both
    #[arg(long, requires = "abandon_data")]
    delete: bool,
    /// Where no decision is given: a file that names one instance, and the position given up
    #[arg(long, value_name = "FILE")]
    decision: Option<PathBuf>,
}

/// `decision.yml` of job `rejoin`. An errand takes no arguments, and its properties stay in the manifest; so the
/// decision names the instance and the position that is given up, and means nothing once that is gone.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RejoinErrandConfig {
    #[serde(default)]
    instance: Option<String>,
    #[serde(default)]
    abandon_position: Option<String>,
    delete: bool,
}

impl Config for RejoinErrandConfig {
    fn validation_error(&self) -> Option<String> {
        (self.abandon_position.is_some() && self.instance.is_none())
            .then(|| "abandon_position: whose? instance is not given".into())
    }
}

/// What is to be done here.
#[derive(Debug, PartialEq, Eq)]
enum RejoinAction {
    /// Nothing: tell.
    ShowChoices,
    /// It is given up.
    Abandon {
        /// Without keeping it.
        delete: bool,
    },
}

impl RejoinArgs {
    /// Says what is at stake; with the decision, carries it out.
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
            say!("{}", RejoinMessage::AlreadyInPrimary(&config.instance));
            if let Some(quarantine_dir) = observation.quarantined_dirs.last() {
                say!("{}", salvage_instructions(config, quarantine_dir).render_after_rejoin());
            }
            return Ok(ProgramExit::Done);
        }
        let others = AgentClient::poll_peers(config, false);
        let primaries = find_primary_components(others.iter().filter_map(|v| v.observation()));
        let loss = match check_abandon(&observation, &primaries) {
            Ok(loss) => loss,
            // An errand runs everywhere; where nothing was asked for, this is no failure.
            Err(reason) if from_errand && action == RejoinAction::ShowChoices => {
                print_wrapped(&RejoinMessage::CannotJoinNow(&config.instance, &reason));
                return Ok(ProgramExit::Done);
            }
            Err(reason) => return Ok(print_refusal(&reason)),
        };
        print_wrapped(&RejoinMessage::CurrentPosition(&config.instance, &observation.position_status));
        if loss == DataLoss::NoData {
            say!("{}", RejoinMessage::NoData);
            return Ok(ProgramExit::Done);
        }
        print_wrapped(&RejoinMessage::DataLoss(&loss));
        if action == RejoinAction::ShowChoices && can_join_automatically(&observation, &primaries) {
            print_wrapped(if observation.crashes.is_crash_loop() {
                &RejoinMessage::CrashLoop
            } else {
                &RejoinMessage::JoinsAutomatically
            });
            return Ok(ProgramExit::Done);
        }
        // The store may be a disk of this VM, of which only an agent's observation tells.
        let host = HostStatus {
            backup_status: backup_status::read_backup_status(&config.paths.run_dir),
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

/// Where nothing is known of the data that a person may give up.
const UNKNOWN_DATA_ID: &str = "unknown";

/// The name of the data that a person may give up: where it stands. Where that is not known, the last primary view that
/// it was in, by this member's UUID there: it is another one as soon as the member has been in the cluster again, so
/// that a decision that stays in the manifest is never taken for one about later data.
fn local_data_id(observation: &Observation) -> String {
    match (observation.position_status.position(), observation.last_primary_view()) {
        (Some(position), _) => position.to_string(),
        (None, Some(view)) => format!("{UNKNOWN_DATA_ID}-since-{}", view.my_uuid),
        (None, None) => UNKNOWN_DATA_ID.to_owned(),
    }
}

/// Whether the others found that its data differs. Who of them is right is not known.
fn is_inconsistent(observation: &Observation) -> bool {
    matches!(&observation.position_status, PositionStatus::Unknown { reason: UnknownPositionReason::Inconsistent, .. })
        || observation.is_inconsistent()
}

fn can_join_automatically(observation: &Observation, primaries: &PrimaryComponents) -> bool {
    matches!(primaries, PrimaryComponents::One(primary) if check_join(&observation.position_status, &observation.member_state, primary).is_ok())
}

/// What the decision of an errand means on this instance.
fn action_from_errand_config(
    decision: &RejoinErrandConfig,
    name: &str,
    id: &str,
    data_id: &str,
) -> Result<RejoinAction, String> {
    let is_this_instance = decision.instance.as_ref().is_some_and(|given| given == name || given == id);
    match &decision.abandon_position {
        Some(given) if is_this_instance && given == data_id => Ok(RejoinAction::Abandon { delete: decision.delete }),
        Some(given) if is_this_instance => Err(RejoinRefused::StaleDecision(name, data_id, given).to_string()),
        Some(_) | None => Ok(RejoinAction::ShowChoices),
    }
}

/// Whether there is room for the copy of the cluster's data beside what is kept; told too.
fn report_and_check_disk_space(config: &MemberConfig) -> Result<bool> {
    let (size, free) = (
        DataDir::new(&config.mariadb.data_dir).size_bytes()?,
        free_disk_bytes(&config.paths.state_dir).unwrap_or_default(),
    );
    say!("{}", RejoinMessage::DiskSpace(size, free));
    // A copy of the cluster's data is about as large as this one.
    Ok(free > size + size / 10)
}

fn print_choices(config: &MemberConfig, from_errand: bool, data_id: &str, observation: &Observation) {
    let quarantine_dir = config.mariadb.data_dir.with_extension("abandoned-TIME").display().to_string();
    let inconsistent = is_inconsistent(observation);
    let applied_failed_writeset =
        inconsistent && last_run_markers(config).iter().any(LogMarker::lost_vote_after_success);
    let (cluster, local_name) = (&config.cluster, config.instance.as_str());
    say!(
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

fn salvage_instructions<'a>(config: &'a MemberConfig, quarantine_dir: &'a str) -> SalvageInstructions<'a> {
    SalvageInstructions { mariadbd_path: &config.mariadb.program, user: &config.mariadb.user, quarantine_dir }
}

fn abandon_data(config: &MemberConfig, observation: &Observation, quarantine: bool) -> Result<ProgramExit> {
    let deadline = Instant::now() + config.timeouts.stop + config.timeouts.wsrep_recover_stall;
    let (mut expected_position, mut stop_announced) = (observation.position_status.upper_bound(), false);
    loop {
        match send_request(&config.paths.run_dir, &ControlRequest::AbandonData { expected_position, quarantine })? {
            ControlReply::Done { message } => {
                print_wrapped(&RejoinMessage::DataAbandoned(&message));
                return Ok(ProgramExit::Done);
            }
            // While it ran, nothing told where its data goes to; what is given up is still all of it.
            ControlReply::Refused { reason } => {
                // While it ran, less was known of where its data goes to; what is given up is all of it still.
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
                bail!("{}", OperationError::ServerStopTimedOut(&message))
            }
            ControlReply::InProgress { .. } => {
                if !stop_announced {
                    print_wrapped(&RejoinMessage::StoppingServer);
                    stop_announced = true;
                }
                std::thread::sleep(POLL_INTERVAL);
            }
            other => bail!("{}", OperationError::UnexpectedReply(&other)),
        }
    }
}

fn print_wrapped(message: &impl ToString) {
    say!("{}", wrap_indented("", &message.to_string()));
}

fn print_refusal(reason: &impl Display) -> ProgramExit {
    say!("{}", format::refusal_message(reason));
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
            abandon_position: position.map(str::to_owned),
            delete: false,
        };
        let abandoned = Some(RejoinAction::Abandon { delete: false });
        let rows = [
            (decision(None, None), Some(RejoinAction::ShowChoices), "nothing was decided"),
            (decision(Some("mysql/2"), None), Some(RejoinAction::ShowChoices), "named, and not decided"),
            (decision(Some("mysql/1"), Some("u:9")), Some(RejoinAction::ShowChoices), "another one is named"),
            (decision(Some("mysql/2"), Some("u:9")), abandoned, "this one, and what it has"),
            (decision(Some("id-2"), Some("u:8")), None, "it has something else by now: never again without a look"),
        ];
        check_all_rows(rows, |(given, expected, case)| {
            assert_eq!(action_from_errand_config(&given, "mysql/2", "id-2", "u:9").ok(), expected, "{case}");
        });
        assert!(decision(None, Some("u:9")).validation_error().is_some());
    }
}
