//! Extracts the lines within a time range from a log and its rotated files, with SQL statements redacted.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;
use galera::log_markers::strip_client_query;
use galera::timestamp::Timestamp;

use super::{CHUNK_BYTES, CollectionStopped, MaskingChunkEmitter, ReportWindowAndLimit};

/// Maximum length of a log line in a report. Longer lines are truncated.
const MAX_LINE_BYTES: u64 = 16 * 1024;
/// Limit on the data read from one compressed log, after decompression.
const MAX_DECOMPRESSED_BYTES: u64 = 512 * 1024 * 1024;

/// Emits the lines of a log and its rotated files that fall within the scope's time range. If they exceed `max_bytes`,
/// the newest are kept.
pub(super) fn collect_log(
    emitter: &mut MaskingChunkEmitter,
    name: &str,
    path: &Path,
    scope: &ReportWindowAndLimit,
    max_bytes: u64,
) -> Result<(), CollectionStopped> {
    let mut remaining_bytes = max_bytes;
    // Allocate the byte budget from the newest file to the oldest.
    let mut parts: Vec<(PathBuf, u64, u64)> = Vec::new();
    let mut truncated = false;
    for (file, compressed) in list_rotated_files(path) {
        let changed = fs::metadata(&file).and_then(|m| m.modified()).map(Timestamp::from);
        match changed {
            Ok(changed) if changed < scope.from => continue,
            Ok(_) => {}
            // Other logs may simply never have been written. Only the server's error log must exist.
            Err(e) if e.kind() == io::ErrorKind::NotFound && !name.ends_with(".err.log") => continue,
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                emitter.emit_missing(name, "no such file")?;
                continue;
            }
            Err(e) => {
                emitter.emit_missing(name, &e.to_string())?;
                continue;
            }
        }
        match if compressed { measure_gzipped_log(&file, scope) } else { find_byte_range(&file, scope) } {
            Ok((from, end)) if end > from => {
                let begin = from.max(end.saturating_sub(remaining_bytes));
                truncated |= begin > from;
                remaining_bytes = remaining_bytes.saturating_sub(end - begin);
                parts.push((file, begin, end));
            }
            Ok(_) => {}
            Err(e) => emitter.emit_missing(name, &e.to_string())?,
        }
    }
    if truncated {
        emitter.emit_missing(name, &format!("truncated to the newest {max_bytes} bytes of the time range"))?;
    }
    for (file, begin, end) in parts.into_iter().rev() {
        let compressed = file.extension().is_some_and(|e| e == "gz");
        let result = if compressed {
            emit_gzipped_log(emitter, name, &file, scope, begin)
        } else {
            emit_byte_range(emitter, name, &file, begin, end, scope)
        };
        match result {
            Ok(result) => result?,
            Err(e) => emitter.emit_missing(name, &format!("{}: {e}", file.display()))?,
        }
    }
    Ok(())
}

/// Emits the last journal line before `from` that records one of `events`. A server can run for months without logging
/// its state, so the timeline needs this line to know the state at the start of the time range.
pub(super) fn collect_last_event_before(
    emitter: &mut MaskingChunkEmitter,
    name: &str,
    path: &Path,
    from: Timestamp,
    events: &[&str],
) -> Result<(), CollectionStopped> {
    let patterns: Vec<String> = events.iter().map(|event| format!("\"event\":\"{event}\"")).collect();
    for (file, _) in list_rotated_files(path).into_iter().filter(|(_, compressed)| !compressed) {
        // `collect_log` reports a journal that cannot be read.
        let Ok(file) = File::open(file) else { continue };
        let mut reader = RedactingLineReader { reader: BufReader::new(file), in_statement: false };
        let lines = std::iter::from_fn(|| reader.read_raw_line());
        let earlier = lines.take_while(|line| line_timestamp(line).is_none_or(|at| at < from));
        if let Some(line) = earlier.filter(|line| patterns.iter().any(|pattern| line.contains(pattern))).last() {
            return emitter.emit_lines(name, std::iter::once(line));
        }
    }
    Ok(())
}

/// Emits the supervisor's first journal line about `mariadbd` after `to`. It shows whether the server was still running at
/// the end of a time range in the past.
pub(super) fn collect_next_server_event(
    emitter: &mut MaskingChunkEmitter,
    name: &str,
    path: &Path,
    to: Timestamp,
) -> Result<(), CollectionStopped> {
    let is_next = |line: &String| {
        line_timestamp(line).is_some_and(|at| at > to)
            && ["mariadbd.", "view.", "position."].iter().any(|event| line.contains(&format!("\"event\":\"{event}")))
    };
    for (file, _) in list_rotated_files(path).into_iter().rev().filter(|(_, compressed)| !compressed) {
        let Ok(file) = File::open(file) else { continue };
        let mut reader = RedactingLineReader { reader: BufReader::new(file), in_statement: false };
        if let Some(line) = std::iter::from_fn(|| reader.read_raw_line()).find(is_next) {
            return emitter.emit_lines(name, std::iter::once(line));
        }
    }
    Ok(())
}

