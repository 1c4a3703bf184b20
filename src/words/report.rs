//! The page of an incident report, and what is missing in it.

use std::fmt::{self, Write as _};
use std::path::Path;

use super::table;
use crate::cluster::diagnosis::Diagnosis;
use crate::cluster::member::Cluster;
use crate::cluster::observation::{MemberView, PortAnswer};
use crate::galera::moment::Moment;
use crate::text::wrapped;

/// All of `report.txt` that comes before the timeline.
pub struct Summary<'a> {
    /// The cluster's name.
    pub cluster: &'a str,
    /// When it was asked for.
    pub at: Moment,
    /// By whom.
    pub asked_by: &'a str,
    /// From when to when.
    pub window: (Moment, Moment),
    /// What was seen.
    pub views: &'a [MemberView],
    /// What was judged of it.
    pub diagnosis: &'a Diagnosis,
    /// What [`matrix`] gave.
    pub matrix: &'a str,
    /// What is missing, one thing a line.
    pub missing: &'a str,
}

impl fmt::Display for Summary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster, at, asked_by, window: (from, to), views, diagnosis, matrix, missing } = self;
        writeln!(f, "Incident report of cluster {cluster}, {at} UTC")?;
        writeln!(f, "{}\n", wrapped("", &format!("asked for by {asked_by}; window {from} to {to} UTC")))?;
        writeln!(f, "{}\n\n{diagnosis}\n", table::of(views))?;
        let backups: String = super::backup::protection::section(views, diagnosis.code)
            .iter()
            .map(|line| wrapped("", line) + "\n")
            .collect();
        if !backups.is_empty() {
            writeln!(f, "Backups\n{backups}")?;
        }
        writeln!(f, "Who reaches whom\n{matrix}")?;
        let missing: String = missing.lines().map(|line| wrapped("", line) + "\n").collect();
        writeln!(f, "What could not be had\n{missing}")
    }
}

/// The heading of the timeline, of which so many lines were `cut`.
pub fn timeline_heading(cut: usize) -> String {
    if cut > 0 { format!("Timeline (its first {cut} lines are in timeline.txt)") } else { "Timeline".into() }
}

/// Who reaches whom, agent port and group port.
pub fn matrix(cluster: &Cluster, views: &[MemberView]) -> String {
    let word = |answer: PortAnswer| match answer {
        PortAnswer::Open => "open",
        PortAnswer::Refused => "refused",
        PortAnswer::Silent => "silent",
    };
    let wide = cluster.members.iter().map(|m| m.name.chars().count()).max().unwrap_or_default().max(8);
    let mut out = format!("{:wide$}  (agent/group port)\n", "from");
    for view in views {
        let _ = write!(out, "{:wide$}", view.member.name);
        match view.seen() {
            None => out.push_str("  not reachable"),
            Some(seen) => {
                for peer in &seen.peers {
                    let _ = write!(out, "  {} {}/{}", peer.name, word(peer.agent), word(peer.galera));
                }
            }
        }
        out.push('\n');
    }
    out
}

/// What a report lacks, or where it may mislead.
pub enum Gap<'a> {
    /// It is whole.
    Nothing,
    /// A member's files did not come; why.
    Part(&'a str),
    /// A member was not seen; why.
    Observation(&'a dyn fmt::Display),
    /// The own VM was read directly.
    LookedHere,
    /// That did not come to its end.
    Cut,
    /// This member's clock is off by so many seconds; whether it is ahead.
    Clock(&'a str, u64, bool),
    /// A member had more than so many bytes.
    PartCut(u64),
    /// The server was not asked; why.
    NoSql(&'a dyn fmt::Display),
    /// A log does not exist.
    NoFile,
    /// A log had more than so many bytes.
    OnlyNewest(&'a dyn fmt::Display),
    /// This file was not read to its end.
    FileCut(&'a Path),
}

impl fmt::Display for Gap<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => write!(f, "everything was had"),
            Self::Part(why) => write!(f, "its agent's part: {why}"),
            Self::Observation(why) => write!(f, "its observation: {why}"),
            Self::LookedHere => write!(f, "so this VM was looked at without it"),
            Self::Cut => write!(f, "it was cut"),
            Self::Clock(name, seconds, ahead) => write!(
                f,
                "the clock of {name} is about {seconds} s {} the one of this VM",
                if *ahead { "ahead of" } else { "behind" }
            ),
            Self::PartCut(bytes) => write!(f, "the report of this member was cut at {bytes} bytes"),
            Self::NoSql(why) => write!(f, "SQL does not answer: {why}"),
            Self::NoFile => write!(f, "there is no such file"),
            Self::OnlyNewest(most) => write!(f, "only its newest {most} bytes of this time are here"),
            Self::FileCut(path) => write!(f, "{} was cut", path.display()),
        }
    }
}

/// What `galera-ctl report` says around the page.
pub enum Told<'a> {
    /// It runs on this instance.
    AskedBy(&'a str),
    /// So many members are asked, for that window.
    Collects(usize, Moment, Moment),
    /// The page, the bundle, and its folder.
    Done(&'a str, &'a Path, &'a Path),
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AskedBy(instance) => write!(f, "galera-ctl report on {instance}"),
            Self::Collects(members, from, to) => write!(f, "collecting from {members} members, {from} to {to} UTC ..."),
            Self::Done(summary, bundle, folder) => write!(
                f,
                "{summary}\nEverything:\n  {}\nTimeline:\n  {}/timeline.html",
                bundle.display(),
                folder.display()
            ),
        }
    }
}
