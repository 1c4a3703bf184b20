//! Has the cluster go on from restored data, which lies ready beside this member's.
//!
//! All members are held and stopped. This one takes the restored data, with an incarnation that names the positions
//! which a person gave up. A forced recovery begins from it, and by the join rule the others set their data aside.
//! Interrupted before that data is taken, the holds end and the cluster comes back as it was. After that, the members
//! have two histories, and wait for a person; those that do not reach this one may go on with the old data.

use std::fmt::{self, Display};
use std::path::Path;
use std::time::Instant;

use super::IncidentRecorder;
use anyhow::{Context, Result, anyhow, bail, ensure};
use galera::position::Position;
use host::agent_api::commands::send_member_command;
use host::config::MemberConfig;
use host::control_socket::{ControlReply, ControlRequest, send_request};
use host::random::random_uuid;
use host::{log, say};
use protocol::backup::restore_rules::{
    RestoreConsent, check_restore, check_stop_consent, cluster_state_uuid, current_state_uuids,
    forced_bootstrap_for_restore, plan_restore_epoch, primary_members, supervised_observation,
};
use protocol::coordinator::{CommandResult, MemberCommand};
use protocol::exit::ProgramExit;
use protocol::format::{self, format_names};
use protocol::shell_commands::REJOIN_COMMAND;
use protocol::text::wrap_indented;
use protocol::types::epoch::Epoch;
use protocol::types::member::Member;
use protocol::types::observation::peer_status::total_position_recovery_progress;
use protocol::types::observation::{Observation, PeerStatus, SupervisorPhase};

use super::fence::FenceClient;
use super::output::{BootstrapProgressMessage, describe_member_activity};
use super::progress::ProgressReporter;
use super::{BootstrapExitReport, CoordinatorRuntime, MAX_ATTEMPTS, POLL_INTERVAL, follower};
use crate::operation_error::OperationError;

/// The data that lies ready.
#[derive(Debug)]
pub struct StagedRestore<'a> {
    /// The backup's name.
    pub backup_name: &'a str,
    /// The same with the moment, for the lineage.
    pub description: String,
    /// Where it stands, in a history of its own.
    pub position: Position,
    /// Its size.
    pub size_bytes: u64,
}

/// Does it, and tells a person how it goes.
pub fn bootstrap_from_backup(
    config: &MemberConfig,
    log_dir: &Path,
    staged: &StagedRestore,
    consent: &RestoreConsent,
    recorder: &'static dyn IncidentRecorder,
) -> Result<ProgramExit> {
    let me = &config.instance;
    let mut runtime = CoordinatorRuntime {
        progress: ProgressReporter::for_errand(log_dir, me),
        owner: RestoreMessage::FenceOwner(me).to_string(),
        journal: None,
        ..CoordinatorRuntime::recording_incidents(config, recorder)
    };
    // Hours of work would be gone for an agent that misses one look.
    let since = Instant::now();
    let peers = loop {
        let peers = runtime.poll_members();
        match check_restore(&peers, me, consent, staged.size_bytes) {
            Ok(()) => break peers,
            Err(reason) if since.elapsed() < runtime.timeouts.stop => {
                runtime.progress.report(RestoreMessage::Waiting(&reason, runtime.timeouts.stop.as_secs()))
            }
            Err(reason) => {
                runtime.progress.finish(&format::refusal_message(&reason));
                return Ok(ProgramExit::Refused);
            }
        }
        std::thread::sleep(4 * POLL_INTERVAL);
    };
    say!("{}", RestoreMessage::StoppingMembers);
    let members: Vec<&Member> =
        peers.iter().filter(|peer| supervised_observation(peer).is_some()).map(|peer| &peer.member).collect();
    let fencer = FenceClient {
        client: &runtime.client,
        operation_id: random_uuid()?,
        owner: &runtime.owner,
        run_by_operator: true,
    };
    let installed = runtime.fence_and_stop_all(&fencer, &members, me, consent).and_then(|stopped| {
        install_restored_data(config, &fencer, &stopped, staged)?;
        // What follows is forced, from whatever this member has.
        let has_restored_data =
            |o: &Observation| o.member.name == *me && o.position_status.position() == Some(staged.position);
        let stopped = runtime.fence_and_stop_all(&fencer, &members, me, consent)?;
        ensure!(
            stopped.iter().filter_map(PeerStatus::observation).any(has_restored_data),
            "{}",
            OperationError::NotAtRestoredPosition(me, staged.position)
        );
        Ok(forced_bootstrap_for_restore(&config.cluster, &stopped, me, consent))
    });
    fencer.unfence_all(&members, None);
    runtime.force = Some(installed.context(RestoreMessage::Aborted.to_string())?);

    say!("{}", RestoreMessage::Bootstrapping(me));
    let bootstrapped = runtime.bootstrap_restored_data(staged.position);
    runtime.wait_for_incident_report();
    let not_joined = bootstrapped.context(RestoreMessage::Aborted.to_string())?;
    runtime.progress.finish(&RestoreMessage::Restored(&staged.description, &not_joined).to_string());
    Ok(if not_joined.iter().all(|name| consent.accept_missing.contains(name)) {
        ProgramExit::Done
    } else {
        ProgramExit::Failed
    })
}

