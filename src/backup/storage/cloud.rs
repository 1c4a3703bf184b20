//! Backup storage in S3 or Azure Blob Storage.

mod bucket;
#[cfg(test)]
mod tests;
mod transport;

use std::fmt;
use std::io::{self, Cursor, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{GetOptions, WriteMultipart};
use tokio::runtime::Runtime;

pub use self::bucket::Bucket;
use super::{ObjectStorage, ObjectUpload};

/// Minimum part size of a multipart upload. Smaller objects are sent in a single request.
const MIN_PART_BYTES: usize = 8 << 20;
/// Number of parts that an upload is sized for. S3 allows 10,000, and Azure allows 50,000. The
/// margin covers data growth during the backup.
const TARGET_PART_COUNT: u64 = 7000;
/// Maximum number of parts that are uploaded concurrently, and therefore held in memory.
const MAX_PARTS_IN_FLIGHT: usize = 3;
/// Number of request timeouts that a call may take. It covers the retries and a repeated request, so that the operator
/// sees the store's error.
const TIMEOUTS_PER_CALL: u32 = 4;

/// Backup storage in one deployment's folder of an S3 bucket or Azure container.
#[derive(Debug, Clone)]
pub struct CloudStorage {
    bucket: Bucket,
    runtime: Arc<Runtime>,
    root: Path,
    /// Timeout for one request, or for the next chunk of a download.
    timeout: Duration,
}

/// Returns a deployment's folder. `Path::from` would percent-encode characters such as `ü` and `~` in the object keys.
fn root_path(prefix: &str, deployment: &str) -> Result<Path> {
    let parts: Vec<&str> = prefix.split('/').chain([deployment]).filter(|part| !part.is_empty()).collect();
    Path::parse(parts.join("/")).context("the prefix or the deployment's name is not a valid object key")
}

impl CloudStorage {
    pub fn new(bucket: Bucket, deployment: &str, timeout: Duration) -> Result<CloudStorage> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        Ok(CloudStorage {
            root: root_path(&bucket.prefix, deployment)?,
            bucket,
            runtime: Arc::new(runtime.context("could not create the async runtime")?),
            timeout,
        })
    }

    fn object_path(&self, key: &str) -> Result<Path> {
        Ok(Path::parse(format!("{}/{key}", self.root))?)
    }

    /// Starts a download, and returns the object's chunks and its ETag.
    fn get_object(&self, path: &Path, options: GetOptions) -> Result<(ChunkStream, Option<String>)> {
        let mut got = self.block_on_with_timeout(self.bucket.client.get_opts(path, options))?;
        let etag = got.meta.e_tag.take();
        Ok((got.into_stream().map_ok(Vec::from).fuse().boxed(), etag))
    }

    fn block_on_with_timeout<T>(&self, call: impl Future<Output = object_store::Result<T>>) -> Result<T> {
        self.block_on(self.timeout.saturating_mul(TIMEOUTS_PER_CALL), call)
    }

    fn block_on<T>(&self, timeout: Duration, call: impl Future<Output = object_store::Result<T>>) -> Result<T> {
        match self.runtime.block_on(async { tokio::time::timeout(timeout, call).await }) {
            Ok(result) => result.map_err(|error| simplify_error(self.bucket.service, error)),
            Err(_) => Err(anyhow!("{}: no progress for {} s", self.bucket.service, timeout.as_secs())),
        }
    }

    /// Fetches the credentials before an operation, in which a failed lookup would look like the bucket's error.
    fn ensure_credentials(&self) -> Result<()> {
        let credentials = &self.bucket.credentials;
        self.block_on_with_timeout(credentials.fetch()).context(credentials.failure_text())
    }
}

/// Reduces a store's error to its code and message. `object_store` repeats the text at each layer, and the rest of the
/// response echoes the signed request.
fn simplify_error(service: &str, error: object_store::Error) -> anyhow::Error {
    let message = anyhow::Error::from(error).root_cause().to_string();
    let field = |name: &str| message.split_once(&format!("<{name}>"))?.1.split(['<', '\n']).next();
    match field("Code") {
        Some(code) => {
            let text = format!("{service} returned {code} {}", field("Message").unwrap_or_default());
            // The object has been deleted since it was listed, or a lifecycle rule has archived it.
            let is_absent = ["NoSuchKey", "InvalidObjectState", "BlobNotFound", "BlobArchived"].contains(&code);
            let kind = if is_absent { std::io::ErrorKind::NotFound } else { std::io::ErrorKind::Other };
            std::io::Error::new(kind, text.trim_end()).into()
        }
        None => anyhow!("{service}: {}", message.chars().take(200).collect::<String>()),
    }
}

impl fmt::Display for CloudStorage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.bucket.url, self.root)
    }
}

impl ObjectStorage for CloudStorage {
    fn list(&self, dir: &str) -> Result<Vec<String>> {
        self.ensure_credentials()?;
        let (mut objects, mut keys) = (self.bucket.client.list(Some(&self.object_path(dir)?)), Vec::new());
        let root = format!("{}/", self.root);
        while let Some(object) = self.block_on_with_timeout(objects.try_next())? {
            keys.extend(object.location.as_ref().strip_prefix(&root).map(str::to_owned));
        }
        Ok(keys)
    }

