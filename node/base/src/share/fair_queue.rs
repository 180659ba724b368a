//! Decides which waiter gets the next permit (place) for a scarce resource, such as a database connection.
//!
//! Waiters are ordered by their arrival time plus their player's lag, a penalty that grows with the player's recent usage. So light users
//! are served in order, before heavy ones, and nobody starves. Work on the node's lease goes first.
//!
//! Invariants: no limit in [`Sizes`] is exceeded, and no permit stays free if a waiter may have it.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::PlayerId;

/// The number of permits (places) in a fair queue, and how many each kind of user may hold. Each limit is at most the one before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sizes {
    pub all: usize,
    /// The most permits that all work together may hold, not counting work on the node's lease.
    pub ordinary: usize,
    /// The most permits that all players together may hold.
    pub players: usize,
    /// The most permits that one player may hold.
    pub each: usize,
}

impl Sizes {
    /// Returns the limits for a pool of `all` database connections. One is reserved for leases, and one for the node's own work and
    /// sign-ins. A single player may hold half of the rest.
    pub fn of_connections(all: usize) -> Self {
        // Of two connections none can be spared: a component may take the other for long.
        let but_one = |count: usize| if count > 2 { count - 1 } else { count };
        let (ordinary, players) = (but_one(all), but_one(but_one(all)));
        Self {
            all,
            ordinary,
            players,
            each: (players / 2).max(1),
        }
    }

    /// Returns limits that reserve none of the `all` permits. One player may hold `each`.
    pub fn shared(all: usize, each: usize) -> Self {
        Self {
            all,
            ordinary: all,
            players: all,
            each: each.clamp(1, all.max(1)),
        }
    }
}

/// Who is asking for a permit: lease work, the node's other work, or a player.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Contender {
    Lease,
    Node,
    Player(PlayerId),
}

/// One request for a permit in the fair queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    at_ns: u64,
    pub(super) number: u64,
    contender: Contender,
}

/// Tracks who holds the permits of a scarce resource and who waits for one, and picks the next waiter.
#[derive(Debug)]
pub(super) struct FairQueue {
    sizes: Sizes,
    /// The requests of each contender that holds a permit or waits for one. Idle contenders are removed.
    lines: BTreeMap<Contender, Line>,
    /// The first waiter of each player who is below the per-player limit, ordered by rank (arrival time plus the player's lag).
    ready: BTreeSet<(u64, Entry)>,
    held: usize,
    next: u64,
}

/// The waiting requests of one contender, such as a player, and the number of permits that it holds.
#[derive(Debug, Default)]
struct Line {
    held: usize,
    lag_ns: u64,
    waiting: BTreeSet<Entry>,
}

impl FairQueue {
    pub(super) fn new(sizes: Sizes) -> Self {
        Self {
            sizes,
            lines: BTreeMap::new(),
            ready: BTreeSet::new(),
            held: 0,
            next: 0,
        }
    }

    /// Adds a waiter with the arrival time `at_ns`, and sets its contender's lag (the penalty for recent usage) to `lag_ns`.
    pub(super) fn enter(&mut self, contender: Contender, at_ns: u64, lag_ns: u64) -> Entry {
        self.next += 1;
        let entry = Entry {
            at_ns,
            number: self.next,
            contender,
        };
        self.change(contender, |line| {
            line.lag_ns = lag_ns;
            line.waiting.insert(entry);
        });
        entry
    }

    /// Releases the entry's permit, or removes the entry from the queue if it is still waiting.
    pub(super) fn leave(&mut self, entry: Entry, lag_ns: u64) {
        self.change(entry.contender, |line| {
            line.lag_ns = lag_ns;
            if !line.waiting.remove(&entry) {
                line.held -= 1;
            }
        });
    }

    /// Grants a permit to the next waiter, if one is available to it. Call this after each change until it returns `None`.
    pub(super) fn grant(&mut self) -> Option<Entry> {
        let entry = self.next_in_turn()?;
        self.change(entry.contender, |line| {
            line.waiting.remove(&entry);
            line.held += 1;
        });
        Some(entry)
    }

    fn next_in_turn(&self) -> Option<Entry> {
        if self.held >= self.sizes.all {
            return None;
        }
        let (lease, node) = (self.lines.get(&Contender::Lease), self.lines.get(&Contender::Node));
        if let Some((_, entry)) = lease.and_then(Line::first) {
            return Some(entry);
        }
        let ordinary = self.held - lease.map_or(0, |line| line.held);
        if ordinary >= self.sizes.ordinary {
            return None;
        }
        let of_players = ordinary - node.map_or(0, |line| line.held);
        let player = self.ready.first().filter(|_| of_players < self.sizes.players);
        let firsts = node.and_then(Line::first).into_iter().chain(player.copied());
        firsts.min().map(|(_, entry)| entry)
    }

    /// Applies `change` to a contender's `Line`, and keeps the `ready` set and the `held` count consistent with it.
    fn change(&mut self, contender: Contender, change: impl FnOnce(&mut Line)) {
        let (line, each) = (self.lines.entry(contender).or_default(), self.sizes.each);
        let is_player = matches!(contender, Contender::Player(_));
        let ready = |line: &Line| line.first().filter(|_| is_player && line.held < each);
        if let Some(first) = ready(line) {
            self.ready.remove(&first);
        }
        self.held -= line.held;
        change(line);
        self.held += line.held;
        self.ready.extend(ready(line));
        if line.held == 0 && line.waiting.is_empty() {
            self.lines.remove(&contender);
        }
    }
}

impl Line {
    /// Returns the first waiter and its rank: its arrival time plus the contender's lag.
    fn first(&self) -> Option<(u64, Entry)> {
        self.waiting.first().map(|entry| (entry.at_ns + self.lag_ns, *entry))
    }
}

#[cfg(test)]
mod tests;
