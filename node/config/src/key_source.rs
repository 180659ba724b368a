//! Parses the value of `auth.key`: a file, or a URL whose response cannot be tampered with in transit.

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;

use url::{Host, Url};

use super::urls::mask;

/// Where the keys of an external issuer come from.
#[derive(Clone, PartialEq, Eq)]
pub enum KeySource {
    /// PEM public keys or a JWKS.
    File(PathBuf),
    /// The URL of a JWKS: `https://`, or `http://` on this machine.
    Url(Url),
}

impl FromStr for KeySource {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if !text.contains("://") {
            return Ok(Self::File(text.into()));
        }
        let shown = mask(text);
        let url = Url::parse(text).map_err(|error| format!("`{shown}` is no URL: {error}"))?;
        match url.scheme() {
            "https" => Ok(Self::Url(url)),
            "http" if is_this_machine(&url) => Ok(Self::Url(url)),
            "http" => Err(format!(
                "`{shown}` must be https://: whoever is on the way could put keys of their own in"
            )),
            _ => Err(format!("`{shown}` is neither a file nor an https:// URL")),
        }
    }
}

fn is_this_machine(url: &Url) -> bool {
    match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => IpAddr::from(address).is_loopback(),
        Some(Host::Ipv6(address)) => IpAddr::from(address).is_loopback(),
        None => false,
    }
}

/// Masks a password in the URL.
impl fmt::Display for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Url(url) => f.write_str(&mask(url.as_str())),
        }
    }
}

impl fmt::Debug for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_come_from_a_file_or_over_a_way_that_nobody_can_change() {
        let check = |text: &str, expected: Result<&str, &str>| match (text.parse::<KeySource>(), expected) {
            (Ok(source), Ok(shown)) => assert_eq!(source.to_string(), shown),
            (Err(problem), Err(part)) => assert!(problem.contains(part), "{problem}"),
            (other, _) => panic!("{text}: {other:?}"),
        };
        check("/etc/rookery/issuer.pem", Ok("/etc/rookery/issuer.pem"));
        check("HTTPS://id.example/jwks", Ok("https://id.example/jwks"));
        check(
            "https://me:hunter2@id.example/jwks",
            Ok("https://me:********@id.example/jwks"),
        );
        check("http://localhost:8080/jwks", Ok("http://localhost:8080/jwks"));
        check("http://[::1]:8080/jwks", Ok("http://[::1]:8080/jwks"));
        check("http://id.example/jwks", Err("must be https://"));
        check("http://127.0.0.1.example/jwks", Err("must be https://"));
        check("ftp://id.example/jwks", Err("neither a file nor an https:// URL"));
    }
}
