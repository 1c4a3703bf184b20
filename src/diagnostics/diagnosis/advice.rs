//! What a person is told to do, and not to do, in its parts. The sentences are made in `words`, the runbook has more on
//! each.

use std::fmt;

use protocol::backup::restore_rules::InterruptedRestore;
use protocol::format::{capitalize_sentence, format_names};
use protocol::operator_instruction::OperatorInstruction;
use protocol::rules::bootstrap::plan::BootstrapWaitReason;
use protocol::rules::bootstrap::{BootstrapMethod, BootstrapProof, BootstrapRefused, MemberBlocker};
use protocol::rules::force_advice::ForceAdvice;
use protocol::rules::join::JoinRefused;
use protocol::rules::startup::OperatorRequiredReason;
use protocol::shell_commands::{ABANDON_DATA_COMMAND, REJOIN_COMMAND, ShellCommand};
use protocol::types::epoch::{ExcludedMember, format_excluded};
use protocol::types::maintenance::MaintenanceScope;

use super::MemberDiagnosis;
use super::codes::{ClusterCode, MemberCode};
use super::member_finding::MemberFinding;

/// What follows from a diagnosis.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorAdvice {
    /// What the software does without anybody.
    pub automatic_action: AutomaticAction,
    /// What keeps it from doing more.
    pub blocked_by: Option<AutomationBlocker>,
    /// What a person does, one after the other.
    pub steps: Vec<OperatorStep>,
    /// What a person may decide where nothing of that helps.
    pub last_resort: Option<ForceAdvice>,
    /// What must not be done.
    pub prohibition: ProhibitedAction,
}

impl OperatorAdvice {
    /// What the software does without anybody.
    pub fn automatic_action_text(&self) -> String {
        self.automatic_action.describe().unwrap_or_else(|| "nothing".into())
    }

    /// The same, and what keeps it from doing more.
    fn automatic_action_with_blocker(&self) -> String {
        let action = self.automatic_action_text();
        match &self.blocked_by {
            None => action,
            // How they diverged is the diagnosis itself.
            Some(AutomationBlocker::BootstrapRefused(
                BootstrapRefused::Diverged(_) | BootstrapRefused::StateUuidMismatch(_),
            )) if self.needs_operator_choice() => action,
            Some(reason) if self.automatic_action.describe().is_none() => format!("{action}, because {reason}"),
            Some(reason) => format!("{action}; nothing more, because {reason}"),
        }
    }

    /// What a person does first, in one piece.
    pub fn first_steps_text(&self) -> String {
        let instructions: Vec<String> =
            self.first_step_instructions().iter().map(OperatorInstruction::render_inline).collect();
        instructions.join(". ")
    }

    /// What must not be done, as the rest of a sentence that begins with `Never`.
    pub fn forbidden_action_text(&self) -> &'static str {
        self.prohibition.describe()
    }

    /// Whether no rule can tell which member has the right data.
    fn needs_operator_choice(&self) -> bool {
        self.prohibition == ProhibitedAction::DefaultForCode(ClusterCode::DivergentHistories)
    }

    fn last_resort_instruction(&self) -> Option<OperatorInstruction> {
        self.last_resort.as_ref().map(|last| last.to_instruction(self.needs_operator_choice()))
    }

    /// What an operator may decide, in one piece.
    pub(super) fn last_resort_text(&self) -> Option<String> {
        self.last_resort_instruction().as_ref().map(OperatorInstruction::render_inline)
    }

    fn first_step_instructions(&self) -> Vec<OperatorInstruction> {
        let awaits = |step: &OperatorStep| matches!(step, OperatorStep::WaitFor(_) | OperatorStep::StopStaleMembers(_));
        let before = std::iter::once(false).chain(self.steps.iter().map(awaits));
        let instruction = self.steps.iter().zip(before).map(|(step, after_a_wait)| {
            let otherwise = if after_a_wait { "if that does not help, " } else { "" };
            OperatorInstruction::new(capitalize_sentence(&format!("{otherwise}{step}")), &step.shell_commands())
        });
        instruction.collect()
    }

    /// All of it in lines of a terminal, each part with its label.
    pub fn render_lines(&self) -> Vec<String> {
        let plain = |text: String| OperatorInstruction { text, commands: Vec::new() };
        let mut lines =
            plain(capitalize_sentence(&self.automatic_action_with_blocker())).render_lines("  Automatic    ");
        for (index, instruction) in self.first_step_instructions().iter().enumerate() {
            lines.extend(instruction.render_lines(if index == 0 { "  First        " } else { "               " }));
        }
        if let Some(last) = self.last_resort_instruction() {
            lines.extend(last.render_lines("  Last resort  "));
        }
        lines.extend(plain(self.forbidden_action_text().to_owned()).render_lines("  Never        "));
        lines
    }
}

