//! A simulated node: its clock, its lease, which peers it considers dead, and its state for each match.

use crate::audit::Audit;
use crate::lease::{Lease, Moment};
use crate::owner::Keeps;
use crate::quorum::{Support, Witness};
use crate::testing::{Host, Life};
use crate::watch::{Terms, Watch};

use super::world::{EARLY_MS, Event};

/// The index of the in-memory match. It is never saved, needs no lease, and gets a backup only in order to move to another node.
pub(super) const MEMORY_MATCH: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Running {
    Yes,
    /// The node is paused and keeps its memory. Messages to it are queued.
    Paused,
    No,
}

/// What a node believes of another one.
#[derive(Debug, Clone, Copy)]
pub(super) struct Peer {
    pub(super) life: Life,
    pub(super) heard_ms: u64,
    pub(super) is_dead: bool,
}

/// The request for the lease that is in progress.
#[derive(Debug, Clone, Copy)]
pub(super) struct LeaseAsk {
    pub(super) asked_ms: u64,
    /// If this request reads the rows to check a lease renewal: when that renewal was requested.
    pub(super) checks_ms: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Node {
    pub(super) me: Life,
    pub(super) running: Running,
    pub(super) until_ms: u64,
    /// How far the node's clock started ahead of the simulation's. `clock_ppm` sets how its rate differs.
    clock_ahead_ms: u64,
    clock_ppm: u64,
    pub(super) lease: Lease,
    pub(super) lease_ask: Option<LeaseAsk>,
    /// Until when the node's lease lets its matches run and send (the fence is open).
    pub(super) open_until_ms: u64,
    pairs_longer_ms: u64,
    pub(super) is_registered: bool,
    pub(super) watch: Watch<Life>,
    pub(super) support: Support<u8>,
    pub(super) witness: Witness<Life>,
    /// The nodes that this node will name as its witnesses, which can vouch for it during a database outage.
    pub(super) witnesses: Vec<u8>,
    pub(super) ask_witnesses_ms: u64,
    pub(super) audit: Audit<usize>,
    /// For each match that this node has taken over: when it next tries to rebuild the match from its replica.
    pub(super) rebuilt_ms: Vec<u64>,
    pub(super) read_at_ms: u64,
    pub(super) peers: Vec<Peer>,
    pub(super) hosts: Vec<Host>,
    pub(super) compiled_at_ms: u64,
    pub(super) waiting: Vec<Event>,
}

impl Node {
    pub(super) fn new(me: Life, terms: Terms, clock: (u64, u64), nodes: u8, matches: usize) -> Self {
        let peer = |name| Peer {
            life: (name, 1),
            heard_ms: 0,
            is_dead: false,
        };
        let mut node = Self {
            me,
            running: Running::Yes,
            until_ms: 0,
            clock_ahead_ms: clock.0,
            clock_ppm: clock.1,
            lease: Lease::new(0, terms.node),
            lease_ask: None,
            open_until_ms: 0,
            pairs_longer_ms: terms.pair_lease_ms - terms.node.lasts_ms,
            is_registered: true,
            watch: Watch::new(terms),
            support: Support::new(me.0, EARLY_MS, 0),
            witness: Witness::new(EARLY_MS, terms.node.margin_ms),
            witnesses: Vec::new(),
            ask_witnesses_ms: 0,
            audit: Audit::default(),
            rebuilt_ms: vec![0; matches],
            read_at_ms: 0,
            peers: (0..nodes).map(peer).collect(),
            hosts: (0..matches)
                .map(|index| Host {
                    keeps: if index == MEMORY_MATCH {
                        Keeps::Nothing
                    } else {
                        Keeps::Backup
                    },
                    is_slow: true,
                    ..Host::new(me)
                })
                .collect(),
            compiled_at_ms: 0,
            waiting: Vec::new(),
        };
        node.begin_lease(terms, node.clock_ms(0));
        node
    }

    /// Starts the node's lease after its registration. `asked_ms` is when the registration was requested.
    pub(super) fn begin_lease(&mut self, terms: Terms, asked_ms: u64) {
        self.lease = Lease::new(asked_ms, terms.node);
        self.open_until_ms = self.lease.until_ms();
    }

    /// Starts the node again, with nothing in its memory.
    pub(super) fn restart(&mut self, now_ms: u64, terms: Terms, compile_ms: u64) {
        let me = (self.me.0, self.me.1 + 1);
        let (nodes, matches) = (self.peers.len() as u8, self.hosts.len());
        let mut peers = std::mem::take(&mut self.peers);
        peers
            .iter_mut()
            .for_each(|peer| (peer.heard_ms, peer.is_dead) = (now_ms, false));
        *self = Self::new(me, terms, (self.clock_ahead_ms, self.clock_ppm), nodes, matches);
        self.open_until_ms = 0;
        self.peers = peers;
        self.is_registered = false;
        self.read_at_ms = now_ms;
        self.compiled_at_ms = now_ms + compile_ms;
        self.hosts
            .iter_mut()
            .for_each(|host| host.is_compiled = compile_ms == 0);
    }

    pub(super) fn clock_ms(&self, now_ms: u64) -> u64 {
        self.clock_ahead_ms + now_ms + now_ms * self.clock_ppm / 1_000_000
    }

    /// Makes the node's clock jump ahead by `by_ms`.
    pub(super) fn jump(&mut self, by_ms: u64) {
        self.clock_ahead_ms += by_ms;
    }

    /// Converts simulation time into the `Moment` (local time and lease state) that the state machines of match `index` take.
    pub(super) fn moment(&self, now_ms: u64, index: usize) -> Moment {
        let clock_ms = self.clock_ms(now_ms);
        match index {
            MEMORY_MATCH => Moment::without_lease(clock_ms),
            _ => Moment::under_lease(
                clock_ms,
                self.open_until_ms,
                self.pairs_longer_ms,
                self.support.until_ms(),
            ),
        }
    }

    /// Whether this node believes that the given generation of a node has died or been superseded.
    pub(super) fn is_gone(&self, life: Life) -> bool {
        let peer = self.peers[usize::from(life.0)];
        life != self.me && (peer.life.1 > life.1 || peer.life == life && peer.is_dead)
    }
}
