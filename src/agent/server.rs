//! The agent's server: one thread answers HTTP, one takes observations. No request waits for
//! `mariadbd`: health is answered from the last observation, whose age is checked.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use axum::extract::rejection::JsonRejection;
use axum::extract::{DefaultBodyLimit, RawQuery, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::timeout;

use super::aside::{self, Aside};
use super::maintenance::{self, Keeper};
use super::reserve::Reserve;
use super::watching::{self, Watched, last_look};
use super::{compatible, metrics, page, relay, reporting};
use crate::cluster::health::{Fitness, Health, health};
use crate::cluster::hold::Hold;
use crate::cluster::hold_down::HoldDown;
use crate::cluster::maintenance::Mode;
use crate::cluster::observation::Observation;
use crate::config::{AgentConfig, MemberConfig};
use crate::galera::figures::Figures;
use crate::galera::position::Position;
use crate::host::socket::{self, Reply};
use crate::host::{seed, sql};
use crate::log;
use crate::peers::answers::{admitted, json_bytes, problem};
use crate::peers::api::{
    self, Accepted, AnnounceBody, CheckAnswer, CheckBody, DepartedBody, HoldBody, ReleaseBody, StartBody, StopBody,
};
use crate::peers::connections::accept;
use crate::peers::credentials::Credentials;
use crate::peers::observer::Observer;
use crate::peers::tls::Acceptor;
use crate::words::agent::Answer;

/// An observation is taken at least so often.
const OBSERVE_EVERY: Duration = Duration::from_secs(1);
/// An observation older than this says nothing any more.
const STALE: Duration = Duration::from_secs(11);
/// How long a fresh observation may be waited for; below the clients' own limit.
const FRESH_LIMIT: Duration = Duration::from_millis(2500);
/// How long a request may take, reading its body included.
const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// The largest body, in bytes.
const LARGEST_BODY: usize = 64 * 1024;

/// An observation, and when it was begun and ended.
#[derive(Debug)]
pub(super) struct Snapshot {
    begun: Instant,
    ended: Instant,
    /// When the position last changed.
    moved: Instant,
    health: Health,
    pub(super) seen: Observation,
    pub(super) figures: Arc<Figures>,
}

impl Snapshot {
    /// Since it was begun.
    pub(super) fn age(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Since the position last changed.
    pub(super) fn position_age(&self) -> Duration {
        self.moved.elapsed()
    }
}

/// What the handlers share.
#[derive(Debug)]
pub(super) struct Agent {
    pub(super) member: MemberConfig,
    pub(super) config_dirs: Vec<PathBuf>,
    pub(super) maintenance: Arc<Keeper>,
    pub(super) aside: Aside,
    credentials: Credentials,
    nudge: SyncSender<()>,
    snapshot: watch::Receiver<Option<Arc<Snapshot>>>,
    watched: watching::Shared,
}

/// Serves until the process ends. Reports show what is in `config_dirs` too, masked.
pub fn serve(config: &AgentConfig, member: MemberConfig, config_dirs: Vec<PathBuf>) -> Result<()> {
    let acceptor = config.tls.as_ref().map(Acceptor::with).transpose()?;
    let address = SocketAddr::new(config.listen.address, config.listen.port);
    // Bound before anything else, so that a port that is taken ends the program at once.
    let listener = std::net::TcpListener::bind(address).with_context(|| format!("listen on {address}"))?;
    listener.set_nonblocking(true).context("prepare the listener")?;
    let agent = Agent::begin(config, member, config_dirs)?;
    log::info("agent.listening", &[("address", &address), ("tls", &acceptor.is_some())]);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(16)
        .build()
        .context("make a runtime")?;
    runtime.block_on(async {
        let listener = TcpListener::from_std(listener).context("prepare the listener")?;
        // Who asks now waits for the first look. Told that nothing is known, proxies would cut the clients of a member
        // whose agent was started anew.
        agent.fresh().await;
        accept(listener, acceptor, routes(agent)).await
    })
}

fn routes(agent: Arc<Agent>) -> Router {
    let open = Router::new()
        .route(api::HEALTH, get(healthy))
        .route("/galera_status", get(healthy))
        .route("/api/v1/status", get(compatible::status));
    let closed = Router::new()
        .route(api::OBSERVATION, get(observation))
        .route(api::RELAY, get(relay::relay))
        .route(api::HOLD, post(hold))
        .route(api::ANNOUNCE, post(announce))
        .route(api::RELEASE, post(release))
        .route(api::START, post(start))
        .route(api::STOP, post(stop))
        .route(api::DEPARTED, post(departed))
        .route(api::CHECK, post(check))
        .route(api::PROXIES, get(aside::proxies))
        .route(api::ASIDE, post(aside::stand))
        .route(api::CLOSE, post(aside::close))
        .route(api::MAINTENANCE, get(maintenance::told).post(maintenance::take))
        .route(api::PERMIT, post(maintenance::permit))
        .route("/mysql_status", get(compatible::mysql_status))
        .route("/sequence_number", get(compatible::sequence_number))
        .route(api::PAGE, get(page::page))
        .merge(metrics::routes())
        .layer(from_fn(bounded));
    // These answer once the work is done, as the clients of that family expect; each has its own bound.
    let slow = Router::new()
        .route("/stop_mysql", post(compatible::stop))
        .route("/start_mysql_bootstrap", post(compatible::start_bootstrap))
        .route("/start_mysql_join", post(compatible::start_join))
        .route("/start_mysql_single_node", post(compatible::start_single_node));
    let guarded =
        closed.merge(slow).merge(reporting::routes()).layer(from_fn_with_state(Arc::clone(&agent), authorized));
    open.layer(from_fn(bounded))
        .merge(guarded)
        .fallback(nothing_here)
        .layer(DefaultBodyLimit::max(LARGEST_BODY))
        .with_state(agent)
}

async fn nothing_here() -> Response {
    problem(StatusCode::NOT_FOUND, Answer::NoRoute)
}

async fn bounded(request: Request, next: Next) -> Response {
    match timeout(REQUEST_LIMIT, next.run(request)).await {
        Ok(response) => response,
        Err(_) => problem(StatusCode::SERVICE_UNAVAILABLE, Answer::TooSlow),
    }
}

async fn authorized(State(agent): State<Arc<Agent>>, request: Request, next: Next) -> Response {
    admitted(&agent.credentials, request, next).await
}

impl Agent {
    fn begin(config: &AgentConfig, member: MemberConfig, config_dirs: Vec<PathBuf>) -> Result<Arc<Agent>> {
        let observer = Observer::of(member.clone())?;
        let maintenance = Keeper::begin(&member)?;
        let (nudge, nudged) = sync_channel::<()>(1);
        let (publish, snapshot) = watch::channel(None);
        let fitness =
            Fitness { when_donor: config.available_when_donor, when_read_only: config.available_when_read_only };
        let own = snapshot.clone();
        let recent = move || own.borrow().clone().filter(|s: &Arc<Snapshot>| s.age() < STALE);
        let watched = watching::begin(member.clone(), fitness, recent.clone())?;
        let keeps_away = move || recent().is_some_and(|s| s.seen.out || s.seen.held_down);
        let reserve = Reserve::begin(member.clone(), fitness, keeps_away, nudge.clone())?;
        let others = Arc::clone(&watched);
        std::thread::Builder::new().name("observer".into()).spawn(move || {
            let mut last: Option<Health> = None;
            let (mut hold_down, origin) = (HoldDown::default(), Instant::now());
            let mut position: (Option<Position>, Instant) = (None, Instant::now());
            loop {
                let begun = Instant::now();
                let mut seen = observer.look();
                let served = match reserve.another_serves(&seen) {
                    Some(serves) => serves.then_some(begun),
                    None => last_look(&others).and_then(|watched| watched.another_served),
                };
                let served = served.map(|at| at.saturating_duration_since(origin));
                let stalled = health(&seen, fitness).condition.hinders_writes();
                seen.held_down = hold_down.keeps_away(origin.elapsed(), stalled, served);
                // One that was taken out gets no clients back for a stall.
                let elsewhere = if stalled && !seen.out { seen.held_down } else { served.is_some() };
                let now = health(&seen, fitness).after(last.as_ref(), fitness).beside(elsewhere);
                if position.0 != seen.position.position() {
                    position = (seen.position.position(), begun);
                }
                let (ended, figures) = (Instant::now(), observer.figures());
                let snapshot = Snapshot { begun, ended, moved: position.1, health: now.clone(), seen, figures };
                if publish.send(Some(Arc::new(snapshot))).is_err() {
                    return;
                }
                // The disk that the log is on may be the one that hangs.
                tell_change(&mut last, now);
                let rest = OBSERVE_EVERY.saturating_sub(begun.elapsed());
                if let Err(RecvTimeoutError::Disconnected) = nudged.recv_timeout(rest) {
                    return;
                }
            }
        })?;
        let credentials = Credentials::of(&config.username, &config.password, config.previous_password.as_ref());
        let aside = Aside::default();
        Ok(Arc::new(Agent { member, config_dirs, maintenance, aside, credentials, nudge, snapshot, watched }))
    }

    /// What the last look at the whole cluster found.
    pub(super) fn watched(&self) -> Option<Arc<Watched>> {
        last_look(&self.watched)
    }

    /// The last observation, if it still says something.
    pub(super) fn latest(&self) -> Option<Arc<Snapshot>> {
        self.snapshot.borrow().clone().filter(|s| s.begun.elapsed() < STALE)
    }

    /// An observation that was begun after this call. Where something on the VM hangs and each takes long,
    /// one that at least ended after it: what hangs is in there.
    pub(super) async fn fresh(&self) -> Option<Arc<Snapshot>> {
        let asked = Instant::now();
        let mut snapshots = self.snapshot.clone();
        let wait = async {
            loop {
                // A nudge that is there already serves as well.
                let _ = self.nudge.try_send(());
                if let Ok(found) =
                    timeout(OBSERVE_EVERY, snapshots.wait_for(|s| s.as_ref().is_some_and(|s| s.begun >= asked))).await
                {
                    return found.ok().and_then(|s| s.clone());
                }
            }
        };
        match timeout(FRESH_LIMIT, wait).await {
            Ok(fresh) => fresh,
            Err(_) => self.latest().filter(|s| s.ended >= asked),
        }
    }

    /// Whether all that this member's group had delivered is applied here, after some waiting.
    async fn applies_all(&self) -> bool {
        let server = self.member.mariadb.clone();
        let waited = tokio::task::spawn_blocking(move || sql::apply_all(&server.socket, &server.admin_user));
        matches!(timeout(FRESH_LIMIT / 2, waited).await, Ok(Ok(Ok(()))))
    }

    pub(super) fn health(&self) -> Health {
        self.latest().map_or(Health::BLIND, |snapshot| snapshot.health.clone())
    }

    /// Whether this member is in maintenance, as far as it knows.
    pub(super) fn maintained(&self) -> bool {
        self.latest().is_some_and(|s| Mode::of([&s.seen]).reason_for(&self.member.instance).is_some())
    }

    /// Asks `galera-start`, on a thread that may block.
    pub(super) async fn ask(&self, request: socket::Request) -> Result<Reply> {
        let run_dir = self.member.paths.run_dir.clone();
        tokio::task::spawn_blocking(move || socket::ask(&run_dir, &request)).await.context("ask galera-start")?
    }
}

/// Logs health when it changes, and only then.
fn tell_change(last: &mut Option<Health>, now: Health) {
    let told = |health: &Health| (health.condition.word(), health.fit);
    if last.as_ref().map(told) != Some(told(&now)) {
        log::info("health.changed", &[("word", &now.condition.word()), ("fit", &now.fit), ("why", &now.condition)]);
        *last = Some(now);
    }
}

/// A word for everybody. The sentence names addresses, positions and commands, and is for whoever shows the password.
async fn healthy(State(agent): State<Arc<Agent>>, RawQuery(query): RawQuery, headers: HeaderMap) -> Response {
    let health = match agent.latest().filter(|_| query.as_deref() == Some(api::CURRENT)) {
        Some(snapshot) => agent.health().for_readers(snapshot.seen.wsrep.as_ref()),
        None => agent.health(),
    };
    // HAProxy's `disable-on-404`.
    if agent.aside.checked(&headers, &agent.credentials, health.fit) {
        return (StatusCode::NOT_FOUND, "aside").into_response();
    }
    let status = if health.fit { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    if !agent.credentials.shown_in(&headers) {
        return (status, health.condition.word()).into_response();
    }
    // The word stays the true one; only a member that does not serve says more than it.
    let said =
        if health.fit || !agent.maintained() { health.to_string() } else { Answer::Maintained(&health).to_string() };
    (status, said).into_response()
}

async fn observation(State(agent): State<Arc<Agent>>, RawQuery(query): RawQuery) -> Response {
    let applied = query.as_deref() == Some(api::APPLIED) && agent.applies_all().await;
    let found = if query.as_deref() == Some(api::LATEST) { agent.latest() } else { agent.fresh().await };
    match found {
        Some(snapshot) if applied => json_bytes(&Observation { applied_all: true, ..snapshot.seen.clone() }),
        Some(snapshot) => json_bytes(&snapshot.seen),
        None => problem(StatusCode::SERVICE_UNAVAILABLE, Answer::NoObservation),
    }
}

/// The body, or 400 with what is wrong with it.
pub(super) type Wanted<T> = Result<Json<T>, JsonRejection>;

async fn hold(State(agent): State<Arc<Agent>>, body: Wanted<HoldBody>) -> Response {
    act(&agent, body, |b| {
        let hold = Hold {
            order: b.order,
            owner: b.owner,
            leads: b.leads,
            reason: b.reason,
            seconds: b.seconds,
            bootstrapped: false,
            started: false,
        };
        if b.renews { socket::Request::Renew(hold) } else { socket::Request::Hold(hold) }
    })
    .await
}

async fn release(State(agent): State<Arc<Agent>>, body: Wanted<ReleaseBody>) -> Response {
    act(&agent, body, |b| socket::Request::Release { order: b.order, outcome: b.kept() }).await
}

async fn start(State(agent): State<Arc<Agent>>, body: Wanted<StartBody>) -> Response {
    act(&agent, body, |b| socket::Request::Start { order: b.order, mode: b.mode, begin: b.begin }).await
}

async fn announce(State(agent): State<Arc<Agent>>, body: Wanted<AnnounceBody>) -> Response {
    act(&agent, body, |b| socket::Request::Announce { order: b.order, beginning: b.beginning }).await
}

async fn stop(State(agent): State<Arc<Agent>>, body: Wanted<StopBody>) -> Response {
    act(&agent, body, |b| socket::Request::Stop { order: b.order, unless_found: b.unless_found }).await
}

async fn departed(State(agent): State<Arc<Agent>>, body: Wanted<DepartedBody>) -> Response {
    act(&agent, body, |b| socket::Request::Departed { member: b.member }).await
}

pub(super) async fn act<T>(agent: &Agent, body: Wanted<T>, request: impl FnOnce(T) -> socket::Request) -> Response {
    let body = match body {
        Ok(Json(body)) => body,
        Err(rejection) => return problem(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    match agent.ask(request(body)).await {
        Ok(Reply::Done { text }) => (StatusCode::OK, Json(Accepted { text })).into_response(),
        Ok(Reply::UnderWay { text }) => (StatusCode::ACCEPTED, Json(Accepted { text })).into_response(),
        Ok(Reply::Refused { why }) => problem(StatusCode::CONFLICT, why),
        Ok(Reply::Status(status)) => Json(json!(status)).into_response(),
        Err(e) => problem(StatusCode::SERVICE_UNAVAILABLE, no_supervisor(&e)),
    }
}

/// What is said where `galera-start` was asked in vain.
pub(super) fn no_supervisor(e: &anyhow::Error) -> String {
    use std::io::ErrorKind::{ConnectionRefused, NotFound};
    match e.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind) {
        // What one leaves that has ended, or was never started.
        Some(NotFound | ConnectionRefused) => Answer::NoSupervisor.to_string(),
        _ => Answer::SupervisorSilent(&e.root_cause()).to_string(),
    }
}

async fn check(State(agent): State<Arc<Agent>>, body: Wanted<CheckBody>) -> Response {
    let CheckBody { token, write } = match body {
        Ok(Json(body)) => body,
        Err(rejection) => return problem(StatusCode::BAD_REQUEST, rejection.body_text()),
    };
    let server = agent.member.mariadb.clone();
    let checked = tokio::task::spawn_blocking(move || {
        let mut connection = sql::connect(&server.socket, &server.admin_user)?;
        let token = token.to_string();
        if write {
            seed::write_token(&mut connection, &token)?;
        }
        seed::read_token(&mut connection).map(|there| there == Some(token))
    })
    .await;
    match checked {
        Ok(Ok(there)) => Json(CheckAnswer { there }).into_response(),
        Ok(Err(e)) => problem(StatusCode::CONFLICT, format!("SQL: {e}")),
        Err(e) => problem(StatusCode::INTERNAL_SERVER_ERROR, e.to_string()),
    }
}
