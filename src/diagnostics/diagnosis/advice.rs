//! Operator advice for a diagnosis: what happens automatically, what to do, and what never to do.
//! `src/guide/troubleshooting` has the details for each diagnosis code.

use std::fmt;

use protocol::format::{capitalize_sentence, format_names};
use protocol::operator_instruction::OperatorInstruction;
use protocol::rules::bootstrap::plan::BootstrapWaitReason;
use protocol::rules::bootstrap::{BootstrapProof, BootstrapRefused, MemberBlockerOrLoss};
use protocol::rules::force_advice::ForcedBootstrapAdvice;
use protocol::rules::join::JoinRefused;
use protocol::rules::primary_component::PrimaryComponents;
use protocol::rules::restore::InterruptedRestore;
use protocol::rules::session_defaults::BrokenDefault;
use protocol::rules::start_decision::OperatorRequiredReason;
use protocol::shell_commands::{
    ABANDON_DATA_COMMAND, BOOTSTRAP_COMMAND, MAINTENANCE_COMMAND, SQL_CLIENT_COMMAND, ShellCommand, errand_command,
    kill_command,
};
use protocol::types::epoch::{ExcludedMember, format_excluded};
use protocol::types::maintenance::MaintenanceScope;
use protocol::types::observation::Observation;
use terminal::wrap_after_prefix;

use super::cluster_finding::{ClusterFinding, NoAgentReachableCause};
use super::cluster_snapshot::ClusterSnapshot;
use super::codes::MemberCode;
use super::deadlock_step::DeadlockStep;
use super::disk_space_remedy::{DiskSpaceRemedy, remedies_for};
use super::member_diagnosis::MemberDiagnosis;
use super::member_finding::MemberFinding;
use super::member_remedy::MemberRemedy;
use super::repair_direction::{RepairDirection, account_repair, table_repair};

/// Recommended response to a diagnosis: automatic action, manual steps, last resort and the action to avoid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorAdvice {
    pub automatic_action: AutomaticAction,
    /// Reason why automatic recovery cannot proceed, if any.
    pub blocked_by: Option<AutomationBlocker>,
    /// Manual steps for the operator, in the order to try them.
    pub steps: Vec<OperatorStep>,
    /// Forced bootstrap that the operator can choose if the steps do not help. May lose commits.
    pub last_resort: Option<ForcedBootstrapAdvice>,
    pub prohibition: ProhibitedAction,
}

impl OperatorAdvice {
    /// Describes the automatic action, or returns "nothing" if there is none.
    pub fn automatic_action_text(&self) -> String {
        self.automatic_action.describe().unwrap_or_else(|| "nothing".into())
    }

    fn automatic_action_with_blocker(&self) -> String {
        let action = self.automatic_action_text();
        match &self.blocked_by {
            None => action,
            // The diagnosis message already describes the divergence.
            Some(AutomationBlocker::BootstrapRefused(
                BootstrapRefused::Diverged(_) | BootstrapRefused::StateUuidMismatch(_),
            )) if self.needs_operator_choice() => action,
            Some(reason) if self.automatic_action.describe().is_none() => format!("{action}, because {reason}"),
            Some(reason) => format!("{action}; nothing more, because {reason}"),
        }
    }

    /// Returns a short sentence on what happens without an operator, or `None` if there is nothing to add to the steps.
    /// `awaited` lists the members that are unreachable or have no supervisor.
    pub(crate) fn automatic_action_summary(&self, awaited: &[String]) -> Option<String> {
        use BootstrapRefused::{NoSupervisor, NotCaughtUp, Unreachable, ViewIncomplete};
        let text = match (&self.blocked_by, &self.automatic_action) {
            (Some(AutomationBlocker::Maintenance), _) => return None,
            (Some(_), _) if self.needs_operator_choice() => "the cluster does not recover automatically".into(),
            (
                Some(AutomationBlocker::BootstrapRefused(
                    Unreachable(_) | NotCaughtUp(_) | NoSupervisor(_) | ViewIncomplete,
                )),
                _,
            ) if !awaited.is_empty() => format!("automatic recovery is waiting for {}", format_names(awaited)),
            (Some(reason), _) => format!("automatic recovery is blocked: {reason}"),
            (None, AutomaticAction::Bootstrap(proof)) => {
                format!("automatic recovery will restart the cluster from {}, without data loss", proof.member())
            }
            (
                None,
                AutomaticAction::NothingUntilJobsStart | AutomaticAction::Standard(UNKNOWN_ACTION | SERVING_ACTION),
            ) => return None,
            (None, action) => action.describe()?,
        };
        Some(format!("{}.", capitalize_sentence(&text)))
    }

    /// Returns the operator's steps and their commands as a single paragraph.
    pub fn first_steps_text(&self) -> String {
        let instructions: Vec<String> =
            self.first_step_instructions().iter().map(OperatorInstruction::render_inline).collect();
        instructions.join(". ")
    }

