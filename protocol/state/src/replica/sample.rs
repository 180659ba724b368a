//! The smooth fields of all rows of a table after one step. A sample shares the chunks in which no row has changed with the one before.

use std::sync::Arc;

use crate::schema::TableSchema;
use crate::table::{Key, Slot, Table};

const CHUNK_ROWS: usize = 128;

#[derive(Debug, Clone)]
pub(super) struct Sample {
    pub(super) at_ms: u64,
    /// Sorted, and shared with the sample before unless a row came or went.
    pub(super) keys: Arc<[Key]>,
    /// The words of a row.
    width: usize,
    chunks: Arc<[Chunk]>,
}

#[derive(Debug, Clone)]
struct Chunk {
    rows: Arc<Rows>,
    /// The time since the earlier sample whose ages it has; none if they are this sample's.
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
    /// The sample's step has added the row.
    pub(super) const NEW: Age = Age(u16::MAX);
    pub(super) const CHANGED: Age = Age(0);
    /// Longer than one and a half of the longest ticks.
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

    /// The sample of a table after the step that last changed it.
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

    /// The next sample, in which only these rows have changed. None if this one lacks one of them.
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

    /// The number of its keys and words.
    pub(super) fn size(&self) -> usize {
        self.keys.len() * (1 + self.width)
    }

    /// The words of all rows.
    pub(super) fn words(&self) -> impl Iterator<Item = u32> {
        self.chunks.iter().flat_map(|chunk| &chunk.rows.words).copied()
    }

    pub(super) fn row(&self, key: &Key) -> Option<&[u32]> {
        Some(self.words_at(self.keys.binary_search(key).ok()?))
    }

    pub(super) fn words_at(&self, index: usize) -> &[u32] {
        &self.chunks[index / CHUNK_ROWS].rows.words[index % CHUNK_ROWS * self.width..][..self.width]
    }

    /// Where this sample has the key that is at an index of other keys.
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

    /// The age that a row has at a later time if it does not change.
    pub(super) fn age_at(&self, index: usize, at_ms: u64) -> Age {
        self.age(index).later(at_ms.saturating_sub(self.at_ms))
    }
}
