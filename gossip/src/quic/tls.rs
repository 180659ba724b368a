//! Sets up mutual TLS 1.3 between nodes, with a certificate authority (CA) from one of two sources.
//!
//! From the cluster secret: every node derives the same ed25519 CA, and at each start issues itself a leaf certificate whose subject
//! carries node, generation, addresses and cluster name. A peer that presents a leaf of our CA holds the secret, so its subject is trusted.
//! From an operator's files (`certificates.rs`): a peer that presents a certificate of the operator's CA is the node that it names, and
//! sends the rest in its hello (`hello.rs`).
//!
//! The derived CA has its key's fingerprint in its name, and the dialler puts the source and fingerprint of its own CA into the server name
//! (SNI). So each end can report what differs, although it trusts nothing in the other's certificate.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ED25519, SanType,
};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption, verify_server_cert_signed_by_trust_anchor};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::server::{
    ClientHello, NoServerSessionStorage, ParsedCertificate, ResolvesServerCert, WebPkiClientVerifier,
};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, UnixTime};

use super::{Kind, name};
use crate::certificates::{Certificates, fingerprint, in_words};
use crate::identity::{Identity, Peer};
use crate::secret::Secret;

/// The host name in every leaf certificate derived from the secret. It is also the suffix of every server name (SNI) that a dialler sends.
const LEAF_HOST: &str = "rookery.internal";

/// The label between fingerprint and host in the TLS server name, which marks an operator-provided CA.
const OPERATOR_LABEL: &str = "pki";

/// The prefix of a secret-derived CA's name. The fingerprint follows it.
const AUTHORITY_PREFIX: &str = "rookery mesh ";

/// The bytes that turn an ed25519 seed into a PKCS#8 private key when put before it.
const PKCS8_ED25519_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// Returns the rustls crypto provider that all TLS in a node uses.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but is small and builds for every system with a C compiler alone"
)]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Where the certificate authority comes from: the cluster secret, or an operator's files. It is the same for all nodes of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sort {
    Secret,
    Operator,
}

/// The certificates that this node presents, and the authorities that it trusts.
pub(crate) struct Credentials {
    provider: Arc<CryptoProvider>,
    shown: Arc<Shown>,
    roots: Arc<RootCertStore>,
}

/// The certificates that this node presents: a leaf for each cluster secret, the current one first, or the operator's certificate.
#[derive(Debug)]
struct Shown {
    sort: Sort,
    leaves: Vec<Leaf>,
    /// The fingerprints of all trusted CAs, starting with the issuer of our first leaf certificate.
    authorities: Vec<String>,
    /// The certificate presented to a dialler that names a CA from which we have no leaf. We may still trust that CA.
    to_strangers: Arc<CertifiedKey>,
}

#[derive(Debug)]
struct Leaf {
    fingerprint: String,
    /// The name of the CA that issued this leaf. `None` for an operator's CA, where the same leaf is presented to every peer.
    authority: Option<DistinguishedName>,
    certified: Arc<CertifiedKey>,
}

impl Shown {
    fn current(&self) -> Arc<CertifiedKey> {
        self.leaves.first().expect("there is always a leaf").certified.clone()
    }

    fn believes(&self, fingerprint: &str) -> bool {
        self.authorities.iter().any(|ours| ours == fingerprint)
    }
}

/// Why the dialler rejected the acceptor's certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Mistrust {
    /// The certificate's CA has our source (secret or operator) but another key. Its fingerprint is unknown unless the peer presented it.
    OtherAuthority { theirs: String },
    /// The certificate's CA is operator-provided while ours is derived from the secret, or the other way round.
    OtherSort { theirs: String },
    /// The certificate was not issued by any CA that we know.
    Stranger,
    /// The certificate is from our CA but unusable: it has expired, or is not meant for this purpose.
    Unfit { why: String },
}

/// A slot in which the certificate verifier stores why it rejected a certificate. TLS itself reports only "bad certificate".
pub(crate) type MistrustSlot = Arc<Mutex<Option<Mistrust>>>;

