//! Which proxies are trusted to name the client's address. A proxy names it in `X-Forwarded-For`, or at the start of
//! the connection by the PROXY protocol. Any client can send such a header, so only those of `listen.trusted_proxies`
//! count. No IO: takes addresses and headers, and returns an address.
#![deny(clippy::disallowed_methods)]

use std::net::{IpAddr, SocketAddr};

use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, header};
use ipnet::IpNet;

pub(super) const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// The proxies in front of this node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Proxies {
    /// The networks of the trusted proxies (`listen.trusted_proxies`).
    pub trusted: Vec<IpNet>,
    /// Whether connections from trusted proxies begin with a PROXY protocol header (`listen.proxy_protocol`).
    pub proxy_protocol: bool,
}

impl Proxies {
    /// Whether this is the address of a trusted proxy.
    pub(crate) fn is_trusted(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.trusted.iter().any(|network| network.contains(&address))
    }

    /// Whether a connection from here must begin with a header of the PROXY protocol.
    pub(crate) fn uses_proxy_protocol(&self, peer: SocketAddr) -> bool {
        self.proxy_protocol && self.is_trusted(peer.ip())
    }

    /// Whether the client sent a request over TLS. A trusted proxy's `X-Forwarded-Proto` decides. Without that header, the connection to
    /// this node does (`has_tls`).
    pub(crate) fn is_encrypted(&self, peer: SocketAddr, headers: &HeaderMap, has_tls: bool) -> bool {
        let lines = headers.get_all("x-forwarded-proto").into_iter();
        let mut hops = lines
            .flat_map(|line| line.as_bytes().split(|byte| *byte == b','))
            .peekable();
        match self.is_trusted(peer.ip()) && hops.peek().is_some() {
            true => hops.all(|hop| hop.trim_ascii().eq_ignore_ascii_case(b"https")),
            false => has_tls,
        }
    }

    /// The address of a request's client: `peer`, or the one that trusted proxies name. Each proxy appends the address
    /// from which it got the request. So the list is read from its end, and the first address that is not a trusted
    /// proxy's is the client's. What comes before it was written by the client.
    pub(crate) fn client_of(&self, peer: SocketAddr, headers: &HeaderMap) -> SocketAddr {
        let mut client = peer;
        let lines = headers.get_all(X_FORWARDED_FOR).into_iter().rev();
        let mut hops = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
        while self.is_trusted(client.ip()) {
            let Some(hop) = hops.next().and_then(address_of) else {
                break;
            };
            client = hop;
        }
        client
    }
}

/// Whether an HTTP proxy has passed on a request, trusted or not. Some proxies add no header. They are recognised by
/// the `host` header, which has the proxy's port or none. `ports`: those under which clients reach this node directly.
pub(crate) fn is_forwarded(headers: &HeaderMap, ports: &[u16]) -> bool {
    let headers_of_proxies = [X_FORWARDED_FOR, header::FORWARDED, header::VIA];
    if headers_of_proxies.iter().any(|name| headers.contains_key(name)) {
        return true;
    }
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
    let Some(host) = host.and_then(|host| host.parse::<Authority>().ok()) else {
        return false;
    };
    match host.port_u16() {
        Some(port) => !ports.contains(&port),
        None => !ports.iter().any(|port| matches!(port, 80 | 443)),
    }
}

