//! Pure functions that parse HAProxy's state, derive the commands that change it, and find sessions on the wrong member.

use std::collections::BTreeMap;
use std::path::Path;

use protocol::log_event::LogLevel;

/// The HAProxy frontends that accept SQL clients.
const CLIENT_FRONTENDS: [&str; 3] = ["mariadb", "inactive", "readers"];
/// The server in `haproxy.cfg` that refuses all connections, so that clients wait for a retry.
const HOLD_SERVER: &str = "hold";

/// What happens to a new client of the writer port. The writer is given by server ID.
///
/// A client's first connection attempt goes to the server in the writer map. Its retries go to the server that has a
/// weight. If there is no such server, the attempt fails and HAProxy pauses before the next one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    Open(u32),
    /// A new client reaches this writer only on its first retry. If the client has just left the old writer,
    /// `galera-proxy` notices in time.
    Delayed(u32),
    Held,
}

/// HAProxy's stick table and statistics at one point in time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HaproxySnapshot {
    /// Server ID of the writer; `None` until the first client connects.
    pub writer_id: Option<u32>,
    /// Server ID in the running worker's copy of the writer map, or 0.
    pub mapped_writer_id: u32,
    /// Number of clients of the writer port that are between two connection attempts.
    pub waiting_clients: u32,
    pub servers: Vec<HaproxyServer>,
}

/// One server of an HAProxy backend, as listed by `show stat`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HaproxyServer {
    /// Backend name, such as `members` for the health checks or `mariadb` for the writer's clients.
    pub backend: String,
    pub name: String,
    pub server_id: u32,
    pub session_count: u32,
    pub has_weight: bool,
    pub is_up: bool,
    /// Whether the server is in state `NOLB`: it keeps its sessions but gets no new ones.
    pub is_draining: bool,
}

/// The column names and values in one line of `show stat`. Type 0 is a frontend, 1 a backend and 2 a server.
struct StatisticsRow<'a>(Vec<(&'a str, &'a str)>);

impl StatisticsRow<'_> {
    fn get(&self, column: &str) -> Option<&str> {
        self.0.iter().find(|(name, _)| *name == column).map(|(_, value)| *value)
    }
}

/// Splits the output of `show stat` into rows.
fn parse_statistics(statistics: &str) -> Vec<StatisticsRow<'_>> {
    let mut lines = statistics.lines().map(|line| line.trim_start_matches("# "));
    // The needed columns end with `type`. About 170 more follow.
    let header = lines.next().unwrap_or_default().split_inclusive(",type").next().unwrap_or_default();
    let columns: Vec<&str> = header.split(',').collect();
    lines.map(|line| StatisticsRow(columns.iter().copied().zip(line.split(',')).collect())).collect()
}

/// Returns the client frontends in the output of `show stat` that have reached their connection limit, so that new
/// clients must wait.
pub fn parse_saturated_frontends(statistics: &str) -> Vec<String> {
    let rows = parse_statistics(statistics);
    let saturated = rows.iter().filter(|row| row.get("type") == Some("0")).filter_map(|row| {
        let name = row.get("pxname").filter(|name| CLIENT_FRONTENDS.contains(name))?;
        let number = |column| row.get(column)?.parse::<u32>().ok();
        (number("scur")? >= number("slim")?).then(|| name.to_owned())
    });
    saturated.collect()
}

/// Parses the output of `show table` and `show map` (in `table`) and of `show stat`, skipping malformed rows.
pub fn parse_haproxy_state(table: &str, statistics: &str) -> HaproxySnapshot {
    let writer = table.split_whitespace().find_map(|word| word.strip_prefix("server_id=")?.parse().ok());
    let mapped = table.lines().find_map(|line| parse_writer_map(line.split_once(' ')?.1));
    let rows = parse_statistics(statistics);
    let of_type = |wanted: &'static str| rows.iter().filter(move |row| row.get("type") == Some(wanted));
    let clients = of_type("1").find(|row| row.get("pxname") == Some("mariadb"));
    let clients: u32 = clients.and_then(|row| row.get("scur")?.parse().ok()).unwrap_or_default();
    let servers = of_type("2").filter(|row| row.get("svname") != Some(HOLD_SERVER)).filter_map(|row| {
        let status = row.get("status")?;
        Some(HaproxyServer {
            backend: row.get("pxname")?.to_owned(),
            name: row.get("svname")?.to_owned(),
            server_id: row.get("sid")?.parse().ok()?,
            session_count: row.get("scur")?.parse().ok()?,
            has_weight: row.get("weight").is_some_and(|weight| weight != "0"),
            is_up: status.starts_with("UP") || status.starts_with("no check"),
            is_draining: status.starts_with("NOLB"),
        })
    });
    let snapshot = HaproxySnapshot {
        writer_id: writer.filter(|w| *w != 0),
        mapped_writer_id: mapped.unwrap_or_default(),
        waiting_clients: 0,
        servers: servers.collect(),
    };
    HaproxySnapshot { waiting_clients: clients.saturating_sub(snapshot.sessions_except_on(None)), ..snapshot }
}

