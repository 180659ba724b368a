//! Opens the connections to one endpoint. The host is resolved here and each address is checked just before it is connected to, which
//! prevents DNS rebinding.
//!
//! hyper's client keeps the connections. It is given a placeholder for the host, so its errors and log lines do not have the real one.

use std::error::Error;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::Full;
use hyper::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio_rustls::TlsConnector;
use url::{Host, Position, Url};

use super::EndpointError::{self, Unreachable};
use super::address::is_public;

/// How long an idle connection is kept. Node.js servers close theirs after 5 s, and a request that races with the close fails.
const IDLE_MAX: Duration = Duration::from_secs(4);

/// The size limit for the status line and headers of a response.
const HEAD_BYTES_MAX: usize = 32 << 10;

pub(super) type Client = hyper_util::client::legacy::Client<Connector, Full<Bytes>>;

pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

impl Connection for Box<dyn Stream> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

#[derive(Clone)]
pub(super) struct Connector {
    host: String,
    port: u16,
    may_be_private: bool,
    timeout: Duration,
    tls: Option<Arc<ClientConfig>>,
}

pub(super) fn client(base: &Url, rules: &rookery_config::Endpoint, tls: Option<Arc<ClientConfig>>) -> Option<Client> {
    let connector = Connector {
        host: match base.host()? {
            Host::Ipv6(address) => address.to_string(),
            host @ (Host::Domain(_) | Host::Ipv4(_)) => host.to_string(),
        },
        port: base.port_or_known_default()?,
        may_be_private: rules.private,
        timeout: rules.timeout,
        tls,
    };
    let client = hyper_util::client::legacy::Client::builder(TokioExecutor::new())
        .set_host(false)
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE_MAX)
        .pool_max_idle_per_host(2 * rules.at_once as usize)
        .http1_max_buf_size(HEAD_BYTES_MAX)
        .build(connector);
    Some(client)
}

/// Builds the URI for hyper's client: the URL's path and query, with a placeholder for the host.
pub(super) fn uri(url: &Url) -> Option<Uri> {
    format!("http://endpoint{}", &url[Position::BeforePath..]).parse().ok()
}

/// Trusts the root certificates of the system, or those that `SSL_CERT_FILE` names.
pub(super) fn tls() -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        tracing::warn!("this system has no root certificates, so no endpoint can be reached over https");
    }
    trusting(roots)
}

pub(super) fn trusting(roots: RootCertStore) -> Arc<ClientConfig> {
    let config = ClientConfig::builder_with_provider(Arc::new(rookery_config::key_pair::crypto_provider()))
        .with_safe_default_protocol_versions()
        .expect("ring has the default versions")
        .with_root_certificates(roots);
    Arc::new(config.with_no_client_auth())
}

/// Translates an error of hyper's client into an `EndpointError`.
pub(super) fn cause(error: &hyper_util::client::legacy::Error) -> EndpointError {
    let source = error.source();
    if let Some(ours) = source.and_then(|source| source.downcast_ref::<EndpointError>()) {
        return ours.clone();
    }
    match source.and_then(|source| source.downcast_ref::<hyper::Error>()) {
        Some(error) if error.is_parse_too_large() => Unreachable("the head of its answer is too large"),
        Some(error) if error.is_parse() => Unreachable("its answer is not HTTP"),
        Some(_) | None => Unreachable("it closed the connection without an answer"),
    }
}

impl tower::Service<Uri> for Connector {
    type Response = TokioIo<Box<dyn Stream>>;
    type Error = EndpointError;
    type Future = BoxFuture<'static, Result<Self::Response, EndpointError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), EndpointError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let connector = self.clone();
        // The client goes on connecting when its request has found another connection, so this needs a limit of its own.
        Box::pin(async move {
            let connected = tokio::time::timeout(connector.timeout, connector.connect()).await;
            let stream = connected.unwrap_or(Err(EndpointError::Timeout(connector.timeout)))?;
            Ok(TokioIo::new(stream))
        })
    }
}

impl Connector {
    async fn connect(&self) -> Result<Box<dyn Stream>, EndpointError> {
        let stream = self.dial().await?;
        let Some(tls) = &self.tls else {
            return Ok(Box::new(stream));
        };
        let name = ServerName::try_from(self.host.clone()).map_err(|_| Unreachable("its host is no name for TLS"))?;
        match TlsConnector::from(Arc::clone(tls)).connect(name, stream).await {
            Ok(stream) => Ok(Box::new(stream)),
            Err(error) => Err(match error.get_ref().and_then(|error| error.downcast_ref()) {
                Some(rustls::Error::InvalidCertificate(_)) => Unreachable(
                    "its certificate has expired, is for another host, or is of an authority that this system does not know",
                ),
                Some(_) | None => Unreachable("the TLS handshake failed"),
            }),
        }
    }

    async fn dial(&self) -> Result<TcpStream, EndpointError> {
        let found = lookup_host((self.host.as_str(), self.port)).await;
        let found = found.map_err(|_| Unreachable("its host name was not found"))?;
        let is_allowed = |address: &SocketAddr| self.may_be_private || is_public(address.ip());
        let addresses: Vec<SocketAddr> = found.filter(is_allowed).collect();
        // An address that drops packets must leave time for the next one.
        let each = self.timeout / addresses.len().clamp(1, 4) as u32;
        let mut failure = EndpointError::Private;
        for address in addresses {
            failure = match tokio::time::timeout(each, TcpStream::connect(address)).await {
                Ok(Ok(stream)) => {
                    // If this fails the connection is gone, which its first write reports.
                    let _ = stream.set_nodelay(true);
                    return Ok(stream);
                }
                Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => Unreachable("it refuses connections"),
                Ok(Err(_)) => Unreachable("no connection could be made"),
                Err(_) => EndpointError::Timeout(self.timeout),
            };
        }
        Err(failure)
    }
}
