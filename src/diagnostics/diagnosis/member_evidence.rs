//! Facts that support the diagnosis of a member. Each is rendered as one line of the status page.

use std::fmt;

use protocol::format::format_names;
use protocol::types::observation::PortProbe;
use protocol::types::position_status::PositionStatus;

use super::member_finding::MemberFinding;

/// A fact that supports the diagnosis of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberEvidence {
    Position(PositionStatus),
    /// The status message of the member's supervisor.
    SupervisorDetail(String),
    /// The exit status of the member's last `mariadbd` process that crashed.
    LastExit(String),
    /// A notable error log line and its number of occurrences.
    ErrorLogLine(String, u32),
    /// The error from polling the member's agent.
    Unreachable(String),
    /// Result of connecting to the member's Galera port from this VM.
    GaleraPortProbe(PortProbe),
    /// Peers that can connect to the member.
    ReachableFrom(Vec<String>),
    /// Peers that cannot connect to the member.
    UnreachableFrom(Vec<String>),
    InPrimaryComponent,
    /// The member's different finding in the previous poll, and how many seconds earlier that poll was taken.
    PreviousFinding(u64, Box<MemberFinding>),
}

impl fmt::Display for MemberEvidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberEvidence::Position(position_status) => write!(f, "at position {position_status}"),
            MemberEvidence::SupervisorDetail(detail) => write!(f, "galera-start: {detail}"),
            MemberEvidence::LastExit(end) => write!(f, "last mariadbd crash: {end}"),
            MemberEvidence::ErrorLogLine(line, 1) => write!(f, "log: {line}"),
            MemberEvidence::ErrorLogLine(line, times) => write!(f, "log, {times} times: {line}"),
            MemberEvidence::Unreachable(reason) => f.write_str(reason),
            MemberEvidence::GaleraPortProbe(answer) => f.write_str(match answer {
                PortProbe::Open => "Galera port, probed from this VM: open",
                PortProbe::Refused => "Galera port, probed from this VM: refused",
                PortProbe::NoResponse => "Galera port, probed from this VM: no response",
            }),
            MemberEvidence::ReachableFrom(members) => write!(f, "reachable from {}", format_names(members)),
            MemberEvidence::UnreachableFrom(members) => write!(f, "not reachable from {}", format_names(members)),
            MemberEvidence::InPrimaryComponent => f.write_str("this member is still in the primary component's view"),
            MemberEvidence::PreviousFinding(seconds, then) => {
                write!(f, "{seconds} s earlier the diagnosis was {}: {then}", then.code())
            }
        }
    }
}