    /// Returns what the operator must avoid, as one or two sentences without the final period.
    pub fn caution_text(&self) -> &'static str {
        self.prohibition.describe()
    }

    /// Returns true if the members' data has diverged, so that only an operator can choose which copy to keep.
    pub(crate) fn needs_operator_choice(&self) -> bool {
        self.prohibition == ProhibitedAction::ChooseBySeqno
    }

    fn last_resort_instruction(&self) -> Option<OperatorInstruction> {
        self.last_resort.as_ref().map(|last| last.to_instruction(self.needs_operator_choice()))
    }

    pub(super) fn last_resort_text(&self) -> Option<String> {
        self.last_resort_instruction().as_ref().map(OperatorInstruction::render_inline)
    }

    pub(crate) fn first_step_instructions(&self) -> Vec<OperatorInstruction> {
        let awaits = |step: &OperatorStep| matches!(step, OperatorStep::WaitFor(_) | OperatorStep::StopStaleMembers(_));
        let before = std::iter::once(false).chain(self.steps.iter().map(awaits));
        let instruction = self.steps.iter().zip(before).map(|(step, after_a_wait)| {
            let otherwise = if after_a_wait { "if that does not help, " } else { "" };
            OperatorInstruction::new(capitalize_sentence(&format!("{otherwise}{step}")), &step.shell_commands())
        });
        instruction.collect()
    }

    /// Renders the advice as wrapped terminal lines labeled Automatic, First, Last resort and Caution.
    pub fn render_lines(&self) -> Vec<String> {
        let plain = |text: String| OperatorInstruction { text, commands: Vec::new() };
        let mut lines =
            render_instruction(&plain(capitalize_sentence(&self.automatic_action_with_blocker())), "  Automatic    ");
        for (index, instruction) in self.first_step_instructions().iter().enumerate() {
            lines.extend(render_instruction(
                instruction,
                if index == 0 { "  First        " } else { "               " },
            ));
        }
        if let Some(last) = self.last_resort_instruction() {
            lines.extend(render_instruction(&last, "  Last resort  "));
        }
        lines.extend(render_instruction(&plain(self.caution_text().to_owned()), "  Caution      "));
        lines
    }
}

/// Renders the instruction's wrapped text after `label`, followed by each command on its own indented line.
fn render_instruction(instruction: &OperatorInstruction, label: &str) -> Vec<String> {
    let end = if instruction.commands.is_empty() { '.' } else { ':' };
    let text = wrap_after_prefix(label, &format!("{}{end}", instruction.text));
    let indent = " ".repeat(label.chars().count() + 2);
    std::iter::once(text).chain(instruction.command_lines().map(|line| format!("{indent}{line}"))).collect()
}

impl fmt::Display for OperatorAdvice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Automatic: {}. First: {}. ", self.automatic_action_with_blocker(), self.first_steps_text())?;
        if let Some(last) = self.last_resort_text() {
            write!(f, "{last}. ")?;
        }
        write!(f, "Caution: {}", self.caution_text())
    }
}

/// Action that the supervisors or Galera take without operator intervention.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AutomaticAction {
    /// An action that needs no details, as its text.
    Standard(&'static str),
    Nothing,
    /// No automatic action is possible until the BOSH jobs are started.
    NothingUntilJobsStart,
    /// Writes resume once there is disk space.
    ResumeWithDiskSpace,
    /// A member that has left the cluster rejoins once its disk has space.
    RejoinWithDiskSpace,
    /// Members that differ are not repaired, and the writer (named if known) is not moved.
    KeepWriter(Option<String>),
    /// The joining members finish their state transfer and catch up without an operator.
    FinishJoin,
    /// A long statement is making progress, and writes resume when it ends.
    FinishStatement,
    /// The agents keep trying to elect a writer.
    ElectWriter,
    /// An empty cluster opens once the backup job has found the storage empty.
    AwaitBackupListing,
    /// A writer that no proxy reaches hands over, or else leaves the cluster.
    ReplaceUnreachedWriter,
    /// A member that blocks the others leaves, and returns when it can apply writes.
    RemoveStalledMember,
    /// A recovery is already running and continues.
    RecoveryInProgress(BootstrapWaitReason),
    /// The member named in the proof is bootstrapped, and the others join it.
    Bootstrap(BootstrapProof),
    /// Unhealthy members rejoin the primary component, except those that need an operator.
    Rejoin {
        needing_operator: Vec<String>,
        joining: Vec<String>,
        /// Member that was force-bootstrapped, and the members which that bootstrap excluded. An excluded member joins
        /// only if the cluster has all of its commits.
        excluded: Option<(String, Vec<ExcludedMember>)>,
    },
    /// The fence owner continues its operation. If it stops renewing the fences, they expire within this many seconds.
    FencesExpire(u64),
    /// The supervisors restart the named members, which are donors without a transfer.
    RestartDonors(Vec<String>),
    /// The supervisor aborts a stuck `mariadbd` startup, and the boxed action follows.
    AbortStartupThen(Box<AutomaticAction>),
}

