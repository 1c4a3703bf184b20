//! `galera-ctl repair`: replaces this member's data with a copy of another member's. Needs no SQL login on this member.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::Args;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::net::control_socket::send_request;
use host::observe::observe_local_member;
use host::print_line;
use host::program::command_line::find_member;
use host::program::member_argument::resolve_member_name;
use protocol::coordinator::StartupProgressTracker;
use protocol::exit_codes::ProgramExit;
use protocol::format::format_names;
use protocol::rules::leave::{BoshStopIntent, LeaveRefused, check_leave};
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::rules::repair::check_repair_source;
use protocol::rules::switchover::SuccessorDiffers;
use protocol::types::cluster_topology::Member;
use protocol::types::consistency::Difference;
use protocol::types::control::{ControlReply, ControlRequest};
use protocol::types::observation::{Observation, PeerStatus, SupervisorPhase};
use terminal::wrap_indented;

use super::restart::stop_member;
use super::{POLL_INTERVAL, RollingMemberOperation};
use crate::ctl::rejoin::report_and_check_disk_space;
use crate::ctl::switchover::{DrainGraceArgs, print_refusal};

/// Shortest time between two progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Options of `galera-ctl repair`.
#[derive(Debug, Clone, Args)]
pub struct RepairArgs {
    /// The member whose data is correct
    #[arg(long, value_name = "MEMBER", required_unless_present = "cancel")]
    from: Option<String>,
    /// Confirm that the data of MEMBER, which must be the member on this VM, will be replaced
    #[arg(long, value_name = "MEMBER")]
    confirm_data_loss: Option<String>,
    /// Stop waiting for the source of an unfinished repair, and let the cluster choose the donor
    #[arg(long, conflicts_with_all = ["from", "confirm_data_loss"])]
    cancel: bool,
    #[command(flatten)]
    grace: DrainGraceArgs,
}

impl RepairArgs {
    pub fn is_change(&self) -> bool {
        self.confirm_data_loss.is_some() || self.cancel
    }

    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let Some(source) = self.from.as_deref() else {
            print_wrapped(&request_until_done(config, &ControlRequest::CancelRepair)?);
            return Ok(ProgramExit::Done);
        };
        let source = find_member(&config.cluster, source)?.name.as_str();
        let local = &config.instance;
        let confirmed = self.confirm_data_loss.as_ref().map(|typed| resolve_member_name(&config.cluster, typed));
        if let Some(named) = confirmed.filter(|named| named != local) {
            return Ok(print_refusal(&format!("this command replaces the data of {local} on this VM, not of {named}")));
        }
        let (own, others) = (observe_local_member(config)?, AgentClient::poll_peers(config, false));
        let donor = match check_repair(&own, &others, source) {
            Ok(donor) => donor,
            Err(reason) => return Ok(print_refusal(&reason)),
        };
        print_differences(&own, donor);
        // A member with an unfinished repair has already quarantined its data.
        if own.member_state.join.repair_source.is_none() && !report_and_check_disk_space(config)? {
            return Ok(print_refusal(&"not enough disk space to quarantine the data; free space or enlarge the disk"));
        }
        if self.confirm_data_loss.is_none() {
            print_wrapped(&format!(
                "A repair drains the clients of {local} in {}, stops it, quarantines its data directory, and copies all \
                 data from {source} by SST. Whatever only {local} has will no longer be in the cluster.",
                config.cluster.deployment
            ));
            print_line!("Nothing was changed. To repair {local}, run:");
            print_line!("  galera-ctl repair --from {source} --confirm-data-loss {local}");
            return Ok(ProgramExit::Done);
        }
        let operation = RollingMemberOperation::new(config.self_and_peers()?.0, config)?;
        let successor = SuccessorDiffers::find(donor, &own).and(config.cluster.member(source));
        operation.run_fenced(|| self.stop_and_quarantine(&operation, source, successor, own.wsrep.is_some()))?;
        wait_until_synced(config, own.monitoring.crashes.total)
            .with_context(|| format!("{local} is not Synced yet, and its supervisor keeps trying to copy {source}"))?;
        print_line!("{local} is Synced and has the data of {source}.");
        print_wrapped("Run `galera-ctl check-data` before you repair another member.");
        Ok(ProgramExit::Done)
    }

    fn stop_and_quarantine(
        &self,
        operation: &RollingMemberOperation,
        source: &str,
        successor: Option<&Member>,
        has_sql: bool,
    ) -> Result<()> {
        let config = operation.config;
        let recheck = || {
            let (own, others) = (observe_local_member(config)?, AgentClient::poll_peers(config, false));
            check_repair(&own, &others, source).map(drop).map_err(|reason| anyhow!(reason))
        };
        recheck()?;
        // A handover needs a login. Without one, the role moves when the server stops.
        if has_sql {
            self.grace.with_clients_drained(config, operation.member, successor, || {
                recheck().and_then(|()| stop_member(operation))
            })?;
        } else {
            stop_member(operation)?;
        }
        let request = ControlRequest::Repair { operation_id: operation.operation_id, source: source.to_owned() };
        print_wrapped(&request_until_done(config, &request)?);
        Ok(())
    }
}

