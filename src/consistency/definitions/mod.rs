//! Continuously compares the members' definitions. Each agent scans its own member, fetches the digests of its peers,
//! and confirms a mismatch with causal reads before it stores a difference.

mod reference;
mod rules;
mod scan;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use galera::timestamp::Timestamp;
use host::agent_api::client::AgentClient;
pub use host::agent_api::routes::DEFINITIONS as ROUTE;
use host::config::MemberConfig;
use host::mariadbd::datadir::DataDir;
use host::{clock, log, sql};
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::compatibility::RELEASE;
use protocol::types::cluster_topology::Member;
use serde::{Deserialize, Serialize};

use self::reference::{LastWriters, RecentWriters, ServerRun};
use self::rules::{Objects, ObjectsByMember};
use self::scan::{Scan, Scanner};
use crate::altered_tables::TableDigests;
use crate::data_check::TableName;
use crate::schedule::covers_all_tables;
use crate::store::ConsistencyStore;

const INTERVAL: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
/// Maximum wait for a scan that another thread is running.
const SCANNER_TIMEOUT: Duration = Duration::from_secs(4);
const CONFIRMATION_PAUSE: Duration = Duration::from_millis(300);
/// Maximum size of the object names in one request. The agent accepts bodies of up to 64 KiB.
const MAX_SUSPECT_BYTES: usize = 24 * 1024;

/// Request body of [`ROUTE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DefinitionsRequest {
    /// Return all objects of the last scan, unless their total digest is this one.
    UnlessTotal(String),
    /// Apply all pending write sets, then read these objects again.
    Reread(Vec<String>),
}

/// Response body of [`ROUTE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DefinitionsResponse {
    member: String,
    /// Release, server version, state UUID and view number. Members are compared only if these are equal.
    comparison_context: String,
    server: ServerRun,
    /// See [`ConsistencyRecord::data_ids`](protocol::types::consistency::ConsistencyRecord::data_ids).
    data_id: Option<u64>,
    /// For an agent that has just started, and so remembers no writers.
    last_writers: LastWriters,
    total: String,
    objects: Option<Arc<Objects>>,
}

/// The scans of the local member, as far as they have been followed without a gap.
struct ScanHistory {
    /// When the agent started. It knows nothing about earlier DDL.
    started_at: Timestamp,
    /// The last scan that succeeded, and when it began.
    last: Option<(Timestamp, Arc<DefinitionsResponse>)>,
}

/// Scans the local member and compares it with its peers.
#[derive(Debug)]
pub struct DefinitionMonitor {
    config: MemberConfig,
    scanner: Mutex<Scanner>,
    last_scan: Mutex<Option<Arc<DefinitionsResponse>>>,
    last_writers: Mutex<LastWriters>,
    /// The peers whose last request failed.
    silent_peers: Mutex<BTreeSet<String>>,
    store: Arc<ConsistencyStore>,
    /// See [`ServerRun::cut_offs`].
    cut_offs: Arc<AtomicU64>,
}

impl DefinitionMonitor {
    /// Starts the thread that keeps the definition differences in `store` up to date. `writer` returns the member that
    /// holds the role, and `cut_offs` counts how often this member has lost it together with quorum.
    pub fn spawn(
        config: MemberConfig,
        store: Arc<ConsistencyStore>,
        writer: impl Fn() -> Option<String> + Send + 'static,
        cut_offs: Arc<AtomicU64>,
    ) -> Result<Arc<DefinitionMonitor>> {
        let (scanner, last_scan, last_writers, silent_peers) = Default::default();
        let monitor =
            Arc::new(DefinitionMonitor { config, scanner, last_scan, last_writers, silent_peers, store, cut_offs });
        let shared = Arc::clone(&monitor);
        std::thread::Builder::new().name("definitions".into()).spawn(move || {
            let mut last_error = None;
            let mut history = ScanHistory { started_at: clock::now(), last: None };
            for cycle in 0..=usize::MAX {
                let error =
                    shared.compare_members(&writer, &mut history, cycle).err().map(|error| format!("{error:#}"));
                if let Some(reason) = error.as_ref().filter(|_| error != last_error) {
                    log::info("definitions.comparison_skipped", &[("reason", reason)]);
                }
                last_error = error;
                std::thread::sleep(INTERVAL);
            }
        })?;
        Ok(monitor)
    }

