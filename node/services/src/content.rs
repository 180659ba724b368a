//! Shared content: items, skills or help texts that matches read at any moment and operators write now and then. Each node keeps a full
//! replica of the store's rows (`store::content`) in memory.
//!
//! [`Replica`] does no IO and decides when to read the database; `task` does the reading. Invariants: while the replica is updated
//! incrementally, no value goes back to an older version; and a replica that has read up to a version lacks nothing below it. A write is
//! announced to all nodes, and a node that misses the announcement finds the new version within [`COMPARE_EVERY_MS`].

#![deny(clippy::disallowed_methods)]

// The driver has a clock.
#[allow(clippy::disallowed_methods)]
mod task;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

pub use self::task::{Content, GROUP};
use rookery_store::{ContentPage, ContentRow, content_cost};

/// How often a node compares its replica of the content with the database. It must catch up on a missed announcement within 10 s.
pub(crate) const COMPARE_EVERY_MS: u64 = 5_000;

/// The delay before retrying a failed read of content from the database.
pub(crate) const AGAIN_MS: u64 = 500;

/// The most content values in one database read. With the default limit of 256 KiB for a value, a page has at most 16 MiB.
pub(crate) const PAGE_LEN: u32 = 64;

/// A value of shared content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    pub content_type: Arc<str>,
    pub value: Bytes,
    pub version: u64,
    pub updated_at_ms: u64,
}

/// All content as of a version.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Snapshot {
    collections: BTreeMap<String, BTreeMap<String, Item>>,
    /// Everything up to this version is included.
    version: u64,
    /// The version up to which the database had purged its records of deletions when this snapshot's first page was read.
    swept_at_start: u64,
    bytes: u64,
    items: u64,
}

/// How much a collection holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    pub items: u64,
    pub bytes: u64,
}

impl Snapshot {
    pub(crate) fn get(&self, collection: &str, key: &str) -> Option<&Item> {
        self.collections.get(collection)?.get(key)
    }

    pub fn version(&self) -> u64 {
        self.version
    }

    /// The number of values, and the bytes that count against the limit.
    pub fn size(&self) -> Size {
        Size {
            items: self.items,
            bytes: self.bytes,
        }
    }

    /// The collections that have values, in order.
    pub fn collections(&self) -> impl Iterator<Item = (&str, Size)> {
        self.collections.iter().map(|(name, items)| {
            let bytes = items.iter().map(|(key, item)| content_cost(name, key, &item.value));
            let size = Size {
                items: items.len() as u64,
                bytes: bytes.sum(),
            };
            (name.as_str(), size)
        })
    }

    /// Values of a collection whose keys begin with `prefix` and come after `after`, in key order.
    pub fn scan<'a>(
        &'a self,
        collection: &str,
        prefix: &'a str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = (&'a str, &'a Item)> {
        let from = match after {
            Some(after) if after >= prefix => Bound::Excluded(after),
            Some(_) | None => Bound::Included(prefix),
        };
        let items = self.collections.get(collection).into_iter();
        items
            .flat_map(move |items| items.range::<str, _>((from, Bound::Unbounded)))
            .take_while(move |(key, _)| key.starts_with(prefix))
            .map(|(key, item)| (key.as_str(), item))
    }

    /// Applies one database row to the snapshot. Returns whether the value changed.
    fn apply(&mut self, row: ContentRow) -> bool {
        self.version = self.version.max(row.version);
        let present = self.get(&row.collection, &row.key);
        if present.is_some_and(|item| item.version >= row.version) {
            return false;
        }
        let was = present.map(|item| content_cost(&row.collection, &row.key, &item.value));
        if let Some(was) = was {
            self.items -= 1;
            self.bytes -= was;
        }
        let Some(value) = row.value else {
            if let Some(items) = self.collections.get_mut(&row.collection) {
                items.remove(&row.key);
                if items.is_empty() {
                    self.collections.remove(&row.collection);
                }
            }
            return was.is_some();
        };
        self.items += 1;
        self.bytes += content_cost(&row.collection, &row.key, &value);
        let item = Item {
            content_type: row.content_type.into(),
            value,
            version: row.version,
            updated_at_ms: row.updated_at_ms,
        };
        self.collections
            .entry(row.collection)
            .or_default()
            .insert(row.key, item);
        true
    }

    /// The collection and key of every value that differs between the two snapshots.
    fn differences(&self, other: &Self) -> Vec<(String, String)> {
        let mut found = Vec::new();
        for (one, another) in [(self, other), (other, self)] {
            for (collection, items) in &one.collections {
                for (key, item) in items {
                    let there = another.get(collection, key);
                    // A key that both have is compared in the first turn only.
                    let is_new = there.is_none() || (std::ptr::eq(one, self) && there != Some(item));
                    if is_new {
                        found.push((collection.clone(), key.clone()));
                    }
                }
            }
        }
        found
    }
}

