//! Checks a node's settings against its network, for `rookery doctor`: which nodes answer at each seed and DNS name, and whether a peer can
//! dial this node. It does not join the cluster, so it can run before the node's first start or alongside it. Its error messages are the
//! same as a running node's.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::timeout;

use crate::config::Config;
use crate::discovery::dns::Resolver;
use crate::discovery::{SourceKind, Target};
use crate::error::{AdvertiseError, StartError};
use crate::identity::{Identity, NodeId, Peer};
use crate::listen::Listen;
use crate::own_address::{ADVERTISE_REMEDY, unreached};
use crate::quic::greeting::{DialBack, DialledBack};
use crate::quic::{DialError, Kind, Quic, Trust};
use crate::refusal::Refusals;
use crate::setup;

/// The generation in the certificate that `rookery doctor` presents. No real node has it.
pub(crate) const EXAMINER_GENERATION: u64 = 0;

/// The most addresses of one name that are tried.
const ADDRESSES_MAX: usize = 16;

/// The timeout for the look-ups and handshakes of all seeds and DNS names. The dial back follows, with its own timeout.
const SOURCES_WITHIN: Duration = Duration::from_millis(5_500);
const DIAL_BACK_WITHIN: Duration = Duration::from_millis(3_500);

const INBOUND_REMEDY: &str =
    "open the port of listen.peer for UDP from the other nodes; behind NAT, forward it, or set advertise.peer";

/// A problem that keeps a node from joining its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// What is wrong.
    pub cause: String,
    /// How to fix the problem, including the configuration key to set.
    pub remedy: String,
}

/// What [`examine`] has found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Examination {
    /// Who has answered, each with the address at which it did. A process with this node's own name is among them.
    pub peers: Vec<Peer>,
    /// The checks that passed, one line each.
    pub passed: Vec<String>,
    /// The problems that were found.
    pub findings: Vec<Finding>,
}

/// Examines the mesh that `config` describes, within 9 s. Its generation is ignored.
///
/// `config.listen` is used only for outgoing dials. It must not be the node's port, or a firewall would let the dial back through as a
/// reply. `own` is the address of the node's port, with its socket unless the running node holds that.
///
/// # Errors
/// What would keep the mesh from starting.
pub async fn examine(config: Config, own: (SocketAddr, Option<UdpSocket>)) -> Result<Examination, StartError> {
    let resolver = Resolver::new(config.dns_server);
    let sources = setup::sources(&config.seeds, &config.dns)?;
    let (own_addr, own_socket) = own;
    let quic = |listen: Listen| {
        let peer = Peer {
            node: config.node.clone(),
            generation: EXAMINER_GENERATION,
            addr: config.advertise.clone(),
        };
        let local = Identity {
            peer,
            gossip_addr: own_addr,
        };
        let certificates = setup::certificates(config.certificates.as_ref(), &config.node)?;
        let trust = Trust {
            secret: &config.secret,
            secret_next: config.secret_next.as_ref(),
            certificates: certificates.map(|(certificates, _)| certificates),
        };
        Quic::new(
            listen,
            trust,
            &config.cluster_name,
            (local, true),
            Refusals::new(Arc::default()),
        )
    };
    let answering = own_socket.map(|socket| quic(socket.into())).transpose()?;
    let dialling = quic(config.listen)?;
    let examiner = Examiner {
        quic: dialling,
        resolver,
        own_addr,
    };
    let examined = async {
        let tried = join_all(
            sources
                .iter()
                .map(|(_, kind, target)| examiner.try_source(*kind, target)),
        );
        let advertised = timeout(SOURCES_WITHIN, setup::resolve_advertised(&config.advertise, own_addr));
        let (tried, advertised) = tokio::join!(tried, advertised);
        let at = match config.is_advertise_guessed {
            true => DialBack {
                addr: (IpAddr::from(Ipv4Addr::UNSPECIFIED), own_addr.port()).into(),
                name: None,
            },
            false => DialBack {
                addr: advertised.unwrap_or_else(|slow| {
                    Err(AdvertiseError::Unresolved {
                        addr: config.advertise.clone(),
                        source: slow.into(),
                    })
                })?,
                name: Some(config.advertise.clone()),
            },
        };
        let answers = tried.iter().flatten().flatten();
        let mut others = answers
            .filter_map(|(addr, peer)| Some((*addr, &peer.as_ref().ok()?.node)))
            .filter(|(_, node)| **node != config.node);
        // A port that the system will choose cannot be dialled.
        let way_back = match others.next().filter(|_| at.addr.port() != 0) {
            Some((addr, node)) => timeout(DIAL_BACK_WITHIN, examiner.try_way_back(addr, node, at))
                .await
                .ok(),
            None => None,
        };
        let reached_at = way_back.as_ref().and_then(|way_back| Some(way_back.as_ref().ok()?.1));
        let mut examination = Examination::default();
        for ((text, ..), tried) in sources.iter().zip(tried) {
            examination.add(text, tried, reached_at);
        }
        match way_back {
            Some(Ok((node, at))) => examination
                .passed
                .push(format!("node {node} reaches this node at {at}")),
            Some(Err(finding)) => examination.findings.push(finding),
            None => {}
        }
        Ok(examination)
    };
    let examination = tokio::select! {
        examination = examined => examination,
        () = answer(answering.as_ref()) => unreachable!("it answers for ever"),
    };
    answering.iter().chain([&examiner.quic]).for_each(Quic::close);
    examination
}

