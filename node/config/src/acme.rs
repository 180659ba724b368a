//! The configuration section `[tls.acme]`: its keys, domain name parsing, and the public-server defaults used once domains are set.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::str::FromStr;

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use url::{Host, Url};

use super::faults::Faults;
use super::raw::Raw;
use super::setting::{Setting, read_text, section};
use super::{text, urls};

const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
const LETS_ENCRYPT_STAGING: &str = "https://acme-staging-v02.api.letsencrypt.org/directory";

/// The most names that Let's Encrypt puts into one certificate.
const DOMAINS_MAX: usize = 100;
/// The most names in one certificate of Let's Encrypt's `shortlived` profile, which an order with an IP address needs.
const DOMAINS_WITH_ADDRESS_MAX: usize = 25;

section! {
    /// Certificates that the node gets and renews by itself.
    AcmeSection {
        /// The names or public IP addresses for which the node [gets a certificate](certificates.md); players are told the first. By setting
        /// it you agree to the authority's terms of service. The node then listens on ports 443 and 80 of all addresses, unless `listen`
        /// says otherwise. Without it no authority is contacted.
        domains: Vec<Domain> = Vec::new(),
        /// Email addresses at which the authority can reach you. Let's Encrypt needs none.
        contact: Vec<String> = Vec::new(),
        /// The URL of the authority's ACME directory.
        directory: String = LETS_ENCRYPT.into(),
        /// A PEM file with certificates to trust for the directory, beside the system's. Set it for a private authority.
        ca: Option<PathBuf> = None,
        /// The ACME directory of the authority's staging server, where failed validations are retried without using up rate limits. Let's
        /// Encrypt's staging server when neither this nor `tls.acme.directory` is set.
        staging: Option<String> = None,
    }
}

impl AcmeSection {
    pub fn is_on(&self) -> bool {
        !self.domains.is_empty()
    }

    /// Returns `tls.acme.staging`, or the test service of the default authority.
    pub fn staging(&self) -> Option<&str> {
        let default = (self.directory == LETS_ENCRYPT).then_some(LETS_ENCRYPT_STAGING);
        self.staging.as_deref().or(default)
    }

    /// Reads the certificates of `tls.acme.ca`.
    pub fn trusted(&self) -> Result<Vec<CertificateDer<'static>>, String> {
        let Some(path) = &self.ca else { return Ok(Vec::new()) };
        let bytes = std::fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        match CertificateDer::pem_slice_iter(&text::pem(&bytes)).collect::<Result<Vec<_>, _>>() {
            Ok(found) if !found.is_empty() => Ok(found),
            Ok(_) | Err(_) => Err(format!("{} is not a PEM file with certificates", path.display())),
        }
    }

    pub(super) fn normalize(&mut self) {
        let mut seen = std::collections::BTreeSet::new();
        self.domains.retain(|domain| seen.insert(domain.clone()));
        for url in std::iter::once(&mut self.directory).chain(&mut self.staging) {
            *url = urls::normalize(url);
            if let Ok(parsed) = Url::parse(url) {
                *url = parsed.into();
            }
        }
        for contact in &mut self.contact {
            let in_brackets = contact.strip_suffix('>').and_then(|rest| rest.rsplit_once('<'));
            let address = urls::unquoted(in_brackets.map_or(contact.as_str(), |(_, address)| address));
            let after_scheme = address
                .split_once(':')
                .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("mailto"));
            *contact = after_scheme.map_or(address, |(_, address)| address).trim().to_owned();
        }
    }

    pub(super) fn check(&self, faults: &mut Faults) {
        if self.domains.len() > DOMAINS_MAX {
            faults.rule(
                "tls.acme.domains",
                format!("a certificate has at most {DOMAINS_MAX} names"),
            );
        }
        let has_address = self.domains.iter().any(|domain| matches!(domain, Domain::Address(_)));
        let is_lets_encrypt = [LETS_ENCRYPT, LETS_ENCRYPT_STAGING].contains(&self.directory.as_str());
        if is_lets_encrypt && has_address && self.domains.len() > DOMAINS_WITH_ADDRESS_MAX {
            let limit = format!("Let's Encrypt puts at most {DOMAINS_WITH_ADDRESS_MAX} names and addresses");
            faults.rule(
                "tls.acme.domains",
                format!("{limit} into a certificate with an IP address; remove the addresses, or some names"),
            );
        }
        for contact in &self.contact {
            let parts = contact
                .split_once('@')
                .filter(|_| !contact.contains(char::is_whitespace));
            if !parts.is_some_and(|(user, host)| !user.is_empty() && Host::parse(host).is_ok()) {
                faults.rule("tls.acme.contact", format!("{contact:?} is not an email address"));
            }
        }
        for (key, url) in [
            ("tls.acme.directory", Some(&self.directory)),
            ("tls.acme.staging", self.staging.as_ref()),
        ] {
            if let Some(url) = url.filter(|url| !is_authority_url(url)) {
                let problem = "is not an https:// URL without a user; http:// is allowed on loopback only";
                faults.rule(key, format!("`{}` {problem}", urls::mask(url)));
            }
        }
        if self.is_on()
            && let Err(problem) = self.trusted()
        {
            faults.rule("tls.acme.ca", problem);
        }
    }
}

