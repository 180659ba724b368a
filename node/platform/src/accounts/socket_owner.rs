//! Asks Linux for the owner of one TCP socket, by its addresses and ports (sock_diag(7)). That is one look-up in a hash table, where
//! `/proc/net/tcp` would list every socket of the machine.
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
    let user = owner(stream.peer_addr()?, stream.local_addr()?)?;
    // This fails after a reset, since when another socket may have had the same addresses.
    stream.peer_addr()?;
    if user == OVERFLOW_USER && !maps_all_users()? {
        return Err(io::Error::other("its user is outside this user namespace"));
    }
    Ok(user)
}

fn owner(from: SocketAddr, to: SocketAddr) -> io::Result<u32> {
    let (family, protocol) = (AddressFamily::NETLINK, Some(netlink::SOCK_DIAG));
    let kernel = socket_with(family, SocketType::DGRAM, SocketFlags::CLOEXEC, protocol)?;
    // The kernel has queued its answer when this returns.
    send(&kernel, &request(from, to), SendFlags::empty())?;
    let mut answer = [0; 1_024];
    recv(&kernel, &mut answer[..], RecvFlags::DONTWAIT)?;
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
