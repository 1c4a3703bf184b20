//! Executes the eviction of a crashed server. [`protocol::rules::eviction`] decides whether it is safe.
//!
//! 1. The crashed server's supervisor reports the crash to all agents. Each records the gcomm UUID and returns its view.
//! 2. One survivor sets `evs.evict`, and Galera spreads the entry to the others.
//! 3. Each agent clears its server's evict list. It recognizes the entry by the record from step 1, even after a restart.
//!
//! If step 1 or 2 fails, Galera's suspect timeout removes the server as usual.

use std::path::PathBuf;
use std::sync::mpsc::channel;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use galera::gvwstate::SavedView;
use galera::uuid::Uuid;
use galera::wsrep::WsrepStatus;
use protocol::rules::eviction::{EvictionRefused, ViewMembership, check_eviction};
use protocol::types::cluster_topology::Member;

use super::datadir::DataDir;
use crate::agent_api::client::AgentClient;
use crate::agent_api::routes::{self, AcceptedResponse, EvictionBody};
use crate::config::MemberConfig;
use crate::files::{read_if_exists, write_atomically};
use crate::sql::{self, SqlProberWithFallbackConnection};

/// Timeout for each of the two eviction requests, prepare and evict. Together they must be well within Galera's default
/// suspect timeout of 5 s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_RECORDED_CRASHES: usize = 16;

/// Asks a surviving member to evict the local server, and returns that member. The process must have exited, and must
/// have accepted SQL connections before, which shows that `gvwstate.dat` is its own.
pub fn request_eviction(config: &MemberConfig) -> Result<Member> {
    let view = &read_view(config)?;
    let has_arbitrator = !config.cluster.arbitrators.is_empty();
    if let Err(reason) = check_eviction(view, has_arbitrator, &[])
        && reason != EvictionRefused::Unconfirmed
    {
        bail!("{reason}");
    }
    // The restarted server inherits the evict list if a survivor has not cleared it in time.
    record_crash(config, view.my_uuid)?;
    let (client, body) = (AgentClient::from_config(config), EvictionBody { view: view.clone() });
    let (sender, responses) = channel();
    for peer in config.self_and_peers()?.1 {
        let (client, body, peer, sender) = (client.clone(), body.clone(), peer.clone(), sender.clone());
        // The threads are detached, so that an unreachable member outside the view causes no delay.
        std::thread::Builder::new().name("eviction".into()).spawn(move || {
            if let Ok(status) = client.post_with_timeout(&peer, routes::PREPARE_EVICTION, &body, REQUEST_TIMEOUT) {
                let _ = sender.send((peer, status));
            }
        })?;
    }
    drop(sender);
    let (mut peers, mut survivors) = (Vec::new(), Vec::new());
    for (peer, status) in responses {
        peers.push(peer);
        survivors.push(status);
        if let Ok(chosen) = check_eviction(view, has_arbitrator, &survivors)
            && let Some((peer, _)) = peers.iter().zip(&survivors).find(|(_, status)| status.view.my_uuid == chosen)
        {
            client.post_with_timeout::<_, AcceptedResponse>(peer, routes::EVICT, &body, REQUEST_TIMEOUT)?;
            return Ok(peer.clone());
        }
    }
    bail!("{}", EvictionRefused::Unconfirmed)
}

/// Records that the server which saved `crashed_view` has crashed, and returns the local server's current status.
pub fn prepare_eviction(config: &MemberConfig, crashed_view: &SavedView) -> Result<ViewMembership> {
    record_crash(config, crashed_view.my_uuid)?;
    probe_membership(config)
}

/// Returns whether a peer has reported the crash of the server with this gcomm UUID.
pub fn is_crash_recorded(config: &MemberConfig, gcomm_uuid: Uuid) -> Result<bool> {
    Ok(recorded_crashes(config)?.contains(&gcomm_uuid))
}

/// Evicts the server that saved `crashed_view`. Fails if the view has changed since.
pub fn evict(config: &MemberConfig, crashed_view: &SavedView) -> Result<()> {
    ensure!(recorded_crashes(config)?.contains(&crashed_view.my_uuid), "the eviction was not prepared");
    ensure!(probe_membership(config)?.can_evict_from(crashed_view), "the view has changed");
    set_evict_option(config, &crashed_view.my_uuid.to_string())
}

/// Clears the local evict list, and the copy in `wsrep`, once an eviction is complete. Returns whether it did.
pub fn clear_completed_eviction(config: &MemberConfig, wsrep: &mut WsrepStatus) -> Result<bool> {
    if wsrep.evs_evict_list.is_empty()
        || !(ViewMembership { wsrep: wsrep.clone(), view: read_view(config)? })
            .should_clear_evict_list(&recorded_crashes(config)?)
    {
        return Ok(false);
    }
    set_evict_option(config, "")?;
    wsrep.evs_evict_list.clear();
    Ok(true)
}

fn read_view(config: &MemberConfig) -> Result<SavedView> {
    let text = DataDir::new(&config.mariadb.data_dir).read_gvwstate_text()?;
    text.and_then(|text| SavedView::parse(&text).ok()).context("gvwstate.dat has no primary view")
}

fn probe_membership(config: &MemberConfig) -> Result<ViewMembership> {
    let (_, wsrep) = sql::probe_server(&config.mariadb.socket, &config.mariadb.admin_user);
    Ok(ViewMembership { wsrep: wsrep.context("mariadbd does not answer")?, view: read_view(config)? })
}

/// Adds a gcomm UUID to the evict list. An empty value clears the list.
fn set_evict_option(config: &MemberConfig, value: &str) -> Result<()> {
    SqlProberWithFallbackConnection::default()
        .set_provider_option(&config.mariadb.socket, &config.mariadb.admin_user, &format!("evs.evict={value}"))
        .map_err(sql::to_readable_error)
}

/// Returns the path of the file that lists crashed servers' gcomm UUIDs. Like an evict list, it need not survive a
/// reboot.
fn records_path(config: &MemberConfig) -> PathBuf {
    config.paths.run_dir.join("crashed-servers")
}

fn recorded_crashes(config: &MemberConfig) -> Result<Vec<Uuid>> {
    let path = records_path(config);
    let text = read_if_exists(&path).with_context(|| format!("could not read {}", path.display()))?;
    Ok(text.unwrap_or_default().lines().filter_map(|line| line.parse().ok()).collect())
}

fn record_crash(config: &MemberConfig, gcomm_uuid: Uuid) -> Result<()> {
    static UPDATE: Mutex<()> = Mutex::new(());
    let _guard = UPDATE.lock().unwrap_or_else(PoisonError::into_inner);
    let newest_first = [gcomm_uuid].into_iter().chain(recorded_crashes(config)?).take(MAX_RECORDED_CRASHES);
    let text: String = newest_first.map(|uuid| format!("{uuid}\n")).collect();
    write_atomically(&records_path(config), text.as_bytes(), 0o640)
}
