//! `upgrade-check`: what stands in the way of MariaDB 11.8. It changes nothing.

use anyhow::Result;
use mysql::prelude::Queryable;

use crate::cluster::schema::Tables;
use crate::cluster::upgrade::{Server, obstacles, to_go};
use crate::config::{MariaDb, MemberConfig};
use crate::exit::Exit;
use crate::host::{sql, upgrade};
use crate::peers::client::Client;
use crate::words::upgrade::checked;
use crate::{log, say};

const VERSIONED: &str = "SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema.TABLES \
    WHERE TABLE_TYPE = 'SYSTEM VERSIONED'";

/// Asks all members, and the server of this VM.
pub fn check(config: &MemberConfig) -> Result<Exit> {
    let views = Client::of(config).observe(&config.cluster.members.iter().collect::<Vec<_>>());
    let server = ask(&config.mariadb).map_err(|e| log::warn("server.not_asked", &[("why", &sql::in_words(e))])).ok();
    let found = obstacles(&views, &upgrade::my_cnf(config)?, server.as_ref());
    say!("{}", checked(&found, &to_go(&views)));
    Ok(if found.is_empty() { Exit::Done } else { Exit::Refused })
}

fn ask(server: &MariaDb) -> mysql::Result<Server> {
    let mut connection = sql::connect(&server.socket, &server.admin_user)?;
    Ok(Server {
        fast_shutdown: connection.query_first("SELECT @@innodb_fast_shutdown")?.unwrap_or_default(),
        accounts: sql::pairs(&mut connection, "SELECT CONCAT(User, '@', Host), plugin FROM mysql.user")?,
        versioned: Tables::of(connection.query_map(VERSIONED, |sql::Text(name)| name)?),
    })
}
