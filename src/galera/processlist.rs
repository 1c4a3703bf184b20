//! Classifies the sessions in the server's process list.

use crate::statement_text::strip_prefixes;

pub const ISOLATION_WAIT_STATE: &str = "Waiting to execute in isolation";

/// Process list state of a statement that waits for a metadata lock, such as one held by `LOCK TABLES`.
pub const METADATA_LOCK_WAIT_STATE: &str = "Waiting for table metadata lock";

/// Leading keywords of statements that Galera replicates with total order isolation (TOI).
const TOI_STATEMENT_PREFIXES: [&str; 14] = [
    "ALTER",
    "CREATE",
    "DROP",
    "TRUNCATE",
    "RENAME",
    "OPTIMIZE",
    "ANALYZE TABLE",
    "REPAIR",
    "GRANT",
    "REVOKE",
    "SET PASSWORD",
    "SET DEFAULT ROLE",
    "INSTALL",
    "UNINSTALL",
];

/// Leading keywords of DDL on temporary tables, which looks like TOI DDL but is not replicated.
const TEMPORARY_DDL_PREFIXES: [&str; 3] = ["CREATE TEMPORARY", "CREATE OR REPLACE TEMPORARY", "DROP TEMPORARY"];

/// User name of the server's own threads, including Galera appliers, in the process list.
pub const SYSTEM_USER: &str = "system user";

/// One row of the process list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProcesslistSession {
    /// Connection ID. Later connections have higher IDs.
    pub id: u64,
    /// ID of the session's current statement; 0 if it is not known.
    pub query_id: u64,
    pub user: String,
    /// `localhost` for the socket, and otherwise the address and port.
    pub host: String,
    /// The `COMMAND` column, such as `Query` or `Sleep`.
    pub command: String,
    /// Seconds for which the session has been running its statement, or has been idle.
    pub seconds: u64,
    /// The kernel's ID of the session's thread; 0 if it is not known.
    pub os_thread_id: u64,
    /// The `STATE` column, such as `Waiting for table metadata lock`.
    pub state: String,
    /// The start of the current statement.
    pub statement_prefix: String,
    /// The session's default database.
    pub database: Option<String>,
    /// `None` if the statement reports none, as an `ALTER TABLE` that runs in place.
    pub progress: Option<StatementProgress>,
}

/// The `STAGE`, `MAX_STAGE` and `PROGRESS` columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StatementProgress {
    pub stage: u32,
    pub stage_count: u32,
    pub percent_of_stage: u32,
}

impl ProcesslistSession {
    /// Restores the state of an applier that waits for a metadata lock. MariaDB overwrites it whenever another session
    /// releases a lock on the same table (`wsrep_handle_mdl_conflict`).
    pub fn with_corrected_state(mut self) -> Self {
        if self.is_applier() && self.state == ISOLATION_WAIT_STATE {
            METADATA_LOCK_WAIT_STATE.clone_into(&mut self.state);
        }
        self
    }

    /// Returns up to `max_words` leading keywords of the statement in upper case. The rest is omitted because it may
    /// contain user data.
    pub fn leading_keywords(&self, max_words: usize) -> String {
        let plain = |word: &&str| word.chars().all(|c| c.is_ascii_alphabetic());
        self.statement()
            .split_whitespace()
            .take_while(plain)
            .take(max_words)
            .collect::<Vec<_>>()
            .join(" ")
            .to_uppercase()
    }

    fn statement(&self) -> &str {
        strip_prefixes(&self.statement_prefix)
    }

    /// Returns the first table that a DDL statement names, as it is written there but without backticks.
    fn ddl_table(&self) -> Option<String> {
        let before_literals = self.statement().split(['\'', '"', '(', ',', ';']).next().filter(|_| self.is_ddl())?;
        let words: Vec<&str> = before_literals.split_whitespace().collect();
        let is_any = |word: &str, keywords: &[&str]| keywords.iter().any(|it| word.eq_ignore_ascii_case(it));
        let kind = words.iter().take(5).position(|word| is_any(word, &["TABLE", "TRUNCATE", "INDEX"]))?;
        let is_index = is_any(words.get(kind)?, &["INDEX"]);
        let marker = if is_index { words.iter().position(|word| is_any(word, &["ON"]))? } else { kind };
        let name = words.iter().skip(marker + 1).find(|word| !is_any(word, &["TABLE", "IF", "NOT", "EXISTS"]))?;
        Some(name.replace('`', ""))
    }

    fn words(&self) -> impl Iterator<Item = &str> {
        self.statement().split(|c: char| !c.is_ascii_alphabetic() && c != '_').filter(|word| !word.is_empty())
    }

