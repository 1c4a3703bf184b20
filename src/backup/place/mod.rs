//! Where objects are kept by their keys. An object is there whole or not at all, and each step ends in bounded time.

mod bucket;
mod directory;

use std::fmt::Display;
use std::io::{Read, Write};

use anyhow::Result;

pub(super) use self::bucket::Bucket;
pub(super) use self::directory::Directory;

pub(super) trait Place: Display + Send + Sync {
    /// The keys in this folder and in those below it.
    fn list(&self, folder: &str) -> Result<Vec<String>>;
    fn open(&self, key: &str) -> Result<Box<dyn Read + Send>>;
    /// Begins an object that will have about so many bytes at most.
    fn create(&self, key: &str, expected: u64) -> Result<Box<dyn Upload>>;
    /// One that is not there is no error.
    fn remove(&self, key: &str) -> Result<()>;
}

/// An object that is being written. Unless it is finished, nothing stays of it.
pub(super) trait Upload: Write + Send {
    /// It gets its key, and outlasts a loss of power.
    fn finish(self: Box<Self>) -> Result<()>;
}
