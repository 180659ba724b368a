//! The address to advertise for a listener that is bound to all addresses (`0.0.0.0` or `[::]`).
//!
//! That is the address by which this machine reaches the internet; without such a route, the address of an interface.
//! If there is neither it is loopback, which only works for a cluster on one machine.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

/// An address reserved for documentation, looked up in the routing table to find the route to the internet. Nothing is sent to it.
const FAR_V4: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), 9);
const FAR_V6: SocketAddr = SocketAddr::new(IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1)), 9);

/// The address at which others reach a listener that is bound to `bound`.
pub(super) fn reachable(bound: SocketAddr) -> SocketAddr {
    if !bound.ip().is_unspecified() {
        return bound;
    }
    let interfaces = || {
        let found = if_addrs::get_if_addrs().unwrap_or_default();
        found
            .iter()
            .filter(|interface| interface.is_oper_up())
            .map(|interface| interface.ip())
            .collect()
    };
    SocketAddr::new(choose(bound.ip(), route_to, interfaces), bound.port())
}

/// The local address that a packet to `far` would have. Connecting a UDP socket sends nothing.
fn route_to(far: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr = if far.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(far).ok()?;
    socket.local_addr().ok().map(|address| address.ip())
}

/// Chooses the IP address to advertise for a listener that is bound to all addresses. It prefers IPv4 if the listener accepts both
/// families, because every node can dial that.
fn choose(
    listens: IpAddr,
    route: impl Fn(SocketAddr) -> Option<IpAddr>,
    interfaces: impl FnOnce() -> Vec<IpAddr>,
) -> IpAddr {
    let takes_v6 = listens.is_ipv6();
    let routed = route(FAR_V4).or_else(|| route(FAR_V6).filter(|_| takes_v6));
    if let Some(ip) = routed.filter(is_for_others) {
        return ip;
    }
    let mut found = interfaces();
    found.retain(|ip| is_for_others(ip) && (ip.is_ipv4() || takes_v6));
    found.sort_by_key(IpAddr::is_ipv6);
    found.first().copied().unwrap_or(Ipv4Addr::LOCALHOST.into())
}

/// Whether other machines can use this address. Loopback and link-local addresses mean something else there.
fn is_for_others(ip: &IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => !ip.is_loopback() && !ip.is_link_local() && !ip.is_unspecified(),
        IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local() && !ip.is_unspecified(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(listens: &str, routes: &[&str], interfaces: &[&str], expected: &str) {
        let ip = |text: &&str| text.parse::<IpAddr>().unwrap();
        let route = |far: SocketAddr| routes.iter().map(ip).find(|ip| ip.is_ipv4() == far.is_ipv4());
        let chosen = choose(ip(&listens), route, || interfaces.iter().map(ip).collect());
        assert_eq!(chosen, ip(&expected), "{listens} {routes:?} {interfaces:?}");
    }

    #[test]
    fn a_listener_on_all_addresses_is_advertised_by_one_that_others_can_reach() {
        check("0.0.0.0", &["10.0.0.7"], &["127.0.0.1", "10.0.0.7"], "10.0.0.7");
        check("::", &["10.0.0.7", "fd00::7"], &[], "10.0.0.7");
        // No route to the internet: a closed network.
        check("0.0.0.0", &[], &["127.0.0.1", "10.0.0.7"], "10.0.0.7");
        check("::", &[], &["::1", "fe80::7", "fd00::7"], "fd00::7");
        check("::", &["fd00::7"], &["::1", "fd00::7"], "fd00::7");
        // A listener on IPv4 receives nothing that is sent to an IPv6 address.
        check("0.0.0.0", &["fd00::7"], &["fd00::7", "10.0.0.7"], "10.0.0.7");
        check(
            "0.0.0.0",
            &["fd00::7"],
            &["127.0.0.1", "169.254.3.4", "fd00::7"],
            "127.0.0.1",
        );
    }
}
