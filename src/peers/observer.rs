//! Takes whole observations, one after the other: of this VM's member, and of what is reached from here. Fetches only;
//! every part is bounded.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::client::Client;
use super::knocks::Knocks;
use crate::cluster::arbitration::ArbitratorWord;
use crate::cluster::member::Member;
use crate::cluster::observation::{Certificate, Deaths, Host, Observation, Ports, Sql, WriteStall};
use crate::config::MemberConfig;
use crate::galera::figures::Figures;
use crate::galera::log_lines::{LogFinding, evidence, missing_tables};
use crate::galera::moment::Moment;
use crate::galera::wsrep::Wsrep;
use crate::host::asking::Asking;
use crate::host::clock;
use crate::host::datadir::DataDir;
use crate::host::disk_probe::DiskProbe;
use crate::host::journal::Journal;
use crate::host::mariadbd::{error_log_length, error_log_since};
use crate::host::observe::{at_hand, free_bytes, said_in};
use crate::host::past_watch::PastWatch;
use crate::host::reserves_watch::ReservesWatch;
use crate::host::schema_watch::SchemaWatch;
use crate::host::sql::Looks;
use crate::host::write_stalls::{Server, WriteStalls};
use crate::host::{ports, ram};

/// Galera's ports for state transfers.
const IST_PORT: u16 = 4568;
const SST_PORT: u16 = 4444;
/// How long an arbitrator's agent may take.
const ARBITRATOR_LIMIT: Duration = Duration::from_secs(1);

/// What the end of the error log says.
#[derive(Debug, Clone, Default)]
struct LogWords {
    proves: Vec<LogFinding>,
    missing: Vec<String>,
}

/// What was last found of writes that do not get through.
#[derive(Debug, Default)]
struct Stalls {
    asked: Option<Instant>,
    stalls: WriteStalls,
    last: Option<WriteStall>,
}

/// Takes whole observations, one after the other. Keeps what must outlive one of them: a probe of the
/// disk that still hangs, and what the error log said when it was last longer than before.
#[derive(Debug)]
pub struct Observer {
    config: MemberConfig,
    me: Member,
    looks: Looks,
    peers: Arc<Knocks>,
    supervisor: Arc<Asking>,
    store_probe: Arc<DiskProbe>,
    tmp_probe: Arc<DiskProbe>,
    log_probe: Arc<DiskProbe>,
    log: Mutex<(u64, LogWords)>,
    ports: Mutex<Option<(Instant, Ports)>>,
    stalls: Mutex<Stalls>,
    reserves: Mutex<ReservesWatch>,
    past: Mutex<PastWatch>,
    schema: Arc<SchemaWatch>,
    /// The last death that was counted, and how many were.
    deaths: Mutex<(Moment, u64)>,
}

impl Observer {
    /// The observer of the member of this configuration.
    pub fn of(config: MemberConfig) -> Result<Observer, crate::config::BadConfig> {
        let (me, others) = config.split()?;
        let (me, others) = (me.clone(), others.into_iter().cloned().collect());
        let peers = Knocks::at(others, config.agents.port, config.mariadb.galera_port);
        Ok(Observer {
            config,
            me,
            looks: Looks::default(),
            peers,
            supervisor: Arc::default(),
            store_probe: Arc::new(DiskProbe::synced()),
            tmp_probe: Arc::default(),
            log_probe: Arc::default(),
            log: Mutex::default(),
            ports: Mutex::default(),
            stalls: Mutex::default(),
            reserves: Mutex::default(),
            past: Mutex::default(),
            schema: Arc::default(),
            deaths: Mutex::new((clock::now(), 0)),
        })
    }

    /// Looks at everything, in parallel where it may take long.
    pub fn look(&self) -> Observation {
        let begun = Instant::now();
        std::thread::scope(|scope| {
            let peers = scope.spawn(|| self.peers.ask());
            let arbitrators = scope.spawn(|| self.ask_arbitrators());
            let server = &self.config.mariadb;
            let answers = scope.spawn(|| self.looks.look(&server.socket, &server.admin_user));
            let run_dir = self.config.paths.run_dir.clone();
            let supervisor = self.supervisor.ask(move || said_in(&run_dir));
            let sql = answers.join().unwrap_or((Sql::Failed { why: "the probe ended unexpectedly".into() }, None));
            let mut seen = at_hand(&self.config, &self.me, supervisor, sql);
            seen.ports = self.ports(seen.wsrep.is_some());
            seen.host = self.host(&seen);
            let words = self.log();
            seen.log = words.proves;
            let datadir = DataDir::at(&self.config.mariadb.data_dir);
            seen.missing_tables = words.missing.into_iter().filter(|table| datadir.lacks(table)).collect();
            seen.missing_tables.extend(datadir.left_out_of_sst());
            seen.stalled = self.stalled(&seen);
            if let (Some(_), Ok(mut reserves)) = (&seen.wsrep, self.reserves.lock()) {
                seen.reserves = reserves.ask(&self.looks, server, begun.elapsed());
            }
            let synced_at = seen.wsrep.as_ref().filter(|w| w.is_synced()).and_then(|w| w.last_committed);
            seen.schema = synced_at.and_then(|seqno| self.schema.ask(server, seqno));
            seen.deaths = self.deaths();
            seen.past = self.past.lock().map(|mut past| past.ask(&self.config, &seen)).unwrap_or_default();
            seen.peers = peers.join().unwrap_or_default();
            seen.arbitrators = arbitrators.join().unwrap_or_default();
            seen
        })
    }

