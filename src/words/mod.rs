//! WORDS: what an operator reads of what was judged. Judgement gives values that carry their evidence, and this is the
//! only place that makes sentences of them.
//!
//! Verdicts, advice, pages, lines of progress, an agent's answers and the prose of a timeline are worded here. What
//! only describes the line of code beside it stays there: the context of an error, what is wrong with an input,
//! `--help`, the help of a metric, the fields of a log line, markup with its labels, and the answers that Cloud
//! Foundry's protocol prescribes. `tree.rs` holds that for judgement, for verdicts, and for the calls that speak.
//!
//! Whoever reads this was woken, and may be no native speaker: the subject first, one thing a sentence, a command on
//! its own, in the words of `docs/glossary.md`.

mod advice;
pub mod agent;
pub mod arbitration;
pub mod backup;
mod bootstrap;
pub mod cannot;
mod cluster;
mod codes;
pub mod commands;
pub mod drain;
pub mod failure;
pub mod forecast;
pub mod gloss;
mod health;
pub mod hooks;
mod join;
pub mod journal;
mod json;
mod leave;
mod maintenance;
mod member;
pub mod moves;
pub mod page;
pub mod proxy;
pub mod recovery;
pub mod rejoin;
pub mod replies;
pub mod report;
mod restore;
pub mod rolling;
mod settling;
pub mod short;
pub mod smoke;
mod standing;
mod start;
mod started;
mod supervisor;
pub mod switch;
pub mod table;
pub mod timeline;
pub mod upgrade;
mod warning;

use crate::cluster::member::listed;
use crate::text::wrapped;

/// The last lines of a command that did nothing.
pub fn refused(why: &impl std::fmt::Display) -> String {
    wrapped("", &format!("Refused: {why}. Nothing was changed."))
}

/// So many bytes, as they are said.
fn size(bytes: u64) -> String {
    match bytes >> 20 {
        0 => format!("{} KiB", bytes >> 10),
        mib @ 1..10_240 => format!("{mib} MiB"),
        _ => format!("{} GiB", bytes >> 30),
    }
}

/// So many seconds, where they are an estimate: in one unit.
fn about(seconds: u64) -> String {
    let (unit, word) = match seconds {
        0..120 => (1, "s"),
        120..7_200 => (60, "min"),
        7_200..172_800 => (3600, "h"),
        _ => (86_400, "days"),
    };
    format!("{} {word}", seconds.saturating_add(unit / 2) / unit)
}

fn names(of: &[String]) -> String {
    listed(of.iter().map(String::as_str))
}

/// Those of which the same is `said`, together, so that it is said once.
fn alike<'a, T, S: PartialEq>(all: impl Iterator<Item = &'a T>, said: impl Fn(&T) -> S) -> Vec<(Vec<&'a T>, S)> {
    let mut groups: Vec<(Vec<&T>, S)> = Vec::new();
    for one in all {
        let what = said(one);
        match groups.iter_mut().find(|(_, known)| *known == what) {
            Some((group, _)) => group.push(one),
            None => groups.push((vec![one], what)),
        }
    }
    groups
}

/// A sentence begins large; the name of an instance or of a program stays as it is.
fn capital(text: &str) -> String {
    if text.split(' ').next().is_some_and(|word| word.contains(['/', '-', '_'])) {
        return text.to_owned();
    }
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}
