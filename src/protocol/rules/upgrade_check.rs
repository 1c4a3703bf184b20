//! What stands in the way from MariaDB 10.11 to 11.8? A member that has gone it comes back only by an SST from one that
//! has not, so this is asked before the first one goes.

use std::fmt;

use galera::release_series::ReleaseSeries;
use galera::removed_options::{RemovedOptionEffect, find_removed_options};

use super::donors::required_newer_series;
use crate::types::datadir::FileState;
use crate::types::observation::{Observation, PeerStatus, SqlProbe};
use crate::types::schema::TableSample;

/// The ways to log in that package `mariadb-11-8` has. A role names none.
const SUPPORTED_AUTH_PLUGINS: [&str; 7] =
    ["", "mysql_native_password", "mysql_old_password", "unix_socket", "ed25519", "parsec", "caching_sha2_password"];

/// What a running server says of itself.
#[derive(Debug, Clone, Default)]
pub struct UpgradeServerInfo {
    /// `innodb_fast_shutdown`.
    pub innodb_fast_shutdown: u8,
    /// Each account, and the plugin by which it logs in.
    pub accounts: Vec<(String, String)>,
    /// The tables `WITH SYSTEM VERSIONING`.
    pub system_versioned_tables: TableSample,
}

/// What an operator puts right first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UpgradeBlocker {
    /// Nothing is known of this member.
    Unreachable(String),
    /// This member is down, and was not shut down cleanly.
    Crashed(String),
    /// This member does not let the local administrator in, as whom `mariadb-upgrade` and an SST work.
    AccessDenied(String),
    /// This member needs a transfer, which no member of 11.8 can give to one of 10.11.
    NotSynced(String),
    /// This member is of 10.11, and all that could give it a transfer are of 11.8: only going on helps.
    NoCompatibleDonor(String),
    /// The server of this VM was not asked.
    ServerNotQueried,
    /// Its next stop leaves the data as a crash does.
    UnsafeFastShutdown,
    /// `my.cnf` has this option.
    RemovedOption(&'static str, RemovedOptionEffect),
    /// 11.8 has read `my.cnf`, and does not take it: this option, where it names one.
    ConfigRejected(Option<String>),
    /// This account logs in by this plugin, which 11.8 lacks.
    UnsupportedAuthPlugin(String, String),
    /// These tables have system versioning. Their current rows end in 2038 on 10.11, and in 2106 on 11.8.
    SystemVersionedTables(TableSample),
}

impl fmt::Display for UpgradeBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            UpgradeBlocker::Unreachable(member) => write!(f, "{member} is not reachable. Bring it back first"),
            UpgradeBlocker::Crashed(member) => write!(
                f,
                "{member} was not shut down cleanly. Let it recover with the server that it has, until it is Synced"
            ),
            UpgradeBlocker::AccessDenied(member) => write!(
                f,
                "{member} does not let its local administrator in. The upgrade needs that account. This says what to \
                 do: `galera-ctl diagnose`"
            ),
            UpgradeBlocker::NotSynced(member) => {
                write!(f, "{member} is not Synced. Let it join first: 11.8 is no donor for 10.11")
            }
            UpgradeBlocker::NoCompatibleDonor(member) => {
                write!(f, "{member} cannot join with 10.11, because all donors run 11.8. Go on: deploy 11.8 to it too")
            }
            UpgradeBlocker::ServerNotQueried => f.write_str(
                "The server of this VM did not answer, so accounts were not checked. Run this on a member that is \
                 Synced",
            ),
            UpgradeBlocker::UnsafeFastShutdown => f.write_str(
                "innodb_fast_shutdown is 2, so a stop leaves the data as a crash does. Set it to 1 on each member",
            ),
            UpgradeBlocker::ConfigRejected(Some(option)) => write!(
                f,
                "MariaDB 11.8 does not know the option {option}, or its value. Correct it. If it belongs to a plugin, \
                 write loose_ before its name"
            ),
            UpgradeBlocker::ConfigRejected(None) => f.write_str(
                "MariaDB 11.8 does not start with this my.cnf. Look at additional_my_cnf, and at character sets",
            ),
            UpgradeBlocker::RemovedOption(option, fate) => {
                let effect = if *fate == RemovedOptionEffect::FailsStartup { "does not start with" } else { "ignores" };
                let instead = if *option == "wsrep_causal_reads" { ", and set wsrep_sync_wait instead" } else { "" };
                write!(f, "MariaDB 11.8 {effect} the option {option}. Remove it from additional_my_cnf{instead}")
            }
            UpgradeBlocker::SystemVersionedTables(tables) => write!(
                f,
                "These tables have system versioning: {tables}. 11.8 hides their rows until each member has rebuilt \
                 them. Stop their clients until the deploy has ended. Then this is no obstacle"
            ),
            // Whoever makes accounts chooses these names: no control character reaches the terminal.
            UpgradeBlocker::UnsupportedAuthPlugin(account, plugin) => write!(
                f,
                "The account {account:?} logs in by the plugin {plugin:?}. This release has none of that name for \
                 11.8. Give the account a password, or drop it"
            ),
        }
    }
}

/// All of them. `my_cnf` and `server` are those of one member: the manifest and the accounts are the same for all.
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

/// The members that are not known to have 11.8.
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
        Some(o) if required_newer_series(o.member.mariadb_series, peers).is_some() => UpgradeBlocker::NoCompatibleDonor,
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

    use super::UpgradeBlocker::*;
    use super::*;
    use crate::fixtures::*;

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
            system_versioned_tables: TableSample::from_names(vec!["shop.prices".into()]),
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
