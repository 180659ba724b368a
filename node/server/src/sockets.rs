//! Binds a node's sockets. `[::]` means all addresses on every system: IPv4 too where sockets are IPv6-only by default, and IPv4 alone
//! where there is no IPv6.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use rookery_config::Config;
use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::TcpListener;

/// The listen backlog: how many connections may wait to be accepted, if the system allows that many. With Tokio's default of 128, part of a
/// burst of clients connects a second late.
const BACKLOG: i32 = 4_096;

/// The sockets that only some nodes have.
pub(super) struct Optional {
    pub(super) datagrams: Option<UdpSocket>,
    pub(super) http: Option<TcpListener>,
}

impl Optional {
    /// Binds the optional sockets that are configured: datagrams and plain HTTP. `client` is the client listener's bound address.
    pub(super) async fn bind(config: &Config, client: SocketAddr) -> anyhow::Result<Self> {
        let datagrams = config.listen.datagrams.map(|address| {
            // The two differ only if the system has chosen the client listener's port.
            let follows_client = config.tls.acme.is_on() && address == config.listen.client;
            (udp(if follows_client { client } else { address }).or_else(|_| udp(address)))
                .map_err(|error| refusal(error, "datagrams", address))
        });
        let (datagrams, mut http) = (datagrams.transpose()?, None);
        if let Some(address) = config.http_listener() {
            match tcp("http", address).await {
                Ok(listener) => http = Some(listener),
                Err(error) if config.listen.http.is_some() => return Err(error),
                Err(error) => tracing::warn!(
                    "{error:#}; this node redirects no plain HTTP, and answers the authority over TLS only"
                ),
            }
        }
        Ok(Self { datagrams, http })
    }
}

/// Binds the address of `listen.<key>`.
pub(super) async fn tcp(key: &str, address: SocketAddr) -> anyhow::Result<TcpListener> {
    let bound = async {
        let (address, both) = plan(address, Type::STREAM);
        let mut listener = TcpListener::bind(address).await?;
        if let Some(both) = both
            && SockRef::from(&listener).only_v6()?
        {
            // Tokio knows on which systems this option is safe.
            both.set_reuse_address(SockRef::from(&listener).reuse_address()?)?;
            drop(listener);
            both.bind(&address.into())?;
            both.listen(BACKLOG)?;
            both.set_nonblocking(true)?;
            listener = TcpListener::from_std(both.into())?;
        }
        SockRef::from(&listener).listen(BACKLOG)?;
        Ok(listener)
    };
    bound.await.map_err(|error| refusal(error, key, address))
}

pub(super) fn udp(address: SocketAddr) -> io::Result<UdpSocket> {
    match plan(address, Type::DGRAM) {
        (address, Some(both)) => both.bind(&address.into()).map(|()| both.into()),
        (address, None) => UdpSocket::bind(address),
    }
}

/// Returns the address to bind. For `[::]` it also returns an unbound dual-stack socket, or falls back to `0.0.0.0` if the system has none.
fn plan(address: SocketAddr, kind: Type) -> (SocketAddr, Option<Socket>) {
    if address.ip() != Ipv6Addr::UNSPECIFIED {
        return (address, None);
    }
    match Socket::new(Domain::IPV6, kind, None) {
        Ok(both) if both.set_only_v6(false).is_ok() => (address, Some(both)),
        Ok(_) | Err(_) => ((Ipv4Addr::UNSPECIFIED, address.port()).into(), None),
    }
}

fn refusal(error: io::Error, key: &str, address: SocketAddr) -> anyhow::Error {
    let cure = match (error.kind(), address.port()) {
        (io::ErrorKind::PermissionDenied, ..1_024) => ", which needs root or CAP_NET_BIND_SERVICE",
        (io::ErrorKind::AddrInUse, 80 | 443) => ", which another server has, such as nginx or the service `rookery`",
        _ => "",
    };
    anyhow::Error::new(error).context(format!("cannot listen on {address} (listen.{key}){cure}"))
}