impl fmt::Display for OperatorAdvice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Automatic: {}. First: {}. ", self.automatic_action_with_blocker(), self.first_steps_text())?;
        if let Some(last) = self.last_resort_text() {
            write!(f, "{last}. ")?;
        }
        write!(f, "Never {}", self.forbidden_action_text())
    }
}

/// What the software does without anybody.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AutomaticAction {
    /// What follows from the code.
    DefaultForCode(ClusterCode),
    /// Nothing.
    Nothing,
    /// Nothing, as long as no job runs.
    NothingUntilJobsStart,
    /// What is under way goes on.
    RecoveryInProgress(BootstrapWaitReason),
    /// A member is bootstrapped on this proof, and the others join it.
    Bootstrap(BootstrapProof),
    /// Some members join, others need a person.
    Rejoin {
        /// Who stays as it is until a person does something.
        needing_operator: Vec<String>,
        /// Who joins.
        joining: Vec<String>,
        /// By whom the cluster was begun without some, and what was left out: that joins only if nothing of it is lost.
        excluded: Option<(String, Vec<ExcludedMember>)>,
    },
    /// Whoever holds members goes on; without a sign of life the holds end within so many seconds.
    FencesExpire(u64),
    /// `galera-start` gives up a start that leads nowhere; then this.
    AbortStartupThen(Box<AutomaticAction>),
}

impl AutomaticAction {
    /// None where it does nothing.
    fn describe(&self) -> Option<String> {
        Some(match self {
            AutomaticAction::DefaultForCode(code) => {
                return default_advice_text(*code).automatic_action.map(str::to_owned);
            }
            AutomaticAction::Nothing => return None,
            AutomaticAction::NothingUntilJobsStart => "nothing, as long as no job runs".into(),
            AutomaticAction::RecoveryInProgress(action @ BootstrapWaitReason::MembersBusy(_)) => {
                format!("the members decide once this has ended: {action}")
            }
            AutomaticAction::RecoveryInProgress(action) => action.to_string(),
            AutomaticAction::Bootstrap(proof) => {
                let method = match proof.method() {
                    BootstrapMethod::Bootstrap => "bootstrapped",
                    BootstrapMethod::Promote => "promoted without a restart",
                };
                format!("{} is {method}, and the others join it ({proof})", proof.member())
            }
            AutomaticAction::Rejoin { needing_operator, joining, excluded } => {
                let mut text = describe_joins(needing_operator, joining);
                if let Some((by, left_out)) = excluded {
                    text.push_str(&format!(
                        "; what was left out when {by} was bootstrapped joins only if the cluster lacks nothing of it \
                         ({})",
                        format_excluded(left_out)
                    ));
                }
                text
            }
            AutomaticAction::FencesExpire(seconds) => format!(
                "the owner of the holds continues. If it has died, the holds end within {seconds} s, and the members \
                 decide again"
            ),
            AutomaticAction::AbortStartupThen(then) => {
                // What each member does meanwhile is told with that member.
                let busy = matches!(**then, AutomaticAction::RecoveryInProgress(BootstrapWaitReason::MembersBusy(_)));
                let then = then.describe().filter(|_| !busy).map_or(String::new(), |then| format!("; {then}"));
                format!("galera-start gives up such a start and decides again{then}")
            }
        })
    }
}

/// What keeps the software from doing more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AutomationBlocker {
    /// Nothing is proven.
    BootstrapRefused(BootstrapRefused),
    /// A person decides when.
    OperatorDecides(OperatorRequiredReason),
    /// Maintenance is on.
    Maintenance,
}

