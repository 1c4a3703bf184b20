//! The administrative port, MariaDB's `extra_port`. It has its own connection limit, so this release and the operator
//! can connect while clients hold all of `max_connections`.
//!
//! Socket authentication does not work over TCP, so the port needs an account with a password. Each member creates
//! that account for itself: the supervisor generates a password for every start of `mariadbd`, and the server sets it
//! from its `init_file`, without replication. That happens after an SST and before the first connection, so the
//! password is correct wherever the data came from.
//!
//! The `init_file` also recreates the socket-authenticated administrator if that account is missing, so that a restart
//! never locks out the supervisor and the agent. No other account is recreated.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use mysql::{OptsBuilder, SslOpts};

use super::seed::native_password_hash;
use crate::agent_api::tls::install_crypto_provider;
use crate::config::{AdminPortConfig, MariaDbConfig};
use crate::files::write_atomically;
use crate::random::random_uuid;
use crate::sql::{SESSION_SETTINGS, quote_literal};

/// The loopback address, the only host from which the administrative port's account can log in.
const LOOPBACK: &str = "127.0.0.1";

/// Returns the path of the option file with which clients log in on the administrative port of the server at `socket`.
pub fn option_file_path(socket: &Path) -> PathBuf {
    socket.with_extension("admin.cnf")
}

/// Generates the administrative port's password and writes the client option file. Returns the path of the `init_file`
/// that creates the account. Must not be called while `mariadbd` is running, because the server would keep the previous
/// password.
pub fn write_credentials(server: &MariaDbConfig, admin_port: AdminPortConfig) -> Result<PathBuf> {
    let password = random_uuid()?.to_string();
    let account = format!("{}@'{LOOPBACK}'", quote_literal(&server.admin_user));
    let user = quote_literal(&server.admin_user);
    // The same definition as `mariadb-install-db` creates.
    let restore_socket_account = quote_literal(&format!(
        "GRANT ALL PRIVILEGES ON *.* TO {user}@'localhost' \
         IDENTIFIED VIA mysql_native_password USING 'invalid' OR unix_socket WITH GRANT OPTION"
    ));
    // The release's polling would otherwise be among the costliest statements.
    let hide_own_statements = quote_literal(&format!(
        "INSERT INTO performance_schema.setup_actors VALUES ('localhost', {user}, '%', 'NO', 'NO')"
    ));
    let init_sql = format!(
        "{SESSION_SETTINGS};\n\
         SET SESSION wsrep_on = OFF, SESSION sql_log_bin = OFF;\n\
         CREATE OR REPLACE USER {account} IDENTIFIED VIA mysql_native_password USING '{}' PASSWORD EXPIRE NEVER;\n\
         GRANT ALL PRIVILEGES ON *.* TO {account} WITH GRANT OPTION;\n\
         SET @found = (SELECT COUNT(*) FROM mysql.global_priv WHERE User = {user} AND Host = 'localhost');\n\
         EXECUTE IMMEDIATE IF(@found, 'DO 0', {restore_socket_account});\n\
         ALTER USER {user}@'localhost' PASSWORD EXPIRE NEVER;\n\
         EXECUTE IMMEDIATE IF(@@performance_schema, {hide_own_statements}, 'DO 0');\n",
        native_password_hash(&password)
    );
    // mariadb-backup needs the server's options from `my.cnf`.
    let options = format!(
        "!include {}\n[client]\nprotocol=tcp\nhost={LOOPBACK}\nport={}\nuser={}\npassword={password}\nssl={}\n\
         ssl-verify-server-cert=0\n",
        server.defaults_file.display(),
        admin_port.port,
        server.admin_user,
        u8::from(admin_port.tls)
    );
    let init_file = server.socket.with_extension("init.sql");
    write_atomically(&init_file, init_sql.as_bytes(), 0o600)?;
    write_atomically(&option_file_path(&server.socket), options.as_bytes(), 0o600)?;
    Ok(init_file)
}

/// Reads the administrative port's address and credentials from its option file. Returns `None` for a server that no
/// supervisor started.
pub(crate) fn read_connection_options(socket: &Path) -> Option<OptsBuilder> {
    let text = fs::read_to_string(option_file_path(socket)).ok()?;
    let value = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
    let tls = (value("ssl")? == "1").then(|| {
        install_crypto_provider();
        // TLS only satisfies `require_secure_transport`. The connection is local, and must work with an expired
        // certificate too.
        SslOpts::default().with_danger_accept_invalid_certs(true).with_danger_skip_domain_validation(true)
    });
    let address = OptsBuilder::new().ip_or_hostname(Some(LOOPBACK)).tcp_port(value("port")?.parse().ok()?);
    Some(address.user(value("user")).pass(value("password")).ssl_opts(tls))
}