    /// Answers a peer's request. Blocks, and fails unless the member is Synced.
    pub fn answer(&self, request: &DefinitionsRequest) -> Result<DefinitionsResponse> {
        match request {
            DefinitionsRequest::UnlessTotal(known) => {
                let scan = self.last_scan.lock().unwrap_or_else(PoisonError::into_inner).clone();
                let scan = scan.context("the definitions have not been scanned yet")?;
                let DefinitionsResponse { member, comparison_context, server, data_id, last_writers, total, objects } =
                    &*scan;
                Ok(DefinitionsResponse {
                    member: member.clone(),
                    comparison_context: comparison_context.clone(),
                    server: server.clone(),
                    data_id: *data_id,
                    last_writers: last_writers.clone(),
                    total: total.clone(),
                    objects: if total == known { None } else { objects.clone() },
                })
            }
            DefinitionsRequest::Reread(names) => {
                let names: BTreeSet<&str> = names.iter().map(String::as_str).collect();
                let mut connection = self.connect()?;
                connection.query_drop("SET SESSION wsrep_sync_wait = 1")?;
                connection.query_drop("SELECT 1")?;
                let mut scan = self.scan(&mut connection, Some(&names))?;
                if let Some(objects) = &mut scan.objects {
                    Arc::make_mut(objects).retain(|name, _| names.contains(name.as_str()));
                }
                Ok(scan)
            }
        }
    }

    /// Returns the digest of each table in the last scan, and stores that scan's total in `seen_total`. Returns `None` if
    /// the scan failed, or already had that total.
    pub(crate) fn new_table_digests(&self, seen_total: &mut String) -> Option<TableDigests> {
        let scan = self.last_scan.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let scan = scan.filter(|it| it.total != *seen_total)?;
        seen_total.clone_from(&scan.total);
        let objects = scan.objects.as_deref().into_iter().flatten();
        Some(
            objects
                .filter_map(|(name, version)| Some((TableName::from_object(name)?, version.digest.clone())))
                .collect(),
        )
    }

    fn last_writers(&self) -> MutexGuard<'_, LastWriters> {
        self.last_writers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn connect(&self) -> Result<Conn> {
        sql::connect(&self.config.mariadb.socket, &self.config.mariadb.admin_user).map_err(sql::to_readable_error)
    }

    /// Without `uncached`, the objects can be those of an earlier scan.
    fn scan(&self, connection: &mut Conn, uncached: Option<&BTreeSet<&str>>) -> Result<DefinitionsResponse> {
        let started_at = Instant::now();
        let mut scanner = loop {
            if let Ok(scanner) = self.scanner.try_lock() {
                break scanner;
            }
            ensure!(started_at.elapsed() < SCANNER_TIMEOUT, "another scan is still running");
            std::thread::sleep(Duration::from_millis(20));
        };
        let comparison_context = query_comparison_context(connection)?;
        let server = sql::query_name_value_pairs(connection, "SHOW GLOBAL STATUS LIKE 'wsrep_gcomm_uuid'")?;
        if let Some(identity) = DataDir::new(&self.config.mariadb.data_dir).identity(&self.config.paths.state_dir) {
            self.store.update(|record| record.record_own_data(&self.config.instance, identity))?;
        }
        let Scan { objects, total } = match uncached {
            Some(names) => scanner.scan(connection, &self.config.mariadb, names)?.0,
            None => scanner.scan_unless_quiet(connection, &self.config.mariadb, comparison_context.clone())?,
        };
        Ok(DefinitionsResponse {
            member: self.config.instance.clone(),
            comparison_context,
            server: ServerRun {
                uuid: server.into_iter().map(|(_, uuid)| uuid).collect(),
                cut_offs: self.cut_offs.load(Ordering::Relaxed),
            },
            data_id: self
                .store
                .record()
                .data_ids
                .iter()
                .find(|(name, _)| *name == self.config.instance)
                .map(|(_, id)| *id),
            last_writers: self.last_writers().clone(),
            total,
            objects: Some(objects),
        })
    }

