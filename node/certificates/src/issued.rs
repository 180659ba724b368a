//! A certificate that an authority has issued, with its key.

use anyhow::Context;
use instant_acme::CertificateIdentifier;
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use serde::{Deserialize, Serialize};

/// How far an authority's clock may be ahead of ours.
const SKEW_MS: u64 = 5 * 60_000;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Issued {
    /// The certificate's sequence number: one more than that of the certificate that it replaces.
    pub number: u64,
    pub chain_pem: String,
    pub key_pem: String,
    /// The start of its validity, or when we got it if that is later: authorities backdate certificates.
    pub begins_ms: u64,
    pub ends_ms: u64,
}

impl Issued {
    /// Checks that the certificate matches its key and covers `domains`, and reads its validity period. If the previous certificate `last`
    /// is still valid, this one must be valid now too.
    pub(crate) fn checked(mut self, domains: &[String], last: Option<&Self>, now_ms: u64) -> anyhow::Result<Self> {
        let key = self.certified_key()?;
        let leaf = key.end_entity_cert()?;
        for domain in domains {
            rustls::client::verify_server_name(
                &ParsedCertificate::try_from(leaf)?,
                &ServerName::try_from(domain.as_str())?,
            )?;
        }
        let (_, parsed) = x509_parser::parse_x509_certificate(leaf)
            .ok()
            .context("it is not X.509")?;
        let validity = [parsed.validity.not_before, parsed.validity.not_after];
        [self.begins_ms, self.ends_ms] = validity.map(|time| time.timestamp().max(0) as u64 * 1_000);
        let is_valid = |issued: &Self| issued.begins_ms <= now_ms + SKEW_MS && now_ms < issued.ends_ms;
        anyhow::ensure!(
            is_valid(&self) || !last.is_some_and(is_valid),
            "it is not valid now; check the clocks of the authority and the database"
        );
        if (self.begins_ms..self.ends_ms).contains(&now_ms) {
            self.begins_ms = now_ms;
        }
        Ok(self)
    }

    pub(crate) fn lifetime_ms(&self) -> u64 {
        self.ends_ms.saturating_sub(self.begins_ms)
    }

    pub(crate) fn is_newer_than(&self, other: Option<&Self>) -> bool {
        other.is_none_or(|other| (self.number, self.begins_ms) > (other.number, other.begins_ms))
    }

    pub(crate) fn certified_key(&self) -> anyhow::Result<CertifiedKey> {
        let chain = CertificateDer::pem_slice_iter(self.chain_pem.as_bytes()).collect::<Result<_, _>>()?;
        let key = PrivateKeyDer::from_pem_slice(self.key_pem.as_bytes())?;
        Ok(CertifiedKey::from_der(
            chain,
            key,
            &rookery_config::key_pair::crypto_provider(),
        )?)
    }

    /// Returns the certificate's identifier for ACME renewal information (RFC 9773).
    pub(crate) fn identifier(&self) -> Option<CertificateIdentifier<'static>> {
        CertificateIdentifier::try_from(&CertificateDer::from_pem_slice(self.chain_pem.as_bytes()).ok()?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_for_another_time_or_name_replaces_no_good_one() {
        let check = |year, name: &str, last: Option<&Issued>| {
            let (key, mut params) = (
                rcgen::KeyPair::generate()?,
                rcgen::CertificateParams::new([name.into()])?,
            );
            [params.not_before, params.not_after] = [year, year + 1].map(|year| rcgen::date_time_ymd(year, 1, 1));
            let issued = Issued {
                chain_pem: params.self_signed(&key)?.pem(),
                key_pem: key.serialize_pem(),
                ..Issued::default()
            };
            let in_2001_ms = 1_000_000_000_000;
            issued.checked(&["a.test".into()], last, in_2001_ms)
        };
        let good = check(2001, "a.test", None).unwrap();
        assert_eq!(
            [2000, 2001, 2002].map(|year| check(year, "a.test", Some(&good)).is_ok()),
            [false, true, false]
        );
        assert!(check(2001, "b.test", None).is_err());
    }
}
