//! A bounded queue that serves client addresses round-robin.
//!
//! Invariants: each address's items leave in order, and its first item waits for at most one item of each other address. A full queue drops
//! the newest item of the address that has the most.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;

pub(super) struct AddressQueue<T> {
    /// The addresses that have items, in round-robin order. They are few enough for a linear search.
    lines: VecDeque<Line<T>>,
    len_max: usize,
    next: u64,
}

struct Line<T> {
    address: IpAddr,
    items: BTreeMap<Entry, T>,
}

/// The id of a queued item. A later item has a greater id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry(u64);

impl<T> AddressQueue<T> {
    pub(super) fn new(len_max: usize) -> Self {
        Self {
            lines: VecDeque::new(),
            len_max,
            next: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.lines.iter().map(|line| line.items.len()).sum()
    }

    /// Adds an item. If the queue is full, one item is dropped, which may be the new one.
    pub(super) fn push(&mut self, address: IpAddr, item: T) -> Entry {
        let entry = Entry(self.next);
        self.next += 1;
        if let Some(line) = self.lines.iter_mut().find(|line| line.address == address) {
            line.items.insert(entry, item);
        } else {
            let items = BTreeMap::from([(entry, item)]);
            self.lines.push_back(Line { address, items });
        }
        let newest = |line: &Line<T>| Some((line.items.len(), *line.items.last_key_value()?.0));
        if self.len() > self.len_max
            && let Some((_, dropped)) = self.lines.iter().filter_map(newest).max()
        {
            self.remove(dropped);
        }
        entry
    }

    /// Takes the item whose turn it is.
    pub(super) fn pop(&mut self) -> Option<T> {
        let mut line = self.lines.pop_front()?;
        let (_, item) = line.items.pop_first().expect("no line is empty");
        if !line.items.is_empty() {
            self.lines.push_back(line);
        }
        Some(item)
    }

    /// Drops an item, if it still waits.
    pub(super) fn remove(&mut self, entry: Entry) {
        self.lines.retain_mut(|line| {
            line.items.remove(&entry);
            !line.items.is_empty()
        });
    }
}
