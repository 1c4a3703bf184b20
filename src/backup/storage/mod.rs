//! Object storage for backups, on a directory or in S3. Objects appear atomically, and every operation has a timeout.

mod directory;
mod s3;

use std::fmt::Display;
use std::io::{Read, Write};

pub use self::directory::DirectoryStorage;
pub use self::s3::S3Storage;
use anyhow::Result;

pub(crate) trait ObjectStorage: Display + Send + Sync {
    /// Lists the keys of all objects under `dir`, recursively.
    fn list(&self, dir: &str) -> Result<Vec<String>>;
    fn open(&self, key: &str) -> Result<Box<dyn Read + Send>>;
    /// Starts writing an object. `expected_bytes` is an approximate upper bound for its size.
    fn create(&self, key: &str, expected_bytes: u64) -> Result<Box<dyn ObjectUpload>>;
    /// Deletes an object. Succeeds if the object does not exist.
    fn remove(&self, key: &str) -> Result<()>;
}

/// An object that is being written to storage. Dropping it without calling `finish` discards the data.
pub(crate) trait ObjectUpload: Write + Send {
    /// Makes the object durable and visible under its key.
    fn finish(self: Box<Self>) -> Result<()>;
}