impl HaproxySnapshot {
    /// Returns the members with their health, in order of instance index.
    pub fn members(&self) -> impl Iterator<Item = &HaproxyServer> {
        self.servers.iter().filter(|s| s.backend == "members")
    }

    pub fn member(&self, server_id: Option<u32>) -> Option<&HaproxyServer> {
        self.members().find(|s| Some(s.server_id) == server_id)
    }

    /// Counts the sessions of the writer port on all members except `server_id`.
    pub fn sessions_except_on(&self, server_id: Option<u32>) -> u32 {
        let others = self.servers.iter().filter(|s| s.backend == "mariadb" && Some(s.server_id) != server_id);
        others.map(|s| s.session_count).fold(0, u32::saturating_add)
    }

    /// Returns the admin commands that put `admission` into effect. No two servers ever have a weight.
    pub fn commands_for(&self, admission: Admission, writer_map: &Path) -> Vec<String> {
        let (mapped, weighted) = match admission {
            Admission::Open(writer) => (writer, writer),
            Admission::Delayed(writer) => (0, writer),
            Admission::Held => (0, 0),
        };
        let servers = self.servers.iter().filter(|s| s.backend == "mariadb");
        let mut wrong: Vec<_> = servers.filter(|s| s.has_weight != (s.server_id == weighted)).collect();
        wrong.sort_by_key(|s| !s.has_weight);
        let weights = wrong.iter().map(|s| format!("set weight mariadb/{} {}", s.name, u8::from(!s.has_weight)));
        let map = (mapped != self.mapped_writer_id).then(|| format!("set map {} 1 {mapped}", writer_map.display()));
        weights.chain(map).collect()
    }

    /// Returns the log level and the reason for a change of the writer, judged by the state of the `previous` writer.
    pub fn explain_writer_change(&self, previous: Option<u32>) -> (LogLevel, &'static str) {
        match self.member(previous) {
            None => (LogLevel::Info, "there was no writer"),
            Some(server) if server.is_draining => (LogLevel::Info, "switchover: the previous writer is draining"),
            Some(server) if server.is_up => {
                (LogLevel::Info, "the previous writer is up; another proxy may have moved it")
            }
            Some(_) => (LogLevel::Warn, "failover: the previous writer failed its health check"),
        }
    }

    /// Returns the servers (`backend/name`) whose sessions should be closed: writing clients that are not on the
    /// writer, and `inactive` clients that are.
    ///
    /// This happens if another proxy moves the writer while this one still sees the old writer as healthy; two writers
    /// would cause lock conflicts. Returns nothing while the writer is down, because a failover is about to follow.
    pub fn servers_with_misrouted_sessions(&self) -> Vec<String> {
        let Some(writer) = self.member(self.writer_id).filter(|s| s.is_up).map(|s| s.server_id) else {
            return Vec::new();
        };
        let is_misrouted = |s: &&HaproxyServer| {
            s.session_count > 0
                && match s.backend.as_str() {
                    "mariadb" => s.server_id != writer && !s.is_draining,
                    "inactive" => s.server_id == writer,
                    _ => false,
                }
        };
        self.servers.iter().filter(is_misrouted).map(|s| format!("{}/{}", s.backend, s.name)).collect()
    }
}

/// Chooses the writer for a starting proxy: the one that most other proxies report, since their clients are already
/// there, or else the persisted one. With `None`, the first client starts an election.
pub fn choose_initial_writer(
    peer_writers: &[u32],
    saved_writer: Option<u32>,
    is_member: impl Fn(u32) -> bool,
) -> Option<u32> {
    let mut votes: BTreeMap<u32, usize> = BTreeMap::new();
    for number in peer_writers.iter().filter(|n| is_member(**n)) {
        *votes.entry(*number).or_default() += 1;
    }
    let winner = votes.into_iter().max_by_key(|(number, count)| (*count, std::cmp::Reverse(*number)));
    winner.map(|(number, _)| number).or(saved_writer.filter(|n| is_member(*n)))
}

/// Renders the writer map file for HAProxy's `map_int_int` converter. Server ID 0 means no writer.
pub fn render_writer_map(writer: Option<u32>) -> String {
    format!("1 {}\n", writer.unwrap_or_default())
}

