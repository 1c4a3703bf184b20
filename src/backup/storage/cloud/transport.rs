//! The HTTP client below `object_store`, which makes a request survive a lost or broken answer.
//!
//! The library's own timeout cannot tell a hung request from a long download. The library also does not repeat a
//! deletion after a timeout, or any request whose answer breaks off. All requests of this job may be repeated.

use std::io;
use std::time::Duration;

use async_trait::async_trait;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use reqwest::Method;

/// Size above which sending a request can take much of its time.
const LARGE_REQUEST_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub(super) struct RepeatingConnector {
    /// The longest time that a working store may take to answer a request.
    pub timeout: Duration,
}

impl HttpConnector for RepeatingConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let client = ReqwestConnector::default().connect(options)?;
        Ok(HttpClient::new(RepeatingClient { client, timeout: self.timeout }))
    }
}

#[derive(Debug)]
struct RepeatingClient {
    client: HttpClient,
    timeout: Duration,
}

#[async_trait]
impl HttpService for RepeatingClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // A POST completes an upload or deletes many objects.
        let is_slow = request.method() == Method::POST || request.body().content_length() > LARGE_REQUEST_BYTES;
        let first_timeout = if is_slow { self.timeout } else { self.timeout / 6 };
        for timeout in [first_timeout, self.timeout] {
            // An abandoned request closes its connection, so the next one does not use it.
            match tokio::time::timeout(timeout, self.send(request.clone())).await {
                Ok(Err(error)) if error.kind() != HttpErrorKind::InvalidRequest => return Err(retryable(error)),
                Ok(result) => return result,
                Err(_) => {}
            }
        }
        let reason = format!("no progress for {} s", self.timeout.as_secs());
        Err(retryable(io::Error::new(io::ErrorKind::TimedOut, reason)))
    }
}

impl RepeatingClient {
    /// Sends a request and reads the whole answer, unless that is an object's content.
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let is_download = request.method() == Method::GET && request.uri().query().is_none();
        let response = self.client.execute(request).await?;
        if is_download && response.status().is_success() {
            return Ok(response);
        }
        let (head, body) = response.into_parts();
        Ok(HttpResponse::from_parts(head, body.bytes().await?.into()))
    }
}

/// Gives `error` the kind that `object_store` retries for every method.
fn retryable(error: impl std::error::Error + Send + Sync + 'static) -> HttpError {
    HttpError::new(HttpErrorKind::Request, error)
}