impl AutomaticAction {
    /// Returns the action as operator-facing text, or `None` if nothing happens automatically.
    fn describe(&self) -> Option<String> {
        Some(match self {
            AutomaticAction::Standard(text) => (*text).into(),
            AutomaticAction::FinishStatement => {
                "the statement is making progress, and writes resume when it ends".into()
            }
            AutomaticAction::Nothing => return None,
            AutomaticAction::NothingUntilJobsStart => "nothing until the jobs are started".into(),
            AutomaticAction::ResumeWithDiskSpace => {
                "writes resume within a minute once the disk is writable and has space".into()
            }
            AutomaticAction::RejoinWithDiskSpace => {
                "a member that has left rejoins once its disk is writable and has space".into()
            }
            AutomaticAction::KeepWriter(writer) => format!(
                "nothing is repaired automatically, and the writer{} is not moved. If it fails, no member that differs takes over",
                writer.as_ref().map_or(String::new(), |name| format!(" ({name})"))
            ),
            AutomaticAction::ElectWriter => {
                "a healthy member becomes the writer once the old writer has closed and the member has caught up".into()
            }
            AutomaticAction::ReplaceUnreachedWriter => {
                "another member becomes the writer within about 35 seconds, unless \
                maintenance mode is on or a second member is unhealthy"
                    .into()
            }
            AutomaticAction::AwaitBackupListing => super::restore_wait::AWAIT_LISTING_ACTION.into(),
            AutomaticAction::FinishJoin => "the join continues, and needs no operator".into(),
            AutomaticAction::RemoveStalledMember => "a member that blocks the others leaves the cluster if they can \
                continue without it, and returns when it can apply writes"
                .into(),
            AutomaticAction::RecoveryInProgress(action @ BootstrapWaitReason::MembersBusy(_)) => {
                format!("the members re-evaluate when this finishes: {action}")
            }
            AutomaticAction::RecoveryInProgress(action) => action.to_string(),
            AutomaticAction::Bootstrap(proof) => {
                format!("{} is bootstrapped, and the others join it ({proof})", proof.member())
            }
            AutomaticAction::Rejoin { needing_operator, joining, excluded } => {
                let mut text = describe_joins(needing_operator, joining);
                if let Some((by, members)) = excluded {
                    text.push_str(&format!(
                        "; members excluded when {by} was bootstrapped join only if the cluster has all their commits \
                         ({})",
                        format_excluded(members)
                    ));
                }
                text
            }
            AutomaticAction::FencesExpire(seconds) => format!(
                "the operation that fenced the members continues. If it has crashed, the fences expire within \
                 {seconds} s, and the members re-evaluate"
            ),
            AutomaticAction::RestartDonors(names) => format!(
                "galera-start restarts mariadbd on {} within seconds, unless maintenance mode is on",
                format_names(names)
            ),
            AutomaticAction::AbortStartupThen(then) => {
                // Each member's own diagnosis already reports what it is busy with.
                let busy = matches!(**then, AutomaticAction::RecoveryInProgress(BootstrapWaitReason::MembersBusy(_)));
                let then = then.describe().filter(|_| !busy).map_or(String::new(), |then| format!("; {then}"));
                format!("galera-start aborts the stuck startup and re-evaluates{then}")
            }
        })
    }
}

/// Reason why the cluster is not recovered automatically.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AutomationBlocker {
    /// The bootstrap rules refuse to bootstrap any member, because no bootstrap proof holds.
    BootstrapRefused(BootstrapRefused),
    /// A bootstrap proof holds, but an operator must trigger the bootstrap.
    OperatorDecides(OperatorRequiredReason),
    Maintenance,
}

impl fmt::Display for AutomationBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AutomationBlocker::BootstrapRefused(BootstrapRefused::Unreachable(members)) => {
                // The member diagnoses already report unreachable agents, so only other reasons are spelled out.
                let descriptions = members.iter().map(|(name, reason)| match reason {
                    MemberBlockerOrLoss::Unreachable(_) => name.clone(),
                    reason => format!("{name} ({reason})"),
                });
                write!(
                    f,
                    "{} cannot be reached, and may be primary or ahead",
                    descriptions.collect::<Vec<_>>().join(", ")
                )
            }
            AutomationBlocker::BootstrapRefused(refusal) => refusal.fmt(f),
            AutomationBlocker::OperatorDecides(reason) => reason.fmt(f),
            AutomationBlocker::Maintenance => f.write_str("maintenance is on"),
        }
    }
}

/// One manual step in the advice for a diagnosis.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OperatorStep {
    /// A step that needs no details: its text, and a command for any VM.
    Standard(&'static str, Option<&'static str>),
    /// End the session with this ID on this member, which blocks others.
    EndSession(String, u64),
    /// Apply a remedy to the members that share it.
    FixMembers {
        names: Vec<String>,
        remedy: MemberRemedy,
    },
    /// Correct the settings of agents that are running, but whose responses cannot be used.
    FixAgentSettings(Vec<String>),
    /// Wait for an operation in progress, then run the diagnosis again.
    DiagnoseAgain,
    /// Wait for an event that usually resolves the problem. The following steps apply only if it does not.
    WaitFor(AwaitedRecoveryEvent),
    /// Rename `gvwstate.dat` and kill `mariadbd` on members whose stale saved view blocks PC recovery of the others.
    StopStaleMembers(Vec<String>),
    /// Start the `mariadb` monit job on these members.
    StartJobs(Vec<String>),
    /// Start these instances with BOSH. Their VMs are up, but none of their jobs is running.
    StartInstances(Vec<String>),
    StartAllJobs,
    /// Stop this member's server, without which the others can write. Its agent goes on reporting the fault.
    StopMember(String),
    /// Stop these primary members, which lack commits.
    StopRolledBackMembers(Vec<String>),
    /// Bootstrap this member, which no proof names.
    ForceBootstrap(String),
    /// Run the bootstrap errand. Holds the member that it would bootstrap, which is reachable and so can run it.
    RunBootstrapErrand(String),
    FreeDiskSpace(DiskSpaceRemedy),
    /// Undo the global settings with which this member breaks application sessions.
    ResetDefaults(String, Vec<BrokenDefault>),
    EndDeadlock(DeadlockStep),
    /// Only objects without rows differ.
    RecreateObjects,
    Repair(RepairDirection),
    /// Attach the previous persistent disks of these members, which are empty now.
    AttachOldDisks(Vec<String>),
    FinishRestore(InterruptedRestore),
    UndoRestore(InterruptedRestore),
    /// Mark one member as the bootstrap instance of the first deploy.
    DesignateBootstrapInstance,
    EndMaintenance(Vec<MaintenanceScope>),
    /// Grant these members a maintenance override, so that they can start in maintenance mode.
    OverrideMaintenance(Vec<String>),
    /// Bootstrap from a member that the operator names, without ending maintenance mode.
    BootstrapDuringMaintenance,
}

