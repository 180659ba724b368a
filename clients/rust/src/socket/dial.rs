//! Opens a TCP connection to a name that may have several addresses. The attempts overlap as in Happy Eyeballs (RFC 8305), so an
//! unresponsive address does not block the others.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::{TcpStream, lookup_host};
use tokio::task::JoinSet;

/// How long a connection attempt runs before the next address is tried in parallel, as RFC 8305 recommends.
const HEAD_START: Duration = Duration::from_millis(250);

pub(super) async fn dial(host: &str, port: u16) -> io::Result<TcpStream> {
    let mut waiting = alternating(lookup_host((host, port)).await?.collect()).into_iter();
    let mut attempts = JoinSet::new();
    let mut failure = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    loop {
        if let Some(address) = waiting.next() {
            attempts.spawn(TcpStream::connect(address));
        }
        tokio::select! {
            ended = attempts.join_next() => match ended.transpose()? {
                Some(Ok(stream)) => return Ok(stream),
                Some(Err(error)) => failure = error,
                None => return Err(failure),
            },
            () = tokio::time::sleep(HEAD_START), if waiting.len() > 0 => {}
        }
    }
}

/// Interleaves IPv6 and IPv4 addresses, because a broken route makes a whole address family unreachable.
fn alternating(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let mut counts = [0, 0];
    let mut turn_of = |address: SocketAddr| {
        let count = &mut counts[usize::from(address.is_ipv6())];
        *count += 1;
        (*count, address)
    };
    let mut turns: Vec<_> = addresses.into_iter().map(&mut turn_of).collect();
    turns.sort_by_key(|(turn, _)| *turn);
    turns.into_iter().map(|(_, address)| address).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn families_take_turns_and_the_resolvers_first_address_stays_first() {
        let parse = |list: &str| {
            list.split(' ')
                .map(|address| address.parse().unwrap())
                .collect::<Vec<_>>()
        };
        assert_eq!(
            alternating(parse("[::1]:1 [::1]:2 [::1]:3 127.0.0.1:4 127.0.0.1:5")),
            parse("[::1]:1 127.0.0.1:4 [::1]:2 127.0.0.1:5 [::1]:3")
        );
    }
}
