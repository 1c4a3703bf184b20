//! Where objects are kept by their keys. An object is there whole or not at all, and each step ends in bounded time.

mod directory;
mod s3;

use std::fmt::Display;
use std::io::{Read, Write};

pub use self::directory::DirectoryStorage;
pub use self::s3::S3Storage;
use anyhow::Result;

pub(crate) trait ObjectStorage: Display + Send + Sync {
    /// The keys in this folder and in those below it.
    fn list(&self, dir: &str) -> Result<Vec<String>>;
    fn open(&self, key: &str) -> Result<Box<dyn Read + Send>>;
    /// Begins an object that will have about so many bytes at most.
    fn create(&self, key: &str, expected_bytes: u64) -> Result<Box<dyn ObjectUpload>>;
    /// One that is not there is no error.
    fn remove(&self, key: &str) -> Result<()>;
}

/// An object that is being written. Unless it is finished, nothing stays of it.
pub(crate) trait ObjectUpload: Write + Send {
    /// It gets its key, and outlasts a loss of power.
    fn finish(self: Box<Self>) -> Result<()>;
}
