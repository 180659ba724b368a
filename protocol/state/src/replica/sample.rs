//! Stores a sample for lag compensation: the smooth (interpolated) fields of all of a table's rows after one update. Chunks of unchanged
//! rows are shared with the previous sample.

use std::sync::Arc;

use crate::schema::TableSchema;
use crate::table::{Key, Slot, Table};

const CHUNK_ROWS: usize = 128;

#[derive(Debug, Clone)]
pub(super) struct Sample {
    pub(super) at_ms: u64,
    /// The rows' keys, sorted. They are shared with the previous sample unless a row was added or removed.
    pub(super) keys: Arc<[Key]>,
    /// The number of 32-bit values in each row.
    width: usize,
    chunks: Arc<[Chunk]>,
}

#[derive(Debug, Clone)]
struct Chunk {
    rows: Arc<Rows>,
    /// The time to add to the chunk's row ages, which date from an earlier sample. `None` if the ages are current for this sample.
    rested_ms: Option<u64>,
}

#[derive(Debug, Clone)]
struct Rows {
    words: Vec<u32>,
    ages: Vec<Age>,
}

/// The milliseconds from a row's last change to a sample, up to [`Age::MAX`], or [`Age::NEW`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Age(pub(super) u16);

impl Age {
    /// Marks a row that was added by the update that this sample records.
    pub(super) const NEW: Age = Age(u16::MAX);
    pub(super) const CHANGED: Age = Age(0);
    /// The cap on a row's age, in milliseconds. It exceeds 1.5 times the longest tick.
    const MAX: u16 = 2_000;

    pub(super) fn ms(self) -> u16 {
        if self == Self::NEW { 0 } else { self.0 }
    }

    pub(super) fn later(self, by_ms: u64) -> Age {
        Age(by_ms.saturating_add(self.ms().into()).min(Self::MAX.into()) as u16)
    }
}

impl Sample {
    pub(super) fn new(at_ms: u64, keys: Arc<[Key]>, words: &[u32], ages: &[Age]) -> Sample {
        let width = words.len() / keys.len().max(1);
        let chunks = ages.chunks(CHUNK_ROWS).enumerate().map(|(number, ages)| Chunk {
            rows: Arc::new(Rows {
                words: words[number * CHUNK_ROWS * width..][..ages.len() * width].to_vec(),
                ages: ages.to_vec(),
            }),
            rested_ms: None,
        });
        Sample {
            at_ms,
            keys,
            width,
            chunks: chunks.collect(),
        }
    }

    /// Takes a sample of a table's smooth fields, after the update that last changed the table.
    pub(super) fn of(schema: &TableSchema, table: &Table, at_ms: u64, before: Option<&Sample>) -> Sample {
        let same = before.filter(|_| table.reshaped != table.changed);
        let few = same.zip(table.few_touched_after(table.changed.saturating_sub(1)));
        if let Some(sample) = few.and_then(|(before, changed)| before.followed(schema, table, at_ms, changed)) {
            return sample;
        }
        let keys = match same {
            Some(before) => Arc::clone(&before.keys),
            None => table.children(0).map(|slot| table.row(slot).key.clone()).collect(),
        };
        let mut words = Vec::with_capacity(keys.len() * schema.layout.smooth.len());
        let (mut ages, mut at) = (Vec::with_capacity(keys.len()), 0);
        let new_from = table.order.len().saturating_sub(table.added);
        for slot in table.children(0).take(keys.len()) {
            let row = table.row(slot);
            words.extend(schema.layout.smooth.iter().map(|smooth| table.words(slot)[smooth.word]));
            let rested = |before: &Sample| {
                at += before.keys[at..].iter().take_while(|key| **key < row.key).count();
                (before.keys.get(at) == Some(&row.key)).then(|| before.age_at(at, at_ms))
            };
            ages.push(if table.place(slot) as usize >= new_from {
                Age::NEW
            } else if row.changed == table.changed {
                Age::CHANGED
            } else {
                before.and_then(rested).unwrap_or(Age::NEW)
            });
        }
        // The history of a damaged snapshot may have more keys than its table.
        words.resize(keys.len() * schema.layout.smooth.len(), 0);
        ages.resize(keys.len(), Age::NEW);
        Sample::new(at_ms, keys, &words, &ages)
    }

    /// Builds the next sample from this one, given that only the rows in `changed` differ. `None` if this sample lacks one of them.
    fn followed(&self, schema: &TableSchema, table: &Table, at_ms: u64, changed: &[Slot]) -> Option<Sample> {
        let (mut chunks, passed_ms) = (self.chunks.to_vec(), at_ms.saturating_sub(self.at_ms));
        for chunk in &mut chunks {
            chunk.rested_ms = Some(passed_ms.saturating_add(chunk.rested_ms.unwrap_or(0)));
        }
        for slot in changed {
            let index = self.keys.binary_search(&table.row(*slot).key).ok()?;
            let (chunk, at) = (&mut chunks[index / CHUNK_ROWS], index % CHUNK_ROWS);
            let rows = Arc::make_mut(&mut chunk.rows);
            if let Some(rested_ms) = chunk.rested_ms.take() {
                rows.ages.iter_mut().for_each(|age| *age = age.later(rested_ms));
            }
            rows.ages[at] = Age::CHANGED;
            for (word, smooth) in rows.words[at * self.width..].iter_mut().zip(&schema.layout.smooth) {
                *word = table.words(*slot)[smooth.word];
            }
        }
        Some(Sample {
            at_ms,
            keys: Arc::clone(&self.keys),
            width: self.width,
            chunks: chunks.into(),
        })
    }

    /// Returns the sample's size, as the number of its keys and 32-bit values.
    pub(super) fn size(&self) -> usize {
        self.keys.len() * (1 + self.width)
    }

    /// Returns the 32-bit values of all rows, in key order.
    pub(super) fn words(&self) -> impl Iterator<Item = u32> {
        self.chunks.iter().flat_map(|chunk| &chunk.rows.words).copied()
    }

    pub(super) fn row(&self, key: &Key) -> Option<&[u32]> {
        Some(self.words_at(self.keys.binary_search(key).ok()?))
    }

    pub(super) fn words_at(&self, index: usize) -> &[u32] {
        &self.chunks[index / CHUNK_ROWS].rows.words[index % CHUNK_ROWS * self.width..][..self.width]
    }

    /// Returns this sample's index of the key `keys[index]`, where `keys` comes from another sample.
    pub(super) fn find(&self, keys: &Arc<[Key]>, index: usize) -> Option<usize> {
        match Arc::ptr_eq(&self.keys, keys) || self.keys.get(index) == Some(&keys[index]) {
            true => Some(index),
            false => self.keys.binary_search(&keys[index]).ok(),
        }
    }

    pub(super) fn age(&self, index: usize) -> Age {
        let chunk = &self.chunks[index / CHUNK_ROWS];
        let age = chunk.rows.ages[index % CHUNK_ROWS];
        chunk.rested_ms.map_or(age, |rested_ms| age.later(rested_ms))
    }

    /// Returns the age (the time since its last change) that a row will have at `at_ms` if it does not change.
    pub(super) fn age_at(&self, index: usize, at_ms: u64) -> Age {
        self.age(index).later(at_ms.saturating_sub(self.at_ms))
    }
}
