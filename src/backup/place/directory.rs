//! A mounted disk or share. A call to NFS may hang for ever, so each is made on a thread that can be left behind.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};

use super::{Place, Upload};
use crate::backup::moving::{leaves_room, while_it_moves};
use crate::host::prepare::mounted;
use crate::host::random::random_uuid;

#[derive(Debug, Clone)]
pub(in crate::backup) struct Directory {
    pub root: PathBuf,
    /// What must be mounted.
    pub disk: Option<PathBuf>,
    /// A folder of the member's. If this is on the same disk, room is left there.
    pub beside: PathBuf,
    pub limit: Duration,
}

impl Directory {
    fn bounded<T: Send + 'static>(&self, call: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
        while_it_moves("the directory", self.limit, || 0, call)
    }

    fn at<T: Send + 'static>(&self, key: &str, call: impl FnOnce(&Path) -> Result<T> + Send + 'static) -> Result<T> {
        let (disk, path) = (self.disk.clone(), self.root.join(key));
        self.bounded(move || disk.as_deref().map_or(Ok(()), mounted).and_then(|()| call(&path)))
    }
}

impl fmt::Display for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.root.display().fmt(f)
    }
}

impl Place for Directory {
    fn list(&self, folder: &str) -> Result<Vec<String>> {
        let key = folder.to_owned();
        self.at(folder, move |path| Ok(files(path, &key)?))
    }

    fn open(&self, key: &str) -> Result<Box<dyn Read + Send>> {
        let file = Arc::new(self.at(key, |path| Ok(File::open(path)?))?);
        Ok(Box::new(Reading { directory: self.clone(), file }))
    }

    fn create(&self, key: &str, _: u64) -> Result<Box<dyn Upload>> {
        let (partial, beside) = (format!("{key}.{}.partial", random_uuid()?), self.beside.clone());
        let (file, shares_disk) = self.at(&partial, move |path| {
            fs::DirBuilder::new().recursive(true).mode(0o750).create(path.parent().context("no folder")?)?;
            // It has all that the database has.
            let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
            let shares_disk = file.metadata()?.dev() == fs::metadata(beside)?.dev();
            Ok((Arc::new(file), shares_disk))
        })?;
        Ok(Box::new(Writing { directory: self.clone(), file, shares_disk, partial, key: key.to_owned(), unsynced: 0 }))
    }

    fn remove(&self, key: &str) -> Result<()> {
        self.at(key, |path| match fs::remove_file(path) {
            Err(e) if e.kind() == ErrorKind::NotFound => Ok(()),
            Err(e) => Err(e.into()),
            Ok(()) => {
                // Only an empty one goes.
                let _ = path.parent().map(fs::remove_dir);
                Ok(())
            }
        })
    }
}

fn files(folder: &Path, key: &str) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(folder) {
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        other => other?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry?;
        let key = format!("{key}/{}", entry.file_name().to_string_lossy());
        found.extend(if entry.file_type()?.is_dir() { files(&entry.path(), &key)? } else { vec![key] });
    }
    Ok(found)
}

struct Reading {
    directory: Directory,
    file: Arc<File>,
}

impl Read for Reading {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let (mut file, mut bytes) = (Arc::clone(&self.file), vec![0; into.len()]);
        let read = self.directory.bounded(move || {
            let length = file.read(&mut bytes)?;
            bytes.truncate(length);
            Ok(bytes)
        });
        read.map_err(io::Error::other)?.as_slice().read(into)
    }
}

struct Writing {
    directory: Directory,
    file: Arc<File>,
    shares_disk: bool,
    partial: String,
    key: String,
    unsynced: usize,
}

impl Write for Writing {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        /// Bytes. One sync of all at the end would take longer than any step may.
        const SYNC_EVERY: usize = 128 << 20;
        if self.shares_disk {
            leaves_room(&self.directory.beside).map_err(io::Error::other)?;
        }
        let syncs = self.unsynced >= SYNC_EVERY;
        self.unsynced = if syncs { 0 } else { self.unsynced + bytes.len() };
        let (mut file, owned) = (Arc::clone(&self.file), bytes.to_vec());
        let written =
            move || Ok(file.write_all(&owned).and_then(|()| if syncs { file.sync_data() } else { Ok(()) })?);
        self.directory.bounded(written).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for Writing {
    fn finish(self: Box<Self>) -> Result<()> {
        let (file, partial) = (Arc::clone(&self.file), self.directory.root.join(&self.partial));
        let depth = self.key.split('/').count();
        self.directory.at(&self.key, move |path| {
            file.sync_all()?;
            fs::rename(partial, path)?;
            // Its folders may be new too.
            Ok(path.ancestors().skip(1).take(depth).try_for_each(|folder| File::open(folder)?.sync_all())?)
        })
    }
}

impl Drop for Writing {
    fn drop(&mut self) {
        // Finished, it is not there any more. Where its disk hangs, another run removes it.
        self.directory.limit = Duration::from_secs(5);
        let _ = self.directory.remove(&self.partial);
    }
}