/// Returns the log and its rotated files, newest first, each with a flag that is true if the file is gzipped.
fn list_rotated_files(path: &Path) -> Vec<(PathBuf, bool)> {
    const MAX_ROTATIONS: u32 = 14;
    let mut files = vec![(path.to_owned(), false)];
    for number in 1..=MAX_ROTATIONS {
        for (suffix, compressed) in [("", false), (".gz", true)] {
            let mut name = path.as_os_str().to_owned();
            name.push(format!(".{number}{suffix}"));
            if Path::new(&name).exists() {
                files.push((name.into(), compressed));
            }
        }
    }
    files
}

/// Returns the start and end offsets of the scope's time range in a log file. Uses binary search, because logs are in
/// time order.
fn find_byte_range(path: &Path, scope: &ReportWindowAndLimit) -> io::Result<(u64, u64)> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    let from = find_offset_at_or_after(&mut file, length, scope.from)?;
    let to = find_offset_at_or_after(&mut file, length, Timestamp(scope.to.0.saturating_add(1)))?;
    Ok((from, to))
}

/// Returns the offset of the first line whose timestamp is at or after `timestamp`, or `length` if there is none.
fn find_offset_at_or_after(file: &mut File, length: u64, timestamp: Timestamp) -> io::Result<u64> {
    let (mut low, mut high) = (0, length);
    while low < high {
        let middle = low + (high - low) / 2;
        match next_timestamped_line(file, middle, high)? {
            // No timestamp in the upper half: those lines continue an earlier entry.
            None => high = middle,
            Some((offset, at)) if at < timestamp => low = offset + 1,
            Some(_) => high = middle,
        }
    }
    // The line we want is the first timestamped one at or after `low`.
    Ok(next_timestamped_line(file, low, length)?.map_or(length, |(offset, _)| offset))
}

/// Returns the offset and time of the first timestamped line that starts in the byte range `from..before`.
fn next_timestamped_line(file: &mut File, from: u64, before: u64) -> io::Result<Option<(u64, Timestamp)>> {
    let start = from.saturating_sub(1);
    file.seek(SeekFrom::Start(start))?;
    let mut reader = BufReader::with_capacity(CHUNK_BYTES, file);
    let (mut at, mut line) = (start, Vec::new());
    if from > 0 {
        // Skip the rest of the previous line, which is only its newline if a line starts exactly at `from`.
        at += u64::try_from(reader.read_until(b'\n', &mut line)?).unwrap_or_default();
    }
    while at < before {
        line.clear();
        let read = reader.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line)?;
        if read == 0 {
            return Ok(None);
        }
        if let Some(time) = line_timestamp(&String::from_utf8_lossy(&line)) {
            return Ok(Some((at, time)));
        }
        at += u64::try_from(read).unwrap_or_default();
    }
    Ok(None)
}

/// Parses the timestamp of a text log line or a JSON journal line.
fn line_timestamp(line: &str) -> Option<Timestamp> {
    if let Some(rest) = line.strip_prefix("{\"at\":\"") {
        return Timestamp::parse(rest.split('"').next()?);
    }
    // The slow log has the year in two digits after a label, and the audit log in four.
    let is_audit_record = line.as_bytes().get(8) == Some(&b' ') && line.as_bytes().get(17) == Some(&b',');
    let prefix = line.strip_prefix("# Time: ").or(line.get(2..).filter(|_| is_audit_record)).unwrap_or(line);
    Timestamp::parse_log_prefix(prefix).map(|(at, _)| at)
}

fn emit_byte_range(
    emitter: &mut MaskingChunkEmitter,
    name: &str,
    path: &Path,
    begin: u64,
    end: u64,
    _: &ReportWindowAndLimit,
) -> io::Result<Result<(), CollectionStopped>> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(begin))?;
    let mut lines = RedactingLineReader { reader: BufReader::new(file.take(end - begin)), in_statement: false };
    Ok(emitter.emit_lines(name, std::iter::from_fn(|| lines.next_redacted_line())))
}

/// Returns the redacted lines of a compressed log that are within the scope's time range.
fn gzipped_lines(path: &Path, scope: &ReportWindowAndLimit) -> io::Result<impl Iterator<Item = String>> {
    let unpacked = MultiGzDecoder::new(File::open(path)?).take(MAX_DECOMPRESSED_BYTES);
    let mut lines = RedactingLineReader { reader: BufReader::new(unpacked), in_statement: false };
    let (range, mut in_range) = (scope.from..=scope.to, false);
    Ok(std::iter::from_fn(move || lines.next_redacted_line()).filter(move |line| {
        in_range = line_timestamp(line).map_or(in_range, |at| range.contains(&at));
        in_range
    }))
}

