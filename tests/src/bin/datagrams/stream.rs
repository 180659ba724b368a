//! TCP to the node, with TLS if `NODE_CERT` names its certificate, which is one for 127.0.0.1.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context as _;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

pub(crate) type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

pub(crate) async fn connect(node: SocketAddr) -> anyhow::Result<Stream> {
    let stream = TcpStream::connect(node).await?;
    stream.set_nodelay(true)?;
    let Some(file) = std::env::var_os("NODE_CERT") else {
        return Ok(Either::Left(stream));
    };
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(file)?)?;
    let config = ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
    let config = config
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    let connector = TlsConnector::from(Arc::new(config.with_no_client_auth()));
    Ok(Either::Right(Box::new(
        connector.connect(ServerName::try_from("127.0.0.1")?, stream).await?,
    )))
}

/// Returns the access token of a new guest.
pub(crate) async fn guest(node: SocketAddr) -> anyhow::Result<Value> {
    let (mut stream, mut answer) = (connect(node).await?, Vec::new());
    let head = "POST /v1/auth/guest HTTP/1.1\r\nhost: node\r\nconnection: close\r\ncontent-type: application/json";
    stream
        .write_all(format!("{head}\r\ncontent-length: 2\r\n\r\n{{}}").as_bytes())
        .await?;
    stream.flush().await?;
    // The node may hang up without the last record of TLS.
    let _ = stream.read_to_end(&mut answer).await;
    let (_, body) = str::from_utf8(&answer)?.split_once("\r\n\r\n").context("no answer")?;
    Ok(serde_json::from_str::<Value>(body)?["access_token"].take())
}
