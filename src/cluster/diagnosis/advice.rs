//! What a person is told to do, and not to do, in its parts. The sentences are made in `words`, the runbook has more on
//! each.

use super::codes::{ClusterCode, MemberCode};
use super::{MemberDiagnosis, MemberFinding};
use crate::cluster::backup::going_back::Interrupted;
use crate::cluster::bootstrap::{NoProof, Proof};
use crate::cluster::join::MayNotJoin;
use crate::cluster::last_resort::LastResort;
use crate::cluster::lineage::LeftOut;
use crate::cluster::maintenance::Scope;
use crate::cluster::recovery::UnderWay;
use crate::cluster::start::PersonDecides;

/// What follows from a diagnosis.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Advice {
    /// What the software does without anybody.
    pub automatic: Automatic,
    /// What keeps it from doing more.
    pub prevented_by: Option<Prevented>,
    /// What a person does, one after the other.
    pub first: Vec<Step>,
    /// What a person may decide where nothing of that helps.
    pub last_resort: Option<LastResort>,
    /// What must not be done.
    pub never: Never,
}

/// What the software does without anybody.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Automatic {
    /// What follows from the code.
    Usual(ClusterCode),
    /// Nothing.
    Nothing,
    /// Nothing, as long as no job runs.
    NoJobs,
    /// What is under way goes on.
    UnderWay(UnderWay),
    /// A member is bootstrapped on this proof, and the others join it.
    Begins(Proof),
    /// Some members join, others need a person.
    Joins {
        /// Who stays as it is until a person does something.
        stay: Vec<String>,
        /// Who joins.
        join: Vec<String>,
        /// By whom the cluster was begun without some, and what was left out: that joins only if nothing of it is lost.
        left_out: Option<(String, Vec<LeftOut>)>,
    },
    /// Whoever holds members goes on; without a sign of life the holds end within so many seconds.
    HoldsEnd(u64),
    /// `galera-start` gives up a start that leads nowhere; then this.
    StartsAnew(Box<Automatic>),
}

/// What keeps the software from doing more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Prevented {
    /// Nothing is proven.
    NoProof(NoProof),
    /// A person decides when.
    Person(PersonDecides),
    /// Maintenance is on.
    Maintenance,
}

/// One thing that a person does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// What the code asks for.
    Usual(ClusterCode),
    /// What is to be done about these members.
    Members {
        /// Who they are.
        names: Vec<String>,
        /// What they have in common.
        code: MemberCode,
        /// Whether nothing runs that looks after them.
        idle: bool,
    },
    /// To look again: something is under way.
    LookAgain,
    /// To wait for what mostly ends by itself; what comes next is for where it does not.
    WaitFor(Awaited),
    /// To end `mariadbd` of these, which frees the others.
    Free(Vec<String>),
    /// To start what does not run on these.
    Start(Vec<String>),
    /// To start all jobs.
    StartAll,
    /// To run the errand, which bootstraps this member where that is known.
    Errand(Option<String>),
    /// To take away what prevents more.
    Unblock,
    /// To finish this restore.
    FinishRestore(Interrupted),
    /// Or to undo it.
    UndoRestore(Interrupted),
    /// To say in the manifest which member begins.
    Designate,
    /// To end maintenance.
    EndMaintenance(Vec<Scope>),
    /// To let these start while maintenance is on.
    LetStart(Vec<String>),
    /// To go on from a member that is named, while maintenance is on.
    ChooseInMaintenance,
}

/// What mostly ends by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Awaited {
    /// A member is bootstrapped.
    Bootstrap,
    /// Galera merges members that live.
    Merge,
    /// A start that leads nowhere is given up.
    GivenUp,
}

/// What must not be done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Never {
    /// What the code forbids.
    Usual(ClusterCode),
    /// To bootstrap before all jobs run.
    BeforeAllRun,
    /// To bootstrap by hand, or to end a server by SIGTERM that waits at its start.
    Terminate,
}

/// What a code asks for, where the situation does not say it more exactly.
pub(super) fn of(code: ClusterCode) -> Advice {
    Advice {
        automatic: Automatic::Usual(code),
        prevented_by: None,
        first: vec![if code.errand_recovers() { Step::Errand(None) } else { Step::Usual(code) }],
        last_resort: None,
        never: Never::Usual(code),
    }
}

/// Where the VMs answer and nothing runs on them.
pub(super) fn start_the_jobs() -> Advice {
    Advice {
        automatic: Automatic::NoJobs,
        prevented_by: None,
        first: vec![Step::StartAll],
        last_resort: None,
        never: Never::BeforeAllRun,
    }
}

/// What is to be done about these members; what is asked of several is said once.
pub(super) fn each<'a>(members: impl Iterator<Item = &'a MemberDiagnosis>) -> Vec<Step> {
    let mut asked: Vec<Step> = Vec::new();
    for member in members {
        // Whoever waits for the record of a bootstrap waits for the member that can write it.
        if let MemberFinding::MayNotJoin(MayNotJoin::BootstrapUnrecorded(by)) = &member.finding {
            let start = Step::Start(vec![by.clone()]);
            if !asked.contains(&start) {
                asked.push(start);
            }
            continue;
        }
        let known = asked.iter_mut().find_map(|step| match step {
            Step::Members { names, code, idle } if (*code, *idle) == (member.code, member.finding.is_idle()) => {
                Some(names)
            }
            _ => None,
        });
        match known {
            Some(names) => names.push(member.name.clone()),
            None => asked.push(Step::Members {
                names: vec![member.name.clone()],
                code: member.code,
                idle: member.finding.is_idle(),
            }),
        }
    }
    asked
}

/// Whether a member with this code does not become well by itself: it waits for a person, or for a disk.
pub(super) fn stays(code: MemberCode) -> bool {
    matches!(
        code,
        MemberCode::AheadOfCluster
            | MemberCode::OtherHistory
            | MemberCode::UnknownPosition
            | MemberCode::Inconsistent
            | MemberCode::TableMissing
            | MemberCode::DiskFull
            | MemberCode::IdentityMismatch
            | MemberCode::TlsFailure
            | MemberCode::DesyncedLeftOn
            | MemberCode::AccessDenied
            | MemberCode::TooManyConnections
            | MemberCode::RejectingQueries
            | MemberCode::ReadOnly
            | MemberCode::OutsideGalera
    )
}