    fn starts_with_any(&self, prefixes: &[&str]) -> bool {
        let words = self.words().take(4).collect::<Vec<_>>().join(" ").to_ascii_uppercase();
        prefixes.iter().any(|prefix| words.starts_with(prefix))
    }

    pub fn is_ddl(&self) -> bool {
        self.starts_with_any(&TOI_STATEMENT_PREFIXES) && !self.starts_with_any(&TEMPORARY_DDL_PREFIXES)
    }

    /// Returns whether the session may be running a statement that Galera replicates before it executes it. One that is
    /// killed between those steps fails on this member only.
    ///
    /// The client chooses the text, so that counts only during the statement's first second. After that, such a statement
    /// either waits, and may be replicated at any moment, or Galera has marked it in `grastate.dat`, which `is_ddl_in_progress` reports.
    pub fn may_be_in_total_order(&self, is_ddl_in_progress: bool) -> bool {
        // The server lists no statement for a session that is `Busy`.
        let is_unknown = self.command == "Busy";
        let is_plausible = self.seconds == 0 || is_ddl_in_progress || self.is_waiting();
        is_unknown || self.state == ISOLATION_WAIT_STATE || (self.is_ddl() && is_plausible)
    }

    pub fn is_killed(&self) -> bool {
        self.command == "Killed"
    }

    /// Returns whether `admin_user` has logged in through the socket or the administrative port. The user alone does not
    /// tell: a session that runs a stored routine is listed as its definer, with the client's port after the definer's host.
    pub fn is_local_administrator(&self, admin_user: &str) -> bool {
        self.user == admin_user && (self.host == "localhost" || self.host.starts_with("127.0.0.1:"))
    }

    /// Returns whether the session belongs to an application or a scheduled event, and so ends when the writer changes.
    pub fn is_application(&self, admin_user: &str) -> bool {
        match (self.user.as_str(), self.command.as_str()) {
            // Replicas do not write.
            (SYSTEM_USER | "event_scheduler", _) | (_, "Binlog Dump") => false,
            // A login on the socket is probably the administrator's.
            ("unauthenticated user", _) => self.host.contains(':'),
            // A scheduled event has its definer's name. The command is also `Connect` during a login.
            (_, "Connect") if self.database.is_some() => true,
            _ => !self.is_local_administrator(admin_user),
        }
    }

    pub fn is_waiting(&self) -> bool {
        self.state.starts_with("Waiting")
    }

    /// Returns whether the session is a Galera applier thread, and not one of asynchronous replication.
    pub fn is_applier(&self) -> bool {
        self.user == SYSTEM_USER && !self.command.starts_with("Slave")
    }

    /// Returns whether this is an applier that waits for its next write set, or still certifies it.
    pub fn is_between_write_sets(&self) -> bool {
        self.is_applier() && ["wsrep applier idle", "wsrep applier committed"].contains(&self.state.as_str())
    }

    pub fn is_client(&self, admin_user: &str) -> bool {
        ![SYSTEM_USER, "event_scheduler", admin_user].contains(&self.user.as_str())
    }

    pub fn is_waiting_for_lock(&self) -> bool {
        self.is_waiting() && self.state.ends_with(" lock")
    }

    /// Describes the session by its ID, keywords, table or database, and user. Contains no literal of the statement.
    pub fn describe_statement(&self) -> String {
        let words = self.leading_keywords(if self.is_ddl() { 2 } else { 1 });
        let mut parts = vec![if words.is_empty() { "a statement".into() } else { words }];
        parts.extend(match (self.ddl_table(), &self.database) {
            (Some(table), Some(database)) if !table.contains('.') => Some(format!("table {database}.{table}")),
            (Some(table), _) => Some(format!("table {table}")),
            (None, database) => database.as_ref().map(|database| format!("database {database}")),
        });
        parts.extend((self.user != SYSTEM_USER).then(|| format!("user {}", self.user)));
        // Clients choose the names, so one could contain terminal escape sequences.
        format!("session {} ({})", self.id, parts.join(", ")).replace(char::is_control, "?")
    }

    /// Like [`Self::describe_statement`], as a clause with the statement's progress or else its state.
    pub fn describe_progress(&self) -> String {
        let progress = match self.progress {
            Some(it) => format!(": {} % of stage {} of {}", it.percent_of_stage, it.stage, it.stage_count),
            None if self.is_ddl() && !self.state.is_empty() => format!(": {}", self.state),
            None => String::new(),
        };
        format!("{} is still running{progress}", self.describe_statement())
    }
}