    fn scan_and_check_admin_account(&self) -> Result<DefinitionsResponse> {
        let mut connection = self.connect()?;
        connection.query_drop("SET SESSION wsrep_sync_wait = 0, lock_wait_timeout = 1")?;
        let is_missing = scan::is_admin_account_missing(&mut connection, &self.config.mariadb.admin_user)?;
        self.store.update(|record| record.admin_account_missing = is_missing)?;
        let known = self.store.record().differences;
        let scan = self.scan(&mut connection, (!known.is_empty()).then_some(&BTreeSet::new()))?;
        // A scan can miss both names of a table that is being renamed.
        if scan.objects.as_ref().is_some_and(|objects| rules::lacks_differing_table(&known, objects)) {
            return self.scan(&mut connection, Some(&BTreeSet::new()));
        }
        Ok(scan)
    }

    /// Scans the local member, and follows the differences in rows through the DDL since the last scan.
    fn scan_and_follow_rows(&self, history: &mut ScanHistory) -> Result<Arc<DefinitionsResponse>> {
        let scanned_at = clock::now();
        let own = self.scan_and_check_admin_account().map(Arc::new);
        *self.last_scan.lock().unwrap_or_else(PoisonError::into_inner) = own.as_ref().ok().cloned();
        let own = own?;
        if let Some((previous_at, previous)) = history.last.as_ref().filter(|(_, scan)| scan.data_id == own.data_id)
            && let Some((before, after)) = previous.objects.as_deref().zip(own.objects.as_deref())
        {
            let (before, after) = ((*previous_at, before), (scanned_at, after));
            self.store.update(|record| rules::follow_differing_rows(&mut record.differences, before, after))?;
        }
        history.last = Some((scanned_at, Arc::clone(&own)));
        Ok(own)
    }

    fn compare_members(
        &self,
        writer: &impl Fn() -> Option<String>,
        history: &mut ScanHistory,
        cycle: usize,
    ) -> Result<()> {
        let store = &self.store;
        let deployed: Vec<&str> = self.config.cluster.members.iter().map(|member| member.name.as_str()).collect();
        store.update(|record| rules::forget_removed_members(&mut record.differences, &deployed))?;
        let earlier_writer = writer();
        let own = self.scan_and_follow_rows(history)?;
        let (_, mut peers) = self.config.self_and_peers()?;
        let mut responses = self.ask_peers(&peers, &DefinitionsRequest::UnlessTotal(own.total.clone()));
        // Also of a peer that cannot be compared, for example during an upgrade.
        let data_ids = responses.iter().filter_map(|response| Some((&response.member, response.data_id?)));
        store.update(|record| data_ids.for_each(|(member, id)| record.record_data_id(member, id)))?;
        responses.retain(|response| response.comparison_context == own.comparison_context);
        for (member, sighting) in responses.iter().flat_map(|response| response.last_writers.clone()) {
            self.last_writers().entry(member).or_insert(sighting);
        }
        let servers: BTreeMap<String, ServerRun> =
            responses.iter().chain([&*own]).map(|it| (it.member.clone(), it.server.clone())).collect();
        let known = store.record().differences;
        if known.is_empty() && responses.iter().all(|response| response.total == own.total) {
            self.remember_writer(earlier_writer, &servers);
            return Ok(());
        }
        peers.retain(|peer| servers.contains_key(&peer.name));
        let cached = responses.into_iter().chain([(*own).clone()]);
        let cached = cached.map(|it| (it.member, it.objects.or_else(|| own.objects.clone()).unwrap_or_default()));
        let cached: ObjectsByMember = cached.map(|(member, objects)| (member, Arc::unwrap_or_clone(objects))).collect();
        let complete_check = store.record().last_data_check.filter(covers_all_tables);
        let checked_from = complete_check.map(|it| Timestamp(it.finished_at.0.saturating_sub(it.duration_secs * 1000)));
        if let Some(checked_from) = checked_from.filter(|at| *at > history.started_at) {
            store.update(|record| rules::forget_unplaced_rows(&mut record.differences, &cached, checked_from))?;
        }
        let suspects = select_batch(rules::find_suspects(&known, &cached), cycle);
        if suspects.is_empty() {
            self.remember_writer(earlier_writer, &servers);
            return Ok(());
        }
        let request = DefinitionsRequest::Reread(suspects.clone());
        let reread = || -> Result<ObjectsByMember> {
            std::thread::sleep(CONFIRMATION_PAUSE);
            let mut responses = self.ask_peers(&peers, &request);
            responses.push(self.answer(&request)?);
            responses.retain(|response| response.comparison_context == own.comparison_context);
            ensure!(responses.len() == peers.len() + 1, "a member is busy, or the membership has changed");
            Ok(responses
                .into_iter()
                .map(|it| (it.member, Arc::unwrap_or_clone(it.objects.unwrap_or_default())))
                .collect())
        };
        let rounds = [reread()?, reread()?, reread()?];
        let writers = RecentWriters::new(writer(), &self.last_writers(), &servers);
        store.update(|record| rules::apply_rounds(&mut record.differences, &suspects, &rounds, &writers, clock::now()))
    }

