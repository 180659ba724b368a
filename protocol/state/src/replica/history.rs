//! Keeps the recent values of a table's smooth (interpolated) fields, for lag compensation. Only the owner has this history.
//!
//! A replay recomputes past values, so recordings made by 0.2.0 need that version's results ([`Replica::past_by_table`]). Both algorithms
//! use the same samples, which are kept and dropped as in 0.2.0.

use std::collections::VecDeque;
use std::sync::Arc;

use super::Replica;
use super::sample::{Age, Sample};
use crate::bits::{Damaged, Reader, Writer};
use crate::rows::{read_key, write_key};
use crate::schema::{KeyKind, TableSchema};
use crate::table::{Key, Table};

/// The maximum number of samples in a table's history: two seconds at the highest tick rate, plus as many syncs between ticks.
const SAMPLES_MAX: usize = 512;

/// The most keys and 32-bit values in all tables' histories together: one second of 10,000 rows with three smooth fields at 20 Hz.
const WORDS_MAX: usize = 1 << 20;

/// The maximum number of keys in one call of [`Replica::past_of_many`].
const KEYS_MAX: usize = 64;

/// The tick length that interpolation assumes for a match without ticks.
const TICK_MS_WITHOUT_TICKS: f64 = 50.0;

/// A table's history for lag compensation: one sample for each update that changed the table. Clones of a match share the samples.
#[derive(Debug, Clone, Default)]
pub(super) struct History {
    samples: VecDeque<Sample>,
    words: usize,
}

impl History {
    fn record(&mut self, schema: &TableSchema, table: &Table, at_ms: u64, words_max: usize) {
        self.push(Sample::of(schema, table, at_ms, self.samples.back()));
        while let Some(second) = self.samples.get(1)
            && (second.at_ms + u64::from(schema.history_ms) <= at_ms
                || self.samples.len() > SAMPLES_MAX
                || self.words > words_max)
        {
            self.words -= self.samples.pop_front().map_or(0, |oldest| oldest.size());
        }
    }

    fn push(&mut self, sample: Sample) {
        self.words += sample.size();
        self.samples.push_back(sample);
    }

    pub(super) fn write(&self, out: &mut Writer, kind: KeyKind) {
        out.count(self.samples.len());
        let mut before: Option<&Sample> = None;
        for sample in &self.samples {
            out.varint(sample.at_ms);
            let same = before.filter(|before| before.keys == sample.keys);
            out.bit(same.is_some());
            if same.is_none() {
                out.count(sample.keys.len());
                sample.keys.iter().for_each(|key| write_key(out, kind, key));
            }
            let mut earlier = same.into_iter().flat_map(Sample::words);
            for word in sample.words() {
                out.number(word.wrapping_sub(earlier.next().unwrap_or(0)) as i32);
            }
            before = Some(sample);
        }
    }

    pub(super) fn read(bits: &mut Reader<'_>, schema: &TableSchema) -> Result<History, Damaged> {
        let (mut history, count) = (History::default(), bits.count()?);
        if count > if schema.history_ms > 0 { SAMPLES_MAX } else { 0 } {
            return Err(Damaged("a history is too long"));
        }
        for _ in 0..count {
            let (at_ms, is_same) = (bits.varint()?, bits.bit()?);
            let same = history.samples.back().filter(|_| is_same);
            let keys: Arc<[Key]> = match same {
                Some(before) => Arc::clone(&before.keys),
                None => (0..bits.count()?)
                    .map(|_| read_key(bits, schema.key))
                    .collect::<Result<_, _>>()?,
            };
            let mut earlier = same.into_iter().flat_map(Sample::words);
            let words = (0..keys.len() * schema.layout.smooth.len()).map(|_| bits.number());
            let words = words.map(move |number| Ok(earlier.next().unwrap_or(0).wrapping_add_signed(number?)));
            let words = words.collect::<Result<Vec<u32>, Damaged>>()?;
            let ages = ages_by_words(history.samples.back(), at_ms, &keys, &words);
            history.push(Sample::new(at_ms, keys, &words, &ages));
        }
        Ok(history)
    }

