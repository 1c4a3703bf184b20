//! Fuzzes the error log and journal parsers, the timeline, and the secret masking of incident reports.

#![no_main]

use fuzz::{SECRET, lossy_text, mutate, split_input};
use galera::garbd_log::GarbdComponent;
use galera::log_markers::*;
use galera::timestamp::Timestamp;
use libfuzzer_sys::{Corpus, fuzz_mutator, fuzz_target};
use report::member::SecretMasker;
use report::timeline::{MemberJournal, Timeline};

const KINDS: &[&str] = &["log", "journal", "known_secret", "named_secret"];

fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    mutate::mutate(data, size, max_size, seed, KINDS)
});

fuzz_target!(|data: &[u8]| -> Corpus {
    let Some((kind, content)) = split_input(data) else { return Corpus::Reject };
    let content = lossy_text(content);
    match kind {
        "log" => check_error_log(&content),
        "journal" => check_journal(&content),
        "known_secret" => check_known_secret(&content),
        "named_secret" => check_named_secret(&content),
        _ => return Corpus::Reject,
    }
    Corpus::Keep
});

fn check_error_log(content: &str) {
    let _ = (
        is_in_primary_component(content),
        find_restart_required_error(content),
        is_donor_selected(content),
        is_waiting_for_donor(content),
    );
    let _ = (
        detect_transfer_kind(content, 0),
        logged_progress_counter(content),
        last_bootstrap_position(content),
        tables_with_missing_tablespace(content),
    );
    let markers = log_markers_of_last_run(content);
    let _ = (last_started_pid(&markers), last_component_status(&markers), GarbdComponent::last_in_log(content));
    // There is at most one marker per kind, which bounds the size of an agent's response.
    assert!(markers.len() <= 24 && markers.iter().all(|e| e.last_line.chars().count() <= 240));
}

/// Checks that the timeline renders, and that its HTML page escapes journal text.
fn check_journal(content: &str) {
    let journal = MemberJournal { member: "mysql/0".into(), text: content.replace('@', "<fuzz>"), running_since: None };
    let timeline = Timeline::from_journals(&[journal], Timestamp(0), Timestamp(2_000_000_000_000));
    let _ = (timeline.render_events(), timeline.events_json());
    let html = timeline.render_html("c", "Healthy", &[]);
    assert!(!html.contains("<fuzz>"), "journal text was not escaped in the HTML page");
}

/// A configured secret must be masked in any context. Each `@` in the input is replaced by the secret.
fn check_known_secret(content: &str) {
    let content = content.replace('@', SECRET);
    let masker = SecretMasker::from_secrets([SECRET].into_iter());
    let mut outputs = vec![masker.mask_text(&content), masker.mask_config_file(&content), masker.mask_line(&content)];
    outputs.push(masker.mask_command_line(&content.split('\n').map(str::to_owned).collect::<Vec<_>>()));
    if let Ok(tree) = serde_json::from_str(&content) {
        outputs.push(masker.mask_json(tree).to_string());
    }
    if let Some(text) = outputs.iter().find(|text| text.contains(SECRET)) {
        panic!("a known secret was not masked: {text:?}");
    }
}

/// An unknown secret must be masked if its key name identifies it. The three input lines are an affix for the key name,
/// the text before the key, and the text after the value.
fn check_named_secret(content: &str) {
    let mut parts = content.split('\n');
    let (affix, before, after) = (parts.next().unwrap_or(""), parts.next().unwrap_or(""), parts.next().unwrap_or(""));
    // Skip contexts with quotes or other secret key names, because they make the extent of the value ambiguous.
    let is_plain = |text: &str| {
        let text = text.to_ascii_lowercase();
        let names_secret = ["passw", "secret", "key", "token", "auth", "sekret"].iter().any(|name| text.contains(name));
        !names_secret && !text.contains(['"', '\'', '`', '\\'])
    };
    let is_identifier = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
    if !is_plain(before) || !is_plain(after) || !is_identifier(affix) {
        return;
    }
    let masker = SecretMasker::default();
    for name in [format!("{affix}password"), format!("Secret{affix}"), format!("api_key{affix}")] {
        for (separator, end) in [("=", ""), (" = ", ""), (": ", ""), ("\": \"", "\""), ("='", "'"), (": \\\"", "\\\"")]
        {
            // An unquoted value ends at a space.
            let space = if end.is_empty() { " " } else { "" };
            let line = format!("{before} {name}{separator}{SECRET}{end}{space}{after}");
            let outputs = [masker.mask_line(&line), masker.mask_config_file(&line)];
            assert!(outputs.iter().all(|text| !text.contains(SECRET)), "a secret was not masked in {outputs:?}");
        }
    }
    let command = ["mysql".into(), before.to_owned(), format!("-p{SECRET}"), format!("--{affix}password={SECRET}")];
    assert!(!masker.mask_command_line(&command).contains(SECRET), "a secret was not masked in a command");
    let tree = serde_json::json!({ "a": [{ format!("x{affix}Password"): SECRET }, before] });
    assert!(!masker.mask_json(tree).to_string().contains(SECRET), "a secret was not masked in JSON");
}
