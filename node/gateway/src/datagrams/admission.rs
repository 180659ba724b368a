//! Tickets, and the room for connections that have shown none yet.
//!
//! Invariants: a ticket is redeemed at most once, and not after its time. Strangers cannot take a player's room: an address has two places for
//! each ticket that was given to it, whatever the others do. One ends when the ticket is redeemed. The other lasts the ticket's whole time,
//! because Firefox first opens a speculative connection, which it neither uses nor closes.
//!
//! Pure.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::net::{IpAddr, Ipv6Addr};
use std::time::{Duration, Instant};

const TICKET_LASTS: Duration = Duration::from_secs(10);

/// The most tickets of that time. Further sessions stay on their sockets.
const TICKETS_MAX: usize = 100_000;

/// The places for connections from addresses without a ticket, of one address and of all. They are also for players whose datagrams come
/// from another address than their socket.
const STRANGERS_OF_ADDRESS_MAX: usize = 16;
const STRANGERS_MAX: usize = 512;

/// With so many connections under way a new one must prove its address, which costs it a round trip. It is half of the places of an
/// address, so forged packets cannot take them all.
const UNPROVEN_MAX: usize = STRANGERS_OF_ADDRESS_MAX / 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It has a place until [`Admission::leave`].
    Admit,
    ProveAddress,
    Refuse,
}

/// `T` is what a ticket opens.
#[derive(Debug)]
pub(super) struct Admission<T> {
    /// Hashed with a secret key, so the time of a look-up tells nothing about the tickets.
    tickets: HashMap<u128, (IpAddr, T)>,
    /// All tickets of the last [`TICKET_LASTS`], with their ends and their addresses.
    issued: VecDeque<(Instant, u128, IpAddr)>,
    addresses: BTreeMap<IpAddr, Address>,
    pending: usize,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Address {
    /// The places that its tickets give it.
    places: usize,
    pending: usize,
}

impl<T> Default for Admission<T> {
    fn default() -> Self {
        Self {
            tickets: HashMap::new(),
            issued: VecDeque::new(),
            addresses: BTreeMap::new(),
            pending: 0,
        }
    }
}

impl<T> Admission<T> {
    /// Notes a ticket for the client at `peer`. None if there are too many.
    pub(super) fn issue(&mut self, now: Instant, ticket: u128, peer: IpAddr, opens: T) -> Option<()> {
        self.expire(now);
        (self.issued.len() < TICKETS_MAX).then(|| {
            self.issued.push_back((now + TICKET_LASTS, ticket, peer));
            self.tickets.insert(ticket, (peer, opens));
            self.change(peer, |address| address.places += 2);
        })
    }

    pub(super) fn redeem(&mut self, now: Instant, ticket: u128) -> Option<T> {
        self.expire(now);
        self.remove(ticket)
    }

    /// Decides about a new connection. `is_proven` says that its sender has received a packet at that address.
    pub(super) fn arrive(&mut self, now: Instant, peer: IpAddr, is_proven: bool) -> Verdict {
        self.expire(now);
        let Address { places, pending } = *self.addresses.get(&network_of(peer)).unwrap_or(&Address::default());
        let has_room =
            pending < places || (pending < places + STRANGERS_OF_ADDRESS_MAX && self.pending < STRANGERS_MAX);
        if !has_room {
            Verdict::Refuse
        } else if !is_proven && self.pending >= UNPROVEN_MAX {
            Verdict::ProveAddress
        } else {
            self.pending += 1;
            self.change(peer, |address| address.pending += 1);
            Verdict::Admit
        }
    }

    /// An admitted connection has shown its ticket, or is gone.
    pub(super) fn leave(&mut self, peer: IpAddr) {
        self.pending -= 1;
        self.change(peer, |address| address.pending -= 1);
    }

    fn expire(&mut self, now: Instant) {
        while let Some((_, ticket, peer)) = self.issued.pop_front_if(|(until, ..)| *until <= now) {
            self.change(peer, |address| address.places -= 1);
            self.remove(ticket);
        }
    }

    fn remove(&mut self, ticket: u128) -> Option<T> {
        let (peer, opens) = self.tickets.remove(&ticket)?;
        self.change(peer, |address| address.places -= 1);
        Some(opens)
    }

    fn change(&mut self, peer: IpAddr, change: impl FnOnce(&mut Address)) {
        let network = network_of(peer);
        let address = self.addresses.entry(network).or_default();
        change(address);
        if *address == Address::default() {
            self.addresses.remove(&network);
        }
    }
}

/// One subscriber has a whole /64 of IPv6.
pub(crate) fn network_of(peer: IpAddr) -> IpAddr {
    match peer.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests;