/// Reads an address as proxies write it: `192.0.2.7`, `192.0.2.7:4711`, `2001:db8::7`, `[2001:db8::7]`,
/// `[2001:db8::7]:4711`, perhaps in quotes. None for `unknown` and other words. The port is 0 if there is none.
fn address_of(hop: &[u8]) -> Option<SocketAddr> {
    let text = std::str::from_utf8(hop).ok()?.trim().trim_matches('"');
    let address = if let Ok(ip) = text.parse::<IpAddr>() {
        SocketAddr::new(ip, 0)
    } else if let Some(ip) = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')) {
        SocketAddr::new(ip.parse().ok()?, 0)
    } else {
        text.parse().ok()?
    };
    Some(SocketAddr::new(address.ip().to_canonical(), address.port()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxies(trusted: &[&str]) -> Proxies {
        Proxies {
            trusted: trusted.iter().map(|network| network.parse().unwrap()).collect(),
            proxy_protocol: false,
        }
    }

    /// The client's address for a request from 10.0.0.1 with these lines of `X-Forwarded-For`.
    fn client(trusted: &[&str], lines: &[&'static str]) -> String {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(X_FORWARDED_FOR, line.parse().unwrap());
        }
        let client = proxies(trusted).client_of("10.0.0.1:5000".parse().unwrap(), &headers);
        match client.port() {
            0 => client.ip().to_string(),
            _ => client.to_string(),
        }
    }

    #[test]
    fn only_a_trusted_proxy_is_believed() {
        assert_eq!(client(&[], &["192.0.2.7"]), "10.0.0.1:5000");
        assert_eq!(client(&["10.0.0.2/32"], &["192.0.2.7"]), "10.0.0.1:5000");
        assert_eq!(client(&["10.0.0.0/8"], &["192.0.2.7"]), "192.0.2.7");
        assert_eq!(client(&["10.0.0.0/8"], &[]), "10.0.0.1:5000");
    }

    #[test]
    fn what_a_client_writes_before_the_proxy_counts_for_nothing() {
        let trusted = ["10.0.0.0/8", "172.16.0.0/12"];
        assert_eq!(client(&trusted, &["203.0.113.9, 192.0.2.7"]), "192.0.2.7");
        assert_eq!(client(&trusted, &["10.0.0.9, 192.0.2.7, 172.16.0.3"]), "192.0.2.7");
        // Several headers form one list.
        assert_eq!(
            client(&trusted, &["203.0.113.9", "192.0.2.7,172.16.0.3", "10.0.0.4"]),
            "192.0.2.7"
        );
        // All hops are proxies: the first one is taken for the client.
        assert_eq!(client(&trusted, &["10.0.0.9, 172.16.0.3"]), "10.0.0.9");
    }

    #[test]
    fn addresses_are_read_in_every_form_that_proxies_write() {
        let trusted = ["10.0.0.0/8"];
        for (written, read) in [
            ("192.0.2.7:4711", "192.0.2.7:4711"),
            (" 192.0.2.7 ", "192.0.2.7"),
            ("2001:db8::7", "2001:db8::7"),
            ("[2001:db8::7]", "2001:db8::7"),
            ("[2001:db8::7]:4711", "[2001:db8::7]:4711"),
            ("\"[2001:db8::7]:4711\"", "[2001:db8::7]:4711"),
            ("::ffff:192.0.2.7", "192.0.2.7"),
        ] {
            assert_eq!(client(&trusted, &[written]), read, "{written}");
        }
        for nobody in ["unknown", "", "_hidden", "192.0.2.7, ", "192.0.2.999"] {
            assert_eq!(client(&trusted, &[nobody]), "10.0.0.1:5000", "{nobody}");
        }
    }

    #[test]
    fn requests_that_a_proxy_passed_on_are_told_from_others() {
        let forwarded = |name: &'static str, value: &'static str, ports: &[u16]| {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, "node.example.net:7700".parse().unwrap());
            headers.insert(name, value.parse().unwrap());
            is_forwarded(&headers, ports)
        };
        assert!(!forwarded("host", "node.example.net:7700", &[7700]));
        assert!(!forwarded("host", "[fd00::1]:7710", &[7700, 7710]));
        assert!(!forwarded("host", "node.example.net", &[443]));
        for (name, value) in [
            ("x-forwarded-for", "192.0.2.7"),
            ("forwarded", "for=192.0.2.7"),
            ("via", "1.1 proxy"),
            // nginx omits the port, HAProxy passes on its own.
            ("host", "play.example.net"),
            ("host", "play.example.net:8080"),
        ] {
            assert!(forwarded(name, value, &[7700]), "{name}: {value}");
        }
    }

    #[test]
    fn an_ipv4_proxy_is_known_on_an_ipv6_socket() {
        let proxies = proxies(&["10.0.0.0/8", "fd00::/8"]);
        for (address, trusted) in [
            ("::ffff:10.1.2.3", true),
            ("fd00::1", true),
            ("::ffff:11.1.2.3", false),
            ("::1", false),
        ] {
            assert_eq!(proxies.is_trusted(address.parse().unwrap()), trusted, "{address}");
        }
    }
}
