//! What every HTTP server of this release answers with, and to whom.

use axum::Json;
use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, ORIGIN, WWW_AUTHENTICATE};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use super::connection_limits::ConnectionAuth;
use super::credentials::BasicAuthCredentials;
use super::error_messages::AgentErrorMessage;
use super::routes::ErrorResponse;

/// Lets a request pass that shows the password.
pub async fn require_auth(credentials: &BasicAuthCredentials, request: Request, next: Next) -> Response {
    if !credentials.matches_headers(request.headers()) {
        return unauthorized_response();
    }
    // A browser that has shown the page knows the password, and sends it with the form of any other site too.
    if request.headers().contains_key(ORIGIN) {
        return error_response(StatusCode::FORBIDDEN, AgentErrorMessage::FromBrowser);
    }
    if let Some(auth) = request.extensions().get::<ConnectionAuth>() {
        auth.mark_authenticated();
    }
    next.run(request).await
}

/// The answer to whoever shows no password, or a wrong one.
fn unauthorized_response() -> Response {
    let mut response = error_response(StatusCode::UNAUTHORIZED, AgentErrorMessage::Unauthorized);
    response
        .headers_mut()
        .insert(WWW_AUTHENTICATE, axum::http::HeaderValue::from_static("Basic realm=\"galera-agent\""));
    response
}

/// An error as every route tells it.
pub fn error_response(status: StatusCode, error: impl ToString) -> Response {
    (status, Json(ErrorResponse { error: error.to_string() })).into_response()
}

/// A value as JSON.
pub fn json_response(value: &impl Serialize) -> Response {
    match serde_json::to_vec(value) {
        Ok(bytes) => ([(CONTENT_TYPE, "application/json")], Body::from(bytes)).into_response(),
        Err(e) => error_response(StatusCode::INTERNAL_SERVER_ERROR, e.to_string()),
    }
}
