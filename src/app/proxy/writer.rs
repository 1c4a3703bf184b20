//! Who the writer is, and whose clients must go. Pure.

use std::collections::BTreeMap;

/// The frontends that clients of the database connect to.
const CLIENT_FRONTENDS: [&str; 3] = ["mariadb", "inactive", "readers"];

/// What HAProxy says at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HaproxySnapshot {
    /// The number of the writer; none before the first client.
    pub writer_id: Option<u32>,
    /// The servers of each backend.
    pub servers: Vec<HaproxyServer>,
    /// The frontends for clients that have as many connections as they may: whoever comes now waits.
    pub saturated_frontends: Vec<String>,
}

/// A server in HAProxy's words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HaproxyServer {
    /// `mariadb`, or `inactive` for clients that do not write.
    pub backend: String,
    /// Its name.
    pub name: String,
    /// Its number.
    pub server_id: u32,
    /// Sessions that it has now.
    pub session_count: u32,
    /// Whether HAProxy sends clients there.
    pub is_up: bool,
    /// Whether it keeps its clients, and gets no new ones.
    pub is_draining: bool,
}

/// Reads the answers to `show table mariadb` and `show stat`. What is not understood is not there.
pub fn parse_snapshot(table: &str, statistics: &str) -> HaproxySnapshot {
    let writer = table.split_whitespace().find_map(|word| word.strip_prefix("server_id=")?.parse().ok());
    let mut lines = statistics.lines().map(|line| line.trim_start_matches("# "));
    let header: Vec<&str> = lines.next().unwrap_or_default().split(',').collect();
    let rows: Vec<BTreeMap<&str, &str>> =
        lines.map(|line| header.iter().copied().zip(line.split(',')).collect()).collect();
    // Type 0 is a frontend, type 2 a server; the others are sums.
    let of_type = |wanted: &'static str| rows.iter().filter(move |fields| fields.get("type") == Some(&wanted));
    let saturated = of_type("0").filter_map(|fields| {
        let name = *fields.get("pxname").filter(|name| CLIENT_FRONTENDS.contains(name))?;
        let number = |field| fields.get(field)?.parse::<u32>().ok();
        (number("scur")? >= number("slim")?).then(|| name.to_owned())
    });
    let servers = of_type("2").filter_map(|fields| {
        Some(HaproxyServer {
            backend: (*fields.get("pxname")?).to_owned(),
            name: (*fields.get("svname")?).to_owned(),
            server_id: fields.get("sid")?.parse().ok()?,
            session_count: fields.get("scur")?.parse().ok()?,
            is_up: fields.get("status")?.starts_with("UP") || fields.get("status")?.starts_with("no check"),
            is_draining: fields.get("status")?.starts_with("NOLB"),
        })
    });
    HaproxySnapshot {
        writer_id: writer.filter(|w| *w != 0),
        servers: servers.collect(),
        saturated_frontends: saturated.collect(),
    }
}

impl HaproxySnapshot {
    /// Who is to be the writer while a member stands aside, if that is another one than the table has. HAProxy chooses
    /// the same, but only when a client connects.
    pub fn switchover_target(&self, saved_writer: Option<u32>) -> Option<u32> {
        let members = || self.servers.iter().filter(|s| s.backend == "mariadb");
        let current = members().find(|s| s.is_up && Some(s.server_id) == self.writer_id.or(saved_writer));
        let next = current.or_else(|| members().find(|s| s.is_up))?.server_id;
        (members().any(|s| s.is_draining) && self.writer_id != Some(next)).then_some(next)
    }

    /// The servers that clients are on and should not be: another proxy may have moved the writer while this one
    /// still saw the old one as fit, and two writers would only run into each other's locks. Nobody has to go
    /// while the writer itself is unfit: then HAProxy is about to find another.
    pub fn misrouted_servers(&self) -> Vec<String> {
        let Some(writer) = self.writer_id else {
            return Vec::new();
        };
        if !self.servers.iter().any(|s| s.backend == "mariadb" && s.server_id == writer && s.is_up) {
            return Vec::new();
        }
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

/// The writer to begin with: the one that another proxy tells, since its clients are there; else the one that
/// this proxy remembers; else nobody, and HAProxy takes the first that is fit. Where others differ, the one that
/// most of them tell.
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

/// The content of the writer's file, as HAProxy's `map_int_int` reads it.
pub fn render_writer_map(writer: Option<u32>) -> String {
    format!("1 {}\n", writer.unwrap_or_default())
}

/// Reads it back.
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
        inactive,mysql-1,1,no check,2,2,\ninactive,mysql-2,1,no check,3,2,\n";

    #[test]
    fn table_and_statistics_are_parsed() {
        let snapshot = parse_snapshot(TABLE, STATISTICS);
        assert_eq!(snapshot.writer_id, Some(2));
        let names: Vec<String> =
            snapshot.servers.iter().map(|s| format!("{}/{} {}", s.backend, s.name, s.is_up)).collect();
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
            parse_snapshot("# table: mariadb, type: integer, size:1, used:0\n", "rubbish"),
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
        assert_eq!(parse_snapshot("", &page(8)).saturated_frontends, Vec::<String>::new());
        assert_eq!(parse_snapshot("", &page(9)).saturated_frontends, ["mariadb"]);
    }

    #[test]
    fn sessions_on_the_wrong_server_are_misrouted() {
        for (table, statistics, expected) in [
            (TABLE, STATISTICS.to_owned(), vec!["mariadb/mysql-0", "inactive/mysql-1"]),
            (TABLE, STATISTICS.replace("mysql-0,4", "mysql-0,0"), vec!["inactive/mysql-1"]),
            (TABLE, STATISTICS.replace("4,UP", "4,NOLB"), vec!["inactive/mysql-1"]),
            // The writer is unfit, and HAProxy has not found another yet.
            (TABLE, STATISTICS.replace("UP 2/3", "DOWN"), vec![]),
            ("", STATISTICS.to_owned(), vec![]),
        ] {
            assert_eq!(parse_snapshot(table, &statistics).misrouted_servers(), expected);
        }
    }

    #[test]
    fn draining_writer_has_a_switchover_target() {
        for (table, statistics, expected) in [
            (TABLE, STATISTICS.replace("UP 2/3", "NOLB"), Some(1)),
            (TABLE, STATISTICS.replace("DOWN", "NOLB"), None),
            (TABLE, STATISTICS.replace("UP", "NOLB"), None),
            (TABLE, STATISTICS.replace("UP 2/3", "DOWN"), None),
            ("", STATISTICS.replace("DOWN", "NOLB"), Some(2)),
        ] {
            assert_eq!(parse_snapshot(table, &statistics).switchover_target(Some(2)), expected, "{statistics}");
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
            // Members that are gone.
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