/// An event that drives the content replica's state machine.
#[derive(Debug)]
pub enum Input {
    Wake,
    /// A node has announced that it wrote this version.
    Announced {
        version: u64,
    },
    /// The answer to [`Effect::Read`].
    Page(ContentPage),
    /// The database read for [`Effect::Read`] failed.
    Failed,
}

/// What the driver must do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Read the changes after a version, at most [`PAGE_LEN`] values. One read is under way at a time.
    Read { after: u64 },
    /// A value was changed or deleted: notify matches. Values that are read at the start of the node are not reported.
    Changed { collection: String, key: String },
}

/// A state machine that keeps this node's in-memory snapshot of shared content in sync with the database.
#[derive(Debug, Default)]
pub struct Replica {
    snapshot: Snapshot,
    /// A second snapshot that is read from the beginning and replaces the first when it is complete. It is needed when the database has
    /// purged records of deletions that this node has not read, or when an older database was restored.
    replacement: Option<Snapshot>,
    is_loaded: bool,
    is_reading: bool,
    /// The highest content version that any node has announced.
    announced: u64,
    announced_at_read: u64,
    due_ms: u64,
    /// Whether the last read failed. Announcements then start no read, so that they cannot shorten the retry delay.
    is_failing: bool,
}

impl Replica {
    pub(crate) fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Whether all content has been loaded at least once.
    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// Takes one input, and appends what the driver must do.
    pub(crate) fn step(&mut self, now_ms: u64, input: Input, out: &mut Vec<Effect>) {
        match input {
            Input::Wake => {
                if now_ms >= self.due_ms {
                    self.read(out);
                }
            }
            Input::Announced { version } => {
                self.announced = self.announced.max(version);
                if self.announced > self.snapshot.version && !self.is_failing {
                    self.read(out);
                }
            }
            Input::Page(page) => {
                self.is_reading = false;
                self.is_failing = false;
                self.page(now_ms, page, out);
            }
            Input::Failed => {
                self.is_reading = false;
                self.is_failing = true;
                self.due_ms = now_ms + AGAIN_MS;
            }
        }
    }

    /// When [`Input::Wake`] is due if nothing else comes first; none while a read is under way.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        (!self.is_reading).then_some(self.due_ms)
    }

    /// Schedules a full reload because the database has lost writes, so a version number may now refer to another value. No read may be in
    /// progress; the next [`Input::Wake`] starts one.
    fn start_over(&mut self) {
        (self.replacement, self.due_ms) = (Some(Snapshot::default()), 0);
    }

    /// The snapshot that pages are applied to.
    fn destination(&mut self) -> &mut Snapshot {
        self.replacement.as_mut().unwrap_or(&mut self.snapshot)
    }

    fn read(&mut self, out: &mut Vec<Effect>) {
        if !self.is_reading {
            self.is_reading = true;
            self.announced_at_read = self.announced;
            let after = self.destination().version;
            out.push(Effect::Read { after });
        }
    }

    fn page(&mut self, now_ms: u64, page: ContentPage, out: &mut Vec<Effect>) {
        let ContentPage { head, rows } = page;
        let is_last = rows.len() < PAGE_LEN as usize;
        let destination = self.destination();
        if destination.version == 0 {
            destination.swept_at_start = head.swept;
        }
        let is_older_database = destination.version > head.last;
        let missed_deletions = head.swept > destination.version.max(destination.swept_at_start);
        if is_older_database || missed_deletions {
            self.replacement = Some(Snapshot::default());
            return self.read(out);
        }
        let mut changed = Vec::new();
        for row in rows {
            let name = (row.collection.clone(), row.key.clone());
            if destination.apply(row) {
                changed.push(name);
            }
        }
        if is_last {
            destination.version = destination.version.max(head.last);
        }
        if is_last && let Some(replacement) = self.replacement.take() {
            changed = self.snapshot.differences(&replacement);
            self.snapshot = replacement;
        }
        if self.is_loaded && self.replacement.is_none() {
            out.extend(
                changed
                    .into_iter()
                    .map(|(collection, key)| Effect::Changed { collection, key }),
            );
        }
        self.is_loaded |= is_last;
        // A version that was announced during the read may be missing in the
        // page. One that was announced before and is missing does not exist.
        let is_behind = self.announced > self.announced_at_read && self.announced > self.snapshot.version;
        if !is_last || is_behind {
            return self.read(out);
        }
        self.announced = self.snapshot.version;
        self.due_ms = now_ms + COMPARE_EVERY_MS;
    }
}