impl OperatorStep {
    /// Adds the members of `other` to this step if both prescribe the same remedy. Returns true if this step now covers
    /// `other`.
    fn absorb(&mut self, other: &OperatorStep) -> bool {
        if *self == *other {
            return true;
        }
        match (self, other) {
            (OperatorStep::StartInstances(names), OperatorStep::StartInstances(more))
            | (OperatorStep::StartJobs(names), OperatorStep::StartJobs(more)) => {
                let new: Vec<String> = more.iter().filter(|name| !names.contains(name)).cloned().collect();
                names.extend(new);
            }
            (OperatorStep::FixMembers { names, remedy }, OperatorStep::FixMembers { names: more, remedy: other })
                if remedy == other =>
            {
                names.extend_from_slice(more)
            }
            _ => return false,
        }
        true
    }

    /// Returns the shell commands that perform this step. Empty if the step has no fixed command.
    pub fn shell_commands(&self) -> Vec<ShellCommand> {
        let anywhere = |command_line: &str| vec![ShellCommand { member: None, command_line: command_line.to_owned() }];
        let on_each = |names: &[String], command_line: &str| -> Vec<ShellCommand> {
            names
                .iter()
                .map(|name| ShellCommand { member: Some(name.clone()), command_line: command_line.to_owned() })
                .collect()
        };
        // Operators paste a step as a whole, so a failed command must stop the ones after it.
        let chain_on_each = |names: &[String], commands: &[&str]| on_each(names, &commands.join(" && "));
        match self {
            OperatorStep::RunBootstrapErrand(member) => anywhere(&errand_command("bootstrap", member)),
            OperatorStep::AttachOldDisks(names) => {
                let attach = |name: &String| {
                    anywhere(&format!("bosh stop {name} && bosh attach-disk {name} DISK_CID && bosh start {name}"))
                };
                anywhere("bosh disks --orphaned").into_iter().chain(names.iter().flat_map(attach)).collect()
            }
            OperatorStep::StartAllJobs => anywhere("bosh start"),
            OperatorStep::StartInstances(names) => {
                names.iter().flat_map(|name| anywhere(&format!("bosh start {name}"))).collect()
            }
            // A server cannot shut down while its disk is full or hangs.
            OperatorStep::StopMember(member) => {
                chain_on_each(std::slice::from_ref(member), &["monit stop mariadb", "pkill -KILL -x mariadbd"])
            }
            OperatorStep::StopRolledBackMembers(names) => on_each(names, "monit stop mariadb"),
            OperatorStep::ForceBootstrap(member) => anywhere(&format!("{BOOTSTRAP_COMMAND} {member}")),
            OperatorStep::EndDeadlock(step) => vec![step.shell_command()],
            OperatorStep::FreeDiskSpace(remedy) => remedy.shell_commands(),
            OperatorStep::ResetDefaults(member, settings) => {
                let assignments: Vec<String> = settings.iter().map(BrokenDefault::reset_assignment).collect();
                on_each(
                    std::slice::from_ref(member),
                    &format!("{SQL_CLIENT_COMMAND} -e 'SET {}'", assignments.join(", ")),
                )
            }
            OperatorStep::RecreateObjects => anywhere("galera-ctl sql"),
            OperatorStep::EndSession(member, id) => anywhere(&kill_command(member, *id)),
            OperatorStep::Repair(direction) => direction.shell_commands(),
            OperatorStep::Standard(_, command) => command.map(anywhere).unwrap_or_default(),
            OperatorStep::StopStaleMembers(names) => chain_on_each(names, &DISCARD_GVWSTATE_COMMANDS),
            OperatorStep::StartJobs(names) => on_each(names, "monit start mariadb"),
            OperatorStep::FixMembers { names, remedy } => remedy.shell_commands(names),
            OperatorStep::EndMaintenance(scopes) => scopes
                .iter()
                .map(|scope| ShellCommand { member: None, command_line: scope.maintenance_off_command() })
                .collect(),
            OperatorStep::OverrideMaintenance(names) => {
                let start = |name: &String| format!("{MAINTENANCE_COMMAND} start {name}");
                names.iter().map(|name| ShellCommand { member: None, command_line: start(name) }).collect()
            }
            OperatorStep::BootstrapDuringMaintenance => {
                anywhere(&format!("{BOOTSTRAP_COMMAND} MEMBER --during-maintenance"))
            }
            OperatorStep::UndoRestore(InterruptedRestore { member, peer_with_all_commits: Some(other), .. }) => {
                let bootstrap = format!("{BOOTSTRAP_COMMAND} {other} --accept-missing {member}");
                chain_on_each(std::slice::from_ref(member), &[&bootstrap, ABANDON_DATA_COMMAND])
            }
            OperatorStep::FinishRestore(_)
            | OperatorStep::UndoRestore(_)
            | OperatorStep::FixAgentSettings(_)
            | OperatorStep::DiagnoseAgain
            | OperatorStep::WaitFor(_)
            | OperatorStep::DesignateBootstrapInstance => Vec::new(),
        }
    }
}