/// Whether this URL is allowed as the address of an ACME certificate authority.
pub fn is_authority_url(text: &str) -> bool {
    let Ok(url) = Url::parse(text) else { return false };
    let is_loopback = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(ip)) => ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_loopback(),
        None => false,
    };
    let is_safe = url.scheme() == "https" || (url.scheme() == "http" && is_loopback);
    is_safe && !url.authority().contains('@') && text.parse::<axum::http::Uri>().is_ok()
}

/// A name in lower-case ASCII without a final dot, or an IP address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Domain {
    Name(String),
    Address(IpAddr),
}

impl Domain {
    /// Returns the domain as the host of a URL, where an IPv6 address has brackets.
    pub fn host(&self) -> String {
        match self {
            Self::Address(IpAddr::V6(ip)) => format!("[{ip}]"),
            Self::Address(IpAddr::V4(_)) | Self::Name(_) => self.to_string(),
        }
    }

    fn of_address(ip: IpAddr) -> Result<Self, String> {
        match ip.is_unspecified() {
            true => Err(format!(
                "nobody can connect to `{ip}`; give this server's name or public address"
            )),
            false => Ok(Self::Address(ip.to_canonical())),
        }
    }
}

impl fmt::Display for Domain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => name.fmt(f),
            Self::Address(ip) => ip.fmt(f),
        }
    }
}

impl FromStr for Domain {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if let Ok(ip) = text.parse() {
            return Self::of_address(ip);
        }
        if text.contains('*') {
            return Err(format!(
                "{text:?} is a wildcard, which needs a proof through DNS that a node cannot give; list each name, or use `tls.cert`"
            ));
        }
        let invalid = || format!("{text:?} is neither a name such as `play.example.org` nor an IP address");
        let rest = text.split_once("://").map_or(text, |(_, rest)| rest);
        let url = Url::parse(&format!("https://{rest}")).map_err(|_| invalid())?;
        if url.port().is_some() {
            return Err(format!(
                "{text:?} has a port, which belongs in `listen.client` or `advertise.client`"
            ));
        }
        let is_label = |label: &str| {
            (1..=63).contains(&label.len())
                && label.trim_matches('-') == label
                && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        };
        match url
            .host()
            .filter(|_| !url.authority().contains('@'))
            .ok_or_else(invalid)?
        {
            // A URL reads `10.1` and `010.0.0.1` as other addresses than people mean.
            Host::Ipv4(ip) if !rest.starts_with(&ip.to_string()) => Err(invalid()),
            Host::Ipv4(ip) => Self::of_address(ip.into()),
            Host::Ipv6(ip) => Self::of_address(ip.into()),
            Host::Domain(name) => {
                let name = name.strip_suffix('.').unwrap_or(name);
                let is_name = name.len() <= 253 && name.split('.').all(is_label);
                is_name.then(|| Self::Name(name.into())).ok_or_else(invalid)
            }
        }
    }
}

impl Setting for Domain {
    const IS_WORD: bool = true;

    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        read_text(raw, at, "a name or an IP address", faults, str::parse)
    }

    fn show(&self) -> Option<toml::Value> {
        Some(self.to_string().into())
    }
}

/// The value of `listen.http`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HttpListen {
    Off,
    At(SocketAddr),
}

impl Setting for HttpListen {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        match raw.is_off() {
            true => Some(Self::Off),
            false => SocketAddr::read(raw, at, faults).map(Self::At),
        }
    }

    fn show(&self) -> Option<toml::Value> {
        match self {
            Self::Off => Some("off".into()),
            Self::At(address) => address.show(),
        }
    }
}

/// Records which listeners the operator has configured explicitly. Setting `tls.acme.domains` changes the defaults of the others.
#[derive(Default)]
pub(super) struct Decided {
    pub(super) client: bool,
    pub(super) datagrams: bool,
}

impl Decided {
    /// Notes which listeners `raw` sets explicitly. Also removes `listen.datagrams = "off"` from it, since that is not an address.
    pub(super) fn take(raw: &mut Raw) -> Self {
        let Some(listen) = raw.keys().and_then(|sections| sections.get_mut("listen")?.keys()) else {
            return Self::default();
        };
        let (client, datagrams) = (listen.contains_key("client"), listen.contains_key("datagrams"));
        listen.retain(|key, value| key != "datagrams" || !value.is_off());
        Self { client, datagrams }
    }
}

#[cfg(test)]
mod tests;
