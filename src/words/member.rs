//! How one member is, in a sentence that goes on from its name.

use std::fmt;

use super::join::reason;
use super::{names, size};
use crate::cluster::diagnosis::{DiskFault, EvictedMember, Looked, MemberDiagnosis, MemberFinding, MemberGround};
use crate::cluster::doing::Running;
use crate::cluster::observation::StartMode;
use crate::cluster::observation::{Copying, PortAnswer, Standstill, WriteStall};

impl MemberDiagnosis {
    /// What is found of it, in a sentence.
    pub fn sentence(&self) -> String {
        match (&self.finding, &self.told_to) {
            (MemberFinding::Serves, Some(by)) => {
                format!("it serves, as it told {by}; it is not reached from here: the network here is at fault")
            }
            (finding, Some(by)) => format!("{finding} (told to {by}; it is not reached from here)"),
            (finding, None) => finding.to_string(),
        }
    }

    /// What it rests on, without what the sentence says already.
    pub fn details(&self) -> impl Iterator<Item = &MemberGround> {
        self.evidence.iter().filter(|ground| !self.finding.says(ground))
    }
}

impl MemberFinding {
    fn says(&self, ground: &MemberGround) -> bool {
        match (self, ground) {
            (MemberFinding::Down(Looked::After(detail)), MemberGround::Supervisor(same)) => detail == same,
            (MemberFinding::VotedOut { .. }, MemberGround::Supervisor(said)) => *said == Running::VotedOut.to_string(),
            (MemberFinding::OpeningSql { .. }, MemberGround::Supervisor(said)) => {
                *said == Running::Starts(StartMode::Join).to_string()
            }
            (MemberFinding::Another(why), MemberGround::Unseen(same)) => why == same,
            (MemberFinding::TlsFailure(line) | MemberFinding::Reversed(line), MemberGround::Log(same, _)) => {
                line == same
            }
            (MemberFinding::DiesAtStart { last_end: Some(end), .. }, MemberGround::LastEnd(same)) => end == same,
            (MemberFinding::Lost(by), MemberGround::NotReachedBy(same)) => by == same,
            (MemberFinding::JobsDown, MemberGround::Unseen(_) | MemberGround::GroupPort(_)) => true,
            (MemberFinding::AgentSilent { counted: true }, MemberGround::Counted) => true,
            (MemberFinding::AgentSilent { counted: false }, MemberGround::GroupPort(_)) => true,
            _ => false,
        }
    }
}

