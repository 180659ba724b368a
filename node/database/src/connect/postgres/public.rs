//! The rule for a URL without `sslmode`: an address that is reached over the internet gets the password only through verified TLS.
//!
//! The rule applies to each address at each connection, since a name may resolve to others later.

use std::net::IpAddr;

use rustls::CertificateError;

use crate::connect::advice::tls_error;
use crate::error::{Outage, StoreError};

/// Whether an address lies outside the ranges of a machine and of private networks.
pub(super) fn is_public(address: IpAddr) -> bool {
    let is_private = match address.to_canonical() {
        IpAddr::V4(ip) => {
            // Overlay networks and container platforms also use the shared, benchmarking and reserved ranges.
            let is_reused = matches!(ip.octets(), [100, 64..=127, ..] | [198, 18 | 19, ..] | [240..=255, ..]);
            ip.is_loopback() || ip.is_unspecified() || ip.is_private() || ip.is_link_local() || is_reused
        }
        IpAddr::V6(ip) => ip.is_loopback() || ip.is_unspecified() || ip.is_unique_local() || ip.is_unicast_link_local(),
    };
    !is_private
}

/// Explains a failed verification, with the URL to write. `None` if the error is about something else. `url` has no secret.
pub(super) fn refusal(error: &sqlx::Error, url: &str) -> Option<StoreError> {
    let with = |parameters: &str| format!("{url}{}{parameters}", if url.contains('?') { '&' } else { '?' });
    let unverified = || with("sslmode=require");
    let problem = match (tls_error(error), error) {
        (Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)), _) => format!(
            "this machine does not know the authority of the server's certificate. Save your provider's CA certificate, and write {}",
            with("sslmode=verify-full&sslrootcert=/etc/rookery/database-ca.pem")
        ),
        (Some(cause), _) => format!(
            "{cause}. Write the host name that the certificate has, or have a valid one issued. To encrypt with fewer \
             checks, write {}",
            unverified()
        ),
        (None, sqlx::Error::Tls(cause)) if cause.to_string().contains("does not support TLS") => format!(
            "the server offers no TLS. Turn it on there, or if the way there is safe, write {}",
            with("sslmode=disable")
        ),
        (None, sqlx::Error::Tls(cause)) => format!("{cause}. To encrypt with fewer checks, write {}", unverified()),
        (None, _) => return None,
    };
    let cause = Outage::Unverified(format!("{problem} (upgrade step \"database tls\")"));
    Some(StoreError::Unavailable { cause })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_the_internet_are_public() {
        let private = "127.0.0.2 0.0.0.0 10.1.2.3 172.31.0.1 192.168.0.1 169.254.0.9 100.64.0.1 198.19.0.1 240.0.0.1 ::1 fdaa::1 fe80::1 \
                       ::ffff:10.0.0.1";
        let public = "203.0.113.5 172.32.0.1 100.128.0.1 2001:db8::1 ::ffff:203.0.113.5 64:ff9b::cb00:7105";
        for (addresses, expected) in [(private, false), (public, true)] {
            for address in addresses.split(' ') {
                assert_eq!(is_public(address.parse().unwrap()), expected, "{address}");
            }
        }
    }

    #[test]
    fn an_unknown_authority_is_answered_with_the_url_to_write() {
        let unknown = rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer);
        let error = sqlx::Error::Io(std::io::Error::other(unknown));
        let Some(StoreError::Unavailable { cause }) = refusal(&error, "postgres://a,b/db?port=1") else {
            panic!("it is no refusal");
        };
        let url =
            "write postgres://a,b/db?port=1&sslmode=verify-full&sslrootcert=/etc/rookery/database-ca.pem (upgrade step";
        assert!(cause.to_string().contains(url), "{cause}");
        assert!(refusal(&sqlx::Error::Io(std::io::ErrorKind::TimedOut.into()), "").is_none());
    }
}
