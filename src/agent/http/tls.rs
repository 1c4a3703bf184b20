//! Server-side TLS for the agent, with certificate reloading.

use anyhow::Result;
use host::agent_api::tls::{build_server_config, validate_tls_files};
use host::config::ListenTls;
use host::net::cert_reload::CertificateWatcher;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::write_timeout::{WriteTimeoutStream, WriteTimeoutSwitch};

/// Accepts HTTPS connections, and also plain HTTP on the same port if `allow_plaintext` is set.
#[derive(Clone)]
pub struct TlsOrPlaintextAcceptor {
    tls: watch::Receiver<TlsAcceptor>,
    also_plain: bool,
    requires_client_certificate: bool,
}

pub(crate) enum AcceptedStream<S> {
    Plain(S),
    Tls(Box<TlsStream<S>>),
    /// A TLS connection whose client did not present the required certificate. It may only request the status page.
    TlsWithoutCertificate(Box<TlsStream<S>>),
}

impl TlsOrPlaintextAcceptor {
    /// Builds the acceptor and starts a thread that reloads changed certificates. `client_ca` makes client certificates
    /// mandatory for everything but the status page, unless `allow_plaintext` is set.
    pub fn from_config(files: &ListenTls) -> Result<TlsOrPlaintextAcceptor> {
        let (reloader, files_to_reload) = (CertificateWatcher::new(files.files(), false), files.clone());
        let (sender, tls) = watch::channel(TlsAcceptor::from(build_server_config(files)?));
        reloader.spawn(move || {
            validate_tls_files(&files_to_reload)
                .and_then(|()| build_server_config(&files_to_reload))
                .map(|next| drop(sender.send_replace(TlsAcceptor::from(next))))
        })?;
        let requires_client_certificate = files.client_ca.is_some() && !files.allow_plaintext;
        Ok(TlsOrPlaintextAcceptor { tls, also_plain: files.allow_plaintext, requires_client_certificate })
    }

    /// Returns a function that reports whether the certificates have been reloaded since this call.
    pub(crate) fn watch_for_reload(&self) -> impl Fn() -> bool + use<> {
        let mut tls = self.tls.clone();
        tls.mark_unchanged();
        move || tls.has_changed().unwrap_or(false)
    }

    /// Accepts a connection as TLS or plaintext, depending on its first byte. No HTTP request starts like a TLS
    /// handshake.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
        switch: WriteTimeoutSwitch,
    ) -> std::io::Result<AcceptedStream<WriteTimeoutStream<TcpStream>>> {
        const HANDSHAKE: u8 = 22;
        let mut first = [0; 1];
        if self.also_plain && stream.peek(&mut first).await? > 0 && first != [HANDSHAKE] {
            return Ok(AcceptedStream::Plain(WriteTimeoutStream::new(stream, switch)));
        }
        let tls = self.tls.borrow().clone();
        let stream = Box::new(tls.accept(WriteTimeoutStream::new(stream, switch)).await?);
        if self.requires_client_certificate && stream.get_ref().1.peer_certificates().is_none() {
            return Ok(AcceptedStream::TlsWithoutCertificate(stream));
        }
        Ok(AcceptedStream::Tls(stream))
    }
}