impl fmt::Display for MemberFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberFinding::Serves => f.write_str("it serves"),
            MemberFinding::Another(why) => f.write_str(why),
            MemberFinding::AgentUnusable => f.write_str("its agent answers, and the answer cannot be used"),
            MemberFinding::AgentSilent { counted: true } => {
                f.write_str("only its agent does not answer; it is in the primary component")
            }
            MemberFinding::AgentSilent { counted: false } => {
                f.write_str("only its agent does not answer; its mariadbd listens on the group port")
            }
            MemberFinding::JobsDown => {
                f.write_str("its VM answers, and neither agent nor mariadbd listens: its jobs do not run")
            }
            MemberFinding::ReachedBy(others) => {
                write!(
                    f,
                    "it is not reached from here, and {} can reach it: the network here is at fault",
                    names(others)
                )
            }
            MemberFinding::NobodyToAsk => f.write_str("it is not reached from here, and no other member can be asked"),
            MemberFinding::Lost(by) => write!(
                f,
                "it is reached neither from here nor by {}: its VM is gone, or the network to it is cut",
                names(by)
            ),
            MemberFinding::NoLog => f.write_str("there is no log of it, so nothing is known of it"),
            MemberFinding::DiskFull(fault) => fault.fmt(f),
            MemberFinding::Leaving => f.write_str("it is being stopped"),
            MemberFinding::VotedOut { succeeded_alone, unsupervised } => voted_out(f, *succeeded_alone, *unsupervised),
            MemberFinding::OutsideGalera => {
                f.write_str("it serves without Galera: what is written to it reaches no other member")
            }
            MemberFinding::NonPrimary => f.write_str("it runs without quorum and refuses statements (error 1047)"),
            MemberFinding::CutOff => f.write_str(
                "it runs without quorum, cut off from the members that have one; it rejoins once the network is back",
            ),
            MemberFinding::InNoGroup => f.write_str(
                "its mariadbd runs, and is in no group of members; it needs a restart, which galera-start does",
            ),
            MemberFinding::NoConnectionLeft { serves: true } => f.write_str(
                "it serves the clients that are connected, and has no connection left for others (error 1040)",
            ),
            MemberFinding::NoConnectionLeft { serves: false } => {
                f.write_str("it runs, and has no connection left (error 1040)")
            }
            MemberFinding::Hung => f.write_str("it takes connections and does not answer in time"),
            MemberFinding::Denied => f.write_str("it runs, and refuses the agent's user (error 1045)"),
            MemberFinding::Failing(why) => write!(f, "it answers with an error: {why}"),
            MemberFinding::NoStatus => f.write_str("it answers, and has no Galera status"),
            MemberFinding::GaleraSays(comment) => write!(f, "Galera calls its state {comment}"),
            MemberFinding::NotReady => f.write_str("wsrep_ready is OFF: it refuses statements"),
            MemberFinding::TransferFailed { needs_restart: true } => {
                f.write_str("its state transfer failed, and it needs a restart")
            }
            MemberFinding::TransferFailed { needs_restart: false } => {
                f.write_str("its state transfer failed, and it still waits for it")
            }
            MemberFinding::Receiving { full, still, copying } => {
                write!(f, "it receives {}", if *full == Some(true) { "a full copy (SST)" } else { "its state" })?;
                copying.map_or(Ok(()), |copying| write!(f, ", {copying}"))?;
                still.map_or(Ok(()), |seconds| write!(f, "; nothing has arrived for {seconds} s"))
            }
            MemberFinding::TransferStuck(Standstill { seconds, limit, full }) => write!(
                f,
                "nothing of its {} has arrived for {seconds} s; galera-start gives the transfer up after {limit} s, \
                 and restarts it",
                if *full == Some(true) { "full copy (SST)" } else { "state" }
            ),
            MemberFinding::Incremental { at, still } => incremental(f, *at, *still),
            MemberFinding::AsksForState => f.write_str("it is receiving its state"),
            MemberFinding::CatchingUp => f.write_str("it has its state and is catching up"),
            MemberFinding::Evicted(EvictedMember::Ended) => {
                f.write_str("the others evicted it before it ended; it may be started again")
            }
            MemberFinding::Evicted(then) => write!(
                f,
                "the others evicted it; it takes part again only after a restart, and {}",
                if *then == EvictedMember::Restarted {
                    "galera-start restarts it"
                } else {
                    "an operator must restart it, because galera-start does not run"
                }
            ),
            MemberFinding::WrongGroup => f.write_str("its peers are of a group of another name"),
            MemberFinding::TlsFailure(line) => write!(f, "it and its peers do not agree on TLS: {line}"),
            MemberFinding::Wedged { group, stale_view } => {
                let group = group.map_or(String::new(), |size| format!(" of {size}"));
                let stale = if *stale_view {
                    "; its saved view is older than another member's, which keeps the others from becoming primary"
                } else {
                    ""
                };
                write!(
                    f,
                    "it waits at start-up in a component{group} without quorum: port 4567 is open and 3306 is \
                     not{stale}; Galera has no time-out for that, and mariadbd ignores SIGTERM meanwhile"
                )
            }
            MemberFinding::LooksInVain(position) => {
                write!(f, "galera-start looks for its position once more, which failed before: {position}")
            }
            MemberFinding::FindingPosition => f.write_str("galera-start is finding its position"),
            MemberFinding::OpeningSql { .. } => f.write_str("its mariadbd was started and has not opened SQL yet"),
            MemberFinding::Desynced => f.write_str(
                "it was desynced by hand (wsrep_desync = ON): it may fall behind without holding up the others",
            ),
            MemberFinding::Gives => f.write_str("it gives its state to another member, or to a backup"),
            MemberFinding::GivesNothing(Standstill { seconds, limit, .. }) => write!(
                f,
                "its transfer has sent nothing for {seconds} s; galera-start ends it after {limit} s, and this member \
                 is Synced again"
            ),
            MemberFinding::Locked { queue } => write!(
                f,
                "no member joins from it: a backup, or a session with a global read lock (FLUSH TABLES WITH READ \
                 LOCK), holds it{}",
                queued(*queue)
            ),
            MemberFinding::RejectsQueries => f.write_str("wsrep_reject_queries turns clients away"),
            MemberFinding::WritesStalled(stall) => stalled(f, stall),
            MemberFinding::TablesMissing(tables) => write!(
                f,
                "{}: the file of this table is missing here. After the first write to it, the others vote this member \
                 out",
                names(tables)
            ),
            MemberFinding::ReadOnly => f.write_str("read_only is ON"),
            MemberFinding::Paces { queue, disk_ms } => {
                write!(f, "all others wait for it{}", queued(*queue))?;
                disk_ms.map_or(Ok(()), |took| write!(f, "; its disk is slow: {took} ms for a small write and its sync"))
            }
            MemberFinding::Late(times) => write!(f, "it serves, and was late {times} times: look at its link"),
            MemberFinding::Held(hold) => {
                write!(f, "held by {} for {} s more: {}", hold.owner, hold.seconds, hold.reason)
            }
            MemberFinding::MayNotJoin(no) => f.write_str(&reason(no)),
            MemberFinding::Reversed(line) => write!(
                f,
                "it is ahead of the cluster: Galera found out, aborted, and zeroed its position; its data is still \
                 there ({line})"
            ),
            MemberFinding::DiesAtStart { times, last_end } => {
                write!(f, "its mariadbd died {times} times in a row before it was Synced")?;
                last_end.as_ref().map_or(Ok(()), |end| write!(f, ", at last with: {end}"))
            }
            MemberFinding::PositionUnknown(why) => f.write_str(why),
            MemberFinding::NoData => f.write_str("it has no data: its disk is new, or another one than before"),
            MemberFinding::GarbledView(why) => write!(f, "{why}; it counts as none"),
            MemberFinding::BeyondIst(oldest) => {
                write!(f, "it lacks transactions older than {oldest}, the oldest that IST can bring: it needs an SST")
            }
            MemberFinding::Behind(by) => {
                write!(f, "it is {by} transaction{} behind another member", if *by == 1 { "" } else { "s" })
            }
            MemberFinding::OlderView => f.write_str("its saved view is older than another member's"),
            MemberFinding::Down(Looked::After(detail)) => write!(f, "its mariadbd is down; galera-start: {detail}"),
            MemberFinding::Down(Looked::AfterByNobody(why)) => write!(f, "its mariadbd does not run; {why}"),
        }
    }
}

