//! TLS for `https://` targets. Certificates are checked against the system's roots, or those that `SSL_CERT_FILE` names.

use std::io::{self, ErrorKind, Read, Write};
use std::sync::{Arc, LazyLock};

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use ureq::tls::{Certificate, TlsConfig};

static CONFIG: LazyLock<Arc<ClientConfig>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let config = ClientConfig::builder_with_provider(Arc::new(rookery_datagrams::crypto_provider()))
        .with_safe_default_protocol_versions()
        .expect("ring has the usual versions of TLS");
    Arc::new(config.with_root_certificates(roots).with_no_client_auth())
});

/// The same roots for the requests that prepare a run.
pub(crate) static FOR_HTTP: LazyLock<TlsConfig> = LazyLock::new(|| {
    let roots = rustls_native_certs::load_native_certs().certs;
    TlsConfig::builder()
        .root_certs(roots.iter().map(|root| Certificate::from_der(root).to_owned()).into())
        .unversioned_rustls_crypto_provider(Arc::clone(CONFIG.crypto_provider()))
        .build()
});

/// The TLS state of one connection. It does no IO of its own.
#[derive(Debug)]
pub(crate) struct Tls {
    connection: ClientConnection,
}

/// Adds the remedy to an error that is about the server's certificate.
pub(crate) fn explain(error: io::Error) -> anyhow::Error {
    match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(_)) => anyhow::Error::new(error)
            .context("the server's certificate is not accepted; SSL_CERT_FILE names a file of certificates to trust"),
        _ => error.into(),
    }
}

impl Tls {
    pub(crate) fn new(name: &ServerName<'static>) -> anyhow::Result<Self> {
        let mut connection = ClientConnection::new(Arc::clone(&CONFIG), name.clone())?;
        // The socket has the limit.
        connection.set_buffer_limit(None);
        Ok(Self { connection })
    }

    /// Encrypts and clears `plain`, and appends all pending TLS records to `records`.
    pub(crate) fn encrypt(&mut self, plain: &mut Vec<u8>, records: &mut Vec<u8>) -> io::Result<()> {
        if !plain.is_empty() {
            self.connection.writer().write_all(plain)?;
            plain.clear();
        }
        while self.connection.wants_write() {
            self.connection.write_tls(records)?;
        }
        Ok(())
    }

    /// Reads decrypted bytes into `buffer`. As with a plain socket, a short read means that `stream` has no more data.
    pub(crate) fn read(&mut self, stream: &mut impl Read, buffer: &mut [u8]) -> io::Result<usize> {
        let (mut source, mut len) = (Source { stream, has_all: false }, 0);
        loop {
            match self.connection.reader().read(&mut buffer[len..]) {
                Ok(count) => {
                    len += count;
                    if count == 0 || len == buffer.len() || source.has_all {
                        return Ok(len);
                    }
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return if len > 0 { Ok(len) } else { Err(error) },
            }
            match self.connection.read_tls(&mut source) {
                Err(error) if error.kind() == ErrorKind::WouldBlock && len > 0 => return Ok(len),
                read => read?,
            };
            self.connection
                .process_new_packets()
                .map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        }
    }
}

/// A reader that records whether its last read drained the stream, which saves one more system call to find that out.
struct Source<'a, R> {
    stream: &'a mut R,
    has_all: bool,
}

impl<R: Read> Read for Source<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.stream.read(buffer)?;
        self.has_all = len < buffer.len();
        Ok(len)
    }
}
