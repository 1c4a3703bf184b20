//! Finds the obstacles to an upgrade from MariaDB 10.11 to 11.8.
//!
//! An upgraded member can be rolled back only by an SST from one that still runs 10.11, so the check runs before the
//! first member is upgraded.

use std::fmt;

use galera::release_series::ReleaseSeries;
use protocol::rules::donor_selection::series_required_by_donors;
use protocol::types::datadir::FileState;
use protocol::types::observation::{Observation, PeerStatus, SqlProbe};
use protocol::types::unsupported_tables::TableCountWithExamples;

use super::removed_options::{RemovedOptionEffect, find_removed_options};

/// Authentication plugins in the `mariadb-11-8` package. The empty name is for roles, which have no plugin.
const SUPPORTED_AUTH_PLUGINS: [&str; 7] =
    ["", "mysql_native_password", "mysql_old_password", "unix_socket", "ed25519", "parsec", "caching_sha2_password"];

/// The settings, accounts and tables that the upgrade check queries from a running server.
#[derive(Debug, Clone, Default)]
pub struct UpgradeServerInfo {
    pub innodb_fast_shutdown: u8,
    /// Each account's name and authentication plugin.
    pub accounts: Vec<(String, String)>,
    pub system_versioned_tables: TableCountWithExamples,
}

/// A problem that the operator must fix before upgrading to MariaDB 11.8.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UpgradeBlocker {
    Unreachable(String),
    /// The named member is stopped and was not shut down cleanly.
    Crashed(String),
    /// The named member rejects the local administrator account, which `mariadb-upgrade` and SSTs use.
    AccessDenied(String),
    /// The named member needs a state transfer, and an 11.8 member cannot donate to a 10.11 member.
    NotSynced(String),
    /// The named member runs 10.11 and every donor runs 11.8, so the only fix is to upgrade it too.
    NoCompatibleDonor(String),
    /// The local server could not be queried, so its accounts and settings were not checked.
    ServerNotQueried,
    /// `innodb_fast_shutdown` is 2, so the next stop would require crash recovery.
    UnsafeFastShutdown,
    /// `my.cnf` sets an option that was removed in 11.8.
    RemovedOption(&'static str, RemovedOptionEffect),
    /// An account (first field) uses an authentication plugin (second field) that the 11.8 package lacks.
    UnsupportedAuthPlugin(String, String),
    /// System-versioned tables exist. The end timestamp of their current rows is in 2038 on 10.11, but in 2106 on 11.8.
    SystemVersionedTables(TableCountWithExamples),
}

impl fmt::Display for UpgradeBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            UpgradeBlocker::Unreachable(member) => write!(f, "{member} is not reachable. Bring it back first"),
            UpgradeBlocker::Crashed(member) => write!(
                f,
                "{member} was not shut down cleanly. Let it recover on its current MariaDB version until it is Synced"
            ),
            UpgradeBlocker::AccessDenied(member) => write!(
                f,
                "{member} denies access to its local administrator account, which the upgrade needs. For the fix, run \
                 `galera-ctl diagnose`"
            ),
            UpgradeBlocker::NotSynced(member) => {
                write!(f, "{member} is not Synced. Let it join first: 11.8 cannot donate to 10.11")
            }
            UpgradeBlocker::NoCompatibleDonor(member) => {
                write!(f, "{member} cannot join with 10.11, because all donors run 11.8. Deploy 11.8 to it too")
            }
            UpgradeBlocker::ServerNotQueried => f.write_str(
                "The server on this VM did not respond, so accounts were not checked. Run this on a Synced member",
            ),
            UpgradeBlocker::UnsafeFastShutdown => f.write_str(
                "innodb_fast_shutdown is 2, so a stop would require crash recovery. Set it to 1 on each member",
            ),
            UpgradeBlocker::RemovedOption(option, fate) => {
                let effect = if *fate == RemovedOptionEffect::FailsStartup { "does not start with" } else { "ignores" };
                let instead = if *option == "wsrep_causal_reads" { ", and set wsrep_sync_wait instead" } else { "" };
                write!(f, "MariaDB 11.8 {effect} the option {option}. Remove it from additional_my_cnf{instead}")
            }
            UpgradeBlocker::SystemVersionedTables(tables) => write!(
                f,
                "These tables have system versioning: {tables}. 11.8 would hide their rows and accept duplicate keys. \
                 Drop the versioning first: see `galera-ctl runbook upgrade-to-11.8`"
            ),
            // Database users choose these names, so escape them to keep control characters off the terminal.
            UpgradeBlocker::UnsupportedAuthPlugin(account, plugin) => write!(
                f,
                "The account {account:?} uses the authentication plugin {plugin:?}, which this release does not ship \
                 for 11.8. Give the account a password, or drop it"
            ),
        }
    }
}

/// Returns every obstacle to upgrading the cluster to MariaDB 11.8. `my_cnf` and `server` come from a single member,
/// because the manifest and the accounts are the same on all.
pub fn find_upgrade_blockers(
    peers: &[PeerStatus],
    my_cnf: &str,
    server: Option<&UpgradeServerInfo>,
) -> Vec<UpgradeBlocker> {
    let mut blockers: Vec<UpgradeBlocker> =
        peers.iter().filter_map(|peer| member_upgrade_blocker(peer, peers)).collect();
    blockers.extend(
        find_removed_options(my_cnf)
            .into_iter()
            .map(|(option, handling)| UpgradeBlocker::RemovedOption(option, handling)),
    );
    match server {
        None => blockers.push(UpgradeBlocker::ServerNotQueried),
        Some(server) => {
            blockers.extend((server.innodb_fast_shutdown == 2).then_some(UpgradeBlocker::UnsafeFastShutdown));
            let unsupported =
                server.accounts.iter().filter(|(_, plugin)| !SUPPORTED_AUTH_PLUGINS.contains(&plugin.as_str()));
            blockers.extend(
                unsupported.cloned().map(|(account, plugin)| UpgradeBlocker::UnsupportedAuthPlugin(account, plugin)),
            );
            if server.system_versioned_tables.count > 0 && !members_to_upgrade(peers).is_empty() {
                blockers.push(UpgradeBlocker::SystemVersionedTables(server.system_versioned_tables.clone()));
            }
        }
    }
    blockers
}

