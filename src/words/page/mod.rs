//! All of a diagnosis on a page, for somebody who was woken: what is wrong, what to do (what happens automatically,
//! what to do first, the last resort, what never to do), since when, who has the newest data. Then the facts.

pub mod document;
mod newest;
mod paint;
mod reach;
mod tables;
pub mod web;

#[cfg(test)]
mod tests;

use std::fmt::Write as _;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

pub use self::document::Document;
pub use self::paint::Paint;
use super::backup::protection;
use super::{alike, capital};
use crate::cluster::arbitration::ArbitratorWord;
use crate::cluster::diagnosis::{
    ClusterCode, Confidence, Diagnosis, Ground, MemberCode, MemberDiagnosis, MemberGround,
};
use crate::cluster::member::listed;
use crate::cluster::observation::MemberView;
use crate::text::wrapped;

/// What a page is made of.
#[derive(Debug)]
pub struct Page<'a> {
    /// The cluster's name.
    pub cluster: &'a str,
    /// From where it was looked.
    pub from: &'a str,
    /// When.
    pub at: SystemTime,
    /// What was concluded.
    pub diagnosis: &'a Diagnosis,
    /// What was seen.
    pub views: &'a [MemberView],
}

impl Page<'_> {
    /// The text, at most 80 columns wide except where a word is longer.
    pub fn text(&self, paint: Paint) -> String {
        let found = self.diagnosis;
        let mut page = paint.verdict(found.class, &wrapped("", &self.title()));
        let mut section = |heading: &str, lines: &[String]| {
            if !lines.is_empty() {
                let _ = write!(page, "\n\n{}", paint.heading(heading));
                for line in lines {
                    let _ = write!(page, "\n{line}");
                }
            }
        };
        section(if found.code == ClusterCode::Healthy { "State" } else { "What is wrong" }, &self.wrong());
        section("What to do", &found.advice.lines());
        section("Since when", &self.since());
        section("Who has the newest data", &prose(newest::lines(self.views, &self.apart())));
        section("Backups", &prose(protection::section(self.views, found.code)));
        section("Members", &indented(tables::running(self.views)));
        section("Arbitrators", &prose(self.arbitrators()));
        section("Disks", &indented(tables::disks(self.views)));
        section(
            "Who reaches whom",
            &[indented(reach::among(self.views)), prose(reach::from_here(self.views))].concat(),
        );
        section("Unhealthy members", &self.unwell());
        section("Warnings", &self.warnings());
        page
    }

    /// Who diverged from the others, with numbers that the others have for something else.
    fn apart(&self) -> Vec<&str> {
        let split = matches!(self.diagnosis.code, ClusterCode::SplitBrain | ClusterCode::DivergentHistories);
        let apart = self.diagnosis.members.iter().filter(|m| split || m.code == MemberCode::AheadOfCluster);
        apart.map(|m| m.name.as_str()).collect()
    }

    fn title(&self) -> String {
        let seen = self.views.iter().filter_map(MemberView::seen);
        let primary = seen.clone().filter(|o| o.wsrep.as_ref().is_some_and(|w| w.is_primary())).count();
        format!(
            "{}: {} ({}). {} expected, {} reachable, {primary} primary. From {} at {}",
            self.cluster,
            self.diagnosis.code,
            self.diagnosis.class.words(),
            self.views.len(),
            seen.count(),
            self.from,
            humantime::format_rfc3339_seconds(self.at)
        )
    }

    fn wrong(&self) -> Vec<String> {
        let found = self.diagnosis;
        let sure = (found.confidence != Confidence::Certain).then(|| format!("How sure: {}", found.confidence));
        let mut lines = prose(std::iter::once(found.finding.to_string()).chain(sure));
        // What has a section of its own below is not said twice.
        let below = |ground: &&Ground| match ground {
            Ground::Unwell(_) | Ground::StandsAt(..) | Ground::Unseen(..) | Ground::Cut(_) => true,
            Ground::Log(member, line) => {
                let tells = |ground: &MemberGround| matches!(ground, MemberGround::Log(same, _) if same == line);
                found
                    .members
                    .iter()
                    .any(|m| m.name == *member && m.code != MemberCode::MemberOk && m.details().any(tells))
            }
            _ => false,
        };
        lines.extend(
            found.evidence.iter().filter(|ground| !below(ground)).map(|ground| wrapped("  ", &format!("- {ground}"))),
        );
        lines
    }

    fn since(&self) -> Vec<String> {
        prose([match self.diagnosis.since_seconds {
            None => "unknown (not recorded)".to_owned(),
            Some(seconds) => {
                let when = self.at.checked_sub(Duration::from_secs(seconds)).filter(|when| *when >= UNIX_EPOCH);
                let when = when.unwrap_or(self.at);
                format!("{}: for {} at least", humantime::format_rfc3339_seconds(when), tables::long(seconds))
            }
        }])
    }

    /// What the members heard of each; the word of one that it votes with counts first.
    fn arbitrators(&self) -> Vec<String> {
        let mut words: Vec<&ArbitratorWord> =
            self.views.iter().filter_map(MemberView::seen).flat_map(|o| &o.arbitrators).collect();
        words.sort_by_key(|word| (&word.name, !word.votes(), word.seen.is_none()));
        words.dedup_by_key(|word| &word.name);
        let told = |word: &ArbitratorWord| match (&word.seen, &word.why_unseen) {
            (Some(seen), _) => match seen.component.filter(|_| word.votes()) {
                Some(component) => format!("{} votes in a primary component of {}", word.name, component.voters),
                None => format!("{} does not vote: {}", word.name, seen.detail),
            },
            (None, why) => format!("{} is not reachable: {}", word.name, why.as_deref().unwrap_or("no answer")),
        };
        words.into_iter().map(told).collect()
    }

    fn unwell(&self) -> Vec<String> {
        let unwell = self.diagnosis.members.iter().filter(|m| m.code != MemberCode::MemberOk);
        // Where they stand, and who reaches them, have sections of their own.
        let above = |ground: &MemberGround| {
            matches!(ground, MemberGround::StandsAt(_) | MemberGround::ReachedBy(_) | MemberGround::NotReachedBy(_))
        };
        let said = |m: &MemberDiagnosis| {
            let more =
                m.details().filter(|ground| !above(ground)).map(|ground| wrapped("    ", &format!("- {ground}")));
            (m.code, m.sentence(), more.collect::<Vec<_>>())
        };
        let mut lines = Vec::new();
        for (members, (code, sentence, more)) in alike(unwell, said) {
            let since = members.iter().map(|m| m.since_seconds).min().flatten();
            let since = since.map_or(String::new(), |s| format!(" (for {} at least)", tables::brief(s)));
            let who = listed(members.iter().map(|m| m.name.as_str()));
            lines.push(wrapped("  ", &format!("{who}: {code}: {sentence}{since}")));
            lines.extend(more);
        }
        lines
    }

    fn warnings(&self) -> Vec<String> {
        self.diagnosis.warnings.iter().map(|w| wrapped("  ", &format!("{}: {w}", w.code()))).collect()
    }
}

fn prose(lines: impl IntoIterator<Item = String>) -> Vec<String> {
    lines.into_iter().map(|line| wrapped("  ", &capital(&line))).collect()
}

fn indented(lines: Vec<String>) -> Vec<String> {
    lines.into_iter().map(|line| format!("  {line}")).collect()
}
