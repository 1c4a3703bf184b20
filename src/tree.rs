//! Holds what `lib.rs` says of the folders: each uses only those before it, and facts and judgement touch nothing.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// Folders and files of `src`, each of which may use those before it. `main.rs` and `programs` use any.
const ORDER: [&str; 22] = [
    "text",
    "exit",
    "galera",
    "cluster",
    "words",
    "timeline",
    "log",
    "trust",
    "config",
    "host",
    "cli",
    "peers",
    "report",
    "recovery",
    "supervisor",
    "arbitrator",
    "agent",
    "proxy",
    "smoke",
    "hooks",
    "ctl",
    "backup",
];
/// These take values and return values: time comes in as one.
const PURE: [&str; 5] = ["text", "galera", "cluster", "words", "timeline"];
/// What would make them anything else.
const HANDS: [&str; 8] =
    ["std::fs", "std::net", "std::process", "std::thread", "std::env", "std::io", "Instant::now", "SystemTime::now"];

struct Source {
    path: PathBuf,
    room: String,
    text: String,
}

impl Source {
    /// Without its tests, which may look at anything.
    fn production(&self) -> &str {
        /// Files and folders that only tests have.
        const TESTS: [&str; 5] = ["tests", "model", "situation.rs", "sequences.rs", "anything.rs"];
        let of_tests = |part: std::path::Component| TESTS.iter().any(|name| part.as_os_str() == *name);
        let tested = self.path.ends_with("tests.rs") || self.path.components().any(of_tests);
        let before = self.text.split("mod tests {").next();
        before.filter(|_| !tested).unwrap_or_default()
    }
}

fn sources(folder: &Path, found: &mut Vec<Source>) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let inside = path.strip_prefix(root).unwrap().to_owned();
        let room = inside.components().next().unwrap().as_os_str().to_str().unwrap().trim_end_matches(".rs").to_owned();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|ending| ending == "rs")
            && !["lib", "main", "tree", "rows", "programs"].contains(&room.as_str())
        {
            found.push(Source { text: fs::read_to_string(&path).unwrap(), path: inside, room });
        }
    }
}

