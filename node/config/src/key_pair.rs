//! Parses the contents of `tls.cert` and `tls.key`, for the configuration check and the listener. It opens no files and serves no clients.

pub use rookery_gossip::crypto_provider;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::{self, PemObject};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

/// The error message for a private key that is encrypted with a passphrase.
pub(super) const HAS_PASSPHRASE: &str =
    "has a passphrase, which a node cannot ask for: write the key without one (`openssl pkey -in OLD -out NEW`)";

/// Why a certificate and key cannot be used. A certificate that was in use before stays in use.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("tls.cert is not a PEM certificate chain")]
    Certificate(#[source] pem::Error),
    #[error("tls.cert has no certificate in it: name the PEM file with the chain")]
    NoCertificate,
    #[error("tls.key is not a PEM private key")]
    Key(#[source] pem::Error),
    #[error("tls.key {HAS_PASSPHRASE}")]
    Passphrase,
    #[error(
        "tls.key is not the key of the first certificate in tls.cert: name the key for which that was issued, and put the server's \
         own certificate first"
    )]
    OtherKey,
    #[error("tls.cert and tls.key do not make a server")]
    Pair(#[from] rustls::Error),
    #[error("the certificate in tls.cert has expired")]
    Expired,
}

/// Reads the contents of `tls.cert` (the chain, leaf first) and `tls.key`.
pub fn read(cert_pem: &[u8], key_pem: &[u8]) -> Result<CertifiedKey, TlsError> {
    let chain: Vec<_> = CertificateDer::pem_slice_iter(cert_pem)
        .collect::<Result<_, _>>()
        .map_err(TlsError::Certificate)?;
    if chain.is_empty() {
        return Err(TlsError::NoCertificate);
    }
    if has_passphrase(key_pem) {
        return Err(TlsError::Passphrase);
    }
    let key = PrivateKeyDer::from_pem_slice(key_pem).map_err(TlsError::Key)?;
    CertifiedKey::from_der(chain, key, &crypto_provider()).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => TlsError::OtherKey,
        error => TlsError::Pair(error),
    })
}

/// Whether the file has no plain key, and one that is encrypted as PKCS #8 or in OpenSSL's older way.
pub(super) fn has_passphrase(key_pem: &[u8]) -> bool {
    let text = String::from_utf8_lossy(key_pem);
    let is_pkcs8 = text.contains("BEGIN ENCRYPTED PRIVATE KEY") && PrivateKeyDer::from_pem_slice(key_pem).is_err();
    is_pkcs8 || text.contains("Proc-Type: 4,ENCRYPTED")
}
