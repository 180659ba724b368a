//! Issues WebTransport tickets, and limits the connections that have not presented one yet.
//!
//! Invariants: a ticket is redeemed at most once, and not after it expires. Other clients cannot crowd a player out: an address gets two
//! connection slots for each ticket issued to it, whatever others do. One slot ends when the ticket is redeemed. The other lasts for the
//! ticket's whole lifetime, because Firefox first opens a speculative connection, which it neither uses nor closes.
//!
//! Pure.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::net::{IpAddr, Ipv6Addr};
use std::time::{Duration, Instant};

const TICKET_LASTS: Duration = Duration::from_secs(10);

/// The most tickets issued within `TICKET_LASTS`. Further sessions stay on their WebSockets.
const TICKETS_MAX: usize = 100_000;

/// How many pending connections one address may have without a ticket. `STRANGERS_MAX` is the limit for all addresses. These slots also
/// serve players whose datagrams come from a different address than their WebSocket.
const STRANGERS_OF_ADDRESS_MAX: usize = 16;
const STRANGERS_MAX: usize = 512;

/// With this many connections pending, a new one must validate its address, which costs it a round trip. It is half of one address's slots,
/// so spoofed packets cannot take them all.
const UNPROVEN_MAX: usize = STRANGERS_OF_ADDRESS_MAX / 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The connection is admitted, and holds a slot until [`Admission::leave`].
    Admit,
    ProveAddress,
    Refuse,
}

/// Tracks WebTransport tickets, and the connections that have not presented one yet. `T` is the value that a ticket redeems.
#[derive(Debug)]
pub(super) struct Admission<T> {
    /// The unredeemed tickets, each with its client's address and value. They are hashed with a secret key, so timing reveals nothing.
    tickets: HashMap<u128, (IpAddr, T)>,
    /// All tickets issued in the last [`TICKET_LASTS`], with their expiry times and addresses.
    issued: VecDeque<(Instant, u128, IpAddr)>,
    addresses: BTreeMap<IpAddr, Address>,
    pending: usize,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Address {
    /// The number of connection slots that this address has from its tickets.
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
    /// Registers a ticket for the client at `peer`. `None` if too many tickets are outstanding.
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

    /// Decides whether to admit a new connection. `is_proven` means that its sender has received a packet at its source address.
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

    /// Frees an admitted connection's slot, once it has presented its ticket or is gone.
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

/// The key under which an address is limited: the IPv4 address itself, or the IPv6 /64 network, since one subscriber has a whole /64.
pub(crate) fn network_of(peer: IpAddr) -> IpAddr {
    match peer.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests;
