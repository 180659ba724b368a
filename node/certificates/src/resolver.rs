//! Chooses the certificate for each TLS handshake. A player gets an issued certificate, and the certificate authority gets the response to
//! its TLS-ALPN-01 challenge (RFC 8737).

use std::net::IpAddr;
use std::sync::Arc;

use arc_swap::ArcSwap;
use ring::digest::{SHA256, digest};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::PrivatePkcs8KeyDer;

use crate::issued::Issued;
use crate::state::{Challenge, Subject};

pub(crate) const ACME_TLS: &[u8] = b"acme-tls/1";

#[derive(Debug, Default)]
pub(crate) struct Resolver {
    /// The certificates served to players, in order of preference.
    certificates: ArcSwap<Vec<Named>>,
    answers: ArcSwap<Vec<Named>>,
}

#[derive(Debug)]
struct Named {
    names: Vec<String>,
    key: Arc<CertifiedKey>,
}

impl Resolver {
    pub(crate) fn show(&self, certificates: &[(&Subject, &Issued)]) -> anyhow::Result<()> {
        let named = certificates.iter().map(|(subject, issued)| {
            Ok(Named {
                names: subject.domains.clone(),
                key: issued.certified_key()?.into(),
            })
        });
        self.certificates.store(Arc::new(named.collect::<anyhow::Result<_>>()?));
        Ok(())
    }

    pub(crate) fn answer(&self, challenges: &[Challenge]) -> anyhow::Result<()> {
        self.answers
            .store(Arc::new(challenges.iter().map(answer).collect::<anyhow::Result<_>>()?));
        Ok(())
    }
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let is_authority = hello.alpn().is_some_and(|protocols| protocols.eq([ACME_TLS]));
        let all = if is_authority {
            &self.answers
        } else {
            &self.certificates
        }
        .load();
        // A client that connects to an IP address sends no name.
        let fits = |name: &String| match hello.server_name() {
            Some(asked) => name.eq_ignore_ascii_case(asked.trim_end_matches('.')),
            None => name.parse::<IpAddr>().is_ok(),
        };
        let found = all.iter().find(|named| named.names.iter().any(fits));
        Some(Arc::clone(&found.or(all.first().filter(|_| !is_authority))?.key))
    }
}

fn answer(challenge: &Challenge) -> anyhow::Result<Named> {
    let mut params = rcgen::CertificateParams::new([challenge.domain.clone()])?;
    let proof = digest(&SHA256, challenge.proof.as_bytes());
    params.custom_extensions = vec![rcgen::CustomExtension::new_acme_identifier(proof.as_ref())];
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = params.self_signed(&key)?.der().clone();
    let key = rustls::crypto::ring::sign::any_ecdsa_type(&PrivatePkcs8KeyDer::from(key.serialize_der()).into())?;
    let reverse = challenge.domain.parse().ok().map(reverse_name);
    Ok(Named {
        names: reverse.into_iter().chain([challenge.domain.clone()]).collect(),
        // `from_der` would refuse the critical extension.
        key: CertifiedKey::new(vec![certificate], key).into(),
    })
}

/// Returns the reverse-DNS name that a certificate authority sends as SNI when it validates an IP address (RFC 8738, 6).
fn reverse_name(ip: IpAddr) -> String {
    let (mut labels, zone): (Vec<_>, _) = match ip {
        IpAddr::V4(ip) => (ip.octets().map(|octet| octet.to_string()).into(), "in-addr"),
        IpAddr::V6(ip) => (
            format!("{:032x}", ip.to_bits()).chars().map(String::from).collect(),
            "ip6",
        ),
    };
    labels.reverse();
    format!("{}.{zone}.arpa", labels.join("."))
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_address_is_asked_for_by_its_reverse_name() {
        let name = |ip: &str| super::reverse_name(ip.parse().unwrap());
        assert_eq!(name("192.0.2.7"), "7.2.0.192.in-addr.arpa");
        assert_eq!(
            name("2001:db8::1a"),
            format!("a.1.{}8.b.d.0.1.0.0.2.ip6.arpa", "0.".repeat(22))
        );
    }
}
