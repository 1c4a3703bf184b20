//! The restriction for clients without a certificate, which may see only the dashboard.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;
use host::agent_api::routes::STATUS_PAGE;

use super::responses::error_response;

/// Middleware that rejects every route except the status page, for a connection that lacks a required client
/// certificate. The status page still requires the password.
pub(super) async fn allow_only_status_page(request: Request, next: Next) -> Response {
    if request.uri().path() == STATUS_PAGE {
        return next.run(request).await;
    }
    error_response(StatusCode::FORBIDDEN, format!("a client certificate is required, except for {STATUS_PAGE}"))
}
