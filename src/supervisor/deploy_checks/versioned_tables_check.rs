//! Refuses to upgrade data that has system-versioned tables to MariaDB 11.8.
//!
//! The current rows of such a table end in 2038 on 10.11, and in 2106 on 11.8. Until 11.8 has rebuilt the table, it
//! hides those rows and accepts duplicates of their keys.
//!
//! Drain refuses while the member still runs. BOSH tells drain about new packages only if it keeps the VM, so
//! `pre-start` checks again before 11.8 opens the data.

use std::path::Path;

use anyhow::{Context, Result, bail};
use galera::release_series::ReleaseSeries;
use host::config::{MariaDbConfig, MemberConfig};
use host::mariadbd::datadir::DataDir;
use host::sql;
use host::sql::unsupported_tables::summarize_table_files;
use protocol::types::observation::PeerStatus;
use protocol::types::unsupported_tables::TableCountWithExamples;

use super::upgrade_check::{UpgradeBlocker, members_to_upgrade};

/// The name of the package with MariaDB 11.8, and of the job that brings it.
const NEW_SERVER: &str = "mariadb-11-8";

/// Returns the member's system-versioned tables. Without a running server, they have the names of their files.
pub fn find_versioned_tables(server: &MariaDbConfig) -> Result<TableCountWithExamples> {
    let files = DataDir::new(&server.data_dir).find_system_versioned_tables().context("could not list the tables")?;
    if files.is_empty() {
        return Ok(TableCountWithExamples::default());
    }
    let named = sql::connect(&server.socket, &server.admin_user)
        .and_then(|mut connection| summarize_table_files(&mut connection, files.clone()));
    Ok(named.unwrap_or_else(|_| TableCountWithExamples::from_names(files)))
}

/// Returns why drain must not stop this member, if BOSH is about to add MariaDB 11.8 to it. `hook_args` are drain's
/// arguments, which end with the new and the changed packages.
pub fn find_drain_refusal(config: &MemberConfig, hook_args: &[String]) -> Result<Option<String>> {
    let is_installed = Path::new("/var/vcap/jobs").join(NEW_SERVER).exists();
    if is_installed || !hook_args.iter().any(|package| package == NEW_SERVER) {
        return Ok(None);
    }
    let tables = find_versioned_tables(&config.mariadb)?;
    Ok((tables.count > 0).then(|| {
        format!(
            "{} was not stopped for the upgrade. {}",
            config.instance,
            UpgradeBlocker::SystemVersionedTables(tables)
        )
    }))
}

/// Fails if 11.8 is about to open system-versioned tables of 10.11 on the first member. A later member passes: it may
/// have been down while the versioning was dropped, and with only 11.8 donors it could not catch up on 10.11.
pub fn ensure_upgrade_damages_no_table(config: &MemberConfig, peers: &[PeerStatus]) -> Result<()> {
    let (server, new) = (&config.mariadb, Some(ReleaseSeries::V11_8));
    let is_upgrade = server.series >= new && DataDir::new(&server.data_dir).newest_series_that_opened_data()? < new;
    let is_first = members_to_upgrade(peers).len() == peers.len();
    if !is_upgrade || !is_first {
        return Ok(());
    }
    let tables = find_versioned_tables(server)?;
    if tables.count > 0 {
        let blocker = UpgradeBlocker::SystemVersionedTables(tables);
        bail!("the data was not touched: deploy MariaDB 10.11 again to start this member. {blocker}");
    }
    Ok(())
}
