//! Has `mariadbd` read its certificates anew. `FLUSH SSL` does that for clients and for Galera (`socket.ssl_reload`);
//! connections that stand keep what they have.

use std::sync::Arc;

use anyhow::{Context, Result};
use host::agent_api::tls;
use host::cert_reload::CertificateWatcher;
use host::config::{ListenTls, MemberConfig};
use host::sql;
use mysql::prelude::Queryable;

/// For as long as this supervisor runs; `adopted` where `mariadbd` ran before it.
pub(super) fn spawn_certificate_reloader(config: Arc<MemberConfig>, adopted: bool) -> Result<()> {
    CertificateWatcher::new(config.mariadb.tls.iter().flat_map(ListenTls::files).collect(), adopted).spawn(move || {
        let server = &config.mariadb;
        // Galera loads them one by one into what it uses: a key that does not fit would leave it without any.
        server.tls.iter().try_for_each(tls::validate_tls_files)?;
        let connected = sql::connect(&server.socket, &server.admin_user);
        connected
            .and_then(|mut connection| connection.query_drop("FLUSH LOCAL SSL"))
            .map_err(sql::to_readable_error)
            .context("FLUSH SSL")
    })
}
