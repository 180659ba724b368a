//! Holds a match's whole synced state, on its owner and on its gateways. The owner computes steps (state updates) from the rows that the
//! guest writes (`diff`), and gateways apply them. A gateway that misses a step restarts from a snapshot (`snapshot`).
//!
//! A step contains the previous `seq` and its own, the match time, the seats whose last applied input has changed, and all tables in the
//! frame format.
//!
//! Invariant: a replica that applies all steps has the owner's rows, in the owner's order.

mod diff;
mod history;
mod put;
mod sample;
mod snapshot;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use serde_json::Value;

use self::diff::Differ;
use self::history::History;
pub use self::put::{Fault, Puts};
use crate::bits::{Damaged, Reader, Writer};
use crate::rows::{Decoder, Observer};
use crate::schema::{Schema, TableSchema};
use crate::table::{Key, RowRef, Table};
use crate::wire::Kind;
use crate::{Seat, values};

/// Why a replica could not apply a step (a state update).
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StepError {
    /// The update is not the next one in sequence. The replica is unchanged, and needs a snapshot.
    #[error("the step does not follow the replica's last one")]
    Gap,
    /// The update is corrupt. The replica must be discarded.
    #[error(transparent)]
    Damaged(#[from] Damaged),
}

/// The size of one table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableSize {
    pub name: String,
    pub rows: usize,
    /// The size of the table's rows, in the format in which the guest writes them.
    pub bytes: usize,
    /// The table's size in bytes in a state update, averaged over the last few dozen updates.
    pub step_bytes: usize,
}

/// A match's whole synced state: all rows, and for each seat the last input that they reflect.
#[derive(Debug, Clone)]
pub struct Replica {
    pub(crate) schema: Arc<Schema>,
    pub(crate) tables: Vec<Table>,
    /// For each known seat, the number of its last input that the state reflects.
    inputs: BTreeMap<Seat, u64>,
    seq: u64,
    at_ms: u64,
    /// The number of updates applied to this replica. It is local, and never serialized.
    pub(crate) step: u64,
    /// On a gateway: the bytes of the last state update. `last_bits` has each table's bit range in them.
    pub(crate) last: Vec<u8>,
    pub(crate) last_bits: Vec<Range<usize>>,
    /// On the owner: each table's history, for lag compensation. `differ` has the caches that speed up the next diff.
    histories: Vec<History>,
    differ: Differ,
}

impl Replica {
    /// An empty state: the root has zeros, and no other table has rows. Its `seq` is 0 until the first step.
    pub fn new(schema: Arc<Schema>) -> Replica {
        let mut replica = Self::without_root(schema);
        replica.tables[0].add(RowRef::default(), Key::NONE);
        replica
    }

    fn without_root(schema: Arc<Schema>) -> Replica {
        let count = schema.tables().len();
        Replica {
            tables: schema.tables().iter().map(Table::new).collect(),
            inputs: BTreeMap::new(),
            seq: 0,
            at_ms: 0,
            step: 1,
            last: Vec::new(),
            last_bits: vec![0..0; count],
            histories: vec![History::default(); count],
            differ: Differ::new(count),
            schema,
        }
    }

    pub fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    /// Returns the output `seq` of the last state update. Two replicas of a match with the same `seq` are equal.
    pub fn seq(&self) -> u64 {
        self.seq
    }

    /// Returns the match time of the last state update.
    pub fn at_ms(&self) -> u64 {
        self.at_ms
    }

    /// Returns the number of the seat's last input that the state reflects. `None` if the seat was taken after the last update.
    pub fn input_of(&self, seat: Seat) -> Option<u64> {
        self.inputs.get(&seat).copied()
    }

    /// The seats that the state knows, in order.
    pub fn seats(&self) -> impl Iterator<Item = Seat> {
        self.inputs.keys().copied()
    }

    /// The whole state as JSON, hidden rows and viewers included.
    pub fn value(&self) -> Value {
        values::state(&self.schema, &self.tables, true)
    }

    /// The number of rows in all tables.
    pub fn rows(&self) -> usize {
        self.tables.iter().map(|table| table.order.len()).sum()
    }