impl fmt::Display for OperatorStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OperatorStep::Standard(text, _) => f.write_str(text),
            OperatorStep::EndSession(_, id) => {
                write!(f, "if the transaction of session {id} may be rolled back, end that session")
            }
            OperatorStep::StartJobs(members) => {
                let vm = if members.len() == 1 { "that VM" } else { "each of those VMs" };
                write!(f, "the supervisor is not running on {}. On {vm}, run as root", format_names(members))
            }
            OperatorStep::FixMembers { names: members, remedy } => {
                write!(f, "{}: {}", format_names(members), remedy.text)
            }
            OperatorStep::FixAgentSettings(members) => write!(
                f,
                "{}: the agent is running, but its response cannot be used. If tls.mode, the certificates or the \
                 password of job galera-agent differ between members, finish the deploy or deploy the last successful \
                 manifest. Otherwise read galera-agent.log there",
                format_names(members)
            ),
            OperatorStep::DiagnoseAgain => f.write_str("wait, then check again"),
            OperatorStep::WaitFor(AwaitedRecoveryEvent::Bootstrap) => f.write_str("wait a minute, then check again"),
            OperatorStep::WaitFor(AwaitedRecoveryEvent::ComponentMerge) => {
                f.write_str("wait a minute: Galera often merges the members automatically")
            }
            OperatorStep::WaitFor(AwaitedRecoveryEvent::StartupAbort) => {
                f.write_str("wait two minutes, then check again")
            }
            OperatorStep::StopStaleMembers(members) => write!(
                f,
                "on {} only, rename gvwstate.dat and kill mariadbd: the others can then become primary",
                format_names(members)
            ),
            OperatorStep::StartInstances(members) => write!(f, "start the stopped jobs of {}", format_names(members)),
            OperatorStep::StopMember(member) => write!(f, "to resume writes, stop {member} until its fault is fixed"),
            OperatorStep::StopRolledBackMembers(members) => {
                write!(f, "stop {}, so that nothing is written without those commits", format_names(members))
            }
            OperatorStep::ForceBootstrap(member) => {
                write!(
                    f,
                    "bootstrap {member}. The command names each member that it would leave out, and how to confirm that"
                )
            }
            OperatorStep::StartAllJobs => {
                f.write_str("start the jobs, either with the BOSH CLI or with `monit start all` as root on each VM")
            }
            OperatorStep::EndDeadlock(step) => step.fmt(f),
            OperatorStep::FreeDiskSpace(remedy) => remedy.fmt(f),
            OperatorStep::ResetDefaults(member, _) => {
                write!(f, "{member}: undo the setting, also in additional_my_cnf if it is there. On its VM, run")
            }
            OperatorStep::RecreateObjects => f.write_str(
                "no table differs, so no SST is needed: drop each object with DROP ... IF EXISTS, and create it again",
            ),
            OperatorStep::Repair(direction) => direction.fmt(f),
            OperatorStep::RunBootstrapErrand(member) => {
                write!(f, "run the errand: {member} is bootstrapped, and the others join it")
            }
            OperatorStep::AttachOldDisks(members) => write!(
                f,
                "look for the old persistent disk of {}, also in your IaaS, and attach it if it still exists",
                format_names(members)
            ),
            OperatorStep::FinishRestore(InterruptedRestore { member, backup, .. }) => write!(
                f,
                "the restore of backup {backup} on {member} did not finish. If it is no longer running, run the same \
                 command again to finish it"
            ),
            OperatorStep::UndoRestore(InterruptedRestore { member, peer_with_all_commits: Some(other), .. }) => {
                write!(f, "or undo the restore: {other} has all the old data. Run both commands on {member}")
            }
            OperatorStep::UndoRestore(InterruptedRestore { member, .. }) => write!(
                f,
                "or undo the restore: {member} may have been ahead, so put its old data back. See \
                 `galera-ctl runbook point-in-time-restore`"
            ),
            OperatorStep::DesignateBootstrapInstance => {
                f.write_str("give one member `bootstrap: true`; BOSH does so for the first instance of the group")
            }
            OperatorStep::EndMaintenance(_) => f.write_str(
                "maintenance is on, so nothing is started or recovered automatically. To end it (the command shows the \
                 consequences first)",
            ),
            OperatorStep::OverrideMaintenance(members) => {
                write!(f, "to let {} join now, with maintenance on", format_names(members))
            }
            OperatorStep::BootstrapDuringMaintenance => {
                f.write_str("to bootstrap from a member that you choose, with maintenance on")
            }
        }
    }
}