    fn remember_writer(&self, writer: Option<String>, servers: &BTreeMap<String, ServerRun>) {
        if let Some(writer) = writer {
            reference::record_writer(&mut self.last_writers(), writer, servers);
        }
    }

    /// Returns the responses of the peers that answer.
    fn ask_peers(&self, peers: &[&Member], request: &DefinitionsRequest) -> Vec<DefinitionsResponse> {
        let client = match request {
            DefinitionsRequest::UnlessTotal(_) => AgentClient::from_config(&self.config).with_connection_reuse(),
            DefinitionsRequest::Reread(_) => AgentClient::from_config(&self.config),
        };
        let ask = |peer: &&Member| {
            let response: Result<DefinitionsResponse> = client.post_with_timeout(peer, ROUTE, request, REQUEST_TIMEOUT);
            let mut silent = self.silent_peers.lock().unwrap_or_else(PoisonError::into_inner);
            match &response {
                Ok(_) => drop(silent.remove(&peer.name)),
                Err(error) if silent.insert(peer.name.clone()) => {
                    log::info("definitions.comparison_skipped", &[("reason", &format!("{error:#}"))])
                }
                Err(_) => {}
            }
            response.ok().filter(|it| it.member == peer.name)
        };
        peers.iter().filter_map(ask).collect()
    }
}

/// Returns as many suspects as fit in a request. The start varies, so that objects that keep changing hide no others.
fn select_batch(mut suspects: Vec<String>, cycle: usize) -> Vec<String> {
    let start = cycle.wrapping_mul(499).checked_rem(suspects.len()).unwrap_or_default();
    suspects.rotate_left(start);
    let mut bytes = 0;
    suspects.retain(|name| {
        bytes += name.len() + 3;
        bytes <= MAX_SUSPECT_BYTES
    });
    suspects.sort();
    suspects
}

/// Returns [`DefinitionsResponse::comparison_context`]. Fails unless the member is Synced in a primary component.
fn query_comparison_context(connection: &mut Conn) -> Result<String> {
    let status = sql::query_name_value_pairs(
        connection,
        "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_conf_id', 'wsrep_cluster_state_uuid', \
         'wsrep_cluster_status', 'wsrep_local_state_comment')",
    )?;
    let values: Vec<&str> = status.iter().map(|(_, value)| value.as_str()).collect();
    ensure!(values.contains(&"Primary") && values.contains(&"Synced"), "the member is not Synced");
    Ok(format!("{RELEASE} {:?} {}", connection.server_version(), values.join(" ")))
}
