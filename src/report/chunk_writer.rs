//! Writes report chunks to files. The file names come from other VMs, so they are validated first.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

use anyhow::{Context, Result};

use super::member::ReportChunk;

/// Returns the name of a member's directory in the report, with unsafe characters replaced by `-`.
pub(crate) fn member_dir_name(name: &str) -> String {
    name.chars().map(|c| if c.is_ascii_alphanumeric() || matches!(c, '-' | '_') { c } else { '-' }).collect()
}

/// Appends report chunks to per-member files, and records what each member could not provide.
pub(crate) struct ReportFileWriter<'a> {
    dir: &'a Path,
    files: BTreeMap<(String, String), File>,
    pub(crate) missing: BTreeMap<String, Vec<String>>,
}

impl<'a> ReportFileWriter<'a> {
    pub(crate) fn new(dir: &'a Path) -> ReportFileWriter<'a> {
        ReportFileWriter { dir, files: BTreeMap::new(), missing: BTreeMap::new() }
    }

    pub(crate) fn write_chunk(&mut self, member: &str, chunk: ReportChunk) -> Result<()> {
        match chunk {
            ReportChunk::Text { file, text } => {
                let key = (member.to_owned(), file.clone());
                if !self.files.contains_key(&key) {
                    let opened = self.open_member_file(member, &file)?;
                    self.files.insert(key.clone(), opened);
                }
                let file =
                    self.files.get_mut(&key).with_context(|| format!("report file {file} of {member} is not open"))?;
                file.write_all(text.as_bytes())
                    .with_context(|| format!("could not write to a file in {}", self.dir.display()))
            }
            ReportChunk::Missing { file, reason } => {
                self.record_missing(member, format!("{file}: {reason}"));
                Ok(())
            }
            ReportChunk::End => Ok(()),
        }
    }

    pub(crate) fn record_missing(&mut self, member: &str, reason: String) {
        self.missing.entry(member.to_owned()).or_default().push(reason);
    }

    /// Opens `file` in the member's directory. Rejects a name that could escape that directory, because it comes from
    /// another VM.
    fn open_member_file(&self, member: &str, file: &str) -> Result<File> {
        let parts: Vec<&str> = file.split('/').collect();
        let is_safe = |part: &&str| {
            !part.is_empty()
                && !part.starts_with('.')
                && part.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_'))
        };
        anyhow::ensure!(parts.len() <= 5 && parts.iter().all(is_safe), "the agent sent an invalid file name: {file:?}");
        let path = self.dir.join(member_dir_name(member)).join(file);
        let parent =
            path.parent().with_context(|| format!("report file {} has no parent directory", path.display()))?;
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o750)
            .create(parent)
            .with_context(|| format!("could not create {}", parent.display()))?;
        let opened = OpenOptions::new().create(true).append(true).mode(0o640).open(&path);
        opened.with_context(|| format!("could not write {}", path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text_chunk(file: &str) -> ReportChunk {
        ReportChunk::Text { file: file.into(), text: "x\n".into() }
    }

    #[test]
    fn remote_file_name_cannot_escape_member_dir() {
        let dir = tempfile::tempdir().unwrap();
        let mut writer = ReportFileWriter::new(dir.path());
        for evil in ["../x", "/etc/x", "a//b", "a/../../x", ".bundle", "x\ny", ""] {
            assert!(writer.write_chunk("mysql/0", text_chunk(evil)).is_err(), "{evil}");
        }
        writer.write_chunk("mysql/0", text_chunk("config/mariadb/tls/ca.pem")).unwrap();
        writer.write_chunk("../../up", text_chunk("x")).unwrap();
        assert!(
            dir.path().join("mysql-0/config/mariadb/tls/ca.pem").exists() && dir.path().join("------up/x").exists()
        );
    }
}
