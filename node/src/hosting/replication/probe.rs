//! Finds out whether an owner that has fallen quiet is gone.
//!
//! A probe waits long enough for a process that is only paused. But the host of one that has crashed says at once that its port is closed
//! (ICMP), and then there is no pause to wait for. Anybody can forge that, so it only shortens the probe: the verdict is the mesh's.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use rookery_gossip::Peer;
use tokio::net::{UdpSocket, lookup_host};

use crate::base::context::NodeContext;

/// How long the host may take to say that the port is closed, and the peer after that to show that it is not.
const ANSWER_WITHIN: Duration = Duration::from_millis(100);

pub(super) async fn check(context: Arc<NodeContext>, peer: Peer) {
    context.cluster().check(&peer);
    if is_port_closed(&peer.addr).await {
        context.cluster().check_within(&peer, ANSWER_WITHIN);
    }
}

/// Only a connected socket hears of ICMP errors, which the mesh's is not. A node ignores an empty datagram.
async fn is_port_closed(address: &str) -> bool {
    let ask = async {
        let address = lookup_host(address).await?.next().ok_or(io::ErrorKind::NotFound)?;
        let any: IpAddr = if address.is_ipv4() {
            Ipv4Addr::UNSPECIFIED.into()
        } else {
            Ipv6Addr::UNSPECIFIED.into()
        };
        let socket = UdpSocket::bind((any, 0)).await?;
        socket.connect(address).await?;
        socket.send(&[]).await?;
        socket.recv(&mut [0]).await
    };
    matches!(tokio::time::timeout(ANSWER_WITHIN, ask).await, Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_is_closed_when_its_socket_is_gone_and_not_while_it_is_silent() {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap().to_string();
        assert!(!is_port_closed(&address).await);
        drop(socket);
        assert!(is_port_closed(&address).await);
    }
}