    /// Returns the size of all rows, in the format in which the guest writes them.
    pub fn bytes(&self) -> usize {
        self.tables.iter().map(Table::bytes).sum()
    }

    pub fn sizes(&self) -> Vec<TableSize> {
        let tables = self.schema.tables().iter().zip(&self.tables).enumerate();
        let size = |(index, (schema, table)): (usize, (&TableSchema, &Table))| TableSize {
            name: schema.name.clone(),
            rows: table.order.len(),
            bytes: table.bytes(),
            step_bytes: self.differ.step_bytes(index),
        };
        tables.map(size).collect()
    }

    /// On the owner: applies the rows that a guest call wrote, and returns the encoded update, numbered `seq`. Returns `None` if nothing
    /// has changed, except for the first update.
    ///
    /// `inputs` has each seat's last input, in seat order. Each kind of fault is reported only once for each table.
    pub fn commit(
        &mut self,
        puts: &Puts,
        inputs: impl Iterator<Item = (Seat, u64)>,
        (seq, at_ms): (u64, u64),
        faults: &mut Vec<Fault>,
    ) -> Option<Vec<u8>> {
        let mut out = Writer::with_capacity(self.differ.last_step_bytes() + 64);
        [self.seq, seq, at_ms].into_iter().for_each(|number| out.varint(number));
        let has_inputs = self.write_inputs(&mut out, inputs);
        let step = self.step + 1;
        let has_rows = (self.differ).diff(&self.schema, &mut self.tables, puts, step, &mut out, faults);
        if !has_inputs && !has_rows && self.seq > 0 {
            return None;
        }
        (self.step, self.seq, self.at_ms) = (step, seq, at_ms);
        self.record_history();
        Some(out.into_bytes())
    }

    /// Encodes the seats whose last input changed: the input's number plus one, or 0 if the seat is gone. Returns whether there were any.
    fn write_inputs(&mut self, out: &mut Writer, inputs: impl Iterator<Item = (Seat, u64)>) -> bool {
        let (mut changes, mut known) = (Vec::new(), self.inputs.iter().peekable());
        for (seat, n) in inputs {
            while let Some((gone, _)) = known.next_if(|(known, _)| **known < seat) {
                changes.push((*gone, 0));
            }
            if known.next_if(|(known, _)| **known == seat) != Some((&seat, &n)) {
                changes.push((seat, n + 1));
            }
        }
        changes.extend(known.map(|(gone, _)| (*gone, 0)));
        out.varint(changes.len() as u64);
        for (seat, number) in &changes {
            out.varint((*seat).into());
            out.varint(*number);
            self.set_input(*seat, *number);
        }
        !changes.is_empty()
    }

    fn set_input(&mut self, seat: Seat, number: u64) {
        match number.checked_sub(1) {
            Some(n) => self.inputs.insert(seat, n),
            None => self.inputs.remove(&seat),
        };
    }

    fn read_inputs(&mut self, bits: &mut Reader<'_>) -> Result<(), Damaged> {
        for _ in 0..bits.varint()? {
            let seat = Seat::try_from(bits.varint()?).map_err(|_| Damaged("a seat is too large"))?;
            self.set_input(seat, bits.varint()?);
        }
        Ok(())
    }

    /// On a gateway: applies the next state update from the owner.
    ///
    /// # Errors
    /// The update is not the next one in sequence, or is corrupt.
    pub fn follow(&mut self, step: &[u8]) -> Result<(), StepError> {
        let mut bits = Reader::new(step);
        if bits.varint()? != self.seq {
            return Err(StepError::Gap);
        }
        (self.seq, self.at_ms) = (bits.varint()?, bits.varint()?);
        self.read_inputs(&mut bits)?;
        self.step += 1;
        let decoder = Decoder {
            schema: &self.schema,
            kind: Kind::Step,
            step: self.step,
            has_viewers: true,
        };
        decoder.apply(&mut self.tables, &mut bits, &mut self.last_bits)?;
        step.clone_into(&mut self.last);
        Ok(())
    }
}

impl Observer for Vec<Range<usize>> {
    fn read(&mut self, table: usize, bits: Range<usize>) {
        self[table] = bits;
    }
}