impl fmt::Display for DiskFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const HALTS: &str = "a member that cannot write can halt all others";
        match self {
            DiskFault::NoWrite(fault) => write!(f, "{fault}; {HALTS}"),
            DiskFault::Full(left) => write!(f, "the persistent disk has {left} bytes left; {HALTS}"),
            DiskFault::NoTemporaryFiles(fault) => {
                write!(f, "{fault}; statements that need a temporary file fail")
            }
            DiskFault::NoLogs(fault) => write!(f, "{fault}; scripts of state transfers end where they log"),
        }
    }
}

/// A queue may be empty at the moment at which it is read, which says nothing.
fn queued(queue: u64) -> String {
    if queue == 0 { String::new() } else { format!("; {queue} transactions are queued here") }
}

fn voted_out(f: &mut fmt::Formatter<'_>, succeeded_alone: bool, unsupervised: bool) -> fmt::Result {
    f.write_str(
        "the others voted it out: its data differs from theirs, and the minority may be right; its data is kept until \
         an operator decides",
    )?;
    // Galera counts members, and not what they say.
    if succeeded_alone {
        f.write_str(
            ". It carried out what the others failed at: look what they failed with (\"initiates vote\" in \
             mariadb.err.log). Where their disks were full, say, it has what clients were told is committed, and they \
             do not",
        )?;
    }
    if unsupervised {
        f.write_str(". galera-start does not run, and is needed for that: `monit start mariadb` first")?;
    }
    Ok(())
}