/// Event that usually resolves an outage without operator action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AwaitedRecoveryEvent {
    /// The automatic bootstrap completes.
    Bootstrap,
    /// Galera merges running non-primary members into a primary component.
    ComponentMerge,
    /// The supervisor aborts a stuck `mariadbd` startup.
    StartupAbort,
}

/// Action that the operator must avoid in the diagnosed situation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProhibitedAction {
    /// A prohibition that no rule refers to, as its text.
    Standard(&'static str),
    ChooseBySeqno,
    BootstrapBeforeAllJobsRun,
    DeleteDataFiles,
    /// Bootstrapping manually, or sending SIGTERM to a `mariadbd` that is waiting for a primary component at startup.
    ManualBootstrapOrSigterm,
    InterruptSst,
    ReplaceAccountSource,
}

impl ProhibitedAction {
    fn describe(self) -> &'static str {
        match self {
            ProhibitedAction::Standard(text) => text,
            ProhibitedAction::ChooseBySeqno => {
                "Do not choose a member by seqno: after divergence, a higher seqno does not mean newer data"
            }
            ProhibitedAction::BootstrapBeforeAllJobsRun => {
                "Do not bootstrap before all jobs run: with all members reachable, no guess is needed"
            }
            ProhibitedAction::DeleteDataFiles => "Do not delete files in /var/vcap/store/mariadb/data",
            ProhibitedAction::ManualBootstrapOrSigterm => {
                "Bootstrap only with the errand or galera-ctl. Do not send SIGTERM: mariadbd ignores it while waiting, \
                 then obeys it in the middle of the recovery"
            }
            ProhibitedAction::ReplaceAccountSource => {
                "Do not restart or replace a member that still has the accounts: it may hold the only copy"
            }
            ProhibitedAction::InterruptSst => "Do not stop the donor or the joiner: the SST would restart",
        }
    }
}

/// Returns the advice for a cluster whose VMs are up but whose BOSH jobs are all stopped.
pub(super) fn start_jobs_advice() -> OperatorAdvice {
    OperatorAdvice {
        automatic_action: AutomaticAction::NothingUntilJobsStart,
        blocked_by: None,
        steps: vec![OperatorStep::StartAllJobs],
        last_resort: None,
        prohibition: ProhibitedAction::BootstrapBeforeAllJobsRun,
    }
}

/// Returns the operator steps for unhealthy members. Members that need the same remedy share one step.
pub(super) fn steps_for_members<'a>(
    snapshot: &ClusterSnapshot,
    members: impl Iterator<Item = &'a MemberDiagnosis>,
) -> Vec<OperatorStep> {
    let mut steps: Vec<OperatorStep> = Vec::new();
    for step in members.flat_map(|member| steps_for_member(snapshot, member)) {
        if !steps.iter_mut().any(|earlier| earlier.absorb(&step)) {
            steps.push(step);
        }
    }
    if steps.len() > 1 {
        steps.retain(|step| !matches!(step, OperatorStep::FixMembers { remedy: MemberRemedy::WAIT, .. }));
    }
    // `bosh start` fails while a VM of the deployment is gone.
    steps.sort_by_key(|step| matches!(step, OperatorStep::StartInstances(_)));
    steps
}

fn steps_for_member(snapshot: &ClusterSnapshot, member: &MemberDiagnosis) -> Vec<OperatorStep> {
    let (names, remedy) = (vec![member.name.clone()], MemberRemedy::for_finding(&member.finding));
    let observation = snapshot.observations.iter().find(|o| o.member.name == member.name);
    if observation.is_some_and(|o| o.monitoring.host.is_disk_full()) {
        let full: Vec<&Observation> =
            snapshot.observations.iter().copied().filter(|o| o.monitoring.host.is_disk_full()).collect();
        return remedies_for(&full).into_iter().map(OperatorStep::FreeDiskSpace).collect();
    }
    // Waiting does not help a stopped member whose supervisor is not running.
    let waits_for_supervisor = remedy == MemberRemedy::WAIT
        && observation.is_some_and(|o| o.process.is_none() && o.supervisor.status().is_none());
    let specific = match &member.finding {
        // This member waits for a bootstrap to be recorded, which only the bootstrapped member's supervisor can do.
        MemberFinding::JoinRefused(JoinRefused::BootstrapUnrecorded(bootstrapper)) => {
            Some(OperatorStep::StartJobs(vec![bootstrapper.clone()]))
        }
        MemberFinding::AgentUnreachableJobsStopped => Some(OperatorStep::StartInstances(names.clone())),
        MemberFinding::AccessDenied | MemberFinding::AdminAccountMissing => {
            account_repair(snapshot).map(OperatorStep::Repair)
        }
        MemberFinding::SessionsCannotWrite(settings) => {
            Some(OperatorStep::ResetDefaults(member.name.clone(), settings.clone()))
        }
        MemberFinding::TableMissing(_) => table_repair(snapshot).map(OperatorStep::Repair),
        finding => (finding.is_unsupervised() || waits_for_supervisor).then(|| OperatorStep::StartJobs(names.clone())),
    };
    vec![specific.unwrap_or(OperatorStep::FixMembers { names, remedy })]
}

