//! Runs a handler's blocking work, with limits that leave most of the agent's blocking threads to the other routes.

use std::time::Duration;

use anyhow::Result;
use axum::Json;
use axum::http::StatusCode;
use axum::response::Response;
use host::program::refusal::Refusal;
use protocol::compatibility::Exact;
use serde::Serialize;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::responses::{JsonBody, error_response, json_response};

pub(crate) struct BlockingPool {
    pub slots: Semaphore,
    /// Includes the wait for a slot.
    pub timeout: Duration,
}

impl BlockingPool {
    /// Runs `work` on a blocking thread. The error is a status with its message.
    pub async fn run<T: Send + 'static>(
        &'static self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T, (StatusCode, String)> {
        let result = timeout(self.timeout, async {
            let slot = self.slots.acquire().await?;
            let worker = tokio::task::spawn_blocking(move || {
                let _slot = slot;
                work()
            });
            worker.await?
        });
        match result.await {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(error)) if error.is::<Refusal>() => Err((StatusCode::UNPROCESSABLE_ENTITY, format!("{error:#}"))),
            Ok(Err(error)) => Err((StatusCode::CONFLICT, format!("{error:#}"))),
            Err(_) => Err((StatusCode::SERVICE_UNAVAILABLE, "the request timed out".into())),
        }
    }

    pub async fn run_to_json<A: Serialize + Send + 'static>(
        &'static self,
        work: impl FnOnce() -> Result<A> + Send + 'static,
    ) -> Response {
        match self.run(work).await {
            Ok(answer) => json_response(&answer),
            Err((status, message)) => error_response(status, message),
        }
    }

    /// Runs `work` on the request's body.
    pub async fn respond<B: Send + 'static, A: Serialize + Send + 'static>(
        &'static self,
        body: JsonBody<B>,
        work: impl FnOnce(B) -> Result<A> + Send + 'static,
    ) -> Response {
        match body {
            Ok(Json(Exact(body))) => self.run_to_json(move || work(body)).await,
            Err(rejection) => error_response(StatusCode::BAD_REQUEST, rejection.body_text()),
        }
    }
}
