//! Whether players may be sent to this node, and if not, why. Load balancers (`/readyz`), clients that open a session
//! and `rookery status` all get the same answer.

use rookery_base::clock::boot_ms;
use rookery_gossip::SourceStatus;

use super::member::LocalMember;
use super::roll::Standing;

/// A node that was ready before must be refused by this many addresses before it believes that it is shut out. With
/// one, a single misconfigured newcomer could stop a node that serves players alone.
const REFUSALS_THAT_COUNT: usize = 2;

impl LocalMember {
    /// The reason why no players should be sent here. None if they may be.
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
            Some(
                "cut off: the store shows other nodes alive, and none of them answers (is listen.peer open for UDP?)"
                    .into(),
            )
        } else if self.unsupported_for_ms().is_some() {
            Some("cut off: it reaches neither the store nor a majority of the nodes".into())
        } else {
            None
        }
    }

    /// Notes whether this node's lease has ended for lack of both the store and a majority.
    pub fn set_unsupported(&self, is_unsupported: bool) {
        *self.unsupported_since_ms.lock() = is_unsupported.then(boot_ms);
    }

    /// For how long this node has had neither the store nor a majority, beyond the term that its lease allows for that.
    pub fn unsupported_for_ms(&self) -> Option<u64> {
        self.unsupported_since_ms
            .lock()
            .map(|since_ms| boot_ms().saturating_sub(since_ms))
    }

    /// What is wrong with a node that still accepts players: the store does not answer, or takes no writes. Matches continue without it.
    pub fn impairment(&self) -> Option<String> {
        self.context.store().fault().map(|fault| format!("the store {fault}"))
    }

    /// The reason why the cluster refuses this node, if it does. A node that sees other members is part of a cluster,
    /// whoever else refuses it.
    pub fn shut_out(&self) -> Option<String> {
        let cluster = self.context.cluster();
        if cluster.members().borrow().len() > 1 {
            return None;
        }
        refused_by_all(&cluster.discovery_status(), self.is_joined())
    }
}

/// Counts only addresses that this node dials, which its own configuration names. Nodes that merely connect to it have
/// no influence.
fn refused_by_all(sources: &[SourceStatus], was_ready: bool) -> Option<String> {
    let others = || {
        let addresses = sources.iter().flat_map(|source| &source.addresses);
        addresses.filter(|address| !address.is_ourselves)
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