/// Checks that `own` may stop and be replaced by a copy of `source`. Returns the source's observation.
fn check_repair<'a>(own: &Observation, others: &'a [PeerStatus], source: &str) -> Result<&'a Observation, String> {
    let donor = check_repair_source(own, others, source).map_err(|reason| reason.to_string())?;
    if own.supervisor.status().is_none() {
        return Err(
            "galera-start is not running on this VM. Run `monit start mariadb`, then repeat this command".into()
        );
    }
    let reachable = || others.iter().filter_map(PeerStatus::observation);
    if !matches!(find_primary_components(reachable().chain([own])), PrimaryComponents::One(_)) {
        return Err("there is more than one primary component; resolve the split brain first".into());
    }
    // Each repair fences its member before it checks again, so two members cannot be repaired from each other.
    if let Some(busy) = reachable().find(|o| o.supervisor.status().is_some_and(|status| status.fence.is_some())) {
        return Err(format!("another operation has fenced {}; try again when it has finished", busy.member.name));
    }
    match check_leave(own, others, BoshStopIntent { restarts: true, ..BoshStopIntent::default() }) {
        // The operator has chosen the source's data.
        Ok(_) | Err(LeaveRefused::SuccessorDiffers(_)) => Ok(donor),
        Err(refusal) => Err(format!("{} may not stop now: {refusal}", own.member.name)),
    }
}

fn print_differences(own: &Observation, donor: &Observation) {
    if own.consistency.admin_account_missing {
        print_line!("{} has lost its accounts.", own.member.name);
    }
    // A member that was down or denies logins may have missed the comparison.
    let status = if own.consistency.differences.is_empty() { &donor.consistency } else { &own.consistency };
    print_line!("Known differences: {}.", status.differences.len() + status.omitted_differences);
    for difference in &status.differences {
        let groups: Vec<String> = difference.groups.iter().map(|group| format_names(group).to_string()).collect();
        let line = format!("{}: {} ({})", difference.object, difference.detail, groups.join(" versus "));
        print_line!("{}", wrap_indented("  ", &line));
    }
    if status.omitted_differences > 0 {
        print_line!("  and {} more", status.omitted_differences);
    }
    let (local, source) = (&own.member.name, &donor.member.name);
    let agree_on =
        |difference: &Difference| difference.groups.iter().any(|group| group.contains(local) && group.contains(source));
    if !own.consistency.admin_account_missing
        && status.omitted_differences == 0
        && status.differences.iter().all(agree_on)
    {
        print_line!("No difference between {local} and {source} is known, so {local} may not need this repair.");
    }
}

/// Repeats `request` while the supervisor is still recovering the position, and returns the message of its reply.
fn request_until_done(config: &MemberConfig, request: &ControlRequest) -> Result<String> {
    let deadline = Instant::now() + config.timeouts.stop + config.timeouts.wsrep_recover_stall;
    loop {
        match send_request(&config.paths.run_dir, request)? {
            ControlReply::Done { message } => return Ok(message),
            ControlReply::InProgress { message } => ensure!(Instant::now() < deadline, "timed out: {message}"),
            ControlReply::Refused { reason } => bail!("galera-start refused the request: {reason}"),
            ControlReply::Status(_) => bail!("galera-start answered the request with its status"),
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Waits until this member is Synced. Fails if it crashes or makes no progress for `timeouts.join_stall`.
fn wait_until_synced(config: &MemberConfig, earlier_crashes: u64) -> Result<()> {
    let (started_at, mut progress) = (Instant::now(), StartupProgressTracker::new(Duration::ZERO));
    let (mut reported, mut next_report_at) = (String::new(), Instant::now());
    loop {
        let own = observe_local_member(config)?;
        let status = own.supervisor.status();
        if own.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_synced())
            && status.is_some_and(|status| status.phase == SupervisorPhase::Serving)
            && own.member_state.join.repair_source.is_none()
        {
            return Ok(());
        }
        ensure!(own.monitoring.crashes.total <= earlier_crashes, "mariadbd crashed. Read mariadb.err.log");
        let activity = status.map_or("galera-start is not running", |status| &status.detail);
        progress = progress.on_observation(&own, started_at.elapsed());
        let stalled_for = started_at.elapsed().saturating_sub(progress.last_progress_at());
        ensure!(stalled_for < config.timeouts.join_stall, "no progress for {} s: {activity}", stalled_for.as_secs());
        if activity != reported && Instant::now() >= next_report_at {
            print_wrapped(&format!("Waiting: {activity}."));
            (reported, next_report_at) = (activity.to_owned(), Instant::now() + PROGRESS_INTERVAL);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn print_wrapped(message: &str) {
    print_line!("{}", wrap_indented("", message));
}
