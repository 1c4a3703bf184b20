//! Checks that each operation outlasts a temporary fault of the store.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use super::*;

type Operation = fn(&CloudStorage) -> Result<()>;
type BackEnd = fn(&RecordingServer) -> CloudStorage;

const S3: BackEnd = |server| server.s3(json!({}));
const AZURE: BackEnd = RecordingServer::azure;
const PUT: Operation = |storage| upload(storage, b"abc");
const MULTIPART: Operation = |storage| upload(storage, &vec![0; MIN_PART_BYTES + 1]);
const GET: Operation = |storage| {
    anyhow::ensure!(io::read_to_string(storage.open("key")?)? == "abcdef", "wrong content");
    Ok(())
};
const LIST: Operation = |storage| storage.list("full").map(drop);
const REMOVE: Operation = |storage| storage.remove("one");

/// Each kind of request: the operation that sends it, and a part of its request line.
const REQUESTS: [(BackEnd, Operation, &str); 12] = [
    (S3, PUT, "PUT /b/p/d/key"),
    (S3, MULTIPART, "?uploads"),
    (S3, MULTIPART, "partNumber=1"),
    (S3, MULTIPART, "POST /b/p/d/key?uploadId"),
    (S3, GET, "GET /b/p/d/key"),
    (S3, LIST, "list-type"),
    (S3, REMOVE, "?delete"),
    (AZURE, PUT, "PUT /b/p/d/key"),
    (AZURE, MULTIPART, "blockid="),
    (AZURE, MULTIPART, "comp=blocklist"),
    (AZURE, GET, "GET /b/p/d/key"),
    (AZURE, LIST, "comp=list"),
];

/// Answers like a working store whose objects contain `abcdef`.
fn serve(request: &Request) -> String {
    const FOUND: &str = "Last-Modified: Fri, 02 Jan 2026 00:00:00 GMT";
    if request.line.contains("list-type") {
        response("200 OK", "<ListBucketResult></ListBucketResult>")
    } else if request.line.contains("comp=list") {
        response("200 OK", "<EnumerationResults><Blobs></Blobs></EnumerationResults>")
    } else if request.header("range").is_some() {
        response(&format!("206 Partial\r\n{FOUND}\r\nContent-Range: bytes 3-5/6"), "def")
    } else if request.line.starts_with("GET") {
        response(&format!("200 OK\r\n{FOUND}"), "abcdef")
    } else {
        accept(request)
    }
}

/// Runs every kind of request at once, each against its own store, and expects all to succeed. A fault returns the
/// response to a request of that kind, or `None` for the usual one.
fn expect_all_requests_to_survive<F>(timeout: Duration, new_fault: impl Fn() -> F)
where
    F: Fn(&Request) -> Option<String> + Send + Sync + 'static,
{
    let runs = REQUESTS.map(|(back_end, operation, line)| {
        let fault = new_fault();
        let respond = move |request: &Request| {
            let faulty = if request.line.contains(line) { fault(request) } else { None };
            faulty.unwrap_or_else(|| serve(request))
        };
        let server = RecordingServer { timeout, ..RecordingServer::start(respond) };
        std::thread::spawn(move || {
            let storage = back_end(&server);
            let result = operation(&storage);
            assert!(server.request_lines().iter().any(|sent| sent.contains(line)), "{storage}: {line}: {result:?}");
            result.err().map(|error| format!("{storage}: {line}: {error:#}"))
        })
    });
    let failures: Vec<String> = runs.into_iter().filter_map(|run| run.join().unwrap()).collect();
    assert!(failures.is_empty(), "{failures:#?}");
}

/// Returns a fault that affects only the first request.
fn once(change: fn(String) -> String) -> impl Fn(&Request) -> Option<String> {
    let requests = AtomicUsize::new(0);
    move |request| (requests.fetch_add(1, Ordering::Relaxed) == 0).then(|| change(serve(request)))
}

#[test]
fn requests_survive_30_seconds_of_errors_with_the_default_timeout() {
    expect_all_requests_to_survive(Duration::from_secs(120), || {
        let first_request_at = OnceLock::new();
        move |_: &Request| {
            let is_down = first_request_at.get_or_init(Instant::now).elapsed() < Duration::from_secs(30);
            is_down.then(|| response("503 Slow Down", "<Error><Code>SlowDown</Code></Error>"))
        }
    });
}

#[test]
fn request_without_an_answer_is_repeated() {
    expect_all_requests_to_survive(TIMEOUT, || once(|_| String::new()));
}

#[test]
fn request_is_repeated_if_its_answer_stalls_or_breaks_off() {
    fn without_last_bytes(whole: String) -> String {
        whole[..whole.len() - 3].to_owned()
    }
    std::thread::scope(|scope| {
        scope.spawn(|| expect_all_requests_to_survive(TIMEOUT, || once(without_last_bytes)));
        expect_all_requests_to_survive(TIMEOUT, || {
            once(|whole| without_last_bytes(whole.replacen("\r\n", "\r\nConnection: close\r\n", 1)))
        });
    });
}

#[test]
fn lasting_error_is_reported_instead_of_a_timeout() {
    let server = RecordingServer::start(|_| response("503 Slow Down", "<Error><Code>SlowDown</Code></Error>"));
    assert_eq!(LIST(&S3(&server)).unwrap_err().to_string(), "S3 returned SlowDown");
}

#[test]
fn store_that_never_answers_is_reported() {
    let server = RecordingServer { timeout: Duration::from_secs(2), ..RecordingServer::start(|_| String::new()) };
    assert_eq!(LIST(&S3(&server)).unwrap_err().to_string(), "S3: no progress for 2 s");
}
