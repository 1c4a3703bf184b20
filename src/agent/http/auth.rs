//! Authentication middleware shared by all HTTP servers in this release.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{ORIGIN, WWW_AUTHENTICATE};
use axum::middleware::Next;
use axum::response::Response;

use super::connections::ConnectionAuth;
use super::credentials::BasicAuthCredentials;
use super::responses::error_response;

/// Middleware that requires Basic auth and rejects browser requests that have an `Origin` header.
pub async fn require_auth(credentials: &BasicAuthCredentials, request: Request, next: Next) -> Response {
    if !credentials.matches_headers(request.headers()) {
        return unauthorized_response();
    }
    // CSRF protection: a browser that has opened the status page also sends the password with other sites' forms.
    if request.headers().contains_key(ORIGIN) {
        return error_response(StatusCode::FORBIDDEN, "requests from web pages are refused (Origin header)");
    }
    if let Some(auth) = request.extensions().get::<ConnectionAuth>() {
        auth.mark_authenticated();
    }
    next.run(request).await
}

pub(crate) fn unauthorized_response() -> Response {
    let mut response = error_response(StatusCode::UNAUTHORIZED, "a valid user name and password are required");
    response
        .headers_mut()
        .insert(WWW_AUTHENTICATE, axum::http::HeaderValue::from_static("Basic realm=\"galera-agent\""));
    response
}