impl fmt::Display for AutomationBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AutomationBlocker::BootstrapRefused(BootstrapRefused::Unreachable(members)) => {
                // That an agent does not answer is told further down; anything else is told here.
                let descriptions = members.iter().map(|(name, reason)| match reason {
                    MemberBlocker::Unreachable(_) => name.clone(),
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

/// One thing that a person does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OperatorStep {
    /// What the code asks for.
    DefaultForCode(ClusterCode),
    /// What is to be done about these members.
    FixMembers {
        /// Who they are.
        names: Vec<String>,
        /// What they have in common.
        code: MemberCode,
        /// Whether nothing runs that looks after them.
        unsupervised: bool,
    },
    /// To look again: something is under way.
    DiagnoseAgain,
    /// To wait for what mostly ends by itself; what comes next is for where it does not.
    WaitFor(AwaitedEvent),
    /// To end `mariadbd` of these, which frees the others.
    StopStaleMembers(Vec<String>),
    /// To start what does not run on these.
    StartJobs(Vec<String>),
    /// To start all jobs.
    StartAllJobs,
    /// To run the errand, which bootstraps this member where that is known.
    RunBootstrapErrand(Option<String>),
    /// To take away what prevents more.
    RemoveBlocker,
    /// To finish this restore.
    FinishRestore(InterruptedRestore),
    /// Or to undo it.
    UndoRestore(InterruptedRestore),
    /// To say in the manifest which member begins.
    DesignateBootstrapInstance,
    /// To end maintenance.
    EndMaintenance(Vec<MaintenanceScope>),
    /// To let these start while maintenance is on.
    OverrideMaintenance(Vec<String>),
    /// To go on from a member that is named, while maintenance is on.
    BootstrapDuringMaintenance,
}

impl OperatorStep {
    /// The commands that carry it out, where a command does.
    pub fn shell_commands(&self) -> Vec<ShellCommand> {
        let anywhere = |command_line: &str| vec![ShellCommand { member: None, command_line: command_line.to_owned() }];
        let on_each = |names: &[String], command_line: &str| -> Vec<ShellCommand> {
            names
                .iter()
                .map(|name| ShellCommand { member: Some(name.clone()), command_line: command_line.to_owned() })
                .collect()
        };
        let all_on_each = |names: &[String], command_lines: &[&str]| {
            command_lines.iter().flat_map(|command_line| on_each(names, command_line)).collect()
        };
        match self {
            OperatorStep::RunBootstrapErrand(_) => anywhere("bosh run-errand bootstrap"),
            OperatorStep::StartAllJobs => anywhere("bosh start"),
            OperatorStep::StopStaleMembers(names) => all_on_each(names, &DISCARD_GVWSTATE_COMMANDS),
            OperatorStep::StartJobs(names) | OperatorStep::FixMembers { names, unsupervised: true, .. } => {
                on_each(names, MONIT_START_COMMAND)
            }
            OperatorStep::FixMembers { names, code, .. } => match code {
                MemberCode::AheadOfCluster
                | MemberCode::StateUuidMismatch
                | MemberCode::UnknownPosition
                | MemberCode::Inconsistent => on_each(names, REJOIN_COMMAND),
                MemberCode::TableMissing => all_on_each(names, &FORCE_SST_COMMANDS),
                MemberCode::MemberCrashLoop => on_each(names, "monit restart mariadb"),
                _ => Vec::new(),
            },
            OperatorStep::EndMaintenance(scopes) => {
                scopes.iter().map(|scope| ShellCommand { member: None, command_line: scope.end_command() }).collect()
            }
            OperatorStep::OverrideMaintenance(names) => {
                let start = |name: &String| format!("/var/vcap/jobs/maintenance/bin/run start --member {name}");
                names.iter().map(|name| ShellCommand { member: None, command_line: start(name) }).collect()
            }
            OperatorStep::BootstrapDuringMaintenance => {
                anywhere("/var/vcap/jobs/bootstrap/bin/run --node INSTANCE --during-maintenance")
            }
            OperatorStep::UndoRestore(InterruptedRestore { member, peer_with_all_commits: Some(other), .. }) => {
                let bootstrap = format!("/var/vcap/jobs/bootstrap/bin/run --node {other} --accept-missing {member}");
                all_on_each(std::slice::from_ref(member), &[&bootstrap, ABANDON_DATA_COMMAND])
            }
            OperatorStep::FinishRestore(_) | OperatorStep::UndoRestore(_) => Vec::new(),
            OperatorStep::DefaultForCode(_)
            | OperatorStep::DiagnoseAgain
            | OperatorStep::WaitFor(_)
            | OperatorStep::RemoveBlocker
            | OperatorStep::DesignateBootstrapInstance => Vec::new(),
        }
    }
}

impl fmt::Display for OperatorStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OperatorStep::DefaultForCode(code) => f.write_str(default_advice_text(*code).first_step),
            OperatorStep::FixMembers { names: members, unsupervised: true, .. } => {
                write!(f, "{}: nothing runs there that looks after it; start it on its VM", format_names(members))
            }
            OperatorStep::FixMembers { names: members, code, .. } => {
                write!(f, "{}: {}", format_names(members), member_advice(*code))
            }
            OperatorStep::DiagnoseAgain => f.write_str("wait, and look again"),
            OperatorStep::WaitFor(AwaitedEvent::Bootstrap) => f.write_str("wait a minute, and look again"),
            OperatorStep::WaitFor(AwaitedEvent::ComponentMerge) => {
                f.write_str("wait a minute: Galera often merges the members automatically")
            }
            OperatorStep::WaitFor(AwaitedEvent::StartupAbort) => f.write_str("wait two minutes, and look again"),
            OperatorStep::StopStaleMembers(members) => write!(
                f,
                "on {} alone, put gvwstate.dat aside and kill mariadbd: the others can then become primary",
                format_names(members)
            ),
            OperatorStep::StartJobs(members) => write!(f, "start what does not run, on {}", format_names(members)),
            OperatorStep::StartAllJobs => {
                f.write_str("start the jobs: where you deploy from, or with `monit start all` as root on each VM")
            }
            OperatorStep::RunBootstrapErrand(None) => f.write_str("run the errand"),
            OperatorStep::RunBootstrapErrand(Some(member)) => {
                write!(f, "run the errand: {member} is bootstrapped, and the others join it")
            }
            OperatorStep::RemoveBlocker => f.write_str("remove the reason that is named under Automatic"),
            OperatorStep::FinishRestore(InterruptedRestore { member, backup, .. }) => write!(
                f,
                "a restore of backup {backup} on {member} has not ended. If it runs no more, you can finish it: run \
                 the same command again"
            ),
            OperatorStep::UndoRestore(InterruptedRestore { member, peer_with_all_commits: Some(other), .. }) => {
                write!(f, "or undo it: {other} has all the old data. Run both commands on {member}")
            }
            OperatorStep::UndoRestore(InterruptedRestore { member, .. }) => write!(
                f,
                "or undo it: {member} may have been ahead, so give it its old data back. See \"If it is \
                 interrupted\" in docs/backups.md"
            ),
            OperatorStep::DesignateBootstrapInstance => {
                f.write_str("give one member `bootstrap: true`; BOSH does so for the first instance of the group")
            }
            OperatorStep::EndMaintenance(_) => f.write_str(
                "maintenance is on, so nothing is started or recovered automatically. To end it, which first shows \
                 what would happen",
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

/// What mostly ends by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AwaitedEvent {
    /// A member is bootstrapped.
    Bootstrap,
    /// Galera merges members that live.
    ComponentMerge,
    /// A start that leads nowhere is given up.
    StartupAbort,
}

/// What must not be done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProhibitedAction {
    /// What the code forbids.
    DefaultForCode(ClusterCode),
    /// To bootstrap before all jobs run.
    BootstrapBeforeAllJobsRun,
    /// To bootstrap by hand, or to end a server by SIGTERM that waits at its start.
    ManualBootstrapOrSigterm,
}

impl ProhibitedAction {
    fn describe(self) -> &'static str {
        match self {
            ProhibitedAction::DefaultForCode(code) => default_advice_text(code).forbidden_action,
            ProhibitedAction::BootstrapBeforeAllJobsRun => {
                "bootstrap before all jobs run: with all members there, nothing has to be guessed"
            }
            ProhibitedAction::ManualBootstrapOrSigterm => {
                "bootstrap a member by hand (--wsrep-new-cluster), or end one with SIGTERM: mariadbd ignores that \
                 here, and obeys it in the middle of the recovery"
            }
        }
    }
}

