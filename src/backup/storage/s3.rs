//! Backup storage in an S3-compatible bucket.

use std::fmt;
use std::io::{self, Cursor, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use host::agent_api::tls;
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::path::Path;
use object_store::{Certificate, ClientOptions, GetOptions, ObjectStore, ObjectStoreExt, RetryConfig, WriteMultipart};
use tokio::runtime::Runtime;

use super::{ObjectStorage, ObjectUpload};
use crate::config::S3Config;

/// Minimum part size of a multipart upload. Smaller objects are sent in a single request.
const MIN_PART_BYTES: usize = 8 << 20;
/// Number of parts that an upload is sized for. S3 allows 10,000; the margin covers data growth during the backup.
const TARGET_PART_COUNT: u64 = 7000;
/// Maximum number of parts that are uploaded concurrently, and therefore held in memory.
const MAX_PARTS_IN_FLIGHT: usize = 3;

#[derive(Debug, Clone)]
pub struct S3Storage {
    store: AmazonS3,
    runtime: Arc<Runtime>,
    bucket_name: String,
    root: Path,
    timeout: Duration,
}

impl S3Storage {
    pub fn new(config: &S3Config, deployment: &str, timeout: Duration) -> Result<S3Storage> {
        tls::install_crypto_provider();
        // Downloads have no overall timeout. Each chunk has its own instead.
        let mut options = ClientOptions::new().with_timeout_disabled().with_allow_http(true);
        for authority in Certificate::from_pem_bundle(config.ca.as_deref().unwrap_or_default().as_bytes())? {
            options = options.with_root_certificate(authority);
        }
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&config.bucket)
            .with_region(&config.region)
            .with_client_options(options)
            .with_retry(RetryConfig { retry_timeout: timeout / 2, ..RetryConfig::default() });
        if let Some(endpoint) = &config.endpoint {
            builder = builder.with_endpoint(endpoint);
        }
        if let (Some(id), Some(secret)) = (&config.access_key_id, &config.secret_access_key) {
            builder = builder.with_access_key_id(id).with_secret_access_key(secret.reveal());
        }
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        Ok(S3Storage {
            store: builder.build().context("could not configure the S3 client")?,
            runtime: Arc::new(runtime.context("could not create the async runtime")?),
            bucket_name: config.bucket.clone(),
            root: Path::from(format!("{}/{deployment}", config.prefix)),
            timeout,
        })
    }

    fn object_path(&self, key: &str) -> Result<Path> {
        Ok(Path::parse(format!("{}/{key}", self.root))?)
    }

    /// Starts a download, and returns the object's chunks and its ETag.
    fn get_object(&self, path: &Path, options: GetOptions) -> Result<(ChunkStream, Option<String>)> {
        let mut got = self.block_on_with_timeout(self.store.get_opts(path, options))?;
        let etag = got.meta.e_tag.take();
        Ok((got.into_stream().map_ok(Vec::from).fuse().boxed(), etag))
    }

    fn block_on_with_timeout<T>(&self, call: impl Future<Output = object_store::Result<T>>) -> Result<T> {
        match self.runtime.block_on(async { tokio::time::timeout(self.timeout, call).await }) {
            Ok(result) => result.map_err(simplify_error),
            Err(_) => Err(anyhow!("S3: no progress for {} s", self.timeout.as_secs())),
        }
    }
}

/// Reduces an S3 error to its code and message. `object_store` repeats the text at each layer, and the rest of the
/// response echoes the signed request.
fn simplify_error(error: object_store::Error) -> anyhow::Error {
    let message = anyhow::Error::from(error).root_cause().to_string();
    let field = |name: &str| message.split_once(&format!("<{name}>"))?.1.split('<').next();
    match field("Code") {
        Some(code) => {
            anyhow!("S3 returned {}", [code, field("Message").unwrap_or_default()].join(" ").trim_end())
        }
        None => anyhow!("{}", message.chars().take(200).collect::<String>()),
    }
}

impl fmt::Display for S3Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s3://{}/{}", self.bucket_name, self.root)
    }
}

impl ObjectStorage for S3Storage {
    fn list(&self, dir: &str) -> Result<Vec<String>> {
        let (mut objects, mut keys) = (self.store.list(Some(&self.object_path(dir)?)), Vec::new());
        let root = format!("{}/", self.root);
        while let Some(object) = self.block_on_with_timeout(objects.try_next())? {
            keys.extend(object.location.as_ref().strip_prefix(&root).map(str::to_owned));
        }
        Ok(keys)
    }

    fn open(&self, key: &str) -> Result<Box<dyn Read + Send>> {
        let path = self.object_path(key)?;
        let (chunks, etag) = self.get_object(&path, GetOptions::default())?;
        Ok(Box::new(S3Download {
            chunks,
            current_chunk: Cursor::default(),
            path,
            etag,
            offset: 0,
            storage: self.clone(),
        }))
    }