impl Credentials {
    /// Derives credentials from the cluster secret and, during a rotation, also from the next secret.
    pub(crate) fn of_secret(
        secret: &Secret,
        secret_next: Option<&Secret>,
        cluster_name: &str,
        identity: &Identity,
    ) -> Result<Self, BoxError> {
        let provider = Arc::new(crypto_provider());
        let mut roots = RootCertStore::empty();
        let mut leaves = Vec::new();
        for secret in std::iter::once(secret).chain(secret_next) {
            let fingerprint = secret.fingerprint();
            let (authority, root) = authority(secret, &fingerprint)?;
            roots.add(root)?;
            let subject = roots.subjects().pop().expect("a root was just added");
            leaves.push(Leaf {
                certified: Arc::new(leaf(&provider, &authority, cluster_name, identity)?),
                authority: Some(subject),
                fingerprint,
            });
        }
        let shown = Shown {
            sort: Sort::Secret,
            authorities: leaves.iter().map(|leaf| leaf.fingerprint.clone()).collect(),
            to_strangers: leaves[0].certified.clone(),
            leaves,
        };
        Ok(Self {
            provider,
            shown: Arc::new(shown),
            roots: Arc::new(roots),
        })
    }

    /// Builds credentials from an operator's certificates.
    pub(crate) fn of_operator(certificates: Certificates) -> Self {
        let shown = Shown {
            sort: Sort::Operator,
            leaves: vec![Leaf {
                fingerprint: certificates.authorities[0].clone(),
                authority: None,
                certified: certificates.shown,
            }],
            authorities: certificates.authorities,
            to_strangers: certificates.whole,
        };
        Self {
            provider: Arc::new(crypto_provider()),
            shown: Arc::new(shown),
            roots: Arc::new(certificates.roots),
        }
    }

    pub(crate) fn sort(&self) -> Sort {
        self.shown.sort
    }

    /// The fingerprint of the CA that issued this node's certificate: the current secret's CA, or the operator's.
    pub(crate) fn fingerprint(&self) -> &str {
        &self.shown.authorities[0]
    }

    /// Whether this node trusts the CA with this fingerprint.
    pub(crate) fn believes(&self, fingerprint: &str) -> bool {
        self.shown.believes(fingerprint)
    }

    /// The TLS server name (SNI) that this node sends when it dials. It encodes the source and fingerprint of our CA.
    pub(crate) fn server_name(&self) -> String {
        server_name(self.shown.sort, self.fingerprint())
    }

    pub(crate) fn server_config(&self) -> Result<QuicServerConfig, BoxError> {
        let clients = WebPkiClientVerifier::builder_with_provider(self.roots.clone(), self.provider.clone()).build()?;
        let mut config = rustls::ServerConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_client_cert_verifier(clients)
            .with_cert_resolver(self.shown.clone());
        config.alpn_protocols = Kind::ALL.into_iter().map(Kind::protocol).map(Vec::from).collect();
        // No resumption and no early data: every connection shows the peer's certificate again.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        config.max_early_data_size = 0;
        Ok(QuicServerConfig::try_from(config)?)
    }

    /// Builds the TLS configuration for one dial, and the slot in which its verifier stores why it rejected a certificate.
    pub(crate) fn client_config(&self, kind: Kind) -> Result<(QuicClientConfig, MistrustSlot), BoxError> {
        let slot = MistrustSlot::default();
        let verifier = PeerVerifier {
            provider: self.provider.clone(),
            roots: self.roots.clone(),
            ours: self.shown.clone(),
            slot: slot.clone(),
        };
        let mut config = rustls::ClientConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_client_cert_resolver(self.shown.clone());
        config.alpn_protocols = vec![kind.protocol().into()];
        config.resumption = Resumption::disabled();
        config.enable_early_data = false;
        Ok((QuicClientConfig::try_from(config)?, slot))
    }
}

/// Formats the TLS server name (SNI) that a dialler with this CA sends.
fn server_name(sort: Sort, fingerprint: &str) -> String {
    match sort {
        Sort::Secret => format!("{fingerprint}.{LEAF_HOST}"),
        Sort::Operator => format!("{fingerprint}.{OPERATOR_LABEL}.{LEAF_HOST}"),
    }
}

