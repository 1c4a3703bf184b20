//! Standing aside: proxies send no new clients here, and keep those that are connected. It is kept in memory and for
//! seconds only, so it ends by itself whatever becomes of whoever asked.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};

use super::server::{Agent, Wanted};
use crate::cluster::moves::ProxyWord;
use crate::galera::uuid::Uuid;
use crate::host::clients;
use crate::log;
use crate::peers::answers::problem;
use crate::peers::api::{ASIDE_FOR, AsideBody, CloseBody};
use crate::peers::credentials::Credentials;

/// By this header a proxy of this release says who its writer is.
const PROXY: &str = "x-galera-proxy";
/// By this one it shows that it is one: health needs no password.
const KEY: &str = "x-galera-proxy-key";
/// A proxy that has not checked for so long is gone.
const HEARD_FOR: Duration = Duration::from_secs(5);
/// More are not kept in memory.
const MOST_PROXIES: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Aside(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    /// When each order last asked for it.
    asked: Vec<(Instant, Option<Uuid>)>,
    proxies: Vec<(Instant, ProxyWord)>,
}

impl Aside {
    fn now(&self) -> MutexGuard<'_, Known> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.asked.retain(|(at, _)| at.elapsed() < ASIDE_FOR);
        known.proxies.retain(|(at, _)| at.elapsed() < HEARD_FOR);
        known
    }

    /// Returns whether that changes anything for the proxies.
    fn ask(&self, order: Option<Uuid>, on: bool) -> bool {
        let asked = &mut self.now().asked;
        let before = asked.is_empty();
        asked.retain(|(_, other)| *other != order);
        asked.extend(on.then(|| (Instant::now(), order)));
        before != asked.is_empty()
    }

    /// Notes a check of health. Returns whether it is a proxy's, and the answer is that this member stands aside.
    pub(super) fn checked(&self, headers: &HeaderMap, credentials: &Credentials, fit: bool) -> bool {
        let header = |name| headers.get(name)?.to_str().ok();
        if !header(KEY).is_some_and(|keys| credentials.know_proxy(keys)) {
            return false;
        }
        let mut known = self.now();
        let aside = !known.asked.is_empty();
        let said = header(PROXY).and_then(|text| ProxyWord::parse(text, aside || !fit));
        let Some(word) = said else { return false };
        known.proxies.retain(|(_, other)| other.name != word.name);
        known.proxies.insert(0, (Instant::now(), word));
        known.proxies.truncate(MOST_PROXIES);
        aside && fit
    }
}

pub(super) async fn proxies(State(agent): State<Arc<Agent>>) -> Response {
    Json(agent.aside.now().proxies.iter().map(|(_, word)| word).collect::<Vec<_>>()).into_response()
}

pub(super) async fn stand(State(agent): State<Arc<Agent>>, body: Wanted<AsideBody>) -> Response {
    let AsideBody { on, order } = match body {
        Ok(Json(body)) => body,
        Err(rejection) => return problem(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    if agent.aside.ask(order, on) {
        // The disk that the log is on may hang.
        tokio::task::spawn_blocking(move || log::info("aside.changed", &[("on", &on)]));
    }
    proxies(State(agent)).await
}

pub(super) async fn close(State(agent): State<Arc<Agent>>, body: Wanted<CloseBody>) -> Response {
    let up_to = match body {
        Ok(Json(body)) => body.up_to,
        Err(rejection) => return problem(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    match tokio::task::spawn_blocking(move || clients::close_idle(&agent.member.mariadb, up_to)).await {
        Ok(Ok(open)) => Json(open).into_response(),
        Ok(Err(e)) => problem(StatusCode::CONFLICT, format!("SQL: {e}")),
        Err(e) => problem(StatusCode::INTERNAL_SERVER_ERROR, e.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_stands_aside_until_the_last_order_ends() {
        let (aside, one, other) = (Aside::default(), None, Some(Uuid::NIL));
        let asked = [(one, true), (other, true), (one, true), (other, false), (one, false)];
        assert_eq!(asked.map(|(order, on)| aside.ask(order, on)), [true, false, false, false, true]);
    }
}