    fn create(&self, key: &str, expected_bytes: u64) -> Result<Box<dyn ObjectUpload>> {
        let part_bytes = usize::try_from(expected_bytes / TARGET_PART_COUNT)?.max(MIN_PART_BYTES);
        // Progress is visible only when a part completes, so scale the timeout with the part size.
        let storage = S3Storage {
            timeout: self.timeout.saturating_mul(u32::try_from(part_bytes / MIN_PART_BYTES)?),
            ..self.clone()
        };
        Ok(Box::new(S3Upload {
            storage,
            path: self.object_path(key)?,
            part_bytes,
            buffer: Vec::new(),
            multipart: None,
        }))
    }

    fn remove(&self, key: &str) -> Result<()> {
        self.block_on_with_timeout(self.store.delete(&self.object_path(key)?))
    }
}

type ChunkStream = BoxStream<'static, object_store::Result<Vec<u8>>>;

struct S3Download {
    chunks: ChunkStream,
    current_chunk: Cursor<Vec<u8>>,
    path: Path,
    etag: Option<String>,
    offset: u64,
    storage: S3Storage,
}

impl S3Download {
    /// Returns the next chunk, resuming the download if the connection broke. `object_store` resumes only during the
    /// first minute, and a download may take hours.
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>> {
        let chunk = self.storage.block_on_with_timeout(self.chunks.try_next()).or_else(|_| {
            let rest = GetOptions {
                range: Some((self.offset..).into()),
                if_match: self.etag.clone(),
                ..GetOptions::default()
            };
            self.chunks = self.storage.get_object(&self.path, rest)?.0;
            self.storage.block_on_with_timeout(self.chunks.try_next())
        })?;
        Ok(chunk.inspect(|chunk| self.offset += chunk.len() as u64))
    }
}

impl Read for S3Download {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current_chunk.position() == self.current_chunk.get_ref().len() as u64 {
            let Some(chunk) = self.next_chunk().map_err(io::Error::other)? else { break };
            self.current_chunk = Cursor::new(chunk);
        }
        self.current_chunk.read(buffer)
    }
}

struct S3Upload {
    storage: S3Storage,
    path: Path,
    part_bytes: usize,
    /// Data buffered until the object is large enough for a multipart upload.
    buffer: Vec<u8>,
    multipart: Option<WriteMultipart>,
}

impl S3Upload {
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
        let upload = self.storage.block_on_with_timeout(self.storage.store.put_multipart(&self.path))?;
        self.multipart = Some(WriteMultipart::new_with_chunk_size(upload, self.part_bytes));
        let first = std::mem::take(&mut self.buffer);
        self.send(&first)
    }
}

impl Write for S3Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.send(bytes).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl ObjectUpload for S3Upload {
    fn finish(mut self: Box<Self>) -> Result<()> {
        let all = std::mem::take(&mut self.buffer);
        match self.multipart.take() {
            Some(parts) => self.storage.block_on_with_timeout(parts.finish()).map(drop),
            None => self.storage.block_on_with_timeout(self.storage.store.put(&self.path, all.into())).map(drop),
        }
    }
}

impl Drop for S3Upload {
    fn drop(&mut self) {
        // If the abort fails too, the bucket's lifecycle rule must remove the parts.
        self.storage.timeout = Duration::from_secs(5);
        let _ = self.multipart.take().map(|parts| self.storage.block_on_with_timeout(parts.abort()));
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::net::TcpListener;

    use serde_json::json;

    use super::*;

    #[test]
    fn download_resumes_after_connection_stalls() {
        let store = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = format!("http://{}", store.local_addr().unwrap());
        let responses = [
            ("200 OK\r\nContent-Length: 6", "abc"),
            ("206 Partial\r\nContent-Length: 3\r\nContent-Range: bytes 3-5/6", "def"),
        ];
        let server = std::thread::spawn(move || {
            responses.map(|(head, body)| {
                let mut open = store.accept().unwrap().0;
                let request: String =
                    BufReader::new(&open).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
                write!(open, "HTTP/1.1 {head}\r\nETag: first\r\n\r\n{body}").unwrap();
                (open, request)
            })
        });
        let config = json!({ "bucket": "b", "prefix": "", "endpoint": endpoint, "region": "r", "access_key_id": "i", "secret_access_key": "s" });
        let bucket = S3Storage::new(&serde_json::from_value(config).unwrap(), "d", Duration::from_secs(8)).unwrap();
        assert_eq!(io::read_to_string(bucket.open("key").unwrap()).unwrap(), "abcdef");
        let [_, (_, retry_request)] = server.join().unwrap();
        assert!(
            retry_request.contains("range: bytes=3-") && retry_request.contains("if-match: first"),
            "{retry_request}"
        );
    }
}
