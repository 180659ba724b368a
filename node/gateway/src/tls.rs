//! TLS for clients: reads the certificate chain and key, and lets them be replaced while clients connect. When the
//! files are read is decided in [`super::renewal`]. The mesh has TLS of its own, with other keys.

use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use rookery_config::key_pair::TlsError;

/// A certificate and its key, which are known to match.
#[derive(Debug, Clone)]
pub struct Pair {
    key: Arc<CertifiedKey>,
    /// When the certificate expires, in Unix seconds.
    pub not_after_s: Option<u64>,
}

impl Pair {
    /// Reads the contents of `tls.cert` (the chain, leaf first) and `tls.key`.
    pub(crate) fn read(cert_pem: &[u8], key_pem: &[u8]) -> Result<Self, TlsError> {
        let key = rookery_config::key_pair::read(cert_pem, key_pem)?;
        let not_after_s = key
            .cert
            .first()
            .and_then(|leaf| rookery_gossip::certificate_ends_s(leaf));
        Ok(Self {
            key: Arc::new(key),
            not_after_s,
        })
    }
}

/// The certificate that clients get. It can be replaced at any time.
#[derive(Debug)]
pub struct CertificateResolver(ArcSwap<CertifiedKey>);

impl CertificateResolver {
    pub(crate) fn new(pair: &Pair) -> Arc<Self> {
        Arc::new(Self(ArcSwap::new(Arc::clone(&pair.key))))
    }

    /// Replaces the certificate, from the next handshake on. Open connections are not affected.
    pub(crate) fn replace(&self, pair: &Pair) {
        self.0.store(Arc::clone(&pair.key));
    }

    pub(super) fn current(&self) -> Arc<CertifiedKey> {
        self.0.load_full()
    }
}

impl ResolvesServerCert for CertificateResolver {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }
}

/// Makes a server configuration that asks `resolver` at each handshake.
pub fn server_config(resolver: Arc<CertificateResolver>) -> Result<Arc<ServerConfig>, TlsError> {
    let provider = Arc::new(rookery_config::key_pair::crypto_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(resolver);
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(config))
}
