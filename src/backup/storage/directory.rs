//! Backup storage on a mounted disk or network share. An NFS call may hang forever, so each call runs on a thread that
//! can be abandoned.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use host::program::startup_setup::ensure_disk_mounted;
use host::random::random_uuid;

use super::{ObjectStorage, ObjectUpload, StorageSpace};
use crate::io_guards::{bytes_above_disk_reserve, ensure_disk_reserve, run_with_stall_timeout};

#[derive(Debug, Clone)]
pub struct DirectoryStorage {
    pub root: PathBuf,
    /// Mount point that must be mounted before the storage is accessed; `None` skips the check.
    pub mount_point: Option<PathBuf>,
    /// A directory on the member's data disk. If backups are stored on the same disk, writes leave a reserve free.
    pub member_dir: PathBuf,
    pub timeout: Duration,
}

impl DirectoryStorage {
    fn run_with_timeout<T: Send + 'static>(&self, call: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
        run_with_stall_timeout("the backup directory", self.timeout, || 0, call)
    }

    fn with_path<T: Send + 'static>(
        &self,
        key: &str,
        call: impl FnOnce(&Path) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (mount_point, path) = (self.mount_point.clone(), self.root.join(key));
        self.run_with_timeout(move || {
            mount_point.as_deref().map_or(Ok(()), ensure_disk_mounted).and_then(|()| call(&path))
        })
    }
}

impl fmt::Display for DirectoryStorage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.root.display().fmt(f)
    }
}

impl ObjectStorage for DirectoryStorage {
    fn list(&self, dir: &str) -> Result<Vec<String>> {
        let key = dir.to_owned();
        self.with_path(dir, move |path| Ok(list_files_recursively(path, &key)?))
    }

    fn open(&self, key: &str) -> Result<Box<dyn Read + Send>> {
        let file = Arc::new(self.with_path(key, |path| Ok(File::open(path)?))?);
        Ok(Box::new(FileDownload { directory: self.clone(), file, bytes: Vec::new() }))
    }

    fn create(&self, key: &str, _: u64) -> Result<Box<dyn ObjectUpload>> {
        let (partial_key, member_dir) = (format!("{key}.{}.partial", random_uuid()?), self.member_dir.clone());
        let (file, shares_disk) = self.with_path(&partial_key, move |path| {
            fs::DirBuilder::new()
                .recursive(true)
                .mode(0o750)
                .create(path.parent().context("path has no parent directory")?)?;
            // Owner-only, because a backup contains all of the database's data.
            let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
            let shares_disk = file.metadata()?.dev() == fs::metadata(member_dir)?.dev();
            Ok((Arc::new(file), shares_disk))
        })?;
        Ok(Box::new(FileUpload {
            directory: self.clone(),
            file,
            shares_disk,
            partial_key,
            key: key.to_owned(),
            unsynced_bytes: 0,
        }))
    }

    fn space(&self) -> Result<Option<StorageSpace>> {
        let member_dir = self.member_dir.clone();
        self.with_path("", move |root| {
            let dir = root.ancestors().find(|dir| dir.exists()).context("no parent directory exists")?;
            if fs::metadata(dir)?.dev() == fs::metadata(&member_dir)?.dev() {
                return Ok(Some(StorageSpace { free_bytes: bytes_above_disk_reserve(dir)?, is_data_disk: true }));
            }
            // Some network file systems report no size at all.
            let disk = nix::sys::statvfs::statvfs(dir).ok().filter(|disk| disk.blocks() > 0);
            let free_bytes = disk.map(|disk| disk.blocks_available().saturating_mul(disk.fragment_size()));
            Ok(free_bytes.map(|free_bytes| StorageSpace { free_bytes, is_data_disk: false }))
        })
    }

    fn remove(&self, key: &str) -> Result<()> {
        self.with_path(key, |path| match fs::remove_file(path) {
            Err(e) if e.kind() == ErrorKind::NotFound => Ok(()),
            Err(e) => Err(e.into()),
            Ok(()) => {
                // Removes the parent directory only if it is now empty.
                let _ = path.parent().map(fs::remove_dir);
                Ok(())
            }
        })
    }
}

fn list_files_recursively(dir: &Path, key: &str) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(dir) {
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        other => other?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry?;
        let key = format!("{key}/{}", entry.file_name().to_string_lossy());
        found.extend(if entry.file_type()?.is_dir() {
            list_files_recursively(&entry.path(), &key)?
        } else {
            vec![key]
        });
    }
    Ok(found)
}

struct FileDownload {
    directory: DirectoryStorage,
    file: Arc<File>,
    /// The buffer that each read lends to its thread.
    bytes: Vec<u8>,
}

impl Read for FileDownload {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (mut file, mut bytes) = (Arc::clone(&self.file), std::mem::take(&mut self.bytes));
        bytes.resize(buffer.len(), 0);
        let read = self.directory.run_with_timeout(move || {
            let length = file.read(&mut bytes)?;
            bytes.truncate(length);
            Ok(bytes)
        });
        self.bytes = read.map_err(|error| error.downcast().unwrap_or_else(io::Error::other))?;
        self.bytes.as_slice().read(buffer)
    }
}

struct FileUpload {
    directory: DirectoryStorage,
    file: Arc<File>,
    shares_disk: bool,
    partial_key: String,
    key: String,
    unsynced_bytes: usize,
}

impl Write for FileUpload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        /// Bytes written between syncs. A single sync at the end could exceed the storage timeout.
        const SYNC_INTERVAL_BYTES: usize = 128 << 20;
        if self.shares_disk {
            ensure_disk_reserve(&self.directory.member_dir).map_err(io::Error::other)?;
        }
        let should_sync = self.unsynced_bytes >= SYNC_INTERVAL_BYTES;
        self.unsynced_bytes = if should_sync { 0 } else { self.unsynced_bytes + bytes.len() };
        let (mut file, owned) = (Arc::clone(&self.file), bytes.to_vec());
        let written =
            move || Ok(file.write_all(&owned).and_then(|()| if should_sync { file.sync_data() } else { Ok(()) })?);
        self.directory.run_with_timeout(written).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl ObjectUpload for FileUpload {
    fn finish(self: Box<Self>) -> Result<()> {
        let (file, partial) = (Arc::clone(&self.file), self.directory.root.join(&self.partial_key));
        let depth = self.key.split('/').count();
        self.directory.with_path(&self.key, move |path| {
            file.sync_all()?;
            fs::rename(partial, path)?;
            // Sync the parent directories too, because they may have just been created.
            Ok(path.ancestors().skip(1).take(depth).try_for_each(|dir| File::open(dir)?.sync_all())?)
        })
    }
}

impl Drop for FileUpload {
    fn drop(&mut self) {
        // A finished upload has no partial file. If the disk hangs, a later run removes the file.
        self.directory.timeout = Duration::from_secs(5);
        let _ = self.directory.remove(&self.partial_key);
    }
}