    /// The kernel walks its whole table of connections for this, which was most of what an observation cost. While
    /// SQL answers, no conclusion rests on ports, so they are looked at from time to time only.
    fn ports(&self, answers: bool) -> Ports {
        const EVERY: Duration = Duration::from_secs(5);
        let Ok(mut known) = self.ports.lock() else { return Ports::default() };
        if let Some((at, ports)) = *known
            && answers
            && at.elapsed() < EVERY
        {
            return ports;
        }
        let open = ports::listening();
        let found = Ports {
            sql: open.contains(&self.config.mariadb.port),
            galera: open.contains(&self.config.mariadb.galera_port),
            ist: open.contains(&IST_PORT),
            sst: open.contains(&SST_PORT),
        };
        *known = answers.then(|| (Instant::now(), found));
        found
    }

    /// What the end of the error log proves; read again only where it has changed.
    fn log(&self) -> LogWords {
        const MOST: u64 = 128 * 1024;
        let length = error_log_length(&self.config);
        let Ok(mut known) = self.log.lock() else { return LogWords::default() };
        if known.0 != length {
            let text = error_log_since(&self.config, length.saturating_sub(MOST));
            *known = (length, LogWords { proves: evidence(&text), missing: missing_tables(&text) });
        }
        known.1.clone()
    }

    /// Asked from time to time only, and only of a member that clients may be at.
    fn stalled(&self, seen: &Observation) -> Option<WriteStall> {
        const EVERY: Duration = Duration::from_secs(5);
        let mut known = self.stalls.lock().ok()?;
        // Where a member that is slow has all of them wait (flow control), clients are no better off at another one,
        // and worse at that.
        let waits_for_others = |w: &Wsrep| w.flow_control_active && !w.flow_control_requested;
        if !seen.wsrep.as_ref().is_some_and(|w| w.is_primary() && !waits_for_others(w)) {
            *known = Stalls::default();
            return None;
        }
        if known.asked.is_none_or(|at| at.elapsed() >= EVERY) {
            known.asked = Some(Instant::now());
            let server = &self.config.mariadb;
            // Without an answer nothing is known; what was known stays until there is one.
            if let Ok(sessions) = self.looks.sessions(&server.socket, &server.admin_user) {
                let makes_all_wait = seen.wsrep.as_ref().is_some_and(|w| w.is_synced() && w.flow_control_requested);
                let on = Server { ddl_under_way: seen.disk.ddl_under_way(), makes_all_wait, admin: &server.admin_user };
                let locks = || self.looks.locks(&server.socket, &server.admin_user).unwrap_or_default();
                known.last = known.stalls.look(&sessions, on, locks, Instant::now());
            }
        }
        known.last.clone()
    }

    /// The end of the journal is all that is read each time; what is counted goes on growing.
    fn deaths(&self) -> Deaths {
        let (deaths, died) = Journal::in_dir(&self.config.paths.state_dir).deaths(clock::now());
        let Ok(mut counted) = self.deaths.lock() else { return deaths };
        let new = died.iter().filter(|at| **at > counted.0).count();
        counted.1 += u64::try_from(new).unwrap_or_default();
        counted.0 = died.last().copied().map_or(counted.0, |last| last.max(counted.0));
        Deaths { counted: counted.1, ..deaths }
    }

    fn ask_arbitrators(&self) -> Vec<ArbitratorWord> {
        let expected = &self.config.cluster.arbitrators;
        if expected.is_empty() {
            return Vec::new();
        }
        Client::new(&self.config.agents, ARBITRATOR_LIMIT, self.config.mariadb.galera_port).ask_arbitrators(expected)
    }

    fn host(&self, seen: &Observation) -> Host {
        let dir = &self.config.paths.state_dir;
        let space = nix::sys::statvfs::statvfs(dir.as_path()).ok();
        let store = self.store_probe.ask(dir);
        let tmp = self.tmp_probe.ask(&self.config.paths.tmp_dir);
        let log = self.config.mariadb.error_log.parent().map(|dir| self.log_probe.ask(dir)).unwrap_or_default();
        let ephemeral = [Some(self.config.paths.tmp_dir.as_path()), self.config.mariadb.error_log.parent()];
        Host {
            free_bytes: free_bytes(dir),
            free_inodes: space.map(|s| s.files_available()),
            write_milliseconds: store.milliseconds,
            write_fault: store.fault,
            write_fault_seconds: store.seconds,
            tmp_fault: tmp.fault,
            tmp_fault_seconds: tmp.seconds,
            log_fault: log.fault,
            backups: crate::host::backups::told(&self.config.paths.run_dir),
            ephemeral_free_bytes: ephemeral.into_iter().flatten().filter_map(free_bytes).min(),
            swapped_bytes: seen.process.as_ref().and_then(|it| ram::swapped(it.pid)),
            clock: Some(clock::seconds_since_epoch()),
            certificate: Certificate::first(&self.config.certificates, clock::seconds_since_epoch()),
            load: std::fs::read_to_string("/proc/loadavg").ok().and_then(|l| l.split_whitespace().next()?.parse().ok()),
        }
    }

    /// What the server last told of its work. No other member needs that, so it is no part of an observation.
    pub fn figures(&self) -> Arc<Figures> {
        self.reserves.lock().map(|watch| watch.figures()).unwrap_or_default()
    }

    /// The password-free part of the configuration that others need.
    pub fn config(&self) -> &MemberConfig {
        &self.config
    }
}