/// Returns the names of the members that are not known to run MariaDB 11.8, including unreachable ones.
pub fn members_to_upgrade(peers: &[PeerStatus]) -> Vec<String> {
    let needs_upgrade =
        |peer: &&PeerStatus| peer.observation().and_then(|o| o.member.mariadb_series) < Some(ReleaseSeries::V11_8);
    peers.iter().filter(needs_upgrade).map(|peer| peer.member.name.clone()).collect()
}

fn member_upgrade_blocker(peer: &PeerStatus, peers: &[PeerStatus]) -> Option<UpgradeBlocker> {
    let blocker = match peer.observation() {
        None => UpgradeBlocker::Unreachable,
        Some(o) if o.sql == SqlProbe::AccessDenied => UpgradeBlocker::AccessDenied,
        Some(o) if o.wsrep.as_ref().is_some_and(|w| w.is_synced()) => return None,
        Some(o) if series_required_by_donors(o.member.mariadb_series, peers).is_some() => {
            UpgradeBlocker::NoCompatibleDonor
        }
        Some(o) if has_crashed(o) => UpgradeBlocker::Crashed,
        Some(_) => UpgradeBlocker::NotSynced,
    };
    Some(blocker(peer.member.name.clone()))
}

fn has_crashed(observation: &Observation) -> bool {
    observation.process.is_none()
        && matches!(&observation.disk.grastate, FileState::Present(state) if state.clean_shutdown_position().is_none())
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use protocol::fixtures::*;

    use super::UpgradeBlocker::*;
    use super::*;

    fn synced_member(n: u32) -> Observation {
        primary_member(n, 9, &[0, 1])
    }

    #[test]
    fn upgrade_requires_all_members_synced() {
        let name = || "mysql/1".to_owned();
        let rows = [
            (synced_member(0), reachable(synced_member(1)), None),
            (synced_member(0).with_mariadb_11_8(), reachable(synced_member(1)), None),
            (synced_member(0), unreachable_peer(1), Some(Unreachable(name()))),
            (synced_member(0), reachable(down_member(1, 9)), Some(Crashed(name()))),
            (synced_member(0), reachable(down_member(1, 9).stopped_cleanly()), Some(NotSynced(name()))),
            (synced_member(0), reachable(empty_member(1)), Some(NotSynced(name()))),
            (synced_member(0), reachable(non_primary_member(1, 9, 1)), Some(NotSynced(name()))),
            (
                synced_member(0),
                reachable(synced_member(1).with(|o| o.sql = SqlProbe::AccessDenied)),
                Some(AccessDenied(name())),
            ),
            (synced_member(0).with_mariadb_11_8(), reachable(down_member(1, 9)), Some(NoCompatibleDonor(name()))),
        ];
        check_all_rows(rows, |(first, second, expected)| {
            assert_eq!(
                find_upgrade_blockers(&[reachable(first), second], "", Some(&UpgradeServerInfo::default())),
                expected.as_slice()
            );
        });
        assert_eq!(
            members_to_upgrade(&[
                reachable(synced_member(0).with_mariadb_11_8()),
                reachable(synced_member(1)),
                unreachable_peer(2)
            ]),
            ["mysql/1", "mysql/2"]
        );
    }

    #[test]
    fn system_versioned_tables_block_until_all_members_are_upgraded() {
        let server = UpgradeServerInfo {
            system_versioned_tables: TableCountWithExamples::from_names(vec!["shop.prices".into()]),
            ..UpgradeServerInfo::default()
        };
        let blockers_with_upgraded_peer = |other| {
            find_upgrade_blockers(
                &[reachable(synced_member(0).with_mariadb_11_8()), reachable(other)],
                "",
                Some(&server),
            )
        };
        assert_eq!(
            blockers_with_upgraded_peer(synced_member(1)),
            [SystemVersionedTables(server.system_versioned_tables.clone())]
        );
        assert_eq!(blockers_with_upgraded_peer(synced_member(1).with_mariadb_11_8()), []);
    }

    #[test]
    fn removed_options_and_auth_plugins_block_upgrade() {
        let server = |innodb_fast_shutdown, plugin: &str| {
            Some(UpgradeServerInfo {
                innodb_fast_shutdown,
                accounts: vec![("app".into(), plugin.into())],
                ..UpgradeServerInfo::default()
            })
        };
        let rows = [
            ("", server(1, "ed25519"), None),
            ("", server(2, ""), Some(UnsafeFastShutdown)),
            ("", server(0, "pam"), Some(UnsupportedAuthPlugin("app".into(), "pam".into()))),
            ("", None, Some(ServerNotQueried)),
            (
                "[mysqld]\nwsrep_causal_reads",
                server(1, ""),
                Some(RemovedOption("wsrep_causal_reads", RemovedOptionEffect::Ignored)),
            ),
        ];
        check_all_rows(rows, |(my_cnf, server, expected)| {
            assert_eq!(
                find_upgrade_blockers(&[reachable(synced_member(0))], my_cnf, server.as_ref()),
                expected.as_slice()
            );
        });
    }
}