/// Describes a session that `mariadb-upgrade` may be blocking, if there is one. That is a Galera applier that was waiting
/// for a lock in both process list samples. While the upgrade is waiting too, it is any such session, because the two may
/// be deadlocked.
pub fn find_session_blocked_by_upgrade(
    previous: &[ProcesslistSession],
    current: &[ProcesslistSession],
    is_upgrade: impl Fn(&ProcesslistSession) -> bool,
) -> Option<String> {
    let waited = |s: &&ProcesslistSession| {
        previous.iter().any(|b| (b.id, b.query_id) == (s.id, s.query_id) && b.is_waiting_for_lock())
    };
    let waiting = || current.iter().filter(|s| s.is_waiting_for_lock()).filter(waited);
    let is_upgrade_waiting = waiting().any(&is_upgrade);
    let blocked = waiting().find(|s| s.is_applier() || is_upgrade_waiting && !is_upgrade(s))?;
    Some(format!("{} is \"{}\"", blocked.describe_statement(), blocked.state))
}

/// Returns whether a session of `user` made progress between two process list samples: it moved to another statement,
/// or is executing one without waiting. Sessions that appear in only one sample are ignored.
pub fn is_user_session_progressing(
    previous: &[ProcesslistSession],
    current: &[ProcesslistSession],
    user: &str,
) -> bool {
    current.iter().filter(|s| s.user == user).any(|s| {
        let earlier = previous.iter().find(|b| b.id == s.id);
        earlier.is_some_and(|b| b.query_id != s.query_id || (s.command != "Sleep" && !s.is_waiting()))
    })
}

#[cfg(test)]
mod tests {
    use crate::table_test::check_all_rows;

    use super::*;

    fn session(id: u64, user: &str, command: &str, state: &str, statement: &str) -> ProcesslistSession {
        let (user, command, state) = (user.into(), command.into(), state.into());
        ProcesslistSession {
            id,
            query_id: id * 10,
            user,
            command,
            os_thread_id: id,
            state,
            statement_prefix: statement.into(),
            ..ProcesslistSession::default()
        }
    }

    /// Process list captured during a deadlock between `mariadb-upgrade` and a replicated DROP DATABASE.
    fn sessions_deadlocked_with_upgrade() -> Vec<ProcesslistSession> {
        let altering = "ALTER TABLE proc MODIFY comment text collate utf8mb3_bin NOT NULL";
        vec![
            session(1208, "vcap", "Query", "Filling schema table", "SELECT ID FROM information_schema.PROCESSLIST"),
            session(1078, "vcap", "Query", "Waiting for table metadata lock", altering),
            session(8, "system user", "Sleep", "After apply log event", ""),
            session(2, "system user", "Sleep", "Waiting for table level lock", "DROP DATABASE IF EXISTS shop"),
        ]
    }

    #[test]
    fn ddl_is_recognized_as_dumps_and_migration_tools_send_it() {
        for prefix in ["", "/* x */ ", "/*!40000 ", "-- x\n", "set statement a = 1 for ", "SET\tSTATEMENT a = 1\nFOR\n"]
        {
            let is_ddl = |statement| session(1, "app", "Query", "", &format!("{prefix}{statement}")).is_ddl();
            assert_eq!(["ALTER TABLE t", "CREATE TEMPORARY TABLE t", "SELECT 1"].map(is_ddl), [true, false, false]);
        }
    }

    #[test]
    fn ddl_is_described_without_the_prefixes_of_the_server() {
        let settings = "SET STATEMENT innodb_strict_mode = ON, old_mode = X'' FOR ";
        for prefix in ["/*M!100000 */ ", settings, &format!("/*M!100000 */ {settings}")] {
            let session = session(7, "app", "Query", "", &format!("{prefix}ALTER TABLE shop.t FORCE"));
            assert_eq!(session.describe_statement(), "session 7 (ALTER TABLE, table shop.t, user app)");
        }
    }