impl fmt::Display for Copying {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match (self.percent(), self.of) {
            (Some(percent), Some(of)) => write!(f, "{percent} % of {}", size(of))?,
            _ => write!(f, "{} so far", size(self.bytes))?,
        }
        self.minutes_left().map_or(Ok(()), |minutes| write!(f, ", about {minutes} min more"))
    }
}

/// Only what it has missed: how far that is, and whether it goes on.
fn incremental(f: &mut fmt::Formatter<'_>, at: Option<(u64, u64)>, still: Option<Standstill>) -> fmt::Result {
    let far = at.map_or(String::new(), |(own, all)| format!(" at {own} of {all}"));
    match still {
        None => write!(f, "it receives what it has missed (IST){far}"),
        Some(still) => write!(
            f,
            "IST stands{far} for {} s: is port 4568 open between it and the others? galera-start gives it up after {} \
             s, and restarts it",
            still.seconds, still.limit
        ),
    }
}

/// Writes that do not get through; what they wait for, and who may be behind it.
fn stalled(f: &mut fmt::Formatter<'_>, of: &WriteStall) -> fmt::Result {
    write!(f, "writes have not got through for {} s: {}", of.seconds, of.waits)?;
    match (&of.behind, of.before.as_slice()) {
        (Some(behind), _) => write!(f, ", and waits for {behind}, which is at work"),
        (None, []) => Ok(()),
        (None, before) if of.sure => write!(f, "; the lock is held by session {}", before.join("; ")),
        (None, before) => write!(f, "; a guess: one of these sessions may hold the lock: {}", before.join("; ")),
    }
}

impl fmt::Display for MemberGround {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberGround::StandsAt(standing) => write!(f, "stands at {standing}"),
            MemberGround::Supervisor(detail) => write!(f, "galera-start: {detail}"),
            MemberGround::LastEnd(end) => write!(f, "mariadbd last ended with: {end}"),
            MemberGround::Log(line, 1) => write!(f, "log: {line}"),
            MemberGround::Log(line, times) => write!(f, "log, {times} times: {line}"),
            MemberGround::Unseen(why) => f.write_str(why),
            MemberGround::GroupPort(answer) => f.write_str(match answer {
                PortAnswer::Open => "its group port, asked from here: open",
                PortAnswer::Refused => "its group port, asked from here: refused",
                PortAnswer::Silent => "its group port, asked from here: silent",
            }),
            MemberGround::ReachedBy(who) => write!(f, "reached by {}", names(who)),
            MemberGround::NotReachedBy(who) => write!(f, "not reached by {}", names(who)),
            MemberGround::Counted => f.write_str("the primary component counts it as a member"),
            MemberGround::Earlier(seconds, then) => write!(f, "{seconds} s earlier it was {}: {then}", then.code()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::every;

    #[test]
    // K16: how far a copy is, and how long it takes, is what is asked first at night.
    fn k16_how_far_a_copy_has_come() {
        const GIB: u64 = 1 << 30;
        let rows = [
            (14 * GIB, Some(40 * GIB), 600, "35 % of 40 GiB, about 19 min more"),
            (13 * GIB, Some(40 * GIB), 5, "30 % of 40 GiB"),
            (41 * GIB, Some(40 * GIB), 600, "95 % of 40 GiB, about 1 min more"),
            (0, Some(40 * GIB), 600, "0 % of 40 GiB"),
            (300 << 20, None, 600, "300 MiB so far"),
            (300 << 20, Some(0), 600, "300 MiB so far"),
            (u64::MAX, Some(u64::MAX), u64::MAX, "95 % of 17179869183 GiB, about 1 min more"),
        ];
        every(rows, |(bytes, of, seconds, expected)| {
            assert_eq!(Copying { bytes, of, seconds }.to_string(), expected);
        });
    }
}
