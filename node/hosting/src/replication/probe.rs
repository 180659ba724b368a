//! Finds out whether an owner that has fallen quiet is gone.
//!
//! A probe waits long enough for a process that is only paused. But the host of one that has crashed says at once that its port is closed
//! (ICMP), and then there is no pause to wait for. Anybody can forge that, so it only shortens the probes: the verdict is the mesh's.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use rookery_cluster::context::NodeContext;
use rookery_gossip::Peer;
use tokio::net::{UdpSocket, lookup_host};

/// How often the host is asked. A killed process keeps its port until its memory is freed, which takes tenths of a second.
const ASK_EVERY: Duration = Duration::from_millis(40);

/// Returns whether its port is closed. The verdict follows then.
pub(super) async fn check(context: &NodeContext, peer: &Peer) -> bool {
    tokio::select! {
        () = context.cluster().begin_check(peer) => false,
        Ok(()) = port_closed(&peer.addr) => {
            context.cluster().check_closed(peer);
            true
        }
    }
}

/// Waits until the port is closed. Only a connected socket hears of ICMP errors, which the mesh's is not. A node ignores an empty datagram.
async fn port_closed(address: &str) -> io::Result<()> {
    // Most owners answer the probe before.
    tokio::time::sleep(ASK_EVERY).await;
    let address = lookup_host(address).await?.next().ok_or(io::ErrorKind::NotFound)?;
    let any: IpAddr = if address.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(address).await?;
    loop {
        let sent = socket.send(&[]).await;
        match sent.err().or(socket.take_error()?) {
            Some(error) if error.kind() == io::ErrorKind::ConnectionRefused => return Ok(()),
            Some(error) => return Err(error),
            None => tokio::time::sleep(ASK_EVERY).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_is_closed_when_its_socket_is_gone_and_not_while_it_is_silent() {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap().to_string();
        let closed = tokio::spawn(async move { port_closed(&address).await });
        for _ in 0..3 {
            socket.recv(&mut [0]).await.unwrap();
        }
        assert!(!closed.is_finished());
        drop(socket);
        closed.await.unwrap().unwrap();
    }
}
