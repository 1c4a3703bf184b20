//! Makes `mariadbd` reload its TLS certificates when the files change. `FLUSH SSL` covers both client connections and
//! Galera (`socket.ssl_reload`). Established connections keep the old certificates.

use std::sync::Arc;

use anyhow::{Context, Result};
use host::agent_api::tls;
use host::config::{ListenTls, MemberConfig};
use host::net::cert_reload::CertificateWatcher;
use host::sql;
use mysql::prelude::Queryable;

/// Spawns a thread that watches the certificate files for the supervisor's lifetime. `adopted` is true if `mariadbd`
/// was already running when the supervisor started.
pub(super) fn spawn_certificate_reloader(config: Arc<MemberConfig>, adopted: bool) -> Result<()> {
    CertificateWatcher::new(config.mariadb.tls.iter().flat_map(ListenTls::files).collect(), adopted).spawn(move || {
        let server = &config.mariadb;
        // Validate first: Galera loads the files one by one into its live TLS context, so a key that does not match the
        // certificate would leave it without a usable one.
        server.tls.iter().try_for_each(tls::validate_tls_files)?;
        let connected = sql::connect(&server.socket, &server.admin_user);
        connected
            .and_then(|mut connection| connection.query_drop("FLUSH LOCAL SSL"))
            .map_err(sql::to_readable_error)
            .context("could not run FLUSH SSL")
    })
}