/// What a code asks for, where the situation does not say it more exactly.
pub(super) fn default_advice(code: ClusterCode) -> OperatorAdvice {
    OperatorAdvice {
        automatic_action: AutomaticAction::DefaultForCode(code),
        blocked_by: None,
        steps: vec![if code.is_recoverable_by_errand() {
            OperatorStep::RunBootstrapErrand(None)
        } else {
            OperatorStep::DefaultForCode(code)
        }],
        last_resort: None,
        prohibition: ProhibitedAction::DefaultForCode(code),
    }
}

/// Where the VMs answer and nothing runs on them.
pub(super) fn start_jobs_advice() -> OperatorAdvice {
    OperatorAdvice {
        automatic_action: AutomaticAction::NothingUntilJobsStart,
        blocked_by: None,
        steps: vec![OperatorStep::StartAllJobs],
        last_resort: None,
        prohibition: ProhibitedAction::BootstrapBeforeAllJobsRun,
    }
}

/// What is to be done about these members; what is asked of several is said once.
pub(super) fn steps_for_members<'a>(members: impl Iterator<Item = &'a MemberDiagnosis>) -> Vec<OperatorStep> {
    let mut steps: Vec<OperatorStep> = Vec::new();
    for member in members {
        // Whoever waits for the record of a bootstrap waits for the member that can write it.
        if let MemberFinding::JoinRefused(JoinRefused::BootstrapUnrecorded(bootstrapper)) = &member.finding {
            let start = OperatorStep::StartJobs(vec![bootstrapper.clone()]);
            if !steps.contains(&start) {
                steps.push(start);
            }
            continue;
        }
        let existing = steps.iter_mut().find_map(|step| match step {
            OperatorStep::FixMembers { names, code, unsupervised }
                if (*code, *unsupervised) == (member.code, member.finding.is_unsupervised()) =>
            {
                Some(names)
            }
            _ => None,
        });
        match existing {
            Some(names) => names.push(member.name.clone()),
            None => steps.push(OperatorStep::FixMembers {
                names: vec![member.name.clone()],
                code: member.code,
                unsupervised: member.finding.is_unsupervised(),
            }),
        }
    }
    steps
}