    /// Encodes each row's age (the time since its last change) in every sample. The first sample has the ages as numbers. Later samples
    /// only say whether the row is new, changed or unchanged.
    pub(super) fn write_ages(&self, out: &mut Writer) {
        for (number, sample) in self.samples.iter().enumerate() {
            for index in 0..sample.keys.len() {
                out.count(match sample.age(index) {
                    Age::NEW => 2,
                    Age::CHANGED => 0,
                    Age(ms) if number == 0 => 2 + usize::from(ms),
                    Age(_) => 1,
                });
            }
        }
    }

    pub(super) fn read_ages(&mut self, bits: &mut Reader<'_>) -> Result<(), Damaged> {
        let mut before: Option<&Sample> = None;
        for sample in &mut self.samples {
            let ages = (0..sample.keys.len()).map(|index| match bits.count()? {
                0 => Ok(Age::CHANGED),
                1 => (before.and_then(|before| Some(before.age_at(before.find(&sample.keys, index)?, sample.at_ms))))
                    .ok_or(Damaged("a row rests that was not there")),
                2 => Ok(Age::NEW),
                more => Ok(Age::CHANGED.later(more as u64 - 2)),
            });
            let (ages, words) = (ages.collect::<Result<Vec<_>, _>>()?, Vec::from_iter(sample.words()));
            *sample = Sample::new(sample.at_ms, Arc::clone(&sample.keys), &words, &ages);
            before = Some(sample);
        }
        Ok(())
    }

    /// Returns a row's values before and after `at_ms`, and how far a client has interpolated between them. `None` if the row was later
    /// replaced by another with the same key.
    fn by_row(&self, shown: usize, key: &Key, at_ms: f64, tick_ms: f64) -> Option<Way<'_>> {
        let before = self.samples.get(shown)?;
        let index = before.keys.binary_search(key).ok()?;
        let mut change = None;
        for later in self.samples.range(shown + 1..) {
            match later.find(&before.keys, index).map(|at| (later.age(at), at)) {
                Some((Age::NEW, _)) => return None,
                Some((Age::CHANGED, at)) => change = change.or_else(|| Some((later.at_ms, later.words_at(at)))),
                Some(_) | None => {}
            }
        }
        let since_ms = before.at_ms.saturating_sub(before.age(index).ms().into());
        Some(way((since_ms, before.words_at(index)), change, at_ms, tick_ms))
    }

    /// Like [`History::by_row`], but treats each sample as a change of every row.
    fn by_table(&self, shown: usize, key: &Key, at_ms: f64, tick_ms: f64) -> Option<Way<'_>> {
        let before = self.samples.get(shown)?;
        let after = (self.samples.get(shown + 1)).and_then(|after| Some((after.at_ms, after.row(key)?)));
        Some(way((before.at_ms, before.row(key)?), after, at_ms, tick_ms))
    }
}

/// An interpolation in progress: a row's start values, its end values, and the fraction completed.
type Way<'a> = (&'a [u32], &'a [u32], f64);