/// Puts [`OperatorStep::FixAgentSettings`] first for the members whose agents return invalid responses. Their VMs and
/// jobs are running, so the steps that bring back unreachable members remain only for other members.
pub(super) fn adjust_advice_for_invalid_responses(
    snapshot: &ClusterSnapshot,
    advice: OperatorAdvice,
) -> OperatorAdvice {
    let invalid = snapshot.member_diagnoses.iter().filter(|m| m.finding == MemberFinding::AgentUnreachableBadResponse);
    let invalid: Vec<String> = invalid.map(|m| m.name.clone()).collect();
    // If no agent is usable, the fault is probably on the observer's side, and the standard advice says so.
    if invalid.is_empty() || snapshot.observations.is_empty() {
        return advice;
    }
    let mut steps = advice.steps;
    steps.retain_mut(|step| match step {
        OperatorStep::FixMembers { names, .. } => {
            names.retain(|name| !invalid.contains(name));
            !names.is_empty()
        }
        _ => true,
    });
    // During a split brain, stopping one side is more urgent.
    let position = usize::from(matches!(snapshot.primaries, PrimaryComponents::Split(_)));
    steps.insert(position, OperatorStep::FixAgentSettings(invalid));
    OperatorAdvice { steps, ..advice }
}

/// Returns true if a member with this finding cannot become healthy without operator action.
pub(super) fn needs_operator(finding: &MemberFinding) -> bool {
    use MemberCode::{AheadOfCluster, DiskFull, Inconsistent, JoinRefused, Misconfigured, TooManyConnections};
    match finding {
        MemberFinding::InconsistentAfterFailedDdl { obstacle, .. } => return obstacle.is_some(),
        MemberFinding::InconsistentLikeAllReachable { .. } => return false,
        MemberFinding::DonorsDiffer(_) => return true,
        _ => {}
    }
    matches!(
        finding.code(),
        AheadOfCluster | JoinRefused | Inconsistent | DiskFull | Misconfigured | TooManyConnections
    ) || matches!(
        finding,
        MemberFinding::IdentityMismatch(_) | MemberFinding::ReleaseNotUnderstood(_) | MemberFinding::AccessDenied
    )
}

/// Commands that restart a member without its stale `gvwstate.dat`, so that it joins its peers instead of blocking
/// their PC recovery.
const DISCARD_GVWSTATE_COMMANDS: [&str; 3] = [
    "cd /var/vcap/store/mariadb/data",
    "runuser -u vcap -- mv -T gvwstate.dat gvwstate.dat.old",
    "pkill -KILL -x mariadbd",
];

fn describe_joins(stay: &[String], join: &[String]) -> String {
    let one_or_more = |members: &[String], singular: &str, plural: &str| {
        (!members.is_empty())
            .then(|| format!("{} {}", format_names(members), if members.len() == 1 { singular } else { plural }))
    };
    let Some(stay) = one_or_more(stay, "stays out until an operator acts", "stay out until an operator acts") else {
        return JOIN_ACTION.into();
    };
    let join = one_or_more(join, "joins when it is running and reachable", "join when they are running and reachable");
    std::iter::once(stay).chain(join).collect::<Vec<_>>().join("; ")
}