    #[test]
    fn only_statements_in_total_order_are_spared() {
        let copy = "CREATE TABLE t AS SELECT * FROM u";
        let disguised = "SET STATEMENT /* FOR ALTER */ sql_big_selects = 1 FOR SELECT SLEEP(180)";
        let rows = [
            ("ALTER TABLE t FORCE", 9, "altering table", true, true),
            ("ALTER TABLE t FORCE", 9, "Waiting for TOI DDL", false, true),
            ("TRUNCATE`t`", 0, "", false, true),
            ("SET DEFAULT ROLE r", 0, "", false, true),
            ("SET default_storage_engine = InnoDB", 0, "", false, false),
            ("CREATE\n  TEMPORARY TABLE t (c INT)", 0, "", true, false),
            (copy, 0, "Sending data", false, true),
            (copy, 9, ISOLATION_WAIT_STATE, false, true),
            (copy, 1, "Sending data", false, false),
            (disguised, 9, "User sleep", false, false),
            (disguised, 9, "Waiting for table metadata lock", false, false),
            ("SET STATEMENT lc_messages = ' FOR DROP ' FOR SELECT 1", 0, "", false, false),
            ("SET STATEMENT /* for a while */ lock_wait_timeout = 1\nFOR DROP TABLE t", 0, "", false, true),
            ("", 0, ISOLATION_WAIT_STATE, false, true),
            ("CREATE TEMPORARY TABLE t (c INT)", 0, "", true, false),
            ("UPDATE t SET c = 1", 0, "", true, false),
        ];
        check_all_rows(rows, |(statement, seconds, state, is_ddl_in_progress, expected)| {
            let session = ProcesslistSession { seconds, ..session(7, "app", "Query", state, statement) };
            assert_eq!(session.may_be_in_total_order(is_ddl_in_progress), expected, "{statement}");
        });
    }

    #[test]
    fn applications_are_told_from_the_administrator_and_the_server() {
        let rows = [
            ("app", "10.0.0.1:4000", "Sleep", true, "a client"),
            ("vcap", "localhost:4000", "Query", true, "a client in a routine of the administrator"),
            ("vcap", "localhost", "Connect", true, "a scheduled event"),
            ("unauthenticated user", "10.0.0.1:4000", "Connect", true, "a login"),
            ("unauthenticated user", "localhost", "Connect", false, "a login on the socket"),
            ("vcap", "localhost", "Query", false, "the socket"),
            ("vcap", "127.0.0.1:4000", "Query", false, "the administrative port"),
            ("app", "10.0.0.1:4000", "Binlog Dump", false, "a replica"),
            (SYSTEM_USER, "", "Connect", false, "an applier"),
        ];
        check_all_rows(rows, |(user, host, command, expected, case)| {
            let (host, database) = (host.into(), Some("shop".into()));
            let session = ProcesslistSession { host, database, ..session(7, user, command, "", "") };
            assert_eq!(session.is_application("vcap"), expected, "{case}");
        });
    }

    #[test]
    fn description_names_the_table_and_user_but_no_literal() {
        let rows = [
            ("ALTER TABLE `orders` ADD c INT DEFAULT 'secret'", "ALTER TABLE, table shop.orders, user app"),
            ("/* x */ alter online table if exists `a`.`b` force", "ALTER ONLINE, table a.b, user app"),
            ("CREATE UNIQUE INDEX i ON orders(price)", "CREATE UNIQUE, table shop.orders, user app"),
            ("DROP TABLE a\x1b, b", "DROP TABLE, table shop.a?, user app"),
            ("CREATE USER u IDENTIFIED BY 'a TABLE secret'", "CREATE USER, database shop, user app"),
            ("CREATE USER ' TABLE secret'", "CREATE USER, database shop, user app"),
            ("UPDATE orders SET card = 4111", "UPDATE, database shop, user app"),
        ];
        check_all_rows(rows, |(statement, expected)| {
            let session =
                ProcesslistSession { database: Some("shop".into()), ..session(7, "app", "Query", "", statement) };
            assert_eq!(session.describe_statement(), format!("session 7 ({expected})"));
        });
    }

    fn find_blocked(previous: &[ProcesslistSession], current: &[ProcesslistSession]) -> Option<String> {
        find_session_blocked_by_upgrade(previous, current, |session| session.user == "vcap")
    }

    #[test]
    fn other_sessions_count_as_blocked_only_while_the_upgrade_waits_too() {
        let upgrade = |state| session(131, "vcap", "Query", state, "ALTER TABLE event MODIFY sql_mode");
        let scheduler = |state| session(21, "event_scheduler", "Daemon", state, "");
        let table_lock = "Waiting for table level lock";
        let rows = [
            ([upgrade(METADATA_LOCK_WAIT_STATE), scheduler(table_lock)], true, "a deadlock over mysql.event"),
            ([upgrade("copy to tmp table"), scheduler(table_lock)], false, "the upgrade is working"),
            ([upgrade(METADATA_LOCK_WAIT_STATE), scheduler("Waiting on empty queue")], false, "it blocks no one"),
        ];
        check_all_rows(rows, |(sessions, expected, case)| {
            assert_eq!(find_blocked(&sessions, &sessions).is_some(), expected, "{case}");
        });
    }

