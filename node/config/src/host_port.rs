//! Normalises `host:port` values from deployment templates, which may write an IPv4 or IPv6 address as `[10.0.0.1]:7701` or `fd00::a:7701`.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

/// Returns an IP address and a port in their usual form, and any other text as it is. What follows the last colon is the port.
pub fn normalize(text: &str) -> String {
    let address = text.rsplit_once(':').and_then(|(host, port)| {
        let ip: IpAddr = bare(host).unwrap_or(host).parse().ok()?;
        Some(SocketAddr::new(ip, port.parse().ok()?))
    });
    address.map_or_else(|| text.to_owned(), |address| address.to_string())
}

/// As [`normalize`], for `host:port` alone or in a URL.
pub(super) fn normalize_in_url(url: &str) -> String {
    let (scheme, rest) = url.split_at(url.find("://").map_or(0, |end| end + 3));
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    format!("{scheme}{}{path}", normalize(authority))
}

/// Whether this is `host:port` in its usual form, with a port above 0.
pub(super) fn is_host_port(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else {
        return false;
    };
    let host_ok = match bare(host) {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => !host.is_empty() && !host.contains([':', '/', ' ', '[', ']', '@']),
    };
    host_ok && port.parse::<u16>().is_ok_and(|port| port > 0)
}

fn bare(host: &str) -> Option<&str> {
    host.strip_prefix('[')?.strip_suffix(']')
}
