//! Decides whether this node is ready for players, and if not, why. Load balancers (`/readyz`), clients that open a session
//! and `rookery status` all get the same answer.

use std::sync::atomic::Ordering;
use std::time::Duration;

use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_gossip::{Reach, RefusedPeer, SourceStatus};

use super::member::LocalMember;
use super::node_leases::Standing;

/// The phrase in a peer's refusal that revokes a provisional admission given in an outage. Other releases match on it: do not reword it.
pub const ADMITTED_IN_DOUBT: &str = "admitted during an outage";

/// How many addresses must refuse a node that was already ready before it considers itself shut out of the cluster. If one were enough, a
/// single misconfigured new node could stop a node that serves players alone.
const REFUSALS_THAT_COUNT: usize = 2;

/// How often a joining node that reaches no peer checks whether the database has shown it to be alone or cut off.
const UNDECIDED_POLL: Duration = Duration::from_millis(100);

/// How long after an incoming peer connection was refused that refusal is reported as the reason why this node is alone.
const REFUSAL_RECENT: Duration = Duration::from_secs(30);

#[boxed]
impl LocalMember {
    /// The reason why this node is not ready for players. `None` if it is ready.
    pub fn why_not_ready(&self) -> Option<String> {
        if self.draining().is_ordered() {
            Some("draining".into())
        } else if let Some(why) = self.shut_out() {
            Some(why)
        } else if !self.is_joined() {
            Some(
                self.preparing
                    .lock()
                    .clone()
                    .unwrap_or_else(|| "joining the cluster".into()),
            )
        } else if self.standing() == Standing::CutOff {
            Some(self.cut_off())
        } else if self.unsupported_for_ms().is_some() {
            Some("cut off: it reaches neither the store nor a majority of the nodes".into())
        } else {
            self.down_here()
        }
    }

    /// Whether this node is not ready, but its matches keep running, so that their players may still resume their sessions.
    pub fn takes_only_resumes(&self) -> bool {
        self.unsupported_for_ms().is_some() || self.down_here().is_some()
    }

    /// The reason why this node cannot write to the database while other nodes can. `None` if that is not the case.
    pub fn down_here(&self) -> Option<String> {
        let why = self
            .is_down_here
            .load(Ordering::Relaxed)
            .then(|| self.store_problem())??;
        Some(format!("it cannot write while other nodes can: {why}"))
    }

    /// Sets whether this node alone cannot write to the database, and returns the previous value.
    pub(super) fn set_down_here(&self, is_down: bool) -> bool {
        self.is_down_here.swap(is_down, Ordering::Relaxed)
    }

    /// Records whether this node's lease has ended because it reaches neither the database nor a majority of nodes.
    pub fn set_unsupported(&self, is_unsupported: bool) {
        *self.unsupported_since_ms.lock() = is_unsupported.then(boot_ms);
    }

    /// How long this node has reached neither the database nor a majority of nodes, beyond the time that its lease allows for that.
    pub fn unsupported_for_ms(&self) -> Option<u64> {
        self.unsupported_since_ms
            .lock()
            .map(|since_ms| boot_ms().saturating_sub(since_ms))
    }

    /// Describes a database fault that does not stop this node from accepting players: the database does not answer, or accepts no writes.
    /// Matches continue without it.
    pub fn impairment(&self) -> Option<String> {
        self.context.store().fault().map(|fault| format!("the store {fault}"))
    }

    /// Describes the database problem: the [impairment](Self::impairment) with its cause and fix, or that only some statements are refused.
    pub fn store_problem(&self) -> Option<String> {
        match (self.impairment(), self.context.store().diagnosis()) {
            (Some(impairment), Some(diagnosis)) => Some(format!("{impairment}: {diagnosis}")),
            (None, Some(diagnosis)) => Some(format!("the store refuses statements: {diagnosis}")),
            (impairment, None) => impairment,
        }
    }

    /// Whether this node was ready only because a peer had admitted it provisionally during an outage, and that peer has since refused it.
    pub fn is_expelled(&self) -> bool {
        self.is_joined() && self.not_admitted.lock().is_some()
    }