/// Whether a member with this code does not become well by itself: it waits for a person, or for a disk.
pub(super) fn needs_operator(code: MemberCode) -> bool {
    matches!(
        code,
        MemberCode::AheadOfCluster
            | MemberCode::StateUuidMismatch
            | MemberCode::UnknownPosition
            | MemberCode::Inconsistent
            | MemberCode::TableMissing
            | MemberCode::DiskFull
            | MemberCode::IdentityMismatch
            | MemberCode::TlsFailure
            | MemberCode::ManuallyDesynced
            | MemberCode::AccessDenied
            | MemberCode::TooManyConnections
            | MemberCode::RejectingQueries
            | MemberCode::ReadOnly
            | MemberCode::WsrepDisabled
    )
}

const MONIT_START_COMMAND: &str = "monit start mariadb";
/// A member that is Synced gives up nothing: it goes, and comes back without data. The folder is the server's own, who
/// could have root follow a link out of it.
const FORCE_SST_COMMANDS: [&str; 4] = [
    "monit stop mariadb",
    "cd /var/vcap/store/mariadb",
    "runuser -u vcap -- mv -T data data.abandoned-for-a-copy",
    MONIT_START_COMMAND,
];
/// Its peers wait for a view that it does not have: without its own it joins them.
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
    let Some(stay) =
        one_or_more(stay, "stays as it is until an operator acts", "stay as they are until an operator acts")
    else {
        return "members join once they run and reach the others".into();
    };
    let join =
        one_or_more(join, "joins once it runs and reaches the others", "join once they run and reach the others");
    std::iter::once(stay).chain(join).collect::<Vec<_>>().join("; ")
}

/// What follows from a code alone.
struct DefaultAdviceText {
    /// What the software does; none where it does nothing.
    automatic_action: Option<&'static str>,
    /// What a person does first.
    first_step: &'static str,
    /// What must not be done.
    forbidden_action: &'static str,
}

