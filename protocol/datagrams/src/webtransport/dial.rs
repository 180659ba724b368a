//! Opens a client's QUIC connection to a node that has offered datagrams.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quinn::crypto::rustls::QuicClientConfig;
use quinn::{ClientConfig, Connection, Runtime, TokioRuntime};
use rustls::RootCertStore;
use url::Url;

use super::pinned::PinnedCertificates;
use super::{ALPN, HandshakeError, endpoint, transport_config};

/// Connects to the `url` of an offer, at whichever of its addresses answers first. The node must show a certificate with one of the
/// `hashes`, or if there are none, one that `roots` vouch for. The caller sets the deadline.
///
/// # Errors
/// The node cannot be reached, or is not trusted.
pub async fn dial(
    url: &Url,
    hashes: &[String],
    roots: impl FnOnce() -> Arc<RootCertStore>,
) -> Result<Connection, HandshakeError> {
    let builder = rustls::ClientConfig::builder_with_provider(crate::crypto_provider().into());
    let builder = (builder.with_protocol_versions(&[&rustls::version::TLS13])).map_err(io::Error::other)?;
    let builder = match hashes.is_empty() {
        true => builder.with_root_certificates(roots()),
        false => (builder.dangerous()).with_custom_certificate_verifier(PinnedCertificates::new(hashes.to_vec())),
    };
    let mut tls = builder.with_no_client_auth();
    tls.alpn_protocols = vec![ALPN.to_vec()];
    let mut config = ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls).map_err(io::Error::other)?));
    config.transport_config(transport_config());
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let addresses = tokio::net::lookup_host((host, url.port().unwrap_or(443))).await?;
    let mut attempts: FuturesUnordered<_> = addresses.map(|to| connect(config.clone(), to, host)).collect();
    let mut outcome = Err(io::Error::from(io::ErrorKind::NotFound).into());
    while outcome.is_err()
        && let Some(next) = attempts.next().await
    {
        outcome = next;
    }
    outcome
}

async fn connect(config: ClientConfig, to: SocketAddr, host: &str) -> Result<Connection, HandshakeError> {
    let socket = match to {
        SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
        SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?,
    };
    let endpoint = endpoint(TokioRuntime.wrap_udp_socket(socket)?, None)?;
    Ok(endpoint
        .connect_with(config, to, host)
        .map_err(io::Error::other)?
        .await?)
}