    /// The reason why this node is kept out of its cluster, if it is. A node that has served players and sees other members is part
    /// of a cluster, whoever else refuses it or cannot reach it.
    pub fn shut_out(&self) -> Option<String> {
        let (cluster, is_newcomer) = (self.context.cluster(), !self.is_joined());
        // The peer that has expelled it stays listed as dead.
        if !is_newcomer && self.standing() != Standing::Connected {
            let mut not_admitted = self.not_admitted.lock();
            if not_admitted.is_none() {
                *not_admitted = expelled(&cluster.discovery_status());
                if let Some(why) = &*not_admitted {
                    tracing::warn!(why, "this node takes no players until the cluster lets it in");
                }
            }
            if not_admitted.is_some() {
                return not_admitted.clone();
            }
        }
        if self.has_company() {
            *self.not_admitted.lock() = None;
            return match &*cluster.reach().borrow() {
                Reach::Unknown if is_newcomer => {
                    Some("joining the cluster: finding out whether the other nodes reach this one".into())
                }
                Reach::Unreached(why) if is_newcomer => Some(format!("the cluster cannot reach this node: {why}")),
                Reach::Unknown | Reach::Unreached(_) | Reach::Reached => None,
            };
        }
        let sources = cluster.discovery_status();
        let refused = refused_by_all(&sources, !is_newcomer);
        if is_newcomer
            && sources
                .iter()
                .flat_map(|source| &source.addresses)
                .any(|address| address.not_admitted)
        {
            self.not_admitted.lock().clone_from(&refused);
        }
        refused
            .or_else(|| self.not_admitted.lock().clone())
            .or_else(|| match self.standing() {
                Standing::CutOff if is_newcomer => Some(self.cut_off()),
                Standing::Undecided if is_newcomer && !sources.is_empty() => Some(format!(
                    "joining the cluster: {}",
                    why_alone(&sources, &cluster.refused_peers())
                )),
                Standing::CutOff | Standing::Undecided | Standing::Alone | Standing::Connected => None,
            })
    }

    /// Whether the member list has any other node. While this node is still joining, departed nodes do not count.
    fn has_company(&self) -> bool {
        let members = self.context.cluster().members().borrow().clone();
        members
            .iter()
            .filter(|member| self.is_joined() || !member.departed)
            .count()
            > 1
    }

    /// Waits until it is known whether this joining node is admitted to the cluster.
    pub async fn admission_decided(&self) {
        let cluster = self.context.cluster();
        let mut reach = cluster.reach();
        loop {
            let sources = cluster.discovery_status();
            let is_open = !self.has_company() && !sources.is_empty() && refused_by_all(&sources, false).is_none();
            if *reach.borrow_and_update() != Reach::Unknown && !(is_open && self.standing() == Standing::Undecided) {
                return;
            }
            let _ = tokio::time::timeout(UNDECIDED_POLL, reach.changed()).await;
        }
    }

    /// Builds the message that this node is cut off while others are alive, with the likely reason why it reaches none of them.
    pub(super) fn cut_off(&self) -> String {
        let cluster = self.context.cluster();
        let why = match cluster.members().borrow().len() {
            1 => why_alone(&cluster.discovery_status(), &cluster.refused_peers()),
            _ => UDP_REMEDY.to_owned(),
        };
        format!("cut off: the store shows other nodes alive, and none of them answers: {why}")
    }
}

const UDP_REMEDY: &str = "check that UDP is open both ways at the port of listen.peer";

/// The likeliest cause why a node has met no other, with its remedy.
fn why_alone(sources: &[SourceStatus], refused: &[RefusedPeer]) -> String {
    let recent = refused.iter().filter(|peer| peer.ago < REFUSAL_RECENT);
    let failing = sources
        .iter()
        .find_map(|source| Some((&source.source, source.last_error.as_ref()?)));
    let mut addresses = sources.iter().flat_map(|source| &source.addresses).peekable();
    if let Some(peer) = recent.min_by_key(|peer| peer.ago) {
        format!("{} was {}", peer.addr, peer.why)
    } else if let Some((source, why)) = failing {
        format!("{source}: {why}")
    } else if sources.is_empty() {
        "this node looks for nobody, and nobody has found it; set cluster.seeds or cluster.dns".to_owned()
    } else if addresses.peek().is_some() && addresses.all(|address| address.is_ourselves) {
        "cluster.seeds and cluster.dns lead to this node only; name other nodes there".to_owned()
    } else {
        "no seed has answered yet".to_owned()
    }
}

/// Returns the refusal from a peer that had admitted this node provisionally during an outage, if there is one. Without that outage the
/// node would never have become ready.
fn expelled(sources: &[SourceStatus]) -> Option<String> {
    let addresses = sources.iter().flat_map(|source| &source.addresses);
    addresses.filter(|address| address.not_admitted).find_map(|address| {
        let why = address
            .last_error
            .as_ref()
            .filter(|why| why.contains(ADMITTED_IN_DOUBT))?;
        let (addr, why) = (address.addr, why.trim_start_matches("refused, "));
        Some(format!("the cluster refuses this node, at {addr}: {why}"))
    })
}