/// Returns the byte range of [`gzipped_lines`], which starts at 0.
fn measure_gzipped_log(path: &Path, scope: &ReportWindowAndLimit) -> io::Result<(u64, u64)> {
    Ok((0, gzipped_lines(path, scope)?.map(|line| line.len() as u64 + 1).sum()))
}

/// Leaves out the lines that start before the offset `begin` of [`gzipped_lines`].
fn emit_gzipped_log(
    emitter: &mut MaskingChunkEmitter,
    name: &str,
    path: &Path,
    scope: &ReportWindowAndLimit,
    begin: u64,
) -> io::Result<Result<(), CollectionStopped>> {
    let mut offset = 0;
    let lines = gzipped_lines(path, scope)?.skip_while(|line| {
        let is_skipped = offset < begin;
        offset += line.len() as u64 + 1;
        is_skipped
    });
    Ok(emitter.emit_lines(name, lines))
}

/// Reads log lines and redacts the SQL statements in them. Tolerates invalid UTF-8, and truncates overlong lines.
struct RedactingLineReader<R> {
    reader: BufReader<R>,
    /// True while skipping the continuation lines of a redacted statement.
    in_statement: bool,
}

impl<R: Read> RedactingLineReader<R> {
    fn next_redacted_line(&mut self) -> Option<String> {
        loop {
            let line = self.read_raw_line()?;
            // A crashing server prints its current statement, which can span many lines and contain user data.
            if line.starts_with("Query (") {
                self.in_statement = true;
                return Some("Query: (omitted: it may contain data)".into());
            }
            // The server logs the text of a failed DDL statement, which can contain a user's password.
            if let Some((before, statement)) = split_failed_ddl(&line) {
                self.in_statement = !STATEMENT_TERMINATORS.iter().any(|end| statement.contains(end));
                return Some(format!("{before} Query: (omitted: it may contain data)"));
            }
            self.in_statement &= !line.starts_with("Connection ID (thread ID)") && line_timestamp(&line).is_none();
            if !self.in_statement {
                return Some(line);
            }
        }
    }

    /// Reads one line without its newline. The rest of an overlong line is discarded, because it could not be redacted
    /// or masked without its context.
    fn read_raw_line(&mut self) -> Option<String> {
        let mut line = Vec::new();
        let read = self.reader.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line).ok()?;
        if read == 0 {
            return None;
        }
        if line.last() == Some(&b'\n') {
            line.pop();
        } else {
            self.reader.skip_until(b'\n').ok()?;
        }
        Some(String::from_utf8_lossy_owned(line))
    }
}

/// Text that follows a failed DDL statement in the error log: in Galera's "Ignoring error" warning, and in the
/// applier's error that precedes it.
const STATEMENT_TERMINATORS: [&str; 2] = ["', Error_code: ", "', Internal MariaDB error code: "];

