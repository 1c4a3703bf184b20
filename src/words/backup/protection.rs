//! How well the cluster is protected, for pages that are about something else.

use std::fmt::{self, Display};

use super::RUN;
use crate::cluster::backup::protection::{Brief, Failure, Protection, Shipping};
use crate::cluster::diagnosis::ClusterCode::{
    self, DivergentHistories, MinorityOnly, NoRecoverablePosition, PartialKnowledge,
};
use crate::cluster::observation::MemberView;
use crate::galera::moment::in_words;

pub(in crate::words) fn age(seconds: u64) -> String {
    in_words(seconds.max(1).saturating_mul(1000))
}

fn of(views: &[MemberView]) -> Option<Protection<'_>> {
    Protection::of(views.iter().filter_map(MemberView::seen))
}

fn named(all: &Protection, it: &Brief) -> String {
    let other = if all.is_of_other_history(it) { ", of another history" } else { "" };
    format!("{} ({} old, seqno {}{other})", it.name, age(it.seconds), it.position.seqno())
}

fn newest(all: &Protection) -> String {
    match all.best().map(|(_, it)| it) {
        Some(it) if all.is_of_other_history(it) => {
            format!("No backup has the cluster's present data. The store has {}.", named(all, it))
        }
        Some(it) if it.proven => format!("The newest proven backup is {}.", named(all, it)),
        Some(it) => format!("No backup of the cluster's data is proven. The newest is {}.", named(all, it)),
        None => "No member sees a backup.".into(),
    }
}

fn way_back(all: &Protection) -> Option<String> {
    let (member, it) = all.best()?;
    // To its end it has the mistake for which a person restored.
    if all.is_of_other_history(it) {
        return Some(format!("Choose with care before you restore. The list, on {member}: `{RUN} list`"));
    }
    let logs =
        if it.has_point && all.said.iter().any(|(_, it)| it.shipping != Shipping::Off) { " --to-end" } else { "" };
    Some(format!(
        "Restore it only if no member's data is of use. The plan, on {member}: `{RUN} restore {}{logs}`",
        it.name
    ))
}

/// The newest proven backup and the reach of the logs; where data may be lost, the way back too. Nothing where no
/// job `backup` runs.
pub fn summary(views: &[MemberView], code: ClusterCode) -> Option<String> {
    let all = of(views)?;
    let shipped = all.shipped_seconds().filter(|_| all.best().is_some_and(|(_, it)| !all.is_of_other_history(it)));
    let logs = shipped.map(|seconds| format!("Logs were shipped {} ago.", age(seconds)));
    let back = way_back(&all)
        .filter(|_| matches!(code, NoRecoverablePosition | DivergentHistories | MinorityOnly | PartialKnowledge));
    Some([Some(newest(&all)), logs, back].into_iter().flatten().collect::<Vec<_>>().join(" "))
}

/// The same, and the newest backups, a line each.
pub fn section(views: &[MemberView], code: ClusterCode) -> Vec<String> {
    let Some(all) = of(views) else { return Vec::new() };
    let mut kept: Vec<&Brief> = all.said.iter().flat_map(|(_, it)| &it.kept).collect();
    kept.sort_by(|a, b| b.name.cmp(&a.name));
    kept.dedup_by_key(|it| &it.name);
    let row = |it: &Brief| format!("- {}: {}", named(&all, it), if it.proven { "proven" } else { "not proven" });
    summary(views, code).into_iter().chain(kept.into_iter().map(row)).collect()
}

/// For a person who is about to give data up (G14).
pub fn before_abandoning(views: &[MemberView]) -> String {
    summary(views, DivergentHistories).unwrap_or_else(|| "No backup is known: job backup runs on no member.".into())
}

impl Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = if self.why.is_empty() { "the run was killed" } else { &self.why };
        write!(f, "failed to {}: {why}", self.task)
    }
}

impl Display for Shipping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.write_str("ship_logs is off"),
            Self::StandsBy => f.write_str("stands by, or waits for its server or the store"),
            Self::Ships => f.write_str("ships"),
            Self::NoBackup => f.write_str("there is no backup yet that logs could follow"),
            Self::Lacks { backup } => write!(f, "its binary log lacks transactions after backup {backup}"),
            Self::Altered { backup } => {
                write!(f, "it has changed a table alone after backup {backup}, and waits for a new one")
            }
            Self::Fails { why } => f.write_str(why),
        }
    }
}