fn word(path: &str) -> &str {
    path.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

/// The rooms that a text names: `crate::host::files` is in `host`, and `crate::{log, trust}` are two.
fn named(text: &str) -> impl Iterator<Item = &str> {
    let paths = text.split("crate::").skip(1).flat_map(|rest| match rest.strip_prefix('{') {
        Some(several) => several.split('}').next().unwrap_or_default().split(','),
        None => word(rest).split(','),
    });
    paths.map(|path| word(path.trim())).filter(|name| !name.is_empty())
}

fn place(room: &str) -> Option<usize> {
    ORDER.iter().position(|known| *known == room)
}

#[test]
fn each_folder_uses_only_those_before_it() {
    let mut all = Vec::new();
    sources(Path::new(env!("CARGO_MANIFEST_DIR")), &mut all);
    let mut wrong = Vec::new();
    for source in &all {
        let Source { path, room, .. } = source;
        let own = place(room).unwrap_or_else(|| panic!("{}: `{room}` has no place in the order", path.display()));
        // A macro is named by the crate.
        let up =
            named(source.production()).filter(|other| *other != "say" && place(other).is_none_or(|place| place > own));
        wrong.extend(up.map(|other| format!("{} uses {other}", path.display())));
    }
    assert!(all.len() > 150);
    assert_eq!(wrong, [""; 0]);
}

#[test]
fn facts_and_judgement_touch_nothing() {
    let mut all = Vec::new();
    sources(Path::new(env!("CARGO_MANIFEST_DIR")), &mut all);
    let mut wrong = Vec::new();
    for source in all.iter().filter(|source| PURE.contains(&source.room.as_str())) {
        let (path, production) = (&source.path, source.production());
        wrong.extend(
            HANDS.iter().filter(|hand| production.contains(**hand)).map(|hand| format!("{}: {hand}", path.display())),
        );
    }
    assert_eq!(wrong, [""; 0]);
}

#[test]
fn judgement_gives_values_and_no_sentences() {
    /// What is wrong with an input is said where it is checked.
    const INPUT: [&str; 2] = ["cluster/member.rs", "cluster/maintenance/notice.rs"];
    let mut all = Vec::new();
    sources(Path::new(env!("CARGO_MANIFEST_DIR")), &mut all);
    let judged = all.iter().filter(|s| s.room == "cluster" && !INPUT.iter().any(|input| s.path.ends_with(input)));
    let mut wrong = Vec::new();
    for source in judged {
        let code = source.production().lines().filter(|line| !line.trim_start().starts_with("//"));
        let texts = code.flat_map(|line| line.split('"').skip(1).step_by(2));
        let told = texts.filter(|text| text.split_whitespace().count() > 4);
        wrong.extend(told.map(|text| format!("{}: {text}", source.path.display())));
    }
    assert_eq!(wrong, [""; 0]);
}

#[test]
fn verdicts_are_worded_in_words() {
    const VERDICTS: [&str; 6] =
        ["\"Refused:", "\"Failed:", "\"Recovered:", "\"No action:", "\"Would ", "Nothing was changed"];
    let mut all = Vec::new();
    sources(Path::new(env!("CARGO_MANIFEST_DIR")), &mut all);
    let mut wrong = Vec::new();
    for source in all.iter().filter(|source| source.room != "words") {
        let code = source.production().lines().filter(|line| !line.trim_start().starts_with("//"));
        let told = code.filter(|line| VERDICTS.iter().any(|verdict| line.contains(verdict)));
        wrong.extend(told.map(|line| format!("{}: {line}", source.path.display())));
    }
    assert_eq!(wrong, [""; 0]);
}

/// The literals in the arguments of a call; `rest` begins after its opening bracket.
fn literals(rest: &str) -> Vec<String> {
    let (mut found, mut depth, mut letters) = (Vec::new(), 1, rest.chars());
    while depth > 0 {
        match letters.next().unwrap() {
            '(' => depth += 1,
            ')' => depth -= 1,
            '"' => {
                let mut text = String::new();
                loop {
                    match letters.next().unwrap() {
                        '"' => break,
                        // Escapes and placeholders are no words.
                        '\\' => _ = letters.next(),
                        '{' => _ = letters.find(|c| *c == '}'),
                        letter => text.push(letter),
                    }
                }
                found.push(text);
            }
            _ => {}
        }
    }
    found
}

#[test]
fn what_is_said_is_worded_in_words() {
    const SPEAKS: [&str; 12] = [
        "log::info(",
        "log::warn(",
        "log::error(",
        "say!(",
        "println!(",
        "progress.line(",
        "progress.show(",
        "progress.finish(",
        "note(",
        " tell(&",
        ".missing(",
        "problem(",
    ];
    /// In these the errors too. What a file, a program or a connection did wrong is said where it is met.
    const CARRY_OUT: [&str; 5] = ["supervisor", "recovery", "hooks", "ctl", "smoke"];
    const FAILS: [&str; 3] = ["bail!(", "ensure!(", "anyhow!("];
    /// What is wrong with an input, and the context of an error.
    const STAYS: [&str; 4] = ["expected ", "write : ", "SQL: ", "/dev/kmsg: "];
    let mut all = Vec::new();
    sources(Path::new(env!("CARGO_MANIFEST_DIR")), &mut all);
    let is_prose = |text: &String| text.contains(' ') && text.contains(char::is_alphabetic);
    let mut wrong = Vec::new();
    for source in all.iter().filter(|s| s.room != "words" && !s.path.ends_with("agent/compatible.rs")) {
        let code: String = source.production().lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        let fails = if CARRY_OUT.contains(&source.room.as_str()) { FAILS.as_slice() } else { &[] };
        let calls = SPEAKS.iter().chain(fails).flat_map(|call| code.match_indices(call));
        let texts = calls.flat_map(|(at, call)| literals(code.split_at(at + call.len()).1));
        let told = texts.filter(is_prose).filter(|text| !STAYS.iter().any(|stays| text.starts_with(stays)));
        wrong.extend(told.map(|text| format!("{}: {text}", source.path.display())));
    }
    assert_eq!(wrong, [""; 0]);
}

#[test]
fn the_diagram_of_the_supervisor_has_its_phases() {
    let between = |text: &'static str, from, to| text.split_once(from).unwrap().1.split_once(to).unwrap().0;
    let diagram = between(include_str!("supervisor/mod.rs"), "```text", "```");
    let is_name = |word: &&str| word.starts_with(char::is_uppercase) && word.ends_with(char::is_lowercase);
    let drawn: BTreeSet<&str> = diagram.split(|c: char| !c.is_alphabetic()).filter(is_name).collect();
    let variants = between(include_str!("cluster/observation/mod.rs"), "pub enum Phase {", "\n}");
    assert_eq!(drawn, variants.lines().map(|line| word(line.trim())).filter(is_name).collect());
}

#[test]
// rustfmt leaves them as they are. A row of a table cannot be broken.
fn comments_and_sentences_are_no_wider_than_code() {
    let mut all = Vec::new();
    sources(Path::new(env!("CARGO_MANIFEST_DIR")), &mut all);
    let wide = |line: &&str| line.trim_start().starts_with("//") && !line.ends_with('|') && line.chars().count() > 120;
    assert_eq!(all.iter().flat_map(|source| source.text.lines()).filter(wide).collect::<Vec<_>>(), [""; 0]);
    let sentences = all.iter().filter(|source| source.room == "words").flat_map(|source| source.production().lines());
    assert_eq!(sentences.filter(|line| line.chars().count() > 120).collect::<Vec<_>>(), [""; 0]);
}
