//! Crash-safe file operations: a crash at any point leaves either the old or the new content.

pub mod disk_usage;
pub mod safe_path;

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::{Context, Result};

/// Reads a log from `offset` to its end, limited to the last `max_bytes`. A file shorter than `offset` is assumed to
/// have been rotated and is read from the start.
pub fn read_tail(path: &Path, offset: u64, max_bytes: u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    let offset = if offset > length { 0 } else { offset };
    file.seek(SeekFrom::Start(offset.max(length.saturating_sub(max_bytes))))?;
    let mut bytes = Vec::new();
    file.take(max_bytes).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy_owned(bytes))
}

/// Opens a log for appending, and creates it if it is missing.
pub fn open_log_file(path: &Path) -> Result<File> {
    let file = File::options().create(true).append(true).mode(0o640).open(path);
    file.with_context(|| format!("could not open {}", path.display()))
}

/// Enlarges a pipe's buffer so that its reader and writer can work concurrently. Failure only costs speed and is
/// ignored.
pub fn enlarge_pipe_buffer(pipe: impl std::os::fd::AsFd) {
    let _ = nix::fcntl::fcntl(pipe, nix::fcntl::FcntlArg::F_SETPIPE_SZ(1 << 20));
}

/// Writes a file atomically: writes and fsyncs a temporary file, renames it, then fsyncs the directory.
pub fn write_atomically(path: &Path, content: &[u8], mode: u32) -> Result<()> {
    write_and_rename(path, content, mode).with_context(|| format!("could not write {}", path.display()))
}

fn write_and_rename(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    use std::os::unix::fs::PermissionsExt;
    let dir = parent_dir(path);
    let mut temporary =
        tempfile::Builder::new().prefix(".new-").permissions(fs::Permissions::from_mode(mode)).tempfile_in(dir)?;
    temporary.write_all(content)?;
    temporary.as_file().sync_all()?;
    temporary.persist(path).map_err(|e| e.error)?;
    sync_dir(dir)
}

/// Renames a path within one file system and fsyncs the target's directory.
pub fn rename_durably(from: &Path, to: &Path) -> Result<()> {
    let renamed = fs::rename(from, to).and_then(|()| sync_dir(parent_dir(to)));
    renamed.with_context(|| format!("could not rename {} to {}", from.display(), to.display()))
}

/// Flushes the whole file system that contains `path` to disk (`syncfs`), including other programs' writes.
pub fn sync_filesystem(path: &Path) -> Result<()> {
    let opened = File::open(path).with_context(|| format!("could not open {}", path.display()))?;
    nix::unistd::syncfs(&opened).with_context(|| format!("could not sync the disk of {}", path.display()))
}

/// Removes a file and fsyncs its directory. A missing file is not an error.
pub fn remove_durably(path: &Path) -> Result<()> {
    let removed = match fs::remove_file(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
        other => other.and_then(|()| sync_dir(parent_dir(path))),
    };
    removed.with_context(|| format!("could not remove {}", path.display()))
}

/// Reads a text file, or returns `None` if it does not exist. Invalid UTF-8 is replaced, and left for the parser to
/// reject.
pub fn read_if_exists(path: &Path) -> io::Result<Option<String>> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy_owned(bytes))),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(e),
    }
}

fn parent_dir(path: &Path) -> &Path {
    path.parent().filter(|p| !p.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn sync_error_names_the_path() {
        let dir = tempfile::tempdir().unwrap();
        sync_filesystem(dir.path()).unwrap();
        let missing = dir.path().join("gone");
        assert!(format!("{:#}", sync_filesystem(&missing).unwrap_err()).contains(&missing.display().to_string()));
    }

    #[test]
    fn atomic_write_replaces_content_and_mode() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("x");
        write_atomically(&path, b"one", 0o600).unwrap();
        write_atomically(&path, b"two", 0o640).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"two");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o640);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "no temporary file is left");
        remove_durably(&path).unwrap();
        remove_durably(&path).unwrap();
        assert_eq!(read_if_exists(&path).unwrap(), None);
    }

    #[test]
    fn write_error_names_the_file() {
        let error = write_atomically(Path::new("/nowhere/at/all"), b"", 0o600).unwrap_err();
        assert!(format!("{error:#}").contains("/nowhere/at/all"));
    }
}
