//! What stands in the way from MariaDB 10.11 to 11.8? A member that has gone it comes back only by an SST from one that
//! has not, so this is asked before the first one goes.

use super::donors::all_later;
use super::observation::{File, MemberView, Observation, Sql};
use super::schema::Tables;
use crate::galera::options::{Fate, removed};
use crate::galera::series::Series;

/// The ways to log in that package `mariadb-11-8` has. A role names none.
const PLUGINS: [&str; 7] =
    ["", "mysql_native_password", "mysql_old_password", "unix_socket", "ed25519", "parsec", "caching_sha2_password"];

/// What a running server says of itself.
#[derive(Debug, Clone, Default)]
pub struct Server {
    /// `innodb_fast_shutdown`.
    pub fast_shutdown: u8,
    /// Each account, and the plugin by which it logs in.
    pub accounts: Vec<(String, String)>,
    /// The tables `WITH SYSTEM VERSIONING`.
    pub versioned: Tables,
}

/// What an operator puts right first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// Nothing is known of this member.
    Unreachable(String),
    /// This member is down, and was not shut down cleanly.
    Crashed(String),
    /// This member does not let the local administrator in, as whom `mariadb-upgrade` and an SST work.
    Denied(String),
    /// This member needs a transfer, which no member of 11.8 can give to one of 10.11.
    NotSynced(String),
    /// This member is of 10.11, and all that could give it a transfer are of 11.8: only going on helps.
    LeftBehind(String),
    /// The server of this VM was not asked.
    NotAsked,
    /// Its next stop leaves the data as a crash does.
    StopsLikeCrash,
    /// `my.cnf` has this option.
    Removed(&'static str, Fate),
    /// 11.8 has read `my.cnf`, and does not take it: this option, where it names one.
    Rejected(Option<String>),
    /// This account logs in by this plugin, which 11.8 lacks.
    Plugin(String, String),
    /// These tables have system versioning. Their current rows end in 2038 on 10.11, and in 2106 on 11.8.
    Versioned(Tables),
}

/// All of them. `my_cnf` and `server` are those of one member: the manifest and the accounts are the same for all.
pub fn obstacles(views: &[MemberView], my_cnf: &str, server: Option<&Server>) -> Vec<Obstacle> {
    let mut found: Vec<Obstacle> = views.iter().filter_map(|view| of_member(view, views)).collect();
    found.extend(removed(my_cnf).into_iter().map(|(option, fate)| Obstacle::Removed(option, fate)));
    match server {
        None => found.push(Obstacle::NotAsked),
        Some(server) => {
            found.extend((server.fast_shutdown == 2).then_some(Obstacle::StopsLikeCrash));
            let lacking = server.accounts.iter().filter(|(_, plugin)| !PLUGINS.contains(&plugin.as_str()));
            found.extend(lacking.cloned().map(|(account, plugin)| Obstacle::Plugin(account, plugin)));
            if server.versioned.count > 0 && !to_go(views).is_empty() {
                found.push(Obstacle::Versioned(server.versioned.clone()));
            }
        }
    }
    found
}

/// The members that are not known to have 11.8.
pub fn to_go(views: &[MemberView]) -> Vec<String> {
    let goes = |view: &&MemberView| view.seen().and_then(|o| o.member.series) < Some(Series::V11_8);
    views.iter().filter(goes).map(|view| view.member.name.clone()).collect()
}

fn of_member(view: &MemberView, views: &[MemberView]) -> Option<Obstacle> {
    let obstacle = match view.seen() {
        None => Obstacle::Unreachable,
        Some(o) if o.sql == Sql::Denied => Obstacle::Denied,
        Some(o) if o.wsrep.as_ref().is_some_and(|w| w.is_synced()) => return None,
        Some(o) if all_later(o.member.series, views).is_some() => Obstacle::LeftBehind,
        Some(o) if crashed(o) => Obstacle::Crashed,
        Some(_) => Obstacle::NotSynced,
    };
    Some(obstacle(view.member.name.clone()))
}

fn crashed(of: &Observation) -> bool {
    of.process.is_none() && matches!(&of.disk.grastate, File::Present(state) if state.clean_position().is_none())
}

#[cfg(test)]
mod tests {
    use super::Obstacle::*;
    use super::*;
    use crate::cluster::situation::*;
    use crate::rows::every;

    fn up(n: u32) -> Observation {
        primary(n, 9, &[0, 1])
    }

    #[test]
    fn all_members_are_synced_before_the_first_one_goes() {
        let it = || "mysql/1".to_owned();
        let rows = [
            (up(0), seen(up(1)), None),
            (up(0).upgraded(), seen(up(1)), None),
            (up(0), silent(1), Some(Unreachable(it()))),
            (up(0), seen(down(1, 9)), Some(Crashed(it()))),
            (up(0), seen(down(1, 9).stopped()), Some(NotSynced(it()))),
            (up(0), seen(empty(1)), Some(NotSynced(it()))),
            (up(0), seen(non_primary(1, 9, 1)), Some(NotSynced(it()))),
            (up(0), seen(up(1).with(|o| o.sql = Sql::Denied)), Some(Denied(it()))),
            (up(0).upgraded(), seen(down(1, 9)), Some(LeftBehind(it()))),
        ];
        every(rows, |(first, second, expected)| {
            assert_eq!(obstacles(&[seen(first), second], "", Some(&Server::default())), expected.as_slice());
        });
        assert_eq!(to_go(&[seen(up(0).upgraded()), seen(up(1)), silent(2)]), ["mysql/1", "mysql/2"]);
    }

    #[test]
    fn tables_with_system_versioning_stand_in_the_way_until_all_have_gone() {
        let server = Server { versioned: Tables::of(vec!["shop.prices".into()]), ..Server::default() };
        let beside_one_that_went = |other| obstacles(&[seen(up(0).upgraded()), seen(other)], "", Some(&server));
        assert_eq!(beside_one_that_went(up(1)), [Versioned(server.versioned.clone())]);
        assert_eq!(beside_one_that_went(up(1).upgraded()), []);
    }

    #[test]
    fn options_and_accounts_are_those_that_the_next_series_has() {
        let server = |fast_shutdown, plugin: &str| {
            Some(Server { fast_shutdown, accounts: vec![("app".into(), plugin.into())], ..Server::default() })
        };
        let rows = [
            ("", server(1, "ed25519"), None),
            ("", server(2, ""), Some(StopsLikeCrash)),
            ("", server(0, "pam"), Some(Plugin("app".into(), "pam".into()))),
            ("", None, Some(NotAsked)),
            ("[mysqld]\nwsrep_causal_reads", server(1, ""), Some(Removed("wsrep_causal_reads", Fate::Ignored))),
        ];
        every(rows, |(my_cnf, server, expected)| {
            assert_eq!(obstacles(&[seen(up(0))], my_cnf, server.as_ref()), expected.as_slice());
        });
    }
}
