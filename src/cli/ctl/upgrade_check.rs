//! `galera-ctl upgrade-check`: a read-only check for blockers to upgrading to MariaDB 11.8.

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::config::{MariaDbConfig, MemberConfig};
use host::{log, print_line, sql};
use mysql::prelude::Queryable;
use protocol::exit_codes::ProgramExit;
use protocol::format::format_names;
use protocol::types::unsupported_tables::TableCountWithExamples;
use serde_json::json;
use supervisor::deploy_checks::option_check::read_my_cnf;
use supervisor::deploy_checks::upgrade_check::{
    UpgradeBlocker, UpgradeServerInfo, find_upgrade_blockers, members_to_upgrade,
};
use supervisor::deploy_checks::versioned_tables_check::find_versioned_tables;
use terminal::{wrap_after_prefix, wrap_indented};

/// Checks all members' observations and the local server, and prints the result. Returns `Refused` if there are
/// blockers.
pub fn run_upgrade_check(config: &MemberConfig, json: bool) -> Result<ProgramExit> {
    let peers = AgentClient::from_config(config).poll_members(&config.cluster.members.iter().collect::<Vec<_>>());
    let server = query_server_facts(&config.mariadb, find_versioned_tables(&config.mariadb)?)
        .map_err(|e| log::warn("server.query_failed", &[("reason", &sql::to_readable_error(e))]))
        .ok();
    let blockers = find_upgrade_blockers(&peers, &read_my_cnf(config)?, server.as_ref());
    let pending = members_to_upgrade(&peers);
    if json {
        let reasons: Vec<String> = blockers.iter().map(ToString::to_string).collect();
        print_line!("{:#}", json!({ "ready": reasons.is_empty(), "blockers": reasons, "members_to_upgrade": pending }));
    } else {
        print_line!("{}", render_upgrade_check(&blockers, &pending));
    }
    Ok(if blockers.is_empty() { ProgramExit::Done } else { ProgramExit::Refused })
}

fn query_server_facts(
    server: &MariaDbConfig,
    system_versioned_tables: TableCountWithExamples,
) -> mysql::Result<UpgradeServerInfo> {
    let mut connection = sql::connect(&server.socket, &server.admin_user)?;
    Ok(UpgradeServerInfo {
        innodb_fast_shutdown: connection.query_first("SELECT @@innodb_fast_shutdown")?.unwrap_or_default(),
        accounts: sql::query_name_value_pairs(
            &mut connection,
            "SELECT CONCAT(User, '@', Host), plugin FROM mysql.user",
        )?,
        system_versioned_tables,
    })
}

/// Renders the output of `upgrade-check`. `pending_members` are the members that do not run 11.8 yet.
pub fn render_upgrade_check(blockers: &[UpgradeBlocker], pending_members: &[String]) -> String {
    match (blockers, pending_members) {
        ([], []) => "All members run MariaDB 11.8.".to_owned(),
        ([], _) => wrap_indented(
            "",
            &format!(
                "Ready for MariaDB 11.8: {}. Take a backup first. Data that 11.8 has opened cannot be downgraded to \
                 10.11.",
                format_names(pending_members)
            ),
        ),
        _ => {
            let lines: Vec<String> =
                blockers.iter().map(|blocker| wrap_after_prefix("  - ", &format!("{blocker}."))).collect();
            format!("Not ready for MariaDB 11.8:\n{}", lines.join("\n"))
        }
    }
}