    fn open(&self, key: &str) -> Result<Box<dyn Read + Send>> {
        self.ensure_credentials()?;
        let path = self.object_path(key)?;
        let (chunks, etag) = self.get_object(&path, GetOptions::default())?;
        Ok(Box::new(CloudDownload {
            chunks,
            current_chunk: Cursor::default(),
            path,
            etag,
            offset: 0,
            storage: self.clone(),
        }))
    }

    fn create(&self, key: &str, expected_bytes: u64) -> Result<Box<dyn ObjectUpload>> {
        self.ensure_credentials()?;
        let part_bytes = usize::try_from(expected_bytes / TARGET_PART_COUNT)?.max(MIN_PART_BYTES);
        Ok(Box::new(CloudUpload {
            storage: self.clone(),
            path: self.object_path(key)?,
            part_bytes,
            buffer: Vec::new(),
            multipart: None,
        }))
    }

    fn remove(&self, key: &str) -> Result<()> {
        self.remove_all(&[key])
    }

    fn remove_all(&self, keys: &[&str]) -> Result<()> {
        self.ensure_credentials()?;
        let paths = keys.iter().map(|key| self.object_path(key)).collect::<Result<Vec<_>>>()?;
        let deletions = self.bucket.client.delete_stream(stream::iter(paths).map(Ok).boxed());
        // Unlike S3, Azure reports an error for an object that does not exist.
        let mut deletions = deletions.map(|result| match result {
            Ok(_) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        });
        let results = std::iter::from_fn(|| self.block_on_with_timeout(deletions.try_next()).transpose());
        super::finish_deletions(results, super::DELETION_STALL_TIMEOUT)
    }
}

type ChunkStream = BoxStream<'static, object_store::Result<Vec<u8>>>;

struct CloudDownload {
    chunks: ChunkStream,
    current_chunk: Cursor<Vec<u8>>,
    path: Path,
    etag: Option<String>,
    offset: u64,
    storage: CloudStorage,
}

impl CloudDownload {
    /// Returns the next chunk, resuming the download if the connection broke. `object_store` resumes only during the
    /// first minute, and a download may take hours.
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>> {
        let chunk = self.storage.block_on(self.storage.timeout, self.chunks.try_next()).or_else(|_| {
            let rest = GetOptions {
                range: Some((self.offset..).into()),
                if_match: self.etag.clone(),
                ..GetOptions::default()
            };
            self.chunks = self.storage.get_object(&self.path, rest)?.0;
            self.storage.block_on(self.storage.timeout, self.chunks.try_next())
        })?;
        Ok(chunk.inspect(|chunk| self.offset += chunk.len() as u64))
    }
}

impl Read for CloudDownload {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current_chunk.position() == self.current_chunk.get_ref().len() as u64 {
            let Some(chunk) = self.next_chunk().map_err(io::Error::other)? else { break };
            self.current_chunk = Cursor::new(chunk);
        }
        self.current_chunk.read(buffer)
    }
}

struct CloudUpload {
    storage: CloudStorage,
    path: Path,
    part_bytes: usize,
    /// Data buffered until the object is large enough for a multipart upload.
    buffer: Vec<u8>,
    multipart: Option<WriteMultipart>,
}

impl CloudUpload {
    fn send(&mut self, bytes: &[u8]) -> Result<()> {
        if let Some(parts) = &mut self.multipart {
            return self.storage.block_on_with_timeout(async {
                parts.wait_for_capacity(MAX_PARTS_IN_FLIGHT).await.map(|()| parts.write(bytes))
            });
        }
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() < MIN_PART_BYTES {
            return Ok(());
        }
        let Bucket { client, attributes, .. } = &self.storage.bucket;
        let upload =
            self.storage.block_on_with_timeout(client.put_multipart_opts(&self.path, attributes.clone().into()))?;
        self.multipart = Some(WriteMultipart::new_with_chunk_size(upload, self.part_bytes));
        let first = std::mem::take(&mut self.buffer);
        self.send(&first)
    }
}

impl Write for CloudUpload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.send(bytes).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl ObjectUpload for CloudUpload {
    fn finish(mut self: Box<Self>) -> Result<()> {
        if let Some(parts) = self.multipart.take() {
            return self.storage.block_on_with_timeout(parts.finish()).map(drop);
        }
        let content = std::mem::take(&mut self.buffer);
        let Bucket { client, attributes, .. } = &self.storage.bucket;
        self.storage
            .block_on_with_timeout(client.put_opts(&self.path, content.into(), attributes.clone().into()))
            .map(drop)
    }
}

impl Drop for CloudUpload {
    fn drop(&mut self) {
        // If the abort fails too, the bucket's lifecycle rule must remove the parts.
        let _ = self.multipart.take().map(|parts| self.storage.block_on(Duration::from_secs(5), parts.abort()));
    }
}
