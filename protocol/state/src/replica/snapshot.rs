//! Serializes a whole replica: for a gateway that starts following the state, or, with its history, as part of a stored match.
//!
//! The format is: a version, the schema, `seq` and time, the seats as in a step, the tables as in a full view, each row's last movement,
//! and optionally the histories. It is stored in databases and recordings, so any change needs a new version. The histories' row ages come
//! last, and are missing in snapshots of 0.2.0. A snapshot for a gateway may be followed by the input schema.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::Replica;
use super::history::History;
use crate::bits::{Damaged, Reader, Writer};
use crate::inputs::InputSchema;
use crate::rows::{Decoder, write_added};
use crate::schema::Schema;
use crate::wire::Kind;

const VERSION: u8 = 1;

impl Replica {
    /// Serializes the state for a gateway, which can then apply the following updates.
    pub fn snapshot(&self) -> Vec<u8> {
        let mut out = self.write_rows();
        out.bit(false);
        out.into_bytes()
    }

    /// Serializes the state for a gateway, followed by the schema by which clients may pack their inputs.
    pub fn snapshot_with(&self, inputs: Option<&InputSchema>) -> Vec<u8> {
        let mut snapshot = self.snapshot();
        snapshot.extend_from_slice(inputs.map_or("", InputSchema::text).as_bytes());
        snapshot
    }

    fn with_history(&self) -> Vec<u8> {
        let mut out = self.write_rows();
        out.bit(true);
        for (schema, history) in self.schema.tables().iter().zip(&self.histories) {
            history.write(&mut out, schema.key);
        }
        out.bit(true);
        self.histories.iter().for_each(|history| history.write_ages(&mut out));
        out.into_bytes()
    }

    fn write_rows(&self) -> Writer {
        let mut out = Writer::default();
        out.byte(VERSION);
        out.varint(self.seq);
        out.varint(self.at_ms);
        out.blob(self.schema.text().as_bytes());
        out.varint(self.inputs.len() as u64);
        for (seat, n) in &self.inputs {
            out.varint((*seat).into());
            out.varint(n + 1);
        }
        for (schema, table) in self.schema.tables().iter().zip(&self.tables) {
            out.bit(true);
            [0, 0, table.order.len()].into_iter().for_each(|count| out.count(count));
            for slot in &table.order {
                let place_of = |parent: usize, slot| self.tables[parent].place(slot);
                write_added(&mut out, schema, table, *slot, place_of);
            }
        }
        for table in &self.tables {
            for slot in &table.order {
                let is_moving = table.row(*slot).changed == self.step;
                for movement in table.movements(*slot) {
                    out.number(if is_moving { *movement } else { 0 });
                }
            }
        }
        out
    }

    /// Whether a snapshot has the same `seq` and match time as this replica, and so holds the same state.
    pub fn is_at(&self, snapshot: &[u8]) -> bool {
        let mut bits = Reader::new(snapshot);
        bits.byte() == Ok(VERSION) && bits.varint() == Ok(self.seq) && bits.varint() == Ok(self.at_ms)
    }

    /// Reads a snapshot.
    ///
    /// # Errors
    /// The bytes are no snapshot of this version.
    pub fn from_snapshot(snapshot: &[u8]) -> Result<Replica, Damaged> {
        Self::from_snapshot_with(snapshot).map(|(replica, _)| replica)
    }

    /// Reads a snapshot, and the input schema after it, if there is one that this version supports.
    ///
    /// # Errors
    /// The bytes are no snapshot of this version.
    pub fn from_snapshot_with(snapshot: &[u8]) -> Result<(Replica, Option<InputSchema>), Damaged> {
        let mut bits = Reader::new(snapshot);
        if bits.byte()? != VERSION {
            return Err(Damaged("the snapshot is of a later version"));
        }
        let (seq, at_ms) = (bits.varint()?, bits.varint()?);
        let schema = String::from_utf8(bits.blob()?).ok();
        let schema = schema.and_then(|text| Schema::parse(&text).ok());
        let mut replica = Self::without_root(Arc::new(schema.ok_or(Damaged("its schema is not valid"))?));
        (replica.seq, replica.at_ms) = (seq, at_ms);
        replica.read_inputs(&mut bits)?;
        let decoder = Decoder {
            schema: &replica.schema,
            kind: Kind::View,
            step: replica.step,
            has_viewers: true,
        };
        decoder.apply(&mut replica.tables, &mut bits, &mut ())?;
        for table in &mut replica.tables {
            for slot in table.order.clone() {
                table.rows[slot as usize].changed = replica.step;
                for movement in table.numbers_mut(slot).1 {
                    *movement = bits.number()?;
                }
            }
        }
        if bits.bit()? {
            for (schema, history) in replica.schema.tables().iter().zip(&mut replica.histories) {
                *history = History::read(&mut bits, schema)?;
            }
            if bits.bit() == Ok(true) {
                (replica.histories.iter_mut()).try_for_each(|history| history.read_ages(&mut bits))?;
            }
        }
        let inputs = str::from_utf8(bits.rest()).ok();
        Ok((replica, inputs.and_then(|text| InputSchema::parse(text).ok())))
    }
}

impl PartialEq for Replica {
    fn eq(&self, other: &Self) -> bool {
        self.with_history() == other.with_history()
    }
}

impl Serialize for Replica {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.with_history())
    }
}

impl<'de> Deserialize<'de> for Replica {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(SnapshotVisitor)
    }
}

struct SnapshotVisitor;

impl de::Visitor<'_> for SnapshotVisitor {
    type Value = Replica;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a snapshot of synced state")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Replica, E> {
        Replica::from_snapshot(bytes).map_err(E::custom)
    }
}
