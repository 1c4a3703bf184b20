//! Formatting helpers for operator-facing messages: sizes, durations and name lists.

use crate::types::cluster_topology::join_names;

/// Formats a byte count in whole KiB, MiB or GiB, rounded down.
pub fn format_bytes(bytes: u64) -> String {
    match bytes >> 20 {
        0 => format!("{} KiB", bytes >> 10),
        mib @ 1..10_240 => format!("{mib} MiB"),
        _ => format!("{} GiB", bytes >> 30),
    }
}

/// Formats a duration approximately, rounded to a single unit: seconds, minutes, hours or days.
pub fn format_approx_duration(seconds: u64) -> String {
    let (unit_secs, unit_name) = match seconds {
        0..120 => (1, "s"),
        120..7_200 => (60, "min"),
        7_200..172_800 => (3600, "h"),
        _ => (86_400, "days"),
    };
    format!("{} {unit_name}", seconds.saturating_add(unit_secs / 2) / unit_secs)
}

pub fn format_names(names: &[String]) -> String {
    join_names(names.iter().map(String::as_str))
}

/// Groups `items` by key, in order of first appearance, so that a message shared by several items is printed once.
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

/// Capitalizes the first letter of `text`, unless the first word is an instance or program name such as `mysql/0`.
pub fn capitalize_sentence(text: &str) -> String {
    if text.split(' ').next().is_some_and(|first_word| first_word.contains(['/', '-', '_'])) {
        return text.to_owned();
    }
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}
