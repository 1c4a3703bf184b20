//! The background tasks that follow Synced: polling the members for the epoch history, seeding databases and users, and
//! upgrading the system tables.

use anyhow::{Context, Result};
use galera::gvwstate::SavedView;
use galera::log_markers::last_bootstrap_position;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::mariadbd::datadir::DataDir;
use host::mariadbd::{self, upgrade};
use host::sql;
use host::sql::gtid_counter::{align_gtids_after_update, start_gtids_of_epoch};
use host::sql::seed::{self, refusal};
use protocol::rules::primary_origin::{PrimaryOrigin, bosh_identities_in_own_component, determine_primary_origin};
use protocol::state::AppliedBeforeViewCheckpoint;
use protocol::supervisor::activity_text::SEEDING_FAILED_PREFIX;
use protocol::supervisor::event::{PrimaryOriginFindings, ServerEvent};
use protocol::supervisor::running::post_sync::PostSyncResult;
use protocol::types::observation::{Observation, PeerStatus};

use super::error_text;
use super::executor::new_epoch_stamp;
use super::server_handle::ServerHandle;

/// Polls all members to determine how the primary component was formed, and which epoch history applies.
pub(super) fn resolve_origin(config: &MemberConfig, own: &Observation) -> ServerEvent {
    let epoch_stamp = match new_epoch_stamp() {
        Ok(stamp) => stamp,
        Err(reason) => return ServerEvent::PostSyncFinished(PostSyncResult::OriginFailed(reason)),
    };
    let (name, datadir) = (&own.member.name, DataDir::new(&config.mariadb.data_dir));
    // Poll this member's own agent too. That refreshes its status, so the proxies see the member as Synced before a
    // deploy moves on.
    let polled = AgentClient::from_config(config).poll_members(&config.cluster.members.iter().collect::<Vec<_>>());
    let peers = polled.iter().filter(|peer| peer.member.name != *name);
    let observations: Vec<&Observation> = peers.filter_map(PeerStatus::observation).chain([own]).collect();
    let origin = determine_primary_origin(name, &observations);
    ServerEvent::OriginResolved(Box::new(PrimaryOriginFindings {
        conf_id: own.wsrep.as_ref().and_then(|wsrep| wsrep.cluster_conf_id),
        view: own.disk.saved_view.content().map(SavedView::id),
        members: bosh_identities_in_own_component(name, &observations),
        apply_checkpoint: take_apply_checkpoint(config, &datadir),
        logged_bootstrap_position: match origin {
            PrimaryOrigin::ManualBootstrap(_) => last_bootstrap_position(&mariadbd::read_error_log_from(config, 0)),
            _ => None,
        },
        process: own.process.clone(),
        datadir_identity: datadir.identity(&config.paths.state_dir),
        origin,
        epoch_stamp,
    }))
}

/// Waits until every transaction that precedes the view in `gvwstate.dat` is applied, and returns that view with the
/// resulting position. Returns `None` on any error.
///
/// Galera writes the file as soon as the membership changes, while SQL may still report an earlier view. A causal read
/// returns only once everything delivered has been applied. The position must be read after it, because an earlier
/// position does not prove that the member has caught up.
fn take_apply_checkpoint(config: &MemberConfig, datadir: &DataDir) -> Option<AppliedBeforeViewCheckpoint> {
    let view: SavedView = datadir.inspect().saved_view.content().cloned()?;
    sql::wait_until_applied(&config.mariadb.socket, &config.mariadb.admin_user, sql::SQL_IO_TIMEOUT).ok()?;
    let position = sql::probe_server(&config.mariadb.socket, &config.mariadb.admin_user).1?.position()?;
    Some(AppliedBeforeViewCheckpoint { view: view.id(), position })
}

pub(super) fn upgrade_system_tables(server: &ServerHandle) -> ServerEvent {
    let result = upgrade::upgrade_system_tables(&server.config, &server.upgrade_progress);
    ServerEvent::PostSyncFinished(PostSyncResult::Upgraded(result.map_err(error_text)))
}

pub(super) fn seed_databases(server: &ServerHandle) -> ServerEvent {
    ServerEvent::PostSyncFinished(PostSyncResult::Seeded(seed_until_outcome_is_clear(&server.config)))
}

/// Repeats seeding after an error that may be permanent. A race with another member does not repeat its error.
fn seed_until_outcome_is_clear(config: &MemberConfig) -> Result<Vec<String>, String> {
    const MAX_ATTEMPTS: usize = 5;
    let mut last_reason = String::new();
    for _ in 0..MAX_ATTEMPTS {
        let reason = match apply_seed_file(config) {
            Err(error) if refusal::may_be_permanent(&error) => error_text(error),
            result => return result.map_err(error_text),
        };
        if reason == last_reason {
            return Err(format!("{SEEDING_FAILED_PREFIX}{reason}"));
        }
        last_reason = reason;
    }
    Err(last_reason)
}

/// Applies the overrides of settings, creates the configured databases and users, starts the epoch's GTIDs, and returns the changes.
fn apply_seed_file(config: &MemberConfig) -> Result<Vec<String>> {
    let mut connection = sql::connect_for_long_statements(&config.mariadb.socket, &config.mariadb.admin_user)
        .context("could not connect to mariadbd for seeding")?;
    settings::apply::apply_after_start(&mut connection, config).context("could not apply the overrides of settings")?;
    let changes =
        seed::apply_seed_file(&mut connection, &config.paths.seed_file, &config.instance, &config.paths.state_dir)?;
    start_gtids_of_epoch(&mut connection, config)
        .and_then(|()| align_gtids_after_update(&mut connection, &config.paths.state_dir))
        .context("could not raise the GTID counter")?;
    Ok(changes)
}
