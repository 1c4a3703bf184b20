//! How a step of the advice is spelled for a shell.

use crate::cluster::backup::going_back::Interrupted;
use crate::cluster::diagnosis::MemberCode;
use crate::cluster::diagnosis::advice::Step;
use crate::cluster::last_resort::LastResort;
use crate::cluster::maintenance::Scope;

/// What a person runs on the member to give its data up.
pub const GIVE_UP: &str = "/var/vcap/packages/mariadb-galera/bin/galera-ctl rejoin --abandon-data";
/// A command, as a shell takes it, and where it is given.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// The member on whose VM it is given; none where any will do, or where `bosh` is.
    pub on: Option<String>,
    /// The command.
    pub run: String,
}

/// What shows how a member that keeps its own data joins all the same, and what that loses.
pub const REJOIN: &str = "/var/vcap/packages/mariadb-galera/bin/galera-ctl rejoin";
const START: &str = "monit start mariadb";
/// A member that is Synced gives up nothing: it goes, and comes back without data. The folder is the server's own, who
/// could have root follow a link out of it.
const COPIED_ANEW: [&str; 4] = [
    "monit stop mariadb",
    "cd /var/vcap/store/mariadb",
    "runuser -u vcap -- mv -T data data.abandoned-for-a-copy",
    START,
];
/// Its peers wait for a view that it does not have: without its own it joins them.
const FREE: [&str; 3] = [
    "cd /var/vcap/store/mariadb/data",
    "runuser -u vcap -- mv -T gvwstate.dat gvwstate.dat.old",
    "pkill -KILL -x mariadbd",
];

impl Step {
    /// The commands that carry it out, where a command does.
    pub fn commands(&self) -> Vec<Command> {
        let anywhere = |run: &str| vec![Command { on: None, run: run.to_owned() }];
        let on_each = |names: &[String], run: &str| -> Vec<Command> {
            names.iter().map(|name| Command { on: Some(name.clone()), run: run.to_owned() }).collect()
        };
        let each_on_each = |names: &[String], all: &[&str]| all.iter().flat_map(|run| on_each(names, run)).collect();
        match self {
            Step::Errand(_) => anywhere("bosh run-errand bootstrap"),
            Step::StartAll => anywhere("bosh start"),
            Step::Free(names) => each_on_each(names, &FREE),
            Step::Start(names) | Step::Members { names, idle: true, .. } => on_each(names, START),
            Step::Members { names, code, .. } => match code {
                MemberCode::AheadOfCluster
                | MemberCode::OtherHistory
                | MemberCode::UnknownPosition
                | MemberCode::Inconsistent => on_each(names, REJOIN),
                MemberCode::TableMissing => each_on_each(names, &COPIED_ANEW),
                MemberCode::MemberCrashLoop => on_each(names, "monit restart mariadb"),
                _ => Vec::new(),
            },
            Step::EndMaintenance(scopes) => {
                scopes.iter().map(|scope| Command { on: None, run: scope.ends_by() }).collect()
            }
            Step::LetStart(names) => {
                let start = |name: &String| format!("/var/vcap/jobs/maintenance/bin/run start --member {name}");
                names.iter().map(|name| Command { on: None, run: start(name) }).collect()
            }
            Step::ChooseInMaintenance => {
                anywhere("/var/vcap/jobs/bootstrap/bin/run --node INSTANCE --during-maintenance")
            }
            Step::UndoRestore(Interrupted { member, has_all: Some(other), .. }) => {
                let begin = format!("/var/vcap/jobs/bootstrap/bin/run --node {other} --accept-missing {member}");
                each_on_each(std::slice::from_ref(member), &[&begin, GIVE_UP])
            }
            Step::FinishRestore(_) | Step::UndoRestore(_) => Vec::new(),
            Step::Usual(_) | Step::LookAgain | Step::WaitFor(_) | Step::Unblock | Step::Designate => Vec::new(),
        }
    }
}

impl LastResort {
    /// The command that carries it out; none while it is too soon to name one.
    pub fn command(&self) -> Option<Command> {
        match self {
            LastResort::Later(_) => None,
            LastResort::Force { force, maintained, .. } => {
                let all_the_same = if *maintained { " --during-maintenance" } else { "" };
                Some(Command { on: None, run: format!("/var/vcap/jobs/bootstrap/bin/run {force}{all_the_same}") })
            }
        }
    }
}

impl Scope {
    /// The command that ends a maintenance of this scope.
    pub fn ends_by(&self) -> String {
        match self {
            Scope::Cluster => "/var/vcap/jobs/maintenance/bin/run off".into(),
            Scope::Member(name) => format!("/var/vcap/jobs/maintenance/bin/run off --member {name}"),
        }
    }
}
