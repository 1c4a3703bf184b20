//! What to do, in parts that never mix: what happens automatically, what to do first, what may be decided as a last
//! resort, and what never to do.

use std::fmt;

use super::commands::Command;
use super::{alike, capital, names};
use crate::cluster::backup::going_back::Interrupted;
use crate::cluster::bootstrap::{NoProof, Reason, Way};
use crate::cluster::diagnosis::advice::{Automatic, Awaited, Never, Prevented, Step};
use crate::cluster::diagnosis::{Advice, ClusterCode, MemberCode};
use crate::cluster::last_resort::LastResort;
use crate::cluster::lineage::{LeftOut, listed_out};
use crate::cluster::member::listed;
use crate::cluster::recovery::UnderWay;
use crate::text::beside;

/// A sentence, and the commands that carry it out.
struct Told {
    text: String,
    commands: Vec<String>,
}

impl Told {
    fn of(text: String, commands: &[Command]) -> Told {
        let mut told = Told { text, commands: Vec::new() };
        for command in commands {
            if !told.commands.contains(&command.run) {
                told.commands.push(command.run.clone());
            }
        }
        told
    }

    /// In one piece, the commands between backticks.
    fn in_one_piece(&self) -> String {
        let commands: Vec<String> = self.commands.iter().map(|command| format!("`{command}`")).collect();
        if commands.is_empty() { self.text.clone() } else { format!("{}: {}", self.text, commands.join(" and ")) }
    }

    /// In lines after `lead`, each command on its own.
    fn lines(&self, lead: &str) -> Vec<String> {
        let end = if self.commands.is_empty() { '.' } else { ':' };
        let text = beside(lead, &format!("{}{end}", self.text));
        let indent = " ".repeat(lead.chars().count() + 2);
        std::iter::once(text).chain(self.commands.iter().map(|command| format!("{indent}{command}"))).collect()
    }
}

impl Advice {
    /// What the software does without anybody.
    pub fn by_itself(&self) -> String {
        self.automatic.text().unwrap_or_else(|| "nothing".into())
    }

    /// The same, and what keeps it from doing more.
    fn automatic(&self) -> String {
        let what = self.by_itself();
        match &self.prevented_by {
            None => what,
            // How they diverged is the diagnosis itself.
            Some(Prevented::NoProof(NoProof::Diverged(_) | NoProof::DifferentHistories(_))) if self.is_a_choice() => {
                what
            }
            Some(why) if self.automatic.text().is_none() => format!("{what}, because {why}"),
            Some(why) => format!("{what}; nothing more, because {why}"),
        }
    }

    /// What a person does first, in one piece.
    pub fn first(&self) -> String {
        let told: Vec<String> = self.told().iter().map(Told::in_one_piece).collect();
        told.join(". ")
    }

    /// What must not be done, as the rest of a sentence that begins with `Never`.
    pub fn never(&self) -> &'static str {
        self.never.text()
    }

    /// Whether no rule can tell which member has the right data.
    fn is_a_choice(&self) -> bool {
        self.never == Never::Usual(ClusterCode::DivergentHistories)
    }

    fn last_told(&self) -> Option<Told> {
        self.last_resort.as_ref().map(|last| last.told(self.is_a_choice()))
    }

    /// What an operator may decide, in one piece.
    pub(super) fn last(&self) -> Option<String> {
        self.last_told().as_ref().map(Told::in_one_piece)
    }

    fn told(&self) -> Vec<Told> {
        let awaits = |step: &Step| matches!(step, Step::WaitFor(_) | Step::Free(_));
        let before = std::iter::once(false).chain(self.first.iter().map(awaits));
        let told = self.first.iter().zip(before).map(|(step, after_a_wait)| {
            let otherwise = if after_a_wait { "if that does not help, " } else { "" };
            Told::of(capital(&format!("{otherwise}{step}")), &step.commands())
        });
        told.collect()
    }

    /// All of it in lines of a terminal, each part with its label.
    pub fn lines(&self) -> Vec<String> {
        let plain = |text: String| Told { text, commands: Vec::new() };
        let mut lines = plain(capital(&self.automatic())).lines("  Automatic    ");
        for (at, told) in self.told().iter().enumerate() {
            lines.extend(told.lines(if at == 0 { "  First        " } else { "               " }));
        }
        if let Some(last) = self.last_told() {
            lines.extend(last.lines("  Last resort  "));
        }
        lines.extend(plain(self.never().to_owned()).lines("  Never        "));
        lines
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Automatic: {}. First: {}. ", self.automatic(), self.first())?;
        if let Some(last) = self.last() {
            write!(f, "{last}. ")?;
        }
        write!(f, "Never {}", self.never())
    }
}

