//! Reads the two names of a certificate, who issued it and whom it is about, and until when it counts. It proves nothing: for a peer
//! that passed verification these are true, for one that did not they are what the peer claims, good enough for a log line.

use x509_parser::nom::Parser;
use x509_parser::prelude::{AttributeTypeAndValue, X509CertificateParser, X509Name};

/// A certificate's issuer or subject name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Name {
    pub(crate) common_name: Option<String>,
    pub(crate) organisation: Option<String>,
}

/// A certificate's issuer, subject and expiry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Names {
    pub(crate) issuer: Name,
    pub(crate) subject: Name,
    /// Until when it counts, in Unix seconds; none before 1970.
    pub(crate) not_after_s: Option<u64>,
}

/// Parses issuer, subject and expiry from a DER certificate. `None` if the bytes are not a certificate.
pub(crate) fn read(certificate: &[u8]) -> Option<Names> {
    let mut parser = X509CertificateParser::new().with_deep_parse_extensions(false);
    let (_, certificate) = parser.parse(certificate).ok()?;
    Some(Names {
        issuer: name(certificate.issuer()),
        subject: name(certificate.subject()),
        not_after_s: certificate.validity().not_after.timestamp().try_into().ok(),
    })
}

fn name(name: &X509Name<'_>) -> Name {
    let text = |attribute: &AttributeTypeAndValue<'_>| String::from_utf8(attribute.as_slice().into()).ok();
    Name {
        common_name: name.iter_common_name().last().and_then(text),
        organisation: name.iter_organization().last().and_then(text),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rcgen::{CertificateParams, DnType, KeyPair, PKCS_ED25519};

    use super::*;

    fn certificate(common_name: &str, organisation: &str) -> Vec<u8> {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, common_name);
        params.distinguished_name.push(DnType::OrganizationName, organisation);
        let key = KeyPair::generate_for(&PKCS_ED25519).unwrap();
        params.self_signed(&key).unwrap().der().to_vec()
    }

    #[test]
    fn names_are_read_from_a_certificate() {
        let long = "x".repeat(200);
        for (common_name, organisation) in [("node|7|host:1", "räuber"), ("a", ""), (long.as_str(), long.as_str())] {
            let names = read(&certificate(common_name, organisation)).unwrap();
            assert_eq!(names.subject.common_name.as_deref(), Some(common_name));
            assert_eq!(names.subject.organisation.as_deref(), Some(organisation));
            assert_eq!(names.issuer, names.subject);
        }
    }

    #[test]
    fn the_end_of_a_certificate_is_read_in_both_forms() {
        // The seconds are those of `date -u -d ... +%s`. Years from 2050 on have four digits.
        for (year, expected) in [(1969, None), (2049, Some(2_493_072_000)), (2050, Some(2_524_608_000))] {
            let mut params = CertificateParams::default();
            params.not_after = rcgen::date_time_ymd(year, 1, 1);
            let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
            assert_eq!(read(certificate.der()).unwrap().not_after_s, expected, "{year}");
        }
    }

    #[test]
    fn a_certificate_cut_short_has_no_names_or_the_right_ones() {
        let whole = certificate("node|7|host:1", "rookery");
        let names = read(&whole);
        for len in 0..whole.len() {
            let cut = read(&whole[..len]);
            assert!(cut.is_none() || cut == names, "cut at {len}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
            read(&bytes);
        }
    }
}
