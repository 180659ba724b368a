//! The configuration of the mesh: secrets, addresses, and where to look for other nodes.
//!
//! Invariant: the mesh is never open. Its keys come from the cluster secret or from an operator's certificates, and a node with neither
//! draws a random secret.

use std::net::{SocketAddr, UdpSocket};

use anyhow::Context;
use rookery_config::{Config, Profile};
use rookery_gossip::Examination;
use rookery_protocol::NodeLife;

use super::sockets;

pub(super) fn config(
    config: &Config,
    local: &NodeLife,
    listen: UdpSocket,
    bound: SocketAddr,
) -> anyhow::Result<rookery_gossip::Config> {
    let cluster = &config.cluster;
    let secret = match &cluster.secret {
        Some(secret) => rookery_gossip::Secret::new(secret.expose())?,
        // Without a cluster secret the node is alone: nobody can know a random one, so no other node gets in.
        None => rookery_gossip::Secret::new(rand::random::<[u8; 32]>())?,
    };
    let next = cluster.secret_next.as_ref();
    let secret_next = next
        .map(|next| rookery_gossip::Secret::new(next.expose()))
        .transpose()?;
    Ok(rookery_gossip::Config {
        node: local.name.as_str().parse()?,
        generation: local.generation,
        cluster_name: cluster.name.clone(),
        secret,
        secret_next,
        certificates: config.certificate_files(),
        listen: listen.into(),
        advertise: config.advertised_peer(bound),
        is_advertise_guessed: config.advertise.peer.is_none(),
        seeds: cluster.seeds.clone(),
        dns: cluster.dns.clone(),
        poll_interval: cluster.poll_interval,
        profile: match cluster.profile {
            Profile::Default => rookery_gossip::Profile::Default,
            Profile::Lan => rookery_gossip::Profile::Lan,
        },
        dns_server: cluster.dns_resolver,
        limits: rookery_gossip::Limits::default(),
    })
}

/// Tests the connections to peers within 9 s, without joining the cluster: tries the seeds and DNS names, and asks a peer to dial back. If
/// the node is running, it answers at `listen.peer` itself. Otherwise the test binds that port meanwhile.
///
/// # Errors
/// Any error that would keep the mesh from starting.
pub(super) async fn examine(config: &Config) -> anyhow::Result<Examination> {
    let own = sockets::udp(config.listen.peer).ok();
    let mut bound = config.listen.peer;
    let from =
        sockets::udp((bound.ip(), 0).into()).with_context(|| format!("cannot listen on {bound} (listen.peer)"))?;
    // `[::]` has become 0.0.0.0 on a machine without IPv6.
    bound.set_ip(from.local_addr()?.ip());
    let local = NodeLife {
        name: config.node_name(),
        generation: 0,
    };
    Ok(rookery_gossip::examine(self::config(config, &local, from, bound)?, (bound, own)).await?)
}

/// Warns if a node that listens for other machines advertises a loopback address, which they cannot reach.
pub(super) fn warn_of_loopback(address: &str, listens: SocketAddr) {
    let is_loopback = address
        .parse::<SocketAddr>()
        .is_ok_and(|address| address.ip().is_loopback());
    if is_loopback && !listens.ip().is_loopback() {
        tracing::warn!(%address, "this machine has no address but loopback: nodes on others cannot reach this one; set advertise.peer");
    }
}
