//! The page of an incident report, and what is missing in it.

use std::fmt::{self, Write as _};
use std::path::Path;

use diagnostics::backup_summary;
use diagnostics::diagnosis::Diagnosis;
use galera::timestamp::Timestamp;
use protocol::member_table;
use protocol::text::wrap_indented;
use protocol::types::member::ClusterTopology;
use protocol::types::observation::{PeerStatus, PortProbe};

/// All of `report.txt` that comes before the timeline.
pub struct IncidentSummary<'a> {
    /// The cluster's name.
    pub cluster: &'a str,
    /// When it was asked for.
    pub requested_at: Timestamp,
    /// By whom.
    pub requested_by: &'a str,
    /// From when to when.
    pub window: (Timestamp, Timestamp),
    /// What was seen.
    pub peers: &'a [PeerStatus],
    /// What was judged of it.
    pub diagnosis: &'a Diagnosis,
    /// What [`matrix`] gave.
    pub connectivity_matrix: &'a str,
    /// What is missing, one thing a line.
    pub gaps: &'a str,
}

impl fmt::Display for IncidentSummary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            cluster,
            requested_at,
            requested_by,
            window: (from, to),
            peers,
            diagnosis,
            connectivity_matrix,
            gaps,
        } = self;
        writeln!(f, "Incident report of cluster {cluster}, {requested_at} UTC")?;
        writeln!(f, "{}\n", wrap_indented("", &format!("asked for by {requested_by}; window {from} to {to} UTC")))?;
        writeln!(f, "{}\n\n{diagnosis}\n", member_table::render_member_table(peers))?;
        let backups: String = backup_summary::render_backup_section(peers, diagnosis.code)
            .iter()
            .map(|line| wrap_indented("", line) + "\n")
            .collect();
        if !backups.is_empty() {
            writeln!(f, "Backups\n{backups}")?;
        }
        writeln!(f, "Who reaches whom\n{connectivity_matrix}")?;
        let missing: String = gaps.lines().map(|line| wrap_indented("", line) + "\n").collect();
        writeln!(f, "What could not be had\n{missing}")
    }
}

/// The heading of the timeline, of which so many lines were `cut`.
pub fn timeline_heading(omitted_lines: usize) -> String {
    if omitted_lines > 0 {
        format!("Timeline (its first {omitted_lines} lines are in timeline.txt)")
    } else {
        "Timeline".into()
    }
}

/// Who reaches whom, agent port and group port.
pub fn render_connectivity_matrix(cluster: &ClusterTopology, peers: &[PeerStatus]) -> String {
    let label = |probe: PortProbe| match probe {
        PortProbe::Open => "open",
        PortProbe::Refused => "refused",
        PortProbe::NoResponse => "silent",
    };
    let width = cluster.members.iter().map(|m| m.name.chars().count()).max().unwrap_or_default().max(8);
    let mut out = format!("{:width$}  (agent/group port)\n", "from");
    for peer in peers {
        let _ = write!(out, "{:width$}", peer.member.name);
        match peer.observation() {
            None => out.push_str("  not reachable"),
            Some(observation) => {
                for link in &observation.peer_ports {
                    let _ = write!(out, "  {} {}/{}", link.name, label(link.agent), label(link.galera));
                }
            }
        }
        out.push('\n');
    }
    out
}

/// What a report lacks, or where it may mislead.
pub enum ReportGap<'a> {
    /// It is whole.
    Nothing,
    /// A member's files did not come; why.
    MemberFilesMissing(&'a str),
    /// A member was not seen; why.
    ObservationMissing(&'a dyn fmt::Display),
    /// The own VM was read directly.
    CollectedLocally,
    /// That did not come to its end.
    LocalCollectionTruncated,
    /// This member's clock is off by so many seconds; whether it is ahead.
    ClockSkew(&'a str, u64, bool),
    /// A member had more than so many bytes.
    MemberReportTruncated(u64),
    /// The server was not asked; why.
    SqlUnavailable(&'a dyn fmt::Display),
    /// A log does not exist.
    FileMissing,
    /// A log had more than so many bytes.
    LogTruncated(&'a dyn fmt::Display),
    /// This file was not read to its end.
    FileTruncated(&'a Path),
}

impl fmt::Display for ReportGap<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => write!(f, "everything was had"),
            Self::MemberFilesMissing(reason) => write!(f, "its agent's part: {reason}"),
            Self::ObservationMissing(reason) => write!(f, "its observation: {reason}"),
            Self::CollectedLocally => write!(f, "so this VM was looked at without it"),
            Self::LocalCollectionTruncated => write!(f, "it was cut"),
            Self::ClockSkew(name, seconds, ahead) => write!(
                f,
                "the clock of {name} is about {seconds} s {} the one of this VM",
                if *ahead { "ahead of" } else { "behind" }
            ),
            Self::MemberReportTruncated(bytes) => write!(f, "the report of this member was cut at {bytes} bytes"),
            Self::SqlUnavailable(reason) => write!(f, "SQL does not answer: {reason}"),
            Self::FileMissing => write!(f, "there is no such file"),
            Self::LogTruncated(max_bytes) => write!(f, "only its newest {max_bytes} bytes of this time are here"),
            Self::FileTruncated(path) => write!(f, "{} was cut", path.display()),
        }
    }
}

/// What `galera-ctl report` says around the page.
pub enum ReportMessage<'a> {
    /// It runs on this instance.
    RequestedBy(&'a str),
    /// So many members are asked, for that window.
    Collecting(usize, Timestamp, Timestamp),
    /// The page, the bundle, and its folder.
    Done(&'a str, &'a Path, &'a Path),
}

impl fmt::Display for ReportMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RequestedBy(instance) => write!(f, "galera-ctl report on {instance}"),
            Self::Collecting(members, from, to) => {
                write!(f, "collecting from {members} members, {from} to {to} UTC ...")
            }
            Self::Done(summary, bundle, dir) => write!(
                f,
                "{summary}\nEverything:\n  {}\nTimeline:\n  {}/timeline.html",
                bundle.display(),
                dir.display()
            ),
        }
    }
}