/// Splits a log line about a failed DDL into the text before the statement and the statement itself. Returns `None` for
/// any other line.
fn split_failed_ddl(line: &str) -> Option<(&str, &str)> {
    let before = strip_client_query(line);
    (before.len() < line.len() && before.contains(" on query.")).then(|| line.split_at(before.len()))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;
    use crate::member::ReportChunk;
    use crate::member::masking::SecretMasker;

    fn log_entry(minute: u64) -> String {
        format!("2020-11-21 10:{minute:02}:00 0 [Note] line {minute}\n  more of {minute}\n")
    }

    fn collect_range(path: &Path, from: &str, to: &str, max_bytes: u64) -> (String, Vec<String>) {
        let (mut text, mut missing) = (String::new(), Vec::new());
        let mut take = |chunk| {
            match chunk {
                ReportChunk::Text { text: more, .. } => text.push_str(&more),
                ReportChunk::Missing { reason, .. } => missing.push(reason),
                ReportChunk::End => {}
            }
            Ok(())
        };
        let scope = ReportWindowAndLimit {
            from: Timestamp::parse(from).unwrap(),
            to: Timestamp::parse(to).unwrap(),
            max_bytes: 1 << 20,
            with_statement_logs: false,
        };
        let mut emitter =
            MaskingChunkEmitter { masker: SecretMasker::default(), remaining_bytes: 1 << 20, sink: &mut take };
        collect_log(&mut emitter, "x.err.log", path, &scope, max_bytes).unwrap();
        (text, missing)
    }

    #[test]
    fn collects_only_the_time_range_including_rotated_files() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("x.log");
        std::fs::write(&path, (30..60).map(log_entry).collect::<String>()).unwrap();
        let compressed = File::create(dir.path().join("x.log.1.gz")).unwrap();
        let mut compressed = flate2::write::GzEncoder::new(compressed, flate2::Compression::fast());
        compressed.write_all((0..30).map(log_entry).collect::<String>().as_bytes()).unwrap();
        compressed.finish().unwrap();
        let (text, missing) = collect_range(&path, "2020-11-21 10:28:00", "2020-11-21 10:31:30", 100_000);
        assert_eq!((text, missing), ((28..32).map(log_entry).collect(), vec![]));
        for (from, to, lines) in [(40, 40, 40..41), (0, 10, 0..11), (58, 59, 58..60), (31, 30, 0..0)] {
            let at = |minute: u64| format!("2020-11-21 10:{minute:02}:00");
            assert_eq!(
                collect_range(&path, &at(from), &at(to), 100_000).0,
                lines.map(log_entry).collect::<String>(),
                "{from} to {to}"
            );
        }
        let (text, missing) = collect_range(&path, "2020-11-21 10:40:00", "2020-11-21 10:50:00", 90);
        assert!(
            text.ends_with(&log_entry(50)) && text.len() <= 91 && missing[0].contains("newest 90 bytes"),
            "{text} {missing:?}"
        );
        let newest = (28..32).map(log_entry).collect::<String>();
        let (text, missing) = collect_range(&path, "2020-11-21 10:00:00", "2020-11-21 10:31:30", newest.len() as u64);
        assert_eq!((text, missing.len()), (newest, 1));
        assert_eq!(collect_range(&dir.path().join("none.log"), "2020-11-21", "2026-11-22", 9).1, ["no such file"]);
    }

    #[test]
    fn last_state_before_the_time_range_is_collected() {
        let dir = tempfile::tempdir().unwrap();
        let line = |day: u32, event: &str| format!("{{\"at\":\"2026-03-0{day}\",\"event\":\"{event}\"}}\n");
        std::fs::write(dir.path().join("j.1"), line(1, "view") + &line(2, "view") + &line(3, "other")).unwrap();
        std::fs::write(dir.path().join("j"), line(4, "other") + &line(6, "view")).unwrap();
        let mut chunks = Vec::new();
        let mut take = |chunk| {
            chunks.push(chunk);
            Ok(())
        };
        let mut emitter =
            MaskingChunkEmitter { masker: SecretMasker::default(), remaining_bytes: 1 << 20, sink: &mut take };
        let from = Timestamp::parse("2026-03-05").unwrap();
        collect_last_event_before(&mut emitter, "j", &dir.path().join("j"), from, &["view"]).unwrap();
        assert_eq!(chunks, [ReportChunk::Text { file: "j".into(), text: line(2, "view") }]);
    }

    // Covers: C4
    #[test]
    fn failed_ddl_statements_are_redacted() {
        let ddl_line = |statement: &str| {
            format!(
                "2026-12-01 12:56:21 9 [Warning] WSREP: Ignoring error 'Operation CREATE USER failed for 'app'@'%'' on query. Default database: ''. Query: '{statement}', Error_code: 1396\n"
            )
        };
        let log = ddl_line("create user app@'%' identified by 'secret1'")
            + &ddl_line("create user app@'%'\nidentified by 'secret2'")
            + "2026-12-01 12:56:22 9 [ERROR] Slave SQL: Error 'x' on query. Default database: ''. Query: 'create user a identified by\n'secret3'', Internal MariaDB error code: 1396\n"
            + "2026-12-01 12:56:22 0 [Note] WSREP: x\n";
        let mut lines = RedactingLineReader { reader: BufReader::new(log.as_bytes()), in_statement: false };
        let redacted: Vec<String> = std::iter::from_fn(|| lines.next_redacted_line()).collect();
        assert!(redacted.iter().all(|line| !line.contains("secret")), "{redacted:?}");
        assert!(redacted.len() == 4 && redacted[0].contains("Operation CREATE USER failed"), "{redacted:?}");
    }

    #[test]
    fn crash_dump_statements_are_redacted() {
        let long = "x".repeat(usize::try_from(MAX_LINE_BYTES).unwrap()) + "secret3";
        let log = format!(
            "a line\nQuery (0x7f): SELECT 'secret1',\n'secret2'\n\nConnection ID (thread ID): 9\n{long}\nthe last\n"
        );
        let mut lines = RedactingLineReader { reader: BufReader::new(log.as_bytes()), in_statement: false };
        let redacted: Vec<String> = std::iter::from_fn(|| lines.next_redacted_line()).collect();
        assert!(redacted.iter().all(|line| !line.contains("secret")), "{redacted:?}");
        let whole = redacted.iter().filter(|line| !line.starts_with('x')).map(String::as_str);
        let expected = ["a line", "Query: (omitted: it may contain data)", "Connection ID (thread ID): 9", "the last"];
        assert_eq!(whole.collect::<Vec<_>>(), expected);
    }
}
