//! Where each life of a node may be dialled, and when again after a failure. Pure.
//!
//! An address is no identity. Containers share one bridge address, a hosts file maps a node's name to loopback, and addresses change
//! under running nodes. So everything is kept by life, and an address counts when it has answered. The order is:
//! 1. the address of the life's last connection, unless its operator has set one;
//! 2. what it states in gossip (`own_address.rs`), and where this node's own dials have found it;
//! 3. the address in its certificate, which it guessed or resolved at its start.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::collision::Begun;
use crate::identity::{Life, NodeId};
use crate::quic::greeting::Sight;
use crate::suspicion::Time;

/// The initial backoff after a failed dial to a peer. It doubles with each failure, up to 5 s.
pub(crate) const BACKOFF_MIN: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// The most addresses kept per peer in each list: those it publishes, and those at which it was found.
const ADDRESSES_MAX: usize = 8;

#[derive(Debug)]
struct Entry {
    gossip_addr: SocketAddr,
    stated: Vec<SocketAddr>,
    /// The peer's published addresses that reach it from any socket, unlike a NAT mapping for a single flow.
    open: Vec<SocketAddr>,
    /// The addresses at which this node's dials have reached the peer, most recent first.
    found: Vec<SocketAddr>,
    answered: Option<SocketAddr>,
    /// The addresses known to belong to the peer, while it is connected.
    holds: Vec<SocketAddr>,
    /// Whether the application has admitted this peer (`Inbound::admit`), and no recheck was requested since.
    is_admitted: bool,
    failures: u32,
    not_before: Time,
    last_error: Option<String>,
}

#[derive(Debug, Default)]
pub(crate) struct AddressBook {
    entries: BTreeMap<Life, Entry>,
}

impl AddressBook {
    /// Records a peer learned from gossip. `stated` has the addresses that it publishes, separated by spaces.
    pub(crate) fn hear(&mut self, life: &Life, gossip_addr: SocketAddr, stated: Option<&str>) {
        let entry = self.enter(life, gossip_addr);
        let Some(stated) = stated else { return };
        let stated = list(stated);
        if stated != entry.stated {
            (entry.stated, entry.not_before) = (stated, Time::ZERO);
        }
    }

    /// Records the addresses that a peer publishes as reachable from any socket.
    pub(crate) fn hear_open(&mut self, life: &Life, open: &str) {
        if let Some(entry) = self.entries.get_mut(life) {
            entry.open = list(open);
        }
    }

    /// Returns a peer's best address, if that address is reachable from any socket.
    pub(crate) fn open_address(&self, life: &Life) -> Option<SocketAddr> {
        let (entry, best) = (self.entries.get(life)?, *self.ways(life).first()?);
        entry.open.contains(&best).then_some(best)
    }

    /// Records a new control connection to a peer, whose remote end is `addr`.
    pub(crate) fn connected(
        &mut self,
        life: &Life,
        gossip_addr: SocketAddr,
        (addr, begun): (SocketAddr, Begun),
        sight: Sight,
    ) {
        let entry = self.enter(life, gossip_addr);
        (entry.failures, entry.not_before, entry.last_error) = (0, Time::ZERO, None);
        entry.is_admitted = true;
        if sight.is_guess {
            // Both connections use one socket, so the data connection passes every NAT and firewall that this one has passed.
            entry.answered = Some(addr);
        }
        put_first(&mut entry.holds, addr);
        if begun == Begun::ByUs {
            put_first(&mut entry.found, addr);
        }
    }

    /// Records another address at which a connected peer has answered.
    pub(crate) fn also_at(&mut self, life: &Life, addr: SocketAddr) {
        if let Some(entry) = self.entries.get_mut(life) {
            put_first(&mut entry.found, addr);
            put_first(&mut entry.holds, addr);
        }
    }

    /// Records that a peer has lost its control connection, and returns the addresses that belonged to it.
    pub(crate) fn disconnected(&mut self, life: &Life) -> Vec<SocketAddr> {
        let entry = self.entries.get_mut(life);
        entry.map(|entry| std::mem::take(&mut entry.holds)).unwrap_or_default()
    }

    /// Records a failed dial, and starts the backoff. `jitter` is a factor around 1.
    pub(crate) fn failed(&mut self, now: Time, life: &Life, why: String, jitter: f64) {
        if let Some(entry) = self.entries.get_mut(life) {
            let wait = BACKOFF_MIN.saturating_mul(1 << entry.failures.min(10)).min(BACKOFF_MAX);
            entry.failures = entry.failures.saturating_add(1);
            (entry.not_before, entry.last_error) = (now + wait.mul_f64(jitter), Some(why));
        }
    }

    /// Clears a node's cached admission, so that `Inbound::admit` is called again before it is let in.
    pub(crate) fn ask_again(&mut self, node: &NodeId) {
        for (_, entry) in self.entries.iter_mut().filter(|(life, _)| life.node == *node) {
            entry.is_admitted = false;
        }
    }

    /// Drops the entries of peers that are neither connected nor selected by `is_wanted`.
    pub(crate) fn retain(&mut self, is_wanted: impl Fn(&Life) -> bool) {
        self.entries
            .retain(|life, entry| !entry.holds.is_empty() || is_wanted(life));
    }

    pub(crate) fn knows(&self, life: &Life) -> bool {
        self.entries.contains_key(life)
    }

    /// Whether the peer is already admitted, so that `Inbound::admit` need not be called.
    pub(crate) fn is_admitted(&self, life: &Life) -> bool {
        self.entries.get(life).is_some_and(|entry| entry.is_admitted)
    }

