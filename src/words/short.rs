//! A diagnosis in short, on 80 columns: what `galera-ctl status` says.

use std::fmt;

use super::backup::protection;
use super::{alike, table};
use crate::cluster::diagnosis::{
    Class, ClusterCode, Confidence, Diagnosis, Looked, MemberCode, MemberDiagnosis, MemberFinding, Warning,
};
use crate::cluster::member::listed;
use crate::cluster::observation::{Certificate, MemberView};
use crate::text::{WIDTH, wrapped};

/// The table and the diagnosis. On a screen of so many `rows`, members and warnings give way from the end, then the
/// table; the verdict and the advice never do. Where there is no screen, nothing is left out: a script may look for a
/// warning.
pub fn status(views: &[MemberView], found: &Diagnosis, rows: Option<usize>) -> String {
    let table = table::of(views);
    let hint =
        if found.needs_second_look { "\nOne look is not enough for this: galera-ctl diagnose takes two." } else { "" };
    let backups =
        protection::summary(views, found.code).map(|it| format!("\n{}", wrapped("", &it))).unwrap_or_default();
    let whole = format!("{table}\n{found}{backups}{}{hint}", certificates(views, found).unwrap_or_default());
    // The last row is the prompt's.
    let fits = |text: &String| rows.is_none_or(|rows| height(text) < rows);
    if fits(&whole) {
        return whole;
    }
    let (verdict, notes) = (found.verdict(), found.notes());
    let page = |above: &str, shown: usize| {
        let told: String = notes.iter().take(shown).map(|note| format!("\n{note}")).collect();
        let warnings = match found.warnings.len().min(notes.len() - shown) {
            0 => String::new(),
            1 => ", with 1 warning".into(),
            more => format!(", with {more} warnings"),
        };
        format!("{above}{verdict}{told}{hint}\nThe rest{warnings}: galera-ctl diagnose")
    };
    let most = |above: &str| (0..=notes.len()).rev().map(|shown| page(above, shown)).find(fits);
    most(&format!("{table}\n")).or_else(|| most("")).unwrap_or_else(|| page("", 0))
}

/// The days that are left, where no warning tells them: so a person sees that a renewal was deployed.
fn certificates(views: &[MemberView], found: &Diagnosis) -> Option<String> {
    let all = views.iter().filter_map(|view| view.seen()?.host.certificate.as_ref());
    let first = all.min_by_key(|it| it.days_left)?;
    let warned = found.warnings.iter().any(|it| matches!(it, Warning::CertificateEnds(..)));
    (!warned).then(|| format!("\n{}", wrapped("", &format!("First certificate to end: {first}."))))
}

impl fmt::Display for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.days_left {
            ..0 => write!(f, "{} has ended", self.property),
            0 => write!(f, "{} ends today", self.property),
            1 => write!(f, "{} ends tomorrow", self.property),
            left => write!(f, "{} ends in {left} days", self.property),
        }
    }
}

/// The rows that a text takes: the terminal folds a command that is wider than it.
fn height(text: &str) -> usize {
    text.lines().map(|line| line.chars().count().div_ceil(WIDTH).max(1)).sum()
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.verdict())?;
        self.notes().iter().try_for_each(|note| write!(f, "\n{note}"))
    }
}

impl Diagnosis {
    /// The same without advice.
    pub fn findings(&self) -> String {
        [vec![self.headline()], self.notes()].concat().join("\n")
    }

    fn headline(&self) -> String {
        let sure = match self.confidence {
            Confidence::Certain => String::new(),
            other => format!(" ({other})"),
        };
        wrapped("", &format!("{}: {}{sure}.", self.code, self.finding))
    }

    /// What it is, and what to do.
    fn verdict(&self) -> String {
        let mut lines = vec![self.headline()];
        if self.code != ClusterCode::Healthy {
            lines.extend(self.advice.lines());
        }
        lines.join("\n")
    }

    /// The unhealthy members, then the warnings.
    fn notes(&self) -> Vec<String> {
        // Where no member is primary, all wait for what was just said of the cluster.
        let down = matches!(self.class, Class::DownRecoverable | Class::DownNeedsPerson);
        let said = |member: &MemberDiagnosis| {
            let sentence = match &member.finding {
                MemberFinding::Down(Looked::After(_)) if down => "its mariadbd is down, and galera-start runs".into(),
                _ => member.sentence(),
            };
            format!("{}: {sentence}", member.code)
        };
        let unwell =
            self.members.iter().filter(|m| self.code != ClusterCode::Healthy && m.code != MemberCode::MemberOk);
        let members = alike(unwell, said).into_iter().map(|(members, what)| {
            wrapped("  ", &format!("{}: {what}", listed(members.iter().map(|m| m.name.as_str()))))
        });
        members.chain(self.warnings.iter().map(|w| wrapped("", &format!("warning {}: {w}", w.code())))).collect()
    }
}

/// The last line of a watched page that is too long for the terminal.
pub fn cut_off(lines: usize) -> String {
    format!("({lines} lines more: look without --watch)")
}
