//! Builds the synced-state frames for one seat. A viewer remembers which rows its client has, finds those that it may see now (`sight`),
//! and assembles the frame from the bits of the replica's last step (state update). For a public table it copies the step's bits unchanged,
//! and remembers nothing.
//!
//! A row's change is delta-encoded against its movement in the previous step. A client that got the row in full in that step does not know
//! that movement, so the change is re-encoded for it. Sending the movement instead would reveal where the row was while it was hidden.
//!
//! Invariant: gateways hold the whole state, and only a viewer turns it into bytes for a client. So no hidden value reaches a socket.

mod grid;
mod sight;
mod watching;

use serde_json::Value;

use self::sight::Eye;
pub use self::sight::Sight;
use crate::Seat;
use crate::bits::Writer;
use crate::mirror::Mirror;
use crate::replica::Replica;
use crate::rows::{Gaps, write_added, write_removed, write_whole};
use crate::table::{RowRef, Table};
use crate::wire::{self, Frame, Kind};

/// Tracks which rows one client has, and builds that client's frames. A viewer belongs to one replica, and is replaced with it.
#[derive(Debug, Clone)]
pub struct Viewer {
    seat: Seat,
    channel: u64,
    /// The number of the replica's last update that the client has. 0 before the first full view.
    step: u64,
    /// The update number, match time and input number of the last frame sent.
    sent: (u64, u64, u64),
    /// Whether the last frame sent its rows in full rather than as deltas.
    was_whole: bool,
    /// For each table, the rows that the client has. The lists of public tables are valid only while `has_public` is set.
    lists: Vec<List>,
    has_public: bool,
}

#[derive(Debug, Clone, Default)]
struct List {
    rows: Vec<RowRef>,
    /// The rows from this position on were added by the last frame.
    new_from: usize,
}

impl Viewer {
    /// Creates a viewer for a seat. Its first frame is a full view of the state.
    pub fn new(seat: Seat, channel: u64) -> Viewer {
        Viewer {
            seat,
            channel,
            step: 0,
            sent: (0, 0, 0),
            was_whole: true,
            lists: Vec::new(),
            has_public: false,
        }
    }

    /// Whether the client has been sent its first full view.
    pub fn has_begun(&self) -> bool {
        self.step > 0
    }

    /// Returns the number of the seat's last input that a sent frame reflects.
    pub fn n(&self) -> u64 {
        self.sent.2
    }

    /// Prepares to skip frames, so the client can later get a catch-up frame, not a full view. Call it before the replica's next update.
    pub fn pause(&mut self, replica: &Replica) {
        if self.step != replica.step || std::mem::replace(&mut self.has_public, true) {
            return;
        }
        let tables = replica.schema.tables().iter().zip(&replica.tables);
        for ((_, table), list) in tables.zip(&mut self.lists).filter(|((schema, _), _)| schema.is_public) {
            list.rows = table.order.iter().map(|slot| table.row_ref(*slot)).collect();
            list.new_from = list.rows.len();
        }
    }

