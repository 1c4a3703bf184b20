//! Has `mariadbd` read its certificates anew. `FLUSH SSL` does that for clients and for Galera (`socket.ssl_reload`);
//! connections that stand keep what they have.

use std::sync::Arc;

use anyhow::{Context, Result};
use mysql::prelude::Queryable;

use crate::config::{ListenTls, MemberConfig};
use crate::host::renewal::Renewal;
use crate::host::sql;
use crate::peers::tls;

/// For as long as this supervisor runs; `adopted` where `mariadbd` ran before it.
pub(super) fn watch(config: Arc<MemberConfig>, adopted: bool) -> Result<()> {
    Renewal::of(config.mariadb.tls.iter().flat_map(ListenTls::files).collect(), adopted).watch(move || {
        let server = &config.mariadb;
        // Galera loads them one by one into what it uses: a key that does not fit would leave it without any.
        server.tls.iter().try_for_each(tls::check)?;
        let connected = sql::connect(&server.socket, &server.admin_user);
        connected.and_then(|mut it| it.query_drop("FLUSH LOCAL SSL")).map_err(sql::in_words).context("FLUSH SSL")
    })
}
