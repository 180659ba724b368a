//! Decides who gets the next of a few places, such as connections to the database.
//!
//! Waiters go by their time of arrival plus their player's lag, which grows with what the player has used of late. So light users are
//! served in order, before heavy ones, and nobody waits for ever. Leases go before all.
//!
//! Invariants: no bound of [`Sizes`] is exceeded, and no place stays free that a waiter may have.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::PlayerId;

/// How many places there are, and who may hold how many. Each bound is at most the one before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sizes {
    pub all: usize,
    /// For everything but leases.
    pub ordinary: usize,
    /// For all players together.
    pub players: usize,
    /// For one player.
    pub each: usize,
}

impl Sizes {
    /// Sizes for connections to the database. One is kept for leases, one for the node and for sign-ins, and a player gets half of the rest.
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

    /// Sizes that keep no place for anybody.
    pub fn shared(all: usize, each: usize) -> Self {
        Self {
            all,
            ordinary: all,
            players: all,
            each: each.clamp(1, all.max(1)),
        }
    }
}

/// Who asks for a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Contender {
    Lease,
    Node,
    Player(PlayerId),
}

/// One request for a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    at_ns: u64,
    pub(super) number: u64,
    contender: Contender,
}

/// The places, and those who wait for one.
#[derive(Debug)]
pub(super) struct FairQueue {
    sizes: Sizes,
    /// Only contenders who hold a place or wait.
    lines: BTreeMap<Contender, Line>,
    /// The first waiter of each player who may hold another place, by its rank.
    ready: BTreeSet<(u64, Entry)>,
    held: usize,
    next: u64,
}

/// The requests of one contender.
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

    /// Adds a waiter that counts as having arrived at `at_ns`. `lag_ns` is its contender's from now on.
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

    /// Gives back the place of an entry, or ends its wait.
    pub(super) fn leave(&mut self, entry: Entry, lag_ns: u64) {
        self.change(entry.contender, |line| {
            line.lag_ns = lag_ns;
            if !line.waiting.remove(&entry) {
                line.held -= 1;
            }
        });
    }

    /// Gives a place to the next waiter, if there is one for it. Call it after each change until it returns none.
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

    /// Changes a line, and keeps `ready` and `held` true.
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
    /// The first waiter, with its rank.
    fn first(&self) -> Option<(u64, Entry)> {
        self.waiting.first().map(|entry| (entry.at_ns + self.lag_ns, *entry))
    }
}

#[cfg(test)]
mod tests;
