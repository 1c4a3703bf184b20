//! Looking at the whole cluster from here: every ten seconds the other agents are asked, and the diagnosis of
//! what they and this member say is kept for metrics. A change that two looks agree on goes into a journal and
//! to the hooks. One thing only is done to the database: see [`forgotten_lock`].

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use anyhow::Result;
use serde_json::json;

use super::server::Snapshot;
use crate::cluster::diagnosis::{ClusterCode, Diagnosis, diagnose};
use crate::cluster::forecast::{Forecast, NoForecast, forecast};
use crate::cluster::forgotten_lock;
use crate::cluster::health::{Fitness, unhindered};
use crate::cluster::maintenance::Mode;
use crate::cluster::observation::{MemberView, Sight};
use crate::config::MemberConfig;
use crate::host::journal::Journal;
use crate::host::operator_hooks::{self, Hook};
use crate::host::sql;
use crate::log;
use crate::peers::client::Client;
use crate::words::agent::Unheard;

/// Pause between two looks.
const EVERY: Duration = Duration::from_secs(10);
/// The same where the last look said something new: a verdict needs two that agree.
const AGAIN: Duration = Duration::from_secs(5);
/// For so long after the agent began nothing is called a change: its own first looks say little.
const GRACE: Duration = Duration::from_secs(10);

/// What the last look found.
#[derive(Debug)]
pub(super) struct Watched {
    pub(super) diagnosis: Diagnosis,
    pub(super) forecast: Result<Forecast, NoForecast>,
    pub(super) views: Vec<MemberView>,
    pub(super) when: SystemTime,
    pub(super) at: Instant,
    /// When the look began, if another member serves clients and nothing hinders it.
    pub(super) another_served: Option<Instant>,
    /// Members whose agents answered, this one too.
    pub(super) seen: usize,
    pub(super) changes: u64,
    pub(super) hook_failures: u64,
    /// How long the last orderly end of `galera-start` took.
    pub(super) last_leave: Option<Duration>,
}

/// What all look at.
pub(super) type Shared = Arc<Mutex<Option<Arc<Watched>>>>;

/// What the last look found, once there was one.
pub(super) fn last_look(shared: &Shared) -> Option<Arc<Watched>> {
    shared.lock().ok()?.clone()
}

/// Watches until the process ends.
pub(super) fn begin(
    config: MemberConfig,
    fitness: Fitness,
    own: impl Fn() -> Option<Arc<Snapshot>> + Send + 'static,
) -> Result<Shared> {
    let shared = Shared::default();
    let told = Arc::clone(&shared);
    std::thread::Builder::new().name("watcher".into()).spawn(move || {
        let mut watcher = Watcher {
            journal: Journal::of_agent(&config.paths.state_dir),
            config,
            fitness,
            settled: None,
            last: None,
            changes: 0,
            hook_failures: Arc::default(),
            begun: Instant::now(),
        };
        loop {
            let pause = watcher.look(&told, &own);
            std::thread::sleep(pause);
        }
    })?;
    Ok(shared)
}

struct Watcher {
    config: MemberConfig,
    fitness: Fitness,
    journal: Journal,
    /// What two looks agreed on.
    settled: Option<ClusterCode>,
    last: Option<ClusterCode>,
    changes: u64,
    hook_failures: Arc<AtomicU64>,
    begun: Instant,
}

impl Watcher {
    fn look(&mut self, shared: &Shared, own: &impl Fn() -> Option<Arc<Snapshot>>) -> Duration {
        let Ok((me, others)) = self.config.split() else { return EVERY };
        let (agents, limit) = (&self.config.agents, self.config.timeouts.ask);
        let asked = Instant::now();
        let mut views = Client::new(agents, limit, self.config.mariadb.galera_port).observe_latest(&others);
        let serves = |view: &MemberView| view.seen().is_some_and(|o| unhindered(o, self.fitness));
        let another_served = views.iter().any(serves).then_some(asked);
        let own = own();
        views.push(match &own {
            Some(own) => MemberView::own(me, own.seen.clone()),
            None => {
                let why = Unheard::Stale.to_string();
                MemberView::of(me, Sight::Unusable(why))
            }
        });
        // In the order of the configuration.
        let place = |view: &MemberView| self.config.cluster.members.iter().position(|m| m.name == view.member.name);
        views.sort_by_key(place);
        let diagnosis = diagnose(&self.config.cluster, &views);
        let code = diagnosis.code;
        let agreed = self.last == Some(code) && self.begun.elapsed() > GRACE;
        if agreed && self.settled != Some(code) {
            self.changed(&diagnosis);
        }
        self.last = Some(code);
        let maintained =
            Mode::of(views.iter().filter_map(MemberView::seen)).reason_for(&self.config.instance).is_some();
        let watched = Watched {
            another_served,
            forecast: forecast(&self.config.cluster, &views),
            when: SystemTime::now(),
            seen: views.iter().filter(|v| v.seen().is_some()).count(),
            at: Instant::now(),
            changes: self.changes,
            hook_failures: self.hook_failures.load(Ordering::Relaxed),
            last_leave: Journal::in_dir(&self.config.paths.state_dir).last_leave(),
            diagnosis,
            views,
        };
        if let Ok(mut shared) = shared.lock() {
            *shared = Some(Arc::new(watched));
        }
        if let Some(session) =
            own.as_ref().and_then(|own| forgotten_lock::to_end(&own.seen, own.position_age(), maintained))
        {
            self.end(session);
        }
        if self.settled == Some(code) { EVERY } else { AGAIN }
    }

    /// Where this fails, the next look finds the session again.
    fn end(&self, session: u64) {
        let server = &self.config.mariadb;
        match sql::end_idle(&server.socket, &server.admin_user, session, forgotten_lock::BOUND) {
            Ok(Some(user)) => {
                log::warn("session.ended", &[("session", &session), ("user", &user)]);
                self.journal.record("session.ended", json!({"session": session, "user": user}));
            }
            Ok(None) => {}
            Err(e) => log::warn("session.not_ended", &[("session", &session), ("why", &sql::in_words(e))]),
        }
    }

    fn changed(&mut self, diagnosis: &Diagnosis) {
        let before = self.settled.replace(diagnosis.code).map(|code| code.to_string());
        self.changes += 1;
        let (code, sentence) = (diagnosis.code.to_string(), diagnosis.finding.to_string());
        log::info("diagnosis.changed", &[("code", &code), ("why", &sentence)]);
        let facts = json!({
            "code": code,
            "before": before,
            "sentence": sentence,
            "action": diagnosis.advice.first(),
            "never": diagnosis.advice.never(),
            "confidence": diagnosis.confidence,
            "instance": self.config.instance,
            "cluster": self.config.cluster.name,
            "members": diagnosis.members.iter().map(|m| json!({"name": m.name, "code": m.code})).collect::<Vec<_>>(),
        });
        self.journal.record("diagnosis.changed", facts.clone());
        let Some(wanted) = self.config.hooks.clone() else { return };
        let failures = Arc::clone(&self.hook_failures);
        // A hook may take its time; the next look does not wait for it.
        let spawned = std::thread::Builder::new().name("hooks".into()).spawn(move || {
            let ran = operator_hooks::run(&wanted, Hook::OnDiagnosis, &facts, &mut || ());
            let failed = ran.iter().filter(|r| !r.succeeded()).count();
            failures.fetch_add(u64::try_from(failed).unwrap_or_default(), Ordering::Relaxed);
        });
        if let Err(e) = spawned {
            log::warn("hook.not_run", &[("why", &e)]);
        }
    }
}
