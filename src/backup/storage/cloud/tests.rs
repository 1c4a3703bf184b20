//! Checks the requests that each back end sends to a loopback listener.

mod outages;

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::net::{TcpListener, TcpStream};
use std::sync::Mutex;

use galera::table_test::check_all_rows;
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use serde_json::{Value, json};

use super::*;

#[derive(Debug, Clone)]
struct Request {
    /// The method and the target, for example `PUT /bucket/key`.
    line: String,
    headers: BTreeMap<String, String>,
    body: Vec<u8>,
}

impl Request {
    fn read_from(connection: &mut impl BufRead) -> Option<Request> {
        let mut lines = connection.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
        let line = lines.next()?.strip_suffix(" HTTP/1.1")?.to_owned();
        let headers: BTreeMap<_, _> = lines
            .filter_map(|line| line.split_once(": ").map(|(name, value)| (name.to_lowercase(), value.to_owned())))
            .collect();
        let mut body = vec![0; headers.get("content-length").map_or(0, |length| length.parse().unwrap())];
        connection.read_exact(&mut body).ok()?;
        Some(Request { line, headers, body })
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(String::as_str)
    }
}

/// An HTTP server that records its requests and keeps its connections open.
struct RecordingServer {
    port: u16,
    /// The timeout of the storages that use this server.
    timeout: Duration,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl RecordingServer {
    fn start(respond: impl Fn(&Request) -> String + Send + Sync + 'static) -> RecordingServer {
        let respond = Arc::new(respond);
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server =
            RecordingServer { port: listener.local_addr().unwrap().port(), timeout: TIMEOUT, requests: Arc::default() };
        let requests = Arc::clone(&server.requests);
        let serve = move |connection: TcpStream| {
            let mut reader = BufReader::new(&connection);
            while let Some(request) = Request::read_from(&mut reader) {
                let response = respond(&request);
                requests.lock().unwrap().push(request);
                if (&connection).write_all(response.as_bytes()).is_err() || response.contains("Connection: close") {
                    break;
                }
            }
        };
        std::thread::spawn(move || {
            for connection in listener.incoming() {
                let serve = serve.clone();
                std::thread::spawn(move || serve(connection.unwrap()));
            }
        });
        server
    }

    fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }

    fn request_lines(&self) -> Vec<String> {
        self.requests().into_iter().map(|request| request.line).collect()
    }

    fn config<T: serde::de::DeserializeOwned>(&self, mut defaults: Value, changes: Value) -> T {
        let settings = defaults.as_object_mut().unwrap();
        settings.insert("endpoint".into(), format!("http://127.0.0.1:{}/", self.port).into());
        settings.insert("prefix".into(), "p".into());
        settings.extend(changes.as_object().unwrap().clone());
        serde_json::from_value(defaults).unwrap()
    }

    fn s3(&self, changes: Value) -> CloudStorage {
        let defaults = json!({
            "bucket": "b", "region": "r", "access_key_id": "id", "secret_access_key": "secret",
            "addressing_style": "path", "upload_checksums": false, "bulk_delete": true,
        });
        self.storage(Bucket::s3(&self.config(defaults, changes), self.timeout))
    }

    fn azure(&self) -> CloudStorage {
        let settings = json!({ "account": "a", "container": "b", "account_key": "c2VjcmV0" });
        self.storage(Bucket::azure(&self.config(settings, json!({})), self.timeout))
    }

    /// Returns both back ends without keys. They ask this server for credentials, in place of the VM's metadata service.
    fn back_ends_without_keys(&self) -> [CloudStorage; 2] {
        let metadata = format!("http://127.0.0.1:{}/metadata", self.port);
        let s3 = json!({
            "bucket": "b", "region": "r", "addressing_style": "path", "upload_checksums": false, "bulk_delete": true,
        });
        let azure = json!({ "account": "a", "container": "b", "client_id": "the-identity" });
        let (s3, azure) = (self.config(s3, json!({})), self.config(azure, json!({})));
        [
            Bucket::s3_from(AmazonS3Builder::new().with_metadata_endpoint(&metadata), &s3, self.timeout),
            Bucket::azure_from(MicrosoftAzureBuilder::new().with_msi_endpoint(&metadata), &azure, self.timeout),
        ]
        .map(|bucket| self.storage(bucket))
    }

    fn storage(&self, bucket: Result<Bucket>) -> CloudStorage {
        CloudStorage::new(bucket.unwrap(), "d", self.timeout).unwrap()
    }

    fn all_back_ends(&self) -> [CloudStorage; 2] {
        [self.s3(json!({ "bulk_delete": false })), self.azure()]
    }
}