/// One row a code: automatic ("" where nothing is), first, never.
fn default_advice_text(code: ClusterCode) -> DefaultAdviceText {
    let (automatic, first_step, forbidden_action) = match code {
        ClusterCode::NoAgentReachable => (
            "not known from here",
            "look at the network, name resolution, password and certificates between here and the agents",
            "conclude from this that the database is down",
        ),
        ClusterCode::MembershipConfigMismatch => (
            "nothing is bootstrapped",
            "let the deployment finish, and look again. If it failed, or does not finish, deploy the last manifest \
             that succeeded (`bosh manifest`): all members have one configuration then. `bosh recreate` a VM that a \
             successful deployment left out",
            "bootstrap while members disagree on who they are",
        ),
        ClusterCode::SplitBrain => (
            "no member joins either side",
            "send clients to one side only, at once. An operator chooses the side. Stop every member of the other one \
             with `monit stop mariadb`, and keep a copy of their data. After `monit start mariadb` they wait; \
             `/var/vcap/packages/mariadb-galera/bin/galera-ctl rejoin` on each shows how it joins",
            "bootstrap, or give up the data of a side before you have a copy of it",
        ),
        ClusterCode::NilStateUuid => (
            "no member joins",
            "back up, stop all members, then bootstrap from the member that an operator chooses",
            "rely on a position from now on",
        ),
        ClusterCode::Healthy => ("the cluster serves", "nothing to do", "bootstrap: the cluster is running"),
        ClusterCode::BootstrapInProgress | ClusterCode::RecoveryInProgress => {
            ("what is under way continues", "wait, and look again", "start or stop members meanwhile")
        }
        ClusterCode::PrimaryNoUsableMember => (
            "a donor serves again once nothing holds it. No lock is released, and no setting is changed",
            "remove the reason of each member: a backup, a session with a global read lock, wsrep_desync, \
             wsrep_reject_queries or read_only. If another member is joining, wait",
            "bootstrap: the cluster is running",
        ),
        ClusterCode::PrimaryWritesStalled => (
            "flow control ends when the member catches up",
            "look at the named member: disk, long statements, locks. Stop it if two others are Synced",
            "bootstrap: the cluster is running",
        ),
        ClusterCode::AgentsUnreachable => (
            "the database keeps serving, and needs nothing",
            "look at the agents and at the network to them",
            "restart a member for this",
        ),
        ClusterCode::DegradedToOne => (
            "members join once they run and reach the others",
            "bring the others back",
            "stop the one member that is left: no other member serves",
        ),
        ClusterCode::Degraded => (
            "members join once they run and reach the others",
            "see what each unhealthy member waits for",
            "bootstrap, or stop a Synced member meanwhile",
        ),
        ClusterCode::FirstDeploy => {
            ("the designated member is bootstrapped, once", "wait", "bootstrap by hand meanwhile")
        }
        ClusterCode::MinorityOnly => (
            "members rejoin once the network is back",
            "look at the network, and at the members that are not reachable: they may be serving clients",
            "bootstrap by hand, or restart what runs: it would lose its place",
        ),
        ClusterCode::NoPrimaryReachable => (
            "",
            "bring back each member that is not reachable: `bosh start` where its jobs do not run, `bosh cck` where \
             its VM is gone",
            "bootstrap by hand (safe_to_bootstrap, pc.bootstrap): that checks nothing",
        ),
        ClusterCode::DivergentHistories => (
            "",
            "back up the data of every member, compare it, and choose the member that has the right data",
            "choose by seqno: a higher one does not mean newer data here",
        ),
        ClusterCode::AllNonPrimaryPartitioned => (
            "Galera merges the members once the network is back",
            "repair the network between the members, port 4567",
            "bootstrap: the halves would part for good",
        ),
        ClusterCode::NoRecoverablePosition => (
            "",
            "copy the data directory of the named members; then an operator decides, or restores a backup",
            "delete grastate.dat to force a start",
        ),
        ClusterCode::AllDownClean
        | ClusterCode::AllDownCrashed
        | ClusterCode::AllDownMixed
        | ClusterCode::AllNonPrimaryConnected
        | ClusterCode::AllStuckAtStartup
        | ClusterCode::SurvivorNonPrimary
        | ClusterCode::NonPrimaryMixed => {
            ("", CHECK_LOGS_ADVICE, "bootstrap a member by hand (--wsrep-new-cluster): that checks nothing")
        }
        ClusterCode::Unknown => ("", CHECK_LOGS_ADVICE, "bootstrap on a guess"),
    };
    DefaultAdviceText {
        automatic_action: Some(automatic).filter(|text| !text.is_empty()),
        first_step,
        forbidden_action,
    }
}

