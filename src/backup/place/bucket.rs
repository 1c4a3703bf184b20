//! A bucket of a store that speaks S3.

use std::fmt;
use std::io::{self, Cursor, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::path::Path;
use object_store::{Certificate, ClientOptions, GetOptions, ObjectStore, ObjectStoreExt, RetryConfig, WriteMultipart};
use tokio::runtime::Runtime;

use super::{Place, Upload};
use crate::backup::config::S3;
use crate::peers::tls;

/// The smallest part of an upload, in bytes. What is smaller than one is sent at once.
const PART: usize = 8 << 20;
/// S3 takes 10,000 parts, and data grows while it is copied.
const PARTS: u64 = 7000;
/// So many parts are on their way at most, and in memory.
const UNDER_WAY: usize = 3;

#[derive(Debug, Clone)]
pub(in crate::backup) struct Bucket {
    store: AmazonS3,
    runtime: Arc<Runtime>,
    name: String,
    root: Path,
    limit: Duration,
}

impl Bucket {
    pub fn new(config: &S3, deployment: &str, limit: Duration) -> Result<Bucket> {
        tls::use_ring();
        // A download takes as long as it takes: each piece of it is bounded.
        let mut options = ClientOptions::new().with_timeout_disabled().with_allow_http(true);
        for authority in Certificate::from_pem_bundle(config.ca.as_deref().unwrap_or_default().as_bytes())? {
            options = options.with_root_certificate(authority);
        }
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&config.bucket)
            .with_region(&config.region)
            .with_client_options(options)
            .with_retry(RetryConfig { retry_timeout: limit / 2, ..RetryConfig::default() });
        if let Some(endpoint) = &config.endpoint {
            builder = builder.with_endpoint(endpoint);
        }
        if let (Some(id), Some(secret)) = (&config.access_key_id, &config.secret_access_key) {
            builder = builder.with_access_key_id(id).with_secret_access_key(secret.reveal());
        }
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        Ok(Bucket {
            store: builder.build().context("s3")?,
            runtime: Arc::new(runtime.context("make a runtime")?),
            name: config.bucket.clone(),
            root: Path::from(format!("{}/{deployment}", config.prefix)),
            limit,
        })
    }

    fn path(&self, key: &str) -> Result<Path> {
        Ok(Path::parse(format!("{}/{key}", self.root))?)
    }

    /// The pieces of an object, and its ETag.
    fn get(&self, path: &Path, options: GetOptions) -> Result<(Pieces, Option<String>)> {
        let mut got = self.bounded(self.store.get_opts(path, options))?;
        let tag = got.meta.e_tag.take();
        Ok((got.into_stream().map_ok(Vec::from).fuse().boxed(), tag))
    }

    fn bounded<T>(&self, call: impl Future<Output = object_store::Result<T>>) -> Result<T> {
        match self.runtime.block_on(async { tokio::time::timeout(self.limit, call).await }) {
            Ok(came) => came.map_err(cause),
            Err(_) => Err(anyhow!("the store: nothing has moved for {} s", self.limit.as_secs())),
        }
    }
}

/// The library says all of it once for each of its layers. The rest of the store's answer repeats our signed request.
fn cause(error: object_store::Error) -> anyhow::Error {
    let said = anyhow::Error::from(error).root_cause().to_string();
    let field = |name: &str| said.split_once(&format!("<{name}>"))?.1.split('<').next();
    match field("Code") {
        Some(code) => {
            anyhow!("the store answers {}", [code, field("Message").unwrap_or_default()].join(" ").trim_end())
        }
        None => anyhow!("{}", said.chars().take(200).collect::<String>()),
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s3://{}/{}", self.name, self.root)
    }
}

impl Place for Bucket {
    fn list(&self, folder: &str) -> Result<Vec<String>> {
        let (mut objects, mut keys) = (self.store.list(Some(&self.path(folder)?)), Vec::new());
        let root = format!("{}/", self.root);
        while let Some(object) = self.bounded(objects.try_next())? {
            keys.extend(object.location.as_ref().strip_prefix(&root).map(str::to_owned));
        }
        Ok(keys)
    }

    fn open(&self, key: &str) -> Result<Box<dyn Read + Send>> {
        let path = self.path(key)?;
        let (pieces, tag) = self.get(&path, GetOptions::default())?;
        Ok(Box::new(Reading { pieces, piece: Cursor::default(), path, tag, offset: 0, bucket: self.clone() }))
    }

