//! The whole state of a match, as its owner and its gateways hold it. The owner makes steps from what the guest puts (`diff`), and gateways
//! follow them. A gateway that has missed one begins anew from a snapshot (`snapshot`).
//!
//! A step is the `seq` before it and its own, the match time, the seats whose inputs it shows anew, and all tables as a frame has them.
//!
//! Invariant: a replica that follows all steps has the owner's rows in the owner's order.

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

/// A step that a replica has not followed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StepError {
    /// The replica is unchanged, and needs a snapshot.
    #[error("the step does not follow the replica's last one")]
    Gap,
    /// The replica must be dropped.
    #[error(transparent)]
    Damaged(#[from] Damaged),
}

/// The size of one table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableSize {
    pub name: String,
    pub rows: usize,
    /// The size of the rows as they are put.
    pub bytes: usize,
    /// The bytes that the table takes in a step, averaged over the last few dozen steps.
    pub step_bytes: usize,
}

/// All rows of a match's state, and the inputs that they show.
#[derive(Debug, Clone)]
pub struct Replica {
    pub(crate) schema: Arc<Schema>,
    pub(crate) tables: Vec<Table>,
    /// The seats that the state knows, each with the last input that it shows.
    inputs: BTreeMap<Seat, u64>,
    seq: u64,
    at_ms: u64,
    /// Counts the steps of this replica. It is in no encoding.
    pub(crate) step: u64,
    /// On a gateway: the last step, and the bits of each table in it.
    pub(crate) last: Vec<u8>,
    pub(crate) last_bits: Vec<Range<usize>>,
    /// On the owner: each table's history, and what makes the next diff quick.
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

    /// The number of the last step among the outputs of its match. Two replicas of a match with the same number are equal.
    pub fn seq(&self) -> u64 {
        self.seq
    }

    /// The match time of the last step.
    pub fn at_ms(&self) -> u64 {
        self.at_ms
    }

    /// The last input of a seat that the state shows; none if the seat was taken after the last step.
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

    /// The size of all rows as they are put.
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

    /// On the owner: takes what a call has put, and the last input of each seat in the order of seats. Returns the step that leads to the new
    /// state, which has this `seq`; none if nothing has changed since the first step. Each kind of fault is reported once for a table.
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

    /// Writes each seat that differs with its input plus one, or with 0 if it is gone. Returns whether there are any.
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

    /// On a gateway: applies the owner's next step.
    ///
    /// # Errors
    /// The step is not the next one, or is damaged.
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
