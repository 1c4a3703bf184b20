//! Connects an operator's SQL client to the local server's socket, as the administrator.
//!
//! The audit plugin excludes that account, with which the release polls the server. It also knows no login names. So the
//! relay writes the audit records of these sessions.

mod audit_record;
mod statement_tap;

use std::io;
use std::pin::pin;
use std::sync::{Mutex, PoisonError};

use futures_util::future::{Either, select};
use host::config::MariaDbConfig;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::net::UnixStream;

use self::audit_record::AuditLog;
use self::statement_tap::StatementTap;

const BUFFER_BYTES: usize = 64 * 1024;

/// Relays until either side closes, or `ended` completes. `operator` is a login name and a member's name, separated by a space.
pub async fn relay_session(
    client: impl AsyncRead + AsyncWrite + Unpin,
    server: &MariaDbConfig,
    operator: &str,
    ended: impl Future<Output = ()>,
) -> io::Result<()> {
    let mut socket = UnixStream::connect(&server.socket).await?;
    let (tap, mut log) = (Mutex::new(StatementTap::default()), AuditLog::new(server.audit_log.clone(), operator));
    let tap = || tap.lock().unwrap_or_else(PoisonError::into_inner);
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) = (split(client), socket.split());
    let requests = async {
        let mut buffer = vec![0; BUFFER_BYTES];
        while let Some(bytes) = read_some(&mut from_client, &mut buffer).await? {
            tap().on_request(bytes);
            to_server.write_all(bytes).await?;
        }
        Ok(())
    };
    let responses = async {
        let mut buffer = vec![0; BUFFER_BYTES];
        while let Some(bytes) = read_some(&mut from_server, &mut buffer).await? {
            let statement = tap().on_response(bytes);
            log.record(statement).await;
            to_client.write_all(bytes).await?;
            to_client.flush().await?;
        }
        Ok(())
    };
    let result = {
        let (requests, responses) = (pin!(requests), pin!(responses));
        match select(select(requests, responses), pin!(ended)).await {
            Either::Left((copied, _)) => copied.factor_first().0,
            Either::Right(_) => Ok(()),
        }
    };
    let unanswered = tap().on_close();
    log.record(unanswered).await;
    result
}

/// Returns `None` at the end of the stream.
async fn read_some<'a>(stream: &mut (impl AsyncRead + Unpin), buffer: &'a mut [u8]) -> io::Result<Option<&'a [u8]>> {
    let length = stream.read(buffer).await?;
    Ok(buffer.get(..length).filter(|bytes| !bytes.is_empty()))
}
