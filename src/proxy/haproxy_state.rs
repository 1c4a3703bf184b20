//! Pure functions that parse HAProxy's state, and derive the commands that apply a [`WriterRoute`].
//!
//! In the writer's backend, only the writer has a weight. Without one, HAProxy uses the backup server `hold`, which
//! refuses connections, so that clients wait for the next retry. Disabling `hold` too makes the proxy reject clients and
//! fail its health check.

use super::config::BackendMember;
use super::routing::WriterRoute;

/// The HAProxy frontends that accept SQL clients.
const CLIENT_FRONTENDS: [&str; 3] = ["mariadb", "inactive", "readers"];
/// Connections beyond the limit that a frontend accepts in order to reject them. Must match `haproxy.cfg`.
const REJECTION_SLOTS: u32 = 16;
const WRITER_BACKEND: &str = "mariadb";
/// Tells HAProxy that its weights are current. `haproxy.cfg` accepts new clients only for a moment after that.
pub const CONFIRM_ROUTING: &str = "experimental-mode on; set var proc.routed_at_ms date(0,ms)";
const HOLD_SERVER: &str = "hold";

/// HAProxy's servers at one point in time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HaproxySnapshot {
    pub servers: Vec<HaproxyServer>,
}

/// One server of an HAProxy backend, as listed by `show stat`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HaproxyServer {
    pub backend: String,
    pub name: String,
    pub has_sessions: bool,
    pub has_weight: bool,
    pub is_up: bool,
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
/// clients are rejected.
pub fn parse_saturated_frontends(statistics: &str) -> Vec<String> {
    let rows = parse_statistics(statistics);
    let saturated = rows.iter().filter(|row| row.get("type") == Some("0")).filter_map(|row| {
        let name = row.get("pxname").filter(|name| CLIENT_FRONTENDS.contains(name))?;
        let number = |column| row.get(column)?.parse::<u32>().ok();
        (number("scur")?.saturating_add(REJECTION_SLOTS) >= number("slim")?).then(|| name.to_owned())
    });
    saturated.collect()
}

/// Parses the servers in the output of `show stat`, skipping malformed rows.
pub fn parse_haproxy_state(statistics: &str) -> HaproxySnapshot {
    let rows = parse_statistics(statistics);
    let servers = rows.iter().filter(|row| row.get("type") == Some("2")).filter_map(|row| {
        let status = row.get("status")?;
        Some(HaproxyServer {
            backend: row.get("pxname")?.to_owned(),
            name: row.get("svname")?.to_owned(),
            has_sessions: row.get("scur")? != "0",
            has_weight: row.get("weight")? != "0",
            is_up: status.starts_with("UP") || status.starts_with("no check"),
        })
    });
    HaproxySnapshot { servers: servers.collect() }
}

impl HaproxySnapshot {
    fn server(&self, backend: &str, name: &str) -> Option<&HaproxyServer> {
        self.servers.iter().find(|server| server.backend == backend && server.name == name)
    }

    pub fn is_sql_port_open(&self, member: &BackendMember) -> bool {
        self.server("sql-ports", &member.server_name).is_some_and(|server| server.is_up)
    }

    /// Returns whether new clients of the writer port go to `member`.
    pub fn is_served_by(&self, member: &BackendMember) -> bool {
        self.server(WRITER_BACKEND, &member.server_name).is_some_and(|server| server.has_weight)
    }

    /// Returns the admin socket commands that make HAProxy follow `route`, and reject new clients unless
    /// `accepts_clients` is set. No two members have a weight at any step.
    pub fn commands_for(&self, members: &[BackendMember], route: WriterRoute, accepts_clients: bool) -> Vec<String> {
        let (serving, finishing) = match route {
            WriterRoute::Serve(name) => (Some(name), Some(name)),
            WriterRoute::Finish(name) => (None, Some(name)),
            WriterRoute::Nowhere => (None, None),
        };
        let (mut removals, mut additions) = (Vec::new(), Vec::new());
        for member in members {
            let Some(server) = self.server(WRITER_BACKEND, &member.server_name) else { continue };
            let (path, name) = (format!("{WRITER_BACKEND}/{}", server.name), Some(member.name.as_str()));
            match (server.has_weight, name == serving) {
                (true, false) => removals.push(format!("set weight {path} 0")),
                (false, true) => additions.push(format!("set weight {path} 1")),
                _ => {}
            }
            // A client may have connected since this snapshot, unless the server had no weight.
            if name != finishing && (server.has_sessions || server.has_weight) {
                removals.push(format!("shutdown sessions server {path}"));
            }
        }
        let hold = self.server(WRITER_BACKEND, HOLD_SERVER).filter(|hold| hold.is_up != accepts_clients);
        let state = if accepts_clients { "ready" } else { "maint" };
        removals.extend(additions);
        removals.extend(hold.map(|_| format!("set server {WRITER_BACKEND}/{HOLD_SERVER} state {state}")));
        removals
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    const STATISTICS: &str = "# pxname,svname,scur,status,weight,type,\nmariadb,FRONTEND,9,OPEN,,0,\n\
        mariadb,mysql-0,4,no check,1,2,\nmariadb,mysql-1,0,no check,0,2,\nmariadb,hold,0,no check,1,2,\n\
        sql-ports,mysql-0,0,UP 2/3,1,2,\nsql-ports,mysql-1,0,DOWN,1,2,\n";

    fn members() -> [BackendMember; 2] {
        [0, 1].map(|index| BackendMember {
            name: format!("mysql/{index}"),
            id: String::new(),
            server_name: format!("mysql-{index}"),
            server_id: index + 1,
        })
    }

    #[test]
    fn statistics_are_parsed() {
        let snapshot = parse_haproxy_state(STATISTICS);
        let states = members().map(|member| (snapshot.is_served_by(&member), snapshot.is_sql_port_open(&member)));
        assert_eq!(states, [(true, true), (false, false)]);
        assert_eq!(parse_haproxy_state("rubbish"), HaproxySnapshot::default());
    }

    #[test]
    fn old_writer_loses_its_clients_before_the_new_one_gets_any() {
        let (unweight, close) = ("set weight mariadb/mysql-0 0", "shutdown sessions server mariadb/mysql-0");
        let rows = [
            (WriterRoute::Serve("mysql/0"), true, vec![]),
            (WriterRoute::Finish("mysql/0"), true, vec![unweight]),
            (WriterRoute::Serve("mysql/1"), true, vec![unweight, close, "set weight mariadb/mysql-1 1"]),
            (WriterRoute::Nowhere, false, vec![unweight, close, "set server mariadb/hold state maint"]),
        ];
        check_all_rows(rows, |(route, accepts_clients, expected)| {
            assert_eq!(parse_haproxy_state(STATISTICS).commands_for(&members(), route, accepts_clients), expected);
        });
    }

    #[test]
    fn frontend_at_session_limit_is_saturated() {
        let page = |connections: u32| {
            format!(
                "# pxname,svname,scur,slim,status,sid,type,\nmariadb,FRONTEND,{connections},25,OPEN,0,0,\n\
                 stats,FRONTEND,9,9,OPEN,0,0,\nmariadb,mysql-0,9,,UP,1,2,\n"
            )
        };
        assert_eq!(parse_saturated_frontends(&page(8)), Vec::<String>::new());
        assert_eq!(parse_saturated_frontends(&page(9)), ["mariadb"]);
    }
}
