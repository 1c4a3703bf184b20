//! Authentication middleware shared by all HTTP servers in this release.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{ORIGIN, WWW_AUTHENTICATE};
use axum::middleware::Next;
use axum::response::IntoResponse;
use axum::response::Response;
use host::agent_api::routes::{GUIDE, METRICS, RELEASE_HEADER, STATUS_PAGE, WORKLOAD_PAGE};
use protocol::compatibility::RELEASE;

use super::connections::ConnectionAuth;
use super::credentials::BasicAuthCredentials;
use super::responses::error_response;

/// Middleware that requires Basic auth and rejects browser requests that have an `Origin` header.
pub async fn require_auth(credentials: &BasicAuthCredentials, request: Request, next: Next) -> Response {
    // The connection stays anonymous, so that monitoring cannot take the members' slots.
    if is_monitoring_route(&request) && credentials.matches_monitoring_headers(request.headers()) {
        return next.run(request).await;
    }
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
    ([(RELEASE_HEADER, RELEASE)], next.run(request).await).into_response()
}

/// Middleware for a connection that lacks a required client certificate. The allowed routes still require a password.
pub(super) async fn allow_only_monitoring(request: Request, next: Next) -> Response {
    // A browser has no client certificate. That page needs the agent's own password.
    if is_monitoring_route(&request) || request.uri().path() == WORKLOAD_PAGE {
        return next.run(request).await;
    }
    error_response(
        StatusCode::FORBIDDEN,
        format!("a client certificate is required, except for {GUIDE}, {STATUS_PAGE}, {WORKLOAD_PAGE} and {METRICS}"),
    )
}

fn is_monitoring_route(request: &Request) -> bool {
    [STATUS_PAGE, METRICS].contains(&request.uri().path()) || request.uri().path().starts_with(GUIDE)
}

pub(crate) fn unauthorized_response() -> Response {
    let mut response = error_response(StatusCode::UNAUTHORIZED, "a valid user name and password are required");
    response
        .headers_mut()
        .insert(WWW_AUTHENTICATE, axum::http::HeaderValue::from_static("Basic realm=\"galera-agent\""));
    response
}