/// Computes the interpolation at `at_ms` between a row's last change and its next one, by the clients' rule in docs/reference/protocol.md.
fn way<'a>((from_ms, from): (u64, &'a [u32]), next: Option<(u64, &'a [u32])>, at_ms: f64, tick_ms: f64) -> Way<'a> {
    let Some((to_ms, to)) = next else {
        return (from, from, 0.0);
    };
    let gap_ms = to_ms as f64 - from_ms as f64;
    let span_ms = if gap_ms > 1.5 * tick_ms { tick_ms } else { gap_ms };
    (from, to, (1.0 - (to_ms as f64 - at_ms) / span_ms).max(0.0))
}

/// Infers each row's age (time since its last change) by comparing its smooth fields with the previous sample. 0.2.0 stored no ages.
fn ages_by_words(before: Option<&Sample>, at_ms: u64, keys: &Arc<[Key]>, words: &[u32]) -> Vec<Age> {
    let age = |index| {
        let (before, at, width) = (before?, before?.find(keys, index)?, words.len() / keys.len());
        Some(match *before.words_at(at) == words[index * width..][..width] {
            true => before.age_at(at, at_ms),
            false => Age::CHANGED,
        })
    };
    (0..keys.len()).map(|index| age(index).unwrap_or(Age::NEW)).collect()
}

impl Replica {
    pub(super) fn record_history(&mut self) {
        let schemas = self.schema.tables();
        for ((schema, table), history) in schemas.iter().zip(&self.tables).zip(&mut self.histories) {
            if schema.history_ms > 0 && (table.changed == self.step || history.samples.is_empty()) {
                let words_max = WORDS_MAX / schemas.iter().filter(|schema| schema.history_ms > 0).count();
                history.record(schema, table, self.at_ms, words_max);
            }
        }
    }

    /// On the owner: returns a row's smooth fields as clients display them at the match time `at_ms`, clamped to the oldest time kept.
    /// Empty if the row did not exist then, even if an earlier row had the same key. `key` is a 32-bit integer or text.
    pub fn past(&self, table: usize, key: &[u8], at_ms: f64, tick_hz: u32) -> Vec<f64> {
        (self.blended((table, key), at_ms, tick_hz, History::by_row)).map_or_else(Vec::new, Vec::from_iter)
    }

    /// Concatenates the results of [`Replica::past`] for up to 64 keys that are 32-bit integers. A missing row yields a single NaN.
    pub fn past_of_many(&self, table: usize, keys: &[u8], at_ms: f64, tick_hz: u32) -> Vec<f64> {
        let mut all = Vec::with_capacity(4 * KEYS_MAX);
        for key in keys.chunks(4).take(KEYS_MAX) {
            match self.blended((table, key), at_ms, tick_hz, History::by_row) {
                Some(values) => all.extend(values),
                None => all.push(f64::NAN),
            }
        }
        all
    }

    /// Computes [`Replica::past`] as version 0.2.0 did, for replaying its recordings. It identifies rows only by key, and interpolates
    /// between changes of the whole table.
    pub fn past_by_table(&self, table: usize, key: &[u8], at_ms: f64, tick_hz: u32) -> Vec<f64> {
        (self.blended((table, key), at_ms, tick_hz, History::by_table)).map_or_else(Vec::new, Vec::from_iter)
    }

    fn blended(
        &self,
        (table, key): (usize, &[u8]),
        at_ms: f64,
        tick_hz: u32,
        way_of: impl for<'a> Fn(&'a History, usize, &Key, f64, f64) -> Option<Way<'a>>,
    ) -> Option<impl Iterator<Item = f64>> {
        let (schema, history) = (self.schema.tables().get(table)?, &self.histories[table]);
        let key = match schema.key {
            KeyKind::Text => Key::text(key),
            _ => Key::Int(i32::from_le_bytes(key.try_into().ok()?)),
        };
        let tick_ms = match tick_hz {
            0 => TICK_MS_WITHOUT_TICKS,
            hz => 1_000.0 / f64::from(hz),
        };
        let at_ms = at_ms.max(self.at_ms.saturating_sub(schema.history_ms.into()) as f64);
        let next = history.samples.partition_point(|sample| sample.at_ms as f64 <= at_ms);
        let (from, to, share) = way_of(history, next.saturating_sub(1), &key, at_ms, tick_ms)?;
        let fields = schema.fields.iter().filter(|field| field.is_smooth);
        let values = fields.zip(from.iter().zip(to));
        Some(values.map(move |(field, (from, to))| field.blend(field.kind.read(*from), field.kind.read(*to), share)))
    }
}