/// Parses the writer map file. Returns `None` if it is malformed or names no writer.
pub fn parse_writer_map(text: &str) -> Option<u32> {
    text.strip_prefix("1 ")?.trim().parse().ok().filter(|n| *n != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &str =
        "# table: mariadb, type: integer, size:1, used:1\n0x7f1a: key=1 use=0 exp=0 server_id=2 server_key=mysql-1\n";
    const STATISTICS: &str = "# pxname,svname,scur,status,sid,type,\nmariadb,FRONTEND,9,OPEN,0,0,\n\
        mariadb,mysql-0,4,UP,1,2,\nmariadb,mysql-1,5,UP 2/3,2,2,\nmariadb,mysql-2,0,DOWN,3,2,\nmariadb,BACKEND,9,UP,0,1,\n\
        members,mysql-0,4,UP,1,2,\nmembers,mysql-1,0,UP 2/3,2,2,\nmembers,mysql-2,0,DOWN,3,2,\n\
        inactive,mysql-1,1,no check,2,2,\ninactive,mysql-2,1,no check,3,2,\n";

    #[test]
    fn table_and_statistics_are_parsed() {
        let snapshot = parse_haproxy_state(TABLE, STATISTICS);
        assert_eq!(snapshot.writer_id, Some(2));
        let names: Vec<String> = snapshot
            .servers
            .iter()
            .filter(|s| s.backend != "members")
            .map(|s| format!("{}/{} {}", s.backend, s.name, s.is_up))
            .collect();
        assert_eq!(
            names,
            [
                "mariadb/mysql-0 true",
                "mariadb/mysql-1 true",
                "mariadb/mysql-2 false",
                "inactive/mysql-1 true",
                "inactive/mysql-2 true"
            ]
        );
        assert_eq!(snapshot.servers[1].session_count, 5);
        assert_eq!(
            parse_haproxy_state("# table: mariadb, type: integer, size:1, used:0\n", "rubbish"),
            HaproxySnapshot::default()
        );
    }

    #[test]
    fn frontend_at_session_limit_is_saturated() {
        let page = |connections: u32| {
            format!(
                "# pxname,svname,scur,slim,status,sid,type,\nmariadb,FRONTEND,{connections},9,OPEN,0,0,\n\
                 stats,FRONTEND,9,9,OPEN,0,0,\nmariadb,mysql-0,9,,UP,1,2,\n"
            )
        };
        assert_eq!(parse_saturated_frontends(&page(8)), Vec::<String>::new());
        assert_eq!(parse_saturated_frontends(&page(9)), ["mariadb"]);
    }

    #[test]
    fn sessions_on_the_wrong_server_are_misrouted() {
        for (table, statistics, expected) in [
            (TABLE, STATISTICS.to_owned(), vec!["mariadb/mysql-0", "inactive/mysql-1"]),
            (TABLE, STATISTICS.replace("mysql-0,4", "mysql-0,0"), vec!["inactive/mysql-1"]),
            (TABLE, STATISTICS.replace("4,UP", "4,NOLB"), vec!["inactive/mysql-1"]),
            // The writer is down, and HAProxy has not failed over yet.
            (TABLE, STATISTICS.replace("UP 2/3", "DOWN"), vec![]),
            ("", STATISTICS.to_owned(), vec![]),
        ] {
            assert_eq!(parse_haproxy_state(table, &statistics).servers_with_misrouted_sessions(), expected);
        }
    }

    #[test]
    fn admission_changes_only_what_differs() {
        let statistics = "# pxname,svname,scur,status,weight,sid,type\nmariadb,a,0,UP,0,1,2\nmariadb,b,4,UP,1,2,2\n\
            mariadb,hold,1,no check,1,3,2\nmariadb,BACKEND,7,UP,1,0,1\n";
        let snapshot = parse_haproxy_state(&format!("{TABLE}\n0x55aa 1 2\n"), statistics);
        assert_eq!(snapshot.waiting_clients, 3);
        for (admission, expected) in [
            (Admission::Open(2), ""),
            (Admission::Delayed(2), "set map m 1 0"),
            (Admission::Held, "set weight mariadb/b 0; set map m 1 0"),
            (Admission::Open(1), "set weight mariadb/b 0; set weight mariadb/a 1; set map m 1 1"),
        ] {
            assert_eq!(snapshot.commands_for(admission, Path::new("m")).join("; "), expected);
        }
    }

    #[test]
    fn only_a_failover_is_logged_as_a_warning() {
        let snapshot = parse_haproxy_state(TABLE, &STATISTICS.replace("4,UP", "4,NOLB"));
        for (previous, level, reason) in [
            (None, LogLevel::Info, "there was no writer"),
            (Some(1), LogLevel::Info, "switchover"),
            (Some(2), LogLevel::Info, "the previous writer is up"),
            (Some(3), LogLevel::Warn, "failover"),
        ] {
            let actual = snapshot.explain_writer_change(previous);
            assert!(actual.0 == level && actual.1.starts_with(reason), "{previous:?}: {actual:?}");
        }
    }

    #[test]
    fn initial_writer_prefers_peers_then_saved_writer() {
        let is_member = |n: u32| (1..=3).contains(&n);
        for (peer_writers, saved, expected) in [
            (&[][..], None, None),
            (&[], Some(2), Some(2)),
            (&[3], Some(2), Some(3)),
            (&[3, 2, 3], None, Some(3)),
            (&[2, 3], Some(3), Some(2)),
            // Server IDs that no longer belong to a member.
            (&[9], Some(7), None),
            (&[0], Some(1), Some(1)),
        ] {
            assert_eq!(choose_initial_writer(peer_writers, saved, is_member), expected, "{peer_writers:?} {saved:?}");
        }
    }

    #[test]
    fn writer_map_round_trips() {
        for writer in [None, Some(1), Some(77)] {
            assert_eq!(parse_writer_map(&render_writer_map(writer)), writer);
        }
        assert_eq!(parse_writer_map("rubbish"), None);
    }
}