impl Automatic {
    /// None where it does nothing.
    fn text(&self) -> Option<String> {
        Some(match self {
            Automatic::Usual(code) => return usual(*code).automatic.map(str::to_owned),
            Automatic::Nothing => return None,
            Automatic::NoJobs => "nothing, as long as no job runs".into(),
            Automatic::UnderWay(what @ UnderWay::Busy(_)) => format!("the members decide once this has ended: {what}"),
            Automatic::UnderWay(what) => what.to_string(),
            Automatic::Begins(proof) => {
                let how = match proof.way() {
                    Way::Bootstrap => "bootstrapped",
                    Way::Promote => "promoted without a restart",
                };
                format!("{} is {how}, and the others join it ({proof})", proof.member())
            }
            Automatic::Joins { stay, join, left_out } => {
                let mut told = joins(stay, join);
                if let Some((by, left_out)) = left_out {
                    told.push_str(&format!(
                        "; what was left out when {by} was bootstrapped joins only if the cluster lacks nothing of it \
                         ({})",
                        listed_out(left_out)
                    ));
                }
                told
            }
            Automatic::HoldsEnd(seconds) => format!(
                "the owner of the holds continues. If it has died, the holds end within {seconds} s, and the members \
                 decide again"
            ),
            Automatic::StartsAnew(then) => {
                // What each member does meanwhile is told with that member.
                let busy = matches!(**then, Automatic::UnderWay(UnderWay::Busy(_)));
                let then = then.text().filter(|_| !busy).map_or(String::new(), |then| format!("; {then}"));
                format!("galera-start gives up such a start and decides again{then}")
            }
        })
    }
}

fn joins(stay: &[String], join: &[String]) -> String {
    let one_or_more = |who: &[String], one: &str, more: &str| {
        (!who.is_empty()).then(|| format!("{} {}", names(who), if who.len() == 1 { one } else { more }))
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

impl fmt::Display for Prevented {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Prevented::NoProof(NoProof::NotSeen(members)) => {
                // That an agent does not answer is told further down; anything else is told here.
                let told = members.iter().map(|(name, why)| match why {
                    Reason::Unseen(_) => name.clone(),
                    why => format!("{name} ({why})"),
                });
                write!(f, "{} cannot be reached, and may be primary or ahead", told.collect::<Vec<_>>().join(", "))
            }
            Prevented::NoProof(no) => no.fmt(f),
            Prevented::Person(why) => why.fmt(f),
            Prevented::Maintenance => f.write_str("maintenance is on"),
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Usual(code) => f.write_str(usual(*code).first),
            Step::Members { names: who, idle: true, .. } => {
                write!(f, "{}: nothing runs there that looks after it; start it on its VM", names(who))
            }
            Step::Members { names: who, code, .. } => write!(f, "{}: {}", names(who), of_member(*code)),
            Step::LookAgain => f.write_str("wait, and look again"),
            Step::WaitFor(Awaited::Bootstrap) => f.write_str("wait a minute, and look again"),
            Step::WaitFor(Awaited::Merge) => {
                f.write_str("wait a minute: Galera often merges the members automatically")
            }
            Step::WaitFor(Awaited::GivenUp) => f.write_str("wait two minutes, and look again"),
            Step::Free(who) => write!(
                f,
                "on {} alone, put gvwstate.dat aside and kill mariadbd: the others can then become primary",
                names(who)
            ),
            Step::Start(who) => write!(f, "start what does not run, on {}", names(who)),
            Step::StartAll => {
                f.write_str("start the jobs: where you deploy from, or with `monit start all` as root on each VM")
            }
            Step::Errand(None) => f.write_str("run the errand"),
            Step::Errand(Some(member)) => {
                write!(f, "run the errand: {member} is bootstrapped, and the others join it")
            }
            Step::Unblock => f.write_str("remove the reason that is named under Automatic"),
            Step::FinishRestore(Interrupted { member, backup, .. }) => write!(
                f,
                "a restore of backup {backup} on {member} has not ended. If it runs no more, you can finish it: run \
                 the same command again"
            ),
            Step::UndoRestore(Interrupted { member, has_all: Some(other), .. }) => {
                write!(f, "or undo it: {other} has all the old data. Run both commands on {member}")
            }
            Step::UndoRestore(Interrupted { member, .. }) => write!(
                f,
                "or undo it: {member} may have been ahead, so give it its old data back. See \"If it is \
                 interrupted\" in docs/backups.md"
            ),
            Step::Designate => {
                f.write_str("give one member `bootstrap: true`; BOSH does so for the first instance of the group")
            }
            Step::EndMaintenance(_) => f.write_str(
                "maintenance is on, so nothing is started or recovered automatically. To end it, which first shows \
                 what would happen",
            ),
            Step::LetStart(who) => write!(f, "to let {} join now, with maintenance on", names(who)),
            Step::ChooseInMaintenance => f.write_str("to bootstrap from a member that you choose, with maintenance on"),
        }
    }
}

impl LastResort {
    /// Where it is `a_choice`, the member that the command names is no better than another.
    fn told(&self, a_choice: bool) -> Told {
        Told::of(capital(&self.text(a_choice)), self.command().as_slice())
    }

