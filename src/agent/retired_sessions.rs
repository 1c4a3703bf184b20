//! The thread that ends this member's sessions of the accounts that seeding has locked or dropped, on any member.

use std::time::Duration;

use host::config::MemberConfig;
use host::sql::seed::sessions::RetiredSessionKiller;
use host::{log, sql};

use crate::failure_log::FailureLog;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub fn spawn_session_killer(config: &MemberConfig) -> std::io::Result<()> {
    let (server, mut killer) = (config.mariadb.clone(), RetiredSessionKiller::new(&config.paths.run_dir));
    let run = move || {
        let mut failures = FailureLog::of_retired_sessions();
        loop {
            let killed = failures.check(killer.poll(|| sql::connect(&server.socket, &server.admin_user)));
            for user in killed.unwrap_or_default() {
                log::info("sessions.killed", &[("user", &user)]);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    };
    std::thread::Builder::new().name("retired".into()).spawn(run).map(drop)
}