/// Parses the CA's source and fingerprint from a TLS server name. `None` if the name does not have the mesh's format.
pub(crate) fn authority_in(server_name: &str) -> Option<(Sort, &str)> {
    let labels = server_name.strip_suffix(LEAF_HOST)?.strip_suffix('.')?;
    let (sort, fingerprint) = match labels.strip_suffix(OPERATOR_LABEL) {
        Some(labels) => (Sort::Operator, labels.strip_suffix('.')?),
        None => (Sort::Secret, labels),
    };
    is_fingerprint(fingerprint).then_some((sort, fingerprint))
}

/// Whether the text has a fingerprint's format. Fingerprints from unauthenticated peers are logged, so they are validated first.
pub(crate) fn is_fingerprint(text: &str) -> bool {
    text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn authority(
    secret: &Secret,
    fingerprint: &str,
) -> Result<(Issuer<'static, KeyPair>, CertificateDer<'static>), BoxError> {
    let mut pkcs8 = PKCS8_ED25519_PREFIX.to_vec();
    pkcs8.extend_from_slice(&secret.ca_seed());
    let key = KeyPair::from_pkcs8_der_and_sign_algo(&PrivatePkcs8KeyDer::from(pkcs8), &PKCS_ED25519)?;
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::CommonName, format!("{AUTHORITY_PREFIX}{fingerprint}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let root = params.self_signed(&key)?.der().clone();
    Ok((Issuer::new(params, key), root))
}

/// Issues a leaf certificate with a fresh key. Its validity period is as wide as possible, because nodes with a wrong clock must still
/// connect. Rotating the secret is what invalidates a leaf.
fn leaf(
    provider: &CryptoProvider,
    authority: &Issuer<'static, KeyPair>,
    cluster_name: &str,
    identity: &Identity,
) -> Result<CertifiedKey, BoxError> {
    let key = KeyPair::generate_for(&PKCS_ED25519)?;
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, subject(identity));
    params.distinguished_name.push(DnType::OrganizationName, cluster_name);
    params.subject_alt_names = vec![SanType::DnsName(LEAF_HOST.try_into()?)];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = false;
    let certificate = params.signed_by(&key, authority)?.der().clone();
    let private = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    Ok(CertifiedKey::new(
        vec![certificate],
        provider.key_provider.load_private_key(private)?,
    ))
}

fn subject(identity: &Identity) -> String {
    let peer = &identity.peer;
    format!(
        "{}|{}|{}|{}",
        peer.node, peer.generation, identity.gossip_addr, peer.addr
    )
}

/// Reads the node's identity and the cluster's name from a verified certificate's subject.
pub(crate) fn identify(certificate: &[u8]) -> Option<(Identity, String)> {
    let subject = name::read(certificate)?.subject;
    let common_name = subject.common_name?;
    let mut parts = common_name.splitn(4, '|');
    let peer = Peer {
        node: parts.next()?.parse().ok()?,
        generation: parts.next()?.parse().ok()?,
        addr: String::new(),
    };
    let gossip_addr: SocketAddr = parts.next()?.parse().ok()?;
    let identity = Identity {
        peer: Peer {
            addr: parts.next()?.to_owned(),
            ..peer
        },
        gossip_addr,
    };
    Some((identity, subject.organisation?))
}

impl ResolvesServerCert for Shown {
    /// Selects the server certificate: the leaf from the CA that the dialler names, if we have one.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let theirs = hello.server_name().and_then(authority_in);
        let of_theirs = |leaf: &&Leaf| theirs == Some((self.sort, leaf.fingerprint.as_str()));
        let leaf = self.leaves.iter().find(of_theirs);
        Some(leaf.map_or(&self.to_strangers, |leaf| &leaf.certified).clone())
    }
}