    #[test]
    fn applier_is_blocked_after_lock_wait_in_two_polls() {
        let with = |user: &str, query_id: u64, state: &str| ProcesslistSession {
            query_id,
            ..session(2, user, "Sleep", state, "DROP DATABASE IF EXISTS shop")
        };
        let (table, definition) = ("Waiting for table level lock", "Waiting for table metadata lock");
        let rows = [
            (with(SYSTEM_USER, 7, table), with(SYSTEM_USER, 7, table), true, "same lock"),
            (with(SYSTEM_USER, 7, table), with(SYSTEM_USER, 7, definition), true, "another lock"),
            (
                with(SYSTEM_USER, 7, table),
                with(SYSTEM_USER, 8, table),
                false,
                "a different statement in the second poll",
            ),
            (with(SYSTEM_USER, 7, "creating table"), with(SYSTEM_USER, 7, table), false, "running in the first poll"),
            (with(SYSTEM_USER, 7, table), with(SYSTEM_USER, 7, "creating table"), false, "running in the second poll"),
            (
                with(SYSTEM_USER, 7, "Waiting for certification"),
                with(SYSTEM_USER, 7, "Waiting for certification"),
                false,
                "waiting for certification, not a lock",
            ),
            (with("vcap", 7, table), with("vcap", 7, table), false, "not an applier"),
        ];
        check_all_rows(rows, |(before, now, expected, case)| {
            assert_eq!(find_blocked(&[before], &[now]).is_some(), expected, "{case}");
        });
        let description =
            find_blocked(&sessions_deadlocked_with_upgrade(), &sessions_deadlocked_with_upgrade()).unwrap();
        assert_eq!(description, "session 2 (DROP DATABASE) is \"Waiting for table level lock\"");
        assert_eq!(find_blocked(&[], &sessions_deadlocked_with_upgrade()), None);
    }

    #[test]
    fn upgrade_progresses_while_its_client_is_active() {
        let alters = |query_id, state: &str| ProcesslistSession {
            query_id,
            ..session(7, "vcap", "Query", state, "ALTER TABLE proc")
        };
        let sleeps = |query_id| ProcesslistSession { query_id, ..session(7, "vcap", "Sleep", "", "") };
        let (copies, locked) = ("copy to tmp table", "Waiting for table metadata lock");
        let rows = [
            (alters(1, copies), alters(2, copies), true, "another statement"),
            (alters(1, locked), alters(2, locked), true, "another statement, which waits too"),
            (alters(1, copies), alters(1, copies), true, "a long statement"),
            (alters(1, locked), alters(1, locked), false, "waiting for a lock"),
            (sleeps(1), sleeps(2), true, "between two statements"),
            (sleeps(1), sleeps(1), false, "idle client"),
            (
                session(6, "vcap", "Query", copies, ""),
                alters(1, copies),
                false,
                "a new session may be a monitoring query",
            ),
            (
                session(7, "app", "Query", copies, ""),
                session(7, "app", "Query", copies, ""),
                false,
                "another user's session",
            ),
        ];
        check_all_rows(rows, |(before, now, expected, case)| {
            assert_eq!(is_user_session_progressing(&[before], &[now], "vcap"), expected, "{case}");
        });
    }

    #[test]
    fn login_of_the_administrator_is_not_a_scheduled_event() {
        assert!(
            !ProcesslistSession { host: "localhost".into(), ..session(7, "vcap", "Connect", "", "") }
                .is_application("vcap")
        );
    }

    #[test]
    fn only_the_state_of_an_applier_is_corrected() {
        let rows = [
            (SYSTEM_USER, ISOLATION_WAIT_STATE, METADATA_LOCK_WAIT_STATE),
            (SYSTEM_USER, "altering table", "altering table"),
            ("app", ISOLATION_WAIT_STATE, ISOLATION_WAIT_STATE),
        ];
        check_all_rows(rows, |(user, state, expected)| {
            assert_eq!(session(7, user, "Query", state, "").with_corrected_state().state, expected);
        });
    }

    #[test]
    fn clients_are_all_users_but_the_server_and_the_administrator() {
        let is_client = |user| session(7, user, "Sleep", "", "").is_client("vcap");
        assert_eq!(["app", "vcap", SYSTEM_USER].map(is_client), [true, false, false]);
    }

    #[test]
    fn progress_shows_the_state_only_of_ddl() {
        let rows = [
            ("ALTER TABLE t FORCE", "altering table", "is still running: altering table"),
            ("ALTER TABLE t FORCE", "", "is still running"),
            ("UPDATE t SET c = 1", "Updating", "is still running"),
        ];
        check_all_rows(rows, |(statement, state, expected)| {
            let description = session(7, "app", "Query", state, statement).describe_progress();
            assert!(description.ends_with(expected), "{description}");
        });
    }
}