    fn create(&self, key: &str, expected: u64) -> Result<Box<dyn Upload>> {
        let part = usize::try_from(expected / PARTS)?.max(PART);
        // Nothing is seen of a part before all of it is there.
        let bucket = Bucket { limit: self.limit.saturating_mul(u32::try_from(part / PART)?), ..self.clone() };
        Ok(Box::new(Writing { bucket, path: self.path(key)?, part, first: Vec::new(), parts: None }))
    }

    fn remove(&self, key: &str) -> Result<()> {
        self.bounded(self.store.delete(&self.path(key)?))
    }
}

type Pieces = BoxStream<'static, object_store::Result<Vec<u8>>>;

struct Reading {
    pieces: Pieces,
    piece: Cursor<Vec<u8>>,
    path: Path,
    tag: Option<String>,
    offset: u64,
    bucket: Bucket,
}

impl Reading {
    /// A download of hours goes on where its connection broke. The library does that only in its first minute.
    fn next(&mut self) -> Result<Option<Vec<u8>>> {
        let piece = self.bucket.bounded(self.pieces.try_next()).or_else(|_| {
            let rest =
                GetOptions { range: Some((self.offset..).into()), if_match: self.tag.clone(), ..GetOptions::default() };
            self.pieces = self.bucket.get(&self.path, rest)?.0;
            self.bucket.bounded(self.pieces.try_next())
        })?;
        Ok(piece.inspect(|piece| self.offset += piece.len() as u64))
    }
}

impl Read for Reading {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.piece.position() == self.piece.get_ref().len() as u64 {
            let Some(piece) = self.next().map_err(io::Error::other)? else { break };
            self.piece = Cursor::new(piece);
        }
        self.piece.read(into)
    }
}

struct Writing {
    bucket: Bucket,
    path: Path,
    part: usize,
    /// What came before it was known that there is more than one part.
    first: Vec<u8>,
    parts: Option<WriteMultipart>,
}

impl Writing {
    fn send(&mut self, bytes: &[u8]) -> Result<()> {
        if let Some(parts) = &mut self.parts {
            return self
                .bucket
                .bounded(async { parts.wait_for_capacity(UNDER_WAY).await.map(|()| parts.write(bytes)) });
        }
        self.first.extend_from_slice(bytes);
        if self.first.len() < PART {
            return Ok(());
        }
        let upload = self.bucket.bounded(self.bucket.store.put_multipart(&self.path))?;
        self.parts = Some(WriteMultipart::new_with_chunk_size(upload, self.part));
        let first = std::mem::take(&mut self.first);
        self.send(&first)
    }
}

impl Write for Writing {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.send(bytes).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for Writing {
    fn finish(mut self: Box<Self>) -> Result<()> {
        let all = std::mem::take(&mut self.first);
        match self.parts.take() {
            Some(parts) => self.bucket.bounded(parts.finish()).map(drop),
            None => self.bucket.bounded(self.bucket.store.put(&self.path, all.into())).map(drop),
        }
    }
}

impl Drop for Writing {
    fn drop(&mut self) {
        // Where this fails too, the bucket's lifecycle rule removes the parts.
        self.bucket.limit = Duration::from_secs(5);
        let _ = self.parts.take().map(|parts| self.bucket.bounded(parts.abort()));
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::net::TcpListener;

    use serde_json::json;

    use super::*;

    #[test]
    fn a_download_goes_on_where_its_connection_went_silent() {
        let store = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = format!("http://{}", store.local_addr().unwrap());
        let answers = [
            ("200 OK\r\nContent-Length: 6", "abc"),
            ("206 Partial\r\nContent-Length: 3\r\nContent-Range: bytes 3-5/6", "def"),
        ];
        let asked = std::thread::spawn(move || {
            answers.map(|(head, body)| {
                let mut open = store.accept().unwrap().0;
                let request: String =
                    BufReader::new(&open).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
                write!(open, "HTTP/1.1 {head}\r\nETag: first\r\n\r\n{body}").unwrap();
                (open, request)
            })
        });
        let config = json!({ "bucket": "b", "prefix": "", "endpoint": endpoint, "region": "r", "access_key_id": "i", "secret_access_key": "s" });
        let bucket = Bucket::new(&serde_json::from_value(config).unwrap(), "d", Duration::from_secs(8)).unwrap();
        assert_eq!(io::read_to_string(bucket.open("key").unwrap()).unwrap(), "abcdef");
        let [_, (_, again)] = asked.join().unwrap();
        assert!(again.contains("range: bytes=3-") && again.contains("if-match: first"), "{again}");
    }
}