impl ResolvesClientCert for Shown {
    /// Selects the client certificate: a leaf from a CA that the acceptor says it trusts.
    fn resolve(&self, root_hint_subjects: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let believed = |leaf: &&Leaf| {
            let authority = leaf.authority.as_ref();
            authority.is_some_and(|authority| root_hint_subjects.contains(&authority.as_ref()))
        };
        let leaf = self.leaves.iter().find(believed);
        Some(leaf.map_or_else(|| self.current(), |leaf| leaf.certified.clone()))
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// Verifies that an acceptor's certificate comes from a trusted CA, and records the reason if not. The node's identity is checked after the
/// handshake (`Quic::identify`), because the dialler of a seed does not know which node will answer.
#[derive(Debug)]
struct PeerVerifier {
    provider: Arc<CryptoProvider>,
    roots: Arc<RootCertStore>,
    ours: Arc<Shown>,
    slot: MistrustSlot,
}

impl PeerVerifier {
    fn mistrust(&self, certificate: &[u8], between: &[CertificateDer<'_>], error: &rustls::Error) -> Mistrust {
        let issuer = name::read(certificate).and_then(|names| names.issuer.common_name);
        let of_secret = issuer
            .as_deref()
            .and_then(|issuer| issuer.strip_prefix(AUTHORITY_PREFIX))
            .filter(|fingerprint| is_fingerprint(fingerprint));
        let of_operator = || fingerprint(between.last().map_or(certificate, |last| last));
        match (self.ours.sort, of_secret) {
            (Sort::Secret, Some(theirs)) if self.ours.believes(theirs) => Mistrust::Stranger,
            (Sort::Secret, Some(theirs)) => Mistrust::OtherAuthority {
                theirs: theirs.to_owned(),
            },
            (Sort::Secret, None) => Mistrust::OtherSort { theirs: of_operator() },
            (Sort::Operator, Some(theirs)) => Mistrust::OtherSort {
                theirs: theirs.to_owned(),
            },
            (Sort::Operator, None) => match error {
                rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
                    let theirs = of_operator();
                    // An acceptor shows its authority only when it sees that ours is another one.
                    if self.ours.believes(&theirs) {
                        Mistrust::Stranger
                    } else {
                        Mistrust::OtherAuthority { theirs }
                    }
                }
                rustls::Error::InvalidCertificate(unfit) => Mistrust::Unfit { why: in_words(unfit) },
                _ => Mistrust::Stranger,
            },
        }
    }
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let algorithms = self.provider.signature_verification_algorithms.all;
        let verdict = ParsedCertificate::try_from(end_entity).and_then(|parsed| {
            verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, algorithms)
        });
        match verdict {
            Ok(()) => Ok(ServerCertVerified::assertion()),
            Err(error) => {
                let mistrust = self.mistrust(end_entity, intermediates, &error);
                *self.slot.lock().expect("nothing panics under this lock") = Some(mistrust);
                Err(error)
            }
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity() -> Identity {
        Identity {
            peer: Peer {
                node: "node-1".parse().unwrap(),
                generation: 42,
                addr: "host.example:7701".into(),
            },
            gossip_addr: "10.0.0.1:7701".parse().unwrap(),
        }
    }

    #[test]
    fn a_leaf_says_who_shows_it() {
        let secret = Secret::new([1; 32]).unwrap();
        let credentials = Credentials::of_secret(&secret, None, "rookery", &identity()).unwrap();
        let leaf = credentials.shown.current();
        let (read, cluster_name) = identify(leaf.end_entity_cert().unwrap()).unwrap();
        assert_eq!(read, identity());
        assert_eq!(cluster_name, "rookery");
    }

    #[test]
    fn every_node_makes_the_same_authority_from_a_secret() {
        let secret = Secret::new([1; 32]).unwrap();
        let root = || authority(&secret, &secret.fingerprint()).unwrap().1;
        assert_eq!(root(), root());
    }

    #[test]
    fn the_server_name_carries_sort_and_fingerprint() {
        let fingerprint = Secret::new([1; 32]).unwrap().fingerprint();
        for sort in [Sort::Secret, Sort::Operator] {
            let name = server_name(sort, &fingerprint);
            assert_eq!(authority_in(&name), Some((sort, fingerprint.as_str())));
        }
        for foreign in [
            "",
            "rookery.internal",
            "pki.rookery.internal",
            "x.rookery.internal",
            "example.org",
            "0123456789abcde\n.rookery.internal",
            "0123456789abcdef.kip.rookery.internal",
        ] {
            assert_eq!(authority_in(foreign), None, "{foreign:?}");
        }
    }
}
