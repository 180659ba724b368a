//! Probes an owner that has gone quiet, to find out whether it has crashed.
//!
//! A probe normally waits long enough for a process that is only paused. But the host of a crashed process reports at once that its port is
//! closed (ICMP), so there is no need to wait. Anybody can forge that report, so it only shortens the probes: gossip's failure detector
//! still decides.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use rookery_cluster::context::NodeContext;
use rookery_gossip::Peer;
use rookery_protocol::NodeLife;

/// How often the owner's host is tested for a closed port. A killed process keeps its port until its memory is freed, which takes tenths of
/// a second.
const ASK_EVERY: Duration = Duration::from_millis(40);

/// An owner that has sent no events for this long is probed. Under load gossip takes seconds longer to notice its absence.
const QUIET_MS: u64 = 100;

/// How often a quiet owner is probed again, which bounds the delay in detecting its crash. With many owners the interval is
/// [`AGAIN_MS_PER_OWNER`] times their number.
const AGAIN_MS: u64 = 300;
const AGAIN_MS_PER_OWNER: u64 = 20;

/// Decides when this node, as a backup, probes each owner.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// When each owner's last probe ended. `None` while a probe is running.
    ended_ms: BTreeMap<NodeLife, Option<u64>>,
}

impl Schedule {
    /// Returns the owners to probe now, and marks their probes as running. `heard` gives the time at which each owner last sent events.
    pub(super) fn due(&mut self, now_ms: u64, heard: &BTreeMap<&NodeLife, u64>) -> Vec<NodeLife> {
        self.ended_ms.retain(|owner, _| heard.contains_key(owner));
        let again_ms = AGAIN_MS.max(heard.len() as u64 * AGAIN_MS_PER_OWNER);
        let mut due = Vec::new();
        for (owner, heard_ms) in heard.iter().filter(|(_, heard_ms)| now_ms >= **heard_ms + QUIET_MS) {
            let ended_ms = self.ended_ms.entry((*owner).clone()).or_insert(Some(0));
            if ended_ms
                .take_if(|ended_ms| *ended_ms < *heard_ms || now_ms >= *ended_ms + again_ms)
                .is_some()
            {
                due.push((*owner).clone());
            }
        }
        due
    }

    pub(super) fn ended(&mut self, now_ms: u64, owner: NodeLife) {
        self.ended_ms.insert(owner, Some(now_ms));
    }
}

/// Probes a peer, and returns whether its port is closed. If so, gossip is told, and decides shortly whether the peer is dead.
pub(super) async fn check(context: &NodeContext, peer: &Peer) -> bool {
    tokio::select! {
        () = context.cluster().check(peer) => false,
        Ok(()) = port_closed(|| context.cluster().open_address(peer)) => {
            context.cluster().check_closed(peer);
            true
        }
    }
}

/// Waits until the peer's UDP port is reported closed. It opens its own socket, because only a connected socket receives ICMP errors and
/// the cluster's socket is not connected. It sends empty datagrams, which a node ignores.
async fn port_closed(address: impl FnOnce() -> Option<SocketAddr>) -> io::Result<()> {
    // Most owners answer the probe before.
    tokio::time::sleep(ASK_EVERY).await;
    let address = address().ok_or(io::ErrorKind::NotFound)?;
    // A firewall may ask the user about a socket that is not on loopback.
    let own: IpAddr = match address.ip() {
        IpAddr::V4(ip) if ip.is_loopback() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = std::net::UdpSocket::bind((own, 0))?;
    socket.connect(address)?;
    socket.set_nonblocking(true)?;
    while !rookery_platform::net::port_was_closed(&socket)? {
        tokio::time::sleep(ASK_EVERY).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_is_probed_as_soon_as_it_falls_quiet_and_for_as_long_as_it_is() {
        let owner = NodeLife {
            name: "a".parse().unwrap(),
            generation: 1,
        };
        let mut schedule = Schedule::default();
        let probed = (10..=20).map(|tenth| tenth * 100).filter(|&now_ms| {
            let heard_ms = if now_ms < 1_600 { 1_000 } else { 1_550 };
            let is_due = !schedule.due(now_ms, &BTreeMap::from([(&owner, heard_ms)])).is_empty();
            if is_due {
                schedule.ended(now_ms, owner.clone());
            }
            is_due
        });
        assert_eq!(probed.collect::<Vec<_>>(), [1_100, 1_400, 1_700, 2_000]);
    }

    #[tokio::test]
    async fn a_port_is_closed_when_its_socket_is_gone_and_not_while_it_is_silent() {
        let socket = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().ok();
        let closed = tokio::spawn(async move { port_closed(|| address).await });
        for _ in 0..3 {
            socket.recv(&mut [0]).await.unwrap();
        }
        assert!(!closed.is_finished());
        drop(socket);
        closed.await.unwrap().unwrap();
    }
}
