//! The smooth fields of a table over the last steps, for lag compensation. Only the owner has them.

use std::collections::VecDeque;
use std::sync::Arc;

use super::Replica;
use crate::bits::{Damaged, Reader, Writer};
use crate::rows::{read_key, write_key};
use crate::schema::{KeyKind, TableSchema};
use crate::table::{Key, Table};

/// The most samples of a table: two seconds at the highest tick rate, and as many syncs between ticks.
const SAMPLES_MAX: usize = 512;

/// The most keys and words in the samples of all tables. 10,000 rows with three smooth fields fit for a second at 20 Hz.
const WORDS_MAX: usize = 1 << 20;

/// How long a tick counts in a match without ticks.
const TICK_MS_WITHOUT_TICKS: f64 = 50.0;

/// A sample for each step that changed the table. Copies of a match share them.
#[derive(Debug, Clone, Default)]
pub(super) struct History {
    samples: VecDeque<Sample>,
    words: usize,
}

#[derive(Debug, Clone)]
struct Sample {
    at_ms: u64,
    /// Sorted, and shared with the sample before unless a row came or went.
    keys: Arc<[Key]>,
    words: Arc<[u32]>,
}

impl Sample {
    fn size(&self) -> usize {
        self.keys.len() + self.words.len()
    }

    fn row(&self, key: &Key) -> Option<&[u32]> {
        let index = self.keys.binary_search(key).ok()?;
        let width = self.words.len() / self.keys.len();
        Some(&self.words[index * width..][..width])
    }
}

impl History {
    fn record(&mut self, schema: &TableSchema, table: &Table, at_ms: u64, words_max: usize) {
        let keys = match self.samples.back() {
            Some(last) if table.reshaped != table.changed => Arc::clone(&last.keys),
            _ => table.children(0).map(|slot| table.row(slot).key.clone()).collect(),
        };
        let mut words = Vec::with_capacity(keys.len() * schema.layout.smooth.len());
        for slot in table.children(0) {
            words.extend(schema.layout.smooth.iter().map(|smooth| table.words(slot)[smooth.word]));
        }
        let words = words.into();
        self.push(Sample { at_ms, keys, words });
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
            for (index, word) in sample.words.iter().enumerate() {
                out.number(word.wrapping_sub(same.map_or(0, |before| before.words[index])) as i32);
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
            let words = (0..keys.len() * schema.layout.smooth.len()).map(|index| {
                let before = same.map_or(0, |before| before.words[index]);
                bits.number().map(|number| before.wrapping_add_signed(number))
            });
            let words = words.collect::<Result<_, _>>()?;
            history.push(Sample { at_ms, keys, words });
        }
        Ok(history)
    }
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

    /// On the owner: the smooth fields of a row as clients show them for a match time, or for the oldest time that is kept. Empty if the
    /// row did not exist then. The key is a word, or a text.
    pub fn past(&self, table: usize, key: &[u8], at_ms: f64, tick_hz: u32) -> Vec<f64> {
        self.blended(table, key, at_ms, tick_hz).unwrap_or_default()
    }

    fn blended(&self, table: usize, key: &[u8], at_ms: f64, tick_hz: u32) -> Option<Vec<f64>> {
        let (schema, samples) = (self.schema.tables().get(table)?, &self.histories[table].samples);
        let key = match schema.key {
            KeyKind::Text => Key::text(key),
            _ => Key::Int(i32::from_le_bytes(key.try_into().ok()?)),
        };
        let at_ms = at_ms.max(self.at_ms.saturating_sub(schema.history_ms.into()) as f64);
        let next = samples.partition_point(|sample| sample.at_ms as f64 <= at_ms).max(1);
        let before = samples.get(next - 1)?;
        let from = before.row(&key)?;
        let after = samples
            .get(next)
            .and_then(|after| Some((after.at_ms as f64, after.row(&key)?)));
        let (to, share) = after.map_or((from, 0.0), |(to_ms, to)| {
            let tick_ms = match tick_hz {
                0 => TICK_MS_WITHOUT_TICKS,
                hz => 1_000.0 / f64::from(hz),
            };
            let gap_ms = to_ms - before.at_ms as f64;
            let span_ms = if gap_ms > 1.5 * tick_ms { tick_ms } else { gap_ms };
            (to, (1.0 - (to_ms - at_ms) / span_ms).max(0.0))
        });
        let fields = schema.fields.iter().filter(|field| field.is_smooth);
        let values = fields.zip(from.iter().zip(to));
        let blend = values.map(|(field, (from, to))| field.blend(field.kind.read(*from), field.kind.read(*to), share));
        Some(blend.collect())
    }
}