    /// Whether dials to this peer are in backoff after failures.
    pub(crate) fn is_backed_off(&self, now: Time, life: &Life) -> bool {
        self.entries.get(life).is_some_and(|entry| now < entry.not_before)
    }

    /// Why the last dial failed, unless there has been a connection since.
    pub(crate) fn last_error(&self, life: &Life) -> Option<&str> {
        self.entries.get(life)?.last_error.as_deref()
    }

    /// Returns every address known to belong to a connected peer, with that peer.
    pub(crate) fn held(&self) -> impl Iterator<Item = (SocketAddr, &Life)> {
        let entries = self.entries.iter();
        entries.flat_map(|(life, entry)| entry.holds.iter().map(move |addr| (*addr, life)))
    }

    pub(crate) fn holder(&self, addr: SocketAddr) -> Option<&Life> {
        self.held().find_map(|(held, life)| (held == addr).then_some(life))
    }

    /// Returns the addresses at which to dial a peer, best first. Those of other connected nodes are left out, since addresses get reused,
    /// as among containers.
    pub(crate) fn ways(&self, life: &Life) -> Vec<SocketAddr> {
        let Some(entry) = self.entries.get(life) else {
            return Vec::new();
        };
        let (first, rest) = entry.stated.split_first().unwrap_or((&entry.gossip_addr, &[]));
        let all = entry.answered.iter().chain([first]).chain(&entry.found).chain(rest);
        let mut ways = Vec::new();
        for addr in all.chain([&entry.gossip_addr]) {
            let is_free = entry.holds.contains(addr) || self.holder(*addr).is_none();
            if is_free && !ways.contains(addr) {
                ways.push(*addr);
            }
        }
        ways
    }

    fn enter(&mut self, life: &Life, gossip_addr: SocketAddr) -> &mut Entry {
        self.entries.entry(life.clone()).or_insert(Entry {
            gossip_addr,
            stated: Vec::new(),
            open: Vec::new(),
            found: Vec::new(),
            answered: None,
            holds: Vec::new(),
            is_admitted: false,
            failures: 0,
            not_before: Time::ZERO,
            last_error: None,
        })
    }
}

fn list(stated: &str) -> Vec<SocketAddr> {
    stated
        .split(' ')
        .filter_map(|addr| addr.parse().ok())
        .take(ADDRESSES_MAX)
        .collect()
}

fn put_first(addresses: &mut Vec<SocketAddr>, addr: SocketAddr) {
    addresses.retain(|other| *other != addr);
    addresses.insert(0, addr);
    addresses.truncate(ADDRESSES_MAX);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(host: u8) -> SocketAddr {
        ([10, 0, 0, host], 7701).into()
    }

    fn life(node: &str) -> Life {
        Life {
            node: node.parse().unwrap(),
            generation: 1,
        }
    }

    fn sight(is_guess: bool) -> Sight {
        let you_at = at(0);
        Sight { you_at, is_guess }
    }

    fn hosts(book: &AddressBook, node: &str) -> Vec<u8> {
        let host = |addr: &SocketAddr| (0..=255).find(|host| at(*host) == *addr).unwrap();
        book.ways(&life(node)).iter().map(host).collect()
    }

    #[test]
    fn a_guess_never_replaces_an_address_that_works_though_all_nodes_guess_the_same() {
        let mut book = AddressBook::default();
        book.connected(&life("a"), at(99), (at(1), Begun::ByThem), sight(true));
        book.connected(&life("b"), at(99), (at(2), Begun::ByUs), sight(true));
        book.hear(&life("a"), at(99), Some("10.0.0.99:7701"));
        book.hear(&life("c"), at(99), Some("10.0.0.3:7701 nonsense 10.0.0.99:7701"));
        assert_eq!(
            ["a", "b", "c"].map(|node| hosts(&book, node)),
            [[1, 99], [2, 99], [3, 99]]
        );
        // Its address changes.
        book.disconnected(&life("a"));
        book.connected(&life("a"), at(99), (at(11), Begun::ByThem), sight(true));
        assert_eq!(hosts(&book, "a"), [11, 99]);
    }

    #[test]
    fn an_address_that_an_operator_has_set_comes_first_unless_it_is_another_nodes() {
        let mut book = AddressBook::default();
        book.connected(&life("a"), at(1), (at(51), Begun::ByUs), sight(false));
        book.connected(&life("b"), at(51), (at(2), Begun::ByThem), sight(false));
        assert_eq!((hosts(&book, "a"), hosts(&book, "b")), (vec![1, 51], vec![]));
        assert_eq!(book.disconnected(&life("a")), [at(51)]);
        assert_eq!(hosts(&book, "b"), [51]);
    }

    #[test]
    fn a_nats_mapping_is_not_asked_whether_the_port_is_closed() {
        let mut book = AddressBook::default();
        book.connected(&life("a"), at(99), (at(1), Begun::ByThem), sight(true));
        book.hear_open(&life("a"), "10.0.0.99:7701");
        assert_eq!(book.open_address(&life("a")), None);
        book.hear_open(&life("a"), "10.0.0.99:7701 10.0.0.1:7701");
        assert_eq!(book.open_address(&life("a")), Some(at(1)));
    }

    #[test]
    fn a_life_that_did_not_answer_is_left_alone_for_a_while() {
        let mut book = AddressBook::default();
        book.hear(&life("a"), at(1), None);
        book.failed(Time::ZERO, &life("a"), "silent".into(), 1.0);
        assert!(book.is_backed_off(Time::ZERO, &life("a")) && !book.is_backed_off(BACKOFF_MIN, &life("a")));
    }
}
