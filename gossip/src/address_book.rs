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

/// How long a life that did not answer is left alone: 0.2 s after the first time, doubling up to 5 s.
pub(crate) const BACKOFF_MIN: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// The most addresses that are kept of what a life states, and of where it was found.
const ADDRESSES_MAX: usize = 8;

#[derive(Debug)]
struct Entry {
    gossip_addr: SocketAddr,
    stated: Vec<SocketAddr>,
    /// The stated addresses that lead to the node from any socket, unlike a NAT's mapping for one flow.
    open: Vec<SocketAddr>,
    /// Where dials of this node have met it, the latest first.
    found: Vec<SocketAddr>,
    answered: Option<SocketAddr>,
    /// The addresses that are known to be its own while it is connected.
    holds: Vec<SocketAddr>,
    /// The owner has let it in, and has not been told to look again.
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
    /// Enters a life that gossip has brought, with the addresses that it states, separated by spaces.
    pub(crate) fn hear(&mut self, life: &Life, gossip_addr: SocketAddr, stated: Option<&str>) {
        let entry = self.enter(life, gossip_addr);
        let Some(stated) = stated else { return };
        let stated = list(stated);
        if stated != entry.stated {
            (entry.stated, entry.not_before) = (stated, Time::ZERO);
        }
    }

    /// Takes the addresses of which a life states that they lead to it from any socket.
    pub(crate) fn hear_open(&mut self, life: &Life, open: &str) {
        if let Some(entry) = self.entries.get_mut(life) {
            entry.open = list(open);
        }
    }

    /// The best address of a life, if it leads there from any socket.
    pub(crate) fn open_address(&self, life: &Life) -> Option<SocketAddr> {
        let (entry, best) = (self.entries.get(life)?, *self.ways(life).first()?);
        entry.open.contains(&best).then_some(best)
    }

    /// Notes a life's new control connection, whose other end is at `addr`.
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

    /// Notes another address at which a connected life has answered.
    pub(crate) fn also_at(&mut self, life: &Life, addr: SocketAddr) {
        if let Some(entry) = self.entries.get_mut(life) {
            put_first(&mut entry.found, addr);
            put_first(&mut entry.holds, addr);
        }
    }

    /// Notes that a life has no control connection any more, and returns the addresses that it held.
    pub(crate) fn disconnected(&mut self, life: &Life) -> Vec<SocketAddr> {
        let entry = self.entries.get_mut(life);
        entry.map(|entry| std::mem::take(&mut entry.holds)).unwrap_or_default()
    }

    /// Notes a dial that came to nothing. `jitter` is around 1.
    pub(crate) fn failed(&mut self, now: Time, life: &Life, why: String, jitter: f64) {
        if let Some(entry) = self.entries.get_mut(life) {
            let wait = BACKOFF_MIN.saturating_mul(1 << entry.failures.min(10)).min(BACKOFF_MAX);
            entry.failures = entry.failures.saturating_add(1);
            (entry.not_before, entry.last_error) = (now + wait.mul_f64(jitter), Some(why));
        }
    }

    /// Makes the owner be asked again before the node is let in.
    pub(crate) fn ask_again(&mut self, node: &NodeId) {
        for (_, entry) in self.entries.iter_mut().filter(|(life, _)| life.node == *node) {
            entry.is_admitted = false;
        }
    }

    /// Forgets the lives that are neither connected nor wanted.
    pub(crate) fn retain(&mut self, is_wanted: impl Fn(&Life) -> bool) {
        self.entries
            .retain(|life, entry| !entry.holds.is_empty() || is_wanted(life));
    }

    pub(crate) fn knows(&self, life: &Life) -> bool {
        self.entries.contains_key(life)
    }

    /// Whether the owner need not be asked about the life.
    pub(crate) fn is_admitted(&self, life: &Life) -> bool {
        self.entries.get(life).is_some_and(|entry| entry.is_admitted)
    }

    /// Whether the life is being left alone after failures.
    pub(crate) fn is_backed_off(&self, now: Time, life: &Life) -> bool {
        self.entries.get(life).is_some_and(|entry| now < entry.not_before)
    }

    /// Why the last dial failed, unless there has been a connection since.
    pub(crate) fn last_error(&self, life: &Life) -> Option<&str> {
        self.entries.get(life)?.last_error.as_deref()
    }

    /// Every address that leads to a connected life.
    pub(crate) fn held(&self) -> impl Iterator<Item = (SocketAddr, &Life)> {
        let entries = self.entries.iter();
        entries.flat_map(|(life, entry)| entry.holds.iter().map(move |addr| (*addr, life)))
    }

    pub(crate) fn holder(&self, addr: SocketAddr) -> Option<&Life> {
        self.held().find_map(|(held, life)| (held == addr).then_some(life))
    }

    /// Where to dial a life now. Addresses are reused, as among containers, so those of other connected nodes are left out.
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
