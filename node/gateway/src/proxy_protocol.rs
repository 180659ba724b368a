//! Reads the PROXY protocol, versions 1 and 2 (<https://www.haproxy.org/download/2.9/doc/proxy-protocol.txt>): a header
//! at the start of a connection in which a proxy names its client. Which proxies are trusted is decided in
//! [`super::proxies`].
//!
//! Reads exactly the header from the stream. What follows belongs to TLS or HTTP.

use std::io;
use std::net::{IpAddr, SocketAddr};

use ppp::{HeaderResult, v1, v2};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

/// The longest line of version 1, with its line end.
const LINE_LEN_MAX: usize = 107;
/// The length of the fixed part of a version 2 header, before the addresses.
const FIXED_LEN: usize = 16;
/// The most bytes after the fixed part of a version 2 header: the addresses, and what proxies append to them, such as TLS names and
/// certificates. A longer header is refused.
const REST_LEN_MAX: usize = 4 * 1024;

/// Why a connection has no valid header.
#[derive(Debug, thiserror::Error)]
pub(super) enum ProxyError {
    #[error("it ended before its header did")]
    Ended(#[from] io::Error),
    #[error("it does not begin with a header of the PROXY protocol")]
    NoHeader,
    #[error("its header of the PROXY protocol has {0} bytes, more than are read")]
    TooLong(usize),
    #[error("its header of the PROXY protocol is malformed: {0}")]
    Malformed(String),
}

/// Reads the header. None if the proxy connects for itself, as for a health check, or does not know the client. The
/// caller sets a timeout.
pub(super) async fn read(stream: &mut TcpStream) -> Result<Option<SocketAddr>, ProxyError> {
    // The shortest line of version 1 is longer than the signature of version 2.
    let mut header = vec![0; v2::PROTOCOL_PREFIX.len()];
    stream.read_exact(&mut header).await?;
    if header == v2::PROTOCOL_PREFIX {
        read_binary(stream, &mut header).await?;
        // The addresses of a health check mean nothing, and may be malformed.
        if header[v2::PROTOCOL_PREFIX.len()] & 0x0f == 0 {
            return Ok(None);
        }
    } else if header.starts_with(v1::PROTOCOL_PREFIX.as_bytes()) {
        read_line(stream, &mut header).await?;
    } else {
        return Err(ProxyError::NoHeader);
    }
    let source = match HeaderResult::parse(&header) {
        HeaderResult::V1(Ok(header)) => match header.addresses {
            v1::Addresses::Tcp4(ip) => Some((IpAddr::from(ip.source_address), ip.source_port)),
            v1::Addresses::Tcp6(ip) => Some((IpAddr::from(ip.source_address), ip.source_port)),
            v1::Addresses::Unknown => None,
        },
        HeaderResult::V2(Ok(header)) => match header.addresses {
            v2::Addresses::IPv4(ip) => Some((IpAddr::from(ip.source_address), ip.source_port)),
            v2::Addresses::IPv6(ip) => Some((IpAddr::from(ip.source_address), ip.source_port)),
            v2::Addresses::Unspecified | v2::Addresses::Unix(_) => None,
        },
        HeaderResult::V1(Err(error)) => return Err(ProxyError::Malformed(error.to_string())),
        HeaderResult::V2(Err(error)) => return Err(ProxyError::Malformed(error.to_string())),
    };
    Ok(source.map(|(ip, port)| SocketAddr::new(ip.to_canonical(), port)))
}

async fn read_binary(stream: &mut TcpStream, header: &mut Vec<u8>) -> Result<(), ProxyError> {
    let begun = header.len();
    header.resize(FIXED_LEN, 0);
    stream.read_exact(&mut header[begun..]).await?;
    let rest = usize::from(u16::from_be_bytes([header[FIXED_LEN - 2], header[FIXED_LEN - 1]]));
    if rest > REST_LEN_MAX {
        return Err(ProxyError::TooLong(FIXED_LEN + rest));
    }
    header.resize(FIXED_LEN + rest, 0);
    stream.read_exact(&mut header[FIXED_LEN..]).await?;
    Ok(())
}

/// Reads the rest of a version 1 header line. It peeks at the bytes first, so that nothing after the line is consumed.
async fn read_line(stream: &mut TcpStream, header: &mut Vec<u8>) -> Result<(), ProxyError> {
    let mut come = [0; LINE_LEN_MAX];
    while !header.ends_with(b"\n") {
        let room = LINE_LEN_MAX - header.len();
        if room == 0 {
            return Err(ProxyError::TooLong(LINE_LEN_MAX + 1));
        }
        let come_len = stream.peek(&mut come[..room]).await?;
        if come_len == 0 {
            return Err(ProxyError::Ended(io::ErrorKind::UnexpectedEof.into()));
        }
        let line_end = come[..come_len].iter().position(|byte| *byte == b'\n');
        let taken = line_end.map_or(come_len, |at| at + 1);
        stream.read_exact(&mut come[..taken]).await?;
        header.extend_from_slice(&come[..taken]);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    /// Sends the header in pieces of `piece` bytes, and an HTTP request after it. Returns what was read, and what is
    /// left in the stream.
    async fn read_of(header: &[u8], piece: usize) -> (Result<Option<SocketAddr>, ProxyError>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut proxy = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut node, _) = listener.accept().await.unwrap();
        let sent = [header, b"GET / HTTP/1.1\r\n"].concat();
        let sending = tokio::spawn(async move {
            proxy.set_nodelay(true).unwrap();
            for piece in sent.chunks(piece) {
                // The reader closes the connection after a malformed header.
                if proxy.write_all(piece).await.is_err() {
                    break;
                }
                tokio::task::yield_now().await;
            }
        });
        let read = read(&mut node).await;
        let mut rest = String::new();
        if read.is_ok() {
            node.read_to_string(&mut rest).await.unwrap();
        }
        drop(node);
        sending.await.unwrap();
        (read, rest)
    }

    fn binary(command_and_family: [u8; 2], addresses: &[u8]) -> Vec<u8> {
        let length = u16::try_from(addresses.len()).unwrap().to_be_bytes();
        [v2::PROTOCOL_PREFIX, &command_and_family, &length, addresses].concat()
    }

    #[tokio::test]
    async fn a_header_of_either_version_names_the_client_and_nothing_behind_it_is_taken() {
        let ipv4 = [192, 0, 2, 7, 10, 0, 0, 1, 0x12, 0x67, 0, 80];
        let mut ipv6 = [0; 36];
        ipv6[..2].copy_from_slice(&[0x20, 0x01]);
        ipv6[15] = 7;
        ipv6[32..34].copy_from_slice(&4711_u16.to_be_bytes());
        let with_more = [&ipv4[..], &[0x04, 0, 3, 1, 2, 3]].concat();
        for (header, client) in [
            (
                b"PROXY TCP4 192.0.2.7 10.0.0.1 4711 80\r\n".to_vec(),
                Some("192.0.2.7:4711"),
            ),
            (
                b"PROXY TCP6 2001::7 2001::1 4711 80\r\n".to_vec(),
                Some("[2001::7]:4711"),
            ),
            (b"PROXY UNKNOWN\r\n".to_vec(), None),
            (
                b"PROXY UNKNOWN ffff:f...f:ffff ffff:f...f:ffff 65535 65535\r\n".to_vec(),
                None,
            ),
            (binary([0x21, 0x11], &ipv4), Some("192.0.2.7:4711")),
            (binary([0x21, 0x11], &with_more), Some("192.0.2.7:4711")),
            (binary([0x21, 0x21], &ipv6), Some("[2001::7]:4711")),
            // Health checks, with and without addresses. These mean nothing.
            (binary([0x20, 0x00], &[]), None),
            (binary([0x20, 0x11], &[]), None),
            (binary([0x20, 0x11], &ipv4), None),
            (binary([0x21, 0x00], &[]), None),
        ] {
            for piece in [1, 7, 1_000] {
                let (read, rest) = read_of(&header, piece).await;
                let expected = client.map(|client| client.parse().unwrap());
                assert_eq!(read.unwrap(), expected, "{header:?} in pieces of {piece}");
                assert_eq!(rest, "GET / HTTP/1.1\r\n", "{header:?} in pieces of {piece}");
            }
        }
    }

    #[tokio::test]
    async fn what_is_no_header_is_refused_and_so_is_one_that_does_not_end() {
        let refused = async |bytes: &[u8]| read_of(bytes, 1_000).await.0.unwrap_err();
        assert!(matches!(refused(b"GET / HTTP/1.1\r\n").await, ProxyError::NoHeader));
        let endless = [b"PROXY TCP4 ".to_vec(), vec![b'1'; 500]].concat();
        assert!(matches!(refused(&endless).await, ProxyError::TooLong(_)));
        let long = binary([0x21, 0x11], &vec![0; REST_LEN_MAX + 1]);
        assert!(matches!(refused(&long).await, ProxyError::TooLong(_)));
        let malformed = b"PROXY TCP4 here there 1 2\r\n";
        assert!(matches!(refused(malformed).await, ProxyError::Malformed(_)));
        let short = binary([0x21, 0x11], &[1, 2, 3]);
        assert!(matches!(refused(&short).await, ProxyError::Malformed(_)));
    }
}
