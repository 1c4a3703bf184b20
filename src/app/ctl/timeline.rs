//! `galera-ctl timeline PATH`: builds an event timeline from log files. It needs only read access to the files, and
//! no cluster or configuration.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::Args;
use diagnostics::timeline::{LogSource, LogSourceKind, Timeline, TimelineContext};
use flate2::read::MultiGzDecoder;
use host::files::{read_tail, write_atomically};
use protocol::exit_codes::ProgramExit;

use super::TimeWindowArgs;

/// Maximum bytes read per log: the end of a plain file, or the beginning of a gzipped one.
const MAX_FILE_BYTES: u64 = 256 * 1024 * 1024;
/// Maximum directory depth searched for logs. An incident report has one subdirectory per member.
const MAX_DIR_DEPTH: usize = 3;

/// Options of `galera-ctl timeline`.
#[derive(Debug, Clone, Args)]
pub struct TimelineArgs {
    /// Directory of error logs and journals, or a single log file; each subdirectory is treated as a member
    #[arg(value_name = "PATH")]
    folder: PathBuf,
    /// Also write the timeline to this file as an HTML page with a chart
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// List every outage and event, not only the longest outages and the last key events
    #[arg(long)]
    all: bool,
    /// Print the summary, the states and all events as one JSON document
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    window: TimeWindowArgs,
}

impl TimelineArgs {
    pub fn run(&self) -> Result<ProgramExit> {
        let mut sources = Vec::new();
        let is_folder =
            fs::metadata(&self.folder).with_context(|| format!("could not read {}", self.folder.display()))?.is_dir();
        let root = if is_folder { self.folder.as_path() } else { self.folder.parent().unwrap_or(Path::new(".")) };
        if is_folder {
            collect_sources(&self.folder, root, MAX_DIR_DEPTH, &mut sources)?;
        } else {
            sources.extend(load_source(&self.folder, root)?);
        }
        let (from, to) = self.window.explicit_bounds();
        let timeline = Timeline::from_sources(&sources, TimelineContext { from, to, ..TimelineContext::default() });
        if timeline.is_empty() {
            let reason = match (sources.is_empty(), from.or(to)) {
                (true, _) => "found no error log or journal; file names must end in .log, .err, .txt or .jsonl",
                (false, Some(_)) => "no error log or journal has events in this time window",
                (false, None) => "no line has both a known timestamp format and a MariaDB or Galera event",
            };
            bail!("{}: {reason}", self.folder.display());
        }
        let output = match (self.json, self.all) {
            (true, _) => serde_json::to_string_pretty(&timeline.to_json())?,
            (false, true) => timeline.render_text(),
            (false, false) => timeline.render_brief_text(),
        };
        host::print_line!("{}", output.trim_end());
        if let Some(path) = &self.html {
            if fs::symlink_metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
                bail!("{} exists and is not a regular file; choose another name", path.display());
            }
            write_atomically(path, timeline.render_html().as_bytes(), 0o644)?;
        }
        Ok(ProgramExit::Done)
    }
}

fn collect_sources(dir: &Path, root: &Path, depth: usize, sources: &mut Vec<LogSource>) -> Result<()> {
    let entries = fs::read_dir(dir).with_context(|| format!("could not read {}", dir.display()))?;
    // Never follow symlinks: this may run as root in a directory that another user controls.
    let no_link = |entry: &fs::DirEntry| entry.file_type().is_ok_and(|kind| !kind.is_symlink());
    let mut paths: Vec<PathBuf> = entries.flatten().filter(no_link).map(|e| e.path()).collect();
    paths.sort();
    for path in paths {
        if path.is_dir() && depth > 1 {
            collect_sources(&path, root, depth - 1, sources)?;
        } else if path.is_file() {
            sources.extend(load_source(&path, root)?);
        }
    }
    Ok(())
}

/// Loads `path` as an error log or journal. Returns `None` if the file name indicates neither.
fn load_source(path: &Path, root: &Path) -> Result<Option<LogSource>> {
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let plain = name.strip_suffix(".gz").unwrap_or(&name);
    // Strip the rotation suffix, as in `x.log.3`.
    let plain = plain.trim_end_matches(|c: char| c.is_ascii_digit()).trim_end_matches('.');
    let journal = plain.ends_with(".jsonl");
    // Skip this release's own text logs and reports, which duplicate the journals.
    let is_own_log = ["galera-start", "galera-agent", "drain", "timeline", "report", "missing", "matrix"]
        .iter()
        .any(|prefix| plain.starts_with(prefix));
    let log = !is_own_log && [".log", ".err", ".txt"].iter().any(|ending| plain.ends_with(ending));
    if !journal && !log {
        return Ok(None);
    }
    let text =
        read_log_file(path, name.ends_with(".gz")).with_context(|| format!("could not read {}", path.display()))?;
    let file = path.strip_prefix(root).unwrap_or(path).to_string_lossy().into_owned();
    // In an archive from `bosh logs`, the log is in the job's directory, below the member's.
    let folders = path.ancestors().skip(1).take_while(|parent| *parent != root);
    let folder = folders.filter_map(Path::file_name).find(|folder| *folder != "mariadb");
    let stem = plain.split('.').next().unwrap_or(plain);
    let member = folder.map_or_else(|| stem.to_owned(), |folder| folder.to_string_lossy().into_owned());
    let kind = if journal { LogSourceKind::Journal } else { LogSourceKind::ErrorLog };
    Ok(Some(LogSource { member, file, kind, text }))
}

fn read_log_file(path: &Path, gzipped: bool) -> std::io::Result<String> {
    if !gzipped {
        return read_tail(path, 0, MAX_FILE_BYTES);
    }
    let mut bytes = Vec::new();
    MultiGzDecoder::new(fs::File::open(path)?).take(MAX_FILE_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_come_from_directory_or_file_names_and_symlinks_are_skipped() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir_all(dir.path().join("mysql-1/mariadb")).unwrap();
        for name in [
            "a.err.log",
            "b.log.1",
            "mysql-1/journal.jsonl",
            "mysql-1/mariadb/mariadb.err.log",
            "mysql-1/galera-start.log",
            "x.png",
        ] {
            fs::write(dir.path().join(name), "x").unwrap();
        }
        std::os::unix::fs::symlink("a.err.log", dir.path().join("link.log")).unwrap();
        std::os::unix::fs::symlink("mysql-1", dir.path().join("linked")).unwrap();
        let mut sources = Vec::new();
        collect_sources(dir.path(), dir.path(), MAX_DIR_DEPTH, &mut sources).unwrap();
        let found: Vec<(&str, &str)> = sources.iter().map(|s| (s.member.as_str(), s.file.as_str())).collect();
        assert_eq!(
            found,
            [
                ("a", "a.err.log"),
                ("b", "b.log.1"),
                ("mysql-1", "mysql-1/journal.jsonl"),
                ("mysql-1", "mysql-1/mariadb/mariadb.err.log")
            ]
        );
    }
}
