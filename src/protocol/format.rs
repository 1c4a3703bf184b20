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

use crate::text::wrap_indented;
use crate::types::member::join_names;

/// The last lines of a command that did nothing.
pub fn refusal_message(reason: &impl std::fmt::Display) -> String {
    wrap_indented("", &format!("Refused: {reason}. Nothing was changed."))
}

/// So many bytes, as they are said.
pub fn format_bytes(bytes: u64) -> String {
    match bytes >> 20 {
        0 => format!("{} KiB", bytes >> 10),
        mib @ 1..10_240 => format!("{mib} MiB"),
        _ => format!("{} GiB", bytes >> 30),
    }
}

/// So many seconds, where they are an estimate: in one unit.
pub fn format_approx_duration(seconds: u64) -> String {
    let (unit, unit_name) = match seconds {
        0..120 => (1, "s"),
        120..7_200 => (60, "min"),
        7_200..172_800 => (3600, "h"),
        _ => (86_400, "days"),
    };
    format!("{} {unit_name}", seconds.saturating_add(unit / 2) / unit)
}

pub fn format_names(names: &[String]) -> String {
    join_names(names.iter().map(String::as_str))
}

/// Those of which the same is `said`, together, so that it is said once.
pub fn group_by_key<'a, T, S: PartialEq>(
    items: impl Iterator<Item = &'a T>,
    key_of: impl Fn(&T) -> S,
) -> Vec<(Vec<&'a T>, S)> {
    let mut groups: Vec<(Vec<&T>, S)> = Vec::new();
    for item in items {
        let key = key_of(item);
        match groups.iter_mut().find(|(_, known)| *known == key) {
            Some((group, _)) => group.push(item),
            None => groups.push((vec![item], key)),
        }
    }
    groups
}

/// A sentence begins large; the name of an instance or of a program stays as it is.
pub fn capitalize_sentence(text: &str) -> String {
    if text.split(' ').next().is_some_and(|unit_name| unit_name.contains(['/', '-', '_'])) {
        return text.to_owned();
    }
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}