/// Returns the advice that follows from the finding alone. Rules replace the parts about which they know more.
pub(super) fn default_advice(finding: &ClusterFinding) -> OperatorAdvice {
    use AutomaticAction::{Nothing, Standard};
    use ClusterFinding as F;
    let (step, never) = (|text| OperatorStep::Standard(text, None), ProhibitedAction::Standard);
    let run = |text, command| OperatorStep::Standard(text, Some(command));
    let no_bootstrap = never("Do not bootstrap: the cluster is running");
    let no_manual_bootstrap = never("Bootstrap only with the errand or galera-ctl: other ways skip all safety checks");
    let (automatic_action, first_step, prohibition) = match finding {
        F::Healthy { .. } => (Standard(SERVING_ACTION), step("nothing to do"), no_bootstrap),
        F::Degraded { .. } => (Standard(JOIN_ACTION), OperatorStep::DiagnoseAgain, no_bootstrap),
        F::DegradedToOne(_) => (
            Standard(JOIN_ACTION),
            OperatorStep::DiagnoseAgain,
            never("Do not stop the last member: no other member is serving"),
        ),
        F::AgentsUnreachable { .. } => (
            Standard("the database keeps serving; no recovery is needed"),
            OperatorStep::DiagnoseAgain,
            never("Do not restart MariaDB only because its agent is unreachable"),
        ),
        F::MembersDiffer(_) => (
            Nothing,
            run(
                "list all differences. Rebuild a few tables with SQL, as the runbook shows, or choose only one of the \
                 repairs below",
                "galera-ctl check-data",
            ),
            never(
                "Do not repair before you know which member is correct. The writer at the time of the change usually \
                 has what the application saw, but the writer may have changed since",
            ),
        ),
        F::SplitBrain(_) => (
            Standard("no member joins either side"),
            run("choose the side to keep. At once, run this on every member of the other side", "monit stop mariadb"),
            never("Do not bootstrap. Do not discard the data of either side before you have a copy of it"),
        ),
        F::CommitsMissing { .. } => (
            Nothing,
            step("copy /var/vcap/store/mariadb/data of every member to a safe place"),
            never("Do not rejoin, repair or recreate a member that has the missing commits: that would discard them"),
        ),
        F::NilStateUuid => (
            Standard("no member joins"),
            step("take a backup, stop all members, then bootstrap from the member that you choose"),
            never("Do not trust a reported position (UUID:seqno) while the state UUID is all zeros"),
        ),
        F::PrimaryWritesStalled(_) => (
            Standard("flow control ends when the slowest member catches up"),
            OperatorStep::DiagnoseAgain,
            no_bootstrap,
        ),
        F::ApplierDeadlock { .. } => (
            Nothing,
            run("no Synced member is free of the conflict. Follow the runbook", "galera-ctl runbook ApplierDeadlock"),
            never("Do not kill or restart a member out of this order: the cluster could lose quorum"),
        ),
        F::AwaitingRestore(reason) => return super::restore_wait::advise(reason),
        F::PrimaryNoUsableMember(_) | F::WriterMisconfigured(_) => (Nothing, OperatorStep::DiagnoseAgain, no_bootstrap),
        F::PrimaryWithoutWriter(_) => (
            AutomaticAction::ElectWriter,
            run(
                "if this lasts, start any agent that is down. If the old writer cannot close, stop it with \
                 `monit stop mariadb`. To see which step fails, run on each member",
                "tail /var/vcap/sys/log/galera-agent/galera-agent.log",
            ),
            no_bootstrap,
        ),
        F::OnlyDifferingCandidates(_) => (
            Standard("the last writer, or another member that does not differ, takes over once it is Synced"),
            step(
                "bring back the member that has the correct data. If one of the running members has it, confirm that \
                 with `galera-ctl switchover MEMBER --accept-differences`, and copy it to a replaced member with \
                 `galera-ctl repair`",
            ),
            no_bootstrap,
        ),
        F::WriterUnreached(_) => (
            AutomaticAction::ReplaceUnreachedWriter,
            step(
                "on the writer's VM, check the firewall for the SQL port and port 9200, and whether the connection \
                 tracking table is full",
            ),
            no_bootstrap,
        ),
        F::FirstDeploy(_) => (
            Standard("the designated member is bootstrapped, once"),
            OperatorStep::DiagnoseAgain,
            never("Do not bootstrap manually during the first deploy"),
        ),
        F::BootstrapInProgress(_)
        | F::RecoveryInProgressFenced
        | F::RecoveryInProgressStarting(_)
        | F::RecoveryInProgressStopping(_) => (
            Standard("the operation in progress continues"),
            OperatorStep::DiagnoseAgain,
            never("Do not stop members while the recovery is in progress"),
        ),
        F::AllDown { .. }
        | F::AllNonPrimaryConnected { .. }
        | F::MembersStuck(_)
        | F::MembersStuckAllAtStartup { .. }
        | F::SurvivorNonPrimary { .. }
        | F::NoPrimaryReachable { .. }
        | F::Unknown => (
            Nothing,
            run("on each member, see what it is waiting for", "galera-ctl events --since 10m"),
            no_manual_bootstrap,
        ),
        F::MinorityOnly { .. } => (
            Standard("members rejoin once the network is back"),
            OperatorStep::DiagnoseAgain,
            never(
                "Bootstrap only with galera-ctl. Do not restart a running member: it would lose its place in the view",
            ),
        ),
        F::AllNonPrimaryPartitioned { .. } => (
            Standard("Galera merges the members once the network is back"),
            step("repair the network between the members: port 4567, and the MTU if that port is open"),
            no_manual_bootstrap,
        ),
        F::DivergentHistoriesStateUuids | F::DivergentHistoriesForked(_) | F::DivergentHistoriesSafeToBootstrap(_) => (
            Nothing,
            step("back up the data of every member, compare it, and choose the member that has the right data"),
            ProhibitedAction::ChooseBySeqno,
        ),
        F::NoRecoverablePosition(_) => (
            Nothing,
            step(
                "copy the data directory of the named members; then choose a member to bootstrap, or restore a backup",
            ),
            never("Do not delete grastate.dat to force a start"),
        ),
        F::MembershipConfigMismatch => (
            Standard("nothing is bootstrapped"),
            step(
                "let the deployment finish, then check again. If it fails or hangs, deploy the last successful manifest \
                 (`bosh manifest`) so that all members have the same configuration. `bosh recreate` any VM that a \
                 successful deployment skipped",
            ),
            never("Do not bootstrap while members disagree on the member list"),
        ),
        F::NoAgentReachable { likely_cause, .. } => (
            Standard(UNKNOWN_ACTION),
            match likely_cause {
                NoAgentReachableCause::CertificateExpired => run(
                    "replace them as the section on expired certificates describes",
                    "galera-ctl runbook rotate-certificates",
                ),
                NoAgentReachableCause::DnsFailure => {
                    run("check the process bosh-dns on each VM", "bosh instances --ps")
                }
                _ => run(
                    "check the VMs, then the network, DNS, password and certificates between them",
                    "bosh instances --ps",
                ),
            },
            never("Do not assume that the database is down because its agents are unreachable"),
        ),
    };
    OperatorAdvice { automatic_action, blocked_by: None, steps: vec![first_step], last_resort: None, prohibition }
}

const JOIN_ACTION: &str = "missing members join when they are running and reachable";
const SERVING_ACTION: &str = "the cluster is serving clients";
const UNKNOWN_ACTION: &str = "unknown from this VM";
