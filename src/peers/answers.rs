//! What every HTTP server of this release answers with, and to whom.

use axum::Json;
use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, ORIGIN, WWW_AUTHENTICATE};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use super::api::Problem;
use super::connections::Trust;
use super::credentials::Credentials;
use crate::words::agent::Answer;

/// Lets a request pass that shows the password.
pub(crate) async fn admitted(credentials: &Credentials, request: Request, next: Next) -> Response {
    if !credentials.shown_in(request.headers()) {
        return unauthorized();
    }
    // A browser that has shown the page knows the password, and sends it with the form of any other site too.
    if request.headers().contains_key(ORIGIN) {
        return problem(StatusCode::FORBIDDEN, Answer::FromBrowser);
    }
    if let Some(trust) = request.extensions().get::<Trust>() {
        trust.give();
    }
    next.run(request).await
}

/// The answer to whoever shows no password, or a wrong one.
fn unauthorized() -> Response {
    let mut response = problem(StatusCode::UNAUTHORIZED, Answer::Unauthorized);
    response
        .headers_mut()
        .insert(WWW_AUTHENTICATE, axum::http::HeaderValue::from_static("Basic realm=\"galera-agent\""));
    response
}

/// An error as every route tells it.
pub(crate) fn problem(status: StatusCode, error: impl ToString) -> Response {
    (status, Json(Problem { error: error.to_string() })).into_response()
}

/// A value as JSON.
pub(crate) fn json_bytes(value: &impl Serialize) -> Response {
    match serde_json::to_vec(value) {
        Ok(bytes) => ([(CONTENT_TYPE, "application/json")], Body::from(bytes)).into_response(),
        Err(e) => problem(StatusCode::INTERNAL_SERVER_ERROR, e.to_string()),
    }
}