impl CoordinatorRuntime {
    /// Holds and stops these, and returns how they stand then. `me` goes first: so another member has all that was
    /// committed, and a person can undo the restore from there.
    fn fence_and_stop_all(
        &self,
        fencer: &FenceClient,
        members: &[&Member],
        me: &str,
        consent: &RestoreConsent,
    ) -> Result<Vec<PeerStatus>> {
        for member in members {
            match fencer.fence_member(member) {
                CommandResult::FencedByOther(coordinator) => {
                    bail!("{}", OperationError::FencedByOther(&member.name, &coordinator.owner))
                }
                CommandResult::Refused(reason) => bail!(reason),
                _ => {}
            }
        }
        let is_stopped = |o: &Observation| {
            o.process.is_none() && o.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Fenced)
        };
        let (mut since, mut progress) = (Instant::now(), (0, 0));
        loop {
            fencer.renew_fences(members)?;
            let peers = self.client.poll_members(members);
            check_stop_consent(&peers, consent).map_err(|reason| anyhow!("{reason}"))?;
            // One after the other, from the last one: proxies write on the first.
            let running = peers.iter().filter(|peer| !peer.observation().is_some_and(is_stopped));
            let Some(next) = running.max_by_key(|peer| peer.member.name == me) else { return Ok(peers) };
            let stop_result =
                send_member_command(&self.client, fencer.operation_id, &next.member, &MemberCommand::Stop);
            let now = (
                peers.iter().filter_map(PeerStatus::observation).filter(|o| is_stopped(o)).count(),
                total_position_recovery_progress(&peers),
            );
            if now > progress {
                (since, progress) = (Instant::now(), now);
            } else if since.elapsed() > self.timeouts.stop {
                stop_result?;
                bail!("{}", OperationError::NoProgress(self.timeouts.stop, &describe_member_activity(next)));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// The data is taken, and the cluster is down: an agent that misses some looks is waited for. So is a member that
    /// has begun a recovery by itself, as the only one of a cluster does.
    fn wait_until_ready_to_bootstrap(&mut self, position: Position) -> Result<()> {
        let since = Instant::now();
        loop {
            let peers = self.poll_members();
            let reachable: Vec<&Observation> = peers.iter().filter_map(PeerStatus::observation).collect();
            let serving = primary_members(&peers);
            if !serving.is_empty() {
                let serves_restored_data = current_state_uuids(reachable.iter().copied()) == [position.state_uuid()];
                ensure!(serves_restored_data, "{}", OperationError::OldDataStillServed(&serving));
                return Ok(());
            }
            let timed_out = since.elapsed() > self.timeouts.stop;
            match (
                self.force.as_ref().and_then(|force| force.find_unfenceable_restore_members(&reachable)),
                follower::find_coordinator(&peers),
            ) {
                (Some(reason), _) if timed_out => bail!("{reason}"),
                (Some(reason), _) => {
                    self.progress.report(RestoreMessage::Waiting(&reason, self.timeouts.stop.as_secs()))
                }
                (None, Some(coordinator)) if !timed_out => {
                    self.progress.report(BootstrapProgressMessage::FollowingCoordinator(&coordinator))
                }
                (None, _) => return Ok(()),
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Recovers until the restored history serves, and waits for those that join. Returns who does not.
    fn bootstrap_restored_data(&mut self, position: Position) -> Result<Vec<String>> {
        let mut report = BootstrapExitReport::failed("");
        for _ in 0..MAX_ATTEMPTS {
            self.wait_until_ready_to_bootstrap(position)?;
            report = self.bootstrap_cluster(false)?;
            let peers = self.poll_members();
            if !primary_members(&peers).is_empty() && cluster_state_uuid(&peers) == position.state_uuid() {
                self.wait_for_joiners(&peers);
                let serving = primary_members(&self.poll_members());
                return Ok(peers
                    .into_iter()
                    .map(|peer| peer.member.name)
                    .filter(|name| !serving.contains(name))
                    .collect());
            }
            std::thread::sleep(4 * POLL_INTERVAL);
        }
        bail!("{}", OperationError::RestoredDataNotServed(&report.message))
    }
}

fn install_restored_data(
    config: &MemberConfig,
    fencer: &FenceClient,
    stopped: &[PeerStatus],
    staged: &StagedRestore,
) -> Result<()> {
    let (history, next) = plan_restore_epoch(stopped, &config.instance, random_uuid()?, staged.position);
    let (proof, backup) = (staged.description.clone(), staged.backup_name.to_owned());
    let epoch_history =
        history.with_epoch(Epoch { created_at: log::now_rfc3339(), proof, restored_backup: Some(backup), ..next });
    match send_request(
        &config.paths.run_dir,
        &ControlRequest::InstallBackup { operation_id: fencer.operation_id, epochs: epoch_history },
    )? {
        // With a slow disk it is still at it.
        ControlReply::Done { message } | ControlReply::InProgress { message } => {
            say!("{}", RestoreMessage::DataReplaced(&config.instance, &message))
        }
        ControlReply::Refused { reason } => bail!(reason),
        other => bail!("{}", OperationError::UnexpectedReply(&other)),
    }
    Ok(())
}

/// What a restore says on its way.
pub enum RestoreMessage<'a> {
    /// The cluster's name, and the one that was given.
    ClusterNameMismatch(&'a str, &'a str),
    /// Who holds the members.
    FenceOwner(&'a str),
    /// The data is made ready.
    PreparingData,
    /// This has come up meanwhile, and is given so many seconds.
    Waiting(&'a dyn Display, u64),
    /// These events of the restored data run nowhere.
    EventsDisabled(&'a [String]),
    /// The members are stopped.
    StoppingMembers,
    /// This member has taken the data, and says so.
    DataReplaced(&'a str, &'a str),
    /// The cluster begins with this member.
    Bootstrapping(&'a str),
    /// It failed after members were held.
    Aborted,
    /// The proof, and who has not joined.
    Restored(&'a str, &'a [String]),
}

impl Display for RestoreMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClusterNameMismatch(cluster, given) => write!(f, "this is cluster {cluster}, and not {given}"),
            Self::FenceOwner(local_name) => write!(f, "the restore on {local_name}"),
            Self::PreparingData => {
                f.write_str("Restoring beside this member's data. Until that is done, nothing is changed.")
            }
            Self::Waiting(reason, seconds) => write!(f, "waiting for {seconds} s at most: {reason}"),
            Self::EventsDisabled(events) => f.write_str(&wrap_indented(
                "",
                &format!(
                    "These events are switched off in the restored data: {}. Have the owner of each that is to run say \
                     `ALTER EVENT name ENABLE` on one member.",
                    events.join(", ")
                ),
            )),
            Self::StoppingMembers => f.write_str("Stopping all members."),
            Self::DataReplaced(local_name, detail) => {
                f.write_str(&wrap_indented("", &format!("The data that {local_name} had: {detail}")))
            }
            Self::Bootstrapping(local_name) => {
                write!(f, "Beginning the cluster with the restored data of {local_name}.")
            }
            Self::Aborted => f.write_str(
                "the restore broke off, and no data was deleted (docs/backups.md tells how to go on, and how to undo \
                 it)",
            ),
            Self::Restored(proof, []) => write!(
                f,
                "{proof}. All members serve it. Their old data is kept aside until you delete it. No backup has what \
                 is committed from now on, until the next one is taken."
            ),
            Self::Restored(proof, not_joined) => {
                write!(
                    f,
                    "{proof}. The cluster serves it. Not joined: {}. To see whether they need you, on each: `{REJOIN_COMMAND}`",
                    format_names(not_joined)
                )
            }
        }
    }
}
