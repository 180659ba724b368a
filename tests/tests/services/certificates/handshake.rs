//! A TLS client that checks a certificate's name and key. It ignores the issuer, and the dates, since a certificate may expire during a
//! test on a busy machine.

use std::net::SocketAddr;
use std::sync::Arc;

use rookery_tests::harness::{NodeProcess, until};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub(super) type Leaf = CertificateDer<'static>;

/// Returns the certificate that the node shows for this name, if it has one.
pub(super) async fn shown(node: &NodeProcess, name: &'static str) -> Option<Leaf> {
    let stream = connect(node.client_address(), name).await?;
    Some(stream.get_ref().1.peer_certificates()?[0].clone())
}

/// Waits until all these nodes present the same certificate, other than `former`, and returns it.
pub(super) async fn next_shown(
    nodes: impl IntoIterator<Item = &NodeProcess> + Copy,
    name: &'static str,
    former: Option<&Leaf>,
) -> Leaf {
    until("all show one new certificate", async || {
        let mut leaves = Vec::new();
        for node in nodes {
            leaves.push(shown(node, name).await?);
        }
        leaves.dedup();
        leaves.pop().filter(|leaf| leaves.is_empty() && Some(leaf) != former)
    })
    .await
}

/// Starts a tunnel that forwards the harness's plaintext clients to the node over TLS, and returns its address.
pub(super) async fn tunnel(node: &NodeProcess, name: &'static str) -> SocketAddr {
    let (listener, node) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), node.client_address());
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut plain, _)) = listener.accept().await {
            let mut secure = connect(node, name).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut plain, &mut secure).await });
        }
    });
    address
}

async fn connect(address: SocketAddr, name: &'static str) -> Option<TlsStream<TcpStream>> {
    let provider = rookery_gossip::crypto_provider();
    let verifier = Arc::new(ByName(provider.signature_verification_algorithms));
    let config = ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .unwrap();
    let config = config
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    let stream = TcpStream::connect(address).await.ok()?;
    TlsConnector::from(Arc::new(config))
        .connect(name.try_into().unwrap(), stream)
        .await
        .ok()
}

#[derive(Debug)]
struct ByName(WebPkiSupportedAlgorithms);

impl ServerCertVerifier for ByName {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        rustls::client::verify_server_name(&ParsedCertificate::try_from(leaf)?, name)
            .map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls12_signature(message, leaf, signed, &self.0)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls13_signature(message, leaf, signed, &self.0)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}