const TIMEOUT: Duration = Duration::from_secs(8);

fn response(status: &str, body: &str) -> String {
    format!("HTTP/1.1 {status}\r\nETag: first\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

/// Accepts any upload or deletion.
fn accept(request: &Request) -> String {
    let body = if request.line.contains("?uploads") {
        "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
    } else if request.line.ends_with("?delete") {
        "<DeleteResult><Deleted><Key>p/d/one</Key></Deleted></DeleteResult>"
    } else if request.line.starts_with("POST") {
        "<CompleteMultipartUploadResult><ETag>first</ETag></CompleteMultipartUploadResult>"
    } else {
        ""
    };
    response("200 OK", body)
}

fn upload(storage: &CloudStorage, content: &[u8]) -> Result<()> {
    let mut upload = storage.create("key", 0)?;
    upload.write_all(content)?;
    upload.finish()
}

#[test]
fn s3_options_are_sent_with_single_and_multipart_uploads_only_if_set() {
    let kms = json!({ "server_side_encryption": "aws:kms", "kms_key_id": "alias/backups" });
    let rows = [
        (json!({ "server_side_encryption": "AES256" }), "x-amz-server-side-encryption", Some("AES256")),
        (json!({ "server_side_encryption": "aws:kms" }), "x-amz-server-side-encryption", Some("aws:kms")),
        (kms.clone(), "x-amz-server-side-encryption", Some("aws:kms")),
        (kms, "x-amz-server-side-encryption-aws-kms-key-id", Some("alias/backups")),
        (json!({ "storage_class": "STANDARD_IA" }), "x-amz-storage-class", Some("STANDARD_IA")),
        (json!({}), "x-amz-server-side-encryption", None),
        (json!({}), "x-amz-storage-class", None),
        (json!({}), "x-amz-checksum-sha256", None),
        (json!({}), "x-amz-checksum-algorithm", None),
    ];
    check_all_rows(rows, |(options, header, expected)| {
        let server = RecordingServer::start(accept);
        let storage = server.s3(options);
        upload(&storage, b"abc").unwrap();
        upload(&storage, &vec![0; MIN_PART_BYTES]).unwrap();
        assert_eq!(server.request_lines()[..2], ["PUT /b/p/d/key", "POST /b/p/d/key?uploads="]);
        for request in &server.requests()[..2] {
            assert_eq!(request.header(header), expected, "{}: {header}", request.line);
        }
    });
}

#[test]
fn s3_upload_checksums_cover_single_uploads_and_every_part() {
    let server = RecordingServer::start(accept);
    let storage = server.s3(json!({ "upload_checksums": true }));
    upload(&storage, b"abc").unwrap();
    upload(&storage, &vec![0; MIN_PART_BYTES + 1]).unwrap();
    let [single, start, first_part, second_part, _complete] = server.requests().try_into().unwrap();
    assert_eq!(single.header("x-amz-checksum-sha256"), Some("ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0="));
    assert_eq!(start.header("x-amz-checksum-algorithm"), Some("SHA256"));
    for part in [first_part, second_part] {
        assert!(part.header("x-amz-checksum-sha256").is_some(), "{}", part.line);
    }
}

#[test]
fn s3_virtual_addressing_puts_the_bucket_in_the_host_name() {
    let server = RecordingServer::start(accept);
    // Together, this bucket and endpoint form the loopback address, so the test needs no DNS.
    let endpoint = format!("http://0.0.1:{}/", server.port);
    upload(&server.s3(json!({ "addressing_style": "virtual", "bucket": "127", "endpoint": endpoint })), b"").unwrap();
    let [request] = server.requests().try_into().unwrap();
    assert_eq!(request.line, "PUT /p/d/key");
    assert_eq!(request.header("host"), Some(format!("127.0.0.1:{}", server.port).as_str()));
}

#[test]
fn s3_deletes_in_bulk_unless_turned_off() {
    let rows = [(true, vec!["POST /b?delete"]), (false, vec!["DELETE /b/p/d/one", "DELETE /b/p/d/two"])];
    check_all_rows(rows, |(bulk_delete, expected)| {
        let server = RecordingServer::start(accept);
        server.s3(json!({ "bulk_delete": bulk_delete })).remove_all(&["one", "two"]).unwrap();
        let mut lines = server.request_lines();
        lines.sort();
        assert_eq!(lines, expected);
    });
}

#[test]
fn each_back_end_uploads_below_its_prefix_with_its_own_authentication() {
    let server = RecordingServer::start(accept);
    let storages = server.all_back_ends();
    assert_eq!(storages.each_ref().map(ToString::to_string), ["s3://b/p/d", "azure://a/b/p/d"]);
    for storage in &storages {
        upload(storage, b"abc").unwrap();
    }
    assert_eq!(server.request_lines(), ["PUT /b/p/d/key", "PUT /b/p/d/key"]);
    assert!(server.requests().iter().all(|request| request.body == b"abc"));
    let [s3, azure] = server.requests().try_into().unwrap();
    assert!(s3.header("authorization").unwrap().starts_with("AWS4-HMAC-SHA256 Credential=id/"));
    assert!(azure.header("authorization").unwrap().starts_with("SharedKey a:"));
}

#[test]
fn each_back_end_uploads_large_objects_in_parts() {
    let server = RecordingServer::start(accept);
    for storage in server.all_back_ends() {
        upload(&storage, &vec![0; MIN_PART_BYTES + 1]).unwrap();
        let requests = std::mem::take(&mut *server.requests.lock().unwrap());
        let is_part = |request: &&Request| request.line.contains("partNumber=") || request.line.contains("blockid=");
        let mut sizes: Vec<_> = requests.iter().filter(is_part).map(|part| part.body.len()).collect();
        sizes.sort();
        assert_eq!(sizes, [1, MIN_PART_BYTES], "{storage}");
    }
}

#[test]
fn removing_a_missing_object_succeeds() {
    let server = RecordingServer::start(|_| response("404 Not Found", "<Error><Code>NoSuchKey</Code></Error>"));
    server.s3(json!({ "bulk_delete": false })).remove_all(&["one", "two"]).unwrap();
    assert_eq!(server.requests().len(), 2);
}

#[test]
fn errors_name_the_service_and_omit_the_signed_request() {
    let server = RecordingServer::start(|_| {
        let body =
            "<Error><Code>Denied</Code><Message>No.\nRequestId:1</Message><StringToSign>x</StringToSign></Error>";
        response("403 Forbidden", body)
    });
    for (storage, service) in server.all_back_ends().iter().zip(["S3", "Azure"]) {
        for result in [upload(storage, b"abc"), storage.list("full").map(drop), storage.remove("key")] {
            assert_eq!(format!("{:#}", result.unwrap_err()), format!("{service} returned Denied No."));
        }
    }
}

#[test]
fn azure_uses_the_token_of_the_named_identity() {
    let server = RecordingServer::start(|request| match request.line.contains("client_id=the-identity") {
        true => response("200 OK", r#"{"access_token": "its-token", "expires_on": "99999999999"}"#),
        false => accept(request),
    });
    let [_, azure] = server.back_ends_without_keys();
    upload(&azure, b"abc").unwrap();
    let [_lookup, put] = server.requests().try_into().unwrap();
    assert_eq!(put.header("authorization"), Some("Bearer its-token"));
}

#[test]
fn failed_lookup_of_credentials_is_not_reported_as_an_error_of_the_bucket() {
    let server = RecordingServer::start(|_| response("404 Not Found", ""));
    for (storage, property) in server.back_ends_without_keys().iter().zip(["s3.access_key_id", "azure.account_key"]) {
        let reads = [storage.list("full").map(drop), storage.open("key").map(drop)];
        for result in reads.into_iter().chain([upload(storage, b"abc"), storage.remove("key")]) {
            let error = format!("{:#}", result.unwrap_err());
            assert!(["could not get credentials", property, "404"].iter().all(|part| error.contains(part)), "{error}");
        }
    }
    assert!(server.request_lines().iter().all(|line| line.contains("/metadata")));
}

#[test]
fn download_resumes_after_connection_stalls() {
    let server = RecordingServer::start(|request| match request.header("range") {
        None => "HTTP/1.1 200 OK\r\nETag: first\r\nContent-Length: 6\r\n\r\nabc".into(),
        Some(_) => response("206 Partial\r\nContent-Range: bytes 3-5/6", "def"),
    });
    assert_eq!(io::read_to_string(server.s3(json!({})).open("key").unwrap()).unwrap(), "abcdef");
    let [_, retry] = server.requests().try_into().unwrap();
    assert_eq!((retry.header("range"), retry.header("if-match")), (Some("bytes=3-"), Some("first")));
}

#[test]
fn prefix_is_used_as_written() {
    let rows = [("", "db"), ("/a//b/", "a/b/db"), ("Zürich ~1", "Zürich ~1/db")];
    check_all_rows(rows, |(prefix, expected)| assert_eq!(root_path(prefix, "db").unwrap().to_string(), expected));
}
