//! Fuzzes the collection of one member's part of an incident report. This target is slow, because the collector also
//! inspects the host. Target `logs` covers the parsers and the masking on their own.

#![no_main]

use std::fs::File;
use std::time::{Duration, UNIX_EPOCH};

use fuzz::{SECRET, disk, lossy_text, mutate, split_input};
use galera::timestamp::Timestamp;
use libfuzzer_sys::{Corpus, fuzz_mutator, fuzz_target};
use report::member::{MemberReportCollector, ReportChunk, ReportWindowAndLimit};

fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    mutate::mutate(data, size, max_size, seed, &["report"])
});

fuzz_target!(|data: &[u8]| -> Corpus {
    let Some(("report", content)) = split_input(data) else { return Corpus::Reject };
    check_report(&lossy_text(content));
    Corpus::Keep
});

/// Collects a report with `content` as the error log. The report must contain neither the password nor the SQL
/// statement that mariadbd logs when it crashes.
fn check_report(content: &str) {
    let content = content.replace('@', SECRET);
    disk::write_file("error.log", content.as_bytes());
    let config = disk::member_config(1, SECRET);
    // A corrupt file system can have modification times before 1970.
    let data_file = disk::write_file("data_dir/ibdata1", b"");
    if content.starts_with("old file") {
        let file = File::options().write(true).open(data_file).expect("open a file");
        file.set_modified(UNIX_EPOCH - Duration::from_secs(86400)).expect("set the modification time");
    }
    let scope = ReportWindowAndLimit { from: Timestamp(0), to: Timestamp(4_000_000_000_000), max_bytes: 1 << 20 };
    let collector = MemberReportCollector { config: &config, observation: None, config_dirs: Vec::new(), scope };
    let mut output = String::new();
    let result = collector.stream_to(&mut |chunk| {
        if let ReportChunk::Text { text, .. } | ReportChunk::Missing { reason: text, .. } = chunk {
            output.push_str(&text);
        }
        Ok(())
    });
    assert!(result.is_ok());
    // Long lines are split, so remove the newlines before searching.
    assert!(!output.replace('\n', "").contains(SECRET), "the report contains a secret");
    let (statements, other_text) = split_statements(&content);
    for word in statements.iter().flat_map(|line| line.split_whitespace()).filter(|word| word.contains("statement-of-"))
    {
        assert!(other_text.contains(word) || !output.contains(word), "the report contains SQL text: {word}");
    }
}

/// Splits a log into the lines of logged SQL statements and all other text. A statement ends at the server's next line.
fn split_statements(log: &str) -> (Vec<&str>, String) {
    let (mut statements, mut other_text, mut in_statement) = (Vec::new(), String::new(), false);
    for line in log.lines() {
        let is_server_line = line.is_empty()
            || line.starts_with("Connection ID (thread ID)")
            || Timestamp::parse_log_prefix(line).is_some();
        in_statement = line.starts_with("Query (") || in_statement && !is_server_line && !line.starts_with("{\"at\":");
        if in_statement {
            statements.push(line);
        } else {
            other_text.push_str(line);
            other_text.push('\n');
        }
    }
    (statements, other_text)
}