/// Returns the reason why the cluster refuses this node, if enough addresses have refused it. Only addresses that this node dials count,
/// since its own configuration names them. Nodes that merely connect to it have no influence.
fn refused_by_all(sources: &[SourceStatus], was_ready: bool) -> Option<String> {
    let others = || {
        let addresses = sources.iter().flat_map(|source| &source.addresses);
        // A node that serves players has the database that they use, however many others have another.
        addresses.filter(move |address| !(address.is_ourselves || was_ready && address.not_admitted))
    };
    // A node with both an IPv4 and an IPv6 address counts once.
    let refusing = |is_ipv6: bool| {
        let refusing = others().filter(|address| address.refused && address.addr.is_ipv6() == is_ipv6);
        let mut addresses: Vec<_> = refusing.map(|address| address.addr).collect();
        addresses.sort_unstable();
        addresses.dedup();
        addresses.len()
    };
    let count = refusing(false).max(refusing(true));
    let needed = if was_ready { REFUSALS_THAT_COUNT } else { 1 };
    if count < needed {
        return None;
    }
    let first = others().find(|address| address.refused)?;
    let (addr, why) = (
        first.addr,
        first.last_error.as_deref().unwrap_or("it is of another one"),
    );
    let why = why.trim_start_matches("refused, ");
    Some(format!("the cluster refuses this node, at {addr}: {why}"))
}

#[cfg(test)]
mod tests {
    use rookery_gossip::{AddressStatus, SourceKind};

    use super::*;

    fn source(addresses: &[(&str, Option<bool>)]) -> SourceStatus {
        let addresses = addresses.iter().map(|(addr, refused)| AddressStatus {
            addr: addr.parse().unwrap(),
            is_ourselves: refused.is_none(),
            answered_by: None,
            answered_ago: None,
            last_error: refused.map(|refused| {
                if refused {
                    "refused, its secret is another one"
                } else {
                    "silent"
                }
                .into()
            }),
            refused: *refused == Some(true),
            not_admitted: false,
            failures: 1,
        });
        SourceStatus {
            source: "rookery:7701".into(),
            kind: SourceKind::Dns,
            addresses: addresses.collect(),
            last_error: None,
            failures: 0,
        }
    }

    #[test]
    fn a_node_that_comes_and_is_refused_is_shut_out() {
        let sources = [source(&[
            ("10.0.0.1:1", None),
            ("10.0.0.2:1", Some(false)),
            ("10.0.0.3:1", Some(true)),
        ])];
        let why = refused_by_all(&sources, false).unwrap();
        assert_eq!(
            why,
            "the cluster refuses this node, at 10.0.0.3:1: its secret is another one"
        );
    }

    #[test]
    fn a_node_that_has_met_nobody_names_the_likeliest_cause() {
        let refused = |ago| RefusedPeer {
            addr: "10.0.0.9:1".parse().unwrap(),
            why: "refused, its cluster is another one".into(),
            times: 1,
            ago,
        };
        let failing = [SourceStatus {
            last_error: Some("no such name".into()),
            ..source(&[])
        }];
        for (sources, refused, expected) in [
            (
                &failing[..],
                &[refused(Duration::ZERO)][..],
                "10.0.0.9:1 was refused, its cluster is another one",
            ),
            (&failing, &[refused(REFUSAL_RECENT)], "rookery:7701: no such name"),
            (&[], &[], "set cluster.seeds"),
            (&[source(&[("10.0.0.1:1", None)])], &[], "lead to this node only"),
        ] {
            let why = why_alone(sources, refused);
            assert!(why.contains(expected), "{why}");
        }
    }

    #[test]
    fn peers_with_another_database_shut_out_only_a_newcomer() {
        let mut sources = [source(&[("10.0.0.2:1", Some(true)), ("10.0.0.3:1", Some(true))])];
        sources[0]
            .addresses
            .iter_mut()
            .for_each(|address| address.not_admitted = true);
        assert_eq!(refused_by_all(&sources, true), None);
        assert!(refused_by_all(&sources, false).is_some());
    }

    #[test]
    fn a_first_node_alone_is_not() {
        assert_eq!(refused_by_all(&[], false), None);
        let silent = [source(&[("10.0.0.1:1", None), ("10.0.0.2:1", Some(false))])];
        assert_eq!(refused_by_all(&silent, false), None);
    }

    #[test]
    fn one_wrong_newcomer_does_not_shut_out_a_node_that_serves_players() {
        let one = source(&[("10.0.0.2:1", Some(true)), ("[fd00::2]:1", Some(true))]);
        assert_eq!(refused_by_all(&[one.clone(), one.clone()], true), None);
        let another = source(&[("10.0.0.3:1", Some(true))]);
        assert!(refused_by_all(&[one, another], true).is_some());
    }
}