/// Completes incoming handshakes on the node's port, so that a dial back can succeed, but admits no peer.
async fn answer(quic: Option<&Quic>) {
    let mut handshakes = FuturesUnordered::new();
    while let Some(quic) = quic {
        tokio::select! {
            Some(incoming) = quic.incoming(), if handshakes.len() < 64 => handshakes.push(quic.accept(incoming)),
            Some(_) = handshakes.next() => {}
            else => break,
        }
    }
    std::future::pending().await
}

/// The result of checking one seed or DNS name: for each of its addresses, the peer that answered or the dial error.
type Tried = Result<Vec<(SocketAddr, Result<Peer, DialError>)>, Finding>;

struct Examiner {
    quic: Quic,
    resolver: Resolver,
    own_addr: SocketAddr,
}

impl Examiner {
    async fn try_source(&self, kind: SourceKind, target: &Target) -> Tried {
        let unresolved = |cause: String| Finding {
            cause,
            remedy: kind.remedy().to_owned(),
        };
        let tried = async {
            let addresses = self.resolver.look_up(target).await.map_err(unresolved)?;
            let tried = addresses.into_iter().take(ADDRESSES_MAX).map(async |addr| {
                let peer = match self.quic.contact(addr, Kind::Control).await {
                    Ok(contact) => Ok(contact.identity.peer),
                    // The operator knows the node's address, not the one that is dialled from.
                    Err(DialError::Family(_)) => Err(DialError::Family(self.own_addr)),
                    Err(DialError::FromLoopback(_)) => Err(DialError::FromLoopback(self.own_addr)),
                    Err(error) => Err(error),
                };
                (addr, peer)
            });
            Ok(join_all(tried).await)
        };
        let tried = timeout(SOURCES_WITHIN, tried).await;
        tried.unwrap_or_else(|_| Err(unresolved("the look-up is slow: a name server does not answer".into())))
    }

    /// Asks the node at `addr` to dial this node back. Returns that node's name, and the address at which it reached this one.
    async fn try_way_back(
        &self,
        addr: SocketAddr,
        node: &NodeId,
        at: DialBack,
    ) -> Result<(NodeId, SocketAddr), Finding> {
        let (shown, remedy) = match &at.name {
            Some(name) => (name.clone(), ADVERTISE_REMEDY),
            None => (format!("port {}", at.addr.port()), INBOUND_REMEDY),
        };
        let asked = async {
            let contact = self.quic.contact(addr, Kind::Control).await?;
            self.quic.ask_to_dial_back(contact, at).await
        };
        match asked.await {
            Ok(DialledBack::Reached(at)) => Ok((node.clone(), at)),
            Ok(found) => Err(Finding {
                cause: unreached(&shown, node.as_str(), &found),
                remedy: remedy.to_owned(),
            }),
            Err(error) => Err(finding(format!("node {node} at {addr}"), &error)),
        }
    }
}

impl Examination {
    /// Adds the results for one seed or DNS name to the report. `own` is the address at which a peer reached this node. A failure there is
    /// ignored, since many NATs do not let a node reach itself.
    fn add(&mut self, source: &str, tried: Tried, own: Option<SocketAddr>) {
        let addresses = match tried {
            Ok(addresses) => addresses,
            Err(Finding { cause, remedy }) => {
                let cause = format!("{source}: {cause}");
                return self.findings.push(Finding { cause, remedy });
            }
        };
        // A name may have records of both families, of which one is enough.
        let answers = |result: &Result<Peer, DialError>| matches!(result, Ok(_) | Err(DialError::Ourselves));
        let family_answers = |is_ipv4| {
            addresses
                .iter()
                .any(|(addr, result)| addr.is_ipv4() == is_ipv4 && answers(result))
        };
        let (ipv4_answers, ipv6_answers) = (family_answers(true), family_answers(false));
        for (addr, result) in addresses {
            let place = match addr.to_string() {
                addr if addr == source => addr,
                addr => format!("{source} at {addr}"),
            };
            let is_spare = ipv4_answers != ipv6_answers && addr.is_ipv4() != ipv4_answers;
            let result = result.map_err(|error| if own == Some(addr) { DialError::Ourselves } else { error });
            match result {
                Ok(peer) => {
                    self.passed.push(format!(
                        "{place}: node {} answers, with the same secret and cluster name",
                        peer.node
                    ));
                    if self.peers.iter().all(|known| known.life() != peer.life()) {
                        let addr = addr.to_string();
                        self.peers.push(Peer { addr, ..peer });
                    }
                }
                Err(error @ DialError::Ourselves) => self.passed.push(format!("{place}: {error}")),
                Err(DialError::Family(_) | DialError::TimedOut | DialError::FromLoopback(_)) if is_spare => {}
                Err(error) => self.findings.push(finding(place, &error)),
            }
        }
    }
}

fn finding(place: String, error: &DialError) -> Finding {
    Finding {
        cause: format!("{place}: {error}"),
        remedy: error.remedy().unwrap_or("read the log of the node there").to_owned(),
    }
}