const CHECK_LOGS_ADVICE: &str = "look at every member's galera-start.log and mariadb.err.log";

/// What a member's code asks for beside a primary component; the runbook has more on each.
fn member_advice(code: MemberCode) -> &'static str {
    match code {
        MemberCode::MemberOk => "nothing",
        MemberCode::AgentUnreachable => {
            "`bosh start` it where it was stopped; if not, look at its jobs, `monit summary` on its VM"
        }
        MemberCode::ObserverPartitioned => "look at the network of this VM",
        MemberCode::MemberLost => "bring its VM back (`bosh cck`), or repair the network to it",
        MemberCode::IdentityMismatch => "look at DNS and at the addresses",
        MemberCode::DiskFull => "free or enlarge its disk",
        MemberCode::WritesStalled => {
            "end the session that holds the lock (SHOW PROCESSLIST, KILL); one that is at work ends on its own"
        }
        MemberCode::TableMissing => {
            "replace its data by a copy of another member's that has the table. On its VM, as root; all after the \
             first command only once mariadbd has ended"
        }
        MemberCode::MemberDown => "/var/vcap/sys/log/mariadb/galera-start.log on its VM says what it waits for",
        MemberCode::MemberCrashLoop => {
            "read its mariadb.err.log. If its data is the cause, `galera-ctl rejoin --abandon-data` on its VM replaces \
             that by a copy. If not, repair the cause, then restart it on its VM"
        }
        MemberCode::AheadOfCluster | MemberCode::StateUuidMismatch => {
            "an operator decides about its data; this shows the choices, on its VM"
        }
        MemberCode::UnknownPosition | MemberCode::Inconsistent => {
            "copy its data directory, then an operator decides; this shows the choices, on its VM"
        }
        MemberCode::Starting
        | MemberCode::Joining
        | MemberCode::SstReceiving
        | MemberCode::Donor
        | MemberCode::Leaving
        | MemberCode::Fenced
        | MemberCode::NoData
        | MemberCode::StaleMember
        | MemberCode::GvwstateUnreadable => "wait",
        MemberCode::StuckAtStartup | MemberCode::MinorityPartitioned | MemberCode::NonPrimary => {
            "look at the network to it, port 4567"
        }
        MemberCode::ClusterNameMismatch => "see whether its cluster_name is the deployment's",
        MemberCode::TlsFailure => "check its certificates and those of its peers, and whom each side trusts",
        MemberCode::SstStuck => "read mariadb.err.log, its own and the donor's",
        MemberCode::DonorStuck => "look at the joiner and at the network to it; wait: the transfer is ended",
        MemberCode::ManuallyDesynced => "`SET GLOBAL wsrep_desync=OFF` there, if no backup runs",
        MemberCode::CausingFlowControl => {
            "look at its disk, and for long statements there; `galera-ctl member out` there takes its clients away"
        }
        MemberCode::Flapping => "look at the network to it",
        MemberCode::TooManyConnections => "find the client that leaks connections",
        MemberCode::SqlHung => "look at its disk, and for the session that holds a lock",
        MemberCode::AccessDenied => "restore the account of the VM's administrator in it",
        MemberCode::SqlFailing => "read its mariadb.err.log",
        MemberCode::RejectingQueries | MemberCode::ReadOnly => "was it set by hand, and is it still needed?",
        MemberCode::WsrepDisabled => {
            "if clients wrote to it meanwhile, stop it and copy its data; if not, `SET GLOBAL wsrep_on=ON` there"
        }
        MemberCode::Evicted | MemberCode::Disconnected => "read its mariadb.err.log; galera-start restarts it",
    }
}
