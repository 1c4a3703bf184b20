//! Server-side TLS for the agent, with certificate reloading.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{RootCertStore, ServerConfig};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::write_timeout::WriteTimeoutStream;
use crate::cert_reload::CertificateWatcher;
use crate::config::ListenTls;

/// Installs `ring` as the process-wide rustls crypto provider. Safe to call repeatedly.
pub fn install_crypto_provider() {
    // Fails only if a provider is already installed.
    let _ = rustls::crypto::ring::default_provider().install_default();
}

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
    /// The client presented no certificate although one is required. It may only request the status page.
    TlsWithoutCertificate(Box<TlsStream<S>>),
}

impl TlsOrPlaintextAcceptor {
    /// Builds the acceptor and starts a thread that reloads changed certificates. `client_ca` makes client certificates
    /// mandatory for everything but the status page, unless `allow_plaintext` is set.
    pub fn from_config(files: &ListenTls) -> Result<TlsOrPlaintextAcceptor> {
        let (reloader, files_to_reload) = (CertificateWatcher::new(files.files(), false), files.clone());
        let (sender, tls) = watch::channel(build_tls_acceptor(files)?);
        reloader.spawn(move || {
            validate_tls_files(&files_to_reload)
                .and_then(|()| build_tls_acceptor(&files_to_reload))
                .map(|next| drop(sender.send_replace(next)))
        })?;
        let requires_client_certificate = files.client_ca.is_some() && !files.allow_plaintext;
        Ok(TlsOrPlaintextAcceptor { tls, also_plain: files.allow_plaintext, requires_client_certificate })
    }

    /// Accepts a connection as TLS or plaintext, depending on its first byte. No HTTP request starts like a TLS
    /// handshake.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
    ) -> std::io::Result<AcceptedStream<WriteTimeoutStream<TcpStream>>> {
        const HANDSHAKE: u8 = 22;
        let mut first = [0; 1];
        if self.also_plain && stream.peek(&mut first).await? > 0 && first != [HANDSHAKE] {
            return Ok(AcceptedStream::Plain(WriteTimeoutStream::new(stream)));
        }
        let tls = self.tls.borrow().clone();
        let stream = Box::new(tls.accept(WriteTimeoutStream::new(stream)).await?);
        if self.requires_client_certificate && stream.get_ref().1.peer_certificates().is_none() {
            return Ok(AcceptedStream::TlsWithoutCertificate(stream));
        }
        Ok(AcceptedStream::Tls(stream))
    }
}

/// Checks that new TLS files can safely replace the ones in use.
///
/// Fails if a file is unreadable, the key does not match the certificate, or the certificate does not currently verify
/// against `client_ca`, in which case peers would reject it.
pub fn validate_tls_files(files: &ListenTls) -> Result<()> {
    build_tls_acceptor(files)?;
    let chain = load_certificates(&files.certificate)?;
    let (Some(ca), Some((leaf, intermediates))) = (&files.client_ca, chain.split_first()) else { return Ok(()) };
    let (roots, algorithms) =
        (load_root_store(ca)?, rustls::crypto::ring::default_provider().signature_verification_algorithms);
    ParsedCertificate::try_from(leaf)
        .and_then(|leaf| {
            verify_server_cert_signed_by_trust_anchor(&leaf, &roots, intermediates, UnixTime::now(), algorithms.all)
        })
        .with_context(|| format!("could not verify {} against {}", files.certificate.display(), ca.display()))
}

fn load_root_store(path: &Path) -> Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    for certificate in load_certificates(path)? {
        roots.add(certificate).with_context(|| format!("could not load the CA certificate in {}", path.display()))?;
    }
    Ok(roots)
}

fn build_tls_acceptor(files: &ListenTls) -> Result<TlsAcceptor> {
    install_crypto_provider();
    let builder = match &files.client_ca {
        None => ServerConfig::builder().with_no_client_auth(),
        Some(path) => {
            // A browser has no certificate, so the handshake must succeed without one. An invalid one still fails it.
            let verifier = WebPkiClientVerifier::builder(Arc::new(load_root_store(path)?))
                .allow_unauthenticated()
                .build()
                .with_context(|| format!("could not load the CA certificates in {}", path.display()))?;
            ServerConfig::builder().with_client_cert_verifier(verifier)
        }
    };
    let key = PrivateKeyDer::from_pem_file(&files.private_key)
        .with_context(|| format!("could not read private key {}", files.private_key.display()))?;
    let config = builder
        .with_single_cert(load_certificates(&files.certificate)?, key)
        .with_context(|| format!("could not use certificate {} with its key", files.certificate.display()))?;
    Ok(TlsAcceptor::from(Arc::new(config)))
}

fn load_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>> {
    let read = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let certificates = read.with_context(|| format!("could not read certificates {}", path.display()))?;
    anyhow::ensure!(!certificates.is_empty(), "{} contains no certificate", path.display());
    Ok(certificates)
}
