//! Asks Linux for the owner of one TCP socket, by its addresses and ports (sock_diag(7)). That is one look-up in a hash table, where
//! `/proc/net/tcp` lists every socket of the machine. So that file serves only where there is no sock_diag, as in some sandboxes.
//!
//! Invariant: a user is reported only for a socket that a process still holds, and that is connected to ours.

use std::io;
use std::net::{IpAddr, SocketAddr};

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink, recv, send, socket_with};
use tokio::net::TcpStream;

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
const TCP_LISTEN: u8 = 10;

/// The lengths of `nlmsghdr` and `inet_diag_req_v2`.
const HEADER_BYTES: usize = 16;
const REQUEST_BYTES: usize = 56;

/// The offsets of `idiag_state`, `idiag_uid` and `idiag_inode` in `inet_diag_msg`.
const STATE_AT: usize = 1;
const USER_AT: usize = 64;
const INODE_AT: usize = 68;

/// The id under which a user namespace shows all users that it does not map.
const OVERFLOW_USER: u32 = 65_534;

/// Returns the id of the user who owns the other end of a connection within this network namespace.
pub(super) fn of_peer(stream: &TcpStream) -> io::Result<u32> {
    let (from, to) = (stream.peer_addr()?, stream.local_addr()?);
    let user = match ask(from, to) {
        Ok(answer) => owner(&answer)?,
        Err(_) => listed_owner(from, to)?,
    };
    // This fails after a reset, since when another socket may have had the same addresses.
    stream.peer_addr()?;
    if user == OVERFLOW_USER && !maps_all_users()? {
        return Err(io::Error::other("its user is outside this user namespace"));
    }
    Ok(user)
}

fn ask(from: SocketAddr, to: SocketAddr) -> io::Result<[u8; 1_024]> {
    let (family, protocol) = (AddressFamily::NETLINK, Some(netlink::SOCK_DIAG));
    let kernel = socket_with(family, SocketType::DGRAM, SocketFlags::CLOEXEC, protocol)?;
    // The kernel has queued its answer when this returns.
    send(&kernel, &request(from, to), SendFlags::empty())?;
    let mut answer = [0; 1_024];
    recv(&kernel, &mut answer[..], RecvFlags::DONTWAIT)?;
    Ok(answer)
}

fn owner(answer: &[u8]) -> io::Result<u32> {
    let (header, body) = answer.split_at(HEADER_BYTES);
    let word = |at: usize| u32::from_ne_bytes([body[at], body[at + 1], body[at + 2], body[at + 3]]);
    if header[4..6] != SOCK_DIAG_BY_FAMILY.to_ne_bytes() {
        // An `nlmsgerr`, which begins with the negated error number.
        let cause = io::Error::from_raw_os_error(word(0).cast_signed().wrapping_neg());
        return Err(io::Error::other(format!("sock_diag finds no such socket: {cause}")));
    }
    // A closed socket has no inode, and may be reported as root's. For one that is gone, the kernel reports a listener on its port.
    match word(INODE_AT) == 0 || body[STATE_AT] == TCP_LISTEN {
        true => Err(io::Error::other("its socket is closed")),
        false => Ok(word(USER_AT)),
    }
}

fn listed_owner(from: SocketAddr, to: SocketAddr) -> io::Result<u32> {
    // An address is printed as words in the processor's byte order.
    let printed = |address: SocketAddr, is_v6: bool| {
        let octets = match address.ip().to_canonical() {
            IpAddr::V4(ip) if !is_v6 => ip.octets().to_vec(),
            IpAddr::V4(ip) => ip.to_ipv6_mapped().octets().to_vec(),
            IpAddr::V6(ip) => ip.octets().to_vec(),
        };
        let words = octets
            .as_chunks()
            .0
            .iter()
            .map(|word| format!("{:08X}", u32::from_ne_bytes(*word)));
        format!("{}:{:04X}", String::from_iter(words), address.port())
    };
    for (file, is_v6) in [("/proc/net/tcp", false), ("/proc/net/tcp6", true)] {
        let (from, to) = (printed(from, is_v6), printed(to, is_v6));
        for line in crate::linux::read(file)?.lines() {
            if let [_, local, remote, _, _, _, _, user, _, inode, ..] = Vec::from_iter(line.split_whitespace())[..]
                && (local, remote) == (&from, &to)
                && inode != "0"
            {
                return user.parse().map_err(io::Error::other);
            }
        }
    }
    Err(io::Error::other("its socket is closed"))
}

fn request(from: SocketAddr, to: SocketAddr) -> Vec<u8> {
    // A socket of IPv6 with mapped addresses is found under those of IPv4.
    let family = match from.ip().to_canonical() {
        IpAddr::V4(_) => AddressFamily::INET,
        IpAddr::V6(_) => AddressFamily::INET6,
    };
    let octets = |address: SocketAddr| match address.ip().to_canonical() {
        IpAddr::V4(ip) => [&ip.octets()[..], &[0; 12]].concat(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let (sequence_and_sender, all_states, any_interface, no_cookie) = ([0; 8], [0xff; 4], [0; 4], [0xff; 8]);
    [
        &((HEADER_BYTES + REQUEST_BYTES) as u32).to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &sequence_and_sender,
        &[family.as_raw() as u8, IPPROTO_TCP, 0, 0],
        &all_states,
        &from.port().to_be_bytes(),
        &to.port().to_be_bytes(),
        &octets(from),
        &octets(to),
        &any_interface,
        &no_cookie,
    ]
    .concat()
}

fn maps_all_users() -> io::Result<bool> {
    let map = crate::linux::read("/proc/self/uid_map")?;
    Ok(map.split_whitespace().eq(["0", "0", "4294967295"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_sockets_names_the_same_owner() {
        for called in ["127.0.0.1", "::ffff:127.0.0.1"] {
            let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            let to = listener.local_addr().unwrap();
            let Ok(client) = std::net::TcpStream::connect((called, to.port())) else {
                assert!(called.contains(':'), "only IPv6 may be missing");
                continue;
            };
            let (_accepted, from) = listener.accept().unwrap();
            assert_eq!(listed_owner(from, to).unwrap(), rustix::process::geteuid().as_raw());
            drop(client);
            assert!(listed_owner(from, to).is_err());
        }
    }
}