    fn text(&self, a_choice: bool) -> String {
        match self {
            LastResort::Later(seconds) => format!(
                "not yet: members may still be starting. Once all that run have waited for {seconds} s, the command is \
                 named here"
            ),
            LastResort::Force { force, left_out, notes, .. } => {
                let node = &force.node;
                let when = match (a_choice, force.accept_missing.is_empty()) {
                    (true, _) => format!("{node} is only an example: name the member that you chose. Then "),
                    (false, true) => String::new(),
                    (false, false) => "if what is missing cannot be brought back, ".into(),
                };
                let lost = match left_out.as_slice() {
                    [] if a_choice => ". The cluster loses what only the other members have".into(),
                    [] => String::new(),
                    left_out => alike(left_out.iter(), |l| l.stake.clone())
                        .iter()
                        .map(|(who, stake)| lost(who, stake))
                        .collect(),
                };
                let notes: String = notes.iter().map(|note| format!(". Note: {note}")).collect();
                format!("{when}an operator may run this command, as root on the VM of any member{lost}{notes}")
            }
        }
    }
}

fn lost(who: &[&LeftOut], stake: &str) -> String {
    let each = if who.len() > 1 { "each of " } else { "" };
    format!(". The cluster loses from {each}{}: {stake}", listed(who.iter().map(|l| l.member.as_str())))
}

impl fmt::Display for LastResort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.told(matches!(self, LastResort::Force { a_choice: true, .. })).in_one_piece())
    }
}

/// What follows from a code alone.
struct Usual {
    /// What the software does; none where it does nothing.
    automatic: Option<&'static str>,
    /// What a person does first.
    first: &'static str,
    /// What must not be done.
    never: &'static str,
}

/// One row a code: automatic ("" where nothing is), first, never.
fn usual(code: ClusterCode) -> Usual {
    let (automatic, first, never) = match code {
        ClusterCode::ObserverBlind => (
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
        ClusterCode::NilHistory => (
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
        ClusterCode::PartialKnowledge => (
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
        | ClusterCode::AllNonPrimaryRuntime
        | ClusterCode::AllNonPrimaryWedged
        | ClusterCode::SurvivorNonPrimary
        | ClusterCode::NonPrimaryMixed => {
            ("", LOOK_INTO_LOGS, "bootstrap a member by hand (--wsrep-new-cluster): that checks nothing")
        }
        ClusterCode::Unknown => ("", LOOK_INTO_LOGS, "bootstrap on a guess"),
    };
    Usual { automatic: Some(automatic).filter(|text| !text.is_empty()), first, never }
}

const LOOK_INTO_LOGS: &str = "look at every member's galera-start.log and mariadb.err.log";

impl Never {
    fn text(self) -> &'static str {
        match self {
            Never::Usual(code) => usual(code).never,
            Never::BeforeAllRun => "bootstrap before all jobs run: with all members there, nothing has to be guessed",
            Never::Terminate => {
                "bootstrap a member by hand (--wsrep-new-cluster), or end one with SIGTERM: mariadbd ignores that \
                 here, and obeys it in the middle of the recovery"
            }
        }
    }
}

/// What a member's code asks for beside a primary component; the runbook has more on each.
fn of_member(code: MemberCode) -> &'static str {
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
        MemberCode::AheadOfCluster | MemberCode::OtherHistory => {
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
        | MemberCode::Held
        | MemberCode::NoData
        | MemberCode::StaleMember
        | MemberCode::EmptyGvwstate => "wait",
        MemberCode::WedgedAtStart | MemberCode::MinorityPartitioned | MemberCode::NonPrimary => {
            "look at the network to it, port 4567"
        }
        MemberCode::WrongGroup => "see whether its cluster_name is the deployment's",
        MemberCode::TlsFailure => "check its certificates and those of its peers, and whom each side trusts",
        MemberCode::SstStuck => "read mariadb.err.log, its own and the donor's",
        MemberCode::DonorStuck => "look at the joiner and at the network to it; wait: the transfer is ended",
        MemberCode::DesyncedLeftOn => "`SET GLOBAL wsrep_desync=OFF` there, if no backup runs",
        MemberCode::FlowControlCulprit => {
            "look at its disk, and for long statements there; `galera-ctl member out` there takes its clients away"
        }
        MemberCode::Flapping => "look at the network to it",
        MemberCode::TooManyConnections => "find the client that leaks connections",
        MemberCode::SqlHung => "look at its disk, and for the session that holds a lock",
        MemberCode::AccessDenied => "restore the account of the VM's administrator in it",
        MemberCode::SqlFailing => "read its mariadb.err.log",
        MemberCode::RejectingQueries | MemberCode::ReadOnly => "was it set by hand, and is it still needed?",
        MemberCode::OutsideGalera => {
            "if clients wrote to it meanwhile, stop it and copy its data; if not, `SET GLOBAL wsrep_on=ON` there"
        }
        MemberCode::Evicted | MemberCode::Disconnected => "read its mariadb.err.log; galera-start restarts it",
    }
}