    /// Returns the frame that brings the client up to date with the replica. `None` if there is nothing new for the client, or the state
    /// does not know its seat yet.
    pub fn frame<'a>(&mut self, replica: &Replica, sight: &'a mut Sight) -> Option<&'a [u8]> {
        let n = replica.input_of(self.seat).filter(|_| self.step != replica.step)?;
        self.write(Some(self.seat), replica, sight, n)
    }

    fn write<'a>(&mut self, seat: Option<Seat>, replica: &Replica, sight: &'a mut Sight, n: u64) -> Option<&'a [u8]> {
        let kind = self.next_kind(replica, n);
        if kind == Kind::View {
            *self = Viewer::new(self.seat, self.channel);
            self.lists.resize(replica.tables.len(), List::default());
        }
        let is_whole = matches!(kind, Kind::View | Kind::CatchUp);
        let mut out = std::mem::take(&mut sight.out);
        out.clear();
        wire::write_header(&mut out, self.channel, kind as u64);
        out.varint(replica.at_ms() - self.sent.1);
        out.varint(n - self.sent.2);
        let mut eye = None;
        let mut has_news = kind == Kind::View || n != self.sent.2;
        for (index, schema) in replica.schema.tables().iter().enumerate() {
            if schema.is_public && !is_whole && !self.was_whole {
                out.copy(&replica.last, replica.last_bits[index].clone());
                has_news |= replica.tables[index].changed == replica.step;
            } else if schema.is_sent {
                let eye = eye.get_or_insert_with(|| seat.map_or_else(Eye::of_nobody, |seat| Eye::of(replica, seat)));
                sight.look(replica, eye, index, &self.lists[index].rows);
                has_news |= self.write_table(replica, index, kind, sight, &mut out);
            }
        }
        if self.has_public && !is_whole {
            let lists = replica.schema.tables().iter().zip(&mut self.lists);
            lists.for_each(|(schema, list)| drop(schema.is_public.then(|| std::mem::take(list))));
        }
        (self.step, self.was_whole, self.has_public) = (replica.step, is_whole, is_whole);
        sight.work += out.len() / 32;
        sight.out = out;
        has_news.then(|| {
            self.sent = (replica.step, replica.at_ms(), n);
            sight.out.finish()
        })
    }

    fn next_kind(&self, replica: &Replica, n: u64) -> Kind {
        let (sent_step, sent_ms, sent_n) = self.sent;
        let is_next = self.step + 1 == replica.step;
        if self.step == 0 || replica.at_ms() < sent_ms || n < sent_n || (!is_next && !self.has_public) {
            Kind::View
        } else if !is_next {
            Kind::CatchUp
        } else if sent_step == self.step {
            Kind::Step
        } else {
            Kind::StepAfterRest
        }
    }

    /// Encodes one table's differences between the rows that the client has and those that its seat sees now. Returns whether any row was
    /// added, removed or changed.
    fn write_table(
        &mut self,
        replica: &Replica,
        index: usize,
        kind: Kind,
        sight: &mut Sight,
        out: &mut Writer,
    ) -> bool {
        let (schema, table) = (&replica.schema.tables()[index], &replica.tables[index]);
        let (list, mut changed, mut removed) = (&mut self.lists[index], 0, Vec::new());
        let (mut place, mut new_from) = (0, list.new_from);
        list.rows.retain(|row| {
            let stays = table.has(*row) && sight.keep(index, row.slot, place - removed.len());
            if stays {
                changed += usize::from(table.row(row.slot).changed > self.step);
            } else {
                new_from -= usize::from(place < list.new_from);
                removed.push(place);
            }
            place += 1;
            stays
        });
        list.new_from = list.rows.len();
        let added = sight.take_new(replica, index, list.rows.len());
        let has_news = !removed.is_empty() || changed > 0 || added > 0;
        out.bit(has_news);
        if !has_news {
            return false;
        }
        write_removed(out, &removed);
        out.count(changed);
        let (rows, mut gaps) = (list.rows.iter().enumerate(), Gaps::default());
        for (place, row) in rows
            .filter(|(_, row)| table.row(row.slot).changed > self.step)
            .take(changed)
        {
            gaps.write(out, place);
            match kind {
                Kind::CatchUp => write_whole(out, schema, table, row.slot),
                _ => write_change(out, replica, table, *row, !self.was_whole && place < new_from),
            }
        }
        out.count(added);
        for slot in sight.new_rows() {
            write_added(out, schema, table, *slot, |parent, slot| {
                match replica.schema.tables()[parent].is_public {
                    true => replica.tables[parent].place(slot),
                    false => sight.place(parent, slot),
                }
            });
            list.rows.push(table.row_ref(*slot));
        }
        true
    }
}

#[inline]
fn write_change(out: &mut Writer, replica: &Replica, table: &Table, row: RowRef, has_movement: bool) {
    let [start, middle, end] = table.row(row.slot).bits.map(|at| at as usize);
    if has_movement {
        return out.copy(&replica.last, start..end);
    }
    table
        .movements(row.slot)
        .iter()
        .for_each(|movement| out.number(*movement));
    out.copy(&replica.last, middle..end);
}

impl Replica {
    /// The state as a client of this seat would get it now, as JSON. For a spectator's view, any seat number will do.
    pub fn view(&self, seat: Seat) -> Value {
        let (mut sight, mut mirror) = (Sight::default(), Mirror::new(self.schema.clone()));
        let frame = Viewer::new(seat, 0)
            .write(Some(seat), self, &mut sight, 0)
            .map(Frame::read);
        match frame
            .and_then(Result::ok)
            .map(|frame| mirror.apply(Kind::View, frame.body))
        {
            Some(Ok(_)) => mirror.value(),
            Some(Err(_)) | None => Value::Null,
        }
    }
}
